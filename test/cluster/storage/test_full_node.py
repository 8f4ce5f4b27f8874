"""Nodes whose data comes close to their memory limit, or exceeds it."""

import json
import re
import resource

import pytest
from client import wait_until
from full_nodes import ARTICLES, MIB, article, cap, check_documents, check_indexes, count, declare, fill, findings
from lines import check_created, import_lines, make_lines, wait_settled
from process import is_sanitized, run

pytestmark = pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")


def raise_cap(node, mebibytes):
    resource.prlimit(node.pid, resource.RLIMIT_DATA, (mebibytes * MIB, resource.getrlimit(resource.RLIMIT_DATA)[1]))


def drop_log(leader, *followers):
    """A forget makes every node take a snapshot, and keep no log before it."""
    assert leader.request("POST", "/v1/cluster/forget").status == 202
    wait_until("logs are dropped", lambda: all((n.view()["forget"] or {}).get("done") for n in (leader, *followers)))


def test_a_small_node_restarts_with_all_that_it_took(make_cluster):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cap(node, 32)
    declare(cluster.start().wait_leader())
    stored = fill(node)
    node.kill()
    node.start().wait_ready()
    check_indexes(node, stored)
    assert not node.logged("may not fit into memory")


def test_a_small_node_restarts_after_many_replacements(make_cluster):
    """Method: 16 MB of replacements would lie in one segment of the usual length, which a start reads whole."""
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cap(node, 30)
    cluster.start().wait_leader()
    body = '{"pad":"%s"}' % ("x" * 250_000)
    for _ in range(66):
        wait_until("there is room", lambda: node.put("a", body, "articles").status in (200, 201))
    node.kill()
    assert count(node.start().wait_ready()) == 1


def test_the_limit_on_documents_follows_the_memory_limit(make_cluster):
    cluster = make_cluster(1)
    node = cluster.nodes[0]
    cap(node, 64)
    assert cluster.start().wait_leader().view()["data_bytes_max"] == 48 * MIB
    raise_cap(node, 128)
    wait_until("the limit rises", lambda: node.view()["data_bytes_max"] == 96 * MIB)


