"""The pages for people who know SQL or MongoDB: their statements and differences hold on a node, and their commands
move untidy data in from the real programs, and out again.

Debian has no MongoDB, so its case runs only where `mongod` and MongoDB's tools are on the PATH."""

import contextlib
import json
import re
import shlex
import shutil
import socket
import sqlite3
import subprocess
import sys
from decimal import Decimal
from pathlib import Path
from urllib.parse import quote

import pytest
from client import DEADLINE_S, LOOPBACK, request, wait_until
from pages import commands_of, open_terminal, run_page
from process import BINARY, Process, clean_environment, free_port

ROOT = Path(__file__).resolve().parents[3]
sys.path.append(str(ROOT / "test/bench"))

from postgres import find_postgres, running_postgres  # noqa: E402

PAGES = ("sql-and-mongodb.md", "import-export.md", "reference/moving-data.md")
MANUAL = "".join((ROOT / "docs" / page).read_text() for page in PAGES)
TEXT = 'C:\\new\\table \\. \\N "double" \'single\' a,b|c\ttab\nline\r\n\x01\x02\x1f Zoë 船 🚣 \u2028 '
NESTED = {"text": TEXT, "list": [1, None, {"deep": [True, []]}], "a.b": {}}
LARGE = 2**53 + 1
TIME = "2026-03-01T23:30:00.123Z"


class User:
    """A shell in an empty folder, and a node."""

    def __init__(self, folder, node):
        self.folder, self.node = folder, node
        self.environment = clean_environment(folder) | {"CORACLE_NODE": node.address}
        (folder / "bin").mkdir(parents=True)
        (folder / "bin/coracle").symlink_to(Path(BINARY).resolve())
        self.add_to_path(folder / "bin")

    def add_to_path(self, folder):
        self.environment["PATH"] = f"{folder}:{self.environment['PATH']}"

    def run(self, *command, text="", succeeds=True):
        done = subprocess.run(command, input=text, cwd=self.folder, env=self.environment, capture_output=True,
                              encoding="utf-8", timeout=DEADLINE_S, check=False)
        assert (done.returncode == 0) == succeeds, done.stdout + done.stderr
        return done.stdout if succeeds else done.stderr

    def follow(self, heading, *replacement, succeeds=True):
        """Runs the commands below this heading, with one text replaced by another if two are given."""
        script = re.search(rf"^### {heading}\n.*?^```sh\n(.*?)^```", MANUAL, re.M | re.S)[1]
        if replacement:
            assert replacement[0] in script
            script = script.replace(*replacement)
        return self.run("sh", "-c", script, succeeds=succeeds)

    def send(self, method, path, body=None):
        path = quote(f"/v1/collections/{path}", safe="/?&=:,*+")
        return request(self.node.port, method, path, None if body is None else json.dumps(body))

    def get(self, path):
        answer = self.send("GET", path)
        assert answer.status == 200, answer
        return json.loads(answer.body, parse_float=Decimal)

    def store(self, collection, *documents):
        for document in documents:
            assert self.send("POST", collection, document).status == 201

    def ids(self, query):
        return [document["id"] for document in self.get(f"orders?{query}")]


@pytest.fixture
def user(make_cluster, tmp_path):
    node, _ = make_cluster(1).start().wait_formed()
    return User(tmp_path / "user", node)


def shown(text):
    """Returns the text, which one of the pages must have as code."""
    assert re.search(rf"`\??{re.escape(text)}`", MANUAL), text
    return text


