"""A large collection is dropped, and nodes die while they remove its documents."""

from documents import documents, wait_same
from lines import check_created, collection_path, import_file, make_lines

MANY = 30_000


def fill(cluster, folder):
    """MANY documents in "large", and three elsewhere."""
    leader, followers = cluster.wait_formed()
    file = folder / "lines"
    file.write_bytes(make_lines(MANY))
    check_created(import_file(leader, "large", file), MANY)
    for collection in ("larg", "large-", "other"):
        assert leader.put("1", '{"kept":true}', collection).status == 201
    return leader, followers


KEPT = {"larg": 1, "large-": 1, "other": 1}


def test_it_is_gone_for_good(make_cluster, tmp_path):
    """Goal: who is killed while it takes the documents out, and who was away, comes to the same; so do all of them when
    they were killed together."""
    cluster = make_cluster(3).start()
    leader, (killed, away) = fill(cluster, tmp_path)
    away.kill()
    assert leader.request("DELETE", collection_path("large") + "?drop=true").status == 204
    killed.kill()
    killed.start()
    away.start()
    cluster.wait_formed()
    assert set(wait_same(cluster.nodes)) == {(name, "1") for name in KEPT}
    for node in cluster.nodes:
        node.kill()
    for node in cluster.nodes:
        node.start()
    leader, _ = cluster.wait_formed()
    assert set(documents(leader)) == {(name, "1") for name in KEPT}
