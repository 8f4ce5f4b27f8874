"""Goal: `coracle import shop.db` carries values and rules, names all that it does not, and harms neither side.

Method: each case makes its database. Most share one node, so their tables have different names."""

import json
import os
import random
import re
import shlex
import signal
import sqlite3
import struct
from collections.abc import Iterator
from contextlib import closing
from decimal import Decimal
from pathlib import Path
from subprocess import Popen

import pytest
from client import DEADLINE_S, wait_until
from cluster import Cluster, Maker
from node import Node
from process import BINARY, begin, run, wait_state
from sqlite_move import Move
from terminal import Terminal

NOON = "2026-03-01T12:00:00.000Z"
NOON_S = 1772366400
UUID = "9b1deb4d-3b7d-4bad-9bdd-2b0d7b3dcb6d"


def counting(n: int) -> str:
    return f"(WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c LIMIT {n}) SELECT n FROM c)"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    maker = Maker(tmp_path_factory.mktemp("sqlite"))
    yield maker(1, ["--expect=1", "--max-data-bytes=2MiB"]).start().wait_leader()
    maker.close()


@pytest.fixture
def move(node: Node, tmp_path: Path) -> Move:
    return Move(node, tmp_path)


# A column's declaration, two values in SQL, and the same in the documents.
VALUES = [
    ("yes BOOLEAN", "1", "'f'", True, False),
    ("tiny tinyint(1)", "0", "NULL", False, None),
    ("flag integer DEFAULT false", "1", "0", True, False),
    ("maybe BOOL", "1", "2", 1, 2),
    ("bit integer", "1", "0", 1, 0),
    ("doc JSON NOT NULL", "7", "'null'", 7, None),
    ("checked text CHECK ((JSON_VALID([checked]) OR checked IS NULL))", "'\"a\"'", "'true'", "a", True),
    ("tags text", "' [1,\n 2]'", "'{\"a\": {\"b\": 1}}'", [1, 2], {"a": {"b": 1}}),
    ("prose text", "'[1]'", "'7'", "[1]", "7"),
    ("deep JSON", f"'{'[' * 64 + ']' * 64}'", "NULL", "[" * 64 + "]" * 64, None),
    ("local DATETIME NOT NULL", "'2026-03-01 13:00:00.000999'", "''", "2026-03-01T12:00:00.000999Z", None),
    ("zoned text", "'2026-03-01T12:00:00Z'", "'2026-03-01 07:00:00.000 -05:00'", NOON, NOON),
    ("twice DATETIME", "'2026-10-25 02:30'", "'2026-03-29 02:30'", "2026-10-25T00:30:00.000Z",
     "2026-03-29T00:30:00.000Z"),
    ("createdAt integer", NOON_S, "0", NOON, "1970-01-01T00:00:00.000Z"),
    ("seen_ts integer", NOON_S * 10**9 + 999_999, "NULL", "2026-03-01T12:00:00.000999Z", None),
    ("dotnet DATETIME", "'2026-03-01 12:00:00.0000009Z'", "NULL", NOON, None),
    ("python TIMESTAMP", f"{NOON_S}.123456", "-0.000001", "2026-03-01T12:00:00.123456Z", "1969-12-31T23:59:59.999999Z"),
    ("coarse TIMESTAMP", f"{NOON_S}.123", "99999999999.999", "2026-03-01T12:00:00.123Z", "5138-11-16T09:46:39.999Z"),
    ("script TIMESTAMP", f"{NOON_S}123.5", f"{NOON_S}000", "2026-03-01T12:00:00.123500Z",
     "2026-03-01T12:00:00.000000Z"),
    ("prisma DATETIME", NOON_S * 1000, "'2026-03-01 13:00:00'", NOON, NOON),
    ("julian TIMESTAMP", "julianday('2026-03-01 12:00:00.123')", "2461101", NOON.replace("000", "123"), NOON),
    ("starts_at integer", "90", NOON_S, 90, NOON_S),
    ("never DATETIME", "'2026-02-30 12:00:00'", "NULL", "2026-02-30 12:00:00", None),
    ("born DATE", "'2026-03-01'", "''", "2026-03-01", None),
    ("picture BLOB", "x'00ff'", "x''", "AP8=", ""),
    ("latin text", "CAST(x'4dfc' AS text)", "'a' || char(0) || 'é'", "Tfw=", "a\0é"),
    ("far REAL", "9e999", "-9e999", float("inf"), float("-inf")),
    ("huge integer", 2**63 - 1, -2**63, 2**63 - 1, -2**63),
    ("mixed", "1.5", "'a'", 1.5, "a"),
]


