"""The node applies its rules for web pages to its real addresses and options: Host, Origin and CORS. The unit tests
of the API have the rules in full, and in_a_browser.py has a real browser."""

from client import LOOPBACK
from lines import NDJSON

APP, EVIL = "https://app.example", "http://evil.example"
ITEM = "/v1/collections/items/a"
ALLOWED = "access-control-allow-origin"


def test_a_rebound_name_gets_nothing(shared_trio):
    """Goal: a node on loopback rejects a foreign name that resolves to 127.0.0.1, and accepts its own names."""
    for node in shared_trio.nodes:
        assert node.get("/", headers={"Host": f"rebound.example:{node.port}"}).code == "host_not_allowed"
        assert node.get("/", headers={"Host": f"localhost:{node.port}"}).status == 200


def test_the_console_of_one_node_may_use_the_others(shared_trio):
    """Goal: the console's policy names every member, and the members accept its requests. Other ports get 403."""
    leader, (follower, origin) = shared_trio.wait_formed()
    console = origin.get("/", headers={"Accept": "text/html"})
    sources = console.header("content-security-policy").partition("connect-src")[2].split()
    assert set(sources) == {"'self'", *(node.url for node in shared_trio.nodes)}
    for node in (leader, follower):
        for page in (origin.url, f"http://localhost:{origin.port}"):
            answer = node.request("PUT", ITEM, "{}", {"Origin": page})
            assert answer.status in (200, 201) and answer.header(ALLOWED) == page, answer
        rejected = node.request("PUT", ITEM, "{}", {"Origin": f"http://localhost:{shared_trio.election_port}"})
        assert (rejected.status, rejected.header(ALLOWED)) == (403, None)


def test_an_allowed_page_reads_every_response(make_cluster):
    """Goal: --cors-origin covers forwarded writes, imports, exports and the parser's errors, with each header once.
    The log names a rejected origin once, since the browser hides the reason."""
    cluster = make_cluster(3, ["--cors-origin", f"http://localhost:3000,{APP}", "--follower-writes", "forward"])
    leader, (follower, _) = cluster.start().wait_formed()
    for node in (leader, follower):
        for method, path, body, headers, statuses in (
            ("PUT", ITEM, "{}", {}, (200, 201)),
            ("POST", "/v1/collections/items", "{}\n", {"Content-Type": NDJSON}, (200,)),
            ("GET", "/v1/collections/items", None, {"Accept": NDJSON}, (200,)),
            ("PUT", ITEM, None, {"Content-Length": "2000000"}, (413,)),
        ):
            with node.connect() as connection:  # a Connection fails if a header comes twice
                answer = connection.request(method, path, body, {"Origin": APP, **headers})
            assert answer.status in statuses and (answer.header(ALLOWED), answer.header("vary")) == (APP, "Origin")
    for _ in range(3):
        assert leader.get("/", headers={"Origin": EVIL}).code == "origin_not_allowed"
    leader.wait_logged(f"WARN .*{EVIL}.*--cors-origin")
    assert len([line for line in leader.log().splitlines() if EVIL in line]) == 1


def test_off_loopback_a_short_name_is_accepted(make_cluster):
    """Goal: a node on a wildcard address may have names that it does not know. Foreign pages are still rejected."""
    cluster = make_cluster(1)
    cluster.nodes[0].advertised = LOOPBACK
    node = cluster.start().wait_leader()
    assert node.request("PUT", ITEM, "{}", {"Host": "db1"}).status == 201
    assert node.request("PUT", ITEM, "{}", {"Host": "db1", "Origin": EVIL}).status == 403
    assert node.request("PUT", ITEM, "{}", {"Host": "db.example"}).code == "host_not_allowed"
