"""Nodes of an older version and of this one in one cluster, as while it is upgraded, and when the upgrade is
undone. Not a test_*.py, since it takes the older program: `make test-clients` builds that, and runs this. By hand:

    export CORACLE_BIN=BUILD/coracle CORACLE_OLD_BIN=$(test/cluster/upgrade/old_binary.sh BUILD 0.1.0-build1)
    python3 -B -m pytest test/cluster/upgrade/old_nodes.py"""

import itertools
import json
import os
import random
import re
import threading
from urllib.parse import unquote

import hosts
import pytest
from client import NETWORK_ERRORS, wait_until
from documents import documents, put_until_accepted, wait_same
from keyed import KeyedWork
from lost_members import lose_members, write_a_segment
from named_hosts import NamedCluster, NamedNode
from peers import PeerCluster
from process import BINARY, run

OLD_BINARY = os.environ.get("CORACLE_OLD_BIN", "")
COMPACT = ["--compact-bytes", "20000"]  # so that nodes get snapshots from each other, too
STATES_EVERY = 1024  # log entries between two states that nodes compare; one that differs ends
REPLAYED = 40  # keys of each step before
MERGE = {"Content-Type": "application/merge-patch+json"}
PATCH = {"Content-Type": "application/json-patch+json"}
NDJSON = {"Content-Type": "application/x-ndjson"}


def of_old_nodes(cluster):
    for node in cluster.nodes:
        node.binary = OLD_BINARY
    return cluster


def start_old_node(cluster):
    node = cluster.new_node("d")
    node.binary = OLD_BINARY
    return node.start()


def restart_as(cluster, node, binary):
    assert node.stop() == 0
    node.binary = binary
    node.start()
    cluster.wait_formed()


class Various:
    """Writes that versions handle each in their own way: what was acknowledged is the same everywhere."""

    def __init__(self):
        self.acknowledged = {}  # (collection, id): (bytes, ETag)
        self.refused = []

    def write(self, leader, step):
        many = {f"member{i}": i for i in range(4000)}
        writes = [
            ("POST", "null", {"id": None, "step": step}, {}),
            ("POST", "integers", {"id": 17 + step}, {}),
            *[("PUT", f"integers/{17 + i}", {"step": step}, {}) for i in range(step + 1)],
            *[("PATCH", f"integers/{17 + i}", {"patched": step}, MERGE) for i in range(step + 1)],
            ("PATCH", "integers/17", [{"op": "increment", "path": "/step", "value": 0.5}], PATCH),
            ("PUT", "large/many", {**many, "step": step}, {}),
            ("PATCH", "large/many", [{"op": "remove", "path": "/member7"}], PATCH),
            ("PUT", "large/more", {**many, **{f"further{i}": step for i in range(1000)}}, {}),
            ("PATCH", "large/more", {"member8": None}, MERGE),
        ]
        for method, path, body, headers in writes:
            answer = leader.request(method, f"/v1/collections/{path}", json.dumps(body), headers)
            assert answer.status < 500, answer
            if answer.status >= 400:
                self.refused.append((step, path))
                continue
            place = answer.header("location") or f"/v1/collections/{path}"
            self._note(*place.split("/")[3:], answer.body, answer.header("etag"))
        self._import(leader, step)

    def _import(self, leader, step):
        lines = [json.dumps({"id": f"{i}", "step": step}) for i in range(300)]
        path = "/v1/collections/imported?existing=replace"
        answer = leader.request("POST", path, "\n".join(lines), NDJSON)
        results = [json.loads(line) for line in answer.body.splitlines()]
        assert {r["status"] for r in results} <= {200, 201} and len(results) == len(lines), answer
        for line, result in zip(lines, results):
            self._note("imported", result["id"], line.encode(), f'"{result["revision"]}"')

    def _note(self, collection, document_id, body, etag):
        self.acknowledged[collection, unquote(document_id)] = (body, etag)

    def check(self, found):
        wrong = {key: found.get(key) for key, kept in self.acknowledged.items() if found.get(key) != kept}
        assert not wrong, f"{len(wrong)} of {len(self.acknowledged)} lost or changed: {str(wrong)[:500]}"