def test_a_column_is_converted_only_if_all_values_fit(move: Move) -> None:
    columns, first, second = (", ".join(str(case[i]) for case in VALUES) for i in range(3))
    move.sql(f"CREATE TABLE kinds ({columns}); INSERT INTO kinds VALUES ({first}), ({second})")
    assert "kinds.local have no zone. Pass --timezone" in move.run_without_change()
    assert "zone Mars is unknown" in move.run_without_change("--timezone=Mars")
    plan = move.run("--timezone=Europe/Berlin")
    wanted = [{"id": n + 1} | {case[0].split()[0]: case[3 + n] for case in VALUES} for n in range(2)]
    assert repr(move.rows("kinds")) == repr(wanted)  # 1 equals True
    for remark in ("with microseconds: kinds (local, seen_ts, python, script)",
                   "cut to microseconds: kinds (seen_ts, dotnet)", "the type: kinds (maybe, deep, never)",
                   "UTF-8 to base64: kinds (latin)", "earlier moment: kinds (twice)", "round: kinds (huge)"):
        assert remark in plan
    assert "Left behind" not in plan
    assert move.send("GET", "kinds?tags.a.b:eq=1&fields=id").json() == [{"id": 2}]
    assert "0 created, 2 unchanged" in move.run("--timezone=Europe/Berlin")


def test_a_real_gets_the_shortest_digits(move: Move) -> None:
    draw = random.Random(1)
    numbers = [0.1 + 0.2, 5e-324, 1e22, 1e-6] + [round(draw.uniform(-9, 9) ** 11, n % 9) for n in range(400)]
    numbers += [struct.unpack(">d", (draw.getrandbits(62) + 2**61).to_bytes(8, "big"))[0] for _ in range(400)]
    with closing(sqlite3.connect(move.file)) as db, db:
        db.execute("CREATE TABLE reals (x REAL)").executemany("INSERT INTO reals VALUES (?)", zip(numbers))
    move.run()
    stored = json.loads(move.send("GET", "reals?limit=1000").body, parse_float=Decimal)
    assert [row["x"] for row in stored] == [Decimal(repr(number)) for number in numbers]


def test_an_empty_table_has_its_types_and_defaults(move: Move) -> None:
    nows = ["datetime DEFAULT CURRENT_TIMESTAMP", "text DEFAULT (datetime('now', 'localtime'))",
            "integer DEFAULT (strftime('%s', 'now'))", "datetime DEFAULT (STRFTIME('%Y-%m-%d %H:%M:%f', 'NOW'))",
            "integer DEFAULT (cast((julianday('now') - 2440587.5)*86400000 as integer))"]
    move.sql(f"""CREATE TABLE fresh (id integer PRIMARY KEY, name text NOT NULL, n integer DEFAULT '-1',
        code text DEFAULT 7, state DEFAULT "it's", paid tinyint(1) DEFAULT ('0'), tags text DEFAULT (json_array()),
        price decimal DEFAULT 0, deleted_at integer, token DEFAULT (hex(randomblob(4))),
        due datetime DEFAULT (datetime('now', '+1 day')), {", ".join(f"t{i} {now}" for i, now in enumerate(nows))})""")
    assert "Left behind: defaults: fresh (token, due) Importing" in move.run(TZ="Asia/Tokyo")
    row = move.send("POST", "fresh", {"name": "a", "price": 1.5, "deleted_at": NOON}).json()
    assert all(row.pop(f"t{i}").endswith("Z") for i in range(len(nows)))
    assert row == {"id": 1, "name": "a", "price": 1.5, "deleted_at": NOON, "n": -1, "code": "7", "state": "it's",
                   "paid": False, "tags": [], "token": None, "due": None}
    for wrong in {}, {"name": None}, {"name": "a", "n": 1.5}:
        assert move.send("POST", "fresh", wrong).code == "schema_violated"


