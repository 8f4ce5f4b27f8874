"""`coracle forget`: afterwards the erased address is in no file of any node, and no node serves it."""

import json
import shutil
import subprocess

import mounts
import pytest
from client import request_bytes, wait_until
from documents import put_until_accepted, wait_same
from process import run
from terminal import Terminal

ADDRESS = "ada@example.org"
FORGET = "/v1/cluster/forget"
REASON = mounts.why_not()


def grep(node):
    """Returns the files of the node's data directory that hold the address."""
    found = subprocess.run(["grep", "-rlF", ADDRESS, node.data_dir], capture_output=True, text=True, check=False)
    assert found.returncode in (0, 1), found
    return found.stdout.split()


def write_address(node):
    """Writes it as an id, in a document, and as a field in the notes of a patch."""
    assert node.put(ADDRESS, json.dumps({"mail": ADDRESS}), "users").status == 201
    assert node.put("order", json.dumps({"buyer": ADDRESS})).status in (200, 201)
    patch = json.dumps({"readers": {ADDRESS: None}})
    assert node.request("PATCH", "/v1/collections/items/order", patch).status == 200


def claim_address(node):
    """Claims its document with an idempotency key, as the clients' queues do."""
    headers = {"Content-Type": "application/json", "Idempotency-Key": "claim"}
    return node.request("PATCH", "/v1/collections/users?id:exists=true&limit=1", '{"claimed":true}', headers)


def erase_address(node):
    assert node.request("DELETE", f"/v1/collections/users/{ADDRESS}").status == 204
    assert node.put("order", "{}").status == 200


def changes_from_now(node):
    return "/v1/changes?wait_ms=0&since=" + node.get("/v1/changes?wait_ms=0").json()["position"]


def forget(node, *options, status=0):
    """Returns the forget's revision, and the state of each node by its name."""
    secret = node.options[node.options.index("--secret-file") + 1]
    arguments = ["--node", node.address, "--secret-file", secret, "--output", "json", *options]
    report = json.loads(run(node.folder, "forget", *arguments, status=status).stdout)
    assert report["done"] == (status == 0)
    return report["revision"], {each["name"]: each["state"] for each in report["nodes"]}


@pytest.mark.parametrize("returns_by", ["log", "snapshot"])
def test_grep_finds_the_address_on_no_node(make_cluster, tmp_path, returns_by):
    """Goal: it leaves the log, the snapshots and the history, and an absent node when that returns."""
    cluster = make_cluster(3, ["--compact-bytes", "100000"]).start()
    leader, (follower, absent) = cluster.wait_formed()
    write_address(leader)
    assert claim_address(leader).json()["changed"] == 1
    for _ in range(5):
        assert leader.put("large", json.dumps({"text": "x" * 60000})).status in (200, 201)
    for node in cluster.nodes:
        wait_until(f"a snapshot of {node} has it", lambda n=node: any("/snapshot/0" in name for name in grep(n)))
    if returns_by == "snapshot":
        absent.kill()
    erase_address(leader)
    before = wait_same(cluster.running)
    absent.kill()

    told = run(tmp_path, "forget", "--node", follower.address, status=1)
    assert f"  {leader.name}: done\n" in told.stdout and f"  {absent.name}: unknown: " in told.stdout
    assert f"not confirmed by {absent.name}. " in told.stderr
    assert (grep(leader), grep(follower)) == ([], []) and grep(absent)
    assert leader.logged("somebody without a token asks every node to forget")
    revision = leader.view()["forget"]["revision"]

    absent.start()
    assert forget(absent, "--check") == (revision, {"a": "done", "b": "done", "c": "done"})
    assert bool(absent.logged("installed the leader's snapshot")) == (returns_by == "snapshot")
    assert grep(absent) == [] and absent.logged(f"forget: .* before revision {revision}")
    assert wait_same(cluster.nodes) == before


@pytest.mark.parametrize("storage", ["disk", "memory"])
def test_no_node_serves_a_deleted_id(make_cluster, storage):
    """Goal: a reader of changes that has not seen the deletion gets a reset instead. A learner forgets too."""
    cluster = make_cluster(3, [f"--storage={storage}"]).start()
    leader, _ = cluster.wait_formed()
    cluster.nodes.append(cluster.new_node("d").start().wait_ready())
    write_address(leader)
    wait_same(cluster.nodes)
    behind = changes_from_now(leader)
    erase_address(leader)
    wait_same(cluster.nodes)
    current = changes_from_now(leader)
    assert all(ADDRESS.encode() in node.get(behind).body for node in cluster.nodes)

    assert forget(leader)[1] == dict.fromkeys("abcd", "done")
    for node in cluster.nodes:
        assert b'"reset":true' in node.get(behind).body and ADDRESS.encode() not in node.get(behind).body
        assert b'"reset":true' not in node.get(current).body


