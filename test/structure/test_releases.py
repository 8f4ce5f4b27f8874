"""Goal: test/releases.txt is the only list of the releases' commits, and it is right.
Method: all files are searched for these commits. In a clone, each commit's source is compared with its line."""

import re
import subprocess
import sys
import unittest
from pathlib import Path

from structure import files_of, untracked_files

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "test/harness"))

from releases import LIST, RELEASES, Release  # noqa: E402

HASH = re.compile(r"(?<![0-9a-f])[0-9a-f]{7,40}(?![0-9a-f])")


def releases_named_in(text: str) -> list[Release]:
    hashes = set(HASH.findall(text))
    return [release for release in RELEASES if any(release.commit.startswith(each) for each in hashes)]


def may_name(file: Path, release: Release) -> bool:
    """Users can tell the builds of 0.1.0 apart only by their commits, so the manual may give those."""
    if file in (LIST, ROOT / "CHANGELOG.md"):
        return True
    return file.is_relative_to(ROOT / "docs") and release.version.startswith("0.1.0-")


def source_of(release: Release, path: str) -> str | None:
    """Returns None if this tree has no history, or only its end."""
    if not (ROOT / ".git").exists():
        return None
    shown = subprocess.run(["git", "-C", ROOT, "show", f"{release.commit}:{path}"], capture_output=True, text=True)
    return shown.stdout if shown.returncode == 0 else None


class Releases(unittest.TestCase):
    def test_no_other_file_names_a_commit(self):
        faults = [
            f"{file.relative_to(ROOT)}: write {release.version} in place of its commit"
            for file in sorted(set(files_of(ROOT)) - untracked_files(ROOT))
            for release in releases_named_in(file.read_text(errors="replace"))
            if not may_name(file, release)
        ]
        self.assertEqual(faults, [])

    def test_a_commit_is_found_at_any_length(self):
        release = RELEASES[-1]
        for text in (release.commit, f"old_{release.commit[:7]}", f"{release.commit[:8]}*)"):
            self.assertEqual(releases_named_in(text), [release])
        self.assertEqual(releases_named_in(f"0{release.commit[:8]} {release.commit[:6]}"), [])

    def test_the_lines_are_in_order(self):
        numbers = [[int(number) for number in re.findall(r"\d+", release.version)] for release in RELEASES]
        self.assertEqual(numbers, sorted(numbers))
        for release in RELEASES:
            self.assertRegex(release.commit, r"^[0-9a-f]{40}$")

    def test_each_commit_has_its_version_and_protocol(self):
        if source_of(RELEASES[0], "CMakeLists.txt") is None:
            self.skipTest("the repository's history is missing")
        for release in RELEASES:
            with self.subTest(release.version):
                number, _, build = release.version.partition("-")
                self.assertIn(f"project(Coracle VERSION {number} ", source_of(release, "CMakeLists.txt") or "")
                # The builds of 0.1.0 have no such header.
                if not build:
                    header = source_of(release, "src/base/protocol.h") or ""
                    self.assertIn(f" PROTOCOL_VERSION = {release.protocol},", header)


if __name__ == "__main__":
    unittest.main()
