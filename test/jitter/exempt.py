"""Lists the cases of pytest that `make test-paused` skips, each with its mark: exempt.py FOLDER...

It reads the sources, since collecting some files needs an older release's program or other packages."""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

MARK = re.compile(r"pytest\.mark\.(elections|deadlines)")


def exempt_cases(path: Path) -> Iterator[str]:
    for statement in ast.parse(path.read_text()).body:
        if isinstance(statement, ast.FunctionDef):
            if found := MARK.search(" ".join(map(ast.unparse, statement.decorator_list))):
                yield f"{found[1]} {path}::{statement.name}"
        elif isinstance(statement, ast.Assign) and (found := MARK.search(ast.unparse(statement))):
            yield f"{found[1]} {path}"  # pytestmark, for the whole file


if __name__ == "__main__":
    files = [path for folder in sys.argv[1:] for path in Path(folder).glob("*/*.py")]
    print(*sorted(case for path in files for case in exempt_cases(path)), sep="\n")
