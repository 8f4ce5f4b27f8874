"""The orders of `make bench NAME=lists`, the lists of them, and the three databases that answer these.

Each database returns a page as decoded documents, so its time includes the client's work on the answer."""

import itertools
import json
import shutil
import sqlite3
import sys
from pathlib import Path
from typing import Any, NamedTuple

from measure import DEADLINE_S, ClusterMaker, Failure, ask, import_documents, wait

from client import LOOPBACK, Answer, Connection
from process import Process, free_port

try:
    import pymongo
except ImportError:
    pymongo = None

Page = list[dict[str, Any]]

ORDERS = "/v1/collections/orders"
PAGE = 20
WORDS = "*"  # the name of the index of words
STATUSES = ["open", "paid", "sent", "done", "lost", "late", "void"]
CHANNELS = ["by phone", "by letter", "online", "in the shop", "at a fair"]
USERS = 1000
TAGS = 10_000
NOTES = 100_000
FIRST_CREATED = 1_700_000_000


def overwrite(documents: int, turn: int) -> str:
    """Returns the arguments of wrk.format() for a PUT that replaces an order. Each turn writes other values."""
    salt = turn * 100_003
    statuses = ", ".join(f'"{status}"' for status in STATUSES)
    return f"""
        "PUT", string.format("{ORDERS}/o%07d", (n * 7919 + {salt}) % {documents}),
        {{["Content-Type"] = "application/json", Prefer = "return=minimal"}},
        string.format('{{"user":"u%d","status":"%s","stage":"live","total":%d.5,"created":%d,'
          .. '"note":"Order x%d by phone","tags":["t%d","all"]}}',
          (n + {salt}) % {USERS}, ({{{statuses}}})[n % 7 + 1], n * 37 % 1000, {FIRST_CREATED + documents + salt} + n,
          {NOTES} + n * 31 % {NOTES}, n * 13 % {TAGS})"""


def write_orders(path: Path, documents: int) -> Path:
    """Ids and `created` rise together. `stage` is skewed: only the oldest twentieth is not "live"."""
    with open(path, "w") as lines:
        for n in range(documents):
            stage = "held" if n < documents // 1000 else "past" if n < documents // 20 else "live"
            lines.write(
                f'{{"id":"o{n:07}","user":"u{n % USERS}","status":"{STATUSES[n % 7]}","stage":"{stage}",'
                f'"total":{n * 2654435761 % 2**32 % 100000 / 100},"created":{FIRST_CREATED + n},'
                f'"note":"Order x{NOTES + n % NOTES} {CHANNELS[n % 5]}","tags":["t{n % TAGS}","all"]}}\n'
            )
    return path


class Query(NamedTuple):
    """One list, in the language of each database."""

    filters: str
    mongodb: dict[str, Any]
    sql: str
    sort: str = ""
    has_count: bool = True  # only Coracle counts

    @property
    def name(self) -> str:
        parts = [self.filters, self.sort and f"sort={self.sort}", "" if self.has_count else "count=false"]
        return "&".join(part for part in parts if part)

    @property
    def target(self) -> str:
        return f"{ORDERS}?{self.name}&limit={PAGE}".replace("?&", "?")


def column(field: str) -> str:
    return f"json_extract(body, '$.{field}')"


def equal(field: str, value: str, sort: str = "", has_count: bool = True) -> Query:
    return Query(f"{field}:eq={value}", {field: value}, f"{column(field)} = '{value}'", sort, has_count)


def word(text: str) -> Query:
    found = f"rowid in (select rowid from words where words match '{text}')"
    return Query(f"q={text}", {"$text": {"$search": text}}, found)


def recent(documents: int) -> Query:
    start = FIRST_CREATED + documents * 2 // 5
    return Query(f"created:gte={start}", {"created": {"$gte": start}}, f"{column('created')} >= {start}", "created")


FIRST_PAGE = Query("", {}, "true")
OF_USER = equal("user", "u77", "-created")
OPEN = equal("status", "open", "-created")
OPEN_OR_PAID = Query(
    "status:in=open,paid", {"status": {"$in": ["open", "paid"]}}, f"{column('status')} in ('open', 'paid')", "-created"
)
TAGGED = Query("tags:contains=t77", {"tags": "t77"}, "rowid in (select document from tags where tag = 't77')")


def indexed_lists(documents: int) -> list[Query]:
    return [OF_USER, OPEN, OPEN_OR_PAID, recent(documents), TAGGED, word(f"x{NOTES + 77}")]


def compound_lists(documents: int) -> list[Query]:
    late = recent(documents)
    both = Query(f"{OPEN.filters}&{late.filters}", OPEN.mongodb | late.mongodb, f"{OPEN.sql} and {late.sql}", "created")
    return [OF_USER, OPEN, OPEN_OR_PAID, both]


