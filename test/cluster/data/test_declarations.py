"""Searches, caseless orders and more than eight indexes are declared, limited, backed up and recovered."""

import json

import pytest
from process import run

ALL = "/v1/collections"
ITEMS = ALL + "/items"
SEARCH = ITEMS + "/search/current"
FIELDS = '{"fields": {"name": 3, "a\\"b": 1}, "language": "english"}'
NDJSON = "application/x-ndjson"
NEW_DECLARATIONS = {  # each of these needs protocol version 12
    "search": [(SEARCH, FIELDS)],
    "order": [(ITEMS + "/indexes/name?collation=caseless&unique=true", None)],
    "nine": [(f"{ITEMS}/indexes/f{i}", None) for i in range(9)],
    "sixty-five": [(f"{ALL}/c{i}/indexes/f", None) for i in range(65)],
}


@pytest.fixture
def node(make_cluster):
    return make_cluster(1).start().wait_leader()


def backup_of(node, headers=None):
    return node.request("GET", ALL, headers={"Accept": NDJSON} | (headers or {})).body


def lines_of(node, headers=None):
    """Returns the version of a backup, and its lines between the first and the last."""
    first, *lines, _ = map(json.loads, backup_of(node, headers).splitlines())
    return first["coracle_backup"], lines


def restore(node, backup, query=""):
    return node.request("POST", ALL + query, backup, {"Content-Type": NDJSON})


def declare(node, kind):
    assert {node.request("PUT", *request).status for request in NEW_DECLARATIONS[kind]} == {201}


@pytest.mark.parametrize("kind", NEW_DECLARATIONS)
def test_a_backup_has_them(node, make_cluster, kind):
    declare(node, kind)
    version, lines = lines_of(node)
    assert (version, len(lines)) == (11, len(NEW_DECLARATIONS[kind]))
    other = make_cluster(1).start().wait_leader()
    assert restore(other, backup_of(node)).status == 200
    assert {other.request("PUT", *request).status for request in NEW_DECLARATIONS[kind]} == {200}


def test_they_survive_a_drop_and_a_recovery(node):
    for kind in ("search", "order", "nine"):
        declare(node, kind)
    before = lines_of(node)
    assert node.put("a", "{}").status == 201 and node.request("DELETE", ITEMS + "?drop=true").status == 204
    revision = node.view()["commit"]
    assert node.put("late", "{}").status == 201 and node.stop() == 0
    history = run(node.folder, "history", "--data-dir", node.data_dir, status=0).stdout
    assert "declared the search fields" in history and "declared a caseless order for the index" in history
    run(node.folder, "recover", node.data_dir, "--until", str(revision), "--yes", status=0)
    assert "1 collections have a search" in run(node.folder, "inspect", node.data_dir, status=0).stdout
    node.start().wait_ready()
    assert lines_of(node) == before


def test_a_restore_keeps_or_replaces_a_search(node):
    declare(node, "search")
    backup, revision = backup_of(node), node.view()["commit"]
    assert restore(node, backup).json()["search_outcomes"] == {"items": "unchanged"}
    assert node.request("PUT", SEARCH, FIELDS).status == 200 and node.view()["commit"] == revision
    assert node.request("PUT", SEARCH, '{"fields":{"other":1}}').status == 200
    for query, outcome, language in (("", "kept", "none"), ("?existing=replace", "replaced", "english")):
        assert restore(node, backup, query).json()["search_outcomes"] == {"items": outcome}
        assert node.get(SEARCH).json()["language"] == language

    assert node.put("a", "{}").status == 201
    refusal = restore(node, backup_of(node).replace(b"english", b"elvish"), "?existing=replace&edited=true").json()
    assert (refusal["code"], refusal["rejected"], refusal["stored"]) == ("invalid_search", 1, 1)


def test_a_caseless_order_is_added_and_kept(node):
    def add(*options, status=0):
        return run(node.folder, "index", "add", "items", *options, "--output=text", "--node", node.address,
                   status=status).stdout

    index = ITEMS + "/indexes/name"
    assert [node.put(id, '{"name":"oar"}').status for id in "ab"] == [201, 201]
    assert "(plain)" in add("name")
    add("name", "--unique", "--caseless-order", status=4)
    assert "collation" not in node.get(index).json()
    assert "Added the index (plain, with caseless order)" in add("name", "--caseless-order")
    assert node.request("PUT", index).json()["collation"] == "caseless"
    assert node.put("b", '{"name":"OAR"}').status == 200
    assert "(unique, with caseless order)" in add("name", "--unique")
    assert node.request("PUT", ITEMS + "/indexes/*?collation=caseless").code == "invalid_member"
    assert node.request("PUT", index + "?collation=de").code == "invalid_parameter"


@pytest.mark.parametrize("path, body, limit, code", [("search/current", FIELDS, 256, "too_many_searches"),
                                                     ("indexes/f", None, 1024, "too_many_indexes")])
def test_a_limited_token_gets_half(make_cluster, path, body, limit, code):
    node, other = (make_cluster(1, ["--storage=memory"]).start().wait_leader() for _ in range(2))
    token = node.request("POST", "/v1/tokens", '{"name":"t","may":"write","collections":["own*"]}').json()["token"]
    limited = {"Authorization": f"Bearer {token}"}
    for prefix, headers in (("own", limited), ("other", {})):
        *taken, last = (node.request("PUT", f"{ALL}/{prefix}{i}/{path}", body, headers) for i in range(limit // 2 + 1))
        assert ({answer.status for answer in taken}, last.code) == ({201}, code)
    assert len(lines_of(node, limited)[1]) == limit // 2
    assert restore(other, backup_of(node)).status == 200
    assert lines_of(other) == lines_of(node)
