"""Goal: each row of add_all() takes effect once, and the call still tells its ids and failures. Method: a proxy loses
the response of a batch, and another client changes the documents before the retry."""

import json

import pytest
from test_cases import kind, methods_of, stored

IMPORT = r"POST /v1/collections/[^/]*$"


@pytest.fixture
def other(cluster, name):
    """Sends a request of another client."""
    def send(verb, path, body=None):
        answer = cluster.leader.request(verb, f"/v1/collections/{name}{path}", body and json.dumps(body))
        assert answer.status < 300, answer

    return send


def failures_of(error):
    return [(each["index"], each["code"]) for each in error["problem"]["failures"]]


@pytest.mark.parametrize("options", [{}, {"existing": "replace"}, {"existing": "merge"}], ids=["new", "put", "merge"])
def test_a_retry_undoes_no_other_write(connect, cluster, proxy, name, other, options):
    call, _ = methods_of(connect([proxy]), name)
    writes = [("DELETE", "/a"), ("PUT", "/b", {"n": 9}), ("DELETE", "?n:eq=3&limit=1")]
    proxy.once(IMPORT, lambda: [other(*write) for write in writes])
    proxy.once(IMPORT, "lose")
    ids = call("add_all", [{"id": "a", "n": 1}, {"id": "b", "n": 2}, {"n": 3}, {"n": 4}], **options)
    assert ids[:2] == ["a", "b"] and stored(cluster, name) == [{"id": ids[3], "n": 4}, {"id": "b", "n": 9}]


def test_only_the_refused_rows_are_sent_again(connect, cluster, proxy, name, other):
    _, fail = methods_of(connect([proxy]), name)
    other("PUT", "/taken", {"n": 0})
    proxy.once(IMPORT, lambda: other("DELETE", "/a"))
    error = fail("add_all", [{"id": "a"}, {"id": "taken"}, {"id": "b"}, {"id": "b", "n": 1}])
    assert (*kind(error), error["unknown"]) == ("Conflict", "import_incomplete", False)
    assert error["problem"]["ids"] == ["a", None, "b", None]
    assert failures_of(error) == [(1, "document_exists"), (3, "document_exists")]
    assert stored(cluster, name) == [{"id": "b"}, {"id": "taken", "n": 0}]


def test_the_first_attempt_never_arrives(connect, proxy, name, other):
    _, fail = methods_of(connect([proxy]), name)
    other("PUT", "/taken", {"n": 0})
    proxy.once(IMPORT, "keep")
    error = fail("add_all", [{"id": "a"}, {"id": "taken"}])
    assert error["problem"]["ids"] == ["a", None] and failures_of(error) == [(1, "document_exists")]


def test_a_refused_row_does_not_overtake_a_later_one(connect, cluster, proxy, name, other):
    _, fail = methods_of(connect([proxy]), name)
    other("PUT", "/indexes/n?unique=true")
    other("PUT", "/taken", {"n": 1})
    proxy.once(IMPORT, lambda: other("DELETE", "/taken"))
    error = fail("add_all", [{"id": "a", "n": 1}, {"id": "a", "n": 2}], existing="replace")
    assert error["problem"]["ids"] == [None, "a"] and stored(cluster, name) == [{"id": "a", "n": 2}]


def test_a_child_finds_its_parent_in_a_later_batch(connect, proxy, name, other):
    call, _ = methods_of(connect([proxy]), name)
    other("PUT", f"/references/boss?to={name}")
    proxy.once(IMPORT, lambda: other("DELETE", "/1"))
    assert call("add_all", [{"id": 0, "boss": 1001}, *({"id": n} for n in range(1, 1002))]) == list(range(1002))
    assert call("count") == 1001


@pytest.mark.parametrize("more", [[], [{"sku": "A", "n": 3}]], ids=["distinct", "similar"])
def test_the_keys_tell_the_ids(connect, cluster, proxy, name, other, more):
    call, _ = methods_of(connect([proxy]), name)
    other("PUT", "/indexes/sku?unique=true")
    proxy.once(IMPORT, lambda: other("PATCH", "?sku:eq=a&limit=1", {"n": 9}))
    rows = [{"sku": "a", "n": 1}, {"sku": "b", "n": 2}, *more]
    ids = call("add_all", rows, by="sku", existing="merge")
    rows[0]["n"] = 9
    assert [call("get", id) for id in ids] == [{"id": id, **row} for id, row in zip(ids, rows)]


def test_the_id_of_a_deleted_document_is_unknown(connect, cluster, proxy, name, other):
    _, fail = methods_of(connect([proxy]), name)
    other("PUT", "/indexes/sku?unique=true")
    proxy.once(IMPORT, lambda: other("DELETE", "?sku:eq=a&limit=1"))
    error = fail("add_all", [{"sku": "a"}, {"sku": "b"}], by="sku", existing="replace")
    (kept,) = stored(cluster, name)
    assert kind(error) == ("Unavailable", "outcome_unknown") and "index 0" in error["problem"]["detail"]
    assert (error["problem"]["ids"], failures_of(error), kept["sku"]) == ([None, kept["id"]], [], "b")


def test_a_batch_with_a_refused_row_is_sent_once(connect, cluster, proxy, name, other):
    _, fail = methods_of(connect([proxy]), name)
    other("PUT", "/indexes/sku?unique=true")
    error = fail("add_all", [{"sku": "a"}, {"n": 1}], by="sku", existing="merge")
    assert failures_of(error) == [(1, "key_missing")] and len(stored(cluster, name)) == 1
    assert len(proxy.seen) == 2  # The first request only gets the stamp.


def test_a_full_node_takes_what_needs_no_space(connect, make_cluster, name):
    node, _ = make_cluster(1, ["--max-data-bytes", "100000"]).start().wait_formed()
    call, fail = methods_of(connect([node]), name)
    error = fail("add_all", [{"id": n, "text": "x" * 1000} for n in range(200)])
    assert {code for _, code in failures_of(error)} == {"store_full"} and not error["unknown"]
    assert call("add_all", [{"id": 0}, {"id": 1}], existing="replace") == [0, 1]
