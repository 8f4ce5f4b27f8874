"""What web pages may do, by the headers that browsers send for them: Host, Origin, CORS and preflights, on every node
of a cluster. What a page can do in a real browser is in in_a_browser.py."""

import http.client
from contextlib import closing

import pytest
from client import DEADLINE_S, LOOPBACK, wait_until
from node import Node

APP = "https://app.example"
OTHER = "http://localhost:3000"
EVIL = "http://evil.example"
ITEM = "/v1/collections/items/a"

READS = [("GET", "/"), ("GET", "/v1/collections"), ("GET", ITEM), ("GET", "/openapi.json"), ("HEAD", ITEM)]
WRITES = [
    ("PUT", ITEM, "{}"),
    ("POST", "/v1/collections/items", "{}"),
    ("PATCH", ITEM, "{}"),
    ("DELETE", ITEM, None),
    ("DELETE", "/v1/collections/items", None),
    ("POST", "/v1/transactions", '{"operations":[]}'),
]


class Everywhere(Node):
    """Listens on the wildcard."""

    def arguments(self):
        listens = [f"0.0.0.0:{self.port}" if a == self.address else a for a in super().arguments()]
        return [*listens, "--advertise", LOOPBACK]


class Seen:
    def __init__(self, response):
        self.status = response.status
        self.body = response.read().decode()
        self.headers = {}
        for name, value in response.getheaders():
            assert name.lower() not in self.headers, f"{name} came twice: {response.headers}"
            self.headers[name.lower()] = value

    def __getitem__(self, name):
        return self.headers.get(name.lower())

    def __repr__(self):
        return f"<{self.status} {self.headers} {self.body[:200]}>"


def ask(node, method, path, body=None, headers=(), host=LOOPBACK):
    """What one request gets, with a page's headers, and whatever name led here as Host."""
    all_headers = {"Host": f"{host}:{node.port}", **({} if body is None else {"Content-Type": "application/json"})}
    all_headers.update(header.split(": ", 1) for header in headers)
    with closing(http.client.HTTPConnection(LOOPBACK, node.port, timeout=DEADLINE_S)) as connection:
        connection.request(method, path, body, all_headers)
        return Seen(connection.getresponse())


def origin(value):
    return f"Origin: {value}"


def preflight(page, method):
    asked = "Access-Control-Request-Headers: content-type,if-match,x-requested-with,traceparent"
    return [origin(page), f"Access-Control-Request-Method: {method}", asked]


@pytest.fixture(scope="module", params=["auto", "redirect", "reject", "forward"])
def open_trio(request, tmp_path_factory):
    """Three nodes that let two pages in, as followers of each kind."""
    from cluster import Maker

    maker = Maker(tmp_path_factory.mktemp("browsers"))
    cluster = maker(3, ["--cors-origin", f"{APP},{OTHER}", "--follower-writes", request.param]).start()
    cluster.wait_formed()
    yield cluster
    maker.close()


def test_a_rebound_name_gets_nothing(shared_trio):
    """Goal: a page whose own name was made to be 127.0.0.1 can neither read nor write: what comes with a name that is none
    of this host's is 403, without and with the Origin that goes with it. The host's own names are fine."""
    for node in shared_trio.nodes:
        for headers in ([], [origin(f"http://rebound.example:{node.port}")]):
            for method, path, *body in READS + WRITES + [("OPTIONS", ITEM)]:
                seen = ask(node, method, path, *body, headers=headers, host="rebound.example")
                assert seen.status == 403, (method, path, seen)
                if method != "HEAD":
                    assert '"code":"host_not_allowed"' in seen.body
        for host in ("localhost", "db.localhost", LOOPBACK):
            assert ask(node, "GET", "/v1/collections", host=host).status == 200


def test_other_pages_get_nothing_unless_they_are_let_in(shared_trio):
    """Goal: without --cors-origin every request that says it comes from a page of elsewhere is 403, reads and preflights
    too, and changes nothing; a page of the node's own address is none of elsewhere."""
    for node in shared_trio.nodes:
        for page in (EVIL, "null", f"https://{LOOPBACK}:{node.port}", f"http://{LOOPBACK}:{node.port + 1}"):
            for method, path, *body in READS + WRITES:
                seen = ask(node, method, path, *body, headers=[origin(page)])
                assert seen.status == 403, (method, path, seen)
                assert seen["Access-Control-Allow-Origin"] is None and seen["Vary"] is None
            assert ask(node, "OPTIONS", ITEM, headers=preflight(page, "PUT")).status == 403
        own = origin(f"http://{LOOPBACK}:{node.port}")
        assert ask(node, "GET", "/v1/collections", headers=[own]).status == 200
        assert ask(node, "GET", "/v1/collections").body == "[]"


