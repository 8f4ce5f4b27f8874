#!/usr/bin/env python3
"""Ordinary CSV files go in without an option, and none is misread.

    test/csv/public_files.py build/release/coracle node_modules/vega-datasets/data

Method: a node of its own gets each CSV and TSV file of the folder by `coracle import`. Python's csv module reads the
file too, and each of its cells must equal the stored value. The exit status is 1 if a file is misread, or if fewer
than three quarters go in. The files must be UTF-8, with commas or tabs, and with decimal points."""

import argparse
import csv
import json
import re
import subprocess
import sys
import tempfile
from decimal import Decimal
from pathlib import Path

NUMBER = re.compile(r"-?((0|[1-9]\d*)(\.\d+)?|\.\d+)([eE][-+]?\d+)?")  # 01067 is none


def is_value_of(cell: str, value: object) -> bool:
    if isinstance(value, str):
        return value in (cell, cell.strip())
    if isinstance(value, bool):
        return cell.strip().lower() == json.dumps(value)
    if isinstance(value, Decimal):
        return NUMBER.fullmatch(cell.strip()) is not None and Decimal(cell) == value
    return value is None and cell.strip() == ""


def find_misreading(file: Path, documents: list[dict[str, object]]) -> str | None:
    with file.open(encoding="utf-8-sig", newline="") as text:
        header, *rows = filter(any, csv.reader(text, delimiter="\t" if file.suffix == ".tsv" else ","))
    if len(rows) != len(documents):
        return f"{len(rows)} rows became {len(documents)} documents"

    # Generated ids keep the order of the rows.
    names = [name.strip() or "column1" for name in header]
    if "id" in names:
        by_id = {str(document["id"]): document for document in documents}
        documents = [by_id.get(row[names.index("id")], {}) for row in rows]
    for row, document in zip(rows, documents):
        fits = all(is_value_of(cell, document.get(name)) for name, cell in zip(names, row))
        if not fits or len(row) != len(names) or not set(document) <= {"id", *names}:
            return f"{row} became {document}"

    for name in names:
        cells = [row[names.index(name)].strip() for row in rows]
        is_text = any(isinstance(document.get(name), str) for document in documents)
        if name != "id" and is_text and all(NUMBER.fullmatch(cell) for cell in cells if cell):
            return f"the numbers of {name} became text"
    return None


def judge_files(program: Path, files: list[Path], address: str, scratch: Path) -> int:
    def run(*words: str | Path) -> subprocess.CompletedProcess[str]:
        return subprocess.run([program, *words, "--node", address], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, check=False)

    stored_n = misread_n = 0
    for file in files:
        link = scratch / file.name  # so that rejected rows are not written beside the file
        link.symlink_to(file.resolve())
        imported = run("import", link)
        if imported.returncode != 0:
            print(f"{file.name}: asks or refuses: {imported.stderr.splitlines()[0]}")
            continue
        lines = run("export", file.stem, "--allow-empty").stdout.split("\n")[:-1]
        misreading = find_misreading(file, [json.loads(line, parse_int=Decimal, parse_float=Decimal) for line in lines])
        print(f"{file.name}: MISREAD: {misreading}" if misreading else f"{file.name}: {len(lines)} rows are right")
        stored_n += 1
        misread_n += misreading is not None
    print(f"{stored_n} of {len(files)} files go in without an option, and {misread_n} are misread.")
    return 0 if misread_n == 0 and 4 * stored_n >= 3 * len(files) > 0 else 1


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=Path)
    parser.add_argument("folder", type=Path)
    arguments = parser.parse_args()
    program, files = arguments.program.resolve(), sorted(arguments.folder.glob("*.[ct]sv"))
    with subprocess.Popen([program, "serve", "--temporary"], stdout=subprocess.PIPE, text=True) as node:
        try:
            assert node.stdout is not None
            with tempfile.TemporaryDirectory() as scratch:
                return judge_files(program, files, node.stdout.readline().strip(), Path(scratch))
        finally:
            node.terminate()


if __name__ == "__main__":
    sys.exit(main())
