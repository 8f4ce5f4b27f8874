"""Makes and unpacks the data directories of three nodes of a release, which were killed with SIGKILL.

    export CORACLE_BIN=$(test/cluster/upgrade/old_binary.sh BUILD VERSION)
    python3 -B test/cluster/upgrade/old_data/killed.py VERSION

Each node reaches the same state in another way, so a change in how old entries are applied makes them diverge:

    a   was the leader. It has every entry in its log, and an uncommitted tail
    b   has all committed entries, most of them in a snapshot that the release has written
    c   lags: it was killed before the second half of the writes

Both halves have what write_half() writes, as far as the release has it. The last committed entry drops the collection
`dropped`. The tail writes the document items/tail. In 0.2.0 it also has a forget, since a node that applies a forget
removes it from its log.

killed/PROTOCOL.tar.xz has a folder for each node. killed/PROTOCOL.json has:

    states      each node's last log index, and the hash of its store there, as the release has computed it
    dropped     the revision of the drop, and the documents that it has deleted
    documents   the committed documents, with their bytes and ETags
    tail        the document of the tail
    keyed       each write with an idempotency key, and how the release answers it when it is sent again"""

import contextlib
import json
import shutil
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[2] / name) for name in ("harness", "cluster", "cluster/upgrade")]

from client import document_path, request_bytes, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from documents import documents, wait_same  # noqa: E402
from node import Node  # noqa: E402
from old_data import make  # noqa: E402
from process import kill_together, run  # noqa: E402
from releases import release_of  # noqa: E402

FOLDER = HERE / "killed"
RELEASES = {
    1: "0.1.0-build1", 9: "0.1.0-build3", 10: "0.2.0", 12: "0.4.0", 15: "0.9.0", 16: "0.10.0", 17: "0.11.0",
}  # by protocol
# The protocol versions that have brought the features.
INDEXES, EXPIRY, TOKENS, UNIQUE, CLAIMS, SCHEMAS, MORE_INDEXES, RELATIONS, NOTES = 6, 6, 8, 10, 10, 11, 12, 15, 17
KEEPS_CLAIMED_IDS = 10  # the only version whose forget leaves the ids in the keys of claims
FORGET = "/v1/cluster/forget"
TAIL = b'{"id":"tail"}'


def noted_of(protocol: int) -> dict[str, Any]:
    return json.loads((FOLDER / f"{protocol}.json").read_text(encoding="utf-8"))


def pack(protocol: int, cluster: Cluster) -> None:
    """Stores the zeros of the segments as holes, which cost no time to unpack. Python cannot write such an archive."""
    copies = cluster.folder / "copies"
    copies.mkdir()
    for node in cluster.nodes:
        subprocess.run(["cp", "-a", "--sparse=always", node.data_dir, copies / node.name], check=True)
    options = ["--sparse", "--sort=name", "--owner=0", "--group=0", "--numeric-owner", "--mtime=@0"]
    subprocess.run(["tar", "-cJf", FOLDER / f"{protocol}.tar.xz", *options, "a", "b", "c"], cwd=copies, check=True)


def unpack(protocol: int, cluster: Cluster) -> dict[str, Any]:
    """Gives the nodes a, b and c of a cluster that has never run their data directories. Returns PROTOCOL.json."""
    with tarfile.open(FOLDER / f"{protocol}.tar.xz") as archive, tempfile.TemporaryDirectory(dir=cluster.folder) as old:
        archive.extractall(old)
        for node in cluster.nodes:
            shutil.move(Path(old) / node.name, node.data_dir)
    return noted_of(protocol)


def inspect(node: Node, data_dir: Path | None = None) -> dict[str, Any]:
    return json.loads(run(node.folder, "inspect", "--json", data_dir or node.data_dir, status=0).stdout)


def last_index(node: Node) -> int:
    return inspect(node)["next_start"]["last_index"]


def state_of(node: Node) -> dict[str, object]:
    """Recovers a copy of a stopped node. That applies its whole log and writes a snapshot, which has the hash.
    0.1.0-build1 can only recover in place."""
    copy = node.folder / "copy"
    shutil.copytree(node.data_dir, copy)
    run(node.folder, "recover", copy, "--yes", status=0)
    snapshot = max(inspect(node, copy)["snapshots"], key=lambda each: each["index"])
    return {"node": node.name, "index": last_index(node), "hash": snapshot["state_hash"]}


def exceed_index_limit(node: Node, part: str, protocol: int) -> None:
    """The refused declaration stays in the log. If it took effect there, the second duplicate would be lost."""
    name = f"indexed-{part}"
    indexes = f"/v1/collections/{name}/indexes"
    for number in range(16 if protocol >= MORE_INDEXES else 8):
        assert node.request("PUT", f"{indexes}/field{number}").status == 201
    before = node.view()["applied"]
    refused = node.request("PUT", f"{indexes}/mail" + "?unique=true" * (protocol >= UNIQUE))
    assert refused.code == "too_many_indexes" and node.view()["applied"] > before, refused
    for duplicate in ("first", "second"):
        assert node.put(duplicate, '{"mail": "ada@example.org"}', name).status == 201


