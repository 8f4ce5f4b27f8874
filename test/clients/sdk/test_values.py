"""Goal: no client sends a value as something else. One table has the values that are refused: each call must throw
with a message that names the cause, and a proxy must see no request. Another has odd values that are understood."""

import json

from client import document_path
from operators import op, trusted
from test_cases import UNDEFINED, increment, stored

NAN, INFINITY, PROMISE, SET = {"$nan": True}, {"$infinity": True}, {"$promise": {"n": 1}}, {"$set": ["n"]}
DATE, BAD_DATE = {"$date": "2026-06-01"}, {"$date": "31.12.2026"}
ADA = {"user": "ada"}
DOCUMENTS = [
    {"id": "a", "user": "ada", "n": 1, "text": "spam", "nick": None, "tags": ["x"], "at": "2026-06-01T12:00:00.000Z"},
    {"id": "b", "user": "ada", "n": 2, "text": "ham", "nick": "null", "address": {"city": "Oslo", "zip": "0150"}},
    {"id": "c", "user": "bob", "n": 3, "text": "spam", "http": 1, "hits": {"example.com": 1}},
]
DOCUMENT_WRITES = [
    (holder + method, "c", *body)
    for holder in ("", "tx.")
    for method, *body in (("put", ADA), ("patch", ADA), ("delete",))
]


class Call:
    """A method of a collection; `tx.put` is one of a transaction. `word` must occur in the error's message."""

    def __init__(self, method, *values, **options):
        self.method, self.values, self.options, self.is_js_only = method, values, options, False

    def names(self, word):
        self.word = word
        return self

    def gives(self, result):
        self.result = result
        return self

    def leaves(self, ids):
        self.ids = ids
        return self

    def run(self, client, name):
        if self.method.startswith("tx."):
            return client.begin("transaction", [[self.method[3:], name, *self.values, self.options]]).event()
        return client.begin("collection", name, self.method, *self.values, **self.options).event()

    def __repr__(self):
        return f"{self.method}{self.values} {self.options}"


def js(*calls):
    """These values, or these mistakes, exist only in JavaScript. There an object after the arguments is the options."""
    for call in calls:
        call.is_js_only = True
    return calls


def for_language(calls, language):
    return [call for call in calls if language == "js" or not call.is_js_only]


