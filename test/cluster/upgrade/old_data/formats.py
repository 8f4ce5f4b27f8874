"""Makes the data that test_old_formats.py reads: a directory NAME.tar.xz, and its backup NAME.backup.

    CORACLE_BIN=PROGRAM python3 -B test/cluster/upgrade/old_data/formats.py NAME

    notes      of 0.10.0, which took the format uuid and "x-digits" for notes, and stored schemas that are refused now
    formats    of 0.11.0, whose tables have the mark under which both act

Each has its collections twice: once in the snapshot, and once in the log."""

import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[2] / "harness"), str(HERE.parents[1]), str(HERE.parent)]

from cluster import Cluster  # noqa: E402
from node import Node  # noqa: E402
from old_data.make import OWNER, PHOTOS, SMALL_LOG, TAKEN, TIME, without_owner, write_until_snapshot  # noqa: E402
from process import run  # noqa: E402
from related import Database  # noqa: E402

PARTS = ("first", "second")
# Each would be refused as a new declaration with these parameters.
REFUSED_NOW = {
    "tasks": ("", {"properties": {"state": {"default": "open"}, "created": TIME | {"x-timestamp": "created"}}}),
    "goods": ("", {"price": {"type": "number"}}),
    "visits": ("strict=true", {"properties": {"at": TIME | {"x-timestamp": "updated", "x-digits": 6}}}),
    "posts": ("table=true", {"properties": {"tags": {"type": "array", "maxLength": 1}, "at": {"x-digits": "many"}}}),
}


def declare(node: Node, name: str, part: str) -> None:
    db = Database(node)
    db.put(f"photos-{part}/schema/current?table=true", PHOTOS)
    db.put(f"photos-{part}/a", {"owner": OWNER.upper() if name == "notes" else OWNER, "taken": TAKEN})
    if name == "notes":
        for collection, (query, schema) in REFUSED_NOW.items():
            db.put(f"{collection}-{part}/schema/current?{query}", schema)


def make(name: str, folder: Path) -> None:
    cluster = Cluster(folder, 1, [*SMALL_LOG, "--history", "off"])
    node = cluster.start().wait_leader()
    declare(node, name, "first")
    write_until_snapshot(node, node, node.view()["commit"])
    assert node.stop() == 0
    node.options = [option for option in node.options if option not in SMALL_LOG]
    node.start().wait_ready()
    declare(node, name, "second")
    run(folder, "backup", "--node", node.address, "--overwrite", HERE / f"{name}.backup", status=0)
    assert cluster.shut_down() == []
    with tarfile.open(HERE / f"{name}.tar.xz", "w:xz", preset=9) as archive:
        archive.add(node.data_dir, ".", filter=without_owner)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        make(sys.argv[1], Path(temporary))