def test_the_log_says_how_a_page_is_let_in(make_cluster):
    """Goal: a browser shows neither page nor author why it was refused, so the node's log has it, once for each origin."""
    cluster = make_cluster(1).start()
    cluster.wait_formed()
    (node,) = cluster.nodes
    for page in (APP, EVIL, APP, APP):
        assert ask(node, "GET", "/v1/collections", headers=[origin(page)]).status == 403
    node.wait_logged(f" of {EVIL} was refused")
    assert node.log().count(f"--cors-origin {APP}\n") == 1
    assert len([line for line in node.log().splitlines() if " WARN " in line and "refused" in line]) == 2


def test_a_page_that_is_let_in(open_trio):
    """Goal: on every node and with every --follower-writes a page of --cors-origin may read every answer: documents, lists,
    problems, redirects, what a leader has answered to a follower, and what is no request; others still get 403."""
    leader, followers = open_trio.wait_formed()
    for node in [leader, *followers]:
        for page in (APP, OTHER):
            for method, path, *body in READS + WRITES:
                seen = ask(node, method, path, *body, headers=[origin(page)])
                assert seen["Access-Control-Allow-Origin"] == page, (method, path, seen)
                assert "Coracle-Revision" in seen["Access-Control-Expose-Headers"]
                assert seen["Vary"] == "Origin"
                assert seen.status != 403 or '"code":"not_leader"' in seen.body, seen
            lines = ask(node, "GET", "/v1/collections/items", headers=[origin(page), "Accept: application/x-ndjson"])
            assert (lines.status, lines["Access-Control-Allow-Origin"]) == (200, page)
            lines = ask(node, "POST", "/v1/collections/items", "{}\n", [origin(page), "Content-Type: application/x-ndjson"])
            assert lines.status in (200, 307, 403) and lines["Access-Control-Allow-Origin"] == page
            too_long = ask(node, "GET", "/" + "x" * 9000, headers=[origin(page)])
            assert (too_long.status, too_long["Access-Control-Allow-Origin"]) == (414, None)  # no header was read
            too_large = node.request("PUT", ITEM, "x" * 2_000_000, headers={"Origin": page})
            assert (too_large.status, too_large.header("access-control-allow-origin")) == (413, page)
        for method, path, *body in READS + WRITES:
            seen = ask(node, method, path, *body, headers=[origin(EVIL)])
            assert (seen.status, seen["Access-Control-Allow-Origin"], seen["Vary"]) == (403, None, "Origin")
            seen = ask(node, method, path, *body)
            assert (seen["Access-Control-Allow-Origin"], seen["Vary"]) == (None, "Origin")


def test_preflights(open_trio):
    """Goal: what a browser asks before it sends a page's write is answered on every node, for each method of each path."""
    for node in open_trio.nodes:
        for method, path, *_ in READS + WRITES:
            seen = ask(node, "OPTIONS", path, headers=preflight(APP, method))
            assert (seen.status, seen.body) == (204, "")
            assert seen["Access-Control-Allow-Origin"] == APP
            assert method in seen["Access-Control-Allow-Methods"].split(", ")
            allowed = {"Content-Type", "If-Match", "Idempotency-Key", "x-requested-with", "traceparent"}
            assert allowed <= set(seen["Access-Control-Allow-Headers"].split(", "))
            assert int(seen["Access-Control-Max-Age"]) > 0
        assert ask(node, "OPTIONS", ITEM, headers=preflight(EVIL, "PUT")).status == 403


def test_with_a_star_every_page_is_let_in(make_cluster):
    """Goal: `*` answers `*` to every page, one that has no name too; a rebound name stays out."""
    cluster = make_cluster(1, ["--cors-origin", "*"]).start()
    cluster.wait_formed()
    (node,) = cluster.nodes
    for headers in ([origin(EVIL)], [origin("null")], []):
        seen = ask(node, "PUT", ITEM, "{}", headers=headers)
        assert (seen.status, seen["Access-Control-Allow-Origin"], seen["Vary"]) in ((200, "*", None), (201, "*", None))
    assert ask(node, "GET", ITEM, headers=[origin(EVIL)], host="rebound.example").status == 403


def test_off_loopback_every_host_is_fine(make_cluster):
    """Goal: a port that others reach has names that it does not know; pages of elsewhere are refused there all the same."""
    cluster = make_cluster(1)
    node = Everywhere(cluster.folder / "everywhere", cluster.election_port, "a", cluster.options)
    cluster.nodes = [node.start()]
    wait_until("it leads", lambda: node.get("/readyz").status == 200)
    assert ask(node, "PUT", ITEM, "{}", host="db.example").status == 201
    assert ask(node, "PUT", ITEM, "{}", headers=[origin(EVIL)], host="db.example").status == 403
