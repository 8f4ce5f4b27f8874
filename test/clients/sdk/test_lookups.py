"""Goal: first matches, many ids, cursors, plans and windows are right in all clients, and no call drops an option that
would have narrowed it."""

import base64
import json
import re

from client import request
from operators import op
from test_cases import kind, methods_of
from test_reads import DOCUMENTS, fill, ids


def test_first_many_and_explain(connect, cluster, name):
    odd = ["007", "-0", "1e3", "a,b", "9" * 40, "9" * 300, "null", 'é"']
    fill(cluster.leader, name, [{"id": n if n % 2 else str(n), "n": n} for n in range(1100)] + [{"id": i} for i in odd])
    call, fail = methods_of(connect(), name)
    assert call("first", {"n": op.lt(5)}, sort="-n") == {"id": "4", "n": 4}
    assert call("first", {"n": 3}, expand={"n": name})["expanded"] == {"n": {"id": 3, "n": 3}}
    assert call("first", {"n": -1}) is None and fail("first", None)["error"] == "misuse"

    wanted = [*odd, "5", 5, 6, "missing", "6"]
    assert call("get_many", wanted) == [call("get", id) for id in wanted]
    found = call("get_many", list(range(10_100, -1, -1)))
    assert [each and each["n"] for each in found] == [None] * 9001 + list(range(1099, -1, -1))
    assert call("get_many", []) == []
    assert {fail("get_many", wrong)["error"] for wrong in ("56", [None], {"id": 5}, None)} == {"misuse"}

    plan = call("explain", {"n": 3})
    assert (plan["returned"], plan["advice"]) == (1, f"PUT /v1/collections/{name}/indexes/n")
    assert call("explain", {"id": op.is_in([5, 6])}, sum="n")["examined"] == 2


def test_a_transaction_checks_its_lookups(connect, cluster, name):
    fill(cluster.leader, name)
    client, (other, _) = connect(), methods_of(connect(), name)
    assert client.begin("transact").event() == {"run": 1}
    for method, match in (("list", "oar"), ("first", "oar"), ("count", "")):
        assert client.begin("tx", method, name, {}, match=match).error()["error"] == "misuse"
    assert client.tx("get_many", name, ["x", 5]) == [None, DOCUMENTS[0]]
    other("put", "x", {})
    client.tx("delete", name, "a")
    assert client.begin("end").event() == {"run": 2}
    assert client.tx("first", name, {}, sort="-id") == {"id": "x"}
    other("put", "y", {})
    client.tx("delete", name, "a")
    assert client.begin("end").event() == {"run": 3}


def test_cursors(connect, cluster, name):
    titles = ["ä&mine:eq=false", "a+b %41", "😀", "x" * 3000, "x" * 3000, None]
    mine = [{"id": f"{n}é", "mine": True, "title": title} for n, title in enumerate(titles)]
    fill(cluster.leader, name, [*mine, {"id": "secret", "mine": False, "title": "y"}])
    (call, fail), (other, _) = methods_of(connect(), name), methods_of(connect(other=True), name)
    for sort in (None, ["-title", "mine"]):
        pages = [call("paginate", {"mine": True}, sort=sort, limit=1, cursor="")]
        while cursor := pages[-1]["next"]:
            assert re.fullmatch(r"[-\w]+", cursor, re.ASCII)
            pages.append([call, other][len(pages) % 2]("paginate", {"mine": True}, sort=sort, limit=1, cursor=cursor))
        assert [page["documents"] for page in pages] == [[each] for each in call("list", {"mine": True}, sort=sort)]

    def cursor_of(text):
        return base64.urlsafe_b64encode(text).decode().rstrip("=")

    for after in (b"!&mine:eq=false", b'!","filter":{},"path":"other', b"../other", b"\0"):
        assert call("paginate", {"mine": True}, cursor=cursor_of(b";;\n" + after))["documents"] == mine
    afters = (b"[1", b"\xff", b"%" * 2048, b"\1" * 2048, b"x" * 5000, b"~0000000000000000secret")
    damaged = [cursor_of(b"title;;\n" + after) for after in afters]
    for cursor in (*damaged, pages[0]["next"], "A", "a b", "A" * 100_000, ["a"], {"ne": 1}, 0):
        assert kind(fail("paginate", {}, sort="title", cursor=cursor)) == ("CoracleError", "invalid_cursor"), cursor
    assert fail("paginate", {}, offset=1)["error"] == fail("paginate", {}, limit=0)["error"] == "misuse"


def test_a_window_follows_its_order(connect, cluster, name, language):
    fill(cluster.leader, name, [{"id": id, "n": n, "text": id} for n, id in enumerate("abcd")])
    call, _ = methods_of(client := connect(), name)
    numbers = [10] if language == "python" else []  # JavaScript warns, since its calls may share their options.
    for wrong in ({"limit": 0}, {"offset": 1}, *numbers):
        assert client.begin("live", name, {}, window=wrong).error()["error"] == "misuse"
    live = connect().begin("live", name, {"n": op.gte(0)}, window={"sort": "-n", "limit": 2}, fields=["n", "id"])
    assert live.event()["shown"] == [{"id": "d", "n": 3}, {"id": "c", "n": 2}]
    call("patch", "a", {"text": "outside the window"})
    for change, expected in [
        (("delete", "d"), "cb"), (("patch", "a", {"n": 9}), "ac"), (("patch", "c", {"n": 10}), "ca"),
        (("patch", "c", {"n": -1}), "ab"), (("drop",), ""),
    ]:
        call(*change)
        assert ids(live.event()["shown"]) == expected


def test_declarations(connect, cluster, name):
    call, fail = methods_of(connect(), name)
    call("declare_search", {"title": 3, "notes.*.text": 1}, language="german")
    assert "english" in fail("declare_search", {"title": 1}, language="klingon")["message"]
    assert fail("declare_search", ["title"])["error"] == fail("index", "title", collation="german")["error"] == "misuse"
    declared = call("get_search")
    assert (declared["fields"], declared["language"]) == ({"title": 3, "notes.*.text": 1}, "german")
    assert [call("remove_search"), call("remove_search"), call("get_search")] == [True, False, None]
    call("index", "title", collation="caseless")
    indexes = json.loads(request(cluster.leader.port, "GET", "/v1/indexes").body)
    assert [index["collation"] for index in indexes if index["collection"] == name] == ["caseless"]


def test_no_option_is_dropped(connect, cluster, name):
    fill(cluster.leader, name)
    call, fail = methods_of(client := connect(), name)
    errors = [fail("delete_all", {"v": 150}, match=match) for match in ("oar", "", None, {"$undefined": 0})]
    errors += [fail(method, {"v": 150}, {"v": 1}, match="oar") for method in ("patch_all", "claim")]
    errors += [client.begin(command, name, {}, match="oar").error() for command in ("live", "changes")]
    assert all(error["error"] == "misuse" and "match" in error["message"] for error in errors), errors
    for option in ("start_after", "job_id", "run_at", "singleton_key"):
        assert client.begin("push", name, 1, **{option: 60}).error()["error"] == "misuse"
    assert call("list", {}) == DOCUMENTS