def test_statements(user):
    """Goal: the parameters and patches in the table do what the SQL beside them does."""
    user.store("customers", {"id": 1})
    user.store("lines", {"orderId": 7})
    user.store(
        "orders",
        {"id": 7, "total": 30, "note": "Rope", "city": "Rye", "customerId": 1, "n": 1, "tags": ["new"],
         "lines": [{"sku": "oar", "n": 2}]},
        {"id": 8, "total": 20, "note": "rope", "city": "Rye", "customerId": 3,
         "lines": [{"sku": "oar", "n": 1}, {"sku": "sail", "n": 2}]},
    )
    for query in ("total:gt=20", 'filter={"total":{"gt":20}}', "note:prefix=Ro",
                  'filter={"$has":{"many":"lines","by":"orderId"}}',
                  'filter={"lines":{"any":{"sku":"oar","n":2}}}'):
        assert user.ids(shown(query)) == [7], query
    assert user.ids(shown("note:contains=ro")) == [7, 8]
    assert user.ids(shown("sort=-total&limit=10&offset=20")) == []
    assert user.get("orders?" + shown("fields=id,total"))[0] == {"id": 7, "total": 30}
    assert user.get("orders?" + shown("group=city")) == [{"group": {"city": "Rye"}, "count": 2}]
    assert user.get("orders?" + shown("group=city&sum=total"))[0]["sum"] == {"total": 50}
    joined = user.get("orders?" + shown('join={"customer":{"one":"customers","by":"customerId"}}'))
    assert [row["customer"] for row in joined] == [{"id": 1}, None]
    assert "advice" in user.get("orders?" + shown("explain=true"))
    for patch in ('{"paid":true,"note":null}', '[{"op":"increment","path":"/n","value":1}]',
                  '[{"op":"add","path":"/tags/-","value":"new"}]'):
        assert user.send("PATCH", "orders/7", json.loads(shown(patch))).status == 200
    assert user.get("orders?id:eq=7&fields=paid,note,n,tags") == [{"paid": True, "n": 2, "tags": ["new", "new"]}]
    assert user.send("DELETE", "orders?" + shown("paid:eq=true&limit=all")).json() == {"changed": 1}
    assert user.send("PATCH", "orders/7?create=true", {}).json() == {"id": "7"}
    assert user.send("PUT", "orders/9", {"id": 9}).json() == {"id": 9}
    assert user.send("PATCH", "orders/9", [{"op": "increment", "path": "/n", "value": 1, "from": 0}]).json()["n"] == 1
    assert user.get("orders?id:eq=9&sum=total")[0]["sum"] == {"total": 0}
    user.store("orders", {"id": 10, "city": "Rome"})
    assert user.ids(shown("city:in=Oslo,Rome")) == [10]


def test_differences(user):
    """Goal: the same for "What differs"."""
    user.store(
        "orders",
        {"id": 1, "note": "x", "code": 7, "name": "adam", "total": 0.1, "tags": ["new"], "lines": [{"sku": "oar"}]},
        {"id": 2, "note": None, "code": "7", "name": "Bea", "total": 0.2},
        {"id": 10, "total": LARGE},
    )
    expected = {
        "": [1, 10, 2], "sort=id": [1, 2, 10], "misspelt:eq=1": [],
        shown("note:isNull=true"): [10, 2], shown("note:ne=x"): [10, 2],
        "sort=note": [2, 1, 10], "sort=-note": [1, 2, 10],
        shown("code:eq=7"): [1, 2], 'filter={"code":7}': [1],
        "tags:eq=new": [], shown("tags:contains=new"): [1],
        shown("lines.sku:eq=oar"): [1],
        "name:eq=bea": [], "name:prefix=b": [], "sort=name": [2, 1, 10], "name:contains=b": [2],
        "name:eqCaseless=bea": [2], "name:startsWith=b": [2], "sort=name&collation=caseless": [1, 2, 10],
    }
    assert {query: user.ids(query) for query in expected} == expected
    user.store("orders", {"id": 3, "name": "Öl"})
    queries = ("name:contains=ol", "name:eqCaseless=öl", "name:startsWith=ö", "tags:contains=NEW")
    assert [user.ids(query) for query in queries] == [[3], [3], [3], []]
    assert user.get("misspelt") == []
    assert user.get("orders?sum=total")[0]["sum"] == {"total": LARGE + Decimal("0.3")}
    assert user.send("PATCH", "orders/10", [{"op": "add", "path": "/note", "value": None}]).json()["note"] is None
    assert "note" not in user.send("PATCH", "orders/10", {"note": None}).json()

    twice = json.dumps({"operations": [{"method": "patch", "path": "orders/1", "body": {}}] * 2})
    assert request(user.node.port, "POST", "/v1/transactions", twice).code == "duplicate_operation"

    lines = "".join(json.dumps({"id": f"{number:04}", "n": 2 * number}) + "\n" for number in range(3000))
    user.run("coracle", "import", "-", "--collection=many", "--yes", text=lines + '{"id":"last","n":5999}\n')
    assert len(user.get("many")) == 100 and user.send("GET", "many?limit=1001").status == 400
    assert user.send("PUT", "many/indexes/n?unique=true").status < 300
    halfway = user.send("PATCH", "many?id:ne=last&limit=all", [{"op": "increment", "path": "/n", "value": 1}])
    assert halfway.code == "change_incomplete" and user.get("many/0000")["n"] == 1


