"""A closed cluster with certificates is upgraded from 0.1.0-build3. It is run as old_nodes.py is, with that program."""

import http.client
import itertools
import json
import ssl
import threading

import pytest
from certificates import Authority
from client import DEADLINE_S, JSON, LOOPBACK, NETWORK_ERRORS, wait_until
from old_nodes import COMPACT, OLD_BINARY, of_old_nodes, restart_as, start_old_node
from process import BINARY, run

TOKEN = "made-elsewhere-for-an-upgrade-with-tls"
OLD = "0.1.0 (protocol 9)"


def ask(node, context, method, path, body=None):
    """The status and the body of the answer, by HTTPS and with the token."""
    connection = http.client.HTTPSConnection(node.host, node.port, timeout=DEADLINE_S, context=context)
    try:
        connection.request(method, path, body, {**JSON, "Authorization": f"Bearer {TOKEN}"})
        answer = connection.getresponse()
        return answer.status, answer.read()
    finally:
        connection.close()


class Writer(threading.Thread):
    """Writes new documents at each node in turn, and remembers those that were acknowledged."""

    def __init__(self, number, nodes, context):
        super().__init__(daemon=True)
        self.number, self.nodes, self.context = number, nodes, context
        self.acknowledged, self.refused, self.over = [], [], threading.Event()

    def run(self):
        for turn in itertools.count():
            if self.over.is_set():
                return
            name = f"{self.number}-{turn}"
            try:
                status, body = ask(self.nodes[turn % 3], self.context, "PUT", f"/v1/collections/used/{name}", "{}")
            except NETWORK_ERRORS:
                continue  # the node is being upgraded
            if status == 201:
                self.acknowledged.append(name)
            elif status not in (200, 503, 504):  # 200: a follower has sent it again to the next leader
                self.refused.append((status, body))


@pytest.mark.limit_s(600)
def test_upgraded_with_tokens_and_tls(make_cluster, tmp_path, measured):
    """Goal: no acknowledged write is lost, the cluster stays closed, and `coracle status` names the versions."""
    authority = Authority(tmp_path)
    context = ssl.create_default_context(cafile=authority.file)
    cluster = of_old_nodes(make_cluster(3, [*COMPACT, *authority.options(LOOPBACK)]))
    leader, followers = cluster.start().wait_formed()
    add = json.dumps({"name": "users", "token": TOKEN, "may": "write", "collections": ["used"]})
    wait_until("all are known", lambda: leader.request("POST", "/v1/tokens", add).status == 201)
    assert leader.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200
    new = run(tmp_path, "version").stdout.removeprefix("coracle ").strip()
    writers = [Writer(number, cluster.nodes, context) for number in range(3)]

    def status():
        access = ["--ca", authority.file, "--secret-file", str(cluster.folder / "secret")]
        page = run(tmp_path, "status", "--node", leader.url, *access).stdout
        return page if "3 voters; 1 may fail\n" in page and page.startswith("healthy") else None

    def write_more():
        goals = [len(writer.acknowledged) + 50 for writer in writers]
        wait_until("all write", lambda: all(len(w.acknowledged) >= goal for w, goal in zip(writers, goals)))

    for writer in writers:
        writer.start()
    for node in [*followers, leader]:
        write_more()
        assert node.stop() == 0
        write_more()
        node.binary = BINARY
        node.start()
        page = wait_until("one may fail", status)
        measured(page)
        assert ("versions differ: " in page) == (node is not leader), page
        for other in cluster.nodes if node is not leader else []:
            assert f"{other.name} has {new if other.binary == BINARY else '0.1.0'}" in page
        assert node is leader or f" has {OLD}" in page  # the leader's, which an upgraded follower knows
        assert node.get("/v1/collections/used").status == 401
    write_more()
    for writer in writers:
        writer.over.set()
        writer.join()

    acknowledged = {name for writer in writers for name in writer.acknowledged}
    assert [refusal for writer in writers for refusal in writer.refused] == []
    for node in cluster.nodes:
        found, after = set(), ""
        while page := json.loads(ask(node, context, "GET", f"/v1/collections/used?limit=1000{after}")[1]):
            found |= {document["id"] for document in page}
            after = f"&after={page[-1]['id']}"
        assert acknowledged <= found, f"{node} lacks {len(acknowledged - found)}"
    measured(f"{len(acknowledged)} acknowledged writes, each on all three nodes")


def test_keys_across_the_raise(make_cluster):
    """Goal: limited tokens share their idempotency keys while a member is old, and a node can go back until the first
    such write after the upgrade. From then on keys are their own, retries take effect once, and old nodes stay out."""
    cluster = of_old_nodes(make_cluster(3, ["--follower-writes", "forward"]))
    leader, _ = cluster.start().wait_formed()
    for name in ("shop", "blog"):
        add = json.dumps({"name": name, "token": TOKEN + name, "may": "write", "collections": [name]})
        wait_until("all are known", lambda add=add: leader.request("POST", "/v1/tokens", add).status == 201)

    def order(name, key):
        headers = {"Authorization": f"Bearer {TOKEN}{name}", "Idempotency-Key": key}
        answer = cluster.wait_leader().request("POST", f"/v1/collections/{name}", "{}", headers)
        return answer.status, answer.header("idempotency-replayed")

    assert order("shop", "old") == (201, None)
    for node in cluster.nodes:
        restart_as(cluster, node, BINARY)
    back = cluster.nodes[0]
    restart_as(cluster, back, OLD_BINARY)
    while cluster.wait_leader() is back:
        restart_as(cluster, back, OLD_BINARY)
    assert [order("shop", "mixed"), order("blog", "mixed")] == [(201, None), (422, None)]
    assert cluster.wait_leader().view()["protocol_version"] == 8

    restart_as(cluster, back, BINARY)
    wait_until("the key is its own", lambda: order("blog", "mixed") == (201, None))
    assert [order("shop", "old"), order("shop", "mixed"), order("blog", "mixed")] == [(201, "true")] * 3
    wait_until("all know it", lambda: all(node.view()["protocol_version"] == 10 for node in cluster.nodes))
    late = start_old_node(cluster)
    cluster.wait_leader().wait_logged("d runs an older version")
    assert late.stop() == 0
