"""Clusters mixed with 0.2.0. It is run as old_nodes.py is, with that program."""

import json

import pytest
from client import wait_until
from documents import wait_same
from old_nodes import OLD_BINARY, compare_states, of_old_nodes, restart_as
from process import BINARY, run
from recovery.test_forget import erase_address, forget, grep, write_address
from members.test_standby import add_standby, wait_copied

CLAIM = "/v1/collections/jobs?state:eq=ready&limit=1"
SELL = '[{"op": "increment", "path": "/left", "value": -1, "min": 0}]'
EITHER = pytest.mark.parametrize("founder, other", [(OLD_BINARY, BINARY), (BINARY, OLD_BINARY)], ids=["old", "new"])
# Outlasts a pause of the machine. The harness's timeout would be slow: replacing a node takes one election timeout.
PATIENT = ["--election-timeout-ms", "3000"]


def start_mixed(make_cluster, founder, other, options=()):
    """The founder's version forms the cluster, with an old c that keeps the cluster's version low. Then the other
    version replaces c, and joins without any data."""
    cluster = make_cluster(3, ["--follower-writes", "forward", "--compact-bytes", "20000", *options])
    for node, binary in zip(cluster.nodes, (founder, founder, OLD_BINARY)):
        node.binary = binary
    cluster.wait_leader([cluster.nodes[0].start()])
    for node in cluster.nodes[1:]:
        node.start()
    cluster.wait_formed()
    assert cluster.wait_leader().request("PUT", "/v1/collections/users/indexes/mail?unique=true").status == 201
    joiner = cluster.nodes[2]
    assert joiner.stop() == 0
    joiner.wipe()
    joiner.binary = other
    joiner.start()
    cluster.wait_formed()
    return cluster


def patch_once(node, path, body, key):
    """Sends the patch again while the cluster cannot answer it."""
    request = "PATCH", path, body, {"Idempotency-Key": key}
    return wait_until(f"{key} is answered", lambda: (answer := node.request(*request)).status < 500 and answer)


def use(cluster, step, claims):
    """Uses a unique index, claims and a rejected patch through each node, and repeats all earlier claims."""
    for node in cluster.nodes:
        name = f"a-long-name-of-step-{step}-at-{node.name}"
        for key, first in claims.items():
            again = patch_once(node, CLAIM, '{"state":"running"}', key)
            assert (again.status, again.body, again.header("idempotency-replayed")) == (200, first.body, "true"), again
        assert node.put(name, '{"state":"ready"}', "jobs").status == 201
        claims[name] = patch_once(node, CLAIM, '{"state":"running"}', name)
        assert claims[name].json()["documents"] == [{"id": name, "state": "running"}]

        mail = json.dumps({"mail": name})
        assert [node.put(user, mail, "users").status for user in (name, "second")] == [201, 409]
        assert node.put(name, '{"left":0}', "stock").status == 201
        for _ in range(2):
            assert patch_once(node, f"/v1/collections/stock/{name}", SELL, f"sell-{name}").status == 422
        if node.binary != OLD_BINARY:
            reads = json.dumps({"reads": [{"path": f"stock/{name}", "expand": "id:users"}]})
            found = wait_until("it reads", lambda: (a := node.request("POST", "/v1/reads", reads)).status < 500 and a)
            assert found.json()["results"][0]["expanded"] == {"id": {"id": name, "mail": name}}
    compare_states(cluster.wait_leader())
    wait_same(cluster.nodes)
    assert [node.view()["protocol_version"] for node in cluster.nodes] == [10] * 3


@EITHER
def test_each_version_leads_and_all_go_back(make_cluster, founder, other):
    """Goal: whichever version has founded the cluster, the other one joins and leads it. Keys hold across versions,
    all nodes have the same state, and the cluster's version stays 10. So at the end old nodes alone can run it."""
    cluster, claims = start_mixed(make_cluster, founder, other), {}
    for step, node in enumerate((cluster.nodes[0], cluster.nodes[2], cluster.nodes[0])):
        cluster.make_leader(node)
        use(cluster, step, claims)
    for node in cluster.nodes:
        if node.binary != OLD_BINARY:
            restart_as(cluster, node, OLD_BINARY)
    use(cluster, "back", claims)


@EITHER
def test_both_versions_forget(make_cluster, founder, other):
    """Goal: a forget erases the data on nodes of both versions, and they keep the same state."""
    cluster = start_mixed(make_cluster, founder, other)
    leader = cluster.nodes[0]
    cluster.make_leader(leader)
    write_address(leader)
    erase_address(leader)
    forget(leader, "--yes")
    compare_states(leader)
    wait_same(cluster.nodes)
    assert [grep(node) for node in cluster.nodes] == [[], [], []]
    assert leader.view()["protocol_version"] == 10


def test_a_standby_is_refused_until_all_are_upgraded(make_cluster):
    cluster = make_cluster(3)
    a, b, old = voters = list(cluster.nodes)
    old.binary = OLD_BINARY
    cluster.start().wait_formed()
    cluster.make_leader(old)
    standby = add_standby(cluster).start()
    standby.wait_logged("refuses this node: cluster_too_old: c ignores a standby's request")
    assert len(old.view()["members"]) == 3

    wait_until("a leads", lambda: old.request("POST", "/v1/cluster/leader", '{"name":"a"}').status == 200)
    standby.wait_logged(r"refuses this node: cluster_too_old: .* c \(older version\)")
    a.wait_logged("refusing s: cluster_too_old")
    assert (len(a.view()["members"]), a.view()["protocol_version"]) == (3, 10)

    assert old.stop() == 0
    old.binary = BINARY
    old.start()
    wait_copied(cluster.wait_leader(voters), standby)
    wait_until("the version is raised", lambda: b.view()["protocol_version"] == 11)


def test_a_filter_as_json_is_too_new_for_an_old_node(make_cluster, tmp_path):
    node = of_old_nodes(make_cluster(1)).start().wait_leader()
    assert node.request("PUT", "/v1/collections/items/oar", '{"n":1}').status == 201
    for command in ("list", "count", "export", "watch"):
        done = run(tmp_path, command, "items", '{"n":2}', "--node", node.address, status=1)
        assert done.stdout == "" and "runs a version that is too old" in done.stderr, done
