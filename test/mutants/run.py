#!/usr/bin/env python3
"""Puts known bugs back in, one at a time, and shows that the tests find each.

    run.py BUILD                                  all of them; exit 1 unless every one is caught
    run.py BUILD NAME...                          these
    run.py BUILD --write test/mutants/README.md   all, and the table between its markers; with names, their rows of it
    run.py --check-applies                        builds nothing: does each mutant still fit the tree?

A mutant is a text in this folder. It says, a line each:

    Pitfall: the bug, in a few words, and where it was seen
    Look: scenario NAME | unit NAME | sim [WORKLOAD]    where to look, at least one; all are tried, in this order

and then what to change, as often as needed:

    <<<<
    the text of today, whole lines, which stand once in all of src/
    ====
    the text that takes their place
    >>>>

Which file the lines are in, and how they are indented and broken, does not matter: a mutant survives when code moves.
It is put into a copy of the tree in BUILD, which is built as a release. One that does not fit, or does not compile,
fails as one that nothing catches does. "sim" runs seeds from 1 on until one fails, for at
most CORACLE_MUTANT_SEEDS (500) of them, and names the first, how many events of its world had happened by
then, and what was wrong."""

import filecmp
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
COPIED = ("CMakeLists.txt", "CMakePresets.json", "LICENSE", "README.md",
          "cmake", "docs", "include", "packaging", "sdk", "src", "test")
SEEDS = int(os.environ.get("CORACLE_MUTANT_SEEDS", "500"))
JOBS = os.environ.get("JOBS", "2")
CHANGE = re.compile(r"^<<<<\n(.*?)^====\n(.*?)^>>>>$", re.M | re.S)
BUILD_LIMIT_S, SIM_LIMIT_S, TEST_LIMIT_S = 900, 300, 60
MEMORY_BYTES_MAX = 1 << 30  # of a test
HANGS = -signal.SIGKILL  # the status of what was ended for taking too long
WHAT_CHARACTERS = 90  # of what was wrong, in the table
BEGIN, END = "<!-- mutants: begin -->", "<!-- mutants: end -->"


def run(words, limit_s=BUILD_LIMIT_S, **options):
    """With all that it starts, for at most so long."""
    process = subprocess.Popen(
        [str(w) for w in words],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        stdin=subprocess.DEVNULL,
        text=True,
        errors="replace",
        start_new_session=True,
        **options,
    )
    try:
        output = process.communicate(timeout=limit_s)[0]
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        output = process.communicate()[0]
    except BaseException:
        os.killpg(process.pid, signal.SIGKILL)
        raise
    return subprocess.CompletedProcess(words, process.returncode, output)


def run_test(words, limit_s):
    """A bug may well be a loop without an end, that takes memory."""
    limit = (MEMORY_BYTES_MAX, MEMORY_BYTES_MAX)
    return run(words, limit_s, preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_AS, limit))


class Mutant:
    def __init__(self, path):
        self.path, self.name = path, path.stem
        text = path.read_text()
        head = text.split("\n<<<<\n", 1)[0]
        self.pitfall = re.search(r"^Pitfall: (.+)$", head, re.M).group(1)
        self.looks = [look.split() for look in re.findall(r"^Look: (.+)$", head, re.M)]
        assert self.looks, f"{path}: says nowhere to look"
        assert all(look[0] in LOOKS for look in self.looks), f"{path}: looks where nothing is"

        self.changes = CHANGE.findall(text)
        assert self.changes, f"{path}: changes nothing"

    def fault(self, sources):
        """Why it does not fit, or None."""
        for name in (look[-1] for look in self.looks if look[0] == "unit"):
            if not re.fullmatch(r"test_[a-z]+_\w+", name):
                return f"looks in {name}, which is no test_MODULE_GROUP"
        try:
            self.put_into(sources)
        except LookupError as fault:
            return str(fault)
        return None

    def put_into(self, sources):
        """The texts that become others, by their paths."""
        changed = {}
        for old, new in self.changes:
            pattern = re.compile(r"(?<!\S)" + r"\s+".join(map(re.escape, old.split())) + r"(?!\S)")
            longest = max(old.split(), key=len)  # a search for it alone is fast, and few files have it
            texts = {path: text for path, text in {**sources, **changed}.items() if longest in text}
            places = [(path, match) for path, text in texts.items() for match in pattern.finditer(text)]
            if len(places) != 1:
                raise LookupError(f"stands {len(places)} times in src/: {' '.join(old.split())}")
            path, match = places[0]
            changed[path] = texts[path][: match.start()] + new.strip() + texts[path][match.end() :]
        return changed

    def targets(self):
        programs = {"scenario": "coracle-scenario", "sim": "coracle-sim"}
        return sorted({programs.get(look[0]) or program_of(look[-1])[0] for look in self.looks})