def compare_states(leader):
    """Writes until the nodes have compared their states."""
    goal = leader.view()["applied"] // STATES_EVERY + 1
    with leader.connect() as connection:
        while leader.view()["applied"] < goal * STATES_EVERY:
            answers = connection.pipeline([("PUT", "/v1/collections/items/x", '{"x":1}', None)] * 100)
            assert all(answer.status in (200, 201) for answer in answers)


def change_one(cluster, node, binary, various, step):
    """One node is stopped and comes back with the other program, while clients write and read; b without its
    disk, so that it gets a snapshot from the other version."""
    work = KeyedWork(cluster.nodes, clients=4, seed=step)
    for client in work.clients:
        client.name = f"step{step}-{client.name}"
    with work:
        work.wait_more()
        assert node.stop() == 0
        work.wait_more()
        node.binary = binary
        if node.name == "b":
            node.wipe()
        node.start()
        leader, _ = cluster.wait_formed()
        assert node.name != "b" or node.logged("installed the leader's snapshot")
        various.write(leader, step)
        compare_states(leader)
        work.wait_more()
        cluster.check_alive()
    found = wait_same(cluster.nodes)
    work.check(found)
    various.check(found)
    return work


@pytest.mark.limit_s(900)
@pytest.mark.parametrize("writes", ["redirect", "forward"])
def test_upgraded_and_back(make_cluster, measured, writes):
    """Goal: with any mixture of versions nothing acknowledged is lost, each key takes effect once, all nodes
    have the same documents and ETags, and none ends. Method: three old nodes are exchanged for new ones, one at
    a time, and these for old ones again, whoever leads."""
    assert os.access(OLD_BINARY, os.X_OK), "set CORACLE_OLD_BIN to the program of the older version"
    cluster = of_old_nodes(make_cluster(3, [*COMPACT, "--follower-writes", writes]))
    cluster.start().wait_formed()
    various, done, dice = Various(), [], random.Random(1)
    various.write(cluster.wait_leader(), 0)
    changes = [(node, binary) for binary in (BINARY, OLD_BINARY) for node in cluster.nodes]
    for step, (node, binary) in enumerate(changes, 1):
        done.append(change_one(cluster, node, binary, various, step))
        leader = cluster.wait_leader()
        for collection in ("accounts", "lists", "posted", "put", "receipts"):  # the next step has its own
            assert leader.request("DELETE", f"/v1/collections/{collection}").status == 204
        for work in done:
            for other in cluster.nodes if writes == "forward" else [leader]:
                work.replay(other, dice, REPLAYED, of_one_version=False)
        measured(f"step {step}: {work.told()}")
        if all(node.binary == BINARY for node in cluster.nodes):
            assert step not in [at for at, _ in various.refused], various.refused


def test_the_size_is_set_after_the_upgrade(make_cluster):
    """Goal: the log gets no size of the cluster while a node is there that cannot read it."""
    cluster, leader = start_mixed(make_cluster, BINARY, OLD_BINARY)
    old = cluster.nodes[1]
    refused = leader.request("PUT", "/v1/cluster/size", '{"size":3}')
    assert refused.code == "cluster_too_old" and f"{old.name} runs an older version" in refused.json()["detail"]
    restart_as(cluster, old, BINARY)
    assert leader.request("PUT", "/v1/cluster/size", '{"size":3}').status == 200


def test_some_things_come_after_the_upgrade(make_cluster):
    """Goal: the log gets no index and no document that expires while a node is there, or may come back, that cannot
    read it."""
    cluster, leader = start_mixed(make_cluster, BINARY, OLD_BINARY)
    old = cluster.nodes[1]
    path = "/v1/collections/items/indexes/price"
    refused = leader.request("PUT", path)
    assert refused.code == "cluster_too_old" and f"{old.name} (older version)" in refused.json()["detail"]
    assert leader.request("DELETE", path).status == 404
    expiring = "/v1/collections/items/b?expires_in=100"
    refused = leader.request("PUT", expiring, "{}")
    assert refused.code == "cluster_too_old" and f"{old.name} (older version)" in refused.json()["detail"]
    assert leader.put("a", '{"price": 1}').status == 200
    restart_as(cluster, old, BINARY)
    assert leader.request("PUT", path).status == 201
    assert leader.request("PUT", expiring, "{}").status == 201
    assert len(wait_same(cluster.nodes)) == 2


