"""Goal: `coracle drop --declarations` removes only the named collections, and its undo brings them back.
Method: real nodes with related tables. Each printed undo is pasted into a shell."""

import json
import os
import signal
import threading
from collections.abc import Callable
from typing import Any

import pytest
from client import DEADLINE_S
from cluster import Cluster
from commands.test_bulk_commands import DENIED, Proxy, ask, paste_undo
from commands.test_table_commands import CONFLICT, FAILED, USAGE
from fake_node import FakeNode
from node import Node
from related import Database, command, documents_of
from shop import CUSTOMER, declarations_of, declare_table, make_shop, new_token
from terminal import Terminal

DROP = ("drop", "customers", "invoices", "--declarations")
NOTES = {"notes/a": {"id": "a", "text": "old"}}


@pytest.fixture
def node(make_cluster: Callable[..., Cluster]) -> Node:
    node = make_cluster(1).start().wait_leader()
    make_shop(node)
    return node


def state_of(node: Node) -> Any:
    return documents_of(node), declarations_of(node)


def test_it_removes_a_cycle_and_its_undo_keeps_other_writes(node: Node) -> None:
    db = Database(node)
    db.put("customers/1", {"email": "c1@example.com", "last": 3})
    documents, declarations = state_of(node)
    terminal = ask(node, *DROP)
    assert "9 documents and 10 declarations" in terminal.text and "the reference last" in terminal.text
    assert terminal.end(b"y\n")[0] == 0 and state_of(node) == (NOTES, [])
    again = json.loads(command(node, *DROP, "--yes").stdout)
    assert (again["changed"], again["declarations"], again["undo"]) == (0, 0, None)

    db.put("notes/b", {})
    paste_undo(node, terminal.text)
    assert state_of(node) == (documents | {"notes/b": {"id": "b"}}, declarations)


def test_an_empty_table_returns_and_its_counter_stays(node: Node) -> None:
    db = Database(node)
    declare_table(node, "drafts", CUSTOMER)
    assert db.send("POST", "drafts", {}).json()["id"] == 1 and db.delete("drafts/1").status == 204
    before = state_of(node)
    result = json.loads(command(node, "drop", "drafts", "--declarations", "--yes").stdout)
    assert result["declarations"] == 2 and db.get("drafts/schema/current") is None
    paste_undo(node, result["undo"])
    assert state_of(node) == before and db.send("POST", "drafts", {}).json()["id"] == 2


def test_refusals_change_nothing(node: Node) -> None:
    before = state_of(node)
    refused = command(node, "drop", "notes", "customers", "--declarations", "--yes", status=CONFLICT)
    assert "the field customer of invoices refers to customers" in refused.stderr
    assert "--yes" in command(node, *DROP, status=FAILED).stderr
    assert ask(node, *DROP).end(b"n\n")[0] == FAILED
    counted = json.loads(command(node, "drop", "customers,invoices", "invoices", "--declarations", "--dry-run").stdout)
    assert counted == {"matched": 9, "changed": 0, "skipped": 0, "declarations": 10, "undo": None}
    assert "--declarations" in command(node, "drop", "notes", "invoices", "--yes", status=USAGE).stderr
    for names in ("notes,", "a b", "..", "n" * 300):
        command(node, "drop", names, "--declarations", "--yes", status=USAGE)
    assert state_of(node) == before


def test_a_limited_token_changes_nothing_foreign(node: Node) -> None:
    db = Database(node)
    db.refer("audits", "customer", "customers", "refuse")
    before = state_of(node)
    token = new_token(node, "shop", "customers", "invoices")
    assert "may not see" in command(node, *DROP, "--yes", status=CONFLICT, CORACLE_TOKEN=token).stderr
    reader = node.request("POST", "/v1/tokens", '{"name":"reader","may":"read"}').json()["token"]
    assert "may read" in command(node, *DROP, "audits", "--dry-run", status=DENIED, CORACLE_TOKEN=reader).stderr
    command(node, *DROP, "audits", "--yes", status=DENIED, CORACLE_TOKEN=token)
    assert state_of(node) == before
    db.delete("audits/references/customer")
    command(node, *DROP, "--yes", CORACLE_TOKEN=token)
    assert declarations_of(node) == [{"collection": "audits", "index": "customer"}]


def test_after_ctrl_c_it_can_be_undone_or_repeated(node: Node, fake_node: Callable[..., FakeNode]) -> None:
    def hold(_: int) -> bool:
        has_written.set()
        may_respond.wait(DEADLINE_S)
        return False

    before = state_of(node)
    proxy = Proxy(fake_node("p"), node, hold)
    for is_repeated in (False, True):
        has_written, may_respond = threading.Event(), threading.Event()
        terminal = Terminal(node.folder, *DROP, "--yes", "--node", proxy.address)
        assert has_written.wait(DEADLINE_S)
        os.write(terminal.fd, b"\x03")
        terminal.wait("Stopping")
        may_respond.set()
        assert terminal.end(b"")[0] == -signal.SIGINT
        assert "Removed 3 documents and 2 declarations, and then stopped" in terminal.text
        if is_repeated:
            command(node, *DROP, "--yes")
        else:
            paste_undo(node, terminal.text.replace(proxy.address, node.address))
        assert state_of(node) == ((NOTES, []) if is_repeated else before)