def read_sources(tree):
    return {path: path.read_text() for pattern in ("*.c", "*.h") for path in (tree / "src").rglob(pattern)}


def bring(source, target):
    """Makes target equal to source. A file that is equal already is left alone, whatever its time: one that a
    mutant changed and gave back is newer than what was built from it, and must stay so."""
    if source.is_dir():
        target.mkdir(exist_ok=True)
        for extra in set(os.listdir(target)) - set(os.listdir(source)):
            shutil.rmtree(target / extra) if (target / extra).is_dir() else (target / extra).unlink()
        for name in os.listdir(source):
            if name not in ("__pycache__", "node_modules"):
                bring(source / name, target / name)
    elif not target.exists() or not filecmp.cmp(source, target, shallow=False):
        shutil.copyfile(source, target)


class Copy:
    """The tree that the mutants go into, and what is built of it; both stay for the next run."""

    def __init__(self, build):
        self.tree, self.build = build / "tree", build / "built"
        self.tree.mkdir(parents=True, exist_ok=True)
        for name in COPIED:
            bring(ROOT / name, self.tree / name)
        done = run(["cmake", "--preset", "release", "-S", self.tree, "-B", self.build], cwd=self.tree)
        assert done.returncode == 0, done.stdout

    def make(self, targets):
        return run(["cmake", "--build", self.build, "-j", JOBS, "--target", *targets])


# ---- Where to look: each says what it has found, or None ----


def look_at_scenario(copy, name):
    script = copy.tree / f"test/scenario/{name}.txt"
    assert script.exists(), f"there is no scenario {name}"
    done = run_test([copy.build / "coracle-scenario", script], TEST_LIMIT_S)
    if done.returncode == 0:
        return None
    line = re.search(rf"{re.escape(script.name)}:(\d+)", done.stdout)
    return f"scenario `{name}`" + (f", line {line.group(1)}" if line else "")


def program_of(test):
    """test_MODULE_GROUP is a group of the program unit_MODULE."""
    _, room, group = test.split("_", 2)
    return f"unit_{room}", group


def look_at_unit(copy, name):
    program, group = program_of(name)
    done = run_test([copy.build / "test/unit" / program, group], TEST_LIMIT_S)
    if done.returncode == 0:
        return None
    failed = re.search(r"\[  FAILED  \] (\w+)", done.stdout)
    return f"`{name}`" + (f", {failed.group(1)}" if failed else "")


def run_seeds(copy, workload, last):
    return run_test([copy.build / "coracle-sim", "--workload", workload, "--first", last, "--jobs", JOBS], SIM_LIMIT_S)


def look_at_sim(copy, workload="mixed"):
    """The lowest seed that fails, whichever of several processes was the first to find one."""
    seed, last = None, SEEDS
    while last > 0 and (done := run_seeds(copy, workload, last)).returncode != 0:
        if done.returncode == HANGS:
            return "sim: it hangs"
        seed, text = int(re.search(r"FAILED: seed (\d+)", done.stdout).group(1)), done.stdout
        last = seed - 1
    name = "" if workload == "mixed" else f" of {workload}"
    return f"sim, seed {seed}{name}" + what_failed(text) if seed else None


def what_failed(text):
    found = re.search(r"^seed \d+, after (\d+) events, at [\d.]+ ms: (.*)$", text, re.M)
    if found is None:
        return ""
    asserted = re.search(r"Assertion `(.*)' failed", text)
    what = f"`{asserted.group(1)}`" if asserted else found.group(2).split("/")[-1].rstrip(":")
    what = what if len(what) <= WHAT_CHARACTERS else what[: WHAT_CHARACTERS - 2] + " …"
    return f", after {int(found.group(1)):,} events: {what}"


