"""Decides which files can affect a test, so that the release check repeats only those tests.

Every file affects every test, with three exceptions:

- A test's *own* file, which its command names, affects only the tests that reach it: by an import, or by its name.
- A helper in one of SEPARATE_FOLDERS affects only the tests that reach some file of that folder.
- A Markdown page affects only the tests that reach a file which mentions the manual."""

import collections
import functools
import hashlib
import re
import subprocess
from collections.abc import Callable, Iterable
from pathlib import Path

# Folders of test/. The others have the harness, shared data, and C code that several programs link.
SEPARATE_FOLDERS = {
    "bench", "clients", "containers", "debian", "dist", "fuzz", "library", "lint", "model", "mutants", "packaging",
    "scenario", "structure", "tiers",
}
SCRIPT_SUFFIXES = {".py", ".js", ".mjs", ".ts", ".sh"}
PYTHON_IMPORT = re.compile(r"^\s*(?:from|import) (\w+)", re.MULTILINE)
SCRIPT_NAME = re.compile(r"[\w.-]+\.(?:py|m?js|ts|sh)\b")
FOLDER_OF_TESTS = re.compile(r"\btest/\w+/\w+(?![\w./])")  # a shell script may run all tests of a folder
MANUAL = re.compile(r"\bdocs\b|\.md\b")


def separate_folder_of(file: Path) -> str | None:
    is_separate = len(file.parts) > 2 and file.parts[0] == "test" and file.parts[1] in SEPARATE_FOLDERS
    return file.parts[1] if is_separate else None


def close_over(files: Iterable[Path], neighbours: Callable[[Path], Iterable[Path]]) -> set[Path]:
    found, waiting = set(), list(files)
    while waiting:
        file = waiting.pop()
        if file not in found:
            found.add(file)
            waiting += neighbours(file)
    return found


class Tree:
    """The project's files as they are now, committed or not. All paths are relative to `root`."""

    def __init__(self, root: Path) -> None:
        command = ["git", "-C", str(root), "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
        names = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.split("\0")
        self.root = root
        self.contents = {Path(name): (root / name).read_bytes() for name in names if (root / name).is_file()}
        self.digests = {file: hashlib.sha256(content).digest() for file, content in self.contents.items()}
        self.tests_by_name = collections.defaultdict(list)
        for file in self.contents:
            if file.parts[0] == "test":
                self.tests_by_name[file.name].append(file)

    def files_named_by(self, words: Iterable[str], folder: Path) -> set[Path]:
        """Returns the files of test/ that a command names, which runs in `folder`."""
        paths = ((folder / word.partition("::")[0]).resolve() for word in words if len(word) < 256)
        files = {path.relative_to(self.root) for path in paths if path.is_relative_to(self.root / "test")}
        return files & self.contents.keys()

    def script_text(self, file: Path) -> str:
        return self.contents[file].decode(errors="replace") if file.suffix in SCRIPT_SUFFIXES else ""

    @functools.cache
    def imported_by(self, file: Path) -> list[Path]:
        modules = PYTHON_IMPORT.findall(self.script_text(file)) if file.suffix == ".py" else []
        return [other for module in modules for other in self.tests_by_name[f"{module}.py"]]

    @functools.cache
    def reached_by(self, file: Path) -> list[Path]:
        text = self.script_text(file)
        named = [other for name in SCRIPT_NAME.findall(text) for other in self.tests_by_name[name]]
        folders = set(map(Path, FOLDER_OF_TESTS.findall(text))) if file.suffix == ".sh" else set()
        in_folders = [other for other in self.contents if folders and other.parent in folders]
        return self.imported_by(file) + named + in_folders

    def fingerprint(self, files: Iterable[Path]) -> str:
        digest = hashlib.sha256()
        for file in sorted(map(str, files)):
            digest.update(file.encode() + b"\0" + self.digests[Path(file)])
        return digest.hexdigest()


class Inputs:
    """`own_files` has those of all tests."""

    def __init__(self, tree: Tree, own_files: set[Path]) -> None:
        self.tree = tree
        self.pages = {file for file in tree.contents if file.suffix == ".md"}
        helpers = collections.defaultdict(set)
        for file in tree.contents.keys() - own_files - self.pages:
            helpers[separate_folder_of(file)].add(file)
        # Pytest loads a conftest.py without an import, so whatever a helper imports counts as a helper too.
        self.helpers = {folder: close_over(files, tree.imported_by) for folder, files in helpers.items()}
        self.common = self.helpers.pop(None, set())
        self.common_fingerprint = tree.fingerprint(self.common)

    def beyond_common(self, own_files: set[Path]) -> set[Path]:
        """Returns the files that affect this test, apart from those that affect all."""
        common = self.common - own_files
        reached = close_over(own_files, lambda file: [] if file in common else self.tree.reached_by(file)) - common
        files = reached.union(*(self.helpers.get(separate_folder_of(file), ()) for file in reached))
        reads_manual = any(MANUAL.search(self.tree.script_text(file)) for file in reached)
        return files | self.pages if reads_manual else files

    def fingerprint(self, own_files: set[Path]) -> str:
        return self.common_fingerprint + self.tree.fingerprint(self.beyond_common(own_files))