def test_a_single_node_asks_first_and_takes_one_forget_at_a_time(make_cluster, tmp_path):
    node = make_cluster(1).start().wait_leader()
    write_address(node)
    erase_address(node)
    terminal = Terminal(tmp_path, "forget", "--node", node.address)
    terminal.wait("can be undone any more.\r\nContinue? [y/N] ")
    assert terminal.end(b"n\n")[0] == 1
    assert "never been told to forget" in run(tmp_path, "forget", "--check", "--node", node.address, status=1).stderr
    assert node.request("POST", FORGET, '{"collection":"users"}').status == 400
    assert node.view()["forget"] is None and grep(node)

    with node.connect() as connection:
        connection.send(20 * request_bytes("POST", FORGET))
        assert {connection.answer().status for _ in range(20)} <= {202, 503}
    first, second = forget(node)[0], forget(node)[0]
    assert first < second and grep(node) == []
    assert len(list((node.data_dir / "log").glob("0*"))) == 1

    node.stop()
    node.start()
    assert forget(node, "--check") == (second, {"a": "done"})


def test_hidden_copies_are_named_and_left_alone(make_cluster):
    """Goal: the node is not done while a file system keeps deleted files, in whichever folder."""
    node = make_cluster(1).start().wait_leader()
    names = [".nfs01", "log/.nfs02", "snapshot/.fuse_hidden03", "history/.0000000000000001.log.Ab3xYz"]
    for name in [*names, "log/.DS_Store"]:
        (node.data_dir / name).write_text(ADDRESS)
    assert forget(node, status=1)[1] == {"a": "hidden_files"}
    assert "forget_stuck" in [finding["code"] for finding in node.view()["health"]["findings"]]
    wait_until("it names them", lambda: node.logged("delete them by hand: " + ", ".join(names)))
    for name in names:
        (node.data_dir / name).unlink()
    assert forget(node)[1] == {"a": "done"}


def test_old_copies_are_named_and_left_alone(make_cluster):
    """Goal: the node is not done while a copy from before the forget lies in or beside its data directory. A later
    copy is no obstacle."""
    node = make_cluster(1).start().wait_leader()
    write_address(node)
    copies = {"log.old": node.data_dir / "log", "../damaged": node.data_dir}
    for name, source in copies.items():
        shutil.copytree(source, node.data_dir / name, ignore=shutil.ignore_patterns("*spare*", "log.old"))
    erase_address(node)
    assert forget(node, status=1)[1] == {"a": "hidden_files"}
    wait_until("it names them", lambda: node.logged(r"delete them by hand: log\.old, \.\./damaged"))
    node.stop()
    for name, source in copies.items():
        shutil.rmtree(node.data_dir / name)
        shutil.copytree(source, node.data_dir / name, ignore=shutil.ignore_patterns("*spare*", "log.old"))
    node.start()
    wait_until("it is done", lambda: (node.view()["forget"] or {}).get("done"))


@pytest.mark.long
def test_a_history_that_cannot_be_deleted(make_cluster):
    """Goal: the node says that it is not done, and still starts and takes writes."""
    node = make_cluster(1).start().wait_leader()
    write_address(node)
    erase_address(node)
    stuck = node.data_dir / "history" / "0000000000000009.log"
    stuck.mkdir(parents=True)
    (stuck / "copy").write_text(ADDRESS)
    assert forget(node, status=1)[1] == {"a": "keeps_history"}
    node.stop()
    put_until_accepted([node.start()], "meanwhile", "{}")
    assert forget(node, "--check", status=1)[1] == {"a": "keeps_history"}

    shutil.rmtree(stuck.parent)
    wait_until("it has forgotten", lambda: node.view()["forget"]["done"])
    assert grep(node) == []


@pytest.mark.long
@pytest.mark.skipif(REASON is not None, reason=str(REASON))
def test_no_space_for_the_snapshot(make_cluster, tmp_path):
    """Goal: the command says so instead of waiting, writes continue, and the node finishes once it has space."""
    mounts.enter_namespace()
    cluster = make_cluster(1)
    (node,) = cluster.nodes
    with mounts.Tmpfs(tmp_path / "disk", 96) as disk:
        node.data_dir = disk.point / "data"
        try:
            cluster.start().wait_leader()
            write_address(node)
            erase_address(node)
            for number in range(12):
                assert node.put(f"large{number}", json.dumps({"text": "x" * 1000000})).status == 201
            wait_until("it has its spare segment", (node.data_dir / "log" / "spare").exists)
            (disk.point / "ballast").write_bytes(bytes(disk.free_bytes - (20 << 20)))  # leaves one more segment
            revision, states = forget(node, status=1)
            assert states == {"a": "no_space"} and grep(node)
            assert "forget_stuck" in [finding["code"] for finding in node.view()["health"]["findings"]]
            assert node.request("POST", FORGET).status == 507
            put_until_accepted([node], "meanwhile", "{}")

            (disk.point / "ballast").unlink()
            wait_until("it has forgotten", lambda: node.view()["forget"]["done"])
            assert forget(node, "--check") == (revision, {"a": "done"}) and grep(node) == []
            make_cluster.end(cluster)
        finally:
            cluster.kill_all()
