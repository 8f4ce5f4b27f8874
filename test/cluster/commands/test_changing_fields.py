"""Goal: a command that takes several requests stops if one of its fields is renamed or removed, even if the name is
valid again, and says how far it has come. Other changes of the schema do not stop it.
Method: the schema changes while the command waits for an answer, a response, its input or its reader."""

import fcntl
import json
import signal
import subprocess
import termios
from collections.abc import Callable
from typing import Any

import pytest
from changing_table import BREAKING, CHANGES, HARMLESS, change_schema, create, declare, rows, table
from client import DEADLINE_S, wait_until
from cluster import Cluster
from commands.test_bulk_commands import Proxy, ask, stored
from fake_node import FakeNode
from lost_members import numbered
from node import Node
from process import BINARY, begin, clean_environment, wait_state
from related import Database, command

pytestmark = pytest.mark.long

KEPT = ("--where", "keep:eq=true")


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    return make_cluster(1, ["--expect", "1"]).start().wait_leader()


def restart(node: Node) -> None:
    node.kill()
    node.start()
    node.wait_ready()
    wait_until("the node serves reads", lambda: node.get("/v1/schemas").status == 200)


def names_the_field(errors: str) -> bool:
    return "keep" in errors and ("renamed" in errors or "removed" in errors)


@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("verb", ["delete", "patch"])
def test_a_change_between_the_count_and_the_answer(node: Node, verb: str, change: str) -> None:
    create(node, "items", rows(6))
    terminal = ask(node, verb, "items", *KEPT, *(['{"text":"new"}'] if verb == "patch" else []))
    change_schema(node, "items", change)
    before = stored(node)
    status, _ = terminal.end(b"y\n")
    if change in BREAKING:
        assert status != 0 and "0 of 3 documents" in terminal.text and names_the_field(terminal.text), terminal.text
        assert stored(node) == before
    else:
        assert status == 0 and "ed 3 documents." in terminal.text, terminal.text
        assert [id for id, row in stored(node).items() if row["text"] == ""] == ["d00000", "d00002", "d00004"]


@pytest.mark.parametrize("change", ["swap", "replacement"])
@pytest.mark.parametrize("patch", ['{"keep":true}', '[{"op":"add","path":"/keep","value":true}]'])
@pytest.mark.parametrize("fields", [{}, {"other": False}], ids=["unwritten", "rewritten"])
def test_the_fields_of_a_patch_count_too(node: Node, fields: Any, patch: str, change: str) -> None:
    """A document without the renamed fields keeps its revision, so the condition of its write still holds."""
    create(node, "items", [{"id": "a"} | fields])
    terminal = ask(node, "patch", "items", "--where", "id:exists=true", patch)
    change_schema(node, "items", change)
    is_done = terminal.end(b"y\n")[0] == 0
    assert is_done == (stored(node)["a"].get("keep") is True) == (change not in BREAKING), terminal.text
    assert is_done or names_the_field(terminal.text)


@pytest.mark.parametrize("change", ["rename", "swap"])
def test_a_change_between_two_transactions(node: Node, fake_node: Callable[..., FakeNode], change: str) -> None:
    """The response to the first transaction is lost, so its repetition meets the change too."""
    create(node, "items", rows(600))

    def after_write(number: int) -> bool:
        if number == 1:
            change_schema(node, "items", change)
        return number == 1

    proxy = Proxy(fake_node("p"), node, after_write)
    patch = json.dumps({"text": "x" * 5000})  # so that a transaction takes only some of the matches
    done = command(node, "patch", "items", *KEPT, patch, "--yes", status=None, CORACLE_NODE=proxy.address)
    report, patched = json.loads(done.stdout), [id for id, row in stored(node).items() if row["text"]]
    assert done.returncode == 4 and names_the_field(done.stderr), done.stderr
    assert 0 < report["changed"] == len(patched) < 300 and report["skipped"] == 0
    assert all(int(id[1:]) % 2 == 1 for id in patched)