@pytest.mark.parametrize("spare_mib", [8, 15])
def test_a_node_that_gets_its_first_limit_while_it_runs_fills_up_and_lives(make_cluster, spare_mib):
    """Without a limit, a node maps 18 MiB or more at a time."""
    node = make_cluster(1).start().wait_leader()
    declare(node)
    limit_mib = node.memory_bytes("VmData") // MIB + spare_mib
    raise_cap(node, limit_mib)
    wait_until("the node sees its limit", lambda: node.view()["data_bytes_max"] == limit_mib * MIB // 4 * 3)
    check_documents(node, fill(node))


def test_a_start_and_the_doctor_say_that_the_data_does_not_fit(make_cluster, tmp_path):
    cluster = make_cluster(1, ["--compact-bytes", str(MIB)])
    node = cluster.nodes[0]
    cluster.start().wait_leader()
    check_created(import_lines(node, "large", make_lines(1200, filling=30_000)), 1200)
    drop_log(node)
    assert node.stop() == 0
    doctor = ["doctor", "--data-dir", node.data_dir, "--http", node.address, "--election", "127.0.0.1:0"]
    assert "a start needs" not in run(tmp_path, *doctor).stdout
    cap(node, 30)
    assert re.search(r"(?i)wrong +memory +a start needs about", run(tmp_path, *doctor, wrapper=node.wrapper).stdout)
    node.start().expected_down = True
    node.wait_logged("the data may not fit into memory")
    node.kill()


@pytest.mark.long
def test_followers_drop_their_logs_before_they_cause_507(make_cluster):
    """Method: only the followers are capped. A forget then drops what is left of their logs, and makes little room."""
    cluster = make_cluster(3)
    leader, *followers = cluster.nodes
    leader.start().wait_logged("became the leader in term")
    for node in followers:
        cap(node, 64)
        node.start()
    assert cluster.wait_formed()[0] is leader
    stored = fill(leader)
    assert not any(node.logged("installed the leader's snapshot") for node in followers)
    drop_log(leader, *followers)
    assert fill(leader) < stored * 1.05


def tiny(number):
    return {"id": f"a{number}"}


@pytest.mark.long
@pytest.mark.parametrize(
    "size, make, deletes", [(1, article, True), (1, tiny, True), (3, article, True), (1, article, False)]
)
def test_the_advice_of_a_full_node_works(make_cluster, size, make, deletes):
    """Method: the deleted documents are spread over all slabs. Of three nodes, only the followers are full."""
    cluster = make_cluster(size)
    leader, *followers = cluster.nodes
    for node in followers or [leader]:
        cap(node, 32)
    cluster.wait_leader([leader.start()])
    for node in followers:
        node.start()
    assert cluster.wait_formed()[0] is leader
    if make is article:
        declare(leader)

    def refusal():
        fill(leader, make=lambda number: make(number) | {"p": number % 100})
        answer = leader.request("POST", ARTICLES, "{}")
        return re.search(rb"about (\d+) MiB more memory, or delete (\d+) %", answer.body)

    mebibytes, percent = map(int, wait_until("it is full", refusal, 200).groups())
    assert mebibytes < 12 and percent < 60
    kept = count(leader) * (100 - percent) // 100
    while deletes and count(leader) > kept + 100:
        assert leader.request("DELETE", f"{ARTICLES}?p:lt={percent}&limit=1000&fields=id").status in (200, 503)
    if not deletes:
        raise_cap(leader, 32 + mebibytes)
    answer = leader.request("POST", ARTICLES, "{}")
    assert not deletes or b"% of the" not in answer.body, answer
    wait_until("writes are accepted", lambda: leader.request("POST", ARTICLES, "{}").status == 201)


def fall_behind(make_cluster, mebibytes, documents, has_tokens=False):
    """Returns a capped follower with 14 MB in its log, which needs a snapshot of so many documents of 10 KB."""
    cluster = make_cluster(3)
    leader, other, follower = cluster.nodes
    leader.options = [*leader.options, "--compact-bytes", str(MIB)]
    leader.start().wait_logged("became the leader in term")
    cap(follower, mebibytes)
    other.start()
    follower.start()
    assert cluster.wait_formed()[0] is leader
    if has_tokens:
        assert leader.request("PUT", "/v1/tokens/anyone", '{"may":"manage"}').status in (200, 201)
    check_created(import_lines(leader, "articles", make_lines(1400, filling=10_000)), 1400)
    wait_settled(cluster.nodes)
    assert follower.stop() == 0
    import_lines(leader, "articles", make_lines(documents, filling=10_000), "existing=replace")
    drop_log(leader)
    return follower.start()


@pytest.mark.long
def test_the_old_log_does_not_count_against_a_snapshot(make_cluster):
    follower = fall_behind(make_cluster, 64, 4000)
    follower.wait_logged("installed the leader's snapshot")
    assert count(follower) == 4000


@pytest.mark.long
@pytest.mark.parametrize("has_tokens", [False, True])
def test_a_follower_says_how_much_memory_a_snapshot_needs(make_cluster, has_tokens):
    follower = fall_behind(make_cluster, 64, 7000, has_tokens)
    follower.wait_logged("snapshot does not fit into memory")
    path = "/metrics" if has_tokens else f"{ARTICLES}?consistency=stale"
    wait_until("it tells clients", lambda: b"snapshot does not fit" in follower.get(path).body)
    wait_until("it has a finding", lambda: has_tokens or "waits_for_memory" in findings(follower))
    raise_cap(follower, 64 + int(re.search(r"about (\d+) MiB more, plus", follower.log()).group(1)))
    follower.wait_logged("installed the leader's snapshot")
    assert count(follower) == 7000


def test_a_smaller_follower_survives_large_transactions(make_cluster):
    """Method: each transaction of 1 KB makes an entry of 4 MB, and the follower has less free than its copies need."""
    cluster = make_cluster(3, ["--compact-bytes", str(4 * MIB)])
    leader, larger, smaller = cluster.nodes
    for node, mebibytes in zip(cluster.nodes, (256, 256, 40)):
        cap(node, mebibytes)
    cluster.wait_leader([leader.start()])
    larger.start()
    smaller.start()
    assert cluster.wait_formed()[0] is leader
    for number in range(90):
        assert leader.put(str(number), '{"n":0,"pad":"%s"}' % ("x" * 200_000), "articles").status == 201
    for value in range(1, 6):
        operations = [{"method": "patch", "path": f"articles/{n}", "body": {"n": value}} for n in range(20)]
        body = json.dumps({"operations": operations})
        wait_until("it commits", lambda: leader.request("POST", "/v1/transactions", body).status == 200)
    wait_until("it stops", lambda: smaller.logged("memory is low") or not smaller.is_running)
    assert smaller.is_running
    raise_cap(smaller, 256)
    wait_until("it catches up", lambda: b'"n":5' in smaller.get("/v1/collections/articles/0").body)
