"""The rows of `make bench NAME=previous`, their data, and the nodes that they run on.

To add a row, add a line to ROWS. Rows with the same data share their nodes if they follow each other, so rows that read
come before those that write."""

import json
import random
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

from measure import DEADLINE_S, ClusterMaker, Failure, ask, import_documents, wait

import orders
from client import Answer, Connection, request_bytes
from lines import NDJSON, ChunkedAnswer
from orders import FIRST_CREATED, ORDERS, USERS

# Rare heartbeats keep a round's processor time independent of how long it takes on the clock.
OPTIONS = ["--heartbeat-ms", "500", "--election-timeout-ms", "60000", "--follower-writes", "forward"]
INDEXES = ["user,created", "status", "created", "tags", "total", orders.WORDS]
POSTS, TEXTS = "/v1/collections/posts", "/v1/collections/texts"
READINGS = "/v1/collections/readings"
SENSORS = 50  # fields of a reading
LIKES = 800  # of a post
VOCABULARY = 5000  # words
VISITS, EVENTS = "/v1/collections/visits", "/v1/collections/events"
FIRST_EVENT = datetime(2026, 1, 1, tzinfo=timezone.utc)
STEADY_S = 0.7  # a node looks for memory to give back with each heartbeat
FILES_LOCK = threading.Lock()


class Nodes:
    """Three nodes of one program."""

    def __init__(self, maker: ClusterMaker, program: str, documents: int) -> None:
        maker.binary = program
        self.folder, self.documents, self.cluster = maker.folder, documents, maker(3, OPTIONS)

    def start(self) -> None:
        self.leader, self.followers = self.cluster.start().wait_formed(deadline_s=DEADLINE_S)

    def processor_s(self) -> dict[int, float]:
        return {node.pid: node.processor_s() for node in self.cluster.nodes}

    def mib(self, field: str) -> list[float]:
        return [node.memory_bytes(field) / 2**20 for node in self.cluster.nodes]

    def is_asleep(self) -> bool:
        """A thread that waits for a processor or for the disk uses no time either, so this looks at its state."""
        with suppress(FileNotFoundError, ProcessLookupError):  # a thread has just ended
            files = [file for node in self.cluster.nodes for file in Path(f"/proc/{node.pid}/task").glob("*/stat")]
            return all(file.read_text().rpartition(")")[2].split()[0] == "S" for file in files)
        return False

    def wait_idle(self) -> None:
        """Waits for the work that a response does not wait for, such as that of followers and of indexes."""

        def is_idle() -> bool:
            before = self.processor_s()
            time.sleep(0.004)  # a leader holds a commit index back for 2 ms
            return self.is_asleep() and self.processor_s() == before

        wait("the nodes are idle", is_idle)

    def wait_memory_steady(self) -> None:
        def is_steady() -> bool:
            before = sum(self.mib("RssAnon"))
            time.sleep(STEADY_S)
            self.wait_idle()
            return sum(self.mib("RssAnon")) > 0.995 * before

        wait("the nodes' memory is steady", is_steady)

    def wait_indexes(self) -> None:
        """Asks only idle nodes, since a varying number of requests would add to their time."""
        for node in self.cluster.nodes:
            wait("the indexes are ready", lambda: self.wait_idle() or node.get("/readyz?indexes=true").status == 200)
            if any(index["state"] != "ready" for index in ask(node, "GET", "/v1/indexes")):
                raise Failure(f"an index of {node} is not ready")

    def declare(self, collection: str, *indexes: str) -> None:
        for index in indexes:
            ask(self.leader, "PUT", f"{collection}/indexes/{index}")
        self.wait_indexes()

    def load(self, collection: str, write: Callable[[Path, int], object], documents: int) -> None:
        """Imports the file that write() makes. Later nodes use the same file."""
        file = self.folder / f"{write.__name__}-{documents}"
        with FILES_LOCK:
            if not file.exists():
                write(file, documents)
        import_documents(self.leader, file, collection)