def test_defaults_as_django_and_drizzle_write_them(move: Move) -> None:
    move.sql("""CREATE TABLE spelled (total decimal DEFAULT (CAST('1.50' AS NUMERIC)) NOT NULL,
        a integer DEFAULT (cast(unixepoch('subsecond') * 1000 as integer)) NOT NULL,
        b text DEFAULT (datetime('now', 'subsec')), later text DEFAULT (datetime('now', '+1 day', 'subsec')))""")
    assert "defaults: spelled (later)" in move.run()
    row = move.send("POST", "spelled", {}).json()
    assert row["total"] == 1.5 and row["a"].endswith("Z") and row["b"].endswith("Z")


def test_a_nullable_column_of_any_type_may_be_omitted(move: Move) -> None:
    move.sql("""CREATE TABLE omitted (a JSON, b JSON DEFAULT NULL, c text, d, e blob, f bool, g date, h datetime);
        INSERT INTO omitted (c) VALUES ('[]')""")
    move.run()
    assert move.send("POST", "omitted", {}).json() == {"id": 2} | dict.fromkeys("abcdefgh")


def test_a_text_field_of_django_stays_text(move: Move) -> None:
    move.sql("""CREATE TABLE admin_log (message text, data text CHECK (JSON_VALID(data)));
        INSERT INTO admin_log VALUES ('[]', '[]'); CREATE TABLE django_migrations (name text)""")
    move.run("--tables=admin_log")
    assert move.rows("admin_log") == [{"id": 1, "message": "[]", "data": []}]
    assert move.send("POST", "admin_log", {"message": ""}).status == 201


def test_integers_become_booleans_and_times_on_request(move: Move) -> None:
    move.sql(f"""CREATE TABLE vague (id integer PRIMARY KEY, ok integer, ends integer, n integer, unset integer);
        INSERT INTO vague VALUES (0, 0, {NOON_S}000, 1, NULL), (1, 1, NULL, 1, NULL)""")
    plan = move.run("--dry-run")
    assert "booleans: --booleans=vague.ok " in plan and "them: --times=vague.ends " in plan
    for options, why in [("--times=ends", "TABLE.COLUMN"), ("--booleans=vague.ends", "does not fit"),
                         ("--times=vague.id", "holds ids"), ("--times=vague.n --booleans=vague.n", "Choose one")]:
        assert why in move.run_without_change(*options.split())
    assert "Please check" not in move.run("--booleans=vague.ok", "--times=vague.ends,Vague.unset")
    assert repr(move.rows("vague")[0]) == repr({"id": 0, "ok": False, "ends": NOON, "n": 1, "unset": None})
    assert move.send("POST", "vague", {"ok": True, "unset": NOON}).status == 201


def test_checks_are_listed_by_their_columns(move: Move) -> None:
    move.sql("""CREATE TABLE ruled (a CHECK (a IN ('b')), b, CHECK ("B" > a AND b < 9), CHECK (1))""")
    assert "checks: ruled (a, a+b, no column)" in move.run("--dry-run")


