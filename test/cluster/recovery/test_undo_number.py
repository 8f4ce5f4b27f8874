"""Goal: one number takes back a whole command, and nothing else. Method: real nodes, and each kind of mistake of
shop_mistakes.py. A backup must then have the documents and declarations from before."""

import json
import re
import shlex
import shutil

import pytest
from client import wait_until
from shop_mistakes import MISTAKES, is_short, prepare, printed_undos, state_of
from process import run
from recovery.test_history_command import changes, history, numbers
from related import Database, command, indexes_of
from shop import new_token
from terminal import Terminal

FAILED, USAGE, CONFLICT, DENIED = 1, 2, 4, 6


@pytest.fixture
def node(make_cluster):
    node = make_cluster(1).start().wait_leader()
    prepare(node)
    return node


def make(node, words, **more):
    """Runs the mistake, and returns the one undo that it prints."""
    as_text = [] if words[0] == "declarations" else ["--output=text"]
    done = command(node, *words, *as_text, **more)
    (printed,) = printed_undos(done.stdout + done.stderr)
    return printed


def undo(node, *words, **more):
    done = command(node, "undo", *words, "--yes", **more)
    return done.stdout + done.stderr


def catch_up(node):
    last = node.view()["applied"]
    wait_until("the history has all", lambda: history(node, "--until", last, status=None).returncode == 0)


def listed(node):
    return json.loads(command(node, "undo", "--json").stdout)["changes"]


def number_of(answer):
    return int(answer.header("coracle-change"))


@pytest.mark.parametrize("kind", MISTAKES)
def test_the_printed_number_takes_back_the_command(node, kind):
    """Goal: the command works as it is printed, though the node has a data directory of its own. The list of changes
    has the same number, and the indexes that others add just before and after it stay."""
    words = MISTAKES[kind](node)
    db = Database(node)
    db.put("others/indexes/before")
    documents, declarations = state_of(node)
    printed = make(node, words)
    assert is_short(printed) and state_of(node) != (documents, declarations)
    catch_up(node)
    assert listed(node)[-1]["number"] == int(printed[1])

    db.put("others/indexes/after")
    run(node.folder, *printed, "--yes", status=0)
    assert indexes_of(node, "others") == ["after", "before"]
    db.delete("others/indexes/after")
    assert state_of(node) == (documents, declarations)
    assert "There is nothing to write" in undo(node, printed[1])


def test_a_declaration_in_the_middle_of_the_change_stays(node):
    """Goal: also in the same collection. Every revision of the change names all of it."""
    db, job = Database(node), Database(node).having("Prefer", "change=job")
    before = state_of(node)
    first = number_of(job.delete("customers/indexes/email"))
    db.put("customers/indexes/email,last")
    middle = number_of(job.delete("people?drop=true"))
    db.put("notes/b", {})
    last = number_of(job.delete("people/schema/current"))
    plans = {undo(node, number, "--dry-run", "--output=json") for number in (first, middle, last)}
    assert len(plans) == 1

    # With a filter, the number means only the documents.
    left = json.loads(undo(node, first, "--where", "name:eq=N0", "--dry-run", "--output=json"))
    assert (left["plan"]["restore"], len(left["left_declarations"])) == (1, 2)
    assert "Without --where, it would" in undo(node, first, "--where", "name:eq=N0", "--dry-run")
    assert "--keep-changed" in undo(node, first, "--keep-changed", status=USAGE)

    undo(node, last)
    assert "email,last" in indexes_of(node, "customers") and db.get("notes/b")
    db.delete("customers/indexes/email,last")
    db.delete("notes/b")
    assert state_of(node) == before


def test_a_filling_names_its_declaration_and_an_undo_has_a_number(node):
    before = state_of(node)
    make(node, MISTAKES["field"](node))
    mistaken = state_of(node)
    catch_up(node)
    (filling,) = (row["revision"] for row in changes(node, "--limit=100") if row.get("request") == "fill")
    undo(node, filling)
    assert state_of(node) == before

    undo(node, numbers(node)[-1])
    assert state_of(node) == mistaken


def test_single_requests_have_numbers(node):
    before, db = state_of(node), Database(node)
    made = [
        number_of(db.send("PUT", "notes/indexes/text?unique=true")),
        int(db.send("PATCH", "notes/a", {"text": "new"}).header("etag").strip('"')),
        number_of(db.delete("people/p1")),
        number_of(db.delete("customers/1")),
    ]
    for number in reversed(made):
        undo(node, number)
    assert state_of(node) == before