REFUSED = [
    # Ids, documents and patches
    *(Call(method, id).names("id")
      for method in ("get", "delete", "time_left") for id in (None, True, 1.5, DATE, ["a"])),
    *(Call(method, "a", wrong).names("document") for method in ("put", "tx.put") for wrong in (None, "a", [], PROMISE)),
    *(Call(method, wrong).names("document") for method in ("add", "tx.add") for wrong in (None, "a", SET, PROMISE)),
    Call("add", [{"n": 1}]).names("add_all"),
    *js(Call("get", "c", trace_id=7).names("where"), Call("put", "a", {}, limit=1).names("where")),
    *(Call("add_all", wrong).names("document") for wrong in (None, "ab", {"n": 1}, PROMISE, [{}, 1], [{}, [{}]])),
    Call("add_all", [{}, {"n": NAN}]).names("JSON"),
    Call("add_all", [{}, {"id": 1.5}]).names("id"),
    *(Call(method, "a", wrong).names("patch") for method in ("patch", "tx.patch") for wrong in (None, "a", PROMISE)),
    Call("patch", "a", increment(1)).names("patch"),
    Call("patch_all", ADA, None).names("patch"),
    Call("claim", ADA, None).names("patch"),
    *(Call("patch", "a", {"tags": wrong, **more}).names("JSON")
      for wrong in (NAN, INFINITY, SET, PROMISE) for more in ({}, {"n": increment(1)})),
    *(Call("patch", "a", {"n": increment(wrong)}).names("increment") for wrong in ("1", None, True, NAN)),
    Call("patch", "a", {"n": increment(1, max="5")}).names("max"),
    Call("update", "a", {"n": 1}).names("function"),
    *js(
        *(Call("patch", "a", {"at": BAD_DATE, **more}).names("Date") for more in ({}, {"n": increment(1)})),
        Call("patch", "a", {"tags": [UNDEFINED]}).names("undefined"),
        Call("patch", "a", {"n": increment(1, maximum=5)}).names("max"),
        Call("patch", "a", {"tags": {"$exclude": UNDEFINED}}).names("exclude"),
        Call("patch", "a", {"tags": {"$excludeEach": ["x", "y"]}}).names("one value"),
    ),
    # Filters
    *(Call("delete_all", {"at": getattr(op, function)(False)}).names(function)
      for function in ("lt", "lte", "gt", "gte", "prefix", "starts_with", "ends_with")),
    Call("delete_all", {"$or": [{"n": 9}, {"at": op.lt(None)}]}).names("is_null"),
    *(Call("delete_all", {"nick": op.exists(wrong)}).names("exists") for wrong in (None, 0, "false")),
    Call("count", {"user": op.is_in("bob")}).names("list"),
    Call("delete_all", trusted({"n": {"eq:or": 1}})).names("operator"),
    *(Call(method, {"at": op.lt(None)}).names("is_null") for method in ("list", "count", "page", "changes")),
    *(Call("delete_all", wrong).names("filter") for wrong in ("a", ["a"], PROMISE, {"n": PROMISE})),
    *js(
        Call("delete_all", {"at": op.lt(BAD_DATE)}).names("invalid Date"),
        Call("delete_all", {"at": op.gt({"$date": "+010000-01-01T00:00:00Z"})}).names("9999"),
        Call("delete_all", {"$symbol": ADA}).names("symbol"),
        Call("delete_all", trusted({"n": {"$symbol": {"gt": 0}}})).names("symbol"),
    ),
    # The values of options
    *(Call(method, "a", {}, expires_in=wrong).names("expires_in")
      for method in ("put", "patch", "tx.put") for wrong in (True, -1, 1.5, "1h", NAN, DATE)),
    *(Call(method, "a", if_revision=wrong).names("if_revision")
      for method in ("delete", "tx.delete") for wrong in (False, "", '1", "2', {"revision": 1})),
    *(Call(*call, if_revision=None).names("if_revision") for call in DOCUMENT_WRITES),
    *(Call(*call, q=None).names("q") for call in (("delete_all", ADA), ("patch_all", ADA, ADA), ("claim", ADA, ADA))),
    Call("put", "a", {}, if_missing="no").names("if_missing"),
    Call("patch", "z", {}, create="no").names("create"),
    Call("patch", "a", {}, expires_in=60, renew="no").names("renew"),
    Call("add_all", [{}], existing=True).names("existing"),
    *(Call(method, ADA, sort=wrong).names("sort")
      for method in ("list", "page", "delete_all") for wrong in ({"n": -1}, [["n", -1]], ["n", -1], [None], SET, True)),
    *(Call(method, ADA, limit=wrong).names("limit")
      for method in ("list", "page", "delete_all") for wrong in (-1, 1.5, True, "", NAN)),
    Call("list", {}, offset=-1).names("offset"),
    Call("list", {}, fields={"n": 1}).names("fields"),
    Call("count", {}, q=["spam"]).names("q"),
    Call("count", {}, q="spam", search={"text": 1}).names("search"),
    Call("groups", {}, by={"user": 1}).names("by"),
    Call("groups", {}, by="user", sum=True).names("sum"),
    Call("delete_all", ADA, q=" ").names("q"),
    Call("delete_all", ADA, search="spam").names("q"),
    *(Call("delete_all", ADA, timeout_seconds=wrong).names("timeout_seconds") for wrong in (0, NAN, "soon")),
    Call("changes", {}, since=17).names("since"),
    *(Call("index", wrong).names("field") for wrong in (None, {"n": 1}, [["n", 1]])),
    Call("index", "n", unique="yes").names("unique"),
    # The names of options
    Call("delete_all", ADA, sort="-n", offset=1).names("offset"),
    Call("delete_all", ADA, dry_run=True).names("dry_run"),
    Call("delete_all", ADA, if_revision=1).names("if_revision"),
    Call("patch_all", ADA, {"n": 0}, create=True).names("create"),
    Call("claim", ADA, {"n": 0}, limit=2).names("limit"),
    Call("update", "a", UNDEFINED, if_revision=1).names("if_revision"),
    Call("drop", ADA).names("drop"),
    *(Call("drop", wrong).names("drop") for wrong in ("a", "", None)),
    *(Call(method, "a", {}, ttl=60).names("ttl") for method in ("put", "patch", "tx.put")),
    Call("add", {}, expire_in=60).names("expire_in"),
    Call("delete", "a", if_match=1).names("if_match"),
    Call("list", {}, limti=1).names("limti"),
    Call("list", {}, order_by="n").names("order_by"),
    Call("groups", {}, group="user", sum="n").names("group"),
    Call("index", "n", uniqe=True).names("uniqe"),
    *js(
        Call("put", "a", {}, {"expires_in": 60}).names("It has expiresIn"),
        Call("get", "c", expires_in=60).names("expiresIn"),
        Call("count", ADA, limit=1).names("limit"),
        Call("delete_all", ADA, if_revision=UNDEFINED).names("ifRevision"),
        Call("put", "a", {}, 60).names("options"),
        Call("put", "a", {}, PROMISE).names("await"),
        Call("put", "a", {}, expires_in=None).names("expiresIn"),
        Call("delete", "a", 17).names("options"),
        Call("get", "a", signal=True).names("AbortSignal"),
        # An unset variable must not drop a condition.
        *(
            Call(*call, where=unset).names("where")
            for call in (*DOCUMENT_WRITES, ("get", "c"), ("read", "c"), ("time_left", "c"), ("tx.get", "c"),
                         ("update", "c", UNDEFINED))
            for unset in (UNDEFINED, None)
        ),
        *(Call(*call, if_revision=UNDEFINED).names("ifRevision") for call in DOCUMENT_WRITES),
        *(
            Call(*call, q=UNDEFINED).names("option q")
            for call in (("delete_all", ADA), ("patch_all", ADA, {"n": 0}), ("claim", ADA, {"n": 0}))
        ),
        Call("drop", {"user": UNDEFINED}).names("deleteAll"),
    ),
]

