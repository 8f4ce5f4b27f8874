"""packaging/from-postgres.sql moves a database with its rules, names all that it loses, and never loses a row.

Method: a real PostgreSQL, which `make setup-all` installs, and a real node. The script runs as a role that may only
read, and whose settings differ from the usual ones."""

import contextlib
import copy
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from client import DEADLINE_S, Answer, request, wait_until
from cluster import Maker
from process import BINARY, run

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "test/bench"))

from postgres import find_postgres, running_postgres  # noqa: E402

pytestmark = pytest.mark.long

TEXT = 'C:\\new \\. \\N "double" \'single\' :keep %s a,b\ttab\nline\r\n\x01\x02 Zoë 🚣 \u2028 \uffff '
LARGE = 2**53 + 1
TIME = "2026-03-01T23:30:00.123Z"
READER = {
    "PGUSER": "reader", "PGTZ": "Asia/Kolkata", "PGDATESTYLE": "German", "PGCLIENTENCODING": "LATIN1",
    "PGOPTIONS": "-c default_transaction_read_only=on -c extra_float_digits=0 -c standard_conforming_strings=off",
}


class Database:
    def __init__(self, connection: dict[str, object]) -> None:
        self.psql = find_postgres() / "psql"
        self.environment = {f"PG{name.upper()}": str(value) for name, value in connection.items()}

    @contextlib.contextmanager
    def start(self, *arguments: str | Path, **variables: str) -> Iterator[subprocess.Popen[str]]:
        with subprocess.Popen([self.psql, "-X", *arguments], env=self.environment | variables, encoding="utf-8",
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as psql:
            try:
                yield psql
            finally:
                psql.kill()

    def sql(self, statements: str) -> str:
        with self.start("-Atq", "-c", statements) as psql:
            output, errors = psql.communicate(timeout=DEADLINE_S)
        assert psql.returncode == 0, errors
        return output

    def script(self, *options: str) -> contextlib.AbstractContextManager[subprocess.Popen[str]]:
        return self.start("-f", ROOT / "packaging/from-postgres.sql", *(f"-v{option}" for option in options), **READER)

    def refusal(self, *options: str) -> str:
        with self.script(*options) as script:
            backup, errors = script.communicate(timeout=DEADLINE_S)
        assert (script.returncode, backup) == (3, ""), errors
        return errors


class Target:
    """The node that receives the database."""

    def __init__(self, database: Database, folder: Path, node: Any) -> None:
        self.database, self.folder, self.node = database, folder, node

    def restore(self, backup: str, *options: str, status: int = 0) -> str:
        file = self.folder / "shop.backup"
        file.write_text(backup, encoding="utf-8")
        return run(self.folder, "restore", file, "--node", self.node.address, *options, status=status).stderr

    def move(self, *options: str) -> str:
        """Returns the script's report."""
        with self.database.script(*options) as script:
            self.backup, report = script.communicate(timeout=DEADLINE_S)
        assert script.returncode == 0, report
        assert self.restore(self.backup) == ""
        return report

    def send(self, method: str, path: str, body: object = None) -> Answer:
        return request(self.node.port, method, f"/v1/collections/{path}", None if body is None else json.dumps(body))

    def post(self, collection: str, **document: object) -> Any:
        """Returns the stored document, or the error's code."""
        answer = self.send("POST", collection, document)
        return answer.json() if answer.status == 201 else answer.code

    def get(self, path: str) -> Any:
        answer = self.send("GET", path)
        assert answer.status == 200, answer
        return json.loads(answer.body, parse_float=Decimal)

    def declarations(self) -> Any:
        dump = run(self.folder, "declarations", "dump", "--node", self.node.address, status=0)
        return json.loads(dump.stdout)["collections"]


@pytest.fixture(scope="module")
def server() -> Iterator[Database]:
    with running_postgres() as postgres:
        database = Database(postgres.connection)
        database.sql(f"""CREATE ROLE reader LOGIN PASSWORD '{postgres.connection["password"]}';
            ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO reader;
            ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO reader;
            ALTER DEFAULT PRIVILEGES GRANT SELECT ON SEQUENCES TO reader""")
        yield database


@pytest.fixture
def database(server: Database) -> Database:
    server.sql("DROP SCHEMA IF EXISTS public, audit CASCADE; CREATE SCHEMA public; CREATE SCHEMA audit")
    return server


@pytest.fixture
def target(database: Database, make_cluster: Maker, tmp_path: Path) -> Target:
    node, _ = make_cluster(1).start().wait_formed()
    return Target(database, tmp_path, node)


# A column's type, a constant of that type, and its JSON.
VALUES = [
    ("text", f"$${TEXT}$$", TEXT),
    ("char(5)", "'ab'", "ab"),
    ("bigint", str(-LARGE), -LARGE),
    ("numeric", "12345678901234567890.10", Decimal("12345678901234567890.10")),
    ("numeric(4,1)", "1.26", Decimal("1.3")),
    ("numeric(9)", "'NaN'", "NaN"),
    ("float8", "0.30000000000000004", Decimal("0.30000000000000004")),
    ("float4", "'-Infinity'", "-Infinity"),
    ("money", "1234.5", Decimal("1234.50")),
    ("boolean", "false", False),
    ("timestamptz", "'2026-03-02 01:30:00.123999+02'", "2026-03-01T23:30:00.123999Z"),
    ("timestamp(3)", "'2026-03-02 00:30:00.123'", TIME),
    ("timestamptz", "'0001-01-01 00:00Z'", "0001-01-01T00:00:00.000000Z"),
    ("timestamptz", "'0044-03-15 12:00Z BC'", "0044-03-15T12:00:00.000000Z BC"),
    ("timestamp", "'infinity'", "infinity"),
    ("date", "'2026-03-01'", "2026-03-01"),
    ("date", "'-infinity'", "-infinity"),
    ("time", "'11:00'", "11:00:00"),
    ("interval", "'1 day 2 hours'", "P1DT2H"),
    ("uuid", f"'{'A' * 32}'", "aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa"),
    ("inet", "'192.0.2.1'", "192.0.2.1"),
    ("int4range", "'[1,2]'", "[1,3)"),
    ("point", "'(1,2)'", "(1,2)"),
    ("bytea", f"'\\x{'ff' * 90}'", "/" * 120),
    ("json", """'{"a": 1,\n"a": {"b": null}}'""", {"a": {"b": None}}),
    ("jsonb", f"'[{LARGE}]'", [LARGE]),
    ("hstore", "'a=>1'", {"a": "1"}),
    ("pair", "'(1,x)'", {"n": 1, "word": "x"}),
    ("mood", "'glad'", "glad"),
    ("moment", f"'{TIME}'", TIME),
    ("mood[]", "'{sad,NULL}'", ["sad", None]),
    ("moments", f"'{{{TIME},NULL}}'", [TIME, None]),
    ("moments[]", """'{"{}"}'""", [[]]),
    ("timestamp[]", "'{2026-03-01 01:00:00.000001}'", ["2026-03-01T00:00:00.000001Z"]),
    ("uuid[]", f"'{{{'A' * 32}}}'", ["aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa"]),
    ("varchar(3)[]", "ARRAY['a,b']", ["a,b"]),
    ("int[]", "'{{1,2},{3,4}}'", [[1, 2], [3, 4]]),
    ("float8[]", "'{1,NaN}'", [1, "NaN"]),
    ("bytea[]", "'{}'", []),
    ("json[]", "ARRAY['[\n]'::json]", [[]]),
]


def test_values(database: Database, target: Target) -> None:
    """Goal: each type arrives as a value, as null and as a default, in the order of the columns."""
    columns = ", ".join(f"c{n} {kind} DEFAULT {constant}" for n, (kind, constant, _) in enumerate(VALUES))
    database.sql(f"""CREATE EXTENSION hstore;
        CREATE TYPE mood AS ENUM ('sad', 'glad'); CREATE TYPE pair AS (n int, word text);
        CREATE DOMAIN moment AS timestamptz(3); CREATE DOMAIN moments AS moment[];
        CREATE TABLE full_of (id serial PRIMARY KEY, gone int, {columns}); ALTER TABLE full_of DROP gone;
        CREATE TABLE empty (LIKE full_of INCLUDING DEFAULTS); CREATE TABLE nulls (LIKE full_of);
        CREATE SEQUENCE own START 2; ALTER TABLE empty ALTER id SET DEFAULT nextval('own');
        INSERT INTO full_of DEFAULT VALUES; INSERT INTO nulls VALUES (1)""")
    assert "-v timezone=UTC" in database.refusal()
    report = target.move("timezone=Europe/Berlin")
    assert "Left behind" not in report and "full_of: c10 keeps its microseconds" in report
    assert "c28 is compared and sorted as text, not in the order of its enum" in report
    assert "c18 becomes text such as P1DT2H, which is not compared or sorted by its duration" in report

    row = {"id": 1} | {f"c{n}": value for n, (_, _, value) in enumerate(VALUES)}
    assert list(target.get("full_of/1").items()) == list(row.items())
    assert list(target.get("full_of/schema/current")["properties"]) == list(row)
    assert target.get(f"empty/{target.post('empty')['id']}") == row | {"id": 2}
    assert target.get("nulls/1") | {"id": 2} == target.post("nulls") == dict.fromkeys(row) | {"id": 2}
    assert len(target.get("full_of?c10:eq=2026-03-01T18:30:00.123999-05:00&c24.a.b:isNull=true")) == 1
    assert target.send("GET", f"full_of?c19:eq={'A' * 32}").code == "invalid_field"


def test_rules(database: Database, target: Target) -> None:
    """Goal: later writes meet the same defaults, counters, types, unique values and references."""
    database.sql("""CREATE TYPE state AS ENUM ('open', 'paid'); CREATE DOMAIN code AS varchar(2) NOT NULL DEFAULT 'de';
        CREATE TABLE users (user_no int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, email varchar NOT NULL, country code,
          boss int REFERENCES users ON DELETE SET NULL);
        CREATE UNIQUE INDEX ON users (lower(email)); CREATE INDEX ON users (country, email DESC) INCLUDE (boss);
        CREATE TABLE profiles (user_no int PRIMARY KEY REFERENCES users ON DELETE CASCADE,
          seen timestamptz(3) DEFAULT now());
        CREATE TABLE orders (id serial PRIMARY KEY, buyer int REFERENCES users, state state, tags text[], slip int,
          a timestamp(3) DEFAULT CURRENT_TIMESTAMP(3), b timestamp(3) DEFAULT (now() AT TIME ZONE 'utc'));
        CREATE INDEX ON orders USING gin (tags); CREATE UNIQUE INDEX ON orders (slip) WHERE slip IS NOT NULL;
        ALTER SEQUENCE orders_id_seq RESTART 1000;
        INSERT INTO users (email, boss) VALUES ('ann', 2), ('bob', 1), ('cy', NULL);
        DELETE FROM users WHERE user_no = 3""")
    assert target.move().startswith("Converted:")
    assert target.post("users", email="di") == {"id": 4, "email": "di", "country": "de", "boss": None}
    assert target.post("users", email="ANN") == "not_unique"
    order = target.post("orders", buyer=1, slip=1)
    assert order["id"] == 1000 and order["a"] == order["b"] <= target.post("profiles", id=2)["seen"]
    assert target.post("orders", slip=1) == "not_unique"
    assert target.post("orders", buyer=3) == "reference_missing"
    for wrong in ({"email": None}, {"email": 1}, {"country": None}, {"country": "deu"}, {"unknown": 1}):
        assert target.post("users", **{"email": "ed"} | wrong) == "schema_violated"
    assert target.post("orders", state="lost") == target.post("orders", tags=[1]) == "schema_violated"
    assert target.send("DELETE", "users/1").code == "still_referenced"
    target.send("DELETE", "users/2")
    assert target.get("profiles") == [] and target.get("users/1")["boss"] is None
    declared = target.declarations()
    assert "country,email" in declared["users"]["indexes"] and "tags" in declared["orders"]["indexes"]
    assert declared["profiles"]["schema"]["properties"]["id"] == {"type": "integer", "x-sql-name": "user_no"}


def test_the_caseless_indexes_of_an_export(database: Database, target: Target) -> None:
    """Goal: an index that `coracle export --format postgresql` has written comes back as it was."""
    database.sql("""CREATE TABLE users (id serial PRIMARY KEY, email text, "Nick" varchar(9));
        CREATE UNIQUE INDEX ON users (lower(email COLLATE "C"));
        CREATE UNIQUE INDEX ON users (lower("Nick" COLLATE "C"));
        INSERT INTO users (email, "Nick") VALUES ('ann', 'a')""")
    assert "Uniqueness that is lost" not in target.move()
    assert target.post("users", email="ANN") == target.post("users", Nick="A") == "not_unique"


def test_an_index_ignores_the_case_that_its_collation_ignores(database: Database, target: Target) -> None:
    database.sql("""CREATE COLLATION wide (locale = 'C.UTF-8');
        CREATE TABLE users (id serial PRIMARY KEY, login text COLLATE wide, nick text COLLATE wide, code text);
        CREATE UNIQUE INDEX one_login ON users (lower(login));
        CREATE UNIQUE INDEX ON users (lower(nick COLLATE "C")); CREATE UNIQUE INDEX ON users (lower(code));
        INSERT INTO users (login, nick, code) VALUES ('Özlem', 'Ö', 'Ö'), ('οδος', 'a', 'a'), ('οδοσ', 'b', 'b')""")
    assert "would lose the uniqueness of the index one_login" in database.refusal()
    database.sql("DELETE FROM users WHERE nick = 'b'")
    assert "Uniqueness that is lost" not in target.move()
    assert target.post("users", login="özlem") == target.post("users", nick="A") == "not_unique"
    assert target.post("users", nick="ö", code="ö")["nick"] == "ö"


def test_the_type_decides_the_digits_of_times(database: Database, target: Target) -> None:
    database.sql("CREATE TABLE ticks (id serial PRIMARY KEY, fine timestamptz UNIQUE, coarse timestamptz(0))")
    target.move()
    for time in "2026-03-01T09:00:00.000001Z", "2026-03-01T09:00:00.000002Z":
        tick = target.post("ticks", fine=time, coarse=time)
        assert (tick["fine"], tick["coarse"]) == (time, "2026-03-01T09:00:00.000Z")


def test_keys_and_names(database: Database, target: Target) -> None:
    odd = '"Order ""%s\' $$ \\ :keep\x1b"'
    database.sql(f"""
        CREATE TABLE large (id bigserial PRIMARY KEY); INSERT INTO large VALUES (-1), (setval('large_id_seq', {LARGE}));
        CREATE TABLE whole (n numeric PRIMARY KEY); INSERT INTO whole VALUES (7), (1e30);
        CREATE TABLE halves (n numeric PRIMARY KEY); INSERT INTO halves VALUES (0.5);
        CREATE TABLE goods (sku text PRIMARY KEY, id int); INSERT INTO goods VALUES ('a/b', 7);
        CREATE TABLE blank (id text PRIMARY KEY); INSERT INTO blank VALUES ('');
        CREATE TABLE twice (id int); INSERT INTO twice VALUES (7), (7);
        CREATE TABLE pairs (r int, d int, PRIMARY KEY (d, r)); INSERT INTO pairs VALUES (1, 2), (2, 1);
        CREATE TABLE bare (); INSERT INTO bare DEFAULT VALUES;
        CREATE TABLE audit.goods (id int); INSERT INTO audit.goods VALUES (7);
        CREATE TABLE {odd} ({odd} float8 UNIQUE, "a.b,c" text REFERENCES goods, "*" int UNIQUE, "lower(é)" int UNIQUE,
          element bytea[], value date);
        INSERT INTO {odd} VALUES (1, 'a/b', 2, 3, '{{abc}}');
        CREATE TABLE parts (id int PRIMARY KEY, up int REFERENCES parts) PARTITION BY RANGE (id);
        CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (5);
        CREATE TABLE audit.high PARTITION OF parts DEFAULT;
        INSERT INTO parts VALUES (1, 9), (9, 1);
        CREATE TABLE heirs () INHERITS (audit.goods); INSERT INTO heirs VALUES (8)""")
    report = target.move()
    assert "\x1b" not in report and "parts" not in report and "Uniqueness" not in report
    assert "large: the sequence of id" in report and "heirs: its place in audit.goods" in report
    assert {name: target.get(name) for name in target.declarations()} == {
        "large": [{"id": -1}, {"id": LARGE}],
        "whole": [{"id": 7}, {"id": 10**30}],
        "halves": [{"id": 1, "n": 0.5}],
        "goods": [{"id": "a/b", "id_": 7}],
        "blank": [{"id": 1, "id_": ""}],
        "twice": [{"id": 1, "id_": 7}, {"id": 2, "id_": 7}],
        "pairs": [{"id": 1, "r": 2, "d": 1}, {"id": 2, "r": 1, "d": 2}],
        "bare": [{"id": 1}],
        "audit.goods": [{"id": 7}],
        "Order___s________keep_": [{"id": 1, 'Order "%s\' $$ \\ :keep_': 1, "a_b_c": "a/b", "_": 2, "lower(é)": 3,
                                    "element": ["YWJj"], "value": None}],
        "parts": [{"id": 1, "up": 9}, {"id": 9, "up": 1}],
        "heirs": [{"id": 8}],
    }
    assert target.post("pairs", r=3, d=3)["id"] == 3
    assert target.post("pairs", r=1, d=2) == target.post("blank", id_="") == "not_unique"
    assert target.post("parts", up=2) == "reference_missing"


def test_default_in_utc(database: Database, target: Target) -> None:
    """Goal: the zone of the other columns does not shift the times that a default has written in UTC."""
    database.sql("""CREATE TABLE t (a timestamp DEFAULT (now() AT TIME ZONE 'utc') UNIQUE,
          b timestamp DEFAULT timezone('UTC', now()), c timestamp DEFAULT now());
        INSERT INTO t VALUES ('2026-03-01 23:30:00.123', '2026-03-01 23:30:00.123', '2026-03-02 00:30:00.123')""")
    assert "t: a is read as UTC" in target.move("timezone=Europe/Berlin")
    assert target.get("t") == [{"id": 1} | dict.fromkeys("abc", "2026-03-01T23:30:00.123000Z")]


def test_serial_ids_of_partitions(database: Database, target: Target) -> None:
    """Goal: rows keep their serial ids, although the key has the partitioning column too."""
    database.sql("""CREATE TABLE events (id serial, year int, PRIMARY KEY (id, year)) PARTITION BY RANGE (year);
        CREATE TABLE twice (LIKE events INCLUDING ALL) PARTITION BY RANGE (year);
        CREATE TABLE all_events PARTITION OF events DEFAULT; CREATE TABLE all_twice PARTITION OF twice DEFAULT;
        INSERT INTO events VALUES (7, 2026); INSERT INTO twice VALUES (7, 2025), (7, 2026);
        ALTER SEQUENCE events_id_seq RESTART 20 INCREMENT 10""")
    report = target.move()
    assert "events: the step 10 of the sequence" in report and "events: the sharing of the sequence" in report
    assert target.get("events") == [{"id": 7, "year": 2026}]
    assert target.post("events", year=2026) == {"id": 20, "year": 2026}
    assert target.get("twice?fields=id,id_") == [{"id": 1, "id_": 7}, {"id": 2, "id_": 7}]


def test_inherited_parts_that_are_not_chosen(database: Database, target: Target) -> None:
    """Goal: each row that SELECT shows arrives once, and no rule of the parent refuses or deletes a part's rows."""
    database.sql("""CREATE TABLE users (id int PRIMARY KEY); INSERT INTO users VALUES (1);
        CREATE TABLE events (id int PRIMARY KEY, code text UNIQUE, seat int UNIQUE,
          owner int REFERENCES users ON DELETE CASCADE, guest int REFERENCES users);
        CREATE TABLE audit.old (extra int, PRIMARY KEY (id), UNIQUE (code), FOREIGN KEY (guest) REFERENCES users)
          INHERITS (events);
        CREATE TABLE fresh () INHERITS (audit.old); CREATE TABLE audit.freshest () INHERITS (fresh);
        INSERT INTO events VALUES (1, 'a', 7); INSERT INTO audit.old VALUES (2, 'b', 7, 1, 1);
        INSERT INTO fresh VALUES (3); INSERT INTO audit.freshest VALUES (4)""")
    assert database.refusal("schema=public").strip().endswith("allow_duplicates=events.events_seat_key")
    report = target.move("schema=public", "allow_duplicates=events.events_seat_key")
    assert "events: also gets the rows of audit.old" in report and report.count("the foreign key") == 1
    assert "events_owner_fkey: a table that inherits the columns lacks it" in report
    assert [[row["id"] for row in target.get(name)] for name in ("events", "fresh")] == [[1, 2], [3, 4]]
    assert target.post("events", code="b") == "not_unique" and target.post("events", guest=2) == "reference_missing"


@pytest.mark.parametrize("change", ["ALTER TABLE users DISABLE TRIGGER ALL",
                                    "ALTER TABLE bills ALTER CONSTRAINT payer NOT ENFORCED"])
def test_a_key_that_is_not_enforced_deletes_nothing(database: Database, target: Target, change: str) -> None:
    if "ENFORCED" in change and int(database.sql("SHOW server_version_num")) < 180000:
        pytest.skip("NOT ENFORCED needs PostgreSQL 18")
    database.sql(f"""CREATE TABLE users (id int PRIMARY KEY);
        CREATE TABLE bills (payer int CONSTRAINT payer REFERENCES users ON DELETE CASCADE); {change};
        INSERT INTO users VALUES (1); INSERT INTO bills VALUES (1)""")
    assert "the foreign key payer: it is not enforced" in target.move()
    assert target.send("DELETE", "users/1").status == 204 and target.get("bills") == [{"id": 1, "payer": 1}]


def test_time_limits_are_lifted(database: Database) -> None:
    """Method: psql runs the script up to its first step, and then shows the settings."""
    database.sql("CREATE TABLE t ()")
    limits = """pg_settings WHERE name IN
        ('statement_timeout', 'lock_timeout', 'idle_in_transaction_session_timeout', 'transaction_timeout')"""
    options = " ".join(f"-c {name}=1h" for name in database.sql(f"SELECT name FROM {limits}").split())
    beginning = (ROOT / "packaging/from-postgres.sql").read_text().partition("\n---- 1. ")[0]
    with database.start("-At", PGOPTIONS=options) as psql:
        output, errors = psql.communicate(f"{beginning}\nSELECT DISTINCT setting FROM {limits};", timeout=DEADLINE_S)
    assert (output, errors) == ("0\n", "")


def test_in_and_out_with_equal_values(database: Database, target: Target) -> None:
    """Goal: PostgreSQL itself finds the exported rows equal, and the old SQL selects the same ones. The copy can be
    imported again."""
    database.sql("""CREATE TABLE sensors (sensor_no serial PRIMARY KEY, name text);
        CREATE TABLE readings (id int, at timestamptz UNIQUE, sensor_no int REFERENCES sensors, PRIMARY KEY (id, at));
        INSERT INTO sensors (name) VALUES ('bow'), ('stern');
        INSERT INTO readings VALUES (7, '2026-03-01 12:00:00.123900Z', 1), (7, '2026-03-01 12:00:00.123100Z', 2),
          (8, '1969-12-31 23:59:59.999999Z', 2), (9, '9999-12-31 23:59:59.999999Z', NULL)""")
    target.move()
    assert [row["sensor_no"] for row in target.get("readings?sort=at")] == [2, 2, 1, None]
    script = target.folder / "copy.sql"
    run(target.folder, "export", "--format=postgresql", "--file", script, "--node", target.node.address, status=0)
    with database.start("-qf", script, PGOPTIONS="-c search_path=audit") as psql:
        assert psql.communicate(timeout=DEADLINE_S) == ("", "")

    def both(query: str) -> list[str]:
        return [database.sql(f"SET search_path = {schema}; {query}") for schema in ("public", "audit")]

    assert database.sql("""SELECT count(*) FROM public.readings JOIN audit.readings USING (id, at)
        WHERE public.readings.sensor_no IS NOT DISTINCT FROM audit.readings.sensor_no""") == "4\n"
    assert both("""SELECT id FROM readings WHERE sensor_no IN (SELECT sensor_no FROM sensors WHERE name = 'stern')
        ORDER BY at""") == ["8\n7\n"] * 2
    assert both("INSERT INTO sensors (name) VALUES ('mast') RETURNING sensor_no") == ["3\n"] * 2

    before = target.declarations()["sensors"]
    run(target.folder, "drop", "sensors,readings", "--declarations", "--yes", "--node", target.node.address, status=0)
    assert "Left behind" not in target.move("schema=audit")
    assert target.declarations()["sensors"] == before and target.get("sensors/3") == {"id": 3, "name": "mast"}


def test_what_is_left_behind(database: Database, target: Target) -> None:
    database.sql(f"""CREATE EXTENSION citext; CREATE DOMAIN positive AS int CONSTRAINT above CHECK (VALUE > 0);
        CREATE TABLE words (id citext PRIMARY KEY, n int UNIQUE, UNIQUE (id, n)); INSERT INTO words VALUES ('oar', 1);
        CREATE TABLE t (id serial PRIMARY KEY, at timestamptz UNIQUE, tags int[] UNIQUE, word citext REFERENCES words,
          n int REFERENCES words (n), up int REFERENCES t ON DELETE SET DEFAULT, size positive CHECK (size < 9),
          double int GENERATED ALWAYS AS (n * 2) STORED, day date DEFAULT CURRENT_DATE, ticket serial, note text,
          span int4range, EXCLUDE USING gist (span WITH &&), FOREIGN KEY (word, n) REFERENCES words (id, n),
          CONSTRAINT five UNIQUE (note, n, up, size, day), CONSTRAINT mixed UNIQUE (word, note));
        CREATE UNIQUE INDEX partial ON t (n) WHERE n > 1; CREATE UNIQUE INDEX bound ON t (lower(span));
        CREATE INDEX sum ON t ((n + 1)); CREATE VIEW seen AS TABLE t; REVOKE ALL ON t_id_seq FROM reader;
        CREATE TRIGGER same BEFORE UPDATE ON t FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
        INSERT INTO t (at, tags, word, n) VALUES ('2026-03-01 00:00:00.0001Z', '{{1,2}}', 'OAR', 1),
          ('2026-03-01 00:00:00.0002Z', '{{2,3}}', NULL, 1);
        CREATE TABLE wide (id int PRIMARY KEY, a int, z int UNIQUE,
          {", ".join(f"r{n:02} int REFERENCES t" for n in range(15))},
          {", ".join(f"t{n} timestamptz(3) DEFAULT now()" for n in range(9))});
        CREATE INDEX ON wide (a)""")
    refusal = database.refusal("allow_duplicates=t.bound")
    assert "would lose the uniqueness of the index partial" in refusal and "the index bound" not in refusal
    assert target.move(refusal.partition("pass -v ")[2].strip()) == """\
Uniqueness that is lost:
  t: the index bound: it has an expression
  t: the index five: it has more than four columns
  t: the index mixed: values that differ in case or accents no longer conflict
  t: the index partial: it has a condition
  t: the index t_span_excl: its method is gist
  t: the index t_tags_key: Coracle would compare the elements of arrays
Left behind:
  seen: a view
  t: the action of the foreign key t_up_fkey: it now refuses the delete
  t: the check above of the domain of size
  t: the check t_size_check
  t: the default of day: CURRENT_DATE
  t: the default of ticket: nextval('public.t_ticket_seq'::regclass)
  t: the foreign key t_n_fkey: it names no id
  t: the foreign key t_word_fkey: it has orphans
  t: the foreign key t_word_n_fkey: it has several columns
  t: the formula of double: (n * 2)
  t: the index sum: it has an expression
  t: the sequence of id: this role may not read it, or it is out of range. Ids continue behind the greatest
  t: the trigger same
  wide: the default of t8: now()
  wide: the foreign key wide_r14_fkey: the collection has 16 other indexes
  wide: the index wide_a_idx: the collection has 16 other indexes
Converted:
  t: at keeps its microseconds, so its times have six digits
  t: span is compared and sorted as text, not as int4range
  t: word is compared and sorted with case, unless you use eqCaseless and collation=caseless
  words: id is compared and sorted with case, unless you use eqCaseless and collation=caseless
Tables: 3. Rows: 3.
"""
    assert target.get("t?fields=double") == [{"double": 2}] * 2
    assert target.post("words", id="Oar") == "not_unique"


def test_refusals(database: Database, target: Target) -> None:
    """Goal: the script prints nothing unless all chosen rows can move, and the restore spares other data."""
    assert "No table was found" in database.refusal()
    database.sql(r"""CREATE TABLE "a b" AS SELECT '"\u0000"'::json; CREATE TABLE a_b ("x.y" int, x_y int);
        CREATE TABLE hidden (); ALTER TABLE hidden ENABLE ROW LEVEL SECURITY;
        CREATE TABLE closed (); REVOKE ALL ON closed FROM reader;
        CREATE TABLE huge AS SELECT repeat('é', 600000); CREATE TABLE audit.log AS SELECT 1 AS id""")
    errors = database.refusal("timezone=+02")
    for cause in ("share the collection a_b", "hide rows of hidden", "may not read closed", "name of a time zone"):
        assert cause in errors
    assert 'no ordinary table "typo"' in database.refusal("tables=audit.log,typo")
    assert "share the field x_y" in database.refusal("tables=a_b")
    assert r"a b.json has \u0000" in database.refusal("tables=a b")
    errors = database.refusal("tables=huge")
    assert "A row of huge has 1200020 bytes" in errors and "the row where ctid = '(0,1)'" in errors

    target.move("schema=audit", "max_document_bytes=8")
    other = target.post("other")
    assert "already has documents" in target.restore(target.backup, status=1)
    target.restore(target.backup, "--existing=replace")
    assert (target.get("log"), target.get("other")) == ([{"id": 1}], [other])


def nested(levels: int) -> str:
    return f"'{'[' * levels}{']' * levels}'"


def wide(fields: int) -> str:
    name = "chr(40 + n % 47) || chr(40 + n / 47 % 47) || chr(40 + n / 47 / 47)"  # short, so that the row fits
    return f"(SELECT jsonb_object_agg({name}, 0) FROM generate_series(1, {fields}) n)"


# A column's type, a value that just moves, one that cannot, and the reason.
LIMITS = [
    ("json", r"""'"\ud83d\ude00"'""", r"""'{"text": "Fine \ud83d"}'""", "half of a character"),
    ("json[]", r"""ARRAY['"\\u0000"'::json]""", r"""ARRAY['"\u0000"'::json]""", r"\u0000"),
    ("holder", "ROW('1')", r"""ROW('"\ude00"')""", "half of a character"),
    ("json", "'1e2000'", "'1e999999'", "a value (value overflows numeric format)"),
    ("jsonb", nested(63), nested(64), "more than 63 levels"),
    ("jsonb", wide(100_000), wide(100_001), "an object of more than 100,000 fields"),
    ("numeric", "1e999", "-1e999", "a number of more than 1,000 characters"),
    ("numeric[]", "'{1e999,1}'", "'{1e1000}'", "a number of more than 1,000 characters"),
]


@pytest.mark.parametrize(("kind", "good", "bad", "reason"), LIMITS, ids=range(len(LIMITS)))
def test_unmovable_values(database: Database, target: Target, kind: str, good: str, bad: str, reason: str) -> None:
    """Goal: the script names the row by a condition that finds it, and the restore takes all that the script passes."""
    database.sql(f"""CREATE TYPE holder AS (j json);
        CREATE TABLE t ("it's" text, place int, tried {kind}, PRIMARY KEY ("it's", place));
        INSERT INTO t VALUES ('a''b', 1, {good}), ('a''b', 2, {bad})""")
    errors = database.refusal()
    assert f"t.tried has {reason}" in errors
    database.sql("DELETE FROM t WHERE " + errors.partition("the row where ")[2].partition(". Correct it")[0])
    target.move()
    assert target.get("t?fields=place") == [{"place": 1}]


def test_declarations_that_the_restore_would_refuse(database: Database, target: Target) -> None:
    labels = ", ".join(f"'{n:060}'" for n in range(1100))
    database.sql(rf"""CREATE TYPE many AS ENUM ({labels}); CREATE TABLE large (a many);
        CREATE TABLE broken (j json DEFAULT '"\ud83d"');
        CREATE DOMAIN needed AS int NOT NULL; CREATE TABLE gaps (n needed);
        INSERT INTO gaps VALUES ((SELECT n FROM gaps))""")
    assert "The schema of large would have" in database.refusal("tables=large")
    assert "in its default" in database.refusal("tables=broken")
    assert "gaps: n allows null" in target.move("tables=gaps")
    assert target.get("gaps") == [{"id": 1, "n": None}]


def test_text_that_is_not_utf_8(server: Database) -> None:
    server.sql("CREATE DATABASE old ENCODING SQL_ASCII TEMPLATE template0")
    old = copy.copy(server)
    old.environment = server.environment | {"PGDATABASE": "old"}
    old.sql(r"CREATE TABLE t (name text PRIMARY KEY); GRANT SELECT ON t TO reader; INSERT INTO t VALUES (E'Zo\xeb')")
    errors = old.refusal()
    assert "t.name has a value (invalid byte sequence" in errors and "where name = 'Zo?'" in errors


@pytest.mark.parametrize("change", ["UPDATE t SET id = 2", "TRUNCATE t"])
def test_one_snapshot(database: Database, change: str) -> None:
    """Method: a writer commits while the script, which has taken its snapshot, waits for its lock."""

    def wait_for_lock(condition: str) -> None:
        query = f"SELECT 1 FROM pg_locks WHERE relation = 't'::regclass AND {condition}"
        wait_until(condition, lambda: database.sql(query) != "")

    database.sql("CREATE TABLE t AS SELECT 1 AS id")
    with database.start("-c", "BEGIN; LOCK t", "-f", "-") as writer:
        wait_for_lock("mode = 'AccessExclusiveLock'")
        with database.script() as script:
            wait_for_lock("NOT granted")
            assert writer.communicate(f"{change}; COMMIT;", timeout=DEADLINE_S)[1] == ""
            backup, errors = script.communicate(timeout=DEADLINE_S)
    if change.startswith("UPDATE"):
        assert '"document":{"id":1}' in backup
    else:
        assert backup == "" and "Run the script again" in errors


def test_failure_midway(database: Database, target: Target) -> None:
    """Method: the server ends the connection while a full pipe holds the script in the middle of a table."""
    database.sql("CREATE TABLE t AS SELECT repeat('x', 1000) FROM generate_series(1, 2000)")
    with database.script() as script:
        beginning = b""
        while b"xxx" not in beginning:
            piece = os.read(script.stdout.fileno(), 4096)
            assert piece
            beginning += piece
        database.sql("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename = 'reader'")
        rest, _ = script.communicate(timeout=DEADLINE_S)
    assert script.returncode != 0
    assert "is truncated" in target.restore(beginning.decode() + rest, status=1)
    assert target.get("t") == [] and target.declarations() == {}


def advise_on_dump(target: Target, *options: str) -> str:
    """Dumps a database, and removes it and its roles. Returns what `coracle import` says to the file."""
    server, file = target.database, target.folder / "my shop.sql"
    server.sql("""CREATE ROLE "it's me"; CREATE ROLE guest; CREATE ROLE night""")
    server.sql('CREATE DATABASE "my shop"')
    with server.start("-d", "my shop", "-c", """CREATE TABLE boats (id serial PRIMARY KEY, at timestamp);
            INSERT INTO boats (at) VALUES ('2026-03-01 12:00');
            CREATE POLICY watch ON boats TO guest, night USING (id IS DISTINCT FROM 7);
            ALTER TABLE boats OWNER TO "it's me"; GRANT SELECT ON boats TO guest, PUBLIC""") as psql:
        assert psql.wait(DEADLINE_S) == 0
    subprocess.run([find_postgres() / "pg_dump", *options, "-f", file, "my shop"], env=server.environment, check=True)
    server.sql('DROP DATABASE "my shop"')
    server.sql("""DROP ROLE "it's me", guest, night""")
    words = ["import", file, "--timezone=Europe/Berlin", "--node", target.node.address]
    return run(target.folder, *words, status=1).stderr


@pytest.mark.parametrize("option", ["--format=plain", "--inserts", "--create", "--clean", "--format=custom", "-Ft"])
def test_the_commands_for_a_dump(target: Target, option: str) -> None:
    lines = [line for line in advise_on_dump(target, option).splitlines() if line.startswith("  ")]
    script = "\n".join(lines).replace("/usr/share/coracle", str(ROOT / "packaging"))
    (target.folder / "coracle").symlink_to(Path(BINARY).resolve())
    own = {"PATH": f"{target.folder}:{find_postgres()}", "HOME": str(target.folder)}
    done = subprocess.run(script, shell=True, env=target.database.environment | own, capture_output=True, text=True,
                          timeout=DEADLINE_S, check=False)
    roles = """ROLE IF EXISTS "it's me", guest, night"""
    for statement in ("DATABASE IF EXISTS dump", 'DATABASE IF EXISTS "my shop"', roles):
        target.database.sql(f"DROP {statement}")
    assert done.returncode == 0, done
    assert json.loads(target.send("GET", "boats").body) == [{"id": 1, "at": "2026-03-01T11:00:00.000000Z"}]


def test_no_command_loads_a_dump_that_drops_a_database(target: Target) -> None:
    advice = advise_on_dump(target, "--create", "--clean")
    assert "only on a spare" in advice and "<" not in advice


def test_a_csv_file_of_the_same_rows(database: Database, target: Target) -> None:
    """Goal: COPY's spelling of a value gives what the script has stored, or a refusal with the remedy."""
    cases = [
        ("bytea", r"'\x00ff10'", None), ("bytea", "''", None), ("bytea[]", r"ARRAY['\x00ff'::bytea, NULL, '']", None),
        ("boolean[]", "'{t,f}'", None), ("json", """'{"a": [1, 2]}'""", None), ("money", "-1200.5", None),
        ("interval", "'1 day 2 hours'", "intervalstyle=iso_8601"), ("interval[]", "'{1 day}'", "refused"),
        ("hstore", "'a=>1'", "to_jsonb()"), ("pair", "'(1,x)'", "to_jsonb()"), ("int[]", "'{{1},{2}}'", "refused"),
    ]
    database.sql("CREATE EXTENSION hstore; CREATE TYPE pair AS (n int, word text);" + "".join(
        f"CREATE TABLE t{n} (id int PRIMARY KEY, v {kind}); INSERT INTO t{n} VALUES (1, {constant});"
        for n, (kind, constant, _) in enumerate(cases)))
    target.move()

    def merge(table: str, remedy: str | None, setting: str = "") -> None:
        before, file = target.get(f"{table}/1"), target.folder / f"{table}.csv"
        file.write_text(database.sql(f"{setting}; COPY {table} TO STDOUT CSV HEADER"))
        done = run(target.folder, "import", file, "--existing=merge", "--node", target.node.address,
                   status=1 if remedy else 0)
        assert (remedy or "") in done.stderr and target.get(f"{table}/1") == before

    for n, (_, _, remedy) in enumerate(cases):
        merge(f"t{n}", remedy)
    merge("t0", "bytea_output=hex", "SET bytea_output = escape")
    for table in "t6", "t7":
        merge(table, None, "SET intervalstyle = iso_8601")


def test_bytes_as_keys_and_in_json(database: Database, target: Target) -> None:
    database.sql(r"CREATE TABLE t (id bytea PRIMARY KEY, k bytea UNIQUE); INSERT INTO t VALUES ('\x010203', '\x04')")
    target.move()
    before = target.get("t/AQID")
    for name, query, options in [("t.csv", "COPY t TO STDOUT CSV HEADER", []),
                                 ("t.csv", "COPY t (k) TO STDOUT CSV HEADER", ["--by=k"]),
                                 ("t.ndjson", "SELECT to_json(t) FROM t", [])]:
        (target.folder / name).write_text(database.sql(query))
        done = run(target.folder, "import", target.folder / name, "--existing=merge", *options,
                   "--node", target.node.address, status=0)
        assert done.stdout.startswith("0 created") and target.get("t/AQID") == before, query
