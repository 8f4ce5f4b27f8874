"""Goal: `coracle export --format sqlite` and `--format postgresql` carry each value and rule, or name what stays.

Method: each case exports to both real databases. Many write their backup by hand, and so need no node."""

import itertools
import json
import random
from collections.abc import Callable
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from background import Background
from cluster import Cluster, Maker
from exports import Exported, Postgresql, Refused, Sqlite, backup_of, documents_in, dump
from process import run
from related import Database, command

Export = Callable[..., Exported]
Line = dict[str, Any]
OLD_DATA = Path(__file__).parents[1] / "upgrade/old_data"
NOON = "2026-03-01T12:00:00.123Z"
TIME = {"type": "string", "format": "date-time"}
SERIAL = {"type": "integer", "x-serial": True}


def rows(collection: str, *documents: dict[str, Any]) -> list[Line]:
    return [{"collection": collection, "document": {"id": n} | document} for n, document in enumerate(documents, 1)]


def table(collection: str, properties: dict[str, Any], state: object = True, **keywords: Any) -> Line:
    return {"collection": collection, "strict": True, "table": state,
            "extended": "serial" if properties.get("id") == SERIAL else True,
            "schema": dump({"properties": properties} | keywords)}


@pytest.fixture
def backup(tmp_path: Path) -> Callable[..., Path]:
    def write(*lines: Line) -> Path:
        end = {"end": True, "documents": sum("document" in line for line in lines)}
        file = tmp_path / "backup"
        file.write_text("".join(dump(line) + "\n" for line in [{"coracle_backup": 10}, *lines, end]), "utf-8")
        return file

    return write


def export_and_compare(export: Export, backup: Path) -> Exported:
    db = export(backup)
    db.check_values(documents_in(backup.read_bytes()))
    return db


def lost_rules(db: Exported) -> list[str]:
    """Leaves out the lines that most exports have."""
    return [note for note in db.report["left_behind"][:-1] if ": generated ids: " not in note]


def advised_sql(db: Exported, column: str) -> str:
    advice, = db.report["advice"]
    return advice.rpartition("rite: ")[2].replace("COLUMN", column)


def test_a_shop_continues(export: Export, make_cluster: Maker) -> None:
    node = make_cluster(1).start().wait_leader()
    shop = Database(node)
    shop.put("users/schema/current?table=true", {"required": ["email"], "properties": {
        "email": {"type": "string", "maxLength": 99}, "id": SERIAL, "admin": {"type": "boolean", "default": False},
        "photo": {"type": "string", "contentEncoding": "base64", "default": "AP8="},
        "joined": {"$ref": "#/$defs/time"}}, "$defs": {"time": TIME}})
    shop.put("orders/schema/current?table=true", {"properties": {
        "id": SERIAL, "user": {"type": "integer"}, "seller": {"type": ["integer", "null"]},
        "total": {"type": "number", "default": 0.99}, "day": {"type": "string", "format": "date"},
        "tags": {"type": "array", "default": []}, "changed": TIME | {"x-timestamp": "updated"}}})
    shop.load("users", [{"email": "Ada", "joined": "2026-03-01T13:00:00.123+01:00"}, {"email": "É"}, {"email": "é"}, {
        "email": "gone"}])
    shop.delete("users/4")
    shop.load("orders", [{"user": 1, "total": 5}, {"user": 2, "seller": 1, "day": "2026-03-01"}])
    shop.load("notes", [{"id": "a", "order": 2, "text": "Oars"}])
    shop.put("sessions/s?expires_in=3600", {})
    for index in ("users/indexes/email?unique=ascii", "orders/indexes/day,total", "orders/indexes/tags"):
        shop.put(index)
    command(node, "index", "add", "notes", "text", "--ranked")
    shop.refer("orders", "user", "users", "cascade")
    shop.refer("orders", "seller", "users", "null")
    shop.refer("notes", "order", "orders", "refuse")

    db = export(node)
    assert node.view()["last_backup"] is None
    db.check_values(documents_in(backup_of(node)))
    assert (db.report["tables"], db.report["converted"]) == (4, [])
    assert db.report["left_behind"] == [
        "notes: generated ids: an INSERT must give the id", "notes: the ranked search",
        "orders: the index on tags: a column holds JSON", "orders: the timestamp changed is no longer set by updates",
        "sessions: generated ids: an INSERT must give the id", "sessions: the time to live of 1 document",
        "users: the schema's other rules for email", "the cluster's tokens and its history"]
    assert list(db.types("users")) == ["email", "id", "admin", "photo", "joined"]
    assert [*db.types("users").values(), *db.types("orders").values()][1:] == (
        ["INTEGER", "BOOLEAN", "BLOB", "DATETIME", *["INTEGER"] * 3, "REAL", "DATE", "JSON TEXT", "DATETIME"]
        if isinstance(db, Sqlite) else
        ["bigint", "boolean", "bytea", "timestamp with time zone", *["bigint"] * 3, "numeric", "date", "jsonb",
         "timestamp with time zone"])

    db.sql("INSERT INTO users (email) VALUES ('Eve')")
    assert db.rows("users")[-1] == {"email": "Eve", "id": 5, "admin": False, "photo": "AP8=", "joined": None}
    db.sql('INSERT INTO orders ("user") VALUES (5)')
    new = db.rows("orders")[-1]
    assert (new["id"], new["total"], new["tags"]) == (3, Decimal("0.99"), []) and new["changed"].endswith("Z")
    for statement in ("INSERT INTO users (email) VALUES ('ADA')", "INSERT INTO users (email) VALUES (NULL)",
                      'INSERT INTO orders ("user") VALUES (4)', "DELETE FROM orders WHERE id = 2"):
        with pytest.raises(Refused):
            db.sql(statement)
    db.sql("DELETE FROM users WHERE id = 1")
    assert db.sql("SELECT id, seller FROM orders ORDER BY id") == [(2, None), (3, None)]

    part = export(node, "--tables", "orders,notes")
    assert (part.report["tables"], part.report["documents"]) == (2, 3)
    assert part.has_note("from user to users: that collection is not in the export", "left_behind")
    assert export(node, "users").report["tables"] == 1
    token = node.request("POST", "/v1/tokens", '{"name":"t","may":"read","collections":["users"]}').json()["token"]
    limited = export(node, CORACLE_TOKEN=token).report
    assert (limited["tables"], limited["partial"]) == (1, True)