@pytest.mark.parametrize("path", ["people/p1", "customers/1", "notes?drop=true"])
def test_the_replay_of_a_delete_has_its_number(node, path):
    first, replay = (node.request("DELETE", f"/v1/collections/{path}", None, {"Idempotency-Key": "k"}) for _ in "12")
    assert replay.header("idempotency-replayed") == "true" and number_of(replay) == number_of(first)


def test_the_undo_of_a_patch_is_a_new_version(node):
    db = Database(node)
    number = make(node, ["patch", "people", "--where=name:ne=N0", '{"phone": null}', "--yes"])[1]
    assert "replaces the table's" in undo(node, number, "--where", "name:eq=N1", "--diff")
    assert [db.get(f"people/p{n}")["phone"] for n in (1, 2)] == ["555-1", None]


def test_json_has_the_number(node):
    for options in ([], ["--declarations"]):
        line = json.loads(command(node, "drop", "people", *options, "--yes").stdout)["undo"]
        undo(node, re.fullmatch(r"coracle undo (\d+) --node \S+", line)[1])
        assert Database(node).get("people/p2")["phone"]


def test_the_json_history_of_a_collection_has_its_declarations(node):
    number = number_of(node.request("PUT", "/v1/collections/people/indexes/phone"))
    catch_up(node)
    row = changes(node, "people")[-1]
    assert (row["kind"], row["revision"], row["name"]) == ("setting", number, "phone")


def test_a_number_is_a_collection_only_beside_to(node):
    db = Database(node)
    number = number_of(db.delete("people?drop=true"))
    db.put(f"{number}/a", {})
    emptied = number_of(db.delete(f"{number}?drop=true"))
    assert all("add --to" in undo(node, number, *more, status=USAGE) for more in (["a"], ["--until", emptied]))

    undo(node, number)
    assert (db.count("people"), db.count(str(number))) == (3, 0)
    undo(node, number, "--to", emptied - 1)
    assert db.get(f"{number}/a")


def test_a_period_needs_no_collection(node):
    db, before, to = Database(node), state_of(node), node.view()["applied"]
    db.delete("notes/a")
    until = number_of(db.delete("customers/1"))
    db.put("notes/later", {})
    undo(node, "--to", to, "--until", until)
    db.delete("notes/later")
    assert state_of(node) == before


@pytest.mark.parametrize("wrong, cause", [(1_000_000, "is not in this node's history"), (1, "neither a document nor")])
def test_a_wrong_number_leads_to_the_list(node, wrong, cause):
    number = number_of(Database(node).delete("people?drop=true"))
    refusal = undo(node, wrong, status=FAILED)
    advised = shlex.split(refusal.partition("To list the last changes with their numbers, run: ")[2])
    assert cause in refusal and advised[:2] == ["coracle", "undo"]
    assert re.search(rf"^ *{number} .* people ", run(node.folder, *advised[1:], status=0).stdout, re.MULTILINE)


@pytest.mark.parametrize("kind", ["removal", "field", "restore"])
def test_at_a_follower(make_cluster, kind):
    leader, (follower, _) = make_cluster(3).start().wait_formed()
    prepare(leader)
    words = MISTAKES[kind](follower)
    before = state_of(leader)
    printed = make(follower, words)
    assert is_short(printed)
    undo(follower, printed[1])
    assert state_of(leader) == before


def test_the_data_directory_is_found_through_any_node(make_cluster):
    """Method: the node that the command names keeps no history, so it stands for one on another host."""
    cluster = make_cluster(2)
    cluster.nodes[0].options.append("--history=off")
    leader, _ = cluster.start().wait_formed()
    blind, keeper = cluster.nodes
    db = Database(leader)
    db.put("notes/a", {})
    number = number_of(db.delete("notes/a"))
    undo(blind, number)
    assert db.get("notes/a") and f"From the history in {keeper.data_dir}" in command(blind, "history").stdout


def test_only_a_writer_learns_the_data_directory(node):
    for may, path in (("read", None), ("write", str(node.data_dir))):
        token = node.request("POST", "/v1/tokens", json.dumps({"name": may, "may": may})).json()["token"]
        view = node.request("GET", "/v1/cluster", None, {"Authorization": f"Bearer {token}"}).json()
        assert view["history"]["data_dir"] == path