UNDERSTOOD = [
    Call("count", {"nick": "null"}).gives(1),
    Call("count", {"nick": op.is_in(["null", "x"])}).gives(1),
    Call("count", {"n": op.is_in({"$set": [1, 3]})}).gives(2),
    Call("count", {"at": op.prefix(2026)}).gives(1),
    Call("count", {"at": {"$time": "2026-06-01T21:00:00+09:00"}}).gives(1),
    Call("count", {"user": {"$enum": "bob"}}).gives(1),
    Call("get", {"$enum": "c"}).gives(DOCUMENTS[2]),
    Call("list", {}, sort=None, q=None, fields="n", limit="1", offset="1").gives([{"n": 2}]),
    Call("groups", {}, by="user", offset=1).gives([{"group": {"user": "bob"}, "count": 1}]),
    Call("put", "a", {}, if_missing="false", expires_in="60").gives({"id": "a"}),
    Call("patch", "z", {}, create=1).leaves("abcz"),
    Call("delete_all", ADA, q="spam ").leaves("bc"),
    Call("delete_all", ADA, q="ada", search="text").leaves("abc"),
    Call("delete_all", {"at": op.lt({"$time": "2026-06-01T20:00:00+09:00"})}).leaves("abc"),
    Call("patch_all", ADA, {"n": 0}, q="ham").gives(1),
    Call("patch", "b", {"address": {"$instance": {"city": "Bergen"}}, "n": increment(1)}).gives(
        {**DOCUMENTS[1], "n": 3, "address": {"city": "Bergen", "zip": "0150"}}),
    Call("patch", "c", {"hits": {"example.com": increment(1)}}).gives({**DOCUMENTS[2], "hits": {"example.com": 2}}),
    *js(
        Call("count", {"at": op.gte({"$zoned": "2026-06-01T21:00:00+09:00"})}).gives(1),
        Call("get", "c", signal=None).gives(DOCUMENTS[2]),
        Call("put", "a", {}, expires_in=60).gives({"id": "a"}),
        Call("delete_all", ADA, sort="-n", limit=1, collation=UNDEFINED).leaves("ac"),
        Call("get", "c", 0, ["c"]).gives(DOCUMENTS[2]),  # as in ids.map(collection.get, collection)
        *(Call("put", "a", {}, nothing).gives({"id": "a"}) for nothing in (False, 0)),  # as in ttl && { expiresIn }
        Call("list", ADA, sort=False, fields="n").gives([{"n": 1}, {"n": 2}]),
        Call("list", ADA, limit=INFINITY, fields="n").gives([{"n": 1}, {"n": 2}]),
        Call("tx.add", {"$toJSON": {"id": "z"}}).leaves("abcz"),
        Call("patch", "b", {"address": {"$toJSON": {"zip": None}}, "n": increment(1)}).gives(
            {**DOCUMENTS[1], "n": 3, "address": {"city": "Oslo"}}),
    ),
]


