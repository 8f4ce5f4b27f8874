"""`coracle serve --standby` with real processes: what operators type and see. The unit test test_node_standby and the
simulator have the faults."""

import json

import pytest
from client import wait_until
from peers import PeerCluster
from process import kill_together, run


def add_standby(cluster):
    """On one host, or with the voters' own --peers."""
    if isinstance(cluster, PeerCluster):
        standby = cluster.new_peer("s", "127.0.0.1")
        standby.peers = cluster.lowest.peers
    else:
        standby = cluster.new_node("s")
    standby.options.append("--standby")
    cluster.nodes.append(standby)
    return standby


def shown(node, name="s"):
    return next((member for member in node.view()["members"] if member["name"] == name), {})


def wait_copied(leader, standby):
    commit = leader.view()["commit"]
    wait_until("the standby has all", lambda: shown(standby) and standby.view()["applied"] >= commit)
    wait_until("the leader knows that", lambda: shown(leader).get("lag_ms") == 0 and shown(leader)["up"])


def command(cluster, node, *arguments, status=0):
    secret = cluster.folder / "secret"
    return run(cluster.folder, *arguments, "--node", node.address, "--secret-file", secret, status=status)


def test_it_is_shown_with_its_lag_and_never_gets_a_vote(trio):
    leader, (follower, _) = trio.wait_formed()
    standby = add_standby(trio).start()
    wait_copied(leader, standby)
    assert (shown(follower)["role"], shown(follower)["standby"], shown(follower)["lag_ms"]) == ("learner", True, None)
    standby.wait_ready()
    page = command(trio, standby, "status").stdout
    assert page.startswith("healthy") and "\nStandby s: 0.0s behind\n" in page and "has no vote" not in page, page
    assert "s is a standby: only a voter can lead" in command(trio, leader, "lead", "s", status=1).stderr
    assert "never leads" in leader.request("POST", "/v1/cluster/leader", '{"name":"s"}').json()["detail"]
    assert b'coracle_standby_lag_seconds{peer="s"} ' in standby.get("/metrics").body

    removal = command(trio, leader, "remove", follower.name, "--yes", "--wait-ms", 0).stdout
    assert "start 1 more node, so that the cluster can have 3 voters\n" in removal, removal
    assert follower.stop() == 0 and standby.stop() == 0
    assert leader.put("late", "{}").status == 201
    wait_until("the lag grows", lambda: shown(leader)["lag_ms"] > 0)
    assert b'coracle_standby_lag_seconds{peer="s"} 0\n' not in leader.get("/metrics").body
    nodes = json.loads(command(trio, leader, "status", "--output", "json").stdout)["nodes"]
    assert [(node["role"], node["lag_ms"] > 0) for node in nodes if node["name"] == "s"] == [("standby", True)]
    findings = {finding["code"]: finding for finding in leader.view()["health"]["findings"]}
    assert set(findings) == {"standby_behind", "too_few_voters"}
    assert "Start 1 more node" in findings["too_few_voters"]["text"]


def test_recover_makes_it_the_cluster(make_cluster, tmp_path):
    cluster = make_cluster.adopt(PeerCluster(tmp_path / "sites", ["127.0.0.2"] * 3))
    voters = list(cluster.nodes)
    standby = add_standby(cluster).start()  # it has the lowest address
    cluster.start_together(voters)
    leader = cluster.wait_leader(voters)
    wait_until("a write", lambda: leader.put("kept", '{"n":1}').status < 300)
    wait_copied(leader, standby)
    assert standby.view()["size"] == 3 and cluster.founders() == ["a"]
    serve = dict(zip(standby.arguments()[2::2], standby.arguments()[3::2]))
    places = [f"{name}={serve[name]}" for name in ("--election", "--peers", "--http", "--data-dir", "--secret-file")]
    assert "3 addresses, and this node is a standby" in run(tmp_path, "doctor", *places, CORACLE_STANDBY="1").stdout
    kill_together(voters)
    assert standby.get("/v1/collections/items/kept?consistency=stale").status == 200
    assert standby.stop() == 0

    standby.options.remove("--standby")
    standby.peers = [standby.election]
    assert standby.start_to_fail() == 1 and standby.logged("belongs to a standby: start it with --standby")
    said = run(tmp_path, "recover", standby.data_dir, "--yes", status=0).stdout
    assert ", standby, this node" in said and "without --standby" in said, said

    standby.options.append("--standby")
    assert standby.start_to_fail() == 1 and standby.logged("no standby: start it without --standby")
    assert not standby.logged("became the leader")
    standby.options.remove("--standby")
    standby.start().wait_ready()
    assert standby.get("/v1/collections/items/kept").json()["n"] == 1
    assert standby.put("new", "{}").status == 201
    assert "standby" not in shown(standby)


@pytest.mark.parametrize(
    "options, fault",
    [
        (["--storage", "memory"], "cannot have --storage=memory"),
        (["--election", "[::1]:7000", "--peers", "127.0.0.1:7001"], "--election cannot reach the addresses of --peers"),
    ],
)
def test_options_that_contradict_it(tmp_path, options, fault):
    assert fault in run(tmp_path, "serve", "--standby", *options, status=2).stderr


def test_a_forgotten_option_is_named(tmp_path):
    """The voters' --peers must not list a standby, so the remedy cannot only be to add it there."""
    options = ["--election", "127.0.0.1:7004", "--peers", "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003"]
    assert "pass --standby" in run(tmp_path, "serve", *options, status=2).stderr