def let_documents_expire(node: Node, part: str) -> None:
    for name, seconds in ((f"{part}-kept", make.TEN_YEARS_S), (f"{part}-expired", 1)):
        assert node.request("PUT", f"/v1/collections/sessions/{name}?expires_in={seconds}", "{}").status == 201
    wait_until("it has expired", lambda: node.get(document_path("sessions", f"{part}-expired")).status == 404)


def write_with_limited_token(node: Node, part: str) -> list[dict[str, object]]:
    token = {"name": f"shop-{part}", "may": "write", "collections": ["orders"], "token": f"{make.TOKEN}-{part}"}
    assert node.request("POST", "/v1/tokens", json.dumps(token)).status == 201
    order: make.Write = ("POST", "/v1/collections/orders", "{}", {"Authorization": f"Bearer {token['token']}"})
    return make.send_twice(node, [order], f"shop-{part}")


def write_half(node: Node, part: str, protocol: int) -> list[dict[str, object]]:
    """Returns the writes that have a key. Those of fill() include transactions."""
    keyed = make.fill(node, part)
    if protocol >= INDEXES:
        exceed_index_limit(node, part, protocol)
    if protocol >= EXPIRY:
        let_documents_expire(node, part)
    if protocol >= TOKENS:
        keyed += write_with_limited_token(node, part)
    if protocol >= CLAIMS:
        keyed += make.claim(node, part)
    if protocol >= SCHEMAS:
        make.declare_schema(node, f"boats-{part}")
    if protocol >= RELATIONS:
        make.declare_relations(node, part)  # it renames a field
    if protocol >= NOTES:
        make.use_protocol_17(node, part, keyed)
    return keyed


def start_with_leader(cluster: Cluster, leader: Node) -> None:
    """0.1.0-build1 cannot transfer the leadership, so other leaders are restarted until this node wins."""
    cluster.start()
    for _ in range(50):
        if (elected := cluster.wait_formed()[0]) is leader:
            return
        assert elected.stop() == 0
        cluster.wait_leader()
        elected.start()
    raise AssertionError(f"{leader} has won no election")


def kill_with_tail(leader: Node, follower: Node, protocol: int) -> int:
    """Kills both once the leader has stored writes that the follower has not read. Returns the document's revision."""
    committed = last_index(leader)
    writes = [request_bytes("PUT", make.item("tail"), TAIL)]
    if protocol == KEEPS_CLAIMED_IDS:
        writes.append(request_bytes("POST", FORGET))
    follower.pause()
    with contextlib.ExitStack() as connections:
        for count, write in enumerate(writes, 1):
            connections.enter_context(leader.connect()).send(write)
            wait_until("the leader has stored it", lambda: last_index(leader) == committed + count)
        kill_together([leader, follower])
    assert last_index(follower) == committed
    return committed + 1


def make_killed(protocol: int, folder: Path) -> None:
    cluster = Cluster(folder)
    a, b, c = cluster.nodes
    b.options += make.SMALL_LOG
    start_with_leader(cluster, a)
    keyed = write_half(a, "first", protocol)
    wait_same(cluster.nodes)
    c.kill()

    keyed += write_half(a, "second", protocol)
    make.write_until_snapshot(a, b, a.view()["commit"])
    for name in ("a", "b"):
        assert a.put(name, "{}", "dropped").status == 201
    before = documents(a)
    assert a.request("DELETE", "/v1/collections/dropped").status == 204
    drop = a.view()["applied"]
    committed = wait_same([a, b])
    tail = kill_with_tail(a, b, protocol)
    assert not inspect(a)["snapshots"] and not inspect(c)["snapshots"]

    pack(protocol, cluster)
    deleted = {key: before[key] for key in sorted(before.keys() - committed.keys())}
    make.write_notes(FOLDER / f"{protocol}.json", {
        "states": [state_of(node) for node in cluster.nodes],
        "dropped": [row | {"revision": drop} for row in make.rows_of(deleted)],
        "documents": make.rows_of(committed),
        "tail": make.rows_of({("items", "tail"): (TAIL, f'"{tail}"')}),
        "keyed": keyed,
    })


def main() -> None:
    (version,) = sys.argv[1:]
    protocol = release_of(version).protocol
    assert RELEASES[protocol] == version
    with tempfile.TemporaryDirectory() as folder:
        make_killed(protocol, Path(folder))


if __name__ == "__main__":
    main()