def test_numbers(export: Export, backup: Callable[..., Path]) -> None:
    doubles = "0.99 5 -0.0 0.30000000000000004 1e22 5e-324 1.7976931348623157e308".split()
    longer = f"0.10000000000000001 1e400 1e-400 4.9e-324 {2**63} {10**23} 12345678901234567890.10 9e999".split()
    columns = {"integer": [2**63 - 1, -2**63], "double": doubles, "long": [*longer, 2**53 + 1, "0.99"],
               "huge": ["1e131072", "0e-16384", "1.5"], "limit": ["9e131071", "1e-16383"]}
    values = itertools.zip_longest(*([Decimal(n) for n in column] for column in columns.values()))
    db = export_and_compare(export, backup(
        table("whole", {"n": {"type": "integer"}}), *rows("whole", {"n": Decimal("2.0")}, {"n": Decimal("1e3")}),
        *rows("numbers", *(dict(zip(columns, row)) for row in values)),
        *rows("nested", {"a": [Decimal("1e131072")], "b": {"c": "\0"}, "mixed": Decimal("1.10")}, {"mixed": "1.10"})))
    if isinstance(db, Sqlite):
        assert list(db.types("numbers").values()) == ["INTEGER", "INTEGER", "REAL", "", "", ""]
        assert db.types("whole")["n"] == "INTEGER"
        assert db.sql("SELECT typeof(long) FROM numbers") == [("text",)] * len(longer) + [("integer",), ("real",)]
    else:
        assert list(db.types("numbers").values()) == ["bigint", "bigint", "numeric", "numeric", "json", "numeric"]
        assert list(db.types("nested").values()) == ["bigint", "json", "json", "jsonb"]


