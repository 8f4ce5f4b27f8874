"""Goal: one command adds a field to a table, and no command calls an unfinished table done.
Method: real nodes and commands. CORACLE_FILL_DOCUMENTS sets the size of the filling whose leader is lost."""

import json
import os
import time
from collections.abc import Callable
from pathlib import Path
from subprocess import CompletedProcess
from typing import Any

import pytest
from client import wait_until
from cluster import Cluster
from fake_node import FakeNode, ok, problem
from lines import import_lines
from node import Node
from process import begin, run

FAILED, USAGE, CONFLICT, UNAVAILABLE = 1, 2, 4, 5
ITEMS = "/v1/collections/items"
DOCUMENTS = int(os.environ.get("CORACLE_FILL_DOCUMENTS", 20_000))
OLD = {"properties": {"n": {"type": "number"}}}
NEW = {"properties": OLD["properties"] | {"paid": {"type": "boolean", "default": False}}}


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    node = make_cluster(1, ["--expect", "1"]).start().wait_leader()
    import_lines(node, "items", b'{"id":"a","n":1}\n{"id":"b","n":2}\n')
    return node


def command(node: Node, *words: Any, status: int | None = 0, **more: Any) -> CompletedProcess[str]:
    return run(node.folder, *words, status=status, CORACLE_NODE=node.address, **more)


def set_schema(node: Node, schema: Any, *words: str, **more: Any) -> CompletedProcess[str]:
    return command(node, "schema", "items", "--set", "-", *words, input=json.dumps(schema), **more)


def declarations(node: Node, action: str, items: Any, *words: str, **more: Any) -> CompletedProcess[str]:
    text = json.dumps({"collections": {"items": items}}, indent=1)
    return command(node, "declarations", action, "-", *words, input=text, **more)


def kind(node: Node) -> str:
    for row in node.get("/v1/schemas").json():
        return next((mark for mark in ("unfinished", "table", "strict") if row.get(mark)), "plain")
    return "none"


def count_unpaid(node: Node) -> int:
    return int(node.get(ITEMS + "?paid:eq=false&limit=1").header("x-total-count"))


def add_token(node: Node, name: str, may: str, **more: Any) -> str:
    return node.request("POST", "/v1/tokens", json.dumps({"name": name, "may": may, **more})).json()["token"]


def make_unfinished(node: Node) -> None:
    """Takes the node back to the moment at which a filling began."""
    begun = node.view()["applied"] + 1
    set_schema(node, NEW, "--table", "--fill")
    node.stop()
    command(node, "recover", node.data_dir, "--until", begun, "--yes")
    assert "1 collections have a schema" in command(node, "inspect", node.data_dir).stdout
    node.start()
    node.wait_ready()
    assert kind(node) == "unfinished"


def test_schema_adds_a_field_and_goes_back(node: Node) -> None:
    assert "--fill needs a table" in set_schema(node, NEW, "--strict", "--fill", status=USAGE).stderr
    assert set_schema(node, OLD, "--table").stdout == "Set the table items. It fits the 2 documents there.\n"
    for words in ([], ["--dry-run"], ["--keep-existing"]):
        done = set_schema(node, NEW, *words, status=CONFLICT)
        assert "needs --fill" in done.stderr and "2 documents (/paid)" in done.stderr and done.stdout == ""
    assert json.loads(set_schema(node, NEW, "--output=json", status=CONFLICT).stdout)["incomplete"] == 2
    assert "It would fill 2 documents" in set_schema(node, NEW, "--fill", "--dry-run").stdout
    required = {"properties": OLD["properties"] | {"x": {"type": "string"}}, "required": ["x"]}
    assert "needs a default" in set_schema(node, required, "--fill", status=CONFLICT).stderr
    shown = command(node, "schema", "items")
    assert (json.loads(shown.stdout), shown.stderr) == (OLD, "items is a table.\n")

    assert set_schema(node, NEW, "--fill").stdout.endswith("Filled 2 documents of items: /paid\n")
    kinds = {"--strict": "table", "--no-table": "strict", "--table": "table", "--no-strict": "plain"}
    for option, wanted in kinds.items():
        set_schema(node, NEW, option)
        assert (kind(node), count_unpaid(node)) == (wanted, 2)


