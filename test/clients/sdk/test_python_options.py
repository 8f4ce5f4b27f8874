"""Goal: each public call of the Python clients obeys its arguments, or raises before it sends anything.

Method: the calls are found in the client's own classes, so a new one cannot escape. The node is a socket that only
listens, and would show any connection."""

import asyncio
import inspect
import select
import socket
import ssl
import sys
from types import SimpleNamespace

import pytest
from conftest import LOOPBACK, ROOT

sys.path.append(str(ROOT / "sdk/python"))

import coracle  # noqa: E402
from coracle import AsyncCoracle, Coracle, increment, json_patch, ne, some  # noqa: E402

# Programs only get these as results or use them as types, and their methods are Python's own.
RESULTS = (tuple, dict, list, BaseException, coracle.Read, coracle.Periods, coracle.Operators)


@pytest.fixture
def address():
    with socket.create_server((LOOPBACK, 0)) as node:
        yield f"{LOOPBACK}:{node.getsockname()[1]}"
        assert not select.select([node], [], [], 0)[0], "a call has connected"


def objects_of(db):
    """Returns an object of each class with calls."""
    claim = SimpleNamespace(job={"id": "a", "tries": 1})
    queue = db.queue("mail")
    return [
        db, db["items"], db._transaction_class(db), coracle.View(db), queue, queue._job_class(claim, None, 1),
        db._lock_class(db, "locks", "a", 30),
    ]


def public(holder):
    return {name: getattr(holder, name) for name in dir(holder) if not name.startswith("_")}


def assert_names_options(call, name):
    parameters = inspect.signature(call).parameters.values()
    required = [each for each in parameters if each.default is each.empty and each.kind < each.VAR_POSITIONAL]
    with pytest.raises(TypeError) as refusal:
        result = call(*["a"] * len(required), colour="red")
        if inspect.iscoroutine(result):
            asyncio.run(result)
    message, options = str(refusal.value), [each.name for each in parameters if each.kind is each.KEYWORD_ONLY]
    assert message.startswith(f'{name}() has no option "colour". It has ')
    assert all(option in message for option in options)
    assert ("no options" in message) == (not options and name != "explain")


def test_each_call_refuses_an_unknown_option(address):
    objects = [*objects_of(Coracle(address)), *objects_of(AsyncCoracle(address))]
    exported = public(coracle).values()
    classes = {each for each in exported if inspect.isclass(each) and each.__module__.startswith("coracle")}
    assert {each for each in classes if not issubclass(each, RESULTS)} == set(map(type, objects))

    calls = [(each, each.__name__) for each in exported if inspect.isfunction(each)]
    calls += [(Coracle, "Coracle"), (AsyncCoracle, "Coracle")]
    for each in objects:
        calls += [(method, name) for name, method in public(each).items() if inspect.ismethod(method)]
    for call, name in calls:
        assert_names_options(call, name)
    print(len(calls), "calls")
    assert len(calls) > 130


def test_an_async_method_is_still_a_coroutine_function():
    assert inspect.iscoroutinefunction(coracle.AsyncCollection.get)


def test_a_functions_own_type_error_is_not_reworded(address):
    with pytest.raises(TypeError, match="unexpected keyword argument 'colour'"):
        Coracle(address).transaction(lambda tx: (lambda: None)(colour="red"))


OPERATIONS = [{"op": "replace", "path": "/role", "value": "admin"}]


@pytest.mark.parametrize("words, call", [
    ("json_patch", lambda db: db["users"].patch("a", OPERATIONS)),
    ("json_patch", lambda db: db["users"].patch_all({"id": "a"}, OPERATIONS)),
    ("json_patch", lambda db: db["users"].claim({"id": "a"}, OPERATIONS)),
    ("json_patch", lambda db: db["users"].upsert({"id": "a"}, create={}, update=OPERATIONS)),
    ("json_patch", lambda db: db.transaction(lambda tx: tx.patch("users", "a", OPERATIONS))),
    ("json_patch", lambda db: db.transaction(lambda tx: tx.patch_all("users", {"id": "a"}, OPERATIONS))),
    ("a list of operations", lambda db: json_patch({"role": "admin"})),
    ("must be a number", lambda db: increment(None)),
    ("no create", lambda db: db["sales"].upsert({"day": 1}, update={"sold": increment(5)})),
    ("no create", lambda db: db.transaction(lambda tx: tx.upsert("sales", {"day": 1}, update={"sold": 5}))),
    ("Use not_in", lambda db: db["files"].delete_all({"owner": ne(["ada"])})),
    ("Use not_in", lambda db: db["files"].patch_all({"$or": [{"tags": some({"by": ne(["a"])})}]}, {"n": 1})),
    ("cursor would show", lambda db: db["users"].paginate(sort="-salary", fields=["name"])),
    ("cursor would show", lambda db: db["users"].paginate(sort="pay", fields=["pay.grade"])),
])
def test_a_call_that_cannot_obey_sends_nothing(address, words, call):
    with pytest.raises(TypeError, match=words):
        call(Coracle(address))


@pytest.mark.parametrize("node, url", [
    ("db1.example:8001", "https://db1.example:8001"), ("http://db1.example:8001", "http://db1.example:8001"),
    ("127.0.0.1:8001", "http://127.0.0.1:8001"), ("[::1]:8001", "http://[::1]:8001"),
    ("localhost.example:8001", "https://localhost.example:8001"),
])
@pytest.mark.filterwarnings("ignore:CORACLE_CA")
def test_an_authority_means_https(node, url, monkeypatch):
    """A client connects only at its first call."""
    assert Coracle(node, tls=ssl.create_default_context())._nodes[0].url == url
    monkeypatch.setenv("CORACLE_CA", "authority.pem")
    assert Coracle(node)._nodes[0].url == url


def test_the_package_has_the_licence():
    assert (ROOT / "sdk/python/LICENSE").read_text() == (ROOT / "LICENSE").read_text()


def test_an_unset_filter_reaches_no_document(cluster, name):
    with Coracle(cluster.leader.url) as db:
        items = db[name]
        stored = items.put(7, {"tenant": 2})
        for call in (
            lambda: items.get(7, where=None),
            lambda: items.put(7, {}, where=None),
            lambda: items.patch(7, {"tenant": 1}, where=None),
            lambda: items.update(7, lambda _: {}, where=None),
            lambda: items.delete(7, where=None),
            lambda: db.read(lambda view: [view.get(items, 7, where=None)]),
            lambda: db.transaction(lambda tx: tx.get(items, 7, where=None)),
            lambda: db.transaction(lambda tx: tx.delete(items, 7, where=None)),
            lambda: items.delete_all(None),
            lambda: items.patch_all(None, {"tenant": 1}),
            lambda: items.claim(None, {"tenant": 1}),
            lambda: db.transaction(lambda tx: tx.delete_all(items, None)),
        ):
            with pytest.raises(TypeError, match="is None"):
                call()
        assert items.get(7) == stored
