"""What a new user sees: the last lines of a node's start, and the health of a node that runs alone."""

import json

import pytest
from certificates import Authority
from client import wait_until
from pages import open_terminal
from process import run

ALONE = "runs alone, which is enough to try Coracle. To survive the loss of a node, start two more"


def last_lines(node, n):
    node.wait_logged("ready: open")
    return [line.split(": ", 1)[1] for line in node.log().splitlines()[-n:]]


def health(node):
    """Returns the verdict of `coracle status`, and the severity of the finding about too few voters."""
    status = json.loads(run(node.folder, "status", "--node", node.address, "--output", "json").stdout)
    findings = node.view()["health"]["findings"]
    return status["verdict"], [one["severity"] for one in findings if one["code"] == "too_few_voters"]


def test_a_lone_node_is_calm_until_more_voters_are_asked_for(make_cluster):
    node = make_cluster(3).nodes[0].start()
    assert last_lines(node, 2) == [f"this node {ALONE}", f"ready: open {node.url}/"]
    assert health(node) == ("healthy", ["info"])
    assert ALONE in run(node.folder, "status", "--node", node.address, status=0).stdout
    run(node.folder, "resize", 3, "--node", node.address)
    assert health(node) == ("attention", ["warning"])


def test_a_node_that_expects_others_warns_and_is_not_ready(make_cluster):
    cluster = make_cluster(2, ["--expect", "2"])
    first = cluster.nodes[0].start()
    first.wait_logged("HTTP open")
    wait_until("the node has founded", lambda: health(first) == ("no writes", ["warning"]))
    assert not first.logged("ready: open")
    cluster.nodes[1].start()
    for node in cluster.nodes:
        node.wait_logged(f"ready: open {node.url}/")
        assert not node.logged(ALONE)


@pytest.mark.elections
def test_a_cluster_that_has_lost_a_voter_warns(make_cluster):
    """Method: members with memory storage are removed when they stop, which leaves no size in the log."""
    cluster = make_cluster(3, ["--storage=memory"]).start()
    leader, (follower, _) = cluster.wait_formed()
    follower.wait_logged("ready: open")
    assert follower.logged("use --temporary instead of --storage=memory")
    follower.stop()
    wait_until("the vacancy is reported", lambda: health(leader) == ("attention", ["warning"]))


@pytest.mark.parametrize(
    ("options", "url"),
    [
        ("--http 0.0.0.0:8001 --advertise 127.0.0.1", "http://127.0.0.1:8001/"),
        ("--http 0.0.0.0:8001 --advertise db.test:9000 --tls-cert {} --tls-key {}", "https://db.test:9000/"),
        ("--tls-cert {} --tls-key {}", "http://127.0.0.1:8001/"),
    ],
)
def test_the_last_line_has_the_address_for_clients(tmp_path, options, url):
    """Goal: the line names no wildcard, and follows the warning that requests need a token."""
    files = Authority(tmp_path).certify("db.test") if "tls" in options else ()
    with open_terminal(tmp_path / "here") as here:
        here.run(f"coracle serve {options.format(*files)} 2>log &")
        here.run("until grep -qs 'ready: open' log; do sleep 0.02; done")
        here.run("curl -s http://127.0.0.1:8001/readyz")
        lines = (tmp_path / "here/log").read_text().splitlines()
    assert f": ready: open {url}" in lines[-1]
    assert any("requests need a token" in line for line in lines) == ("0.0.0.0" in options)