def test_options_that_contradict(node: Node) -> None:
    for line, said in (
        ("schema items --table", "need --set"),
        ("schema items --fill --remove", "excludes"),
        ("schema items --set - --table --no-strict", "end a table"),
        ("schema items --set - --fill --no-table", "end a table"),
        ("schema items --set - --fill --keep-existing", "exclude each other"),
        ("declarations diff - --fill", "applies only"),
    ):
        assert said in command(node, *line.split(), status=USAGE).stderr


def test_declarations_add_a_field_with_its_indexes(node: Node) -> None:
    declarations(node, "apply", {"strict": True, "schema": OLD})
    schema = {"properties": NEW["properties"] | {"code": {"type": ["string", "null"], "default": None}}}
    file = {"table": True, "schema": schema, "indexes": {"paid": {}, "code": {"unique": True}}}
    shown = declarations(node, "diff", file, status=CONFLICT).stdout
    assert "replace the strict schema by a table" in shown and "fill 2 documents (/" in shown and "warning" not in shown
    reader = add_token(node, "reader", "read")
    assert "were not counted" in declarations(node, "diff", file, status=CONFLICT, CORACLE_TOKEN=reader).stdout
    said = declarations(node, "apply", file, status=CONFLICT).stderr
    assert "needs --fill" in said and "after 0 of 3 changes" in said

    shop = add_token(node, "shop", "write", collections=["items"])
    assert "Filled 2 documents" in declarations(node, "apply", file, "--fill", CORACLE_TOKEN=shop).stdout
    assert count_unpaid(node) == 2
    assert json.loads(command(node, "declarations", "dump").stdout) == {"collections": {"items": file}}
    assert declarations(node, "apply", file, "--fill").stdout == "The cluster matches the file.\n"

    # The index comes after the filling, so it sees the duplicates that a default makes.
    schema["properties"]["slug"] = {"default": ""}
    file["indexes"]["slug"] = {"unique": True}
    assert "cannot be unique" in declarations(node, "apply", file, "--fill", status=CONFLICT).stderr
    command(node, "patch", "items", "a", '{"slug":"a"}')
    assert declarations(node, "apply", file).stdout.endswith("Made 1 change.\n")


def test_a_file_ends_a_table_only_if_it_says_so(node: Node) -> None:
    declarations(node, "apply", {"table": True, "schema": OLD})
    strict = {"strict": True, "schema": NEW}
    assert "stays one" in declarations(node, "apply", strict, "--prune", "--fill").stderr
    assert count_unpaid(node) == 2
    for file, wanted in ((strict | {"table": False}, "strict"), ({"schema": NEW}, "plain")):
        assert "defaults and timestamps" in declarations(node, "apply", file, status=CONFLICT).stdout
        assert kind(node) == "table"
        declarations(node, "apply", file, "--prune", "--fill")
        assert kind(node) == wanted
        declarations(node, "apply", {"table": True, "schema": NEW})

    assert "always strict" in declarations(node, "diff", strict | {"strict": False, "table": True}, status=USAGE).stderr
    wrong = {"table": True, "schema": {"properties": {"n": {"type": "number", "default": "x"}}}}
    assert "line 9: " in declarations(node, "diff", wrong, status=USAGE).stderr


def test_status_shows_an_unfinished_table_and_its_remedy(node: Node) -> None:
    make_unfinished(node)
    assert "unfinished table, so queries on /paid" in command(node, "schema", "items").stderr
    for name in ("list", "count", "export"):
        said = command(node, name, "items", "paid:eq=false", status=FAILED).stderr
        assert "--fill" in said and "existing=" not in said
    shown = command(node, "status").stdout
    assert shown.startswith("attention: ") and "run 'coracle schema --fill items'" in shown

    shop = add_token(node, "shop", "write", collections=["items"])
    for token, has_finding, has_name in (
        (shop, True, True),
        (add_token(node, "monitor", "watch"), True, False),
        (add_token(node, "other", "write", collections=["other"]), False, False),
    ):
        view = node.get("/v1/cluster", headers={"Authorization": f"Bearer {token}"}).body
        assert (b"table_unfinished" in view, b"items" in view) == (has_finding, has_name)

    command(node, "schema", "--fill", "items", CORACLE_TOKEN=shop)
    assert "unfinished" not in command(node, "status").stdout and count_unpaid(node) == 2


