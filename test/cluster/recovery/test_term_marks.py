"""The marks of terms stand in the log, and only `coracle inspect` shows them."""

import json
import re

from client import wait_until
from cluster import Cluster
from process import run


def test_commands_work_across_marks(trio: Cluster) -> None:
    """Goal: changes, history, undo, backups and a recovery see the writes of three terms, and nothing between them."""
    node, followers = trio.wait_formed()

    def command(*arguments: object) -> str:
        return run(node.folder, *arguments, status=0, CORACLE_NODE=node.address).stdout

    def changes(since: str) -> dict:
        return node.get(f"/v1/changes?since={since}").json()

    command("put", "items", "oar", "{}")
    revision = node.get("/v1/collections/items/oar").revision
    position = changes("0")["position"]
    for leader, name in (followers[0], "sail"), (node, "mast"):
        command("lead", leader.name)
        command("put", "items", name, "{}")
    assert [change["id"] for change in changes(position)["changes"]] == ["sail", "mast"]

    def history() -> str:
        return command("history", "items", "--data-dir", node.data_dir).replace(str(node.data_dir), "")

    wait_until("the history has the last write", lambda: "mast" in history())
    assert "mark" not in history()
    backup = command("backup")
    assert json.loads(backup.splitlines()[0])["documents"] == 3 and "mark" not in backup
    last = node.get("/v1/collections/items/mast").revision
    command("undo", "items", "--to", revision, "--until", last, "--data-dir", node.data_dir, "--yes")
    assert node.get("/v1/collections/items").json() == [{"id": "oar"}]

    assert node.stop() == 0 and not trio.shut_down()
    marks = re.findall(r" mark +([0-9a-f]{16})$", command("inspect", node.data_dir, "--log"), re.MULTILINE)
    assert len(set(marks)) == len(marks) == 3

    command("recover", node.data_dir, "--yes")
    node.start().wait_logged("ready: open")
    command("put", "items", "keel", "{}")
    assert node.get("/v1/collections/items").json() == [{"id": "keel"}, {"id": "oar"}]
