"""Goal: no requests within the documented limits end a node with 128 MiB, or make the leader hand over. Method: each
route of openapi.json gets its costliest requests, many at once, at the leader and then through the followers. A route
without an entry in COSTLY gets the longest head and body.

    CORACLE_AT_ONCE=32    (2 if not set, and then only through the followers; make torture NAME=limits)"""

import json
import os
import re
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

import pytest
from lines import NDJSON
from process import is_sanitized

pytestmark = pytest.mark.long

AT_ONCE = int(os.environ.get("CORACLE_AT_ONCE", "2"))
C = "/v1/collections"
LARGE_DOCUMENTS = 8
ROWS = 100_000 if AT_ONCE > 2 else 5_000


def compact(value):
    return json.dumps(value, separators=(",", ":"))


def removals(count):
    return compact({f"{i:x}": None for i in range(count)})


def transaction(operations):
    return compact({"operations": operations})


TEXT = compact({"text": "x" * 1_000_000})
NUMBERS = compact({"v": [0] * 500_000})
WIDE = {"tags": {"containsAny": [i % 10 for i in range(4000)]}}
CHECK = {"method": "check", "path": "none", "filter": WIDE, "if_none_match": "*"}
OVERLAY = [{"path": f"none/{i}", "document": {"text": "x" * 950}} for i in range(1000)]
POST = {"method": "post", "path": "posted", "body": {}}
PATCHES = [{"method": "patch", "path": f"large/{i}", "body": {}} for i in range(4)]
SCHEMA = compact({"properties": {"v": {"items": {"type": "integer"}}}})
LINE = compact({"id": "0", "text": "x" * 1_000_000}) + "\n"
LINES, TABLE = {"Content-Type": NDJSON}, {"Content-Type": "text/csv"}

# The target, the body, the headers, and the status other than 503; None if that depends on the free memory.
# {n} is the id of a large document.
COSTLY = {
    f"GET {C}/{{collection}}/{{id}}": [(f"{C}/large/{{n}}", None, {}, 200)],
    f"PUT {C}/{{collection}}/{{id}}": [(f"{C}/large/{{n}}", TEXT, {}, 200), (f"{C}/series/{{n}}", NUMBERS, {}, 200)],
    f"PATCH {C}/{{collection}}/{{id}}": [
        (f"{C}/large/{{n}}", removals(20_000), {}, 200),
        (f"{C}/large/{{n}}", removals(80_000), {}, None),
        (f"{C}/large/0", "{}", {}, 200),
        (f"{C}/series/{{n}}", "{}", {}, 200),
    ],
    f"DELETE {C}/{{collection}}/{{id}}": [(f"{C}/large/{{n}}", None, {"If-Match": '"1"'}, 412)],
    f"GET {C}": [(C, None, {"Accept": NDJSON}, 200)],
    f"POST {C}": [(f"{C}?existing=replace", "BACKUP", LINES, 200)],
    f"GET {C}/{{collection}}": [
        (f"{C}/large", None, {}, 200),
        (f"{C}/large?sort=-id&expand=id:series", None, {}, 200),
        (f"{C}/large?text:exists=true", None, {"Accept": NDJSON}, 200),
        (f"{C}/rows?sort=-n&offset={ROWS - 1000}&limit=1000", None, {}, 200),
        (f"{C}/rows?n:lt=50000&group=n&sum=n", None, {}, 200),
        (f"{C}/rows?sort=-n", None, {"Accept": "text/csv"}, 200),
    ],
    f"POST {C}/{{collection}}": [
        (f"{C}/large?existing=replace", LINE * 2, LINES, 200),
        (f"{C}/large?existing=merge", LINE * 2, LINES, 200),
        (f"{C}/large?existing=replace", "id,text\n" + "".join(f"{i},{'x' * 10**6}\n" for i in range(4)), TABLE, 200),
        (f"{C}/large", "text\n" + f"{'x' * 10**6}\n" * 16, TABLE, None),
    ],
    f"PATCH {C}/{{collection}}": [
        (f"{C}/large?id:eq={{n}}&limit=1000", "{}", {}, 200),
        (f"{C}/series?id:eq={{n}}&limit=1", "{}", {}, 200),
    ],
    f"DELETE {C}/{{collection}}": [(f"{C}/large?filter=body&limit=all", compact({"filter": WIDE}), {}, 200)],
    f"PUT {C}/{{collection}}/schema/current": [(f"{C}/series/schema/current?dry_run=true", SCHEMA, {}, 200)],
    "GET /v1/changes": [("/v1/changes?since=0&collection=large", None, {}, 200)],
    "POST /v1/reads": [
        ("/v1/reads", compact({"reads": [{"path": "large/0"}] * 7}), {}, 200),
        ("/v1/reads", compact({"reads": [{"path": "none", "sort": "text", "overlay": OVERLAY}]}), {}, 200),
        ("/v1/reads", compact({"reads": [{"path": "none", "filter": WIDE}] * 100}), {}, 400),
    ],
    "POST /v1/transactions": [
        ("/v1/transactions", transaction(PATCHES), {}, 200),
        ("/v1/transactions", transaction([CHECK] * 12 + [POST]), {}, 200),
        ("/v1/transactions", transaction([CHECK] * 126 + [POST]), {}, 400),
    ],
}


