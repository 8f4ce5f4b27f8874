"""Clusters across hosts: five nodes with --peers, each in a network namespace of its own. They found
themselves, lose two, live through partitions that nftables makes, and keep their leader while a third of
the datagrams is lost."""

import random
import re
import socket
import time
import types

import hosts
import pytest
from client import document_path, wait_until
from documents import Writer, put_until_accepted, wait_same
from history import Clients, History
from named_hosts import NamedCluster

pytestmark = [pytest.mark.elections, pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))]

ELECTION_TIMEOUT_S = 0.5  # the default
TROUBLES = 8
SEED = 1


@pytest.fixture(scope="module")
def network():
    with hosts.Network(5) as network:
        yield network


@pytest.fixture
def five(network, make_cluster, tmp_path):
    """Five nodes on five hosts that have formed a cluster."""
    network.heal()
    cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "hosts", network)).start()
    cluster.wait_formed()
    yield cluster
    network.heal()


def test_they_found_one_cluster_and_survive_the_loss_of_two(five):
    """Goal: with the leader and a follower killed at once, three of five go on, nothing acknowledged is
    lost, and the two come back. Each says that its cluster is open."""
    for node in five.nodes:
        node.wait_logged(f"WARN .*anyone who can reach port {node.port} may read and write everything")
    with Writer(five.nodes) as writer:
        writer.wait_more(100)
        leader, followers = five.wait_formed()
        leader.kill()
        followers[0].kill()
        writer.wait_more(100)
        leader.start()
        followers[0].start()
        five.wait_formed()
        writer.wait_more(100)
    writer.check_kept(wait_same(five.nodes))
    five.check_one_leader_per_term()


def test_a_minority_with_the_leader_is_cut_off(five, network):
    """Goal: the majority elects another leader and goes on; the old one stops taking writes and reads; after
    the healing all five are one cluster again and nothing acknowledged is missing."""
    leader, followers = five.wait_formed()
    minority = [leader, followers[0]]
    majority = followers[1:]
    with Writer(majority) as writer:
        writer.wait_more(50)
        known = document_path("written", min(writer.acknowledged))
        network.partition([n.place for n in minority], [n.place for n in majority])
        writer.wait_more(50)
        assert leader.request("PUT", "/v1/collections/items/lost?wait_ms=300", "{}").status in (503, 504)
        assert leader.get(f"{known}?wait_ms=300").status in (503, 504)
        assert leader.get(f"{known}?consistency=stale").status == 200
        assert sum(n.place.dropped() for n in five.nodes) > 0
        network.heal()
        five.wait_formed()
        writer.wait_more(50)
    found = wait_same(five.nodes)
    writer.check_kept(found)
    five.check_one_leader_per_term()


@pytest.mark.parametrize("protocol", ["udp", "tcp"])
@pytest.mark.long
def test_one_protocol_is_cut_and_healed(five, network, protocol):
    """Goal: a leader that a majority hears over one protocol only is replaced or goes on, but writes are
    accepted again in the end, and nothing acknowledged is lost."""
    leader, followers = five.wait_formed()
    with Writer(five.nodes) as writer:
        writer.wait_more(50)
        network.partition([leader.place], [n.place for n in followers], protocols=(protocol,))
        time.sleep(6 * ELECTION_TIMEOUT_S)
        network.heal()
        five.wait_formed()
        writer.wait_more(50)
    writer.check_kept(wait_same(five.nodes))
    five.check_one_leader_per_term()


@pytest.mark.long
def test_a_host_loses_its_power(five, network, measured):
    """Goal: a follower that vanished without a word is taken in when it is back, also empty, though nothing is
    written and TCP notices nothing."""
    leader, followers = five.wait_formed()
    put_until_accepted([leader], "x", "{}")
    for what in ("its power", "its power and its disk"):
        node = followers.pop()
        network.cut_off(node.place)
        node.kill()
        if "disk" in what:
            node.wipe()
        time.sleep(3 * ELECTION_TIMEOUT_S)
        network.heal()
        began = time.monotonic()
        node.start()
        wait_until(f"{node} answers reads", lambda: node.get(document_path("items", "x"), timeout_s=1).status == 200)
        measured(f"a host lost {what}: it answers reads {time.monotonic() - began:.2f} s after its return")
    five.wait_formed()
    assert leader.logged(r"lost follower \w+: the node stopped responding")


@pytest.mark.long
def test_a_third_of_the_datagrams_is_lost(five, network, measured):
    """Goal: with 30 % loss of datagrams in every direction writes go on. (That nobody is elected for it, the unit
    tests of node/ show, which have a clock of their own.)"""
    for host in network.hosts:
        host.lose(30)
    with Writer(five.nodes) as writer:
        wait_until("datagrams are lost", lambda: sum(host.dropped() for host in network.hosts) > 100)
        writer.wait_more(10)
    lost = sum(host.dropped() for host in network.hosts)
    measured(f"30 % loss: {lost} datagrams dropped, {len(writer.acknowledged)} writes acknowledged")
    network.heal()
    put_until_accepted(five.nodes, "after", "{}")
    writer.check_kept(wait_same(five.nodes))


