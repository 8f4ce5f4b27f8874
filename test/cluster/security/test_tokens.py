"""Tokens keep what they promise, on one cluster: each route asks for its right, a token for some collections sees
nothing of the others, and no node says anything to clients without a token once the cluster is closed.

    PYTHONPATH=../harness python3 test_tokens.py --table    prints the routes, and what each right may do
    CORACLE_TOKENS=10000 CORACLE_STREAMS=10000 python3 -B -m pytest test_tokens.py"""

import base64
import hashlib
import http.client
import json
import os
import re
import shutil
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import client
import pytest
from client import DEADLINE_S, NETWORK_ERRORS, Answer, wait_until
from cluster import Maker

TOKENS = int(os.environ.get("CORACLE_TOKENS", "50"))  # that are used at a follower as soon as they are made
STREAMS = int(os.environ.get("CORACLE_STREAMS", "50"))  # open when their token is removed
ROUTES = Path(__file__).parents[3] / "src/service/endpoints/routes.c"
NDJSON, JSON = "application/x-ndjson", "application/json"
MERGE = "application/merge-patch+json"
OPTIONS = ["--follower-writes", "forward", "--compact-bytes", "20000"]
NAMES = ("anna-1", "bert-1", "carl-1")  # words that are in no other text
RIGHTS = ("nothing", "watch", "read", "write", "manage")

# ---- Routes and rights


def routes():
    """["GET /v1/collections", ...], from the table by which the server finds them."""
    text, paths = ROUTES.read_text(), {}

    def path(words):
        return "".join(paths.get(word, word.strip('"')) for word in words.split())

    for name, words in re.findall(r"^#define (PATH_\w+) (.+)$", text, re.M):
        paths[name] = path(words)
    found = re.findall(r'^    \{((?:PATH_\w+|"[^"]*"| )+), HTTP_(\w+?)_,', text, re.M)
    return [f"{method} {path(words)}" for words, method in found]


def operation(method, path, **members):
    return {"method": method, "path": path, **members}


BACKUP = (
    '{"coracle_backup":1,"revision":1,"documents":1}\n{"collection":"COLLECTION","document":{"id":"b"}}\n'
    '{"end":true,"documents":1}\n'
)
CHANGE = json.dumps({"operations": [operation("put", "COLLECTION/a", body={"n": 1})]})
# Route: (the right that it needs; the query and body of a request that changes little; their type). COLLECTION stands
# for one; a route that does not name it answers with what the token sees.
NEEDS = {
    "GET /v1/collections/{collection}/{id}": ("read", "", None, None),
    "PUT /v1/collections/{collection}/{id}": ("write", "", '{"n":1}', JSON),
    "PATCH /v1/collections/{collection}/{id}": ("write", "", '{"n":2}', MERGE),
    "DELETE /v1/collections/{collection}/{id}": ("write", "", None, None),
    "GET /v1/collections": ("read", "", None, None),
    "POST /v1/collections": ("write", "?existing=replace", BACKUP, NDJSON),
    "GET /v1/collections/{collection}": ("read", "", None, None),
    "POST /v1/collections/{collection}": ("write", "", '{"n":1}', JSON),
    "PATCH /v1/collections/{collection}": ("write", "?n:eq=0&limit=all", '{"n":2}', MERGE),
    "DELETE /v1/collections/{collection}": ("write", "?drop=true", None, None),
    "GET /v1/collections/{collection}/indexes/{member}": ("read", "", None, None),
    "PUT /v1/collections/{collection}/indexes/{member}": ("write", "", None, None),
    "DELETE /v1/collections/{collection}/indexes/{member}": ("write", "", None, None),
    "GET /v1/collections/{collection}/schema/current": ("read", "", None, None),
    "PUT /v1/collections/{collection}/schema/current": ("write", "", "true", JSON),
    "DELETE /v1/collections/{collection}/schema/current": ("write", "", None, None),
    "GET /v1/collections/{collection}/search/current": ("read", "", None, None),
    "PUT /v1/collections/{collection}/search/current": ("write", "", '{"fields":{"n":1}}', JSON),
    "DELETE /v1/collections/{collection}/search/current": ("write", "", None, None),
    "GET /v1/searches": ("read", "", None, None),
    "GET /v1/collections/{collection}/references/{field}": ("read", "", None, None),
    "PUT /v1/collections/{collection}/references/{field}": ("write", "?to=COLLECTION&dry_run=true", None, None),
    "DELETE /v1/collections/{collection}/references/{field}": ("write", "", None, None),
    "GET /v1/references": ("read", "", None, None),
    "GET /v1/schemas": ("read", "", None, None),
    "POST /v1/reads": ("read", "", '{"reads":[{"path":"COLLECTION"}]}', JSON),
    "GET /v1/indexes": ("read", "", None, None),
    "GET /v1/changes": ("read", "?collection=COLLECTION&wait_ms=0", None, None),
    "GET /": ("watch", "", None, None),
    "GET /page/{id}": ("nothing", "", None, None),
    "GET /livez": ("nothing", "", None, None),
    "GET /readyz": ("nothing", "", None, None),
    "GET /metrics": ("watch all", "", None, None),
    "GET /openapi.json": ("nothing", "", None, None),
    "GET /client.js": ("nothing", "", None, None),
    "GET /client.py": ("nothing", "", None, None),
    "GET /v1/cluster": ("watch", "", None, None),
    "GET /v1/cluster/events": ("watch all", "", None, None),
    "POST /v1/cluster/backups": ("read all", "", None, None),
    "DELETE /v1/cluster/members/{id}": ("manage", "", None, None),
    "PUT /v1/cluster/size": ("manage", "", "{}", JSON),
    "POST /v1/cluster/leader": ("manage", "", '{"none":1}', JSON),
    "POST /v1/cluster/forget": ("manage", "", None, None),
    "POST /v1/cluster/upgrade": ("manage", "", None, None),
    "GET /v1/collections/{collection}/undo/forecast": ("write", "", None, None),
    "POST /v1/collections/{collection}/ids/next": ("write", "", None, None),
    "GET /v1/activity": ("manage", "", None, None),
    "GET /v1/tokens": ("manage", "", None, None),
    "POST /v1/tokens": ("manage", "", "{}", JSON),
    "PUT /v1/tokens/{id}": ("manage", "", '{"may":"read"}', JSON),
    "PATCH /v1/tokens/{id}": ("manage", "", '{"may":"read"}', JSON),
    "POST /v1/tokens/{id}": ("manage", "", None, None),
    "DELETE /v1/tokens/{id}": ("manage", "", None, None),
    "DELETE /v1/tokens/{id}/former": ("manage", "", None, None),
    "DELETE /v1/tokens/{id}/latter": ("manage", "", None, None),
    "GET /v1/replication": ("nothing", "", None, None),
    "POST /v1/transactions": ("write", "", CHANGE, JSON),
}