def test_a_filling_that_begins_between_two_reads_is_seen(node: Node, fake_node: Callable[..., FakeNode]) -> None:
    """Method: a stand-in repeats the node's lists from before a filling, and its schema from during the filling."""
    set_schema(node, OLD, "--table")
    stand_in = fake_node("a")
    for path in ("/v1/indexes", "/v1/cluster", "/v1/schemas", "/v1/searches", "/v1/references"):
        stand_in.replies["GET", path] = ok(node.get(path).json())
    make_unfinished(node)
    path = ITEMS + "/schema/current"
    schema = node.get(path)
    stand_in.replies["GET", path] = (200, schema.json(), {"Coracle-Table": schema.header("coracle-table")})
    assert "items is unfinished" in command(node, "declarations", "dump", "--node", stand_in.address).stderr


def test_declarations_finish_a_restored_table(node: Node, make_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    make_unfinished(node)
    command(node, "backup", tmp_path / "saved")
    command(node, "restore", "--check", tmp_path / "saved")
    other = make_cluster(1).start().wait_leader()
    assert "run 'coracle schema --fill items'" in command(other, "restore", tmp_path / "saved").stderr
    file = {"table": True, "schema": NEW}
    assert "items is unfinished" in command(other, "declarations", "dump").stderr
    shown = declarations(other, "diff", file, "--allow-extra", status=CONFLICT).stdout
    assert "items: finish the unfinished table\n    fill 2 documents (/paid); with --fill\n" in shown
    declarations(other, "apply", file, status=CONFLICT)
    declarations(other, "apply", file, "--fill")
    assert (kind(other), count_unpaid(other)) == ("table", 2)


def test_a_lock_in_a_table(node: Node) -> None:
    taken = {"type": "string", "format": "date-time", "x-timestamp": "updated"}
    schema = {"properties": {"holder": {}, "host": {}, "pid": {}, "taken": taken, "team": {"default": "ops"}}}
    command(node, "schema", "locks", "--set", "-", "--table", input=json.dumps(schema))
    path = "/v1/collections/locks/job"
    assert json.loads(command(node, "lock", "job", "--", "curl", "-s", node.url + path).stdout)["team"] == "ops"
    assert node.get(path).status == 404


@pytest.mark.elections
def test_a_filling_continues_through_a_killed_leader(trio: Cluster, tmp_path: Path) -> None:
    # Unlike a plain request, the command survives the election that a busy machine may cause.
    command(trio.wait_leader(), "import", "-", "--collection=items", "--new-ids", input='{"n":1}\n' * DOCUMENTS)
    leader, followers = trio.wait_formed()
    (tmp_path / "new.json").write_text(json.dumps(NEW))
    nodes = ",".join(node.address for node in (leader, *followers))
    with begin(tmp_path, "schema", "items", "--set", "new.json", "--table", "--fill", "--node", nodes) as filling:
        wait_until("the filling has begun", lambda: kind(leader) != "none", every_s=0.001)
        leader.kill()
        said = filling.communicate()
    assert filling.returncode == 0, said
    leader = trio.wait_leader()
    assert (kind(leader), count_unpaid(leader)) == ("table", DOCUMENTS)


def test_timeout_limits_an_outage_but_no_filling(fake_node: Callable[[str], FakeNode], tmp_path: Path) -> None:
    fake = fake_node("a")

    def fill(reply: Any, status: int) -> CompletedProcess[str]:
        fake.replies["PUT", ITEMS + "/schema/current?dry_run=false&existing=fill"] = reply
        words = ["schema", "items", "--set", "-", "--fill", "--timeout", "100ms", "--node", fake.address]
        return run(tmp_path, *words, input="{}", status=status)

    def respond_late() -> Any:
        time.sleep(0.4)
        return ok({"table": True, "checked": 1, "violations": 0, "filled": 1})

    assert "Filled 1 document" in fill(respond_late, 0).stdout
    done = fill(problem(504, "outcome_unknown", "The leader was lost."), UNAVAILABLE)
    assert "may be unfinished" in done.stderr and done.stdout == ""
    assert fill(ok("a proxy's page"), FAILED).stdout == ""
    assert "replaced" in fill(problem(409, "schema_replaced", "It was replaced."), CONFLICT).stderr
