"""Goal: `restore --existing keep` names the restored documents whose parent's serial id now belongs to another row.
Method: a real node gets a backup's tables anew, and other rows in them. The warning must not change the restore."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cluster import Cluster
from commands.test_bulk_commands import Proxy, ask
from node import Node
from related import Database, command, documents_of
from shop import ID, declare_table, new_token

KEEP = ("--existing", "keep")
WARNING = "to a kept serial id"
INCOMPLETE = "not all kept serial ids were compared"
CREATED = {"type": "string", "format": "date-time", "x-timestamp": "created"}
USER = {"id": ID, "email": {"type": "string"}, "note": {"type": "string"}, "created": CREATED}
LONG_AGO = "2020-01-01T00:00:00.000Z"
MakeCluster = Callable[..., Cluster]


def declare(node: Node) -> Database:
    """The children come before their parents in a backup."""
    db = Database(node)
    declare_table(node, "users", USER)
    db.put("users/indexes/email?unique=caseless")
    db.refer("orders", "user", "users", "refuse")
    return db


def lose_everything(node: Node, users_n: int = 3, orders_n: int = 3) -> Path:
    """Returns the backup of a shop that is gone now. Order n belongs to user n, or else to user 1."""
    db, file = declare(node), node.folder / "night.ndjson"
    db.load("users", ({"id": n, "email": f"u{n}@example.com", "created": LONG_AGO} for n in range(1, users_n + 1)))
    db.load("orders", ({"id": f"o/{n}", "user": n if n <= users_n else 1} for n in range(1, orders_n + 1)))
    command(node, "backup", file)
    command(node, "drop", "--declarations", "--yes", "orders", "users")
    return file


def add_user(db: Database, number: int, **fields: Any) -> None:
    """Without fields, it is the backup's user."""
    db.load("users", [{"id": number, "email": f"u{number}@example.com", "created": LONG_AGO} | fields])


def named(node: Node, *words: Any, **more: Any) -> dict[str, list[str]]:
    """Maps the id of each document in the warning to the fields in which its parent differs."""
    done = command(node, "restore", *words, *KEEP, "--output=json", **more)
    field = json.loads(done.stdout).get("reused_ids", {"complete": True, "documents": []})
    assert field["complete"] and (WARNING in done.stderr) == bool(field["documents"]), done.stderr
    return {document["id"]: document["differing"] for document in field["documents"]}


@pytest.fixture
def node(make_cluster: MakeCluster) -> Node:
    return make_cluster(1).start().wait_leader()


def test_the_warning_precedes_the_question_and_changes_nothing(make_cluster: MakeCluster) -> None:
    leader, (follower, _) = make_cluster(3).start().wait_formed()
    file = lose_everything(leader)
    db = declare(leader)
    db.put("users/1", {"email": "visitor@example.com"})
    line = "orders/o/1: user refers to users/1, which differs in created, email"

    terminal = ask(follower, "restore", str(file), *KEEP)
    assert line in terminal.text and "orders/o/2" not in terminal.text
    assert terminal.end(b"n\n")[0] == 1
    assert line in command(follower, "restore", file, *KEEP, "--dry-run").stderr
    assert list(documents_of(leader)) == ["users/1"]

    done = command(follower, "restore", file, *KEEP, "--yes", "--output=json")
    assert line in done.stderr and db.get("users/1")["email"] == "visitor@example.com"
    order = {"collection": "orders", "id": "o/1", "field": "user", "to": "users", "parent_id": "1",
             "differing": ["created", "email"]}
    assert json.loads(done.stdout) == {"documents": 5, "created": 5, "replaced": 0, "kept": 1,
                                       "reused_ids": {"count": 1, "complete": True, "documents": [order]}}
    assert named(follower, file) == {}, "a repeat restores nothing"


@pytest.mark.parametrize("is_piped", [False, True])
def test_only_restored_children_of_other_rows_are_named(node: Node, is_piped: bool) -> None:
    file = lose_everything(node, users_n=6, orders_n=6)
    db = declare(node)
    add_user(db, 1, email="visitor@example.com")
    add_user(db, 2, created="2021-01-01T00:00:00.000Z")
    add_user(db, 3, email="U3@EXAMPLE.COM", note="the same user")
    add_user(db, 4, email="another@example.com")
    db.load("orders", [{"id": "o/4", "user": 3}])
    words, more = (["-"], {"input": file.read_text()}) if is_piped else ([file], {})

    expected = {"o/1": ["email"], "o/2": ["created"]}
    assert named(node, *words, "--dry-run", "--tables=users", **more) == {}
    assert named(node, *words, "--dry-run", "--tables=orders", **more) == expected
    assert named(node, *words, **more) == expected