def test_strings_beside_numbers(export: Export, backup: Callable[..., Path]) -> None:
    """Goal: SQLite gets such a column back as an import has found it, with its default and its unique index."""
    notes = [7, "7", Decimal("2.5"), 2**62 + 1, "null", "", "Oar"]
    db = export_and_compare(export, backup(
        table("notes", {"note": {"type": ["string", "number"], "default": "007"}}),
        *({"collection": name, "unique": "caseless", "index": "note"} for name in ("notes", "twins")),
        *rows("notes", *({"note": note} for note in notes)),
        *rows("rounded", {"note": "oar"}, {"note": 2**63}),
        *rows("twins", {"note": "oar"}, {"note": 1}, {"note": Decimal("1.0")})))
    if not isinstance(db, Sqlite):
        assert db.types("notes")["note"] == "jsonb"
        return
    db.sql("INSERT INTO notes DEFAULT VALUES")
    assert db.sql("SELECT quote(note) FROM notes") == [
        (text,) for text in ("7", "'7'", "2.5", str(2**62 + 1), "'null'", "''", "'Oar'", "'007'")]
    for twin in "7.0", "'OAR'":
        with pytest.raises(Refused):
            db.sql(f"INSERT INTO notes (note) VALUES ({twin})")
    assert db.has_note("twins: the uniqueness of note: the rows have duplicates", "left_behind")
    assert db.types("rounded")["note"] == "JSON TEXT"


def test_the_rows_decide(export: Export, backup: Callable[..., Path]) -> None:
    long = random.Random(1).randbytes(3000).hex()
    schema = {"required": ["n"], "properties": {
        "n": {"type": "integer"}, "at": TIME, "first": TIME, "blob": {"type": "string", "contentEncoding": "base64"}}}
    references = {"ok": {"to": "parents", "on_delete": "refuse"}, "a.b": {"to": "parents", "on_delete": "refuse"},
                  "lost": {"to": "parents", "on_delete": "cascade", "unverified": True}}
    db = export_and_compare(export, backup(
        {"collection": "kept", "schema": dump(schema)}, {"collection": "children", "references": references},
        *({"collection": "children", "unique": True, "index": name} for name in ("ok", "long", "rare")),
        {"collection": "children", "index": "*"},
        *rows("kept", {"n": "one", "at": NOON, "first": "0000-02-29T00:00:00.000Z", "blob": "AP9="}, {"at": "noon"}),
        *rows("children", {"ok": 1, "lost": 3, "long": long, "rare": 1, "odd": None}, {"ok": "1", "lost": True}),
        *rows("parents", {}, {}), *rows("mixed", {}, {"id": "b"}),
        *({"collection": "children", "document": {"id": n}} for n in range(3, 12))))
    assert db.report["converted"] == [
        "children: lost is JSON, since it has several types",
        "children: ok has integers, like the ids that it refers to",
        "children: the fields without a column are in the JSON column other_fields",
        "kept: at is text, since some of its values lack the declared format, or spell it another way",
        "kept: blob is text, since some of its values lack the declared format, or spell it another way",
        f"kept: n {'has no type' if isinstance(db, Sqlite) else 'is JSON'}, since its schema allows another type",
        "mixed: id is text, since it has both strings and integers"]
    too_long = "children: the unique index on long: some values are too long for PostgreSQL's indexes"
    assert lost_rules(db) == [
        "children: the index on *: SQL has no index of words",
        "children: the reference from a.b to parents: the field is inside JSON",
        "children: the reference from lost to parents: 2 orphans",
        *([] if isinstance(db, Sqlite) else [too_long]),
        "children: the uniqueness of ok: the rows have duplicates",
        "kept: NOT NULL for n, which has no value in 1 row"]
    for column, value in ("ok", 3), ("rare", 1):
        with pytest.raises(Refused):
            db.sql(f"INSERT INTO children (id, {column}) VALUES (99, {value})")


def test_an_unfinished_table(export: Export, backup: Callable[..., Path]) -> None:
    """Goal: old rows get the new names and defaults, and a default that breaks a rule breaks no export."""
    fields = {"id": SERIAL, "name": {"type": "string", "x-renamed-from": "title"}, "at": TIME,
              "owner": {"type": "integer", "x-renamed-from": "user"}, "code": {"type": "integer", "default": 7}}
    db = export(backup(
        *({"collection": "tasks", "unique": True, "index": name} for name in ("title", "name", "code")),
        table("tasks", fields, "unfinished", **{"x-removed": ["secret"]}), {"collection": "tasks", "counter": 40},
        {"collection": "dropped", "counter": 3},
        {"collection": "tasks", "references": {"user": {"to": "tasks", "on_delete": "cascade"}}},
        *rows("tasks", {"title": "a", "secret": 1, "user": 2, "at": "2026-03-01T13:00:00.123+01:00"}, {"name": "b"})))
    assert db.rows("tasks") == [{"id": 1, "name": "a", "at": NOON, "owner": 2, "code": 7},
                                {"id": 2, "name": "b", "at": None, "owner": None, "code": 7}]
    assert db.report["tables"] == 1 and db.has_note("unfinished") and db.has_note("uniqueness of code", "left_behind")
    assert db.sql("INSERT INTO tasks (name) VALUES ('c') RETURNING id") == [(41,)]
    for statement in ("INSERT INTO tasks (name) VALUES ('a')", "INSERT INTO tasks (owner) VALUES (3)"):
        with pytest.raises(Refused):
            db.sql(statement)


