#!/usr/bin/env python3
"""How long a list with a condition, an order or a search takes, beside SQLite and json-server on the same documents,
and what indexes change about it, and about writes.

    python3 test/bench/lists.py BUILD/coracle [--documents 100000 1000000] [--runs 5]

One node on this machine, and a table (id, body) of SQLite in memory. Each is asked for the first 10 documents and for
the number of matches, without indexes and with some: the node with three, SQLite with two on what json_extract finds.
Shown is the median of so many runs, over HTTP for the node, and the longest turn of its loop meanwhile: other
requests wait for the end of one. Up to 100,000 documents json-server is asked too, if `make test-clients` has
installed it. Writes are an import, and PUTs over one connection that change all three members. The exit status is 1
if node and SQLite answer with other documents."""

import http.client
import json
import math
import re
import socket
import sqlite3
import statistics
import threading
import time
from pathlib import Path

from measure import Failure, ask, import_documents, parser_of, put_request, run_benchmark, wait

from client import request
from process import Process, free_port

CITIES = ["Oslo", "Lima", "Turin", "Quito", "Porto", "Accra", "Hanoi"]
PAGE = "select body from d where {} order by id limit 10"
COUNT = "select count(*) from d where {}"
ORDER = "select body from d order by json_extract(body, '$.price') desc, id limit 10"
LEFT = "json_extract(body, '$.left') < 5"
LIKE = "body like '%77777%'"
SEARCHED = "77777"  # one word: several are looked for one by one, unlike in SQLite
BEGIN = "id like 'd0077%'"
EQUAL = "json_extract(body, '$.price') = 7.77"
QUERIES = [  # for the node, for SQLite, and for json-server 0.17
    ("a condition", "left:lt=5&limit=10", [PAGE.format(LEFT), COUNT.format(LEFT)], "left_lte=4&_limit=10"),
    ("without the count", "left:lt=5&limit=10&count=false", [PAGE.format(LEFT)], None),
    ("one value", "price:eq=7.77&limit=10", [PAGE.format(EQUAL), COUNT.format(EQUAL)], "price=7.77&_limit=10"),
    ("ids that begin so", "id:startsWith=d0077&limit=10", [PAGE.format(BEGIN), COUNT.format(BEGIN)], None),
    ("an order", "sort=-price&limit=10", [ORDER], "_sort=price&_order=desc&_limit=10"),
    ("a search", f"q={SEARCHED}&limit=10", [PAGE.format(LIKE), COUNT.format(LIKE)], f"q={SEARCHED}&_limit=10"),
]
INDEXES = ["price", "left", "address.city"]
SQLITE_INDEXES = ["price", "left"]
JSON_SERVER = Path(__file__).resolve().parents[1] / "clients/node_modules/json-server/lib/cli/bin.js"
JSON_SERVER_DOCUMENTS_MAX = 100_000
PUTS = 20_000


def make_documents(number):
    """Of 140 bytes, more or less."""
    for n in range(number):
        mixed = n * 2654435761 % 2**32
        yield (
            f'{{"id":"d{n:07d}","name":"Oar number {n} of some length","price":{mixed % 100000 / 100},'
            f'"left":{mixed % 1000},"tags":["a","sale"],"address":{{"city":"{CITIES[n % 7]}"}}}}'
        )


def median_ms(runs, call):
    times = []
    for _ in range(runs):
        begin = time.perf_counter()
        answer = call()
        times.append((time.perf_counter() - begin) * 1000)
    return statistics.median(times), answer


def import_lines(leader, collection, lines):
    """Seconds."""
    begin = time.perf_counter()
    import_documents(leader, lines, collection)
    return time.perf_counter() - begin


def put_rate(leader, collection, number):
    """PUTs a second, of documents that are there, all sent at once."""
    requests = []
    for n, body in enumerate(make_documents(PUTS)):
        path = f"{collection}/d{(n * 7919 + 1) % number:07d}"
        requests.append(put_request(path, body.replace(f'"id":"d{n:07d}",', "")))
    everything = "".join(requests).encode()
    with socket.create_connection(("127.0.0.1", leader.port), timeout=60) as connection:
        begin, done = time.perf_counter(), 0
        sender = threading.Thread(target=connection.sendall, args=(everything,))
        sender.start()
        answers = b""
        while done < PUTS:
            answers += connection.recv(1 << 20)
            done += answers.count(b"HTTP/1.1 204")
            if b"HTTP/1.1 4" in answers or b"HTTP/1.1 5" in answers:
                raise Failure(f"a PUT is refused: {answers[:500]}")
            begun = max(answers.rfind(b"HTTP/1.1 204") + 1, len(answers) - 11)  # what may be the beginning of one
            answers = answers[begun:]
        sender.join()
        return PUTS / (time.perf_counter() - begin)


def turns(leader):
    """How many turns of the loop took no longer than so many milliseconds, by that number."""
    text = leader.get("/metrics").body.decode()
    found = re.findall(r'^coracle_loop_turn_duration_seconds_bucket\{le="([^"]+)"\} (\d+)$', text, re.M)
    return {float(bound) * 1000: int(count) for bound, count in found}


def longest_turn_ms(before, after):
    """No turn between the two took longer than this."""
    total = after[math.inf] - before[math.inf]
    return min(bound for bound in after if after[bound] - before[bound] == total)