def fill(cluster, name):
    """Makes DOCUMENTS the collection's only documents."""
    cluster.leader.request("DELETE", f"/v1/collections/{name}?drop=true")
    operations = [{"method": "post", "path": name, "body": document} for document in DOCUMENTS]
    assert cluster.leader.request("POST", "/v1/transactions", json.dumps({"operations": operations})).status == 200


def plain(text):
    """Makes the spellings of both languages equal."""
    return text.replace("_", "").lower()


def test_refused_values(connect, cluster, proxy, language, name):
    fill(cluster, name)
    client, wrong = connect([proxy]), []
    for call in for_language(REFUSED, language):
        proxy.seen.clear()
        event = call.run(client, name)
        if event.get("error") != "misuse" or plain(call.word) not in plain(event["message"]) or proxy.seen:
            wrong.append(f"{call}: {event}, sent {proxy.seen}")
    assert not wrong, "\n".join(wrong)
    assert stored(cluster, name) == DOCUMENTS


def test_understood_values(connect, cluster, language, name):
    client, wrong = connect(), []
    for call in for_language(UNDERSTOOD, language):
        if stored(cluster, name) != DOCUMENTS:
            fill(cluster, name)
        event = call.run(client, name)
        ids = "".join(document["id"] for document in stored(cluster, name))
        if "error" in event or not (ids == call.ids if hasattr(call, "ids") else event["result"] == call.result):
            wrong.append(f"{call}: {event}, left {ids}")
    assert not wrong, "\n".join(wrong)


def test_a_path_is_no_name_of_a_field(connect, cluster, proxy, name):
    """Only the stored document tells a path from a name with a dot, so the client may read, but must not write."""
    fill(cluster, name)
    client = connect([proxy])
    for changes in ({"address.city": {"$exclude": "x"}}, {"address.city": "Bergen", "n": increment(1)}):
        for call in (Call("patch", "b"), Call("tx.patch", "b"), Call("patch_all", ADA), Call("claim", ADA)):
            event = Call(call.method, *call.values, changes).run(client, name)
            assert event.get("error") == "misuse" and "address.city" in event["message"], call
    assert Call("patch", "a", {"tags.0": "y", "n": increment(1)}).run(client, name).get("error") == "misuse"
    assert all(request.startswith("GET") for request in proxy.seen) and stored(cluster, name) == DOCUMENTS


def test_an_id_of_null_is_no_id(connect, cluster, name):
    client, document = connect(), {"id": None, "n": 1}
    ids = [client.collection(name, "add", document)["id"], *client.collection(name, "add_all", [document])]
    ids += client.transaction([["add", name, document, {}]])
    assert stored(cluster, name) == [{"id": id, "n": 1} for id in sorted(ids)]


def test_a_time_to_live_is_not_dropped(connect, cluster, name):
    fill(cluster, name)
    client = connect()
    client.collection(name, "patch_all", {"id": "a"}, {}, expires_in=600)
    client.collection(name, "claim", {"id": "b"}, {}, expires_in=600)
    client.begin("update", name, "c", expires_in=600).event()
    client.send({})
    client.result()
    assert all(cluster.leader.get(document_path(name, id)).header("coracle-expires-in") for id in "abc")
