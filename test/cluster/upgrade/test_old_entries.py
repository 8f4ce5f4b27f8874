"""Log entries of 0.2.0 name no request, and the keys of its claims hold the claimed ids. Today's commands still erase
such ids, and take such entries back."""

import pytest
from client import wait_until
from documents import documents
from process import run
from recovery.test_forget import forget
from recovery.test_undo import undo, words
from related import Database
from test_old_data import unpack


@pytest.fixture
def node(make_cluster):
    cluster = make_cluster(1, ["--history", "3650d"])
    unpack("history", cluster.nodes[0].data_dir)
    return cluster.start().wait_leader()


def test_a_forget_erases_the_ids_of_old_claims(node):
    def files_with_an_id():
        noted = b"a-job-with-a-lon"  # the store has the first 16 bytes of each id
        return [file for file in node.data_dir.rglob("*") if file.is_file() and noted in file.read_bytes()]

    wait_until("the cluster has risen", lambda: node.view()["protocol_version"] >= 17)
    assert Database(node).delete("jobs").status == 204
    assert files_with_an_id()
    forget(node, "--yes")
    assert files_with_an_id() == []


def test_an_old_import_is_undone_by_its_period_and_not_by_its_number(node):
    """The log does not say whether other entries belong to the same request."""
    before = documents(node)
    revision = int(before["imported", "second-0"][1].strip('"'))
    refusal = run(node.folder, *words(node, revision, "--yes"), status=2).stderr
    assert "--to" in refusal and documents(node) == before

    last = int(before["imported", "second-19"][1].strip('"'))
    assert undo(node, "imported", "--to", revision - 1, "--until", last)["written"] == 20
    assert before.keys() - documents(node).keys() == {("imported", f"second-{n}") for n in range(20)}
