"""Goal: `coracle sql` gives the right answer or refuses, only reads, and leaves nothing behind.
Method: one node has the sample shop, and each test adds the collections that it needs."""

import csv
import io
import itertools
import json
import os
import random
import signal
import stat
import subprocess
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path

import pytest
from background import Background
from client import DEADLINE_S, wait_until
from cluster import Maker
from exports import dump, parse
from process import BINARY, clean_environment, free_port, run
from related import Database
from sample_shop import SHOP
from terminal import Terminal

INVALID, MISSING, UNAVAILABLE, DENIED = 2, 3, 5, 6
ENDLESS = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) "


class Sql:
    def __init__(self, node, folder):
        self.node, self.folder = node, folder

    def run(self, *words, status=0, **settings):
        settings = {"CORACLE_NODE": self.node.address, "TMPDIR": str(self.folder)} | settings
        return run(self.folder, *words, status=status, cwd=self.folder, **settings)

    def objects(self, *words, **settings):
        return [parse(line) for line in self.run("sql", *words, **settings).stdout.splitlines()]

    def __call__(self, *words, **settings):
        return [tuple(row.values()) for row in self.objects(*words, **settings)]

    def value(self, *words, **settings):
        [[value]] = self(*words, **settings)
        return value

    def refusal(self, *words, status=INVALID, **settings):
        done = self.run("sql", *words, status=status, **settings)
        assert done.stdout == ""
        return done.stderr

    def store(self, collection, documents, **properties):
        """Numbers the documents from 1. With properties, the collection is a table."""
        if properties:
            schema = {"type": "object", "properties": {"id": {"type": "integer"}} | properties}
            self.run("schema", collection, "--table", "--set", "-", input=json.dumps(schema))
        lines = "".join(dump({"id": n} | document) + "\n" for n, document in enumerate(documents, 1))
        headers = {"Content-Type": "application/x-ndjson", "Prefer": "return=minimal"}
        if lines:
            answer = self.node.request("POST", f"/v1/collections/{collection}", lines.encode(), headers)
            assert answer.status == 200 and b'"status"' not in answer.body, answer.body[:300]


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    folder = tmp_path_factory.mktemp("shop")
    maker = Maker(folder)
    node = maker(1).start().wait_leader()
    run(folder, "restore", SHOP, "--node", node.address, "--yes", status=0)
    yield node
    maker.close()


@pytest.fixture
def sql(shop, tmp_path):
    yield Sql(shop, tmp_path)
    assert list(tmp_path.iterdir()) == []


# ---- Numbers


def check_money(sql, count):
    """Returns the amounts."""
    chance = random.Random(1)
    sales = [{"price": Decimal(chance.randrange(1, 10_000_000)) / 100, "quantity": chance.randrange(1, 100)}
             for _ in range(count)]
    for first in range(0, count, 100_000):
        sql.store("sales", [sale | {"id": n} for n, sale in enumerate(sales[first:first + 100_000], first + 1)])
    amounts = [sale["price"] * sale["quantity"] for sale in sales]
    [(summed, total, average)] = sql("SELECT sum(price * quantity), total(price * quantity), avg(price * quantity) "
                                     "FROM sales")
    [node] = map(parse, sql.run("list", "sales", "--compute", '{"a":{"times":["price","quantity"]}}', "--sum=a",
                                "--avg=a").stdout.splitlines())
    assert summed == total == node["sum"]["a"] == sum(amounts)
    assert abs(average - node["avg"]["a"]) < Decimal("1e-8")
    return amounts


def test_money(sql):
    amounts = check_money(sql, 3000)
    rows = sql("SELECT price * quantity, sum(price * quantity) OVER (ORDER BY id), "
               "sum(price * quantity) OVER (ORDER BY id ROWS 2 PRECEDING) FROM sales ORDER BY id")
    moving = [sum(amounts[max(0, n - 2):n + 1]) for n in range(len(amounts))]
    assert rows == list(zip(amounts, itertools.accumulate(amounts), moving))