def test_names_and_values_stay_text(export: Export, backup: Callable[..., Path], tmp_path: Path) -> None:
    texts = ["a\n\\! touch ran\n", "\\.", "\n\\.\n", ":USER :'USER' :\"USER\"", "`touch ran`", "\\N",
             "a\r\tb\x1b\u202e", '"); DROP TABLE t; --', "'); DROP TABLE t; --", "\\", "$$ /* %s ?", "船🚣"]
    fields = {text: {"type": "string", "default": text} for text in texts}
    indexes = [{"collection": "t", "unique": "caseless", "index": "/" + text.replace("/", "~1")} for text in texts[-5:]]
    db = export_and_compare(export, backup(
        *indexes, table("t", fields), *rows("t", {text: text for text in texts}), *rows("ids", {"id": "\\."})))
    assert list(db.types("t")) == ["id", *texts] and lost_rules(db) == []
    db.sql("DELETE FROM t")
    db.sql("INSERT INTO t (id) VALUES (2)")
    assert db.rows("t") == [{"id": 2} | {text: text for text in texts}]
    assert not (tmp_path / "ran").exists()


def test_names_that_collide(export: Export, backup: Callable[..., Path]) -> None:
    long = "a" * 61
    collections = ["Boats", "boats", "boats_2", "Boats_pkey", "Boats_id_seq", "Boats_n_index", "pg_class",
                   "sqlite_master", "SQLite", "sqlite", long + "b" * 9, long + "b" * 8]
    fields = ["ID", "", "_", "xmin", "a\0b", long + "船1", long + "船2", "other_fields", "rowid"]
    db = export_and_compare(export, backup(
        {"collection": "Boats", "index": "n"}, table("Boats", {"id": SERIAL, "n": {"type": "integer"}}),
        *(row for name in collections for row in rows(name, {"n": len(name)})),
        *rows("t", *[{name: n for n, name in enumerate(fields)}] * 11, {"rare": 1})))
    renamed = {name: db.table_of(name) for name in collections if db.table_of(name) != name}
    if isinstance(db, Sqlite):
        assert renamed == {"boats": "boats_3", "sqlite_master": "_sqlite_master", "sqlite": "sqlite-2"}
        columns = ["ID_2", "__2", "_", "xmin", "a_b", long + "船1", long + "船2"]
    else:
        assert renamed == {"pg_class": "_pg_class", long + "b" * 8: long + "bb", long + "b" * 9: long + "_2"}
        columns = ["ID", "__2", "_", "_xmin", "a_b", long, long + "_2"]
    assert list(db.types("t")) == ["id", *columns, "other_fields", "rowid", "other_fields_2"]


def test_wide_rows(export: Export, backup: Callable[..., Path]) -> None:
    """Goal: fields beyond the limits of a row, and those of a map, lose no value."""
    dice = random.Random(1)
    values = {"numbers": lambda n: 2**62 + n, "texts": lambda n: dice.randbytes(11).hex(),
              "short": lambda n: "abcdef", "mixed": lambda n: [True, 2**62, dice.randbytes(50).hex(), [n]][n % 4]}
    wide = [rows(name, {f"f{n}": value(n) for n in range(2100)})[0] for name, value in values.items()]
    db = export_and_compare(export, backup(
        {"collection": "map", "index": "late"}, *wide,
        *rows("map", *({f"k{n}.{m}": m for m in range(100)} for n in range(50)), {"late": "\0", "n" * 2000: 1})))
    assert len(db.types("numbers")) == (2000 if isinstance(db, Sqlite) else 983)
    assert list(db.types("map")) == ["id", "other_fields"]
    assert db.has_note("numbers: a row has no room") and db.has_note("index on late", "left_behind")