def cut_a_minority(five, network, dice):
    """Two of five, the leader among them or not; one protocol or both, one way or both ways."""
    hosts_in_disorder = dice.sample(network.hosts, len(network.hosts))
    few, many = hosts_in_disorder[:2], hosts_in_disorder[2:]
    protocols = dice.choice((("",), ("udp",), ("tcp",)))
    if dice.random() < 0.7:
        network.partition(few, many, protocols=protocols)
    else:
        for host in few:
            host.cut(many, protocols)
    time.sleep(dice.uniform(0.2, 4 * ELECTION_TIMEOUT_S))
    network.heal()


def kill_and_restart(five, network, dice):
    victim = dice.choice(five.nodes)
    victim.kill()
    time.sleep(dice.uniform(0, 2 * ELECTION_TIMEOUT_S))
    victim.start()


@pytest.mark.long
def test_what_clients_see_is_linearizable(five, network, tmp_path, measured):
    """Goal: every answer given during partitions and kills fits one order of all requests. Method: clients read
    and write through all nodes and record it; the checker looks for the order."""
    dice = random.Random(SEED)
    history = History(tmp_path / "history.jsonl")
    with Clients(history, five.nodes, 6, seed=SEED) as clients:
        for _ in range(TROUBLES):
            clients.wait_more()
            dice.choice((cut_a_minority, cut_a_minority, kill_and_restart))(five, network, dice)
            five.wait_formed()
        clients.wait_more()
    measured(f"history across hosts: {history.check()}; {history.outcomes}")
    wait_same(five.nodes)
    five.check_one_leader_per_term()


def test_a_leader_that_nobody_reaches_hands_over(network, make_cluster, tmp_path):
    """Goal: it leads by the connections that it made itself, until its followers have told it that they do not get in
    at its port."""
    network.heal()
    fast = ["--heartbeat-ms", "20", "--election-timeout-ms", "200"]
    cluster = make_cluster.adopt(hosts.HostCluster(tmp_path / "hosts", network, fast)).start()
    leader, (next_one, *_) = cluster.wait_formed()
    next_one.place.close_ports(hosts.HTTP_PORT)
    told = leader.request("POST", "/v1/cluster/leader", '{"name":"%s"}' % next_one.name)
    assert told.status == 200, told
    next_one.wait_logged("transferring leadership to .: most voters cannot reach this node's HTTP port")
    assert cluster.wait_leader([n for n in cluster.nodes if n is not next_one]).put("taken", "{}").status == 201
    network.heal()


@pytest.mark.long
def test_large_packets_are_lost(five, network):
    """Goal: who reads the log learns that, and how to find out; and not once a second. Nobody is said to have
    crashed."""
    leader, (follower, *_) = five.wait_formed()
    follower.place.lose_above(1400)
    assert leader.put("large", '{"pad":"%s"}' % ("x" * 200_000)).status == 201
    follower.wait_logged(f"replication from {leader.name} is stalled, .*'ping -c 3 -M do -s 1472 {leader.host}'")
    time.sleep(6 * ELECTION_TIMEOUT_S)  # the next streams stand still too
    assert len(re.findall("is stalled, although UDP messages arrive", follower.log())) == 1
    assert len(re.findall(f"{follower.name} is back after", leader.log())) <= 1
    assert not leader.logged("crashed")
    follower.place.lose_above(None)
    wait_same(five.nodes)


@pytest.fixture
def named(network, make_cluster, tmp_path):
    network.heal()
    three = types.SimpleNamespace(hosts=network.hosts[:3], prefix=network.prefix)
    return make_cluster.adopt(NamedCluster(tmp_path / "named", three))


def test_names_where_ipv6_sockets_take_no_ipv4(named):
    """Goal: nodes that know each other by name meet whatever the system's default for sockets is."""
    for node in named.nodes:
        node.place.run("sysctl", "-qw", "net.ipv6.bindv6only=1")
    try:
        named.start().wait_formed()
    finally:
        for node in named.nodes:
            node.place.run("sysctl", "-qw", "net.ipv6.bindv6only=0")


def test_a_start_fails_while_a_name_is_looked_up(named):
    """Goal: it says why, though the look-up cannot be ended. Method: the test is the name server, which never answers;
    there is no room for the node's first files."""
    node = named.nodes[0]
    server = f"{named.network.prefix}.254"
    node.hosts_file.write_text("127.0.0.1 localhost\n")
    (node.folder / "resolv.conf").write_text(f"nameserver {server}\noptions timeout:30 attempts:5\n")
    node.data_dir.mkdir()
    small = 'mount -t tmpfs -o size=8k none "$0" && exec "$@"'
    node.wrapper = ["unshare", "--mount", "sh", "-c", small, str(node.data_dir)]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
        silent.bind((server, 53))
        assert node.start_to_fail() == 1
    assert "No space left on device" in node.log().splitlines()[-1]