class Rights:
    """What a token may do, as the documentation says it."""

    def __init__(self, may, collections=None):
        self.may, self.collections = may, collections

    def __str__(self):
        return self.may + (f" {','.join(self.collections)}" if self.collections else "")

    def body(self, **members):
        collections = {"collections": self.collections} if self.collections else {}
        return json.dumps({"may": self.may, **collections, **members})

    def sees(self, collection):
        patterns = self.collections or ["*"]
        return any(collection.startswith(p[:-1]) if p.endswith("*") else collection == p for p in patterns)

    def allow(self, route, collection):
        need, query, body, _ = NEEDS[route]
        need, _, of_all = need.partition(" ")
        names = "{collection}" in route or "COLLECTION" in query + (body or "")
        may = RIGHTS.index(self.may) >= RIGHTS.index(need)
        return may and (not names or self.sees(collection)) and not (of_all and self.collections)


SOME = ["items", "carts-*"]
KINDS = [*map(Rights, RIGHTS), Rights("read", SOME), Rights("write", SOME)]
PLACES = ("carts-1", "hidden")  # a collection that those for some see, and one that they do not


def table():
    """Markdown. "own": in the collections of the token."""
    heads = [*RIGHTS, "`read` for some", "`write` for some"]
    lines = ["| route | " + " | ".join(heads) + " |", "|---" * (len(heads) + 1) + "|"]
    for route in routes():
        cells = []
        for kind in KINDS:
            seen, other = (kind.allow(route, place) for place in PLACES)
            names = re.search("COLLECTION|{collection}", route + str(NEEDS[route]))
            is_list = re.fullmatch("GET /v1/(collections|indexes|schemas|searches|references)", route)
            shows_own = kind.collections and seen and (names or is_list)
            cells.append("own" if shows_own else "yes" if seen or other else "")
        lines.append(f"| `{route}` | " + " | ".join(cells) + " |")
    return "\n".join(lines)


# ---- Clients