# ---- Data


class Data(NamedTuple):
    load: Callable[[Nodes], None]
    since: tuple[int, ...] = ()  # the first version of the program that can load it


def write_posts(path: Path, posts: int) -> None:
    dice = random.Random(1)
    lines = ({"id": n, "views": 0, "likedBy": dice.sample(range(100_000), LIKES)} for n in range(posts))
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))


def text(seed: int) -> str:
    """Returns 80 words, whose frequencies follow Zipf's law."""
    dice = random.Random(seed)
    return " ".join(f"w{int(VOCABULARY ** dice.random())}" for _ in range(80))


def write_texts(path: Path, texts: int) -> None:
    path.write_text("".join(json.dumps({"id": n, "text": text(n)}) + "\n" for n in range(texts)))


def write_readings(path: Path, readings: int) -> None:
    dice = random.Random(1)
    lines = ({"id": n} | {f"s{k}": dice.randrange(1000) for k in range(SENSORS)} for n in range(readings))
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))


def utc_text(day: float) -> str:
    return (FIRST_EVENT + timedelta(days=day)).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def write_events(path: Path, events: int) -> None:
    """The events are spread over a year. Each has its time in UTC, and also in one of 24 zones."""
    dice = random.Random(1)
    with path.open("w") as file:
        for n in range(events):
            day, zone = dice.uniform(0, 365), timezone(timedelta(hours=dice.randrange(-11, 13)))
            local = (FIRST_EVENT + timedelta(days=day)).astimezone(zone).isoformat(timespec="milliseconds")
            print(json.dumps({"id": n, "utc": utc_text(day), "local": local}), file=file)


def events_with(*indexes: str) -> Data:
    def load(nodes: Nodes) -> None:
        nodes.load("events", write_events, nodes.documents)
        nodes.declare(EVENTS, *indexes)

    return Data(load)


def orders_with(*indexes: str) -> Data:
    def load(nodes: Nodes) -> None:
        nodes.load("orders", orders.write_orders, nodes.documents)
        nodes.declare(ORDERS, *indexes)

    return Data(load)


def load_table(nodes: Nodes) -> None:
    fields = {name: {"type": "string"} for name in ("id", "user", "status", "note")}
    fields |= {name: {"type": "number"} for name in ("total", "created", "views")}
    fields |= {"stage": {"type": "string", "default": "live"}, "tags": {"type": "array"}}
    ask(nodes.leader, "PUT", f"{ORDERS}/schema/current?table=true", {"properties": fields})
    nodes.load("orders", orders.write_orders, nodes.documents)


def write_users(path: Path, users: int) -> None:
    path.write_text("".join(json.dumps({"id": f"u{n}"}) + "\n" for n in range(users)))


def load_relations(nodes: Nodes) -> None:
    nodes.load("users", write_users, USERS)
    nodes.load("orders", orders.write_orders, nodes.documents)
    ask(nodes.leader, "PUT", f"{ORDERS}/references/user?to=users")
    fields = {"id": {"type": "integer", "x-serial": True}, "n": {"type": "integer"}}
    ask(nodes.leader, "PUT", f"{VISITS}/schema/current?table=true", {"properties": fields})
    nodes.wait_indexes()


def write_visits(path: Path, visits: int) -> None:
    rows = ({"id": n, "n": n * 7 % 1000, "page": f"/products/{n * 31 % 9973}"} for n in range(1, visits + 1))
    path.write_text("".join(json.dumps(row, separators=(",", ":")) + "\n" for row in rows))


def load_serial_table(nodes: Nodes) -> None:
    fields = {"id": {"type": "integer", "x-serial": True}, "n": {"type": "integer"}, "page": {"type": "string"}}
    ask(nodes.leader, "PUT", f"{VISITS}/schema/current?table=true", {"properties": fields})
    nodes.load("visits", write_visits, nodes.documents)
    nodes.wait_indexes()


