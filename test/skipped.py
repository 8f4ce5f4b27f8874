"""Prints which cases a run of ctest has skipped, and why: skipped.py BUILD. Ctest runs this at its end.
BUILD/skipped.txt gets the names of their tests.

Under programs.py, a case that was skipped for a missing program fails the run, because the set-up should install it.
"""

import collections
import contextlib
import os
import re
import sys
from pathlib import Path

TEST = re.compile(r"\d+/\d+ Test: (\S+)")
# Pytest's line has a count, a place and the reason; the other tests write the same form.
SKIPPED = re.compile(r"SKIPPED \[(\d+)\] (?:\S+\.py(?::\d+)?: )?(.*)")


def skipped_cases(log):
    """{reason: {test: number of cases}}"""
    reasons = collections.defaultdict(collections.Counter)
    for line in log.read_text(errors="replace").splitlines():
        if match := TEST.fullmatch(line):
            test = match[1]
        elif match := SKIPPED.fullmatch(line):
            reasons[match[2]][test] += int(match[1])
    return reasons


def skipped_in_newest_log(build):
    """Ctest gives the log its final name only after this has run. Another run in the same folder may rename or remove a
    listed log at any moment, and the folder is then listed again."""
    while True:
        logs = Path(build, "Testing/Temporary").glob("LastTest.log*")
        with contextlib.suppress(FileNotFoundError):
            return skipped_cases(max(logs, key=lambda path: path.stat().st_mtime_ns))


def main(build):
    reasons = skipped_in_newest_log(build)
    # Continuous integration runs these tests again, as root.
    names = sorted({test for tests in reasons.values() for test in tests})
    Path(build, "skipped.txt").write_text("".join(f"{name}\n" for name in names))
    if reasons:
        print(f"\nSkipped cases: {sum(sum(tests.values()) for tests in reasons.values())}")
    for reason, tests in sorted(reasons.items()):
        print(f"  {sum(tests.values()):3}  {reason}: {', '.join(sorted(tests))}")
    missing = [reason for reason in reasons if reason.startswith("not installed")]
    if missing and "CORACLE_PROGRAMS" in os.environ:
        sys.exit(f"A test needs a program that cmake/setup.sh does not install; add its package. {'; '.join(missing)}")


if __name__ == "__main__":
    main(sys.argv[1])