def test_other_keys(user):
    """Goal: a table can be imported whose key has another name, or that has no key."""
    user.run("coracle", "import", "-", "--collection=orders", "--yes", shown("--id"), "number", text='{"number":7}\n')
    user.run("coracle", "import", "-", "--collection=log", "--yes", shown("--new-ids"), text='{"number":7}\n')
    assert user.ids("") == [7] and [row["number"] for row in user.get("log")] == [7]


def test_modelling(user):
    """Goal: the same for "Modelling data"."""
    user.store("teams", {"id": "red"})
    user.store("users", {"name": "first", "teams": ["red", "blue"]}, {"name": "second", "teams": ["blue"]})
    assert user.get(f"users?{shown('sort=-id')}&fields=name") == [{"name": "second"}, {"name": "first"}]
    join = json.dumps({"joined": {"one": "teams", "by": shown("teams.*")}})
    (found,) = user.get(f"users?{shown('teams:contains=red')}&join={join}")
    assert found["joined"] == [{"id": "red"}]
    assert user.send("PUT", f"memberships/indexes/{shown('user,team')}?unique=true").status == 201
    user.store("memberships", {"user": 1, "team": "red"}, {"user": 1, "team": "blue"})
    assert user.send("POST", "memberships", {"user": 1, "team": "red"}).code == "not_unique"


@pytest.fixture
def psql(user):
    """Runs SQL on a new server, whose time zone is not UTC."""
    user.add_to_path(find_postgres())
    with running_postgres() as server:
        user.environment |= {f"PG{name.upper()}": str(value) for name, value in server.connection.items()}
        user.run("createdb", "shop")
        user.environment |= {"PGDATABASE": "shop", "PGTZ": "Asia/Kolkata"}
        yield lambda sql: user.run("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-c", sql)


@pytest.mark.long
def test_postgresql(user, psql):
    """Goal: the rows come back equal, but for the changes that the page names."""
    psql("""CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, note text, total numeric,
            ratio float8, paid boolean, created timestamptz, day date, photo bytea, details jsonb, raw json,
            tags text[])""")
    psql(f"""INSERT INTO orders OVERRIDING SYSTEM VALUE VALUES
             ({LARGE}, $${TEXT}$$, 12345678901234567890.10, 0.30000000000000004, true, '2026-03-02 01:30:00.123456+02',
              '2026-03-01', '\\x00ff', $${json.dumps(NESTED)}$$, $${json.dumps(NESTED, indent=1)}$$,
              ARRAY['a,"b', NULL]),
             (2, '', 'NaN', 1e300, false, NULL, NULL, '', 'null', '"text"', '{{}}')""")
    psql("INSERT INTO orders DEFAULT VALUES")
    user.follow("Import from PostgreSQL", "/usr/share/coracle", shlex.quote(str(ROOT / "packaging")))
    assert user.get(f"orders/{LARGE}") == {
        "id": LARGE, "note": TEXT, "total": Decimal("12345678901234567890.10"), "ratio": Decimal("0.30000000000000004"),
        "paid": True, "created": "2026-03-01T23:30:00.123456Z", "day": "2026-03-01", "photo": "AP8=",
        "details": NESTED, "raw": NESTED, "tags": ['a,"b', None]}
    assert user.get("orders/2")["total"] == "NaN"
    assert set(user.get("orders/1").values()) == {1, None}

    # The types that Coracle lacks come back as JSON: numeric with NaN, and arrays.
    user.follow("Export to PostgreSQL")
    same = "SELECT id, note, ratio::text::numeric, paid, day, photo, raw::jsonb, {} FROM orders ORDER BY id"
    expected = psql(same.format("to_jsonb(total), to_jsonb(tags), created, nullif(details, 'null')"))
    user.environment["PGDATABASE"] = "copy"
    assert psql(same.format("total, tags, created, details")) == expected


