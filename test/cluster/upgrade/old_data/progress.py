"""Makes progress.tar.xz, which test_old_data.py reads. Its snapshot is of version 12, and was made by 0.11.0.

    CORACLE_BIN=BUILD/coracle python3 -B test/cluster/upgrade/old_data/progress.py

The snapshot has a bulk update and an import that were interrupted, and a bulk delete that has ended. The log has a
second import that was interrupted."""

import json
import sys
import tarfile
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[2] / "harness"), str(HERE.parents[1]), str(HERE.parent)]

from client import request_bytes, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from node import Node  # noqa: E402
from old_data.make import SMALL_LOG, without_owner, write_until_snapshot  # noqa: E402

INVOICES, LINES = 20_000, 600
NDJSON = {"Content-Type": "application/x-ndjson", "Prefer": "return=minimal"}
# Every third line waits for its parent, which is the last line.
PEOPLE = [json.dumps({"id": f"{n}", "boss": f"{LINES - 1}" if n % 3 == 0 else None}) + "\n" for n in range(LINES)]
UPDATE = (
    "PATCH",
    "/v1/collections/invoices?fee:gte=0&limit=all",
    '[{"op":"increment","path":"/fee","value":5}]',
    {"Idempotency-Key": "update"},
)
DELETE = ("DELETE", "/v1/collections/drafts?id:exists=true&limit=all", None, {"Idempotency-Key": "delete"})


def import_of(name: str) -> tuple[str, str, str, dict[str, str]]:
    return "POST", f"/v1/collections/{name}", "".join(PEOPLE), NDJSON | {"Idempotency-Key": name}


def restart(node: Node) -> None:
    node.kill()
    node.start()
    node.wait_ready()


def interrupt_import(node: Node, name: str) -> None:
    assert node.request("PUT", f"/v1/collections/{name}/references/boss?to={name}").status == 201
    with node.connect() as connection:
        connection.send(request_bytes(*import_of(name))[: -len("".join(PEOPLE[-10:]))])
        wait_until("the lines are stored", lambda: node.get(f"/v1/collections/{name}/{LINES - 11}").status == 200)
        restart(node)


def interrupt_update(node: Node) -> None:
    invoices = "".join(f'{{"id":{n},"fee":0}}\n' for n in range(INVOICES))
    assert node.request("POST", "/v1/collections/invoices", invoices, NDJSON).body == b""
    with node.connect() as connection:
        connection.send(request_bytes(*UPDATE))
        wait_until("it has begun", lambda: node.get("/v1/collections/invoices/0").json()["fee"] > 0, every_s=0)
        restart(node)
    assert len(node.get("/v1/collections/invoices?group=fee").json()) == 2


def make(folder: Path) -> None:
    cluster = Cluster(folder, 1, [*SMALL_LOG, "--history", "off"])
    node = cluster.start().wait_leader()
    assert node.put("a", "{}", "drafts").status == 201
    assert node.request(*DELETE).json() == {"changed": 1}
    interrupt_update(node)
    interrupt_import(node, "crew")
    write_until_snapshot(node, node, node.view()["commit"])
    node.options = [option for option in node.options if option not in SMALL_LOG]
    restart(node)
    interrupt_import(node, "staff")
    assert cluster.shut_down() == []
    with tarfile.open(HERE / "progress.tar.xz", "w:xz", preset=9) as archive:
        archive.add(node.data_dir, ".", filter=without_owner)


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary:
        make(Path(temporary))