def send(node, method, target, body, headers):
    """Returns the status, or 503 if the node has closed the connection to free its memory."""
    try:
        return node.request(method, target, body, {"Content-Type": "application/json", **headers}, 120).status
    except ConnectionError:
        return 503


@pytest.mark.limit_s(150 * AT_ONCE)
@pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")
def test_every_route_at_its_limits(make_cluster):
    cluster = make_cluster(3, ["--follower-writes", "forward"])
    for node in cluster.nodes:
        node.wrapper = ["prlimit", f"--data={128 << 20}:"]
    leader, followers = cluster.start().wait_formed()
    leaders = cluster.leaders_of_terms()
    assert leader.put("a", TEXT, "restored").status == leader.put("b", TEXT, "restored").status == 201
    backup = leader.get(C, headers={"Accept": NDJSON}).body
    for n in range(LARGE_DOCUMENTS):
        assert leader.put(str(n), TEXT, "large").status == leader.put(str(n), "{}", "series").status == 201
    assert leader.request("PUT", f"{C}/series/schema/current", SCHEMA).status == 201
    rows = "".join(f'{{"id":{n},"n":{n}}}\n' for n in range(ROWS))
    assert send(leader, "POST", f"{C}/rows", rows, {**LINES, "Prefer": "return=minimal"}) == 200
    routes = [
        f"{method.upper()} {path}"
        for path, item in leader.get("/openapi.json").json()["paths"].items()
        for method in item
        if method in ("get", "put", "post", "patch", "delete")
    ]
    assert set(COSTLY) <= set(routes)

    wrong = []
    with ThreadPoolExecutor(AT_ONCE) as pool:
        for route in [*COSTLY, *(route for route in routes if route not in COSTLY)]:
            method, path = route.split()
            longest = (re.sub(r"{\w+}", "x", path), TEXT, {"X-Padding": "x" * 15_000}, None)
            for target, body, headers, status in COSTLY.get(route, [longest]):
                body = backup if body == "BACKUP" else body
                for nodes in [[leader], followers] if AT_ONCE > 2 else [followers]:
                    targets = [target.replace("{n}", str(i % LARGE_DOCUMENTS)) for i in range(AT_ONCE)]
                    sent = [
                        pool.submit(send, nodes[i % len(nodes)], method, targets[i], body, headers)
                        for i in range(AT_ONCE)
                    ]
                    statuses = Counter(each.result() for each in sent)
                    print(method, target, "at", *(node.name for node in nodes), dict(statuses), flush=True)
                    cluster.check_alive()
                    assert cluster.leaders_of_terms() == leaders
                    if status is not None and set(statuses) - {503} != {status}:
                        wrong.append((method, target, statuses))
    assert not wrong
