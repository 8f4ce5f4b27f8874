"""Commands that speak TLS with a node: what they do there, what they do not send to others, and that a user learns what
to do where TLS fails (the reasons are in test/unit/tools/client/test_https.c)."""

import json

import pytest
from certificates import Authority
from client import LOOPBACK
from fake_node import VIEW, check, member, ok, problem
from process import run

RESIZE = "/v1/cluster/size"


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture
def a(authority, fake_node):
    """A node with a certificate, that leads."""
    node = fake_node("a", authority.certify(LOOPBACK))
    node.replies["GET", VIEW] = ok(node.view([node.member()], size=1))
    return node


@pytest.mark.limit_s(60)
def test_a_closed_node(make_cluster, authority, tmp_path):
    """With the cluster's secret, and with a token: documents go both ways, and what is told fits the next command."""
    cluster = make_cluster(1, authority.options(LOOPBACK)).start()
    node, _ = cluster.wait_formed()
    secret = {"CORACLE_SECRET_FILE": str(cluster.folder / "secret")}
    way = {"CORACLE_NODE": f"https://{node.address}", "CORACLE_CA": authority.file}
    lines = "".join(json.dumps({"id": str(i), "text": "x" * 1000}) + "\n" for i in range(2000))
    (tmp_path / "items.ndjson").write_text(lines)

    token = run(tmp_path, "token", "add", "shop", "--may", "write", "--yes", **way, **secret).stdout.strip()
    closed = run(tmp_path, "token", "set", "anyone", "--may", "nothing", "--yes", **way, **secret)
    assert closed.returncode == 0, closed
    done = run(tmp_path, "import", "--yes", str(tmp_path / "items.ndjson"), CORACLE_TOKEN=token, **way)
    assert done.returncode == 0, done
    done = run(tmp_path, "backup", str(tmp_path / "backup"), **way, **secret)
    assert done.returncode == 0 and done.stdout.startswith("2,000 documents"), done
    done = run(tmp_path, "restore", "--yes", "--existing=replace", str(tmp_path / "backup"), **way, **secret)
    assert done.stdout.startswith("2,000 documents are restored"), done
    (told,) = json.loads(run(tmp_path, "status", "--output", "json", **way, **secret).stdout)["nodes"]
    assert (told["http"], told["reached"]) in [(node.address, True), (way["CORACLE_NODE"], True)]
    check(run(tmp_path, "members", "--node", f"https://{node.address}"), 1, "", (
        f"coracle members: the certificate of https://{node.address} is signed by a CA that this host does not trust "
        "(unable to get local issuer certificate): give the CA's certificate with --ca FILE, or save it as "
        "/etc/coracle/authority.pem\n"
    ))  # fmt: skip


def test_what_is_sent_by_tls_stays_there(a, authority, tmp_path, fake_node):
    """A node may send a request on to one without TLS. It goes there if that is on this host."""
    way = ["--node", a.url, "--ca", authority.file]
    a.replies["PUT", RESIZE] = 307, "", {"Location": f"http://db2.example:8001{RESIZE}"}
    check(run(tmp_path, "resize", "1", *way), 1, "", (
        f"coracle resize: {a.url} redirected the request to db2.example:8001, which does not use TLS, so the redirect "
        "was not followed. Give the second node a TLS certificate too, "
        "or connect to that node directly with --node db2.example:8001\n"
    ))  # fmt: skip
    b = fake_node("b")
    a.replies["PUT", RESIZE] = 307, "", {"Location": f"{b.url}{RESIZE}"}
    b.replies["PUT", RESIZE] = ok(b.view([b.member()], size=1))
    assert run(tmp_path, "resize", "1", *way).returncode == 0
    assert b.asked == [f'PUT {RESIZE} {{"size":1}}']

    a.replies["GET", VIEW] = ok(a.view([a.member(), member("b")], size=2, writes_taken=True))
    a.replies["GET", "/readyz"] = ok({"status": "ok"})
    done = run(tmp_path, "status", *way)
    assert "\nNode b cannot be reached from here: the node was not contacted, because it has no TLS" in done.stdout


def test_a_token_is_not_shown_for_nothing(tmp_path, fake_node):
    """Goal: a token does not cross the network in the clear where it is refused for that. Method: 0.0.0.0 leads to this
    host, and is no loopback address."""
    node = fake_node("a")
    address = node.address.replace(LOOPBACK, "0.0.0.0")
    for path in ("/openapi.json", VIEW):
        node.replies["GET", path] = node.replies["HEAD", path] = problem(403, "https_required", "Send it to https://…")
    for environment in ({}, {"CORACLE_TOKEN": "abc"}):
        for command in ("members", "status"):  # They try TLS next, which this node lacks.
            done = run(tmp_path, command, "--node", address, status=1, **environment)
            assert done.stderr.startswith(f"coracle {command}: {address} does not use TLS")
    assert "Bearer abc" not in node.credentials
    node.replies["GET", VIEW] = problem(403, "https_required", "A proxy passed this on unencrypted.")
    done = run(tmp_path, "members", "--node", node.address)
    check(done, 1, "", "coracle members: A proxy passed this on unencrypted.\n")
    node.replies["HEAD", "/openapi.json"] = ok("")
    node.replies["GET", VIEW] = ok(node.view([node.member()], size=1))
    assert run(tmp_path, "members", "--node", address, CORACLE_TOKEN="abc").returncode == 0
    assert node.credentials[-2:] == [None, "Bearer abc"]