def test_too_old_for_a_new_cluster(make_cluster):
    """Goal: who cannot read the log of a cluster gets none of it, goes on, and says what is to be done; then it is let
    in."""
    cluster = make_cluster(3)
    leader, _ = cluster.start().wait_formed()
    assert leader.put("a", "{}").status == 201
    old = start_old_node(cluster)
    refused = wait_until("it is told", lambda: "upgrade it" in (a := old.get("/readyz")).body.decode() and a)
    assert refused.status == 503 and "d runs an older version" in refused.json()["detail"]
    leader.wait_logged("d runs an older version that cannot read this cluster's data: upgrade it")
    wait_until("/v1/cluster has it", lambda: "upgrade it" in leader.get("/v1/cluster").body.decode())
    assert old.stop() == 0  # it had not ended
    old.binary = BINARY
    old.start().wait_ready()
    assert old.get(COUNTED).status == 200
    assert old.stop() == 0


class TokenUser(threading.Thread):
    """A client that has its token before the cluster knows any, and goes to another node when its own has ended."""

    def __init__(self, number, nodes, token):
        super().__init__(daemon=True)
        self.number, self.nodes, self.token = number, nodes, token
        self.done, self.failed, self.ended = 0, [], False
        # The first version lets no request wait for a leader, and may pass one on before that leader knows it.
        self.may_miss_leaders = True

    def run(self):
        for turn in itertools.count(self.number):
            if self.ended:
                return
            headers = {"Authorization": f"Bearer {self.token}", "Idempotency-Key": f"{self.number}-{turn}"}
            path = f"/v1/collections/used/{self.number}"
            for method, body in (("PUT", json.dumps({"turn": turn})), ("GET", None)):
                try:
                    answer = self.nodes[turn % 3].request(method, path, body, headers)
                except NETWORK_ERRORS:
                    break  # it is being upgraded
                if answer.status in (200, 201):
                    self.done += 1
                elif self.may_miss_leaders and answer.status >= 500:
                    break
                else:
                    self.failed.append((method, self.nodes[turn % 3], answer))


@pytest.mark.limit_s(600)
def test_upgraded_and_closed(make_cluster, measured):
    """Goal: a cluster that is in use is upgraded, gets its first tokens, and is closed, and clients that have theirs
    notice nothing. There are no tokens while a node could not read them, so until then each can go back."""
    cluster = of_old_nodes(make_cluster(3, [*COMPACT, "--follower-writes", "forward"]))
    cluster.start().wait_formed()
    token, rights = "made-elsewhere-" + "x" * 25, {"may": "write", "collections": ["used"]}
    users = [TokenUser(number, cluster.nodes, token) for number in range(3)]
    for user in users:
        user.start()

    def use():
        done = [user.done for user in users]
        wait_until("they go on", lambda: all(user.done > before + 20 for user, before in zip(users, done)))

    upgraded, back, old = cluster.nodes
    restart_as(cluster, upgraded, BINARY)
    restart_as(cluster, back, BINARY)
    while cluster.wait_leader() is old:
        restart_as(cluster, old, OLD_BINARY)
    add = json.dumps({"name": "users", "token": token, **rights})
    refused = cluster.wait_leader().request("POST", "/v1/tokens", add)
    assert refused.code == "cluster_too_old" and old.name in refused.json()["detail"], refused
    restart_as(cluster, back, OLD_BINARY)
    use()
    for node in (back, old):
        restart_as(cluster, node, BINARY)
    leader = cluster.wait_leader()
    use()
    for user in users:
        user.may_miss_leaders = False
    wait_until("all are known", lambda: leader.request("POST", "/v1/tokens", add).status == 201)
    assert leader.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200
    use()
    assert leader.get("/v1/collections/used").status == 401
    measured(f"{sum(user.done for user in users)} requests, {sum(len(user.failed) for user in users)} failed")

    late = start_old_node(cluster)
    refused = wait_until("it is told", lambda: "upgrade it" in (a := late.get("/readyz")).body.decode() and a)
    assert refused.status == 503 and "d runs an older version" in refused.json()["detail"]
    assert late.get("/v1/collections/used/1?consistency=stale").status in (404, 503)  # it has nothing
    assert late.stop() == 0
    for user in users:
        user.ended = True
        user.join()
        assert not user.failed, f"{len(user.failed)} of {user.done}: {user.failed[:3]}"