def test_keys_become_ids(move: Move) -> None:
    move.sql("""PRAGMA encoding = 'UTF-16be';
        CREATE TABLE counted (nr integer PRIMARY KEY AUTOINCREMENT, id text) STRICT;
        INSERT INTO counted VALUES (-1, 'é😀'), (0, 'b'), (40, 'c'); DELETE FROM counted WHERE nr = 40;
        CREATE TABLE pairs (a, b, PRIMARY KEY (b, a)) WITHOUT ROWID; INSERT INTO pairs VALUES (1, 2), (2, 1);
        CREATE TABLE clashing (id PRIMARY KEY); INSERT INTO clashing VALUES (7), ('7');
        CREATE TABLE blank (name text PRIMARY KEY, rowid); INSERT INTO blank VALUES ('', 9), (NULL, 9), (NULL, 9);
        CREATE TABLE keyless (ID); INSERT INTO keyless VALUES (9223372036854775807), ('a/b'), (x'ffff');
        CREATE TABLE detail (nr integer PRIMARY KEY REFERENCES counted); INSERT INTO detail VALUES (0), (-1)""")
    assert "Left behind" not in move.run()
    assert "0 created, 14 unchanged" in move.run()
    assert move.rows("counted") == [{"id": -1, "id_": "é😀"}, {"id": 0, "id_": "b"}]
    assert move.send("POST", "counted", {}).json()["id"] == 41
    assert move.rows("pairs") == [{"id": 1, "a": 2, "b": 1}, {"id": 2, "a": 1, "b": 2}]
    assert move.send("POST", "pairs", {"a": 1, "b": 2}).code == "not_unique"
    assert move.rows("clashing") == [{"id": 1, "id_": 7}, {"id": 2, "id_": "7"}]
    assert [row["id"] for row in move.rows("blank")] == [1, 2, 3]
    assert {row["id"] for row in move.rows("keyless")} == {2**63 - 1, "a/b", "//8="}
    assert move.send("POST", "detail/ids/next").code == "not_serial"


def test_references_may_form_cycles(move: Move) -> None:
    move.sql("""CREATE TABLE Teams (nr integer PRIMARY KEY, head REFERENCES PEOPLE (ID) ON DELETE SET NULL);
        CREATE TABLE people (id integer PRIMARY KEY, boss integer REFERENCES people, team text,
                             FOREIGN KEY (TEAM) REFERENCES teams ON DELETE CASCADE);
        INSERT INTO Teams VALUES (1, 1), (2, 2); INSERT INTO people VALUES (1, 2, 1), (2, 1, 1)""")
    assert "people (team: teams is not imported)" in move.run("--tables=PEOPLE")
    assert "2 created, 2 unchanged" in move.run()
    assert move.send("POST", "people", {"boss": 99}).code == "reference_missing"
    assert move.send("DELETE", "people/1").code == "still_referenced"
    assert move.send("DELETE", "Teams/1").status == 204
    assert (move.rows("Teams"), move.rows("people")) == ([{"id": 2, "head": None}], [])
    move.send("DELETE", "Teams/2")
    assert "4 created" in move.run()
    assert move.send("POST", "Teams", {"head": 99}).code == "reference_missing"


def test_it_lists_what_it_leaves_behind(move: Move) -> None:
    move.sql("""CREATE TABLE users (name text COLLATE NOCASE PRIMARY KEY, mail text COLLATE NOCASE UNIQUE, town text,
            seen datetime UNIQUE, tags JSON UNIQUE, age CHECK (age > 0) /* CHECK (1) */, next AS (age + 1),
            UNIQUE (town, mail));
        INSERT INTO users VALUES ('ada', NULL, 'a', '2026-03-01 12:00:00.0000001Z', '[1]', 1),
                                 ('bob', NULL, 'a', '2026-03-01 12:00:00.0000002Z', '[1,2]', 2);
        CREATE UNIQUE INDEX adults ON users (town) WHERE age > 17; CREATE INDEX lowered ON users (lower(town));
        CREATE TABLE posts (author REFERENCES users, mail REFERENCES users (mail), town,
                            FOREIGN KEY (town, mail) REFERENCES users (town, mail));
        INSERT INTO posts (author) VALUES ('ADA'), ('bob'), (NULL);
        CREATE VIEW broken AS SELECT * FROM gone; CREATE VIRTUAL TABLE places USING rtree (id, a, b);
        CREATE TRIGGER noted AFTER INSERT ON Users BEGIN SELECT 1; END""")
    assert "4 questions need an answer" in move.run_without_change("--yes")
    allowed = "--allow-duplicates=users.seen,users.tags,users.town+mail,users.adults"
    assert "5 would be created" in move.run_without_change(allowed, "--dry-run", status=0)
    assert json.loads(move.run(allowed, "--output=json").partition(move.node.address)[2])["left_behind"] == [
        "uniqueness: users (seen: converted values are equal)",
        "uniqueness: users (tags: JSON)", "uniqueness: users (town+mail: only its collation)",
        "uniqueness: users (adults: partial)",
        "references: posts (author: 1 orphan)", "references: posts (mail: names no id of users)",
        "references: posts (town+mail: several columns)", "checks: users (age)",
        "formulas of generated columns: users (next)", "triggers: 1 of users", "indexes: users (lowered: expression)",
        "views: broken", "virtual tables: places", *(f"shadow tables: places_{n}" for n in ("node", "parent", "rowid"))]
    assert move.indexes("users") == {"id": "caseless", "mail": "caseless", "town,mail": True}
    assert [row["next"] for row in move.rows("users")] == [2, 3]


