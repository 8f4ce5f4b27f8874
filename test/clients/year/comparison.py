"""SQLite compares the exported file with the books: tables, columns, each value with its type, NOT NULL, defaults,
foreign keys, indexes and the next ids. The comparison leaves out only the following:

- The timestamps: the values and the default of created_at, and the column updated_at, which the books lack.
- The names of keys. The import calls `sku` and the rowid of `lines` id, so the old key of `lines` is a unique index.
  The export repeats the id of `products` as a generated column `sku`.
- The spaces in the JSON of `details`, which the import removes.
- The spelling of the SQL: declared types, the order of columns, the names of indexes, and when keys are checked.
- The collation of a column, as opposed to that of its index, and the view. The import says that they stay behind.
- Further plain indexes in the export, since each reference adds one.

Beside each unique index that ignores case, the export must have one that does not."""

import sqlite3
from pathlib import Path
from typing import Any

from books import KEYS, TIMESTAMPS, Books


class Database:
    def __init__(self, sql: sqlite3.Connection, name: str, keys: dict[str, str]) -> None:
        self.sql, self.name, self.keys = sql, name, keys

    def pragma(self, what: str, pragma: str, subject: str, where: str = "true") -> list[Any]:
        query = f"SELECT {what} FROM pragma_{pragma}(?, ?) WHERE {where}"
        return self.sql.execute(query, [subject, self.name]).fetchall()

    def tables(self) -> set[str]:
        query = f"SELECT name FROM {self.name}.sqlite_schema WHERE type = 'table' AND name != 'sqlite_sequence'"
        return {name for (name,) in self.sql.execute(query)}

    def evaluate(self, expression: str | None) -> str:
        return self.sql.execute(f"SELECT quote({expression or 'NULL'})").fetchone()[0]

    def columns(self, table: str) -> set[tuple[str, bool, str | None]]:
        """Returns each column other than the key, with its NOT NULL and its default."""
        return {
            (name, bool(is_not_null), None if name in TIMESTAMPS else self.evaluate(default))
            for name, is_not_null, default in self.pragma('name, "notnull", dflt_value', "table_info", table)
            if name not in (self.keys[table], "updated_at")
        }

    def foreign_keys(self, table: str) -> set[tuple[str, str, str]]:
        """Both databases leave out the parent's column, or name its key."""
        found = self.pragma('"from", "table", "to", on_delete', "foreign_key_list", table)
        assert all(to in (None, self.keys[parent]) for _, parent, to, _ in found), found
        return {(column, parent, on_delete) for column, parent, _, on_delete in found}

    def indexes(self, table: str, is_unique: bool) -> set[tuple[tuple[str, str], ...]]:
        """Returns the columns of each index, with their collations."""
        names = self.pragma("name", "index_list", table, f'"unique" = {is_unique} AND NOT partial')
        found = [self.pragma("name, coll", "index_xinfo", name, "key") for (name,) in names]
        return {tuple(("id" if name == KEYS[table] else name, coll) for name, coll in each) for each in found}

    def rows(self, table: str, columns: list[str]) -> str:
        """Returns a query. The types tell 1 from 1.0, and BINARY overrules a column that ignores case."""
        values = ", ".join(f"typeof({name}), {name} COLLATE BINARY" for name in (self.keys[table], *columns))
        return f"SELECT {values} FROM {self.name}.{table}"


def compare(books: Books, export: Path) -> int:
    """Returns the number of equal rows."""
    sql = books.copy().sql
    sql.row_factory = None
    sql.execute("UPDATE products SET details = json(details)")
    sql.execute("ATTACH ? AS export", [str(export)])
    expected, found = Database(sql, "main", KEYS), Database(sql, "export", dict.fromkeys(KEYS, "id"))
    assert sql.execute("PRAGMA export.integrity_check").fetchall() == [("ok",)]  # also tests the unique indexes
    assert sql.execute("PRAGMA export.foreign_key_check").fetchall() == []
    assert found.tables() == expected.tables()
    assert sql.execute("SELECT id FROM export.products WHERE sku IS NOT id").fetchall() == []
    last_ids, rows_n = dict(sql.execute("SELECT name, seq FROM export.sqlite_sequence")), 0
    for table in KEYS:
        assert found.pragma("name", "table_info", table, "pk") == [("id",)], table
        assert found.columns(table) == expected.columns(table), table
        assert found.foreign_keys(table) == expected.foreign_keys(table), table
        unique = expected.indexes(table, is_unique=True)
        with_case = {tuple((name, "BINARY") for name, _ in index) for index in unique}
        assert found.indexes(table, is_unique=True) == unique | with_case, table
        assert found.indexes(table, is_unique=False) >= expected.indexes(table, is_unique=False), table

        columns = sorted(name for name, _, _ in expected.columns(table) if name not in TIMESTAMPS)
        wanted, got = expected.rows(table, columns), found.rows(table, columns)
        missing = sql.execute(f"{wanted} EXCEPT {got}").fetchall()
        surplus = sql.execute(f"{got} EXCEPT {wanted}").fetchall()
        assert not missing and not surplus, f"{table} {columns} lacks {missing[:3]}, and has {surplus[:3]}"
        rows_n += len(sql.execute(got).fetchall())

        if numbers := [key for name, key in books.used_ids if name == table and isinstance(key, int)]:
            assert last_ids[table] >= max(numbers), f"{table} would give an id again"
    return rows_n