class Client:
    """One connection to a node, which is opened again when the node has closed it."""

    def __init__(self, node, token=None, headers=None):
        self.connection = http.client.HTTPConnection(node.host, node.port, timeout=DEADLINE_S)
        self.headers = dict(headers or {}) | ({"Authorization": f"Bearer {token}"} if token else {})

    def ask(self, method, path, body=None, headers=None, kind=JSON):
        sent = self.headers | ({"Content-Type": kind} if body is not None else {}) | (headers or {})
        if self.connection.sock is None:
            self.connection.connect()
        # Head and body leave together. If a head comes alone, a follower checks its rights before its form.
        self.connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
        self.connection.request(method, path, body, sent)
        self.connection.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
        response = self.connection.getresponse()
        client.observe(method, path, response.status)
        return Answer(response.status, {k.lower(): v for k, v in response.getheaders()}, response.read())

    def ask_route(self, route, collection, **headers):
        """Asks for what the route is for, without much of an effect."""
        method, path = route.split(" ")
        _, query, body, kind = NEEDS[route]
        path = path.replace("{collection}", collection).replace("{member}", "n").replace("{id}", "a") + query
        path = path.replace("{field}", "parent")
        filled = body and body.replace("COLLECTION", collection)
        accept = {"Accept": JSON} if route in ("GET /v1/changes", "GET /") else {}
        if route == "POST /v1/cluster/forget":
            headers["If-Match"] = "*"  # gets 400 if the token may forget
        return self.ask(method, path.replace("COLLECTION", collection), filled, accept | headers, kind)


class Manager(Client):
    """Makes tokens, and sets what they may do."""

    def add(self, name, rights, **members):
        answer = self.ask("POST", "/v1/tokens", rights.body(name=name, **members))
        assert answer.status == 201, answer
        return answer.json().get("token")

    def set(self, name, rights):
        answer = self.ask("PUT", f"/v1/tokens/{name}", rights.body(collections=rights.collections))
        assert answer.status == 200, answer

    def remove(self, name):
        assert self.ask("DELETE", f"/v1/tokens/{name}").status == 204