@pytest.mark.parametrize("change", ["rename", "removal", "swap"])
def test_a_delete_that_loses_its_field_ends_with_status_4(
    node: Node, fake_node: Callable[..., FakeNode], change: str
) -> None:
    """Status 2 would blame the arguments, though documents have been deleted."""
    create(node, "items", rows(2010))

    def after_write(number: int) -> bool:
        if number == 1:
            change_schema(node, "items", change)
        return False

    proxy = Proxy(fake_node("p"), node, after_write)
    done = command(node, "delete", "items", *KEPT, "--yes", status=4, CORACLE_NODE=proxy.address)
    assert 0 < json.loads(done.stdout)["changed"] < 1005 and names_the_field(done.stderr), done.stderr


@pytest.mark.parametrize("change", CHANGES)
def test_a_change_between_two_pages(node: Node, change: str) -> None:
    """The first page does not fit into the pipe, so the command waits for its reader."""
    documents = rows(2010, "x" * 200)
    create(node, "items", documents)
    with begin(node.folder, "list", "items", *KEPT, "--node", node.address) as listing:
        first = listing.stdout.readline()
        change_schema(node, "items", change)
        ids = [json.loads(line)["id"] for line in [first, *listing.stdout]]
        errors = listing.stderr.read()
    matches = [row["id"] for row in documents if row["keep"]]
    if change in BREAKING:
        assert listing.returncode != 0 and "after 1,000 rows" in errors and names_the_field(errors), errors
    else:
        assert listing.returncode == 0, errors
    assert ids == (matches[:1000] if change in BREAKING else matches)


@pytest.mark.parametrize("change", ["rename", "swap", "replacement"])
def test_a_change_while_watch_is_disconnected(node: Node, change: str) -> None:
    create(node, "items", rows(2))
    with begin(node.folder, "watch", "items", *KEPT, "--node", node.address) as watch:
        try:
            assert "position" in watch.stdout.readline()
            watch.send_signal(signal.SIGSTOP)
            wait_state(watch.pid, "T")
            restart(node)
            change_schema(node, "items", change)
            watch.send_signal(signal.SIGCONT)
            shown = next((event["id"] for event in map(json.loads, watch.stdout) if "document" in event), None)
            assert shown == (None if change in BREAKING else "d00001")
            assert shown or (watch.wait(DEADLINE_S) != 0 and names_the_field(watch.stderr.read()))
        finally:
            watch.kill()


def test_watch_ends_with_the_problem_of_its_stream(node: Node) -> None:
    """The table loses its schema, so a new request would be accepted."""
    create(node, "items", rows(2))
    with begin(node.folder, "watch", "items", *KEPT, "--node", node.address) as watch:
        try:
            assert "position" in watch.stdout.readline()
            change_schema(node, "items", "rename")
            declare(node, "items", None)
            output, errors = watch.communicate(timeout=DEADLINE_S)
            assert watch.returncode != 0 and names_the_field(errors) and "problem" not in output
        finally:
            watch.kill()


@pytest.mark.parametrize("change", ["rename", "swap", "filling"])
def test_a_change_between_the_plan_of_an_undo_and_the_answer(node: Node, change: str) -> None:
    """The leader gives a renamed field its new name, so only a name that is valid again stops an undo."""
    create(node, "items", rows(4))
    deleted = json.loads(command(node, "delete", "items", *KEPT, "--yes").stdout)
    terminal = ask(node, *deleted["undo"].split()[1:3], "--data-dir", str(node.data_dir))
    change_schema(node, "items", change)
    status, _ = terminal.end(b"y\n")
    if change == "swap":
        assert status == 4 and names_the_field(terminal.text) and "0 of 2" in terminal.text, terminal.text
        assert len(stored(node)) == 2
    else:
        assert status == 0 and stored(node)["d00001"]["hold" if change == "rename" else "keep"], terminal.text