@pytest.mark.long
def test_a_million_prices(make_cluster, tmp_path):
    check_money(Sql(make_cluster(1).start().wait_leader(), tmp_path), 1_000_000)


def test_the_edges_of_totals(sql):
    def totals(values, window=""):
        return sql(f"WITH t(x) AS (VALUES {values}) SELECT sum(x) {window}, total(x) {window}, avg(x) {window} FROM t")

    assert totals("(NULL)") == [(None, 0, None)]
    assert totals("('08'), (1), (NULL)") == [(9, 9, Decimal("4.5"))]
    assert totals("(1e14), (0.01), (-1e14), (0.01)") == [(Decimal("0.02"), Decimal("0.02"), Decimal("0.005"))]
    assert totals("(12345678901234.56), (0.01)")[0][0] == Decimal("12345678901234.57")
    assert totals("(1.5), (NULL), (2)", "OVER (ROWS CURRENT ROW)")[1:] == [(None, 0, None), (2, 2, 2)]
    assert sql.value("WITH t(x) AS (VALUES (9007199254740993), (2)) SELECT sum(x) FROM t") == 9007199254740995
    for values, error in [("(1), ('n/a')", "have met text"), ("(9223372036854775807), (1)", "exceeds 64 bits"),
                          ("(1e15), (0.01)", "too large for SQLite to keep its cents"), ("(1e50)", "45 digits")]:
        assert error in sql.refusal(f"WITH t(x) AS (VALUES {values}) SELECT sum(x) FROM t")


def test_rounding(sql):
    found = sql("SELECT round(1.005, 2), round(-2.5), round(1.15 * 3, 1), round(1250, -2), round(7) / 2, "
                "round(9007199254740993), round(NULL), round(1.5, NULL)")
    assert found == [(Decimal("1.01"), -3, Decimal("3.5"), 1300, Decimal("3.5"), 9007199254740993, None, None)]


def test_only_the_integers_of_a_schema_divide_as_integers(sql):
    sql.store("typed", [{"whole": 7, "any": 7}], whole={"type": "integer"}, any={"type": "number"})
    sql.store("plain", [{"n": 7}])
    assert sql("SELECT whole / 2, any / 2, n / 2, n FROM typed, plain") == [(3, Decimal("3.5"), Decimal("3.5"), 7)]
    assert sql.value("SELECT sum(n) / 2 FROM plain") == Decimal("3.5")
    assert "CAST(x AS REAL)" in sql.refusal("SELECT CAST(whole AS numeric(9, 2)) / 2 FROM typed")


def test_long_numbers(sql):
    sql.store("long", [{"big": 2**53 + 1, "fine": Decimal("0.30000000000000004"), "over": 2**64,
                        "exact": Decimal("0.12345678901234567890")}])
    assert sql("SELECT big, big + 1, fine FROM long") == [(2**53 + 1, 2**53 + 2, Decimal("0.30000000000000004"))]
    for statement in "exact FROM long", "* FROM long", "count(*) FROM long WHERE over > 0":
        assert "more digits than SQLite keeps" in sql.refusal("SELECT " + statement)
    assert "divide without a fraction" in sql.refusal("SELECT big / 2 FROM long")
    assert sql.value("SELECT CAST(big AS INTEGER) / 2 FROM long") == 2**52


# ---- Times and text