def load_posts(nodes: Nodes) -> None:
    nodes.load("posts", write_posts, nodes.documents // 100)
    nodes.declare(POSTS, "likedBy")


def load_texts(nodes: Nodes) -> None:
    nodes.load("texts", write_texts, nodes.documents // 10)
    ask(nodes.leader, "PUT", f"{TEXTS}/search/current", {"fields": {"text": 1}, "language": "english"})
    for node in nodes.cluster.nodes:
        wait("all is indexed", lambda: node.get(f"{TEXTS}?match=").status == 200)


# ---- Work


class Request(NamedTuple):
    method: str
    target: str
    body: object = None
    expected: str = '"id"'  # a part of the response's body

    def __bytes__(self) -> bytes:
        return request_bytes(self.method, self.target, self.body and json.dumps(self.body), {"Prefer": "order=any"})


Work = Callable[[Nodes, range], object]  # does a round; both programs must return the same


def receive(connection: Connection) -> Answer:
    answer = connection.answer()
    if answer.header("Transfer-Encoding") == "chunked":
        chunks = ChunkedAnswer(connection.socket)
        chunks.rest = connection.received
        answer.body, connection.received = chunks.read_all(), chunks.rest
    return answer


def send(request_of: Callable[[int, int], Request], at_once: int = 50, to_follower: bool = False) -> Work:
    """request_of() gets a number that no other request has, and the number of an order. The requests go in bursts over
    one connection, so the nodes form the same batches however fast the machine is."""

    def work(nodes: Nodes, numbers: range) -> object:
        requests = [request_of(n, n * 7919 % nodes.documents) for n in numbers]
        pages = []
        with (nodes.followers[0] if to_follower else nodes.leader).connect() as connection:
            for burst in (requests[at:at + at_once] for at in range(0, len(requests), at_once)):
                connection.send(b"".join(map(bytes, burst)))
                for request in burst:
                    answer = receive(connection)
                    if answer.status // 100 != 2 or request.expected.encode() not in answer.body:
                        raise Failure(f"{request.method} {request.target} at {nodes.leader.binary}: {answer}")
                    if request.method == "GET":
                        pages.append((answer.body, answer.header("X-Total-Count")))
        return pages

    return work


def page(query: Callable[[int], str], expected: str = '"id"', collection: str = ORDERS) -> Work:
    return send(lambda n, _: Request("GET", f"{collection}?{query(n)}&limit={orders.PAGE}", expected=expected))


def get(_: int, order: int) -> Request:
    return Request("GET", f"{ORDERS}/o{order:07}", expected=f"o{order:07}")


def put(n: int, order: int) -> Request:
    """Changes each indexed field. No other order has had this value of `created`."""
    body = {"user": f"u{n % USERS}", "status": orders.STATUSES[n % 7], "total": n * 37 % 1000 + 0.5}
    body |= {"created": 2 * FIRST_CREATED + n, "note": f"Order x{n} by phone", "tags": [f"t{n * 13 % 1000}", "all"]}
    return Request("PUT", f"{ORDERS}/o{order:07}", body, f"o{order:07}")


def put_large(n: int, _: int) -> Request:
    return Request("PUT", f"/v1/collections/large/{n % 10}", {"filling": "x" * 100_000})


def put_text(n: int, order: int) -> Request:
    return Request("PUT", f"{TEXTS}/{order // 10}", {"text": text(-n)})


def increment(field: str) -> list[dict[str, object]]:
    return [{"op": "increment", "path": f"/{field}", "value": 1, "from": 0}]


def count_view(_: int, order: int) -> Request:
    return Request("PATCH", f"{ORDERS}/o{order:07}", increment("views"), '"views"')


def count_post_view(_: int, order: int) -> Request:
    return Request("PATCH", f"{POSTS}/{order // 100}", increment("views"), '"views"')


def claim(n: int, _: int) -> Request:
    """Takes the oldest open order, and makes it the newest. So the queue never runs empty."""
    body = {"created": 2 * FIRST_CREATED + n}
    return Request("PATCH", f"{ORDERS}?status:eq=open&sort=created&limit=1", body, '"changed":1')


def transaction(*operations: dict[str, object]) -> Request:
    return Request("POST", "/v1/transactions", {"operations": operations}, '"status":201')


def sale(n: int, order: int) -> Request:
    patch = {"method": "patch", "path": f"orders/o{order:07}", "body": increment("sold")}
    return transaction(patch, {"method": "put", "path": f"sales/{n}", "body": {"order": order}})


def booking(n: int, _: int) -> Request:
    body = {"created": 3 * FIRST_CREATED + n}
    check = {"method": "check", "path": "orders", "filter": body, "if_none_match": "*"}
    return transaction(check, {"method": "put", "path": f"orders/b{n}", "body": body})


def large_transaction(n: int, _: int) -> Request:
    bodies = {k: put(k, 0).body for k in range(100 * n, 100 * n + 100)}
    return transaction(*({"method": "put", "path": f"orders/l{k}", "body": body} for k, body in bodies.items()))


def scan_fields(nodes: Nodes) -> object:
    """Makes each node read five fields of all orders, twice. Each filter matches some, whatever was written."""
    filters = ["total:gte=500", f"created:gt={FIRST_CREATED}", "user:gte=u5", "note:lt=P"]
    targets = [f"{ORDERS}?{each}&group=status&sum=total" for each in filters]
    return [ask(node, "GET", target) for node in nodes.cluster.nodes for target in 2 * targets]


def scan_sensor(n: int, _: int) -> Request:
    return Request("GET", f"{READINGS}?s{n % SENSORS}:gte=500&sort=s{n % SENSORS}&limit={orders.PAGE}")


def insert(n: int, order: int) -> Request:
    """Adds an order whose id lies among those of the others."""
    return put(n, order)._replace(target=f"{ORDERS}/o{order:07}-{n}")


def export(nodes: Nodes, _: range) -> object:
    answer = nodes.leader.get(ORDERS, headers={"Accept": NDJSON})
    if answer.status != 200 or answer.body.count(b"\n") != nodes.documents:
        raise Failure(f"the export is incomplete: {answer}")
    return answer.body


def export_visits(nodes: Nodes, _: range) -> None:
    """The responses are not compared, since older releases have the order of text."""
    answer = nodes.leader.get(VISITS, headers={"Accept": NDJSON})
    if answer.status != 200 or answer.body.count(b"\n") != nodes.documents:
        raise Failure(f"the export is incomplete: {answer}")


def import_and_drop(nodes: Nodes, _: range) -> None:
    nodes.load("copies", orders.write_orders, nodes.documents)
    knows_drop = nodes.leader.view()["protocol_version"] >= 18  # 0.11.0 refuses the parameter
    ask(nodes.leader, "DELETE", "/v1/collections/copies" + ("?drop=true" if knows_drop else ""))


def take_snapshots(nodes: Nodes, _: object = None) -> None:
    """Erasing old versions makes each node replace its log with a snapshot."""
    revision = ask(nodes.leader, "POST", "/v1/cluster/forget")["revision"]

    def have_ended() -> bool:
        nodes.wait_idle()
        states = [node.view()["forget"] for node in nodes.cluster.nodes]
        return all(state and state["done"] and state["revision"] >= revision for state in states)

    wait("each node has taken a snapshot", have_ended)


def restart(nodes: Nodes, _: range) -> object:
    nodes.cluster.kill_all()
    nodes.start()
    nodes.wait_indexes()
    return [ask(node, "GET", orders.OPEN.target) for node in nodes.cluster.nodes]


def events_since(field: str) -> Work:
    """Only the pages in UTC are compared, since the last release sorts the other times as text."""
    work = page(lambda n: f"{field}:gte={utc_text(n % 360)}&sort={field}", collection=EVENTS)
    return work if field == "utc" else lambda nodes, numbers: bool(work(nodes, numbers))


def load_copies(nodes: Nodes) -> None:
    nodes.load("copies", orders.write_orders, nodes.documents)


def delete_copies(filter: str) -> Work:
    """The filter takes all documents."""

    def work(nodes: Nodes, _: range) -> None:
        if ask(nodes.leader, "DELETE", f"/v1/collections/copies?{filter}&limit=all")["changed"] != nodes.documents:
            raise Failure("some orders were not deleted")

    return work


def patch_all(patch: Callable[[int], object]) -> Work:
    """The filter takes all documents."""

    def work(nodes: Nodes, numbers: range) -> None:
        changed = ask(nodes.leader, "PATCH", f"{ORDERS}?id:exists=true&limit=all", patch(numbers.start))["changed"]
        if changed != nodes.documents:
            raise Failure("some orders were not patched")

    return work


def delete_nine_in_ten(nodes: Nodes) -> None:
    """The totals are spread evenly below 1,000, so the remaining orders are scattered over the memory."""
    if ask(nodes.leader, "DELETE", f"{ORDERS}?total:gte=100&limit=all")["changed"] < 0.8 * nodes.documents:
        raise Failure("too few orders were deleted")


# ---- Rows


class Row(NamedTuple):
    name: str
    data: Data
    work: Work | None = None  # None: the row measures memory
    requests: int = 0  # of a round, which should take about 20 ms; 0: a round handles each document once
    prepare: Callable[[Nodes], None] = lambda _: None  # runs once, before the rounds
    between: Callable[[Nodes], object] | None = None  # runs before each round, unmeasured; as Work, it is compared
    does_more_since: tuple[int, ...] = ()  # older releases leave out work that a right result needs


PLAIN, INDEXED, THINNED = orders_with(), orders_with(*INDEXES), orders_with(*INDEXES, "id?unique=true")
UNIQUE, QUEUE = orders_with("created?unique=true"), orders_with("status,created")
LIKED, SEARCHED = Data(load_posts), Data(load_texts, since=(0, 4))
SCANNED, WIDE = orders_with(), Data(lambda nodes: nodes.load("readings", write_readings, nodes.documents))
TABLE = Data(load_table, since=(0, 7))
RELATED, WITH_USER = Data(load_relations, since=(0, 8)), quote('{"buyer":{"one":"users","by":"user"}}')
SERIAL = Data(load_serial_table, since=(0, 8))
EMPTY, TIMES, INDEXED_TIMES = Data(lambda _: None), events_with(), events_with("utc", "local")

ROWS = [
    Row("memory of documents", PLAIN),
    Row("read", PLAIN, send(get), 1000),
    Row("read, one at a time", PLAIN, send(get, at_once=1), 100),
    Row("read at a follower", PLAIN, send(get, to_follower=True), 1000),
    Row("page by id", PLAIN, send(lambda _, order: Request("GET", f"{ORDERS}?after=o{order // 2:07}&limit=20")), 1000),
    Row("scan without a match", PLAIN, page(lambda n: f"status:eq=s{n}", "[]"), 10),
    Row("scan with a sort", PLAIN, page(lambda n: f"total:gte={n % 500}&sort=-total"), 4),
    Row("scan for sums by group", PLAIN, page(lambda _: "group=status&sum=total", '"sum"'), 3),
    Row("export", PLAIN, export),
    Row("snapshot", PLAIN, take_snapshots),
    Row("write", PLAIN, send(put), 500),
    Row("write, one at a time", PLAIN, send(put, at_once=1), 30),
    Row("write through a follower", PLAIN, send(put, to_follower=True), 500),
    Row("write of 100 KB", PLAIN, send(put_large, at_once=1), 10),
    Row("patch", PLAIN, send(count_view), 500),
    Row("transaction of two writes", PLAIN, send(sale), 300),
    Row("import and drop", PLAIN, import_and_drop),
    Row("bulk delete without a check", EMPTY, delete_copies("status:exists=true"), between=load_copies),
    Row("bulk delete by a range", EMPTY, delete_copies("total:gte=0"), between=load_copies),
    Row("bulk delete by a negation", EMPTY, delete_copies("status:ne=none"), between=load_copies),
    Row("bulk delete by an absence", EMPTY, delete_copies("owner:isNull=true"), between=load_copies,
        does_more_since=(0, 12)),
    Row("bulk patch", PLAIN, patch_all(lambda n: {"stage": f"s{n}"})),
    Row("bulk increment", PLAIN, patch_all(lambda _: increment("created"))),
    Row("scan of times in UTC", TIMES, events_since("utc"), 10),
    Row("scan of times with offsets", TIMES, events_since("local"), 10, does_more_since=(0, 12)),
    Row("page of times in UTC", INDEXED_TIMES, events_since("utc"), 500),
    Row("page of times with offsets", INDEXED_TIMES, events_since("local"), 100, does_more_since=(0, 12)),
    Row("write between scans", SCANNED, send(put), 500, between=scan_fields),
    Row("patch between scans", SCANNED, send(count_view), 500, between=scan_fields),
    Row("insert between scans", SCANNED, send(insert), 500, between=scan_fields),
    Row("scan of 50 fields in turn", WIDE, send(scan_sensor, at_once=1), SENSORS),
    Row("write to a table", TABLE, send(put), 500),
    Row("patch in a table", TABLE, send(count_view), 500),
    Row("bulk patch in a table", TABLE, patch_all(lambda n: {"stage": f"s{n}"})),
    Row("bulk increment in a table", TABLE, patch_all(lambda _: increment("created"))),
    Row("write with a reference", RELATED, send(put), 300),
    Row("insert with a serial id", RELATED, send(lambda n, _: Request("POST", VISITS, {"n": n})), 500),
    Row("page with a join", RELATED, page(lambda n: f"after=o{n % 100:07}&join={WITH_USER}", '"buyer"'), 300),
    Row("export of a serial table", SERIAL, export_visits),
    Row("memory with indexes", INDEXED),
    Row("page of a compound index", INDEXED, page(lambda n: f"user:eq=u{n % USERS}&sort=-created"), 500),
    Row("page of two indexes", INDEXED, page(lambda n: f"status:eq={orders.STATUSES[n % 7]}&sort=-created"), 300),
    Row("page of a range", INDEXED, page(lambda n: f"total:gte={n % 900}&sort=total"), 500),
    Row("page of an array's index", INDEXED, page(lambda n: f"tags:contains=t{n % 1000}"), 500),
    Row("page by a word", INDEXED, page(lambda n: f"q=x{orders.NOTES + n % 1000}"), 200),
    Row("restart from the log", INDEXED, restart),
    Row("restart from a snapshot", INDEXED, restart, prepare=take_snapshots),
    Row("write of indexed fields", INDEXED, send(put), 300),
    Row("patch beside indexes", INDEXED, send(count_view), 300),
    Row("transaction with a check", INDEXED, send(booking), 300),
    Row("transaction of 100 writes", INDEXED, send(large_transaction, at_once=1), 5),
    Row("memory with an indexed array", LIKED),
    Row("patch of a counter beside an indexed array", LIKED, send(count_post_view), 50),
    Row("memory with a unique index", UNIQUE),
    Row("write of a unique value", UNIQUE, send(put), 500),
    Row("claim", QUEUE, send(claim, at_once=32), 320),
    Row("memory with a search", SEARCHED),
    Row("search for a common word", SEARCHED, page(lambda n: f"match=w{1 + n % 10}", collection=TEXTS), 20),
    Row("search for a phrase", SEARCHED, page(lambda n: f"match=%22w1+w{1 + n % 10}%22", collection=TEXTS), 2),
    Row("write beside a search", SEARCHED, send(put_text), 200),
    Row("memory after deletes", THINNED, prepare=delete_nine_in_ten),
]