def test_either_side_may_have_the_declarations(node: Node) -> None:
    file, db = lose_everything(node), Database(node)
    db.load("users", [{"id": 1, "email": "visitor@example.com"}])
    assert named(node, file, "--dry-run") == {}, "without a serial table, the application has chosen the id"
    declare_table(node, "users", USER)
    assert "email" in named(node, file, "--dry-run")["o/1"]

    declare(node)
    lines = [line for line in file.read_text().splitlines() if not json.loads(line).keys() & {"references", "index"}]
    file.write_text("\n".join(lines))
    assert "email" in named(node, file, "--dry-run", "--edited")["o/1"]


def test_renamed_fields_and_unusual_documents_are_compared(node: Node) -> None:
    db, file = declare(node), node.folder / "night.ndjson"
    add_user(db, 1)
    add_user(db, 2)
    unusual = '{\n"user": 1.0, "n": 18446744073709551615, "a\\u0000b": ' + "[" * 63 + "]" * 63 + "}"
    assert node.request("PUT", "/v1/collections/orders/a", unusual).status == 201
    db.put("orders/b", {"user": 2})
    command(node, "backup", file)
    db.delete("orders/a")
    db.delete("orders/b")
    others = {name: rules for name, rules in USER.items() if name != "email"}
    declare_table(node, "users", others | {"mail": {"type": "string", "x-renamed-from": "email"}})
    db.put("users/1", {"mail": "visitor@example.com"})
    assert named(node, file) == {"a": ["mail"]}


def test_many_documents_are_counted_and_the_first_ones_named(node: Node) -> None:
    file = lose_everything(node, users_n=1500, orders_n=2500)
    declare(node).load("users", ({"id": n, "email": f"new{n}@example.com"} for n in range(1, 1201)))
    done = command(node, "restore", file, *KEEP, "--output=json")
    field = json.loads(done.stdout)["reused_ids"]
    assert (field["count"], field["complete"], len(field["documents"])) == (2200, True, 1000)
    assert done.stderr.count("which differs") == 20 and "and 2,180 more" in done.stderr


def test_kept_rows_may_exceed_one_response(node: Node) -> None:
    file = lose_everything(node, users_n=20, orders_n=20)
    db = declare(node)
    for number in range(1, 21):
        add_user(db, number, email=f"new{number}@example.com", note="n" * 1_000_000)
    assert len(named(node, file, "--dry-run")) == 20


def test_a_long_pipe_is_checked_in_part(node: Node) -> None:
    file = lose_everything(node)
    add_user(declare(node), 1, email="visitor@example.com")
    *lines, last = file.read_text().splitlines()
    padding = [json.dumps({"collection": "z", "document": {"id": n, "text": "z" * 1_000_000}}) for n in range(17)]
    done = command(node, "restore", "-", *KEEP, "--edited", "--dry-run", input="\n".join([*lines, *padding, last]))
    assert "orders/o/1: " in done.stderr and "first 16 MiB of a pipe" in done.stderr


def test_a_limited_token_checks_what_it_may_read(node: Node) -> None:
    file = lose_everything(node)
    db = declare(node)
    db.put("secrets/a", {})
    add_user(db, 1, email="visitor@example.com")
    token = new_token(node, "shop", "orders", "users")
    assert named(node, file, "--dry-run", CORACLE_TOKEN=token) == {"o/1": ["email"]}

    done = command(node, "restore", file, *KEEP, "--tables=orders", "--output=json",
                   CORACLE_TOKEN=new_token(node, "till", "orders"))
    assert INCOMPLETE in done.stderr and db.count("orders") == 3
    assert json.loads(done.stdout)["reused_ids"] == {"count": 0, "complete": False, "documents": []}


@pytest.mark.parametrize("path, reply", [("/v1/reads", (404, "{}", {})), ("/v1/reads", (200, "<html>", {})),
                                         ("sort=-id", (403, "{}", {})), ("users/schema", (400, "{}", {}))])
def test_a_failed_lookup_only_costs_the_warning(node: Node, fake_node: Any, path: str, reply: Any) -> None:
    class Refusing(Proxy):
        def get(self, request: tuple[str, str], default: Any) -> tuple[int, str, dict[str, str]]:
            if request[1] == "/v1/cluster":  # the command must not learn the node's own address
                return 200, json.dumps(self.fake.view([self.fake.member()], self.fake)), {}
            return reply if path in request[1] else super().get(request, default)

    file = lose_everything(node)
    db = declare(node)
    add_user(db, 1, email="visitor@example.com")
    proxy = Refusing(fake_node("p"), node, lambda _: False)
    done = command(node, "restore", file, *KEEP, "--node", proxy.address)
    assert INCOMPLETE in done.stderr and db.count("orders") == 3
