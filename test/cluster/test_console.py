"""The page that browsers get at /: who gets it, what it may do at the other nodes, and the elections that it shows."""

from client import wait_until

BROWSER = {"Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8"}
PROGRAMS = [None, "*/*", "application/json", "text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2"]  # the last: Java
ITEM = "/v1/collections/items/a"


def names(node, after=0):
    """The events that a node tells, without those of the handshake."""
    events = node.get(f"/v1/cluster/events?after={after}").json()["events"]
    return [(e["name"], e["term"], e["peer"]) for e in events if not e["name"].startswith("step_")]


def is_part(expected, events):
    """They are among the events, in that order."""
    rest = iter(events)
    return all(event in rest for event in expected)


def last_number(node):
    return node.get("/v1/cluster/events").json()["events"][-1]["number"]


def test_who_gets_the_page(shared_trio):
    """Goal: browsers get the page and its files from every node, programs the JSON that they always got."""
    shared_trio.wait_formed()
    for node in shared_trio.nodes:
        page = node.request("GET", "/", headers=BROWSER)
        assert (page.status, page.header("content-type")) == (200, "text/html; charset=utf-8")
        policy = dict(part.strip().split(" ", 1) for part in page.header("content-security-policy").split(";"))
        assert set(policy["connect-src"].split()) == {"'self'", *(other.url for other in shared_trio.nodes)}
        assert policy["default-src"] == policy["frame-ancestors"] == "'none'" and policy["script-src"] == "'self'"
        assert b"/page/main.js" in page.body
        assert node.request("GET", "/page/main.js").header("content-type") == "text/javascript; charset=utf-8"
        assert node.request("GET", "/page/style.css").header("content-type") == "text/css; charset=utf-8"
        known = {"If-None-Match": page.header("etag")}
        assert node.request("GET", "/", headers=BROWSER | known).status == 304
        for accept in PROGRAMS:
            assert node.request("GET", "/", headers={"Accept": accept} if accept else None).json()["name"] == "coracle"


def test_the_page_of_one_node_at_another(shared_trio):
    """Goal: what a member has served may write and read at the others, under both names of loopback, and learns
    what became of it. A page of any other port may not."""
    leader, followers = shared_trio.wait_formed()
    for node in (leader, followers[0]):
        for origin in (followers[1].url, f"http://localhost:{followers[1].port}"):
            asked = {
                "Origin": origin,
                "Access-Control-Request-Method": "PUT",
                "Access-Control-Request-Headers": "content-type,if-match,idempotency-key,last-event-id",
            }
            preflight = node.request("OPTIONS", ITEM, headers=asked)
            assert preflight.status == 204 and "PUT" in preflight.header("access-control-allow-methods")
            assert "last-event-id" in preflight.header("access-control-allow-headers").lower()
            for answer in (
                node.request("PUT", ITEM, "{}", {"Origin": origin}),
                node.request("GET", ITEM, headers={"Origin": origin}),
                node.request("GET", "/v1/collections/none/at-all", headers={"Origin": origin}),
            ):
                assert answer.status in (200, 201, 404), answer
                assert answer.header("access-control-allow-origin") == origin
        for origin in (f"http://localhost:{shared_trio.election_port}", "http://evil.example", "null"):
            refused = node.request("PUT", ITEM, "{}", {"Origin": origin})
            assert (refused.status, refused.header("access-control-allow-origin")) == (403, None)


def test_it_shows_an_election(trio):
    """Goal: the nodes that are left tell who voted for whom and who leads, and serve the page meanwhile."""
    leader, followers = trio.wait_formed()
    before = {node.name: last_number(node) for node in followers}
    leader.kill()
    assert followers[0].request("GET", "/", headers=BROWSER).status == 200
    winner = trio.wait_leader(followers)
    (voter,) = (node for node in followers if node is not winner)
    term = winner.view()["term"]
    for node, expected in (
        (winner, [("candidate", term, None), ("got_vote", term, voter.name), ("leading", term, None)]),
        (voter, [("voted", term, winner.name), ("following", term, winner.name)]),
    ):
        wait_until("it tells the election", lambda n=node, e=expected: is_part(e, names(n, before[n.name])))
