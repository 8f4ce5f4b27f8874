"""Goal: `restore --existing keep` adds only what is missing, `--tables` and `--dry-run` touch nothing else, and a
restore announces its changes of declarations.
Method: real nodes with related tables. A restore whose body is held back lets other things happen while it runs."""

import itertools
import json
import re
import shlex
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from background import Background
from client import DEADLINE_S, request_bytes, wait_until
from cluster import Cluster
from commands.test_bulk_commands import ask, paste_undo
from node import Node
from process import begin
from related import Database, command, documents_of
from shop import CUSTOMER, INVOICE, declarations_of, declare_table, make_shop, new_token

NDJSON = {"Content-Type": "application/x-ndjson"}
KEEP = ("--existing", "keep")
KEEP_PATH = "/v1/collections?existing=keep"
UNCHECKED = "&edited=true"  # the node then stores the beginning of a part without waiting for its checksum
MakeCluster = Callable[..., Cluster]


@pytest.fixture
def node(make_cluster: MakeCluster) -> Node:
    node = make_cluster(1).start().wait_leader()
    make_shop(node)
    return node


def back_up(node: Node) -> Path:
    file = node.folder / "night.ndjson"
    command(node, "backup", "--tokens", "--overwrite", file)
    return file


def restore(node: Node, *words: Any, **more: Any) -> Any:
    return json.loads(command(node, "restore", *words, "--output=json", **more).stdout)


def paste_repeat(node: Node, output: str, **more: Any) -> Any:
    (line,) = re.findall(r"coracle (restore --existing keep [^\r\n]*)", output)
    return command(node, *shlex.split(line), **more)


def state_of(node: Node) -> Any:
    return documents_of(node), declarations_of(node), node.get("/v1/tokens").json()


