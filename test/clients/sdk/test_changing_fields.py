"""Goal: a call that takes several requests fails if one of its fields is renamed or removed, even if the name is valid
again. Other changes of the schema do not stop it. Method: a proxy holds a request while the schema changes."""

import re
import threading

import pytest
from changing_table import BREAKING, change_schema, create, declare, rows
from related import Database
from test_live import proxy_of

KEPT = {"keep": True}
CODES = ("invalid_field", "schema_replaced")
some_changes = pytest.mark.parametrize("change", ["rename", "swap", "replacement"])


def interruption(pattern, act):
    """Returns a function for proxy_of(), which acts before the first request that matches."""
    seen, lock = [], threading.Lock()

    def before(request):
        with lock:  # Other requests wait too.
            if not seen and re.search(pattern, request):
                seen.append(request)
                act()

    return before


def ids_of(documents):
    return [each["id"] for each in documents]


@some_changes
def test_a_change_between_two_pages(connect, cluster, name, change):
    node, documents = cluster.leader, rows(2010)
    create(node, name, documents)
    with proxy_of(node, interruption("after=", lambda: change_schema(node, name, change))) as proxy:
        listing = connect([proxy]).begin("collection", name, "list", KEPT)
        if change in BREAKING:
            assert listing.error()["code"] in CODES
        else:
            assert ids_of(listing.result()) == ids_of(documents[1::2])


@some_changes
def test_a_change_between_two_polls(connect, cluster, name, change):
    node = cluster.leader
    create(node, name, rows(2))
    with proxy_of(node, interruption("since=", lambda: change_schema(node, name, change))) as proxy:
        client = connect([proxy]).begin("changes", name, KEPT)
        assert client.event()["changes"] == []
        if change in BREAKING:
            assert client.error()["code"] in CODES
        else:
            assert [each["id"] for each in client.event()["changes"] if "document" in each] == ["d00001"]


@some_changes
@pytest.mark.parametrize("options", [{}, {"window": {"limit": 5}}], ids=["whole", "window"])
def test_a_change_under_a_live_list(connect, cluster, name, change, options):
    node = cluster.leader
    create(node, name, rows(2))
    with proxy_of(node, interruption("wait_ms=5000", lambda: change_schema(node, name, change))) as proxy:
        client = connect([proxy]).begin("live", name, KEPT, **options)
        assert ids_of(client.event()["shown"]) == ["d00001"]
        if change in BREAKING:
            assert client.error()["code"] in CODES
        else:
            assert client.event()["shown"] == [{"id": "d00001", "keep": True, "another": False, "text": ""}]


@pytest.mark.parametrize("language", ["js", "async"])
@pytest.mark.parametrize("other_filter", [KEPT, {"text": "none"}], ids=["filtered_poll", "question"])
def test_a_live_list_that_no_change_seems_to_concern(connect, cluster, name, other_filter):
    """The list is empty. After the swap, a document gets the value that the list has waited for."""
    node = cluster.leader
    create(node, name, [])

    def swap_and_add():
        change_schema(node, name, "swap")
        Database(node).put(f"{name}/a", {"other": True, "text": ""})

    are_shown = threading.Event()
    with proxy_of(node, interruption("wait_ms=5000", lambda: are_shown.wait() and swap_and_add())) as proxy:
        client = connect([proxy])
        client.begin("follow", "other", name, other_filter).begin("follow", "kept", name, KEPT)
        events = (event for event in iter(client.event, None) if event.get("list") == "kept")
        assert next(events)["shown"] == []
        are_shown.set()
        assert next(events)["failed"] == "schema_replaced"


@pytest.mark.parametrize("change", ["swap", "filling"])
def test_a_change_between_two_batches(connect, cluster, name, change):
    node, documents = cluster.leader, rows(2010)
    create(node, name, [])

    def change_after_first_batch(request):
        if request.startswith("POST") and Database(node).count(name) == 1000:
            change_schema(node, name, change)

    with proxy_of(node, change_after_first_batch) as proxy:
        adding = connect([proxy]).begin("collection", name, "add_all", documents)
        if change in BREAKING:
            error = adding.error()
            assert (error["code"], error["problem"]["problem"]["code"]) == ("import_incomplete", "schema_replaced")
            assert error["problem"]["ids"] == ids_of(documents[:1000]) + [None] * 1010
        else:
            assert adding.result() == ids_of(documents)
    assert Database(node).count(name) == (1000 if change in BREAKING else 2010)


def test_a_worker_stops_if_its_field_is_another_one(connect, cluster, name):
    """With the new default of `state`, the failed job looks ready."""
    node = cluster.leader
    fields = {"data": {}, "due": {}, "tries": {}, "worker": {}, "error": {}}
    declare(node, name, {"properties": fields | {"state": {}}})
    Database(node).put(f"{name}/failed", {"data": 1, "state": "failed", "due": 0, "tries": 0})

    def reuse_name():
        declare(node, name, {"properties": fields | {"status": {"x-renamed-from": "state"}}})
        declare(node, name, {"properties": fields | {"status": {}, "state": {"default": "ready"}}})

    with proxy_of(node, interruption("wait_ms=", reuse_name)) as proxy:
        assert connect([proxy]).begin("work", name).error()["code"] == "schema_replaced"
    assert Database(node).get(f"{name}/failed").items() >= {"state": "ready", "tries": 0}.items()
