"""Messages keep the letters of names, and lose their control characters. Their advice works when it is followed."""

import json
import re
import shlex
from collections.abc import Callable
from pathlib import Path

from cluster import Cluster
from process import run

NAME = "größe大\u202e\u009b"


def assert_shows_name(text: str) -> None:
    assert "größe大" in text and not re.search("[\u202e\u009b]", text), ascii(text)


def test_the_error_of_a_node(shared_trio: Cluster) -> None:
    node = shared_trio.wait_leader()
    schema = json.dumps({"properties": {"größe": {"type": "number"}}})
    assert node.request("PUT", "/v1/collections/shoes/schema/current?strict=true", schema).status == 201
    assert "größe" in run(node.folder, "list", "shoes", "gröse:gt=4", "--node", node.address).stderr
    assert_shows_name(run(node.folder, "list", "shoes", f"{NAME}:gt=4", "--node", node.address).stderr)


def test_the_text_of_a_file(tmp_path: Path) -> None:
    (tmp_path / "table.csv").write_text(f"id,n\n1,5\n2,7\n3,8\n4,9\n5,{NAME}\n")
    assert_shows_name(run(tmp_path, "csv", tmp_path / "table.csv").stderr)


def test_the_name_of_a_file(shared_trio: Cluster, tmp_path: Path) -> None:
    node = shared_trio.wait_leader()
    (tmp_path / NAME).mkdir()
    (tmp_path / NAME / "other").touch()
    for command in ("csv", "import", "inspect", "recover", "restore", "history --data-dir", "list --limit",
                    "declarations apply", "schema items"):
        done = run(tmp_path, *command.split(), NAME, cwd=tmp_path, CORACLE_NODE=node.address)
        assert_shows_name(f"{command}: {done.stdout}{done.stderr}")


def test_each_offered_table_has_its_own_collection(shared_trio: Cluster, tmp_path: Path) -> None:
    node = shared_trio.wait_leader()
    names = ["shop_users", "shop.users", "shop_users_2", "ü" * 70 + "a", "ü" * 70 + "b"]
    (tmp_path / "all.json").write_text(json.dumps({name: [{"id": "1", "from": name}] for name in names}))
    command = ["import", tmp_path / "all.json", "--yes", "--node", node.address]
    offers = re.findall(r"^  (--collection=(\S+) .*?)  1 document", run(tmp_path, *command, status=1).stderr, re.M)
    for options, _ in offers:
        run(tmp_path, *command, *shlex.split(options), status=0)
    assert [node.get(f"/v1/collections/{collection}/1").json()["from"] for _, collection in offers] == names


def test_an_empty_file_is_refused(shared_trio: Cluster, tmp_path: Path) -> None:
    (tmp_path / "none.csv").touch()
    command = ["import", tmp_path / "none.csv", "--node", shared_trio.wait_leader().address]
    assert "the file is empty" in run(tmp_path, *command, status=1).stderr
    assert "warning" not in run(tmp_path, *command, "--allow-empty", status=0).stderr


def test_recover_quotes_its_directory(make_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    node = make_cluster(1).start().wait_leader()
    assert node.put("one", "{}").status == 201
    node.stop()
    copy = tmp_path / "Ann's data"
    text = run(tmp_path, "recover", node.data_dir, "--into", copy, status=0).stdout
    assert shlex.split(text.split("coracle serve")[-1])[:2] == ["--data-dir", str(copy)]