COUNT = '[{"op": "increment", "path": "/n", "value": 1, "from": 0}]'
COUNTED = "/v1/collections/items/a"
CREATED = "/v1/collections/items/b?create=true"


def start_mixed(make_cluster, leading, following):
    """Returns the cluster, and its leader, which is of the version `leading`. The third node is new. A new founder
    lets old nodes in only while it waits for its first voters."""
    cluster = make_cluster(3, ["--follower-writes", "forward", "--expect", "3"])
    for node, binary in zip(cluster.nodes, (leading, following, BINARY)):
        node.binary = binary
    leader = cluster.wait_leader([cluster.nodes[0].start()])
    for node in cluster.nodes[1:]:
        node.start()
    assert cluster.wait_formed()[0] is leader
    wait_until("it takes writes", lambda: leader.put("a", "{}").status == 201)
    return cluster, leader


def test_patches_while_an_upgraded_node_leads(make_cluster):
    """Goal: what only a new leader knows in a patch is stored by older nodes as what has come of it."""
    cluster, leader = start_mixed(make_cluster, BINARY, OLD_BINARY)
    assert leader.request("PATCH", COUNTED, COUNT, PATCH).json() == {"id": "a", "n": 1}
    assert cluster.nodes[1].request("PATCH", COUNTED, COUNT, PATCH).json() == {"id": "a", "n": 2}
    assert cluster.nodes[1].request("PATCH", CREATED, COUNT, PATCH).code == "invalid_parameter"  # it looks first
    assert leader.request("PATCH", CREATED, COUNT, {**PATCH, "Idempotency-Key": "k"}).status == 201
    assert len(wait_same(cluster.nodes)) == 2


def test_patches_while_no_upgraded_node_leads(make_cluster):
    """Goal: what an older leader does not know in a patch it refuses, by whichever node it comes; nothing changes."""
    cluster, _ = start_mixed(make_cluster, OLD_BINARY, OLD_BINARY)
    for node in cluster.nodes:
        refused = node.request("PATCH", COUNTED, COUNT, PATCH)
        assert refused.code in ("invalid_patch", "patch_not_applicable")  # the first version has no increment
        assert node.request("PATCH", CREATED, COUNT, PATCH).code == "invalid_parameter"
    assert list(wait_same(cluster.nodes).values())[0][0] == b'{"id":"a"}'


@pytest.mark.parametrize("leading", [OLD_BINARY, BINARY], ids=["old", "new"])
def test_changes_by_filter_while_some_are_upgraded(make_cluster, leading):
    """Goal: changes by filter work between new nodes, and old followers apply them. Any other way is rejected, by a
    new node with the old node's name, and never drops the collection."""
    cluster, leader = start_mixed(make_cluster, leading, OLD_BINARY)
    items = "/v1/collections/items"
    for node in cluster.nodes:
        assert leader.put("b", '{"n":1}').status in (200, 201)
        answers = [
            node.request("PATCH", f"{items}?n:eq=1&limit=1", '{"n":2}', {"Idempotency-Key": node.name}),
            node.request("PATCH", f"{items}?n:eq=2&limit=all", '[{"op":"include","path":"/tags","value":1}]'),
            node.request("DELETE", f"{items}?tags:contains=1&limit=all"),
        ]
        kept = [node.request("PUT", f"{COUNTED}?expires_in={time}", "{}") for time in ("keep", "9&renew=false")]
        if node.binary == OLD_BINARY:
            assert [answer.status for answer in answers + kept] == [405, 405, 400, 400, 400]
            continue
        if leading == BINARY:
            assert [answer.json()["changed"] for answer in answers] == [1, 1, 1]
        old = cluster.nodes[1] if leading == BINARY else leader
        for answer in kept if leading == BINARY else answers + kept:
            assert answer.code == "cluster_too_old" and re.search(rf"[:,] {old.name}\b", answer.json()["detail"])
    assert len(wait_same(cluster.nodes)) == (1 if leading == BINARY else 2)