class Coracle:
    """A cluster that holds the orders. Requests go to its leader."""

    def __init__(self, maker: ClusterMaker, nodes: int, lines: Path) -> None:
        self.cluster = maker(nodes).start()
        self.leader = self.cluster.wait_formed(deadline_s=DEADLINE_S)[0]
        import_documents(self.leader, lines, "orders")
        self.reconnect()

    def reconnect(self) -> None:
        """A node closes a connection that was idle for long."""
        self.connection = Connection(self.leader.port, DEADLINE_S)

    def declare(self, names: list[str]) -> None:
        for name in names:
            ask(self.leader, "PUT", f"{ORDERS}/indexes/{name}")

        def are_ready() -> bool:
            indexes = [index for node in self.cluster.nodes for index in ask(node, "GET", "/v1/indexes")]
            return sum(index["state"] == "ready" for index in indexes) == len(self.cluster.nodes) * declared

        declared = len(ask(self.leader, "GET", "/v1/indexes"))
        wait(f"the indexes {names} are ready", are_ready, every_s=0.05)

    def remove(self, names: list[str]) -> None:
        for name in names:
            ask(self.leader, "DELETE", f"{ORDERS}/indexes/{name}")

    def request(self, method: str, target: str, body: str | None = None) -> Answer:
        answer = self.connection.request(method, target, body)
        if answer.status // 100 != 2:
            raise Failure(f"{method} {target}: {answer}")
        return answer

    def page(self, query: Query) -> Page:
        return self.request("GET", query.target).json()

    def plan(self, query: Query) -> dict[str, Any]:
        return self.request("GET", f"{query.target}&explain=true").json()


class SQLite:
    """A table of JSON texts in this process's memory. Tags and words are indexed in tables of their own."""

    def __init__(self, lines: Path) -> None:
        self.version = f"SQLite {sqlite3.sqlite_version}"
        self.database = sqlite3.connect(":memory:", check_same_thread=False)
        self.database.execute("create table orders (body text)")  # its rowids are in the order of the ids
        with open(lines) as bodies:
            self.database.executemany("insert into orders values (?)", zip(bodies))

    def declare(self, names: list[str]) -> None:
        for name in names:
            if name == WORDS:
                script = f"""create virtual table words using fts5(note, content='');
                    insert into words (rowid, note) select rowid, {column('note')} from orders"""
            elif name == "tags":
                script = """create table tags as
                    select value as tag, orders.rowid as document from orders, json_each(body, '$.tags');
                    create index by_tag on tags (tag, document)"""
            else:
                columns = ", ".join(map(column, name.split(",")))
                script = f'create index "{name}" on orders ({columns}); analyze "{name}"'
            self.database.executescript(script)

    def page(self, query: Query) -> Page:
        order = column(query.sort.lstrip("-")) + " desc" * query.sort.startswith("-") if query.sort else "rowid"
        rows = self.database.execute(f"select body from orders where {query.sql} order by {order} limit {PAGE}")
        return json.loads("[" + ",".join(body for (body,) in rows) + "]")


class MongoDB:
    """One mongod on loopback, and its makers' driver."""

    @staticmethod
    def is_installed() -> bool:
        if shutil.which("mongod") and pymongo:
            return True
        print("MongoDB is left out. It needs mongod on PATH (conda-forge: mongodb) and python3-pymongo.",
              file=sys.stderr)
        return False

    def __init__(self, folder: Path) -> None:
        port = free_port()
        command = ["mongod", "--dbpath", str(folder), "--bind_ip", LOOPBACK, "--port", str(port), "--nounixsocket"]
        command += ["--quiet", "--setParameter", "maxIndexBuildMemoryUsageMegabytes=2000"]  # it then sorts in memory
        self.server = Process(folder, "mongod", port, command).start()
        self.client = pymongo.MongoClient(LOOPBACK, port, serverSelectionTimeoutMS=DEADLINE_S * 1000)
        self.orders = self.client.bench.orders

    def load(self, lines: Path, names: list[str]) -> None:
        """Also builds these indexes, all in one pass. They are hidden from queries until they are declared."""
        self.version = f"MongoDB {self.client.server_info()['version']} with PyMongo {pymongo.version}"
        with open(lines) as bodies:
            while batch := ",".join(itertools.islice(bodies, 10_000)):
                self.orders.insert_many(json.loads("[" + batch.replace('{"id":', '{"_id":') + "]"))
        keys = [[("note", "text")] if name == WORDS else [(field, 1) for field in name.split(",")] for name in names]
        if models := [pymongo.IndexModel(key, name=f"by {name}", hidden=True) for key, name in zip(keys, names)]:
            self.orders.create_indexes(models)
        self.client.admin.command("fsync")

    def declare(self, names: list[str]) -> None:
        for name in names:
            self.client.bench.command("collMod", "orders", index={"name": f"by {name}", "hidden": False})

    def page(self, query: Query) -> Page:
        sort = [(query.sort.lstrip("-"), -1 if query.sort.startswith("-") else 1)] if query.sort else None
        page = list(self.orders.find(query.mongodb, sort=sort, limit=PAGE))
        for document in page:
            document["id"] = document.pop("_id")
        return page

    def end(self) -> None:
        self.client.close()
        self.server.kill()
