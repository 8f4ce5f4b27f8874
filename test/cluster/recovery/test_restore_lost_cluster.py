"""Goal: a cluster that takes over a lost one's programs repeats none of its revisions, or the restore refuses.
Method: real nodes. The old cluster goes on writing after its backup, as it would before a disaster."""

from functools import partial

import pytest
from client import wait_until
from members.test_standby import command as command_with_secret
from related import command

REPLACES = "--replaces-lost-cluster"
ACCOUNT = "/v1/collections/items/account"


def fencing_token(node):
    return int(command(node, "lock", "report", "--", "sh", "-c", "echo $CORACLE_FENCING_TOKEN").stdout)


def start(make_cluster, size=1, options=()):
    return make_cluster(size, [f"--expect={size}", *options]).start().wait_formed()[0]


@pytest.fixture(params=[[], [REPLACES]], ids=["first loss", "second loss"])
def lost(request, make_cluster, tmp_path):
    """Saves the file `backup`. Returns all ETags of a document, and the last fencing token."""
    node = start(make_cluster, options=request.param)
    etags = [node.put("account", "{}").header("etag") for _ in range(10)]
    command(node, "backup", "--tokens", tmp_path / "backup")
    etags += [node.put("account", "{}").header("etag") for _ in range(10)]
    return etags, fencing_token(node)


@pytest.mark.parametrize("size, storage", [(1, "disk"), (3, "disk"), (3, "memory")])
def test_no_old_etag_matches_and_fencing_tokens_grow(lost, make_cluster, tmp_path, size, storage):
    etags, token = lost
    node = start(make_cluster, size, [REPLACES, f"--storage={storage}"])
    command(node, "restore", "--tokens", tmp_path / "backup")

    assert fencing_token(node) > token
    for _ in range(2 * len(etags)):
        assert node.put("account", "{}", headers={"If-Match": ", ".join(etags)}).status == 412
        assert node.put("account", "{}").revision > token


def test_a_restore_refuses_a_cluster_that_would_repeat_revisions(lost, make_cluster, tmp_path):
    node = start(make_cluster)
    for _ in range(15):  # The cluster passes the revision of the first backup, but not all that came later.
        node.put("other", "{}")
    restore = "restore", "--tokens", "--existing=replace", tmp_path / "backup"
    for more in ([], ["--dry-run"]):
        refusal = command(node, *restore, *more, status=1).stderr
        assert REPLACES in refusal and "--as-copy" in refusal
    assert node.get(ACCOUNT).status == 404

    assert "needs --tokens" in command(node, "restore", "--as-copy", tmp_path / "backup", status=2).stderr
    command(node, *restore, "--as-copy")
    assert node.get(ACCOUNT).status == 200
    command(node, "backup", "--tokens", tmp_path / "own")
    command(node, "restore", "--tokens", "--existing=replace", tmp_path / "own")


def test_the_option_is_harmless_at_a_restart_and_at_a_join(make_cluster):
    cluster = make_cluster(3)
    first, *others = cluster.nodes
    revision = first.start().wait_ready().put("account", "{}").revision
    assert first.stop() == 0
    for node in cluster.nodes:
        node.options = [*node.options, REPLACES]
    first.start().wait_ready()
    for node in others:
        node.start()
    leader, _ = cluster.wait_formed()
    assert leader.get(ACCOUNT).revision == revision and leader.put("account", "{}").revision < 100
    wait_until("each node has warned", lambda: all("has had no effect" in node.log() for node in cluster.nodes))


def test_the_new_cluster_is_like_any_other(make_cluster):
    """Goal: it waits for its voters, has the newest protocol, survives kills, and can undo its first write."""
    cluster = make_cluster(3, ["--expect=3", REPLACES, "--history=1d"])
    founder, *others = cluster.nodes
    cluster.wait_leader([founder.start()])
    founder.kill()
    cluster.wait_leader([founder.start()])
    assert founder.request("PUT", ACCOUNT + "?wait_ms=0", "{}").code == "writes_stopped"

    for node in others:
        node.start()
    leader, _ = cluster.wait_formed()
    assert leader.view()["protocol_version"] == start(make_cluster).view()["protocol_version"]
    revision = leader.put("account", "{}").revision
    assert revision > 2**32
    cluster.kill_all()
    leader, followers = cluster.start().wait_formed()
    assert all(node.get(ACCOUNT).revision == revision for node in cluster.nodes)
    assert not any("has had no effect" in node.log() for node in cluster.nodes)
    wait_until("the undo is done", lambda: command(
        leader, "undo", revision, "--yes", "--data-dir", followers[0].data_dir, status=None).returncode == 0)
    assert leader.get(ACCOUNT).status == 404


def test_a_restore_that_locks_everybody_out_says_how_to_get_a_token(make_cluster, tmp_path):
    clusters = make_cluster(1), make_cluster(1, [REPLACES])
    old, copy = (partial(command_with_secret, cluster, cluster.start().wait_formed()[0]) for cluster in clusters)
    old("token", "add", "shop", "--may", "write", "--yes")
    old("token", "set", "anyone", "--may", "nothing", "--yes")
    old("backup", "--tokens", tmp_path / "backup")

    assert "coracle token add NAME --may write" in copy("restore", tmp_path / "backup").stdout
    assert "token add" not in copy("restore", "--tokens", tmp_path / "backup").stdout