def test_times(sql):
    now = datetime.now(timezone.utc)
    times = [{"at": f"{now + timedelta(minutes=minutes):%Y-%m-%dT%H:%M:%S}.000Z"} for minutes in (-1, 60)]
    sql.store("timed", times, at={"type": "string", "format": "date-time"})
    sql.store("untimed", times)
    for table, moment in itertools.product(["timed", "untimed"], ["datetime('now')", "CURRENT_TIMESTAMP"]):
        assert sql(f"SELECT id, at FROM {table} WHERE at < {moment}") == [(1, times[0]["at"])]
        assert sql(f"SELECT id FROM {table} GROUP BY id HAVING {moment} > max(at)") == [(1,)]

    for text in "2026-05-02 08:00", "2026-05-02T08:00:00Z", "2026-05-02T10:00:00.000000+02:00":
        assert sql(f"SELECT id FROM orders WHERE orderedAt IN ('{text}', '2000-01-01')") == [(1,)]
        assert sql.value("SELECT min(orderedAt) = :t FROM orders", "--param", f"t={text}") == 1
    assert sql.value("SELECT count(*) FROM orders WHERE orderedAt >= '2026-05' AND orderedAt < '2026-05-03'") == 1
    assert "date(x)" in sql.refusal("SELECT CAST(orderedAt AS DATE) FROM orders")


def test_times_without_a_schema_sort_by_their_moments(sql):
    sql.store("meetings", [{"at": "2026-01-01T23:30:00-05:00"}, {"at": "2026-01-02T01:00:00Z"}])
    assert sql("SELECT max(at), min(at) FROM meetings") == [("2026-01-01T23:30:00-05:00", "2026-01-02T01:00:00Z")]
    assert sql("SELECT id FROM meetings ORDER BY at") == [(2,), (1,)]


@pytest.mark.parametrize("condition, words", [
    ("orderedAt >= current_date - 30", "cannot add"),
    ("o.orderedAt - orderedAt > '10 days'", "cannot add"),
    ("(SELECT max(orderedAt) - min(orderedAt) FROM orders) > 1", "cannot add"),
    ("orderedAt < date('now') + 1", "cannot add"),
    ("(SELECT day - 1 FROM (SELECT date(orderedAt) AS day FROM orders))", "cannot add"),
    ('(SELECT b + 1 FROM (SELECT "A" b FROM (SELECT id, max(x.orderedAt) AS a FROM orders x)))', "cannot add"),
    ("(SELECT strftime('%Y', orderedAt) AS year FROM orders WHERE year = 2026)", "equals no number"),
    ("(SELECT 1 FROM (SELECT o.orderedAt AS at) WHERE at > '2026-6-1')", "no ISO time"),
    ("orderedAt >= '2026-6-1'", "no ISO time"),
    ("orderedAt NOT BETWEEN '2026-05-01' AND '06/01/2026'", "no ISO time"),
    ("date(orderedAt) IN ('2026-05-02', '1.6.2026')", "no ISO time"),
    ("orderedAt < 'now'", "no ISO time"),
    ("orderedAt > date('2026-06-30', '-1 week')", "does not know '-1 week'"),
    ("orderedAt > date('2026-06-30', '-7days')", "does not know"),
    ("strftime('%Y', orderedAt) = :y", "equals no number"),
    ("strftime('%m', orderedAt) BETWEEN 5 AND 6", "equals no number"),
    ("(SELECT max(price % 1) FROM products) > :y", "would cut off"),
])
def test_a_form_of_other_databases_is_refused(sql, condition, words):
    assert words in sql.refusal(f"SELECT count(*) FROM orders o WHERE {condition} AND :y", "--param", "y=2026")


def test_an_alias_of_a_number_is_no_time(sql):
    inner = "SELECT id AS id, orderedAt > date('2000-01-01') AS late, julianday(orderedAt) day FROM orders"
    assert sql.value(f"SELECT id + late FROM ({inner}) WHERE id = 1 AND late = 1 AND day - 1 > 0") == 2


def test_the_remedies_work(sql):
    assert sql.value("SELECT count(*) FROM orders WHERE CAST(strftime('%Y', orderedAt) AS INTEGER) = 2026 "
                     "AND orderedAt BETWEEN '2026' AND '2026-07' AND quantity % 1 = 0 AND status <> '1.2.2026' "
                     "AND julianday(orderedAt) - julianday('2026-05-01 10:00', '-1.5 Days', '+02:00') > -1") == 24


