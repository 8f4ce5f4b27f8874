"""Goal: the static program contains SQLite, with the modules without which shadow tables look like ordinary ones."""

import contextlib
import json
import sqlite3
from pathlib import Path

from cluster import Maker
from process import run


def test_only_ordinary_tables_are_imported(make_cluster: Maker, tmp_path: Path) -> None:
    file = tmp_path / "shop.db"
    node, _ = make_cluster(1).start().wait_formed()
    with contextlib.closing(sqlite3.connect(file)) as database:  # while it is open, its rows are in the write-ahead log
        database.executescript("""PRAGMA journal_mode = WAL;
            CREATE TABLE sails (id INTEGER PRIMARY KEY, size JSON, side INTEGER AS (sqrt(size ->> 'area')));
            INSERT INTO sails VALUES (1, '{"area":9}');
            CREATE VIRTUAL TABLE words3 USING fts3(text);
            CREATE VIRTUAL TABLE words4 USING fts4(text);
            CREATE VIRTUAL TABLE words5 USING fts5(text);
            CREATE VIRTUAL TABLE places USING rtree(id, west, east)""")
        done = run(tmp_path, "import", file, "--node", node.address, "--yes", "--output=json", status=0)
    assert json.loads(done.stdout)["tables"] == 1 and "words5" in done.stdout
    assert node.request("GET", "/v1/collections/sails").json() == [{"id": 1, "size": {"area": 9}, "side": 3}]