@pytest.mark.parametrize("copied_n", [1, 2, 3])
def test_a_copy_that_ends_within_the_change(node, tmp_path, copied_n):
    """Goal: the undo says that it may have taken back only a part, and the node's own history has the rest."""
    before, job = state_of(node), Database(node).having("Prefer", "change=job")
    single = number_of(Database(node).delete("notes/a"))
    parts = []
    for path in ("customers/indexes/email", "people/p0", "people?drop=true", "people/schema/current"):
        parts.append(number_of(job.delete(path)))
        if len(parts) == copied_n:
            node.stop()
            shutil.copytree(node.data_dir, tmp_path / "copy")
            node.start().wait_ready()

    at_copy = "--yes", "--data-dir", tmp_path / "copy"
    assert "only a part" not in command(node, "undo", single, *at_copy).stdout
    report = command(node, "undo", parts[0], *at_copy, "--dry-run", "--output=json").stdout
    assert json.loads(report)["may_miss_writes"]
    assert "only a part of the mistake" in command(node, "undo", parts[0], *at_copy, status=CONFLICT).stdout
    undo(node, parts[0])
    assert state_of(node) == before


def test_a_limited_token_takes_back_only_what_it_may_write(node):
    before = state_of(node)
    clerk = {"CORACLE_TOKEN": new_token(node, "clerk", "people")}
    own = make(node, ["drop", "people", "--declarations", "--yes"], **clerk)[1]
    catch_up(node)
    settings = [row for row in changes(node) if row["kind"] == "setting" and row.get("token") == "clerk"]
    assert [(row["request"], row["change"]) for row in settings] == [("declaration", "removed the schema")]
    assert {row["kind"] for row in changes(node, "--token=clerk")} == {"state", "drop"}
    undo(node, own, **clerk)
    assert state_of(node) == before

    wide = make(node, MISTAKES["removal"](node))[1]
    removed = state_of(node)
    assert "and this token may not" in undo(node, wide, status=DENIED, **clerk)
    assert state_of(node) == removed
    undo(node, wide, "--tables=people", **clerk)
    assert Database(node).count("people") == 3


def test_undo_alone_lists_the_last_ten_changes(node):
    db = Database(node)
    for n in range(10):
        db.put(f"notes/indexes/f{n}")
    cascade = number_of(db.delete("customers/1"))
    db.put("notes/b", {})
    removal = make(node, ["drop", "people", "--declarations", "--yes"])[1]
    catch_up(node)
    before = state_of(node)
    done = command(node, "undo", "--yes")
    heading, *lines = (re.split(r"  +", line.strip()) for line in done.stdout.splitlines())
    assert heading == ["NUMBER", "TIME", "TOKEN", "REQUEST", "COLLECTION", "CHANGE"] and len(lines) == 10
    assert lines[0][3:] == ["declaration", "notes", "declared the index f2"]
    assert [[line[0], *line[3:]] for line in lines[-2:]] == [
        [str(cascade), "delete", "customers,invoices", "3 deleted"],
        [removal, "drop", "people", "3 deleted, 1 declaration"],
    ]
    assert "coracle undo NUMBER" in done.stderr and state_of(node) == before
    as_json = listed(node)
    assert [str(change["number"]) for change in as_json] == [line[0] for line in lines]
    assert as_json[-2].items() >= {"request": "delete", "collections": ["customers", "invoices"], "deleted": 3}.items()


@pytest.mark.parametrize("kind, name", [("delete", "delete"), ("cascade", "delete"), ("patch", "update")])
def test_the_list_names_a_change_as_its_user_would(node, kind, name):
    make(node, MISTAKES[kind](node))
    catch_up(node)
    assert listed(node)[-1]["request"] == name


def test_a_large_cascade_keeps_its_row(node):
    db = Database(node)
    db.load("invoices", ({"id": n, "customer": 1, "total": n} for n in range(100, 130)))
    cascade = number_of(db.delete("customers/1"))
    for n in range(30):
        db.put(f"notes/n{n}", {})
    catch_up(node)
    text = history(node).stdout
    assert re.search(rf"(?m)^ *{cascade} .*IN BULK: 33 deleted", text)
    assert [row["kind"] for row in changes(node, "--limit=100") if row["revision"] == cascade] == ["bulk"]