def test_the_old_name_of_an_id_stays_with_its_table(sql):
    sql.store("parts", [{"kind": 1}, {"kind": 2}], kind={"type": "integer"},
              id={"type": "integer", "x-sql-name": "PartID"})
    sql.store("uses", [{"PartID": 1}, {"PartID": 2}, {"PartID": 2}])
    assert sql.value("SELECT count(*) FROM uses WHERE PartID IN (SELECT PartID FROM parts WHERE kind = 1)") == 1
    assert sql.value("SELECT sum(kind) FROM uses JOIN parts USING (PartID)") == 5
    assert sql.value("SELECT sum(kind) FROM uses JOIN parts ON parts.id = PartID") == 5
    assert sql.objects("SELECT * FROM parts LIMIT 1") == [{"id": 1, "kind": 1}]


def test_a_join_of_dates_with_times(sql):
    days = [f"2026-01-{day:02}" for day in range(1, 29)] * 10
    sql.store("days", [{"day": day} for day in days], day={"type": "string", "format": "date"})
    sql.store("nights", [{"at": day + "T00:00:00.000Z"} for day in days], at={"type": "string", "format": "date-time"})
    assert sql.value("SELECT count(*) FROM days JOIN nights ON at = day") == 2800
    assert sql.value("SELECT max(at) = date('2026-01-27', '+1 day') FROM nights") == 1


def test_the_case_of_letters(sql):
    found = sql("SELECT lower('ÉMILE'), upper('øre'), 'Émile' LIKE 'é_I%', 'a%' LIKE 'A!%' ESCAPE '!', "
                "'ab' LIKE 'a!%' ESCAPE '!', 'É' = 'é', lower(NULL), NULL LIKE 'a', lower('')")
    assert found == [("émile", "ØRE", 1, 1, 0, 0, None, None, "")]


# ---- Fields and names


def test_the_types_of_fields(sql):
    documents = [{"paid": True, "tags": ["a", {"b": 1}], "note": "[1]", "size": 9}, {"paid": False, "note": {"a": 1}},
                 {"size": "n/a"}]
    sql.store("various", documents)
    assert sql.objects("SELECT paid, tags, note FROM various WHERE paid AND note = '[1]'") == [
        {"paid": True, "tags": ["a", {"b": 1}], "note": "[1]"}]
    assert sql.value("SELECT paid FROM various WHERE id = 2") is False
    assert sql("SELECT json_extract(note, '$.a'), tags FROM various WHERE id = 2") == [(1, None)]
    assert sql("SELECT value FROM various, json_each(tags)") == [("a",), ('{"b":1}',)]
    assert "without quotes" in sql.refusal("SELECT id FROM various WHERE paid = 'true'")
    assert "typeof" in sql.refusal("SELECT id FROM various WHERE size > 5")
    assert sql("SELECT id, size / 2 FROM various WHERE typeof(size) != 'text' AND size > 5") == [(1, Decimal("4.5"))]
    assert [row["size"] for row in sql.objects("SELECT * FROM various")] == [9, None, "n/a"]


def test_rare_fields_and_empty_collections(sql):
    sql.store("sparse", [{"rare": 5}] + [{}] * 20)
    assert sql("SELECT count(*), sum(rare) FROM sparse") == [(21, 5)]
    assert sql("SELECT * FROM sparse LIMIT 2") == [(1, {"rare": 5}), (2, None)]
    sql.store("empty", [], price={"type": "number"})
    assert sql("SELECT count(*), sum(price) FROM empty") == [(0, None)]


def test_unknown_names(sql):
    assert "no collection ordres" in sql.refusal("SELECT * FROM ordres", status=MISSING)
    assert "no such column" in sql.refusal('SELECT "nmae" FROM customers')
    assert "no such column" in sql.refusal('SELECT id FROM customers WHERE city = "Cork"')
    sql.store("line-items.v2", [{"unit price": 2}])
    sql.store("sqlite_notes", [{}])
    assert sql.value('SELECT "unit price" FROM "line-items.v2"') == 2
    assert "double quotes" in sql.refusal("SELECT * FROM line-items")
    assert "double quotes" in sql.refusal("SELECT * FROM shop.orders", status=MISSING)
    assert '"_sqlite_notes"' in sql.refusal("SELECT id FROM sqlite_notes")
    assert sql.value("SELECT id FROM _sqlite_notes") == 1


