"""What commands show at a terminal, and that a pipe does not get it."""

import json
import unicodedata
from typing import Any

import pytest
from cluster import Cluster
from commands.test_table_commands import command
from node import Node
from terminal import Terminal


@pytest.fixture
def node(shared_trio: Cluster) -> Node:
    return shared_trio.wait_leader()


def shown(node: Node, *words: str, columns: int = 80) -> list[str]:
    """Returns the lines of standard output at a terminal of that width. Standard error goes to the file `notes`."""
    wrapper = ["sh", "-c", f'stty cols {columns} && exec "$@" 2>"$HOME/notes"', "sh"]
    terminal = Terminal(node.folder, *words, wrapper=wrapper, CORACLE_NODE=node.address)
    assert terminal.end(b"")[0] == 0
    return terminal.text.splitlines()


def width(line: str) -> int:
    return sum(2 if unicodedata.east_asian_width(c) in "WF" else 1 for c in line if not unicodedata.combining(c))


@pytest.mark.parametrize(
    "collection, name, value",
    [("text", "Production Budget", "some text " * 9), ("wide", "映画の題名と監督", "七人の侍🎬e\u0301" * 9),
     ("numbers", "n", 10**30), ("headings", "h" * 70, 1)],
    ids=["text", "wide", "numbers", "headings"],
)  # fmt: skip
def test_a_table_fits(node: Node, collection: str, name: str, value: Any) -> None:
    own_id = "0123456789" * 3
    command(node, "add", collection, json.dumps({f"{n}{name}": value for n in range(12)} | {"id": own_id}))
    for columns in (1, 9, 29, 30, 45, 80, 111):
        heading, row = shown(node, "list", collection, columns=columns)
        assert max(width(heading), width(row)) <= columns
        assert (own_id in row) == (columns >= len(own_id))
    assert heading.split()[0][:2] == f"0{name[0]}"
    notes = (node.folder / "notes").read_text()
    assert notes.startswith("No room for: ") and "--fields" in notes
    piped = command(node, "list", collection, "--output", "text")
    assert f"11{name[0]}" in piped.stdout and piped.stderr == ""
    assert shown(node, "list", collection, columns=1000) == piped.stdout.splitlines()


def test_an_empty_list_says_so(node: Node) -> None:
    command(node, "add", "few", '{"n":1}')
    assert shown(node, "list", "few", "n:eq=2") == ["No documents match."]
    assert shown(node, "list", "none") == ["There are no documents."]
    assert shown(node, "list", "few", "n:eq=2", "--output", "json") == []
    assert command(node, "list", "few", "n:eq=2", "--output", "text").stdout == ""


def test_status_names_followers(node: Node) -> None:
    def roles(lines: list[str]) -> list[str]:
        return sorted(line.split()[1] for line in lines[2:5])

    assert roles(shown(node, "status")) == ["follower", "follower", "leader"]
    assert roles(command(node, "status").stdout.splitlines()) == ["leader", "voter", "voter"]


def test_an_undo_to_before_the_start_does_not_blame_the_node(node: Node) -> None:
    command(node, "add", "early", "{}")
    error = command(node, "undo", "early", "--to", "1 day ago", "--data-dir", node.data_dir, status=1).stderr
    assert "before the cluster was created" in error and "node" not in error