@pytest.mark.long
def test_postgresql_keeps_instants_and_keys(user, psql):
    """Goal: a time without a zone comes back as the same instant, and a former column `id` with its own numbers."""
    psql("""CREATE TABLE orders (shop int, id int, due timestamp, PRIMARY KEY (shop, id));
            INSERT INTO orders VALUES (1, 1, '2026-07-01 15:00'), (2, 1, '2026-07-02 09:00')""")
    before = psql("SELECT * FROM orders ORDER BY shop")
    script = shlex.quote(str(ROOT / "packaging/from-postgres.sql"))
    user.follow("Import from PostgreSQL", "/usr/share/coracle/from-postgres.sql -v timezone=UTC",
                f"{script} -v timezone=America/New_York")
    user.follow("Export to PostgreSQL")
    user.environment["PGDATABASE"] = "copy"
    assert psql("SELECT shop, id, due AT TIME ZONE 'America/New_York' FROM orders ORDER BY shop") == before


@pytest.mark.long
def test_the_reference_on_postgresql(user, psql):
    """Goal: its commands print what it shows. They run without a terminal, in the network of the two servers."""
    shutil.copy(ROOT / "packaging/from-postgres.sql", user.folder)
    examples = commands_of(ROOT / "docs/reference/postgresql.md")
    assert len(examples) >= 9
    printed = [(one, user.run("sh", "-c", f"{{ {one.command}\n}} 2>&1 || true")) for one in examples]
    differences = [f"{one}\nprints\n{output}" for one, output in printed if not one.pattern().fullmatch(output)]
    assert not differences, "\n".join(differences)


@pytest.mark.skipif(shutil.which("sqlite3") is None, reason="not installed: sqlite3")
def test_the_reference_on_sqlite(tmp_path):
    """Goal: its commands print what it shows."""
    examples = commands_of(ROOT / "docs/reference/sqlite.md")
    assert len(examples) >= 14
    with open_terminal(tmp_path / "here") as terminal:
        terminal.run("coracle serve --name a --http 127.0.0.1:8001 2>a.log &")
        terminal.run("curl -fs -o /dev/null --retry 20 --retry-connrefused http://127.0.0.1:8001/readyz")
        run_page(terminal, examples)


@pytest.mark.long
@pytest.mark.skipif(shutil.which("sqlite3") is None, reason="not installed: sqlite3")
def test_sqlite(user):
    """Goal: the same for SQLite."""

    def sql(file, statement, *values):
        with contextlib.closing(sqlite3.connect(user.folder / file)) as database, database:
            return database.execute(statement, values).fetchall()

    sql("shop.db", "CREATE TABLE orders (id INTEGER PRIMARY KEY, note TEXT, total REAL, details JSON, created, photo)")
    nested = json.dumps(NESTED, separators=(",", ":"))
    rows = [(1, None, None, None, None, None), (2, "", 1e300, '"text"', None, b""),
            (LARGE, TEXT, 19.99, nested, "2026-03-02 01:30:00.123+02:00", b"\0\xff")]
    for row in rows:
        sql("shop.db", "INSERT INTO orders VALUES (?, ?, ?, ?, ?, ?)", *row)
    user.follow("Import from SQLite")
    assert user.get(f"orders/{LARGE}") == {
        "id": LARGE, "note": TEXT, "total": Decimal("19.99"), "details": NESTED, "created": TIME, "photo": "AP8="}

    user.store("orders", {"id": LARGE + 1, "total": 0.01, "created": TIME})
    user.store("wares", {"Price": 9}, {"Price": 1234.5})
    assert user.follow("Export to SQLite").endswith("\n2|1234.5\n")
    daily = "SELECT date(created) AS day, sum(total) FROM orders GROUP BY day HAVING count(*) > 1"
    assert user.run("sqlite3", "report.db", daily) == "|1.0e+300\n2026-03-01|20.0\n"
    assert sql("report.db", "SELECT * FROM orders")[:3] == [*rows[:2], (*rows[2][:4], TIME, rows[2][5])]


