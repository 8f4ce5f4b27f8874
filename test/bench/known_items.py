"""Measures how often a search brings a known item first, beside SQLite's FTS5. It is a part of search.py.

The items are Debian's packages. Each search is the name, the version or the maintainer's address of a random package,
and succeeds if the first match has just that value. FTS5 gets the same weights and words, and the Porter stemmer."""

import json
import random
import re
import shutil
import sqlite3
import subprocess
from urllib.parse import urlencode

from measure import ask, import_documents

from node import Node

WEIGHTS = {"name": 3, "version": 1, "address": 1, "description": 1}
FIELDS = {
    "name": r"^Package: (.*)",
    "version": r"^Version: (.*)",
    "address": r"^Maintainer: .*?<(.*?)>",
    "description": r"^Description(?:-en)?: (.*)",
}
PATH = "/v1/collections/packages"
Package = dict[str, str]


def read_packages() -> list[Package]:
    """Returns one version of each package that apt knows."""
    if not shutil.which("apt-cache"):
        return []
    index = subprocess.run(["apt-cache", "dumpavail"], capture_output=True, encoding="utf-8", check=True).stdout
    packages = {}
    for entry in index.split("\n\n"):
        package = {name: found[1] for name, pattern in FIELDS.items() if (found := re.search(pattern, entry, re.M))}
        if len(package) == len(FIELDS):
            packages[package["name"]] = package
    return [packages[name] for name in sorted(packages)]


def first_of_coracle(node: Node, text: str, is_typing: bool) -> Package:
    query = {"match": text, "words": "typing" if is_typing else "all", "limit": 1, "wait_ms": 60_000}
    found = ask(node, "GET", f"{PATH}?{urlencode(query)}")
    return dict(found[0]) if found else {}


def first_of_fts5(database: sqlite3.Connection, text: str, is_typing: bool) -> Package:
    words = " ".join(f'"{word}"' for word in re.findall(r"[^\W_]+", text)) + ("*" if is_typing else "")
    weights = ", ".join(map(str, WEIGHTS.values()))
    rows = database.execute(f"SELECT * FROM p WHERE p MATCH ? ORDER BY bm25(p, {weights}) LIMIT 1", [words])
    return dict(zip(FIELDS, rows.fetchone() or ()))


def measure_known_items(leader: Node, searches: int) -> None:
    packages = read_packages()
    if len(packages) < searches:
        print("Known items are not measured: they need Debian's package index, from apt-get update")
        return
    path = leader.folder / "packages"
    lines = (json.dumps({"id": n, **package}) + "\n" for n, package in enumerate(packages))
    path.write_text("".join(lines), encoding="utf-8")
    import_documents(leader, path, "packages")
    ask(leader, "PUT", f"{PATH}/search/current", {"fields": WEIGHTS, "language": "english"})
    database = sqlite3.connect(":memory:")
    database.execute(f"CREATE VIRTUAL TABLE p USING fts5({', '.join(FIELDS)}, tokenize=porter)")
    database.executemany("INSERT INTO p VALUES (:name, :version, :address, :description)", packages)

    print(f"{len(packages)} packages of Debian: of {searches} searches, so many bring the wanted value first")
    wanted = random.Random(1).sample(packages, searches)
    for field in ("name", "version", "address"):
        for how, is_typing, missing in (("whole", False, 0), ("whole, typing", True, 0), ("2 keys short", True, 2)):
            ours = theirs = 0
            for value in (package[field] for package in wanted):
                text = value[:max(1, len(value) - missing)]
                ours += first_of_coracle(leader, text, is_typing).get(field) == value
                theirs += first_of_fts5(database, text, is_typing).get(field) == value
            print(f"  {field:8} {how:14} Coracle {ours / searches:6.1%}   FTS5 {theirs / searches:6.1%}", flush=True)
    ask(leader, "DELETE", PATH + "?drop=true")
