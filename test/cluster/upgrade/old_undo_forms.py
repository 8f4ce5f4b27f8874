"""The long and the short form of `coracle undo` beside 0.9.0, whose log has no origins for declarations. It is run as
old_nodes.py is, with that program."""

import process
import pytest
from client import wait_until
from shop_mistakes import MISTAKES, is_short, prepare, printed_undos, state_of
from old_nodes import OLD_BINARY, of_old_nodes, restart_as
from old_protocol_11 import version
from process import BINARY
from recovery.test_history_command import history
from recovery.test_undo_number import USAGE, catch_up, make, undo
from related import Database, command, indexes_of

PRINTED_BY_OLD = [kind for kind in MISTAKES if not kind.startswith("csv")]
WITHOUT_DECLARATIONS = {"patch", "quiet patch", "delete", "cascade", "drop"}


@pytest.fixture
def cluster(make_cluster):
    cluster = of_old_nodes(make_cluster(1)).start()
    prepare(cluster.wait_leader())
    return cluster


def make_as_old(node, words, monkeypatch):
    with monkeypatch.context() as old:
        old.setattr(process, "BINARY", OLD_BINARY)
        return make(node, words)


def finish(node):
    wait_until("the upgrade is finished", lambda: command(node, "upgrade", "--finish", status=None).returncode == 0)


@pytest.mark.parametrize("is_history_old", [True, False])
@pytest.mark.parametrize("kind", PRINTED_BY_OLD)
def test_each_long_form_still_works(cluster, monkeypatch, kind, is_history_old):
    (node,) = cluster.nodes
    if not is_history_old:
        restart_as(cluster, node, BINARY)
        finish(node)
    words = MISTAKES[kind](node)
    before = state_of(node)
    printed = make_as_old(node, words, monkeypatch)
    assert not is_short(printed) and state_of(node) != before
    if is_history_old:
        restart_as(cluster, node, BINARY)
        finish(node)
    undo(node, *printed[1:])
    assert state_of(node) == before


@pytest.mark.parametrize("kind", MISTAKES)
def test_no_number_rests_on_a_guess_while_the_way_back_is_open(cluster, kind):
    """Goal: 0.9.0 also reads the whole log afterwards."""
    (node,) = cluster.nodes
    restart_as(cluster, node, BINARY)
    words = MISTAKES[kind](node)
    before, since = state_of(node), node.view()["applied"]
    printed = make(node, words)
    mistaken = state_of(node)
    catch_up(node)
    assert printed[1].isdigit() == (kind in WITHOUT_DECLARATIONS)

    listed = command(node, "undo", "--data-dir", node.data_dir, status=USAGE).stdout.splitlines()[-1].split()[0]
    if kind not in WITHOUT_DECLARATIONS | {"csv by key"}:
        assert not any(is_short(words) for words in printed_undos(history(node, "--since", since).stdout))
        offered = printed_undos(undo(node, listed, status=USAGE))
        assert offered and state_of(node) == mistaken
        for words in offered:
            process.run(node.folder, *words, "--dry-run", status=0)

    undo(node, *printed[1:])
    assert state_of(node) == before and version(node) == 15
    restart_as(cluster, node, OLD_BINARY)
    assert state_of(node) == before


@pytest.mark.deadlines  # a pause would split the declarations that the history proposes together
@pytest.mark.parametrize("kind", ["removal", "field", "declarations", "sqlite"])
def test_the_history_still_guesses_in_an_old_log(cluster, monkeypatch, kind):
    (node,) = cluster.nodes
    words = MISTAKES[kind](node)
    before, since = state_of(node), node.view()["applied"]
    make_as_old(node, words, monkeypatch)
    restart_as(cluster, node, BINARY)
    finish(node)
    catch_up(node)
    proposed = printed_undos(history(node, "--since", since).stdout)[-1]
    assert "--declarations" in proposed
    process.run(node.folder, *proposed, "--yes", status=0)
    assert state_of(node) == before


def test_a_host_with_the_old_program_gets_no_number(cluster):
    assert make(cluster.nodes[0], MISTAKES["drop"](cluster.nodes[0]))[1] == "--change"


@pytest.mark.parametrize("uses_proposal", [True, False])
def test_the_guess_around_a_restore_spares_other_collections(cluster, uses_proposal):
    (node,) = cluster.nodes
    words = MISTAKES["restore"](node)
    before = state_of(node)
    command(node, *words)
    Database(node).put("users/indexes/email?unique=true")
    restart_as(cluster, node, BINARY)
    catch_up(node)
    proposed = printed_undos(history(node).stdout)[-1]
    assert proposed[1] == "--change" and "--tables=customers,invoices" in proposed
    if uses_proposal:
        process.run(node.folder, *proposed, "--yes", status=0)
    else:
        undo(node, *proposed[1:3], "--declarations")
    assert indexes_of(node, "users") == ["email"]
    Database(node).delete("users/indexes/email")
    assert state_of(node) == before


@pytest.mark.deadlines  # a pause would part the declarations from the restore
def test_the_guess_around_a_restore_includes_its_empty_collections(cluster):
    """Goal: as in 0.9.0. But somebody's index in a collection that has documents stays."""
    (node,) = cluster.nodes
    db, backup = Database(node), node.folder / "backup.ndjson"
    db.put("boats/a", {})
    db.put("trips/references/boat?to=boats")
    db.put("drafts/schema/current", {"required": ["text"]})
    db.put("tags/indexes/name")
    restored = ["trips", "boats", "drafts", "tags"]
    command(node, "backup", backup)
    command(node, "drop", *restored, "--declarations", "--yes")
    restart_as(cluster, node, BINARY)
    before = state_of(node)

    command(node, "restore", backup, "--tables", ",".join(restored), "--existing=replace", "--yes")
    db.put("notes/indexes/text")
    undo(node, "--change", node.get("/v1/collections/boats/a").header("etag").strip('"'), "--declarations")
    assert indexes_of(node, "notes") == ["text"]
    db.delete("notes/indexes/text")
    assert state_of(node) == before