@pytest.mark.parametrize("leading", [OLD_BINARY, BINARY])
def test_how_many_may_fail(make_cluster, tmp_path, leading):
    """An older leader does not tell who counts: then each voter does that it hears."""
    other = BINARY if leading == OLD_BINARY else OLD_BINARY
    cluster, leader = start_mixed(make_cluster, leading, other)
    assert ("may_fail" in leader.view()) == (leading == BINARY)

    def status():
        return run(tmp_path, "status", "--node", leader.address).stdout

    wait_until("all count", lambda: "3 voters; 1 may fail\n" in status())
    cluster.nodes[1].kill()
    wait_until("one does not", lambda: "3 voters, 1 of them silent; none of the others may fail\n" in status())


def test_upgraded_without_members(make_cluster, tmp_path):
    """Goal: a node whose snapshot has lost the list of members, as an older version could write it, is upgraded first.
    It has the list again from an older leader, and counts for the majority."""
    hosts_of_one = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
    cluster = make_cluster.adopt(PeerCluster(tmp_path / "peers", hosts_of_one, ["--compact-bytes", "4096"]))
    leader, (first, second) = of_old_nodes(cluster).start().wait_formed()
    write_a_segment(leader, cluster.nodes)
    wait_same(cluster.nodes)
    assert first.stop() == 0
    lose_members(first)
    first.binary = BINARY
    first.start().wait_ready()
    cluster.wait_formed()
    second.kill()
    assert leader.put("with a majority", "{}").status == 201
    kept = documents(leader)
    assert documents(first) == kept
    second.binary = BINARY
    second.start().wait_ready()
    assert leader.stop() == 0
    cluster.wait_leader([first, second])
    leader.binary = BINARY
    leader.start()
    cluster.wait_formed()
    assert wait_same(cluster.nodes) == kept


class RenamedNode(NamedNode):
    """Of the older version, and known by its address, until it is upgraded. Clients see names when all are."""

    is_old = True

    @property
    def url(self):
        return super().url if not any(node.is_old for node in self.all) else f"http://{self.address}"

    def addresses(self):
        if not self.is_old:
            return super().addresses()
        peers = ",".join(f"{node.host}:{node.election_port}" for node in self.all)
        return {"--election": f"{self.host}:{self.election_port}", "--http": self.address, "--peers": peers}

    def arguments(self):
        return [OLD_BINARY if self.is_old and word == BINARY else word for word in super().arguments()]


class RenamedCluster(NamedCluster):
    def new_node(self, name, port=None, options=(), folder=None):
        place = self.network.hosts["abc".index(name)]
        return RenamedNode(self.folder / name, place, name, self.options)


@pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))
def test_names_come_with_the_upgrade(make_cluster, tmp_path):
    """Goal: nodes are upgraded one at a time and go by names from then on; those that know no names stay in the
    cluster, and what they are to read has none."""
    with hosts.Network(3) as network:
        cluster = make_cluster.adopt(RenamedCluster(tmp_path / "renamed", network))
        for node in cluster.nodes:
            node.all = cluster.nodes
        cluster.start().wait_formed()
        for node in cluster.nodes:
            put_until_accepted(cluster.nodes, f"before {node.name}", "{}")
            assert node.stop() == 0
            node.is_old = False
            node.start()
            cluster.wait_formed()
        assert len(wait_same(cluster.nodes)) == 3
        make_cluster.end(cluster)