def test_plain_indexes_give_way_to_constraints(move: Move) -> None:
    plain = "abcdefghijklmn"
    move.sql(f"CREATE TABLE wide (id integer PRIMARY KEY, {', '.join(plain)}, up REFERENCES wide, z UNIQUE);"
             + "".join(f"CREATE INDEX by_{name} ON wide ({name} DESC);" for name in plain))
    assert "Left behind: indexes: wide (by_n: too many indexes) Importing" in move.run()
    assert set(move.indexes("wide")) == {"id", "up", "z", *plain[:-1]}


def test_uuids_get_hyphens_on_request(move: Move) -> None:
    bare, md5 = UUID.replace("-", ""), "d41d8cd98f00b204e9800998ecf8427e"
    move.sql(f"""CREATE TABLE things (id char(32) PRIMARY KEY, up char(32) REFERENCES things, hash varchar(32));
        INSERT INTO things VALUES ('{bare}', '{bare.upper()}', '{md5}')""")
    assert "without hyphens: things (id, up)" in move.run("--dry-run")
    assert "Left behind" not in move.run("--uuid-hyphens")
    assert move.rows("things") == [{"id": UUID, "up": UUID, "hash": md5}]
    assert move.send("GET", f"things?up:eq={bare}").code == "invalid_field"
    move.sql(f"INSERT INTO things (id) VALUES ('{bare.upper()}')")
    assert "differ only in case" in move.run_without_change("--uuid-hyphens")


def test_names_stay_text(move: Move) -> None:
    names = ["$x", "*", "0", "", "a.b,c", "-a", "/~", "a desc", "\"); --%s'", "\x1b[2J", "__proto__"]
    table, *columns = ('"' + name.replace('"', '""') + '"' for name in ["o'd\"d\x1b%né", *names])
    move.sql(f"""CREATE TABLE {table} ("\x1b" integer PRIMARY KEY,
            {", ".join(f"{column} UNIQUE REFERENCES {table}" for column in columns)});
        INSERT INTO {table} VALUES (1{", '1'" * len(names)})""")
    plan = " ".join(move.paste(move.answer()).split())
    assert plan.isprintable() and plan.count("(*: unusable name, ?[2J: unusable name)") == 2
    fields = [name.replace("a.b,c", "a_b_c") for name in names]
    assert move.rows("o_d_d__n_") == [{"id": 1} | dict.fromkeys(fields, "1")]
    for field in set(fields) - {"*", "\x1b[2J"}:
        assert move.send("POST", "o_d_d__n_", {field: "1"}).code == "not_unique", field
        assert move.send("POST", "o_d_d__n_", {field: "99"}).code == "reference_missing", field


@pytest.mark.parametrize("sql, options, why", [
    ('CREATE TABLE "z z" (a); CREATE TABLE z_z (a)', [], "would both become z_z"),
    ('CREATE TABLE z ("a.b", a_b)', [], "would both become a_b"),
    ("CREATE TABLE z AS SELECT zeroblob(800000)", [], 'row 1 of "z" has 1,066,'),
    (f"CREATE TABLE z AS SELECT zeroblob(600000) FROM {counting(3)}", [], "the cluster has room for"),
    ("", ["--tables=fine,absent"], 'no ordinary table "absent"'),
    ("", ["--existing=replace"], "--existing does not apply"),
    ("", ["--null=NA"], "--null does not apply"),
], ids=["tables", "columns", "large", "full", "unknown", "existing", "csv"])
def test_it_stops_before_any_write(move: Move, sql: str, options: list[str], why: str) -> None:
    move.sql("CREATE TABLE fine AS SELECT 1 AS a;" + sql)
    assert why in move.run_without_change(*options)


