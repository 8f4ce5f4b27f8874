"""Goal: a node that is open only because it listens on loopback serves no stranger whom a proxy brings.
Method: requests carry the headers that proxies add. The addresses in them are only text."""

from collections.abc import Callable

from client import wait_until
from cluster import Cluster
from process import run

MakeCluster = Callable[..., Cluster]
ITEM = "/v1/collections/items/oar"
STRANGER = {"X-Forwarded-For": "192.0.2.1"}
UNKNOWN = {"Authorization": "Bearer " + "x" * 40}

OTHER_HOSTS = [
    ("X-Forwarded-For", "192.0.2.1"),
    ("x-forwarded-for", "127.0.0.1, 192.0.2.1"),
    ("X-Forwarded-For", "192.0.2.1:4711,127.0.0.1"),
    ("X-Forwarded-For", "::ffff:192.0.2.1"),
    ("X-Forwarded-For", "::1:5"),
    ("X-Forwarded-For", "unknown"),
    ("X-Forwarded-For", "127.0.0.1" * 50),
    ("X-Real-IP", "2001:db8::1"),
    ("Forwarded", 'proto=https;For="[2001:db8::1]:4711"'),
    ("Forwarded", "for=127.0.0.1, for=192.0.2.1;by=127.0.0.1"),
    ("Forwarded", 'host=", for=192.0.2.1'),
    ("Forwarded", "for=_hidden"),
]
THIS_HOST = [
    ("X-Forwarded-For", "127.0.0.1"),
    ("X-Forwarded-For", "127.0.0.2:4711, ::1"),
    ("X-Forwarded-For", "::ffff:127.0.0.1"),
    ("X-Forwarded-For", ""),
    ("X-Real-IP", "::1"),
    ("Forwarded", 'for="[::1]:4711";by=192.0.2.1, for=127.0.0.1'),
    ("Forwarded", "proto=https"),
    ("Via", "1.1 proxy"),
]


def test_the_headers_of_proxies_name_the_client(make_cluster: MakeCluster) -> None:
    node = make_cluster(1).start().wait_leader()
    assert node.put("oar", "{}").status == 201
    for name, value in THIS_HOST:
        assert node.get(ITEM, headers={name: value}).status == 200, (name, value)
    for name, value in OTHER_HOSTS:
        refusal = node.get(ITEM, headers={name: value})
        assert refusal.code == "token_needed", (name, value)
        assert all(words in refusal.json()["detail"] for words in ("a proxy", "coracle token add", "--open"))
    assert node.get("/readyz", headers=STRANGER).status == 200
    node.wait_logged("WARN .*a proxy passed on from another host.*--open")


def test_every_node_needs_a_token_until_anyone_is_set(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(3).start()
    leader, _ = cluster.wait_formed()
    token = leader.request("POST", "/v1/tokens", '{"name":"shop","may":"write"}').json()["token"]
    shop = STRANGER | {"Authorization": f"Bearer {token}"}
    requests = ("GET", ITEM), ("PUT", ITEM, "{}"), ("POST", "/v1/tokens", '{"name":"x","may":"manage"}')
    secret = cluster.folder / "secret"
    for node in cluster.nodes:
        for headers in (STRANGER, STRANGER | UNKNOWN):
            assert [node.request(*request, headers=headers).status for request in requests] == [401] * 3, node
        assert node.put("oar", "{}", headers=shop).status in (200, 201)
        assert node.get(ITEM, headers=shop).status == 200

    run(leader.folder, "token", "set", "anyone", "--may", "write", "--yes", "--node", leader.address,
        "--secret-file", secret, status=0)  # fmt: skip
    for node in cluster.nodes:
        wait_until("anyone may write", lambda node=node: node.put("oar", "{}", headers=STRANGER).status == 200)


def test_the_option_open_holds_behind_a_proxy(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(3, ["--open"]).start()
    cluster.wait_formed()
    for node in cluster.nodes:
        for headers in (STRANGER, STRANGER | UNKNOWN):
            assert node.put("oar", "{}", headers=headers).status in (200, 201)
            assert node.get(ITEM, headers=headers).status == 200