def ask_json_server(folder, documents, runs):
    """{query: milliseconds}; empty where there is none, or where it would take minutes to begin."""
    if len(documents) > JSON_SERVER_DOCUMENTS_MAX or not JSON_SERVER.exists():
        return {}
    database = folder / "db.json"
    database.write_text('{"d":[' + ",".join(documents) + "]}")
    port = free_port()
    command = ["node", str(JSON_SERVER), "--quiet", "--host", "127.0.0.1", "--port", str(port), str(database)]
    server = Process(folder / "json-server", "json-server", port, command).start()
    try:
        wait("json-server answers", lambda: request(port, "GET", "/d?_limit=1"), every_s=0.1)
        queries = [query for *_, query in QUERIES if query]
        return {query: median_ms(runs, lambda: request(port, "GET", f"/d?{query}"))[0] for query in queries}
    finally:
        server.kill()


def declare_indexes(leader, collection):
    """Seconds until all are ready."""
    begin = time.perf_counter()
    for member in INDEXES:
        ask(leader, "PUT", f"/v1/collections/{collection}/indexes/{member}")
    while any(index["state"] != "ready" for index in ask(leader, "GET", "/v1/indexes")):
        time.sleep(0.05)
    return time.perf_counter() - begin


def measure_writes(leader, number, import_s, lines):
    collection = f"written{number}"
    declare_indexes(leader, collection)
    indexed_s = import_lines(leader, collection, lines)
    indexed = put_rate(leader, collection, number)
    for member in INDEXES:
        ask(leader, "DELETE", f"/v1/collections/{collection}/indexes/{member}")
    print(f"  imported a second: {number / import_s:8.0f}   with indexes {number / indexed_s:8.0f}")
    print(f"  PUTs a second:     {put_rate(leader, collection, number):8.0f}   with indexes {indexed:8.0f}", flush=True)


def measure_size(folder, leader, number, runs):
    documents = list(make_documents(number))
    collection = f"d{number}"
    lines = folder / "lines"
    lines.write_text("\n".join(documents))
    import_s = import_lines(leader, collection, lines)
    table = sqlite3.connect(":memory:")
    table.execute("create table d (id text primary key, body text) without rowid")
    table.executemany("insert into d values (?, ?)", ((f"d{n:07d}", body) for n, body in enumerate(documents)))
    print(f"{number} documents, {sum(map(len, documents)) // number} bytes each", flush=True)
    others_ms = ask_json_server(folder, documents, runs)
    del documents
    connection = http.client.HTTPConnection("127.0.0.1", leader.port, timeout=60)

    def ask_node(query):
        connection.request("GET", f"/v1/collections/{collection}?{query}")
        return connection.getresponse().read()

    def ask_table(statements):
        return [table.execute(statement).fetchall() for statement in statements]

    before = turns(leader)
    plain_ms = {query: median_ms(runs, lambda q=query: ask_node(q)) for _, query, *_ in QUERIES}
    print(f"  longest turn meanwhile: below {longest_turn_ms(before, turns(leader)):.0f} ms", flush=True)
    tables_ms = {query: median_ms(runs, lambda s=statements: ask_table(s)) for _, query, statements, _ in QUERIES}
    for member in SQLITE_INDEXES:
        table.execute(f"create index by_{member} on d (json_extract(body, '$.{member}'))")
    mib, built_s = leader.memory_bytes() >> 20, declare_indexes(leader, collection)
    more_mib = (leader.memory_bytes() >> 20) - mib
    print(f"  indexes on {', '.join(INDEXES)}: built in {built_s:.1f} s, {more_mib} MiB more than {mib}", flush=True)
    print(f"  {'milliseconds':20}{'node':>10}{'indexed':>10}{'SQLite':>10}{'indexed':>10}{'json-server':>13}")
    before = turns(leader)
    for what, query, statements, other in QUERIES:
        ours_ms, page = median_ms(runs, lambda q=query: ask_node(q))
        if page != plain_ms[query][1]:
            raise Failure(f"{what}: with indexes {page[:500]}, without {plain_ms[query][1][:500]}")
        its_ms, rows = median_ms(runs, lambda s=statements: ask_table(s))
        if json.loads(page) != [json.loads(body) for (body,) in rows[0]]:
            raise Failure(f"{what}: {page[:500]} is not {rows[0]}")
        times = [plain_ms[query][0], ours_ms, tables_ms[query][0], its_ms]
        others = f"{others_ms[other]:13.1f}" if other in others_ms else f"{'-':>13}"
        print(f"  {what:20}" + "".join(f"{ms:10.1f}" for ms in times) + others, flush=True)
    print(f"  longest turn with indexes: below {longest_turn_ms(before, turns(leader)):.0f} ms", flush=True)
    measure_writes(leader, number, import_s, lines)


def measure(make_cluster, options):
    leader = make_cluster(1).start().wait_leader()
    print(f"SQLite {sqlite3.sqlite_version}")
    for number in options.documents:
        measure_size(make_cluster.folder, leader, number, options.runs)


if __name__ == "__main__":
    parser = parser_of(__doc__, runs=5)
    parser.add_argument("--documents", type=int, nargs="+", default=[100_000, 1_000_000])
    run_benchmark(measure, parser.parse_args())