def test_other_files_are_told_apart(move: Move) -> None:
    move.sql(f"CREATE TABLE cut AS SELECT n FROM {counting(2000)}")
    whole = move.file.read_bytes()
    for n in 20, len(whole) - 4096, len(whole) - 1:
        move.file.write_bytes(whole[:n])
        assert "truncated" in move.run_without_change()
    move.file.write_bytes(random.Random(1).randbytes(8192))
    assert "encrypted" in move.run_without_change()
    move.file.write_text('{"id":1}'.ljust(1024))
    assert "only to a SQLite database" in move.run_without_change("--collection=text", "--tables=a")
    assert "1 created" in move.run("--collection=text")
    piped = run(move.node.folder, "import", "-", "--node", move.node.address, input=whole, text=False, status=1)
    assert b"from a pipe" in piped.stderr


def test_a_locked_database(move: Move) -> None:
    with closing(sqlite3.connect(move.file)) as db:
        db.executescript("CREATE TABLE locked (a); BEGIN EXCLUSIVE")
        assert "has locked the database" in move.run_without_change()


def test_a_missing_library(move: Move, tmp_path: Path) -> None:
    if b"libsqlite3.so.0" not in Path(BINARY).read_bytes():
        pytest.skip("the static program contains the library")
    move.sql("CREATE TABLE unread (a)")
    (tmp_path / "libsqlite3.so.0").touch()
    assert "package libsqlite3-0" in move.run_without_change(LD_LIBRARY_PATH=str(tmp_path))


def test_a_token_needs_write_permission_on_all_tables(move: Move) -> None:
    def token(may: str, pattern: str) -> str:
        rights = json.dumps({"name": f"{may}{len(pattern)}", "may": may, "collections": [pattern]})
        return move.node.request("POST", "/v1/tokens", rights).json()["token"]

    move.sql("CREATE TABLE my_a AS SELECT 1 AS id; CREATE TABLE my_b (a REFERENCES my_a (id))")
    assert "my_b" in move.run_without_change(CORACLE_TOKEN=token("write", "my_a"))
    assert "Nothing was changed" in move.run_without_change(CORACLE_TOKEN=token("read", "my*"))
    assert "1 created" in move.run(CORACLE_TOKEN=token("write", "my*"))


def test_a_repeat_neither_overwrites_nor_doubles(move: Move) -> None:
    move.sql("""CREATE TABLE again (id integer PRIMARY KEY, up integer REFERENCES again);
        INSERT INTO again VALUES (1, 1), (2, 1)""")
    move.run()
    assert "0 created, 2 unchanged" in move.run_without_change(status=0)
    move.send("POST", "again", {})
    errors = move.run_without_change()
    assert "holds other data: the database lacks its document 3" in errors
    assert "drop the collection" not in errors.lower() and "coracle drop --declarations" in errors
    move.send("DELETE", "again/3")
    move.sql("UPDATE again SET up = 2 WHERE id = 2")
    assert "its document 2" in move.run_without_change()
    move.send("DELETE", "again/2")
    assert "has finished, but again has only 1 of the 2 rows" in move.run_without_change()
    move.send("DELETE", "again/1")
    move.sql("ALTER TABLE again ADD more")
    assert "'coracle schema --remove again'" in move.run_without_change()
    move.send("DELETE", "again/schema/current")
    assert "2 created" in move.run()


def test_a_second_import_prints_the_commands_that_clear_its_way(move: Move) -> None:
    move.sql("""CREATE TABLE trial_a (id integer PRIMARY KEY, city text); INSERT INTO trial_a VALUES (1, 'Ely');
        CREATE TABLE trial_b (id integer PRIMARY KEY, a integer REFERENCES trial_a); INSERT INTO trial_b VALUES (1, 1);
        CREATE TABLE trial_c (id integer PRIMARY KEY); CREATE TABLE trial_d (id integer PRIMARY KEY)""")
    move.run()
    move.send("PUT", "own/references/the%20a?to=trial_a")
    move.send("PUT", "own/1", {"the a": 1})
    move.sql("UPDATE trial_a SET city = 'Rye'; ALTER TABLE trial_c ADD more")
    refusal = run(move.node.folder, "import", move.file, "--node", move.node.address, status=1).stderr
    removal, drop = (shlex.split(line) for line in re.findall(r"^  coracle (.*)", refusal, re.M))
    assert sorted(drop[-3:]) == ["trial_a", "trial_b", "trial_c"] and "trial_d" not in drop
    run(move.node.folder, *removal, status=0)
    run(move.node.folder, *drop, "--yes", status=0)
    assert "2 created" in move.run() and move.rows("trial_a") == [{"id": 1, "city": "Rye"}] and move.rows("own")