class Guarded:
    """A cluster and its manager, who has a token."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.leader, self.followers = cluster.wait_formed()
        self.token = Manager(self.leader).add("manager", Rights("manage"))
        self.manager = Manager(self.leader, self.token)

    def set_anyone(self, rights):
        """Returns when all nodes know it."""
        self.manager.set("anyone", rights)
        for node in self.followers:
            assert Client(node, self.token).ask("GET", "/v1/tokens").status == 200


@pytest.fixture(scope="module")
def open_trio(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("tokens"))
    cluster = maker(0, OPTIONS)
    cluster.nodes = [cluster.new_node(name) for name in NAMES]
    cluster.start().wait_formed()
    yield cluster
    maker.close()


@pytest.fixture(scope="module")
def guarded(open_trio):
    return Guarded(open_trio)


FOREIGN = [
    "Basic " + base64.b64encode(b"somebody:a password of the proxy").decode(),
    "Bearer eyJhbGciOiJIUzI1NiJ9.e30.ZRrHA1JJJW8opsbCGfG_HACGpVUMN_a9IV7pAx_Zmeo",
    "Basic !",
    "Negotiate YIIB",
]


@pytest.mark.parametrize("credentials", FOREIGN)
def test_an_open_cluster_minds_no_passwords(open_trio, credentials):
    """Goal: proxies pass on what their clients have typed, and nobody needs a token yet."""
    for node in open_trio.nodes:
        user = Client(node, headers={"Authorization": credentials})
        assert user.ask("PUT", "/v1/collections/items/a", "{}").status in (200, 201)
        for path in ("/", "/v1/cluster", "/v1/collections", "/v1/collections/items/a", "/metrics", "/v1/tokens"):
            assert user.ask("GET", path).status == 200, path


def test_each_route_has_its_right(guarded):
    """Goal: a request is answered if its token, or anyone, may do what the route needs, in that collection; else it is
    401 or 403. Method: all routes that the server has, with each kind of rights, at the leader and at a follower."""
    assert sorted(NEEDS) == sorted(routes()), "say in NEEDS what a new route needs"
    wrong = []

    def check(kind, token, refusal):
        for node in (guarded.leader, guarded.followers[0]):
            user = Client(node, token)
            for collection in PLACES:
                for route in NEEDS:
                    answer = user.ask_route(route, collection)
                    refused = (answer.status, answer.code) == refusal
                    is_answer = answer.status not in (401, 403) and answer.status < 500
                    if (refused, is_answer) != (not kind.allow(route, collection), kind.allow(route, collection)):
                        wrong.append(f"{kind}, {refusal[1]}: {route} in {collection} at {node}: {answer}")

    for number, kind in enumerate(KINDS):
        guarded.set_anyone(Rights("nothing"))
        check(kind, guarded.manager.add(f"kind{number}", kind), (403, "not_allowed"))
        guarded.set_anyone(kind)
        check(kind, None, (401, "token_needed"))
    guarded.set_anyone(Rights("manage"))
    assert not wrong, "\n".join(wrong)


def test_other_collections_are_not_seen(guarded):
    """Goal: a token for some collections learns nothing of the others: no names, contents or counts, and not whether
    there is one. Method: what is hidden has the word in it, and no answer may have it."""
    manager, hidden, seen = guarded.manager, "/v1/collections/hidden", []
    for collection in ("items", "carts-1", "hidden"):
        assert manager.ask("DELETE", f"/v1/collections/{collection}?drop=true").status in (204, 404)
    for path in ("hidden/hidden-id", "hidden/b", "hidden-2/c", "items/a", "items/b"):
        assert manager.ask("PUT", f"/v1/collections/{path}", '{"text":"%s"}' % path).status in (200, 201)
    assert manager.ask("PUT", hidden + "/indexes/hidden", headers={"Accept": JSON}).status in (200, 201)
    users = [Client(node, manager.add(f"some-{node.name}", Rights("write", SOME))) for node in guarded.cluster.nodes]

    def ask(user, method, path, body=None, kind=JSON, **headers):
        answer = user.ask(method, path, body, {k.replace("_", "-"): v for k, v in headers.items()}, kind)
        seen.append((method, path, answer))
        return answer

    for user in users:
        assert ask(user, "GET", "/v1/collections").json() == [{"name": "items", "count": 2}]
        for query in ("?limit=1", "?after=a", "?after=hidde", "?after=items"):
            assert ask(user, "GET", "/v1/collections" + query).header("link") is None
        assert ask(user, "GET", "/v1/indexes").json() == []
        backup = ask(user, "GET", "/v1/collections", Accept=NDJSON).body.decode().splitlines()
        assert sum('"collection"' in line for line in backup) == 2 and json.loads(backup[0])["documents"] == 2
        assert json.loads(backup[0])["coracle_backup"] == 11
        assert ask(user, "GET", "/v1/cluster").json()["data_bytes"] is None
        told = ask(user, "GET", "/v1/changes?since=0&wait_ms=0", Accept=JSON).json()
        assert [c.get("id", "reset") for c in told["changes"]] == ["reset", "a", "b"]
        since = f"/v1/changes?wait_ms=0&since={told['position']}"
        assert manager.ask("DELETE", hidden + "/b").status == 204
        assert manager.ask("DELETE", "/v1/collections/hidden-2?drop=true").status == 204
        assert ask(user, "GET", since, Accept=JSON).json()["changes"] == []
        assert manager.ask("PUT", "/v1/collections/hidden-2/c", "{}").status == 201
        assert manager.ask("PUT", hidden + "/b", "{}").status == 201

        # Somebody else's idempotency key is unknown to this token.
        key = {"Idempotency-Key": f"key-{id(user)}"}
        assert manager.ask("PUT", hidden + "/b", "{}", key).status == 200
        assert ask(user, "PUT", "/v1/collections/items/a", "{}", **key).status == 200
        assert ask(user, "PUT", hidden + "/b", "{}", **key).code == "not_allowed"

        # The same bytes for what is there, and for what is not.
        for route in (route for route in NEEDS if "{collection}" in route or "COLLECTION" in str(NEEDS[route])):
            for headers in ({}, key, {"If-Match": '"1"'}, {"If-None-Match": "*"}):
                # While a follower is unsure of its tokens, it reports a malformed request before a lack of rights.
                for _ in range(10):
                    there, missing = (user.ask_route(route, name, **headers) for name in ("hidden", "missing"))
                    if there.body == missing.body:
                        break
                assert there.body == missing.body and there.status in (400, 403), (route, there, missing)
                assert headers or there.code == "not_allowed", route

        # A backup of everything: all that may be stored is.
        whole = manager.ask("GET", "/v1/collections", headers={"Accept": NDJSON}).body
        assert user.ask("POST", "/v1/collections?existing=replace", whole, kind=NDJSON).code == "not_allowed"
        assert ask(user, "POST", "/v1/collections?existing=replace", "\n".join(backup), NDJSON).status == 200
    for method, path, answer in seen:
        assert "hidden" not in repr(answer.headers) + answer.body.decode(), f"{method} {path}: {answer}"

    # All documents are not yet the tokens.
    writer, with_tokens = Client(guarded.leader, manager.add("writer", Rights("write"))), "/v1/collections?tokens=true"
    assert writer.ask("GET", with_tokens, headers={"Accept": NDJSON}).code == "not_allowed"
    whole = manager.ask("GET", with_tokens, headers={"Accept": NDJSON}).body
    assert writer.ask("POST", with_tokens + "&existing=replace", whole, kind=NDJSON).code == "not_allowed"

    # For whom there is nothing yet, a backup goes into an empty store.
    other = Client(guarded.leader, manager.add("other", Rights("write", ["new"])))
    assert other.ask("POST", "/v1/collections", BACKUP.replace("COLLECTION", "new"), kind=NDJSON).status == 200


def test_a_new_token_is_good_everywhere(guarded):
    """Goal: a token can be used at any node as soon as it is made, and what it may do more as soon as that is set. A
    wrong one is refused by all."""
    guarded.set_anyone(Rights("nothing"))
    follower, wrong = guarded.followers[0], []
    for number in range(TOKENS):
        user = Client(follower, guarded.manager.add("new", Rights("read")))
        path = f"/v1/collections/items/{number % 10}"
        looks = ("/", "/v1/cluster", path, "/v1/collections?consistency=stale", "/v1/changes?wait_ms=0")
        look = user.ask("GET", looks[number % len(looks)], headers={"Accept": JSON})
        guarded.manager.set("new", Rights("write"))
        write = user.ask("PUT", path, "{}")
        wrong += [answer for answer in (look, write) if answer.status in (401, 403, 429, 503)]
        guarded.manager.remove("new")
        if number % 10 == 0:  # of an address that is refused all the time nothing more is judged
            assert user.ask("GET", path).code == "token_needed"
    assert not wrong, f"{len(wrong)} of {TOKENS}: {wrong[0]}"


class Stream:
    """Follows changes, until the node ends it."""

    def __init__(self, node, token, query=""):
        self.connection = node.connect()
        headers = {"Authorization": f"Bearer {token}", "Accept": NDJSON}
        self.connection.send(client.request_bytes("GET", "/v1/changes" + query, headers=headers))
        while b'"position"' not in self.connection.received:
            self.connection._fill()

    def ends(self):
        try:
            while True:
                self.connection._fill()
        except ConnectionError:
            return True

    def tells(self, text):
        while text not in self.connection.received:
            self.connection._fill()
        return True


def test_streams_end_with_their_token(guarded):
    """Goal: who may not see changes any more is told none, and who may see more goes on; no node misses a heartbeat
    meanwhile."""
    manager, nodes = guarded.manager, guarded.cluster.nodes
    token, kept = manager.add("follower", Rights("read", ["items"])), manager.add("kept", Rights("read"))
    term = Client(guarded.leader, kept).ask("GET", "/v1/cluster").json()["term"]
    brief = manager.add("brief", Rights("read"), expires_in=4)
    expiring, others = [Stream(node, brief) for node in nodes], [Stream(node, kept) for node in nodes]
    streams = [Stream(nodes[i % 3], token) for i in range(STREAMS)]
    manager.set("follower", Rights("read", ["i*", "carts-*"]))  # more
    manager.set("follower", Rights("write"))
    assert manager.ask("PUT", "/v1/collections/items/more", "{}").status == 201
    assert all(stream.tells(b'"more"') for stream in streams)
    manager.remove("follower")
    assert all(stream.ends() for stream in streams)

    streams = [Stream(node, kept) for node in nodes]
    manager.set("kept", Rights("read", ["items"]))  # less
    assert all(stream.ends() for stream in streams + others + expiring)
    assert Client(guarded.leader, brief).ask("GET", "/v1/cluster").code == "token_needed"
    assert Client(guarded.leader, kept).ask("GET", "/v1/cluster").json()["term"] == term


def test_an_import_ends_with_its_token(guarded):
    """Goal: what comes after the token was removed is not stored, by whichever node it comes."""
    for node in (guarded.leader, guarded.followers[0]):
        token, path = guarded.manager.add("importer", Rights("write")), f"/v1/collections/imported-{node.name}"
        with node.connect() as connection:
            headers = {"Authorization": f"Bearer {token}", "Content-Type": NDJSON, "Transfer-Encoding": "chunked"}
            connection.send(client.request_bytes("POST", path, headers=headers))
            connection.send(b'b\r\n{"id":"a"}\n\r\n')
            wait_until("it is stored", lambda: guarded.manager.ask("GET", path + "/a").status == 200)
            guarded.manager.remove("importer")
            connection.send(b'b\r\n{"id":"b"}\n\r\n')
            while not connection.is_closed():
                connection.received = b""
        assert guarded.manager.ask("GET", path + "/b").status == 404


def test_bad_tokens(guarded):
    """Goal: what is no token, or a part of one, is refused with the reason, at the leader and at a follower."""
    guarded.set_anyone(Rights("nothing"))
    token, path = guarded.token, "/v1/collections/items"
    basic = "Basic " + base64.b64encode(f"me:{token}".encode()).decode()
    unknown = "cor_" + "A" * 35 + "B"
    cases = [
        *[(f"Bearer {token[:n]}", "not whole" if n >= 4 else "not known") for n in range(1, len(token))],
        (f"Bearer {token}x", "not whole"),
        (f"Bearer {token} {token}", "not whole"),
        (f"Bearer {unknown}", "not whole"),
        ("Bearer " + "x" * 300, "not known"),
        (f"Bearer Bearer {token}", "not known"),
        ("Bearer", "needs a token"),
        ("Bearer ", "needs a token"),
        (token, "needs a token"),
        ("Basic " + base64.b64encode(token.encode()).decode(), "not known"),
        ("Coracle-Secret " + token, "different cluster"),
    ]
    for node in (guarded.leader, guarded.followers[0]):
        user = Client(node)
        for value, reason in cases:
            answer = user.ask("GET", path, headers={"Authorization": value})
            assert answer.code == "token_needed" and reason in answer.json()["detail"], (value, answer)
            assert "coracle-node" not in answer.headers
        for value in (f"Bearer {token}", f"bearer   {token}", basic):
            assert user.ask("GET", path, headers={"Authorization": value}).status == 200
        typed = {"Authorization": basic, "Sec-Fetch-Site": "cross-site"}
        assert "needs a token" in user.ask("GET", path, headers=typed).json()["detail"]
        forged = {"Coracle-Forwarded-Token": "host"}  # as members say it to each other
        answers = [user.ask("GET", path, headers=forged), user.ask("PUT", path + "/a", "{}", forged)]
        assert [answer.code for answer in answers] == ["token_needed"] * 2
        for query in (f"?x={token}", f"?token={token}", f"?fields=a&after={token}"):
            assert user.ask("GET", path + query).code == "token_in_url"
        with node.connect() as connection:  # twice, and over two lines
            line = f"GET {path} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer "
            connection.send(f"{line}{token}\r\nAuthorization: Bearer {token}\r\n\r\n".encode())
            connection._fill()
            assert b" 401 " in connection.received and b"twice" in connection.received
        with node.connect() as connection:
            connection.send(f"{line}{token[:20]}\r\n {token[20:]}\r\n\r\n".encode())
            connection._fill()
            assert b" 400 " in connection.received


def test_bad_requests_for_tokens(guarded):
    """Goal: what cannot be is refused with the remedy, and changes nothing."""
    manager, long = guarded.manager, "x" * 65
    before = manager.ask("GET", "/v1/tokens").json()["tokens"]
    bodies = [
        {"may": "read"}, {"name": "", "may": "read"}, {"name": long, "may": "read"}, {"name": "a b", "may": "read"},
        {"name": 7, "may": "read"}, {"name": "..", "may": "read"}, {"name": "x"}, {"name": "x", "may": "admin"},
        {"name": "x", "may": 1}, {"name": "x", "may": "Read"}, {"name": "x", "may": "read", "collections": []},
        {"name": "x", "may": "read", "collections": "items"}, {"name": "x", "may": "read", "collections": ["a*b"]},
        {"name": "x", "may": "read", "collections": ["*"]}, {"name": "x", "may": "read", "collections": ["a,b"]},
        {"name": "x", "may": "read", "collections": [1]}, {"name": "x", "may": "read", "collections": ["~tokens"]},
        {"name": "x", "may": "read", "collections": ["a"] * 65}, {"name": "x", "may": "manage", "collections": ["a"]},
        {"name": "x", "may": "watch", "collections": ["a"]}, {"name": "x", "may": "read", "expires_in": 0},
        {"name": "x", "may": "read", "expires_in": -1}, {"name": "x", "may": "read", "expires_in": "1h"},
        {"name": "x", "may": "read", "token": "short"}, {"name": "x", "may": "read", "token": "a b" * 20},
        {"name": "x", "may": "read", "token": "y" * 257}, {"name": "x", "may": "read", "token": guarded.token[:-1]},
        {"name": "x", "may": "read", "to": "y"}, [], "x", None,
    ]  # fmt: skip
    for body in bodies:
        answer = manager.ask("POST", "/v1/tokens", json.dumps(body))
        assert answer.code == "invalid_token" and len(answer.json()["detail"]) > 30, (body, answer)
    for path in ("/v1/collections/~tokens", "/v1/collections/~tokens/manager", "/v1/changes?collection=~tokens"):
        assert manager.ask("GET", path).code == "invalid_collection"
    taken = json.dumps({"name": "x", "may": "read", "token": guarded.token})
    for method, path, body, code in [
        ("POST", "", "{", "invalid_json"),
        ("POST", "", taken, "token_exists"),
        ("POST", "", '{"name":"anyone","may":"read"}', "token_exists"),
        ("POST", "", '{"name":"manager","may":"read"}', "token_exists"),
        ("PUT", "/none", '{"may":"read"}', "token_not_found"),
        ("PUT", f"/{long}", '{"may":"read"}', "invalid_token"),
        ("PUT", "/anyone", '{"may":"read","expires_in":60}', "invalid_token"),
        ("POST", "/none", None, "token_not_found"),
        ("POST", "/anyone", None, "invalid_token"),
        ("DELETE", "/none", None, "token_not_found"),
        ("DELETE", "/anyone", None, "invalid_token"),
        ("DELETE", "/manager/former", None, "token_not_found"),
    ]:
        answer = manager.ask(method, "/v1/tokens" + path, body)
        assert answer.code == code, (method, path, answer)
    assert manager.ask("GET", "/v1/tokens").json()["tokens"] == before

    # Several at once: one gets it.
    users = [Client(node, guarded.token) for node in guarded.cluster.nodes]
    with ThreadPoolExecutor(3) as pool:
        for turn in range(5):
            body = Rights("read").body(name=f"same-{turn}")
            answers = list(pool.map(lambda user: user.ask("POST", "/v1/tokens", body), users))
            assert sorted(answer.status for answer in answers) == [201, 409, 409], answers
            same = [Rights("read").body(name=f"{i}-{turn}", token=f"{turn}-" + "x" * 40) for i in range(3)]
            answers = list(pool.map(lambda user, body: user.ask("POST", "/v1/tokens", body), users, same))
            assert sorted(answer.status for answer in answers) == [201, 409, 409], answers


class Host(Client):
    """A command on a node's host, which can read the cluster's secret."""

    def __init__(self, node, secret):
        super().__init__(node)
        self.key = hashlib.blake2b(key=secret, person=b"coracle-proofs", digest_size=32).digest()

    def nonce(self):
        self.connection.request("GET", "/v1/tokens")
        response = self.connection.getresponse()
        response.read()
        [challenge] = [text for text in response.headers.get_all("www-authenticate") if "Coracle-Secret" in text]
        return re.fullmatch('Coracle-Secret nonce="([0-9a-f]{64})"', challenge)[1]

    def proof(self, method, target, nonce):
        parts = [part.encode() for part in (method, target, nonce)]
        text = b"".join(len(part).to_bytes(8, "little") + part for part in parts)
        proof = hashlib.blake2b(text, key=self.key, digest_size=32).hexdigest()
        return {"Authorization": f"Coracle-Secret {nonce}:{proof}"}


def test_a_host_proves_itself_once(guarded):
    """Goal: the proof is good for one request, at the node that gave the nonce; a follower vouches for it."""
    guarded.set_anyone(Rights("nothing"))
    secret, path, other = guarded.cluster.secret, "/v1/collections/items/host", "/v1/collections/items/other"
    for node in (guarded.leader, guarded.followers[0]):
        host = Host(node, secret)
        nonce = host.nonce()
        proof = host.proof("PUT", path, nonce)
        elsewhere = Client(next(n for n in guarded.cluster.nodes if n is not node))
        for refused, reason in [
            (elsewhere.ask("PUT", path, "{}", proof), "used before"),
            (host.ask("PUT", other, "{}", proof), "different request"),
            (host.ask("PUT", path + "?wait_ms=1", "{}", proof), "different request"),
            (host.ask("DELETE", path, None, proof), "different request"),
            (host.ask("PUT", path, "{}", Host(node, os.urandom(32)).proof("PUT", path, nonce)), "different cluster"),
            (host.ask("PUT", path, "{}", host.proof("PUT", path, "00" * 32)), "used before"),
        ]:
            assert refused.code == "token_needed" and reason in refused.json()["detail"], refused
        assert host.ask("PUT", path, "{}", proof).status in (200, 201)
        for again in (host, Client(node)):
            assert "used before" in again.ask("PUT", path, "{}", proof).json()["detail"]
        assert host.ask("GET", "/v1/tokens", None, host.proof("GET", "/v1/tokens", host.nonce())).status == 200
    for _ in range(300):  # a script of many commands
        assert host.ask("GET", path, None, host.proof("GET", path, host.nonce())).status == 200


class Visitor(threading.Thread):
    """Asks a node for everything, without a token, and keeps what it should not have been told."""

    def __init__(self, node, routes):
        super().__init__(daemon=True)
        self.node, self.routes, self.told, self.asked, self.ended = node, routes, [], 0, False

    def run(self):
        user = Client(self.node)
        while not self.ended:
            for route in self.routes:
                try:
                    answer = user.ask("GET", "/") if route == "the page" else user.ask_route(route, "items")
                except NETWORK_ERRORS:
                    user = Client(self.node)
                    time.sleep(0.005)
                    continue
                time.sleep(0.001)  # the nodes need the processors too
                self.asked += 1
                if self.is_told(route, answer):
                    self.told.append((route, answer))

    def is_told(self, route, answer):
        """A browser has to know the members' addresses, so the page has them in its policy. A node that lost its disk
        belongs to no cluster until it is taken in again. Until then it answers as a new one, and may tell its own name,
        but nothing of the others or their documents. If that takes long, it says why, and names the leader."""
        text = repr([answer.header(name) for name in answer.headers if name != "content-security-policy"])
        text += answer.body.decode()
        if answer.header("coracle-term") == "0":
            names = any(name in text for name in NAMES if name != self.node.name)
            return (names and not self.node.logged("HTTP open on .*: no leader yet")) or "x" * 50 in text
        if any(name in text for name in NAMES) or "coracle-node" in answer.headers:
            return True
        return route in NEEDS and NEEDS[route][0] != "nothing" and answer.status not in (401, 503)


@pytest.mark.elections
def test_a_closed_node_tells_nothing(guarded):
    """Goal: once a cluster is closed, no node tells anything without a token: not while it starts, alone or not, and
    not while it has lost its disk and gets a snapshot. Its tokens are good meanwhile. Method: threads ask each node for
    everything all the time, and know the nodes' names."""
    guarded.set_anyone(Rights("nothing"))
    cluster, leader, (node, other) = guarded.cluster, guarded.leader, guarded.followers
    for i in range(30):  # more than the log keeps
        answer = guarded.manager.ask("PUT", f"/v1/collections/items/{i}", json.dumps({"text": "x" * 2000}))
        assert answer.status < 300

    def notes_commit():
        """Then the node can judge by its own log (docs/internals/disk-format.md, "Commit file")."""
        noted = (node.data_dir / "commit").read_bytes()[40:48]
        return int.from_bytes(noted, "little") >= int(answer.header("coracle-revision"))

    wait_until("it knows how far the log is committed", notes_commit)
    quick = ["GET /v1/cluster", "GET /v1/cluster/events", "GET /metrics", "GET /", "GET /readyz"]  # need no leader
    visitors = [Visitor(each, routes) for each in cluster.nodes for routes in ([*NEEDS, "the page"], quick)]
    for visitor in visitors:
        visitor.start()

    for each in cluster.nodes:
        each.kill()
    node.start()  # alone
    stale, path = "/v1/collections/items?consistency=stale", "/v1/collections/items/waits?wait_ms=60000"
    wait_until("it knows its tokens", lambda: Client(node, guarded.token).ask("GET", stale).status == 200)
    assert Client(node, "x" * 40).ask("GET", stale + "&wait_ms=0").code == "no_leader"
    assert Client(node).ask("GET", stale).code == "token_needed"
    host = Host(node, cluster.secret)
    proof = host.proof("PUT", path, host.nonce())
    with ThreadPoolExecutor(1) as pool:
        waiting = pool.submit(host.ask, "PUT", path, "{}", proof)
        other.start()
        leader.start()
        assert waiting.result().status == 201
    assert "used before" in host.ask("PUT", path, "{}", proof).json()["detail"]

    def has_all():
        return Client(node, guarded.token).ask("GET", "/v1/collections/items/29").status == 200

    wait_until("all are back", lambda: Client(leader, guarded.token).ask("GET", "/readyz").status == 200)
    node.kill()
    node.start()
    wait_until("it is back", has_all)
    node.expected_down = True
    gone = node.data_dir.rename(node.folder / "gone")
    assert node.exit_status() == 1  # the leader has told it that the others can do without it
    shutil.rmtree(gone)
    views = [Client(each, guarded.token) for each in (leader, other)]
    wait_until("it is missed", lambda: any(b'"up":false' in view.ask("GET", "/v1/cluster").body for view in views))
    node.start()
    wait_until("it has the snapshot", has_all)
    assert node.logged("installed the leader's snapshot")
    for visitor in visitors:
        visitor.ended = True
        visitor.join()
        assert visitor.asked > 100 and not visitor.told, f"{visitor.node}: {len(visitor.told)}, {visitor.told[:5]}"


if __name__ == "__main__":
    assert sys.argv[1:] == ["--table"], __doc__
    print(table())