@pytest.fixture
def mongodb(user, tmp_path):
    """The address of a new server."""
    if missing := [name for name in ("mongod", "mongoimport", "mongoexport") if shutil.which(name) is None]:
        pytest.skip(f"optional, and missing: {', '.join(missing)}")
    folder, port = tmp_path / "mongod", free_port()
    command = ["mongod", "--dbpath", folder, "--bind_ip", LOOPBACK, "--port", str(port), "--nounixsocket"]
    server = Process(folder, "mongod", port, command).start()

    def listens():
        with socket.socket() as probe:
            return probe.connect_ex((LOOPBACK, port)) == 0

    try:
        wait_until("MongoDB listens", listens)
        yield f"mongodb://{LOOPBACK}:{port}"
    finally:
        server.kill()


@pytest.mark.long
def test_mongodb(user, mongodb):
    """Goal: the same for MongoDB, with each type as its canonical Extended JSON shows it."""

    def stored(database):
        text = user.run("mongoexport", "--uri", f"{mongodb}/{database}", "--collection=shipments", "--sort={_id:1}",
                        "--jsonFormat=canonical")
        return [json.loads(line) for line in text.split("\n") if line]

    user.environment["MONGODB_URI"] = f"{mongodb}/shop"
    assert user.follow("Import from MongoDB").startswith("0 created")
    key = "65f1a2b3c4d5e6f708192a3b"
    documents = [
        {"_id": 1, "note": None, "created": {"$date": "1960-01-01T00:00:00Z"}},
        {"_id": {"$numberLong": str(LARGE)}, "note": "", "total": {"$numberDecimal": str(2**64 + 1)}},
        {"_id": {"$oid": key}, "note": TEXT + "\0", "total": {"$numberDecimal": "12345678901234567890.10"},
         "ratio": 0.30000000000000004, "created": {"$date": TIME}, "details": NESTED,
         "photo": {"$binary": {"base64": "AP8=", "subType": "00"}}},
    ]
    user.run("mongoimport", "--uri", f"{mongodb}/shop", "--collection=shipments", "--stopOnError",
             text="\n".join(map(json.dumps, documents)))
    user.follow("Import from MongoDB")
    assert user.get("shipments") == [
        {"id": 1, "note": None, "created": "1960-01-01T00:00:00.000Z"},
        {"id": key, "note": TEXT + "\0", "total": Decimal("12345678901234567890.10"),
         "ratio": Decimal("0.30000000000000004"), "created": TIME, "details": NESTED, "photo": "AP8="},
        {"id": LARGE, "note": "", "total": 2**64 + 1}]

    user.environment["MONGODB_URI"] = f"{mongodb}/copy"
    user.follow("Export to MongoDB")
    expected = stored("shop")
    expected[2] |= {"_id": key, "photo": "AP8=", "ratio": {"$numberDecimal": "0.30000000000000004"}}
    assert stored("copy") == expected

    user.environment["MONGODB_URI"] = f"{mongodb}/edges"
    user.node.request("PUT", "/v1/collections/shipments/1", json.dumps({"created": 0, "total": -2**63}))
    user.follow("Export to MongoDB")
    assert stored("edges")[0] == {"_id": {"$numberInt": "1"}, "created": {"$date": {"$numberLong": "0"}},
                                  "total": {"$numberLong": str(-2**63)}}