LOOKS = {"scenario": look_at_scenario, "unit": look_at_unit, "sim": look_at_sim}


# ---- All of them ----


def judge(copy, mutant):
    """(caught, where or why not)."""
    sources = read_sources(copy.tree)
    fault = mutant.fault(sources)
    if fault:
        return False, fault
    changed = mutant.put_into(sources)
    try:
        for path, text in changed.items():
            path.write_text(text)
        built = copy.make(mutant.targets())
        if built.returncode != 0:
            errors = [line for line in built.stdout.splitlines() if "error" in line]
            return False, f"does not compile: {errors[:1]}"
        found = [LOOKS[kind](copy, *name) for kind, *name in mutant.looks]
        missed = [" ".join(look) for look, where in zip(mutant.looks, found) if where is None]
        text = "; ".join(where for where in found if where) or "NOT CAUGHT"
        return any(found), text + (f"; not by {', '.join(missed)}" if missed else "")
    finally:
        for path in changed:
            path.write_text(sources[path])


def write_table(path, rows):
    """The rows of mutants that were not run now stay as they are, as long as there is such a mutant."""
    text = path.read_text()
    before, rest = text.split(BEGIN, 1)
    old, after = rest.split(END, 1)
    lines = {name: line for line, name in re.findall(r"^(\| `(\w+)` .*\n)", old, re.M) if (HERE / f"{name}.txt").exists()}
    for name, pitfall, where in rows:
        lines[name] = f"| `{name}` | {pitfall} | {where.replace('|', chr(92) + '|')} |\n"
    table = "| mutant | the bug put back in | found by |\n|---|---|---|\n" + "".join(lines[name] for name in sorted(lines))
    path.write_text(f"{before}{BEGIN}\n{table}{END}{after}")


def check_applies(mutants):
    sources = read_sources(ROOT)
    stale = {mutant.name: fault for mutant in mutants if (fault := mutant.fault(sources))}
    for name, fault in stale.items():
        print(f"test/mutants/{name}.txt does not fit any more: {fault}")
    return 1 if stale else 0


def check_clean(copy, mutants):
    """What fails without a bug finds none. (The simulator's seeds are another test's affair.)"""
    built = copy.make(sorted({target for mutant in mutants for target in mutant.targets()}))
    assert built.returncode == 0, built.stdout[-3000:]
    looks = {tuple(look) for mutant in mutants for look in mutant.looks if look[0] != "sim"}
    found = [LOOKS[kind](copy, *name) for kind, *name in sorted(looks)]
    assert not any(found), f"without a mutant: {[where for where in found if where]}"


def run_all(build, mutants, page):
    copy, began = Copy(build), time.monotonic()
    check_clean(copy, mutants)
    rows, escaped = [], []
    for mutant in mutants:
        caught, where = judge(copy, mutant)
        print(f"{'caught ' if caught else 'ESCAPED'} {mutant.name}: {where}", flush=True)
        rows.append((mutant.name, mutant.pitfall, where))
        escaped += [] if caught else [mutant.name]
    by_sim = sum("sim, seed" in where for *_, where in rows)
    print(
        f"{len(rows) - len(escaped)} of {len(rows)} caught, {by_sim} of them by the simulator, "
        f"in {time.monotonic() - began:.0f} s"
    )
    if page:
        write_table(page, rows)
    return 1 if escaped else 0


def main(arguments):
    words, page = [], None
    while arguments:
        word = arguments.pop(0)
        if word == "--write" and arguments:
            page = Path(arguments.pop(0))
        else:
            words.append(word)
    build = words.pop(0) if words else None
    if build is None or (build.startswith("-") and build != "--check-applies"):
        sys.exit(__doc__)
    known = sorted(path.stem for path in HERE.glob("*.txt"))
    unknown = set(words) - set(known)
    assert not unknown, f"no such mutant: {', '.join(sorted(unknown))}"
    mutants = [Mutant(HERE / f"{name}.txt") for name in known if not words or name in words]
    assert mutants, "there are no mutants"
    if build == "--check-applies":
        return check_applies(mutants)
    return run_all(Path(build).resolve(), mutants, page)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