def test_names_that_differ_in_case(sql):
    assert sql.value("SELECT NAME FROM Customers WHERE ID = 1") == "Ada"
    sql.store("Twins", [{"n": 1}])
    sql.store("twins", [{"n": 2, "name": "a", "Name": "b"}])
    assert [sql.value(f"SELECT n FROM {name}") for name in ("Twins", "twins")] == [1, 2]
    assert [sql.value(f"SELECT {name} FROM twins") for name in ("name", "Name")] == ["a", "b"]
    for statement in "n FROM TWINS", "1 FROM twins, Twins", "NAME FROM twins", "name, Name FROM twins":
        assert "differs only in case" in sql.refusal("SELECT " + statement)
    assert sql("SELECT name, name_2 FROM twins") == [("a", "b")]


def test_joins(sql):
    """SQLite's authorizer misses the columns of USING and NATURAL. To a reference, 7 and "7" are one id."""
    sql.store("towns", [{"id": "t", "city": "Cork"}])
    sql.store("mayors", [{"id": "t", "city": "Cork"}, {"id": "u", "city": "Cork"}, {"id": "v"}])
    for join, count in ("JOIN towns USING (city)", 2), ("JOIN 'towns' USING ('city')", 2), ("NATURAL JOIN towns", 1):
        assert sql.value(f"SELECT count(*) FROM mayors {join}") == count

    sql.store("owners", [{"id": 7}, {"id": "007"}])
    sql.store("boats", [{"owner": 7}, {"owner": "7"}, {"owner": "007"}])
    Database(sql.node).refer("boats", "owner", "owners")
    assert sql("SELECT o.id, count(*) FROM owners o JOIN boats ON owner = o.id GROUP BY 1") == [("007", 1), ("7", 2)]
    for statement in ("SELECT (SELECT count(*) FROM boats WHERE owner = o.id) FROM owners o",
                      "SELECT (SELECT max(quantity) FROM orders WHERE productId = p.id) FROM products p",
                      "SELECT (SELECT count(*) FROM owners o WHERE o.id = owner) FROM boats"):
        steps = [row["detail"].split()[0] for row in sql.objects("EXPLAIN QUERY PLAN " + statement)]
        assert steps.count("SCAN") == steps.count("SEARCH") == 1, statement


# ---- Input and output


def test_parameters(sql):
    values = {"a": "Cork", "b": "12.50", "c": "007", "d": '"7"', "e": "true", "f": "null", "g": "", "h": "x'; --=1"}
    found = sql("SELECT :a, :b, :c, :d, :e, :f, :g, :h, :a", *(f"--param={n}={v}" for n, v in values.items()))
    assert found == [("Cork", Decimal("12.5"), "007", "7", 1, None, "", "x'; --=1", "Cork")]
    for words, error in [([], ":a has no value"), (["a=1", "b=1"], "lacks its :NAME"), (["a=1", "a=2"], "twice"),
                         (["a"], "is not NAME=VALUE"), (["a=0.12345678901234567890"], "would round")]:
        assert error in sql.refusal("SELECT :a", *(f"--param={word}" for word in words))
    assert "as :NAME" in sql.refusal("SELECT ?")


def test_standard_input(sql):
    statement = "-- a comment; with a semicolon\r\nSELECT 'é;' FROM customers LIMIT 1; /* done */ ;\r\n"
    for encoding in "utf-8", "utf-8-sig", "utf-16":
        assert parse(sql.run("sql", input=statement.encode(encoding), text=False).stdout) == {"'é;'": "é;"}
    assert sql.value("-", input=statement) == sql.value("--", statement) == "é;"
    assert "NUL" in sql.refusal(input="SELECT 1 \0 WHERE 0")
    assert "too large" in sql.refusal(input="SELECT 1" + " " * 2**20)
    assert "must begin with SELECT" in sql.refusal(input="")


