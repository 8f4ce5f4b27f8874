"""Lists the cases that `make test-paused` skips, each with its mark: exempt.py FOLDER...

It reads the sources, since collecting some files needs an older release's program or other packages."""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

MARK = re.compile(r"pytest\.mark\.(elections|deadlines)")
JAVASCRIPT_CASE = re.compile(r"test\((.*), DEADLINES")
C_CASE = re.compile(r"TEST\w*\((\w+).*\n\s*DEADLINES\(\)")


def python_cases(path: Path) -> Iterator[str]:
    for statement in ast.parse(path.read_text()).body:
        if isinstance(statement, ast.FunctionDef):
            if found := MARK.search(" ".join(map(ast.unparse, statement.decorator_list))):
                yield f"{found[1]} {path}::{statement.name}"
        elif isinstance(statement, ast.Assign) and (found := MARK.search(ast.unparse(statement))):
            yield f"{found[1]} {path}"  # pytestmark, for the whole file


def exempt_cases(folder: Path) -> Iterator[str]:
    for path in folder.glob("*/*.py"):
        yield from python_cases(path)
    for files, case in (("*/*.test.js", JAVASCRIPT_CASE), ("*/*/test_*.c", C_CASE)):
        for path in folder.glob(files):
            yield from (f"deadlines {path} {name}" for name in case.findall(path.read_text()))


if __name__ == "__main__":
    print(*sorted(case for folder in sys.argv[1:] for case in exempt_cases(Path(folder))), sep="\n")