@pytest.mark.parametrize("change", ["rename", "swap", "filling"])
def test_a_change_while_the_pipe_of_an_import_is_open(node: Node, change: str) -> None:
    """The lines are long, so the command has read the first ones before the change."""
    create(node, "items", [])
    lines = [json.dumps(row) + "\n" for row in rows(200, "x" * 50_000)]
    words = [BINARY, "import", "-", "--collection", "items", "--output", "json", "--node", node.address]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(words, cwd=node.folder, env=clean_environment(node.folder), **pipes) as importing:
        importing.stdin.writelines(lines[:150])
        importing.stdin.flush()
        change_schema(node, "items", change)
        output, errors = importing.communicate("".join(lines[150:]), timeout=DEADLINE_S)
    assert json.loads(output)["created"] == Database(node).count("items") == (0 if change in BREAKING else 200)
    assert importing.returncode == (1 if change in BREAKING else 0), errors
    assert change not in BREAKING or names_the_field(errors), errors


@pytest.mark.parametrize("form", ["json", "csv"])
@pytest.mark.parametrize("is_late", [True, False], ids=["after_the_first_line", "before_it"])
def test_a_swap_while_an_import_first_reads_its_pipe(node: Node, is_late: bool, form: str) -> None:
    """Until its first byte, a producer may change the schema. An empty pipe shows that the command has read."""
    create(node, "items", [])
    first = '{"id":"a","keep":true,"other":false}\n' if form == "json" else "id,keep,other\na,true,false\n"
    words = [BINARY, "import", "-", "--collection", "items", "--node", node.address]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(words, cwd=node.folder, env=clean_environment(node.folder), **pipes) as importing:
        wait_state(importing.pid, "S")
        if is_late:
            importing.stdin.write(first)
            importing.stdin.flush()
            wait_until("an empty pipe", lambda: not any(fcntl.ioctl(importing.stdin, termios.FIONREAD, bytes(4))))
        change_schema(node, "items", "swap")
        _, errors = importing.communicate("" if is_late else first, timeout=DEADLINE_S)
    assert (importing.returncode, Database(node).count("items")) == ((1, 0) if is_late else (0, 1)), errors
    assert not is_late or names_the_field(errors), errors


@pytest.mark.parametrize("change", ["filling", "replacement", "new_field", "swap", "too_many"])
def test_a_snapshot_tells_what_was_renamed(make_cluster: Callable[..., Cluster], change: str) -> None:
    """A snapshot has only a table's last 64 old names. If the node cannot tell, it serves whole reads and claims."""
    node = make_cluster(1, ["--expect", "1", "--compact-bytes", "4096"]).start().wait_leader()
    create(node, "items", rows(2))
    began = Database(node).having("Prefer", f"fields-since={node.view()['commit']}")
    if change == "too_many":
        declare(node, "items", table() | {"x-removed": [f"gone{n}" for n in range(65)]})
    else:
        change_schema(node, "items", change)
    changed = node.view()["commit"]

    def has_later_snapshot() -> bool:
        Database(node).put("padding/a", {"text": "x" * 5000})
        return any(int(path.name, 16) >= changed for path in numbered(node, "snapshot"))

    wait_until("a snapshot", has_later_snapshot)
    restart(node)
    if change not in BREAKING:
        assert began.count("items", "keep:eq=true") == 1
        feed = node.request("GET", "/v1/changes?collection=items&keep:eq=true&since=0", None, began.headers)
        assert [change["id"] for change in feed.json()["changes"] if "document" in change] == ["d00001"]
    assert began.delete("items?keep:eq=true&text:eq=none&limit=1").status == (409 if change in BREAKING else 200)
    for answer in began.send("GET", "items?keep:eq=true&after=d00000"), began.delete("items?keep:eq=true&limit=all"):
        assert answer.status == 200 if change in HARMLESS else answer.code == "schema_replaced", answer