def test_formats(sql):
    sql.store("texts", [{"t": "=1+1", "n": -2}, {"t": 'a,"b"\n\x1b[2J', "n": Decimal("0.5")}, {"t": "007"}])
    statement = "SELECT t, n FROM texts"
    exported = sql.run("export", "texts", "--format=csv", "--fields=t,n", text=False).stdout
    assert sql.run("sql", statement, "--output=csv", text=False).stdout == exported
    header = sql.run("sql", 'SELECT 1 AS "=a" WHERE 0', "--output=csv").stdout
    assert list(csv.reader(io.StringIO(header.lstrip("\ufeff")))) == [["'=a"]]
    listed = sql.run("list", "texts", "--fields=t,n", "--limit=2", "--output=text").stdout
    assert sql.run("sql", statement + " LIMIT 2", "--output=text").stdout == listed
    assert sql.objects("SELECT 1 a, 2 a, 3 a_2, x'00ff' b") == [{"a": 1, "a_3": 2, "a_2": 3, "b": "AP8="}]
    assert len(sql.run("sql", ENDLESS + "SELECT n FROM c LIMIT 2000", "--output=text").stdout.splitlines()) == 2002

    for output in "text", "json", "csv":
        terminal = Terminal(sql.folder, "sql", statement, "--output", output, CORACLE_NODE=sql.node.address)
        terminal.wait("007")
        terminal.end(b"")
        assert "[2J" in terminal.text and "\x1b[2J" not in terminal.text


def test_an_error_after_some_rows(sql):
    done = sql.run("sql", "VALUES (1), (1e999)", status=INVALID)
    assert done.stdout == '{"column1":1}\n"This result is incomplete\n' and "infinite" in done.stderr
    assert "not UTF-8" in sql.refusal("SELECT CAST(x'ff' AS TEXT)")


def test_only_tables_need_a_node(sql):
    nowhere = f"--node=127.0.0.1:{free_port()}", "--timeout=100ms"
    assert sql.value("SELECT 1", *nowhere) == 1
    assert "syntax error" in sql.refusal("SELECT * FROM orders WHERE WHERE", *nowhere)
    sql.refusal("SELECT * FROM orders", *nowhere, status=UNAVAILABLE)


# ---- Safety


def test_it_only_reads(sql):
    """The fixture checks that no file has appeared."""
    before = sql.run("export", "orders").stdout
    for statement in [
        "DELETE FROM orders", "UPDATE orders SET quantity = 1", "INSERT INTO orders (id) VALUES (99)", "BEGIN",
        "DROP TABLE orders", "CREATE TABLE t (a)", "CREATE TEMP VIEW v AS SELECT 1", "ANALYZE", "REINDEX", "VACUUM",
        "WITH t AS (SELECT 1) DELETE FROM orders RETURNING id", "WITH t AS (SELECT 1) UPDATE orders SET quantity = 1",
        "WITH t AS (SELECT 1) REPLACE INTO orders (id) VALUES (1)", "ATTACH 'other.db' AS other",
        "/* SELECT */ VACUUM INTO 'copy.db'", "PRAGMA temp_store_directory = '.'", "EXPLAIN PRAGMA writable_schema = 1",
        "SELECT * FROM pragma_database_list", "SELECT load_extension('./missing')", "SELECT fts3_tokenizer('simple')",
        "SELECT name FROM sqlite_master", "SELECT count(*) FROM sqlite_schema",
    ]:
        assert "only reads" in sql.refusal(statement), statement
    for statement in "SELECT readfile('a')", "SELECT writefile('a', 'b')", "SELECT edit('a')":
        assert "no such function" in sql.refusal(statement)
    sql.refusal("SELECT * FROM fsdir('.')", status=MISSING)
    for statement in "SELECT 1; VACUUM INTO 'copy.db'", "SELECT 1;; SELECT 2":
        assert "second statement" in sql.refusal(statement)
    assert sql.run("export", "orders").stdout == before


