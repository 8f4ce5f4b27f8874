"""Goal: a SQLite database goes in and comes out with equal values, and the application's SQL keeps its meaning.

Method: SQLite itself runs each query on the original and on the export."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from cluster import Maker
from process import run
from sqlite_move import Move

MUSIC = """
    CREATE TABLE Album (AlbumId INTEGER PRIMARY KEY, Title TEXT, Cover BLOB, "Price.EUR" REAL);
    CREATE TABLE Track (TrackId INTEGER PRIMARY KEY, AlbumId INTEGER REFERENCES Album, id TEXT, Played DATETIME UNIQUE);
    CREATE TABLE Lyric (ID INTEGER, Language TEXT, TrackId INTEGER REFERENCES Track, PRIMARY KEY (ID, Language));
    CREATE TABLE Genre (Code TEXT PRIMARY KEY, Name TEXT); CREATE TABLE Label (Id INTEGER PRIMARY KEY);
    INSERT INTO Album VALUES (1, 'Ebb', x'00ff', 0.1 + 0.2), (2, 'Flood', NULL, 9.9);
    INSERT INTO Track VALUES (1, 1, 'b', '2026-01-01T00:00:00.123900Z'), (2, 2, 'a', '2026-01-01T00:00:00.123100Z'),
                             (3, 2, NULL, NULL);
    INSERT INTO Lyric VALUES (7, 'en', 2), (7, 'lv', 2); INSERT INTO Genre VALUES ('07', 'Shanty');
    INSERT INTO Label VALUES (5)"""
QUERIES = [
    'SELECT AlbumId, Title, Cover, "Price.EUR" FROM Album ORDER BY 1',
    "SELECT TrackId, AlbumId, id, Played FROM Track ORDER BY Played",
    "SELECT ID, Language, TrackId FROM Lyric ORDER BY 2",
    "SELECT Code, Name, Label.Id FROM Genre, Label",
    "SELECT TrackId FROM Track WHERE AlbumId IN (SELECT AlbumId FROM Album WHERE Title = 'Ebb')",
    "SELECT Language FROM Lyric JOIN Track USING (TrackId) JOIN Album USING (AlbumId) WHERE AlbumId = 2 ORDER BY 1",
]


def select(file: Path, query: str) -> list[tuple]:
    with closing(sqlite3.connect(file)) as db:
        return db.execute(query).fetchall()


@pytest.fixture
def move(make_cluster: Maker, tmp_path: Path) -> Move:
    move = Move(make_cluster(1).start().wait_leader(), tmp_path)
    move.sql(MUSIC)
    move.run()
    return move


def export(move: Move, name: str, *collections: str) -> Path:
    file = move.file.parent / name
    run(move.node.folder, "export", *collections, "--file", file, "--node", move.node.address, status=0)
    return file


def test_old_queries_give_the_same_rows(move: Move) -> None:
    copy = export(move, "copy.db")
    for query in QUERIES:
        assert select(copy, query) == select(move.file, query) != [], query
    assert select(copy, "PRAGMA foreign_key_check") == [] and select(copy, "PRAGMA integrity_check") == [("ok",)]
    assert "USING INDEX" in str(select(copy, "EXPLAIN QUERY PLAN SELECT Title FROM Album WHERE AlbumId = 1"))
    assert select(copy, "INSERT INTO Album (Title) VALUES ('Tide') RETURNING id, AlbumId") == [(3, 3)]


def test_the_export_can_be_imported_again(move: Move) -> None:
    """Goal: the generated column becomes no field, so the tables and rows equal those of the first import."""
    move.file = export(move, "copy.db")
    assert "0 created, 6 unchanged" in move.run("--tables=Album,Track,Genre")


def test_the_ending_chooses_sqlite_for_one_collection(move: Move) -> None:
    assert select(export(move, "genres.sqlite", "Genre"), "SELECT Code FROM Genre") == [("07",)]