@pytest.mark.parametrize(
    "kind, children, field", [("sqlite", "pets", "owner"), ("restore", "invoices", "customer")]
)
def test_the_undo_warns_of_later_children_that_lose_their_parent(node, kind, children, field):
    """Goal: children that the undo deletes, or that have gone since, do not count."""
    db = Database(node)
    number = make(node, MISTAKES[kind](node))[1]
    assert "orphan" not in undo(node, number, "--dry-run")
    for n in (901, 902, 903):
        db.put(f"{children}/{n}", {**db.send("GET", children).json()[0], "id": n, field: 1})
    db.delete(f"{children}/902")

    orphans = json.loads(undo(node, number, "--dry-run", "--output=json"))["orphans"]
    assert orphans == {"count": 2, "documents": [{"collection": children, "id": id} for id in ("901", "903")]}
    unconfirmed = command(node, "undo", number, "--data-dir", node.data_dir, status=FAILED).stdout
    assert "2 later documents refer to" in unconfirmed and f"  {children}/901\n  {children}/903\n" in unconfirmed
    undo(node, number)
    assert db.count(children) == 2


@pytest.mark.deadlines  # a pause would part the declarations from the drop
def test_declarations_around_a_drop_are_named_and_stay(node):
    """Method: the requests have no common change id, like those of 0.9.0's `drop --declarations`."""
    db = Database(node)
    db.put("people/indexes/name")
    db.put("people/indexes/phone")
    before = number_of(db.delete("people/indexes/name"))
    drop = number_of(db.delete("people?drop=true"))
    db.delete("customers/indexes/email")
    after = number_of(db.delete("people/schema/current"))
    db.put("people/later", {})
    db.delete("people/indexes/phone")

    assert json.loads(undo(node, drop, "--dry-run", "--output=json"))["nearby_declarations"] == [before, after]
    assert f"undo their numbers too: {before}, {after}." in undo(node, drop)
    assert db.count("people") == 4 and indexes_of(node, "people") == []


def migrate_by_hand(db):
    db.put("people/indexes/name")
    db.put("people/indexes/phone?unique=true")
    db.put("others/schema/current", {"required": ["name"]})


def drop_by_hand(db):
    db.having("Prefer", "change=drop").delete("people?drop=true")
    db.delete("people/schema/current")


def import_by_hand(db):
    db.put("others/schema/current", {"required": ["name"]})
    headers = {"Content-Type": "application/x-ndjson", "Prefer": "change=import"}
    assert db.node.request("POST", "/v1/collections/others", '{"name":"Ada"}\n', headers).status == 200
    db.put("others/indexes/name")


@pytest.mark.parametrize("program", [migrate_by_hand, drop_by_hand, import_by_hand])
def test_a_period_takes_back_declarations_without_a_change_id(node, program):
    command(node, "index", "add", "notes", "title")
    before, to = state_of(node), node.view()["applied"]
    program(Database(node))
    undo(node, "--to", to, "--until", node.view()["applied"], "--declarations", "--keep-timestamps")
    assert state_of(node) == before


def delete_at_terminal(node, *words):
    terminal = Terminal(node.folder, "delete", *words, "--yes", "--node", node.address)
    assert terminal.end(b"")[0] == 0 and terminal.text.startswith("deleted\r\n")
    return printed_undos(terminal.text.replace("\r", ""))


def test_a_delete_that_cascades_and_an_undo_print_their_numbers(node):
    assert delete_at_terminal(node, "notes", "a") == []
    before = state_of(node)
    (printed,) = delete_at_terminal(node, "customers", "1")
    mistaken = state_of(node)
    assert is_short(printed)

    assert "has the number" not in undo(node, printed[1], "--dry-run")
    (number,) = re.findall(r"This undo has the number (\d+), in case you want to undo it", undo(node, printed[1]))
    assert state_of(node) == before
    undo(node, number)
    assert state_of(node) == mistaken


def test_a_half_done_bulk_change_has_a_number(node):
    db = Database(node)
    db.put("people/indexes/phone?unique=true")
    before = state_of(node)
    answer = db.send("PATCH", "people?id:exists=true&limit=all", {"phone": "0"})
    assert answer.status == 409 and state_of(node) != before
    undo(node, number_of(answer))
    assert [db.get(f"people/p{n}")["phone"] for n in range(3)] == ["555-0", "555-1", "555-2"]