@pytest.mark.parametrize("schema", [[], [table("orders", {"placed": TIME})]], ids=["no schema", "table"])
def test_the_advice_on_times(export: Export, backup: Callable[..., Path], schema: list[Line]) -> None:
    assert export(backup(*rows("orders", {"placed": "2026-03-01"}))).report["advice"] == []
    db = export(backup(*schema, *rows("orders", {"placed": "2026-03-01T09:00:00.000Z"}, {"placed": NOON})))
    if not isinstance(db, Sqlite):
        assert db.report["advice"] == []
        return
    before_noon = advised_sql(db, "placed").replace("'now'", "'2026-03-01 13:00:00'")
    assert db.sql(f"SELECT id FROM orders WHERE {before_noon}") == [(1,)]


def test_a_caseless_key_has_indexes_for_both_lookups(export: Export, backup: Callable[..., Path]) -> None:
    db = export(backup({"collection": "users", "unique": "caseless", "index": "email"},
                       *rows("users", {"email": "Text"}, {"email": "other"})))
    for condition in "email = 'Text'", advised_sql(db, "email"):
        query = f"SELECT id FROM users WHERE {condition}"
        assert db.sql(query) == [(1,)]
        if isinstance(db, Postgresql):
            assert "Index Cond" in db.psql("-c", "SET enable_seqscan = off", "-c", f"EXPLAIN {query}")
        else:
            assert "SEARCH" in str(db.sql(f"EXPLAIN QUERY PLAN {query}"))

    db.sql("INSERT INTO users VALUES (3, 'Text') ON CONFLICT (email) DO UPDATE SET id = 4")
    with pytest.raises(Refused):
        db.sql("INSERT INTO users VALUES (5, 'TEXT')")
    assert db.sql("SELECT id FROM users ORDER BY id") == [(2,), (4,)]


def test_old_names_come_back_unless_they_are_taken(export: Export, backup: Callable[..., Path]) -> None:
    key = {"type": "integer", "x-sql-name": "nr"}
    db = export(backup(table("free", {"id": key}), table("taken", {"id": key, "nr": {"type": "string"}}),
                       table("swapped", {"id": key, "id_": {"type": "string", "x-sql-name": "id"}}),
                       *rows("free", {}), *rows("taken", {"nr": "a"}), *rows("swapped", {"id_": "a"})))
    assert [db.sql(f"SELECT id, nr FROM {name}") for name in ("free", "taken", "swapped")] == [
        [(1, 1)], [(1, "a")], [("a", 1)]]
    assert lost_rules(db) == ['taken: the old name "nr" of id, which is taken, reserved or too long']


def test_a_caseless_key_returns_as_one_index(make_cluster: Maker, backup: Callable[..., Path], tmp_path: Path) -> None:
    node = make_cluster(1).start().wait_leader()
    file = backup({"collection": "users", "unique": "caseless", "index": "email"}, *rows("users", {"email": "Ada"}))
    command(node, "export", "--from", file, "--file", tmp_path / "shop.db")
    command(node, "import", tmp_path / "shop.db", "--yes")
    indexes = [index for index in node.get("/v1/indexes").json() if index["member"] != "id"]
    assert [(index["member"], index["unique"]) for index in indexes] == [("email", "caseless")]


@pytest.mark.parametrize("serial_from", [0, 70, 120])
def test_many_tables(export: Export, backup: Callable[..., Path], serial_from: int) -> None:
    """Goal: SQLite gets its tables in batches, and none loses its index, reference or counter. The first two names
    are also those of the writer's own tables."""
    names = ["counters", "entries", *(f"t{n:03}" for n in range(118))]
    lines = []
    for n, name in enumerate(names):
        lines += [table(name, {"id": SERIAL if n >= serial_from else {"type": "integer"}, "n": {"type": "integer"}}),
                  {"collection": name, "counter": 100 + n}, {"collection": name, "unique": True, "index": "n"},
                  {"collection": name, "references": {"n": {"to": names[n - 60], "on_delete": "refuse"}}},
                  *rows(name, {"n": 1}, {})]
    db = export(backup(*lines))

    sums = " UNION ALL ".join(f"SELECT count(*) AS rows_n, sum(n) AS total FROM {name}" for name in names)
    assert db.sql(sums) == [(2, 1)] * len(names)
    for n in 0, 1, 49, 50, 70, 119:
        for broken in 1, 99:
            with pytest.raises(Refused):
                db.sql(f"INSERT INTO {names[n]} VALUES (9, {broken})")
        if n >= serial_from:
            assert db.sql(f"INSERT INTO {names[n]} (n) VALUES (2) RETURNING id") == [(101 + n,)]