def test_a_cascade_returns_beside_live_writes_and_a_killed_leader(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(3, ["--history", "off", "--follower-writes", "forward"]).start()
    leader, (follower, _) = cluster.wait_formed()
    db = make_shop(leader, invoices_n=300)
    new_token(leader, "gone")
    file, old = back_up(follower), documents_of(leader)
    assert db.delete("customers/1").status == 204 and db.count("invoices") == 200
    leader.request("DELETE", "/v1/tokens/gone")
    db.put("invoices/1", {"customer": 2, "total": -1})
    db.delete("customers/search/current")
    db.refer("invoices", "customer", "customers", "refuse")
    live, *others = state_of(leader)
    revision = db.send("GET", "invoices/1").header("etag")

    request = request_bytes("POST", KEEP_PATH + UNCHECKED, file.read_text(), NDJSON)
    with follower.connect() as connection:
        connection.send(request[:request.index(b'{"collection":"invoices","document":{"id": 5')])
        wait_until("a part is stored", lambda: db.get("customers/1"))
        leader.kill()
    leader = cluster.wait_leader(cluster.running)
    follower = next(node for node in cluster.running if node is not leader)
    db, numbers, added = Database(follower), itertools.count(), {}

    def add() -> None:
        answer = db.send("POST", "invoices", {"customer": 3, "total": next(numbers)})
        assert answer.status == 201, answer.body
        added[f"invoices/{answer.json()['id']}"] = answer.json()

    with Background([add]) as writer:
        writer.wait_for(3, lambda: len(added))
        done = command(follower, "restore", file, *KEEP)
        writer.wait_for(3, lambda: len(added))
    assert "coracle undo" not in done.stderr and "add the search" in done.stderr.partition("does NOT make")[2]
    assert state_of(follower) == (old | live | added, *others) and not added.keys() & old.keys()
    assert db.send("GET", "invoices/1").header("etag") == revision
    assert follower.request("POST", KEEP_PATH, file.read_text(), NDJSON).json() == {
        "documents": 0, "created": 0, "replaced": 0, "kept": len(old), "tokens_left_out": 1}


def test_a_write_during_the_restore_wins(node: Node) -> None:
    db, file = Database(node), back_up(node)
    db.delete("customers/1")
    request = request_bytes("POST", KEEP_PATH + UNCHECKED, file.read_text(), NDJSON)
    cut = request.index(b'{"collection":"invoices","document"')
    with node.connect() as connection:
        connection.send(request[:cut])
        wait_until("the parent is stored", lambda: db.get("customers/1"))
        db.put("invoices/3", {"customer": 2, "total": 99})
        connection.send(request[cut:])
        assert connection.answer().json() == {"documents": 2, "created": 2, "replaced": 0, "kept": 8}
    assert db.get("invoices/3")["total"] == 99

    # The store alone can tell that the second line comes too late, since the first is not applied yet.
    lines = [{"collection": "notes", "document": {"id": "b", "n": n}} for n in (1, 2)]
    twice = "".join(json.dumps(line) + "\n" for line in ({"coracle_backup": 1}, *lines, {"end": True, "documents": 2}))
    assert node.request("POST", KEEP_PATH, twice, NDJSON).json()["kept"] == 1 and db.get("notes/b")["n"] == 1


def test_a_taken_unique_value_rejects_the_children_too(node: Node) -> None:
    db, file = Database(node), back_up(node)
    db.delete("customers/1")
    db.put("customers/9", {"email": "c1@example.com"})
    assert "Unique values, free space" in command(node, "restore", file, *KEEP, "--dry-run").stdout
    failed = command(node, "restore", file, *KEEP, status=1).stderr
    assert "customers/1: " in failed and "invoices/3: " in failed and "again with --existing keep" in failed
    assert db.count("invoices") == 4
    db.put("customers/9", {"email": "c9@example.com"})
    assert restore(node, file, *KEEP)["created"] == 3
    assert not any("unverified" in reference for reference in node.get("/v1/references").json())


def test_missing_documents_follow_a_table_that_has_changed(node: Node) -> None:
    db, file = Database(node), back_up(node)
    db.delete("customers/1")
    db.put("invoices/1", {"customer": 2, "total": 7})
    fields = {"id": INVOICE["id"], "customer": INVOICE["customer"], "paid": {"type": "boolean", "default": False}}
    declare_table(node, "invoices", fields | {"sum": {"type": "number", "minimum": 2, "x-renamed-from": "total"}})
    declarations = declarations_of(node)
    counted, done = restore(node, file, *KEEP, "--dry-run"), restore(node, file, *KEEP)
    assert counted["migrated_tables"] == done["migrated_tables"] and counted["created"] == 3
    assert done["created"] == 3 and declarations_of(node) == declarations
    assert db.get("invoices/3") == {"id": 3, "customer": 1, "sum": 3, "paid": False}
    assert "invoices:" not in command(node, "restore", file, "--existing=replace", "--dry-run", status=1).stdout


def test_removed_tables_return_whole_and_the_undo_removes_them_again(node: Node) -> None:
    file, before = back_up(node), state_of(node)
    command(node, "drop", "customers", "invoices", "--declarations", "--yes")
    dropped = state_of(node)
    assert ask(node, "restore", str(file), *KEEP).end(b"n\n")[0] == 1 and state_of(node) == dropped
    terminal = ask(node, "restore", str(file), *KEEP)
    assert "deleted on purpose" in terminal.text and "customers: add the table" in terminal.text
    assert terminal.end(b"y\n")[0] == 0 and state_of(node) == before
    paste_undo(node, terminal.text)
    assert state_of(node) == dropped


def test_the_undo_of_mere_declarations_keeps_later_ones(node: Node) -> None:
    db = Database(node)
    declare_table(node, "drafts", CUSTOMER)
    file = back_up(node)
    command(node, "drop", "drafts", "--declarations", "--yes")
    before = declarations_of(node)
    piped = command(node, "restore", "-", *KEEP, input=file.read_text())
    assert db.get("drafts/schema/current")
    db.put("notes/indexes/text")
    paste_undo(node, piped.stderr)
    assert db.delete("notes/indexes/text").status == 204 and declarations_of(node) == before


@pytest.mark.parametrize("existing", ["keep", "replace"])
def test_the_undo_keeps_the_declarations_that_others_make_meanwhile(node: Node, existing: str) -> None:
    """Method: others declare while the last line of the backup is held back."""
    db, text = Database(node), back_up(node).read_text()
    command(node, "drop", "customers", "invoices", "--declarations", "--yes")
    request = request_bytes("POST", f"/v1/collections?existing={existing}{UNCHECKED}", text, NDJSON)
    cut = request.index(b'{"end"')
    with node.connect() as connection:
        connection.send(request[:cut])
        wait_until("the restore has begun", lambda: db.get("customers/1"))
        db.put("invoices/indexes/total")
        db.put("customers/search/current", {"fields": {"email": 5}})  # replace overwrites it
        db.put("invoices/schema/current", {"required": ["total"]})  # and this
        db.refer("invoices", "note", "notes", "null")
        declare_table(node, "notes", {"id": {"type": "string"}, "text": {"type": "string"}})
        others = [line for line in declarations_of(node) if line.get("index") != "email"]
        connection.send(request[cut:])
        answer = connection.answer()
    assert answer.status == 200 and len(declarations_of(node)) > len(others)
    command(node, "undo", answer.header("coracle-change"), "--yes", "--data-dir", node.data_dir)
    assert declarations_of(node) == others and db.count("invoices") == 0


def test_the_remedy_for_a_restored_orphan_works_as_printed(node: Node) -> None:
    db, file = Database(node), back_up(node)
    db.delete("customers/1")
    assert "Restore that collection too" in command(node, "restore", file, *KEEP, "--tables=invoices", status=1).stderr

    # Without the cluster's reference the orphans are stored, and the backup's is declared as unverified.
    db.delete("invoices/references/customer")
    said = command(node, "restore", file, *KEEP, "--tables=invoices", "--declare=invoices").stderr
    assert "Correct or delete those orphans" in said and "The first orphans: 3, 6" in said
    (remedy,) = re.findall(r"'coracle (reference [^']*)'", said)
    assert "Orphans: 3, 6" in command(node, *remedy.split(), status=4).stderr
    assert db.send("PATCH", "invoices/3", {"customer": 2}).status == 200 and db.delete("invoices/6").status == 204
    command(node, *remedy.split())
    assert not any("unverified" in reference for reference in node.get("/v1/references").json())
    assert db.delete("customers/2").status == 204 and db.get("invoices/3") is None  # it still cascades


def test_a_repeat_completes_the_declarations(node: Node) -> None:
    db, file, before = Database(node), back_up(node), state_of(node)
    command(node, "drop", "customers", "invoices", "--declarations", "--yes")
    text = file.read_text()
    assert node.request("POST", KEEP_PATH + UNCHECKED, text[:text.index('{"end"')], NDJSON).code == "incomplete_backup"
    assert db.count("invoices") == 6 and declarations_of(node) == []
    db.put("customers/indexes/id")  # as if an attempt had stopped behind its first declaration
    assert node.request("POST", KEEP_PATH + "&declare=customers", text, NDJSON).status == 200
    assert state_of(node) == before


@pytest.mark.parametrize("is_piped", [False, True])
def test_the_printed_command_adds_missing_declarations(node: Node, is_piped: bool) -> None:
    db, before = Database(node), state_of(node)
    file = back_up(node).rename(node.folder / "last night's")
    source, more = (["-"], {"input": file.read_text()}) if is_piped else ([file], {})
    command(node, "drop", "customers", "invoices", "--declarations", "--yes")
    assert "customers: add the table" in command(node, "restore", *KEEP, "--dry-run", *source, **more).stdout

    # The unique index is rejected, and the collection gets its other declarations.
    db.put("customers/9", {"id": 9, "email": "c1@example.com"})
    failed = command(node, "restore", *KEEP, *source, status=1, **more).stderr
    db.delete("customers/9")
    assert "restore --existing" not in paste_repeat(node, failed, **more).stderr and state_of(node) == before

    # A restore that has not seen the interruption offers the additions, but no replacement.
    db.refer("invoices", "customer", "customers", "refuse")
    before = state_of(node)
    db.delete("customers/indexes/email")
    listed = command(node, "restore", *KEEP, *source, **more).stderr
    assert "--declare=customers " in listed and state_of(node) != before
    paste_repeat(node, listed, **more)
    assert state_of(node) == before
    named = command(node, "restore", *KEEP, "--declare=invoices", *source, **more).stderr
    assert "replace the reference" in named.partition("does NOT make")[2] and state_of(node) == before


def test_an_interrupt_prints_the_command_that_finishes(node: Node) -> None:
    db = Database(node)
    db.load("notes", ({"id": n} for n in range(50_000)))
    file, before = back_up(node), state_of(node)
    command(node, "drop", "customers", "invoices", "notes", "--declarations", "--yes")
    with begin(node.folder, "restore", file, *KEEP, "--node", node.address) as restoring:
        wait_until("a part is stored", lambda: db.count("invoices") > 0, every_s=0.001)
        node.pause()
        restoring.send_signal(signal.SIGINT)
        assert restoring.wait(DEADLINE_S) == -signal.SIGINT
        node.resume()
        paste_repeat(node, restoring.stderr.read())
    assert state_of(node) == before


@pytest.mark.long
@pytest.mark.elections
@pytest.mark.parametrize("path", ["/v1/collections/invoices?limit=1", "/v1/indexes"])
def test_the_command_continues_at_the_next_leader(make_cluster: MakeCluster, path: str) -> None:
    """The leader is killed among the documents, or among the declarations."""
    cluster = make_cluster(3).start()
    leader, (follower, _) = cluster.wait_formed()
    make_shop(leader, invoices_n=20_000).put("invoices/indexes/total?unique=true")
    file, before = back_up(leader), state_of(leader)
    command(leader, "drop", "customers", "invoices", "--declarations", "--yes")
    dropped = state_of(leader)
    with begin(follower.folder, "restore", file, *KEEP, "--node", follower.address) as restoring:
        wait_until("the restore has got there", lambda: follower.get(path).json(), every_s=0.001)
        leader.kill()
        _, messages = restoring.communicate(timeout=DEADLINE_S)
        assert restoring.returncode == 0, messages
    cluster.wait_leader(cluster.running)
    assert state_of(follower) == before
    paste_undo(follower, messages)
    assert state_of(follower) == dropped


def test_tables_chooses_collections(node: Node) -> None:
    db = Database(node)
    new_token(node, "gone")
    file = back_up(node)
    node.request("DELETE", "/v1/tokens/gone")
    token = new_token(node, "writer", "notes")
    db.delete("customers/1")
    db.delete("customers/search/current")
    before = state_of(node)
    assert "already has documents" in command(node, "restore", file, "--tables=notes", status=1).stderr
    assert "no collection note;" in command(node, "restore", file, *KEEP, "--tables=invoices,note", status=1).stderr
    assert "note;" in command(node, "restore", "-", *KEEP, "--tables=note", input=file.read_text(), status=1).stderr
    assert "may write" in command(node, "restore", file, *KEEP, status=1, CORACLE_TOKEN=token).stderr
    for mode in ("fail", "keep", "replace"):
        db.delete("notes/a")
        assert restore(node, file, "--tables=notes", "--existing", mode, CORACLE_TOKEN=token)["created"] == 1
        assert state_of(node) == before
    for wrong in ("collections=", "collections=a/b", "collections=~tokens", "declare=a", "existing=keep&tokens=true",
                  "same_ids=true"):
        assert node.request("POST", f"/v1/collections?{wrong}", file.read_text(), NDJSON).code == "invalid_parameter"
    for wrong in ("--tables=a,,b", "--tables=a&existing=replace", "--check", "--declare=a", "--tokens --tables=notes"):
        command(node, "restore", file, "--dry-run", *wrong.split(), status=2)


def test_a_dry_run_counts_and_stores_nothing(node: Node, make_cluster: MakeCluster) -> None:
    db = Database(node)
    db.load("notes", ({"id": n} for n in range(2500)))
    new_token(node, "shop")
    file = back_up(node)
    db.delete("customers/1")
    before = state_of(node)
    assert restore(node, file, *KEEP, "--dry-run")["collections"] == {
        "customers": {"created": 1, "replaced": 0, "kept": 2},
        "invoices": {"created": 2, "replaced": 0, "kept": 4},
        "notes": {"created": 0, "replaced": 0, "kept": 2501},
    }
    shown = " ".join(command(node, "restore", file, "--existing=replace", "--tokens", "--dry-run").stdout.split())
    assert "invoices 2 4 0 0" in shown and "(all) 3 2,507 0 0" in shown and "tokens would be restored" in shown
    assert state_of(node) == before

    empty = make_cluster(1).start().wait_leader()
    blank = state_of(empty)
    assert restore(empty, file, "--dry-run")["created"] == 2510
    assert state_of(empty) == blank and "counter" not in back_up(empty).read_text()


def test_a_restore_lists_its_declarations_and_its_undo_takes_them_back(node: Node) -> None:
    db, file = Database(node), back_up(node)
    db.put("notes/a", {"text": "new"})
    assert "--declarations" not in command(node, "restore", file, "--existing=replace").stderr
    db.refer("invoices", "customer", "customers", "refuse")
    db.delete("customers/indexes/email")
    declare_table(node, "customers", CUSTOMER | {"city": {"type": "string"}})
    db.put("invoices/1", {"customer": 2, "total": 70})
    before = state_of(node)
    terminal = ask(node, "restore", str(file), "--existing=replace")
    for line in ("add the index email (unique)", "- /properties/city", "on delete refuse) -> (to customers, on delete"):
        assert line in terminal.text
    assert "--prune" not in terminal.text and "the search" not in terminal.text
    assert terminal.end(b"y\n")[0] == 0 and declarations_of(node) != before[1]
    paste_undo(node, terminal.text)
    assert state_of(node) == before
