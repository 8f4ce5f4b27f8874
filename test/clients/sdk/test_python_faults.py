"""Goal: the Python clients make no change that nobody meant, and keep working, in the surroundings that programs have:
a second copy of the client, proxies and balancers, signals and cancellations. The clients run in this process."""

import dataclasses
import importlib.util
import sys

import pytest
from test_cases import stored
from test_python import ask, db, scripted  # noqa: F401

import coracle
from coracle import CoracleError, increment, merge_patch

# flake8 takes the imported fixtures for names that the tests redefine.
# flake8: noqa: F811


@pytest.fixture
def second_copy(cluster, tmp_path, monkeypatch):
    """The served file as a module of its own, which has given no warning yet."""
    (tmp_path / "second.py").write_bytes(cluster.leader.get("/client.py").body)
    spec = importlib.util.spec_from_file_location("second", tmp_path / "second.py")
    monkeypatch.setitem(sys.modules, "second", module := importlib.util.module_from_spec(spec))
    spec.loader.exec_module(module)
    return module


def response(status, body="", header="Server: proxy"):
    return f"HTTP/1.0 {status} Status\r\n{header}\r\n\r\n{body}".encode()


# ---- Values and filters


def test_objects_of_a_second_copy(db, cluster, second_copy, name):
    imitation = {"_coracle_kind": "change", "operation": {"op": "increment", "value": 1}}
    db[name].put("a", {"n": 41})
    with db.transaction() as tx:
        tx.patch(second_copy.Coracle("unused:1")[name], "a", {"n": second_copy.increment()})
    assert db[name].patch("a", {"m": imitation}) == {"id": "a", "n": 42, "m": imitation}
    with pytest.raises(TypeError, match="only in a patch"):
        db[name].put("a", {"n": second_copy.increment()})


def test_converters_do_not_turn_a_change_into_fields(db, name):
    changes = dataclasses.asdict(dataclasses.make_dataclass("Changes", ["n"])(increment(2)))
    assert changes == {"n": increment(2)} and db[name].patch("a", changes, create=True)["n"] == 2
    assert not hasattr(increment(), "__dict__"), "FastAPI's encoder would take it"


def test_merge_patch_takes_only_a_dict():
    assert merge_patch({"n": 1}) == {"n": 1}
    for body in ([{"op": "add", "path": "/role", "value": "admin"}], None, "{}"):
        with pytest.raises(TypeError, match="must be a dict"):
            merge_patch(body)


def test_a_change_that_excludes_no_id_is_not_sent(proxy, name):
    things, slip = coracle.Coracle(proxy.url)[name], {"id": {"ne": ["a", "b"]}}
    for each in (slip, {"$not": {"/id": {"eq": {"id": "a"}}}}, {"n": 1, "$or": [{"n": 2}, {"$not": {"$not": slip}}]}):
        for call, *patch in ([things.delete_all], [things.patch_all, {"n": 0}], [things.claim, {"n": 0}]):
            with pytest.raises(TypeError, match="use notIn"):
                call(each, *patch)
    assert proxy.seen == []
    assert things.count(slip) == things.delete_all({"$not": slip}) == things.delete_all({"lines": {"any": slip}}) == 0


def test_doubtful_changes_warn_once(cluster, second_copy, caplog, name):
    with second_copy.Coracle(cluster.leader.url) as db:
        db[name].put("a", {"owner": "ada"})
        for condition, words in (({"ne": {"id": "ada"}}, "whole"), ({"notIn": None}, "None"), ({"gt": ""}, "empty")):
            caplog.clear()
            assert db[name].count({"owner": condition}) == 1 and caplog.messages == []
            assert [db[name].patch_all({"owner": condition}, {"n": increment()}) for _ in range(2)] == [1, 1]
            (warning,) = caplog.messages
            assert words in warning and f'"{name}"' in warning and '"owner"' in warning
        db[name].delete_all({"$not": {"owner": "ada"}})
    assert "lack the field" in caplog.messages[1] and len(stored(cluster, name)) == 1


# ---- Proxies and connections


def test_only_a_node_can_say_that_nothing_was_written(ask):
    for status, body in ((503, "Backend fetch failed"), (503, '{"code":14}'), (408, ""), (524, "")):
        with scripted(response(status, body)) as address, pytest.raises(CoracleError) as caught:
            ask(address, {"retry_seconds": 1, "attempt_seconds": 5}, "PATCH", "/", retry="never")
        assert (caught.value.code, caught.value.status) == ("outcome_unknown", status)
        with scripted(response(status, body), response(204)) as address:
            assert ask(address, {}, "PATCH", "/").status == 204, "a write with a key is repeated"
    for code in ("no_leader", "busy"):
        with scripted(response(503, f'{{"code":"{code}"}}'), response(204)) as address:
            assert ask(address, {}, "PATCH", "/", retry="never").status == 204


def test_a_redirect_of_a_proxy_is_not_followed(ask, cluster, proxy, name):
    for status in (302, 307):
        redirect = response(status, header=f"Location: {proxy.url}/back-soon")
        with scripted(redirect) as address, pytest.raises(CoracleError) as caught:
            ask(address, {}, "DELETE", "/")
        assert (caught.value.code, caught.value.outcome_unknown) == ("unexpected_response", True)
        with scripted(redirect, redirect) as address:
            assert ask([address, cluster.leader.url], {}, "GET", f"/v1/collections/{name}").body == []
    assert proxy.seen == []