def script_of(tmp_path: Path, backup: Path, environment: dict[str, str]) -> Postgresql:
    """Returns a script that has not run yet."""
    run(tmp_path, "export", "--format=postgresql", "--from", backup, "--file", tmp_path / "shop.sql", status=0)
    db = Postgresql(tmp_path / "shop.sql", {})
    db.environment = dict(environment)
    return db


@pytest.mark.long
def test_the_script_lifts_time_limits(tmp_path: Path, backup: Callable[..., Path],
                                      postgres_environment: dict[str, str]) -> None:
    """Method: the script shows its limits before the commit, and the session's own ones after it."""
    limits = ["statement_timeout", "lock_timeout", "idle_in_transaction_session_timeout"]
    db = script_of(tmp_path, backup(*rows("limited", {})), postgres_environment)
    db.environment["PGOPTIONS"] += "".join(f" -c {limit}=1h" for limit in limits)
    show = "".join(f"SHOW {limit};\n" for limit in limits)
    db.file.write_text(db.file.read_text().replace("COMMIT;\n", f"{show}COMMIT;\n{show}"))
    assert db.psql("-f", db.file).split() == ["0"] * 3 + ["1h"] * 3


@pytest.mark.long
@pytest.mark.parametrize("encoding", ["SQL_ASCII", "UTF8"])
def test_escapes_load_in_a_database_without_a_locale(tmp_path: Path, backup: Callable[..., Path], encoding: str,
                                                     postgres_environment: dict[str, str]) -> None:
    text = 'Köln 🚣 \x85\u202e \\u00f6 " \n'
    fields = {text: {"type": "string", "default": text}, "json": {"type": "object", "default": {text: text}}}
    document = {"id": 1, text: text, "json": {text: text}, "unparsed": [text, "\0"]}
    file = backup(table("t", fields), {"collection": "t", "document": "DOCUMENT"})
    file.write_text(file.read_text("utf-8").replace('"DOCUMENT"', json.dumps(document)), "utf-8")

    db = script_of(tmp_path, file, postgres_environment)
    db.psql("-c", f"CREATE DATABASE \"{encoding}\" TEMPLATE template0 ENCODING '{encoding}' LOCALE 'C'")
    db.environment |= {"PGDATABASE": encoding, "PGCLIENTENCODING": "UTF8"}
    db.psql("-f", db.file, "-c", "INSERT INTO t (id) VALUES (2)")
    assert db.objects("SELECT * FROM t ORDER BY id") == [document, document | {"id": 2, "unparsed": None}]


def test_balances_add_up(export: Export, trio: Cluster) -> None:
    """Goal: a follower's export is of one moment, while money moves between two collections."""
    leader = trio.wait_leader()
    bank, dice, transfers = Database(leader), random.Random(1), []
    for collection in ("checking", "savings"):
        bank.load(collection, [{"id": n, "balance": 100, "note": "x" * 500} for n in range(1000)])

    def transfer() -> None:
        amount = dice.randrange(1, 50)
        answer = bank.transact(*(
            ("patch", f"{name}/{dice.randrange(1000)}", [{"op": "increment", "path": "/balance", "value": value}])
            for name, value in (("checking", -amount), ("savings", amount))))
        assert answer.status == 200, answer
        transfers.append(amount)

    seen = set()
    with Background([transfer]) as load:
        for _ in range(3):
            load.wait_for(3, lambda: len(transfers))
            db = export(next(node for node in trio.nodes if node is not leader))
            sums = [db.sql(f"SELECT sum(balance) FROM {name}")[0][0] for name in ("checking", "savings")]
            assert sum(sums) == 200_000
            seen.add(sums[0])
    assert len(seen) == 3


def test_sql_folds_only_ascii_and_says_so(export: Export, backup: Any) -> None:
    db = export(backup({"collection": "users", "unique": "unicode", "index": "email"}, *rows("users", {"email": "É"})))
    assert db.has_note("the caseless comparison of email beyond A to Z", "left_behind")


def test_backups_of_releases(export: Export) -> None:
    formats = set()
    for file in sorted(OLD_DATA.glob("*.backup")):
        formats.add(json.loads(file.read_bytes().splitlines()[0])["coracle_backup"])
        assert not export_and_compare(export, file).has_note("cannot read", "left_behind")
    assert formats == set(range(1, 12))
