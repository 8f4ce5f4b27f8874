"""`coracle recover --until`: somebody has dropped a collection, and wants it back."""

import json
import re
import tarfile
from pathlib import Path

import pytest
from documents import documents, wait_same
from lines import NDJSON
from process import run

OLD_DATA = Path(__file__).parents[1] / "upgrade/old_data"


def coracle(node, *arguments, status=0):
    return run(node.folder, *arguments, status=status)


def drop_revision(node):
    """As a person finds it: the revision before the last drop in the log."""
    log = coracle(node, "inspect", node.data_dir, "--log").stdout
    return int(re.findall(r"^\d+ .* drop +items, .*'coracle recover --until (\d+)'", log, re.MULTILINE)[-1])


def serve_alone(make_cluster, data_dir):
    """A node on that directory, with addresses of its own."""
    cluster = make_cluster(1)
    cluster.nodes[0].data_dir = data_dir
    cluster.start()
    return cluster.wait_leader()


def test_a_dropped_collection_comes_back(make_cluster):
    """Goal: while the cluster runs, its documents as of before the drop are put in a directory of their own, byte for
    byte, served from there, and sent back. The node that they came from does not notice."""
    cluster = make_cluster(3).start()
    leader, (follower, _) = cluster.wait_formed()
    for number in range(50):
        assert leader.put(f"d{number}", json.dumps({"price": 0.10, "number": number})).status == 201
    kept = wait_same(cluster.nodes)
    assert leader.request("DELETE", "/v1/collections/items?drop=true").status == 204
    assert leader.put("d7", '{"late":true}').status == 201
    wait_same(cluster.nodes)
    until = drop_revision(follower)
    assert leader.logged(rf"collection items was dropped at revision {until + 1}: ")

    before = follower.folder / "before"
    told = coracle(follower, "recover", follower.data_dir, "--until", until, "--into", before).stdout
    assert re.search(r"items +49 deleted, 1 changed, 0 created", told), told
    alone = serve_alone(make_cluster, before)
    assert documents(alone) == kept

    export = alone.get("/v1/collections/items", headers={"Accept": NDJSON})
    answer = leader.request("POST", "/v1/collections/items", export.body, {"Content-Type": NDJSON})
    assert answer.status == 200, answer
    bodies = {key: body for key, (body, _) in wait_same(cluster.nodes).items()}
    assert json.loads(bodies.pop(("items", "d7"))) == {"id": "d7", "late": True}  # written since, and left as it is
    assert bodies == {key: body for key, (body, _) in kept.items() if key[1] != "d7"}


def test_in_place(make_cluster):
    """Goal: a stopped node of one goes back itself; it asks first, and refuses what is not there."""
    cluster = make_cluster(1).start()
    node = cluster.wait_leader()
    assert node.put("a", '{"n":1}').status == 201
    kept = documents(node)
    assert node.request("DELETE", "/v1/collections/items?drop=true").status == 204
    assert "--into" in coracle(node, "recover", node.data_dir, "--until", 1, status=1).stderr  # it runs
    assert node.stop() == 0
    until = drop_revision(node)
    beyond = coracle(node, "recover", node.data_dir, "--until", until + 100, "--yes", status=1)
    assert re.search(rf"no revision {until + 100} yet: the newest in this directory is \d+", beyond.stderr), beyond
    assert "--yes" in coracle(node, "recover", node.data_dir, "--until", until, status=1).stderr
    coracle(node, "recover", node.data_dir, "--until", until, "--yes")
    node.start().wait_ready()
    assert documents(node) == kept
    newest = node.put("b", "{}").revision
    assert newest > until + 1  # no revision of the old cluster comes again


@pytest.mark.parametrize("name", ["log", "snapshot"])
def test_a_directory_of_an_older_version(make_cluster, name):
    """Goal: it goes back too, as far as its log does, and says how far that is."""
    (node,) = make_cluster(1).nodes
    with tarfile.open(OLD_DATA / f"{name}.tar.xz") as archive:
        archive.extractall(node.data_dir)
    start = json.loads(coracle(node, "inspect", node.data_dir, "--json").stdout)["next_start"]
    first, last = start["first_revision"], start["last_index"]
    assert 0 < first < last
    if first > 1:
        refused = coracle(node, "recover", node.data_dir, "--until", first - 1, "--yes", status=1)
        assert f"has revisions {first} to {last}" in refused.stderr
    then = json.loads((OLD_DATA / f"{name}.json").read_text(encoding="utf-8"))["documents"]
    until = last - 1
    expected = {(d["collection"], d["id"]) for d in then if int(d["etag"].strip('"')) <= until}
    before = node.folder / "before"
    coracle(node, "recover", node.data_dir, "--until", until, "--into", before)
    found = documents(serve_alone(make_cluster, before))
    assert expected <= found.keys()
    assert all(int(etag.strip('"')) <= until for _, etag in found.values())
