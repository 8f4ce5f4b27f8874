"""Nodes with an election address each (--peers), as on several hosts: who founds and when, who joins, what
keeps them from it and where that is said, and from when on writes are taken."""

import itertools
import time

import kernel
import pytest
from client import request, wait_until
from documents import put_until_accepted, wait_same
from peers import PeerCluster
from process import free_port, holding, run

HOSTS = {
    "three": ["127.0.0.1"] * 3,
    "five": ["127.0.0.1"] * 5,
    "hosts": ["127.0.0.1", "127.0.0.2", "127.0.0.3"],
    "ipv6": ["::1"] * 3,
}
QUIET_S = 1.5  # two election timeouts and more: what has not happened by then does not happen


@pytest.fixture
def make_peers(make_cluster, tmp_path):
    """make_peers(hosts, options) is a PeerCluster whose nodes are not started yet."""
    numbers = itertools.count()

    def make(hosts="three", options=()):
        return make_cluster.adopt(PeerCluster(tmp_path / f"peers{next(numbers)}", HOSTS[hosts], options))

    return make


def reason(node):
    """Why it is not ready; None: it is, or it does not answer yet."""
    answer = node.get("/readyz", timeout_s=2)
    return answer.json()["detail"] if answer.status == 503 else None


# ---- Founding


@pytest.mark.parametrize("hosts", HOSTS)
def test_started_at_the_same_instant(make_peers, hosts):
    """Goal: the lowest founds, and all are voters of its cluster: on one host, on several, with IPv6. Each has
    one UDP socket only."""
    cluster = make_peers(hosts)
    cluster.start_together()
    leader, _ = cluster.wait_formed()
    assert cluster.founders() == ["a"]
    wait_until("it takes a write", lambda: leader.put("one", "{}").status == 201)
    assert list(wait_same(cluster.nodes)) == [("items", "one")]
    if hosts != "ipv6":
        for node in cluster.nodes:
            assert kernel.udp_ports_of(node.pid) == [node.election_port]


@pytest.mark.elections
@pytest.mark.parametrize("order", ["abc", "cba"])
def test_one_after_the_other(make_peers, order):
    """Goal: nobody founds before all are there, whichever is the last; until then each says whom it waits for.
    """
    cluster = make_peers()
    by_name = {n.name: n for n in cluster.nodes}
    nodes = [by_name[name] for name in order]
    for node in nodes[:2]:
        node.start()
    for node in nodes[:2]:
        wait_until(f"{node} says why", lambda node=node: nodes[2].election in reason(node))
    assert cluster.founders() == []
    nodes[2].start()
    cluster.wait_formed()
    assert cluster.founders() == ["a"]


# ---- Lists that differ


def test_a_list_that_names_only_a_follower(make_peers):
    """Goal: a node joins by any member that it knows."""
    cluster = make_peers().start()
    leader, followers = cluster.wait_formed()
    wait_until("it takes a write", lambda: leader.put("one", "{}").status == 201)
    node = cluster.new_peer("d", "127.0.0.2")
    node.peers = [node.election, followers[0].election]
    cluster.nodes.append(node)
    node.start()
    assert list(wait_same(cluster.nodes)) == [("items", "one")]


@pytest.mark.elections
def test_a_node_without_a_list(make_peers):
    """Goal: one that was started without --peers is no peer, and is named."""
    cluster = make_peers()
    a, b, c = cluster.nodes
    a.start()
    b.start()
    single = cluster.new_node("c", port=c.port, folder=c.folder)
    single.election_port = c.election_port
    cluster.nodes[2] = single
    # Alone at its address it founds a cluster of its own; the peers see that, and found none.
    single.start()
    a.wait_logged("existing cluster|until the new cluster|joining cluster")
    time.sleep(QUIET_S)
    assert cluster.founders() == ["c"]


# ---- Comings and goings


@pytest.mark.elections
@pytest.mark.parametrize("who, hosts", [("leader", "three"), ("follower", "hosts"), ("leader", "ipv6")])
def test_a_wiped_node_comes_back(make_peers, who, hosts, storage):
    """Goal: the rest go on, and the one that has lost everything joins them again at its old address, the
    lowest too, which founds nothing beside them; nothing acknowledged is lost."""
    cluster = make_peers(hosts, storage).start()
    leader, followers = cluster.wait_formed()
    wait_until("it takes a write", lambda: leader.put("before", "{}").status == 201)
    victim = leader if who == "leader" else followers[0]
    victim.kill()
    rest = [n for n in cluster.nodes if n is not victim]
    put_until_accepted(rest, "meanwhile", "{}")
    victim.wipe()
    victim.start()
    cluster.wait_formed()
    assert sorted(wait_same(cluster.nodes)) == [("items", "before"), ("items", "meanwhile")]
    assert cluster.founders() == ["a"]


@pytest.mark.elections
def test_leaders_fall_and_follow(make_peers, measured):
    """Goal: without a port to be won a fallen leader is replaced within a heartbeat or two; a stopped one
    follows when it goes on."""
    cluster = make_peers("five").start()
    leader, followers = cluster.wait_formed()
    for number in range(3):
        leader.kill()
        killed = time.monotonic()
        rest = [n for n in cluster.nodes if n is not leader]
        put_until_accepted(rest, f"fallen {number}", "{}")
        measured(f"--peers, kill -9 of the leader to a write taken: {time.monotonic() - killed:.3f} s")
        leader.start()
        leader, followers = cluster.wait_formed()
    leader.pause()
    put_until_accepted(followers, "paused", "{}")
    leader.resume()
    cluster.wait_formed()
    assert cluster.founders() == ["a"]