def test_a_limited_token(make_cluster, tmp_path):
    sql = Sql(make_cluster(1).start().wait_leader(), tmp_path)
    sql.run("restore", SHOP, "--yes")
    token = sql.node.request("POST", "/v1/tokens", '{"name":"t","may":"read","collections":["orders"]}').json()["token"]
    assert sql.value("SELECT count(customerId) AS customers FROM orders", CORACLE_TOKEN=token) == 24
    assert 'Write "orders"' in sql.refusal("SELECT count(*) FROM Orders", CORACLE_TOKEN=token)
    for name in "customers", "unknown":
        assert "may read in orders" in sql.refusal(f"SELECT * FROM orders, {name}", status=DENIED, CORACLE_TOKEN=token)


def files_of(process, folder):
    """Returns the status of each file in the folder that the process has open."""
    found = []
    for link in Path(f"/proc/{process.pid}/fd").iterdir():
        try:
            found += [link.stat()] if os.readlink(link).startswith(str(folder)) else []
        except FileNotFoundError:  # it was closed meanwhile
            continue
    return found


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
@pytest.mark.parametrize("stage", ["copy", "query"])
def test_a_signal(sql, stage, number):
    """A stopped node keeps the command in its copy. The endless sort gives SQLite a third file."""
    statement = ENDLESS + "SELECT printf('%1000d', n) FROM c WHERE n < (SELECT 1000 * count(*) FROM orders) ORDER BY 1"
    if stage == "copy":
        sql.node.send_signal(signal.SIGSTOP)
    command = subprocess.Popen([BINARY, "sql", statement, "--node", sql.node.address], stdout=subprocess.DEVNULL,
                               env=clean_environment(sql.folder) | {"TMPDIR": str(sql.folder)},
                               preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL))
    try:
        def are_open():
            files = [file for file in files_of(command, sql.folder) if file.st_nlink == 0]
            return len(files) >= (2 if stage == "copy" else 3)

        wait_until("its files are open, and have no names", are_open)
        assert {stat.S_IMODE(file.st_mode) for file in files_of(command, sql.folder)} == {0o600}
        command.send_signal(number)
        assert command.wait(DEADLINE_S) == -number
    finally:
        command.kill()
        command.wait()
        sql.node.send_signal(signal.SIGCONT)


def test_no_room_for_the_copy(sql):
    assert "Set TMPDIR" in sql.refusal("SELECT * FROM orders", status=1, TMPDIR=str(sql.folder / "missing"))
    assert "Set TMPDIR" in sql.refusal("SELECT * FROM orders", status=1, wrapper=["prlimit", "--fsize=100"])


def test_two_tables_show_one_moment_at_a_follower(trio, tmp_path):
    leader = trio.wait_leader()
    sql, database = Sql(next(node for node in trio.nodes if node is not leader), tmp_path), Database(leader)
    for collection in "cash", "savings":
        Sql(leader, tmp_path).store(collection, [{"amount": 100}] * 2000)
    moves = []

    def move():
        amount = random.randrange(1, 1000)
        answer = database.transact(*(
            ("PATCH", f"{collection}/{random.randrange(1, 2001)}", [{"op": "increment", "path": "/amount", "value": n}])
            for collection, n in (("cash", -amount), ("savings", amount))))
        assert answer.status == 200, answer.body
        moves.append(amount)

    seen = set()
    with Background([move, move]) as writers:
        for _ in range(10):
            writers.wait_for(3, lambda: len(moves))
            seen.update(sql("SELECT (SELECT sum(amount) FROM cash), (SELECT sum(amount) FROM savings)"))
    assert len(seen) == 10 and {cash + savings for cash, savings in seen} == {400_000}