def test_a_write_ahead_log_is_read_at_one_moment(move: Move) -> None:
    move.sql("PRAGMA journal_mode = WAL; CREATE TABLE live (at datetime); INSERT INTO live VALUES ('2026-03-01 13:00')")
    words = move.node.folder, "import", str(move.file), "--node", move.node.address
    for key, status in (b"\x03", -signal.SIGINT), (b"n\n", 1):
        terminal = Terminal(*words, "--timezone=UTC")
        terminal.wait("[Y/n]")
        wait_state(terminal.pid, "S")
        assert terminal.end(key)[0] == status and list(move.files()) == [move.file.name]
    with closing(sqlite3.connect(move.file)) as writer:
        writer.executescript("INSERT INTO live VALUES (NULL)")
        terminal = Terminal(*words)
        terminal.wait("Which zone")
        writer.executescript("DELETE FROM live; PRAGMA wal_checkpoint")
        assert terminal.end(b"+01:00\ny\n")[0] == 0
    assert move.rows("live") == [{"id": 1, "at": NOON}, {"id": 2, "at": None}]


def test_a_writer_that_starts_meanwhile_keeps_its_log(move: Move) -> None:
    move.sql("PRAGMA journal_mode = WAL; CREATE TABLE late (a integer)")
    terminal = Terminal(move.node.folder, "import", str(move.file), "--node", move.node.address)
    terminal.wait("[Y/n]")
    move.sql("INSERT INTO late VALUES (1)")
    assert terminal.end(b"y\n")[0] == 0 and move.rows("late") == []
    assert "1 created" in move.run()


def test_a_read_only_folder(move: Move) -> None:
    move.sql("PRAGMA journal_mode = WAL; CREATE TABLE shelved AS SELECT 1 AS a")
    move.file.parent.chmod(0o555)
    try:
        wrapper = ["setpriv", "--bounding-set=-dac_override"] if os.geteuid() == 0 else []
        assert "1 created" in move.run(wrapper=wrapper)
    finally:
        move.file.parent.chmod(0o755)


def test_it_finishes_after_ctrl_c_and_through_a_killed_leader(trio: Cluster, tmp_path: Path) -> None:
    leader, (follower, _) = trio.wait_formed()
    move, tables, rows = Move(follower, tmp_path), 12, 300
    for i in range(tables):
        move.sql(f"""CREATE TABLE t{i} (id integer PRIMARY KEY, up integer REFERENCES t{(i + 1) % tables});
            INSERT INTO t{i} SELECT n, n FROM {counting(rows)}""")

    def stored() -> int:
        return sum(collection["count"] for collection in follower.get("/v1/collections").json())

    def begin_and_await_rows() -> Popen[str]:
        before = stored()
        command = begin(tmp_path, "import", move.file, "--node", follower.address)
        wait_until("it stores rows", lambda: stored() > before or command.poll() is not None, every_s=0.002)
        return command

    command = begin_and_await_rows()
    command.send_signal(signal.SIGINT)
    command.communicate(timeout=DEADLINE_S)
    assert command.returncode in (-signal.SIGINT, 0)  # the import may be faster than this test
    command = begin_and_await_rows()
    leader.kill()
    output = command.communicate(timeout=DEADLINE_S)
    assert command.returncode == 0, output
    trio.wait_leader()
    assert all(move.rows(f"t{i}") == [{"id": n, "up": n} for n in range(1, rows + 1)] for i in range(tables))
    assert [reference.get("unverified") for reference in follower.get("/v1/references").json()] == [None] * tables