# ---- Expecting voters


@pytest.mark.elections
def test_writes_wait_for_the_voters_that_are_expected(make_peers):
    """Goal: with --expect 4 a cluster of three reads and does not write, and says why; a fourth node, which has
    a longer list, makes it write; and when one is gone again, and no member any more, it goes on."""
    cluster = make_peers(options=["--expect", "4", "--storage=memory"]).start()
    leader = cluster.wait_leader()
    wait_until("three are here", lambda: "3 of the 4 initial" in leader.put("early", "{}").json()["detail"])
    answer = leader.put("early", "{}")
    assert (answer.status, answer.code) == (503, "writes_stopped")
    leader.wait_ready()
    fourth = cluster.new_peer("d", "127.0.0.1")
    fourth.peers = [*leader.peers, fourth.election]
    cluster.nodes.append(fourth)
    fourth.start()
    leader, followers = cluster.wait_formed()
    leader.wait_logged("4 voters have joined .4 expected.")
    assert leader.put("late", "{}").status == 201
    followers[0].kill()
    wait_until("it is removed", lambda: len(leader.view()["members"]) == 3)
    assert leader.put("later", "{}").status == 201
    leader.kill()
    put_until_accepted([n for n in cluster.running], "another leader", "{}")


@pytest.mark.elections
def test_founders_that_get_their_peers_later(make_peers):
    """Goal: the package starts a node on each host, and each founds a cluster. Restarted with --peers, none of them
    takes a write before the three have met: it would keep that node from ever joining the others."""
    cluster = make_peers("hosts")
    everybody = cluster.lowest.peers
    for node in cluster.nodes:
        node.peers = [node.election]
        cluster.wait_leader([node.start()])
        assert node.stop() == 0
        node.peers = everybody
    for node in cluster.nodes:
        cluster.wait_leader([node.start()])
        answer = node.put("early", "{}")
        assert answer.code == "writes_stopped" and "1 of the 3 initial" in answer.json()["detail"], answer
        assert node.stop() == 0
    cluster.start().wait_formed()
    put_until_accepted(cluster.nodes, "late", "{}")
    assert list(wait_same(cluster.nodes)) == [("items", "late")]


def test_an_empty_node_that_is_resized_goes_on_writing(make_cluster):
    """Goal: only --expect and --peers make a founder wait; a size that a person sets does not."""
    node = make_cluster(1).start().wait_leader()
    assert node.request("PUT", "/v1/cluster/size", '{"size": 3}').status == 200
    assert node.put("alone", "{}").status == 201


def test_expecting_on_one_host(make_cluster):
    """Goal: the same option without --peers: the first of three waits for the others."""
    cluster = make_cluster(3, options=["--expect", "3"])
    first, *others = cluster.nodes
    first.start()
    first.wait_logged("created the new cluster")
    assert wait_until("it refuses", lambda: first.put("early", "{}").code) == "writes_stopped"
    for node in others:
        node.start()
    leader, _ = cluster.wait_formed()
    wait_until("it writes", lambda: leader.put("late", "{}").status == 201)


# ---- Addresses


def test_a_taken_election_address(make_peers):
    """Goal: with --peers it is this node's alone, so who does not get it says so and ends with 1."""
    cluster = make_peers()
    node = cluster.lowest
    with holding(node.election_port):
        result = run(node.folder, *node.arguments()[1:])
    assert result.returncode == 1 and result.stdout == ""
    (line,) = [line for line in result.stderr.splitlines() if line.startswith("coracle serve: ")]
    assert f"{node.election} (udp) is taken by another process" in line


def test_an_election_address_of_another_host(make_peers, make_cluster):
    """Goal: the error names the address, and without --peers what is missing (192.0.2.0/24 is nobody's)."""
    cluster = make_peers()
    node = cluster.lowest
    for peers in ([], ["--peers", "192.0.2.1:9,192.0.2.2:9"]):
        command = [
            "serve", "--election", "192.0.2.1:9", *peers, "--http", f"0.0.0.0:{node.port}",
            "--advertise", "192.0.2.1", "--data-dir", str(node.data_dir), *cluster.options,
        ]  # fmt: skip
        result = run(node.folder, *command)
        assert result.returncode == 1
        assert "192.0.2.1:9 is not an address of this host" in result.stderr
        assert ("nodes on several hosts need --peers" in result.stderr) == (peers == [])


@pytest.mark.parametrize("wildcard, hosts", [("0.0.0.0", ["127.0.0.1"]), ("[::]", ["127.0.0.1", "::1"])])
def test_a_wildcard_and_what_is_advertised(make_peers, wildcard, hosts):
    """Goal: nodes that listen everywhere are known by the address they advertise: to each other, and to
    clients who are sent to the leader. [::] is IPv4's wildcard too."""
    cluster = make_peers("hosts")
    for node in cluster.nodes:
        node.port = free_port()
        node.http = f"{wildcard}:{node.port}"
        node.options = [*node.options, "--advertise", node.host]
    last = cluster.nodes[-1]
    last.options[-1] = f"{last.host}:{last.port}"  # with its port, too
    cluster.start()
    leader, followers = cluster.wait_formed()
    for host in hosts:
        assert request(leader.port, "GET", "/livez", host=host).status == 200
    answer = followers[0].put("one", "{}")
    assert answer.status == 307 and answer.header("location").startswith(leader.url)
    wait_until("it takes a write", lambda: leader.put("one", "{}").status == 201)
    wait_same(cluster.nodes)
