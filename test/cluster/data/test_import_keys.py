"""Goal: the node's import finds documents by a unique key, leaves equal ones alone, and never sets `updated` back.
Method: real nodes, over HTTP."""

import json
import random
from concurrent.futures import ThreadPoolExecutor

import process
import pytest
from commands.test_import_into_tables import INTEGER, MOMENT, NAMES, SERIAL, TEXT, TIME, server
from lines import collection_path
from recovery.test_undo_number import catch_up, number_of, undo
from transactions.test_keyed_changes import FORWARD, NDJSON, interrupt, key, ndjson, stored, summary_of

pytestmark = pytest.mark.long

__all__ = ["server"]
CREATED, UPDATED, DEFAULT = (TIME | {"x-timestamp": kind} for kind in ("created", "updated", "default"))
EARLIER = "2020-01-01T00:00:00.000Z"


class Feed:
    def __init__(self, node, by="sku", unique="true", **fields):
        self.node, self.name, self.by = node, next(NAMES), by
        self.path = collection_path(self.name)
        if fields:
            self.ask("PUT", "/schema/current?table=true", {"properties": fields})
        if unique:
            self.ask("PUT", f"/indexes/{by}?unique={unique}")

    def ask(self, method, path, body=None):
        answer = self.node.request(method, self.path + path, body and json.dumps(body))
        assert answer.status // 100 == 2, answer
        return answer

    def post(self, body, query, headers=None):
        text = body if isinstance(body, str) else ndjson(body)
        return self.node.request("POST", f"{self.path}?{query}", text.encode(), NDJSON | (headers or {}))

    def sync(self, body, existing="merge", more="", headers=None):
        """Returns each line's code, "unchanged", or status."""
        answer = self.post(body, f"by={self.by}&existing={existing}{more}", headers)
        assert answer.status == 200, answer
        self.results = [json.loads(line) for line in answer.body.splitlines()]
        return [each.get("code", "unchanged" if each.get("unchanged") else each["status"]) for each in self.results]

    def rows(self, *fields):
        return [tuple(map(document.get, fields)) for document in stored(self.node, self.name)]

    def revision(self):
        return int(self.node.get(self.path).header("coracle-revision"))


@pytest.mark.parametrize("existing", ["merge", "replace"])
@pytest.mark.parametrize("is_table", [False, True])
def test_each_line_finds_its_document(server, existing, is_table):
    fields = {"id": SERIAL, "sku": TEXT, "price": INTEGER, "note": TEXT, "at": DEFAULT, "on": CREATED, "up": UPDATED}
    feed = Feed(server, **(fields if is_table else {}))
    feed.ask("POST", "", {"sku": "a", "note": "old", "id": 7})
    rows = [{"sku": "a", "price": 1}, {"price": 2, "sku": "b", "note": None, "id": None}, {"sku": "c", "id": 20}]
    assert feed.sync(rows, existing) == [200, 201, 201]
    ids = [result["id"] for result in feed.results]
    assert (ids[0], ids[2]) == (7, 20) and (ids[1] == 8 if is_table else len(ids[1]) == 26)
    assert sorted(feed.rows("sku", "price", "note")) == [
        ("a", 1, "old" if existing == "merge" else None), ("b", 2, None), ("c", None, None)]

    revision = feed.revision()
    assert feed.sync([dict(reversed(row.items())) for row in rows], existing) == ["unchanged"] * 3
    assert [result["id"] for result in feed.results] == ids and feed.revision() == revision
    answer = feed.post([*rows, {}], f"by=sku&existing={existing}&summary=true", {"Prefer": "return=minimal"})
    assert summary_of(answer) == {"created": 0, "replaced": 0, "unchanged": 3, "failed": 1}
    assert len(answer.body.splitlines()) == 2


def test_bad_lines_cost_only_themselves(server):
    feed = Feed(server, id=SERIAL, sku=TEXT, ean=TEXT, price=INTEGER | {"minimum": 0}, boss=INTEGER)
    feed.ask("PUT", "/indexes/ean?unique=true")
    process.run(server.folder, "reference", feed.name, "boss", "--to", feed.name, "--node", server.address, status=0)
    assert feed.sync([{"sku": "a", "ean": "1"}, {"sku": "b"}]) == [201, 201]
    cases = [
        ({}, "key_missing"), ({"sku": None}, "key_missing"), ({"sku": ""}, "key_missing"),
        ({"sku": ["a"]}, "key_missing"), ([], "not_an_object"), ({"sku": "a", "id": 2}, "id_mismatch"),
        ({"sku": "c", "id": 1}, "document_exists"), ({"sku": "d", "id": ""}, "invalid_id"),
        ({"sku": "e", "price": -1}, "schema_violated"), ({"sku": "f", "ean": "1"}, "not_unique"),
        ({"sku": "g", "boss": 99}, "reference_missing"), ({"sku": "b", "id": "2", "boss": 50}, 200),
        ({"sku": "h", "boss": 50}, 201), ({"sku": "i", "id": 50}, 201), ({"sku": "j", "id": 50}, "document_exists"),
        ({"sku": "i", "price": 1}, "key_repeated"),
    ]
    outcomes = feed.sync([row for row, _ in cases])
    by_line = sorted(zip((result["line"] for result in feed.results), outcomes))
    assert by_line == [(line, wanted) for line, (_, wanted) in enumerate(cases, 1)]
    assert feed.rows("id", "sku", "boss", "price") == [
        (1, "a", None, None), (2, "b", 50, None), (50, "i", None, None), (51, "h", 50, None)]


def test_keys_match_as_in_the_index(server):
    feed = Feed(server, "room,at", "caseless", id=SERIAL, room=TEXT, at=TIME, v=INTEGER)
    assert feed.sync([{"room": "Größe", "at": MOMENT}]) == [201]
    same = {"room": "GRÖẞE", "at": "2026-03-01T12:00:00+01:00"}
    assert feed.sync([same, {"room": "größe", "at": MOMENT, "v": 1}]) == ["unchanged", "key_repeated"]
    feed.by = "at,room"
    assert feed.sync([same | {"v": 2}]) == [200] and feed.rows("room", "v") == [("Größe", 2)]
    assert feed.sync([same], "replace") == [200] and feed.rows("room", "at") == [("GRÖẞE", MOMENT)]

    plain = Feed(server, "a.b")
    assert plain.sync([{"a": {"b": value}} for value in (7, "7", True, 7.0)]) == [201, 201, 201, "key_repeated"]
    ids = Feed(server, "id", unique=None)
    assert ids.sync([{"id": 7}, {"id": "7"}, {}]) == [201, "key_repeated", "key_missing"]
    assert ids.sync([{"id": "7"}], "replace") == ["unchanged"]


@pytest.mark.parametrize("is_table, default", [(False, {}), (True, {}), (True, {"default": {"n": 5}})])
def test_a_merge_gives_the_result_of_a_patch(server, is_table, default):
    """Goal: simple rows take a shortcut past the patcher, which must change no result."""
    anything = {"type": ["string", "integer", "array", "object", "null"]}
    fields = {"sku": INTEGER, "a": anything, "b": TEXT | {"default": "x"}, "c": {"type": "integer"}, "at": TIME}
    fields["d"] = {"type": "object", "properties": {"n": INTEGER, "m": INTEGER | {"default": 3}, "at": TIME}} | default
    feed, twin = (Feed(server, **(fields if is_table else {})) for _ in range(2))
    values = {"a": [None, 1, "1", [1], [2], {"x": 1}, {"x": None}, {"x": {"y": 1}}, {"$set": {}}],
              "b": [None, "y", "null"], "c": [None, 1, 2, "x"],
              "d": [{}, {"n": 1}, {"m": 1}, {"n": 1, "m": 3}, {"at": "2026-03-01T12:00:00+01:00"}],
              "at": [MOMENT, "2026-03-01T12:00:00+01:00", EARLIER]}
    dice = random.Random(1)
    for _ in range(8):
        rows = [{"sku": sku} | {name: dice.choice(values[name]) for name in dice.sample([*values], dice.randrange(5))}
                for sku in range(50)]
        feed.sync(rows)
        twin.post([row | {"id": row["sku"]} for row in rows], "existing=merge")
        ours, theirs = ({row["sku"]: row | {"id": 0} for row in stored(server, each.name)} for each in (feed, twin))
        assert ours == theirs


def test_an_operator_makes_no_new_document(server):
    feed = Feed(server, by="id", unique=None)
    assert feed.sync([{"id": 1, "$set": {"a": 1}}, {"id": 2, "a": {"price": "$1"}}]) == ["invalid_patch", 201]


def test_without_existing_nothing_is_changed(server):
    feed = Feed(server)
    feed.sync([{"sku": "a", "v": 1}, {"sku": "b", "v": 1}])
    rows = [{"sku": "a", "v": 1}, {"sku": "b", "v": 2}, {"sku": "c"}]
    assert feed.sync(rows, "fail") == ["unchanged", "document_exists", 201]


def test_every_format(server):
    feed = Feed(server, id=SERIAL, sku=TEXT, price=INTEGER)
    large = json.dumps({"sku": "x" * 100_000})
    assert feed.sync("SKU;Price\n007;1\n8;2\n007;3\n", headers={"Content-Type": "text/csv"}) == [
        201, 201, "key_repeated"]
    assert feed.sync(f'[\n{{"sku": "007",\n"price": 1}},\n{large}]') == ["unchanged", 201]
    assert feed.sync([{"No": "8", "price": 4}], more="&rename=No=sku") == [200]
    wide = ndjson([{"sku": "8", "price": 4}]).encode("utf-16")
    assert feed.node.request("POST", f"{feed.path}?by=sku&existing=merge", wide, NDJSON).json()["unchanged"]
    assert feed.rows("price") == [(1,), (4,), (None,)]


def test_a_time_to_live_is_a_change(server):
    feed, rows = Feed(server), [{"sku": "a"}]
    steps = [("merge", "&expires_in=600", 201), ("merge", "&expires_in=600", 200), ("merge", "", "unchanged"),
             ("replace", "&expires_in=keep", "unchanged"), ("replace", "", 200), ("replace", "", "unchanged")]
    assert [feed.sync(rows, existing, more)[0] for existing, more, _ in steps] == [wanted for *_, wanted in steps]


def test_mistakes_of_the_request(server):
    feed = Feed(server, unique=None)
    feed.ask("PUT", "/indexes/sku")
    refusal = feed.post([{"sku": n} for n in range(100_000)], "by=sku&existing=merge")
    assert (refusal.status, refusal.code, refusal.json()["index"]) == (422, "unique_index_needed", "sku")
    assert feed.post("sku\n1\n", "by=sku&dry_run=true", {"Content-Type": "text/csv"}).code == "unique_index_needed"
    for query in ("by=", "by=*", "by=a.*", "by=%ff", "find=ids", "by=id&find=x", "by=id&find=ids&existing=merge"):
        assert feed.post([{"sku": 1}], query).status == 400, query
    for query in ("by=sku", "find=ids", "timestamps=keep"):
        assert server.request("POST", f"{feed.path}?{query}", "{}").code == "invalid_parameter"
    assert feed.rows() == []

    clock = Feed(server, "up", up=UPDATED, v=INTEGER)
    assert [clock.sync([{"up": MOMENT, "v": v}])[0] for v in (1, 2)] == [201, "invalid_field"]


def test_find_and_tokens(make_cluster):
    node = make_cluster(1).start().wait_leader()
    feed, other = Feed(node), Feed(node)
    node.request("PUT", f"{feed.path}/1", '{"sku":\n"a"}')
    other.sync([{"sku": "a"}])

    def token(may):
        words = ["token", "add", may, f"--may={may}", "--collections", feed.name, "--node", node.address]
        done = process.run(node.folder, *words, "--secret-file", node.folder.parent / "secret", status=0)
        return {"Authorization": f"Bearer {done.stdout.strip()}"}

    reader, writer, rows = token("read"), token("write"), [{"sku": "a", "v": 1}, {"sku": "b"}]
    found, missing = map(json.loads, feed.post(rows, "by=sku&find=documents", reader).body.splitlines())
    assert (found["id"], found["document"], missing) == ("1", {"id": "1", "sku": "a"}, {"line": 2, "status": 404})
    assert feed.post(rows, "by=sku&existing=merge", reader).status == 403
    for query in ("find=ids", "find=", "find"):
        assert node.request("POST", f"{feed.path}?{query}", "{}", reader).status == 400
    for query in ("by=sku&find=ids", "by=sku&existing=merge", "by=none"):
        assert other.post(rows, query, writer).status == 403
    assert feed.rows("v") == [(None,)] and feed.sync(rows, headers=writer) == [200, 201]


def test_a_full_node_still_answers_equal_lines(make_cluster):
    feed = Feed(make_cluster(1, ["--max-data-bytes", "1000000"]).start().wait_leader())
    rows = [{"sku": n, "text": "x" * 1000} for n in range(1500)]
    first = feed.sync(rows)
    assert set(first) == {201, "store_full"}
    assert feed.sync(rows) == ["unchanged" if outcome == 201 else outcome for outcome in first]
    assert feed.sync([{"sku": 0, "text": ""}]) == [200]


@pytest.mark.parametrize("by", ["", "by=id&"])
def test_a_replacement_sets_updated(server, by):
    feed = Feed(server, unique=None, v=INTEGER, created=CREATED, updated=UPDATED)

    def replace(more="", **fields):
        assert b'"code"' not in feed.post([{"id": "a", **fields}], f"{by}existing=replace{more}").body
        return feed.rows("created", "updated")[0]

    assert replace(v=1, created=EARLIER, updated=EARLIER) == (EARLIER, EARLIER)
    assert replace(v=1, updated=EARLIER) == (EARLIER, EARLIER)
    assert replace(v=1, updated=MOMENT) == (EARLIER, EARLIER if by else MOMENT)
    _, changed = replace(v=2, created=EARLIER, updated=EARLIER)
    assert changed > MOMENT
    # A repetition must not hide the change from a reader that polls. Only an import by id corrects `created`.
    assert replace(v=2, created=MOMENT, updated=EARLIER) == (EARLIER if by else MOMENT, changed)
    assert replace("&timestamps=keep", v=3, created=EARLIER, updated=MOMENT) == (EARLIER, MOMENT)
    assert replace("&timestamps=keep", v=3, created=EARLIER, updated=None) == (EARLIER, None)
    assert replace(v=3, updated=None) == (EARLIER, None)
    assert (replace(v=3) == (EARLIER, None)) == bool(by)


def test_imports_and_upserts_at_once(make_cluster):
    """Goal: no key is doubled, no line fails, and no field is lost. All go through a follower."""
    _, (follower, _) = make_cluster(3, FORWARD).start().wait_formed()
    names, keys = "abc", range(3000)
    feed = Feed(follower, id=SERIAL, sku=INTEGER, n=INTEGER, **dict.fromkeys(names, INTEGER))

    def load(name):
        rows = [{"sku": sku, name: sku} for sku in (keys if name < "c" else random.sample(keys, len(keys)))]
        return summary_of(feed.post(rows, "by=sku&existing=merge&summary=true"))

    def count():
        for sku in keys[::30]:
            upsert = {"method": "upsert", "path": feed.name, "key": {"sku": sku}}
            upsert |= {"create": {"n": 1}, "update": {"n": 1}}
            assert follower.request("POST", "/v1/transactions", json.dumps({"operations": [upsert]})).status == 200

    with ThreadPoolExecutor() as pool:
        upserts = pool.submit(count)
        assert [summary["failed"] for summary in pool.map(load, names)] == [0, 0, 0]
        upserts.result()
    assert sorted(feed.rows("sku", *names, "n")) == [(n, n, n, n, None if n % 30 else 1) for n in keys]


@pytest.mark.elections
@pytest.mark.parametrize("more", ["", "&convert=true"])
def test_an_idempotency_key_survives_the_leader(make_cluster, more):
    """Goal: the retry counts each line once, knows the keys of the lines that it skips, and is one change."""
    count = 30_000
    cluster = make_cluster(3, FORWARD).start()
    feed = Feed(cluster.wait_formed()[0], id=SERIAL, sku=INTEGER, v=INTEGER)
    feed.sync([{"sku": sku, "v": sku % 3} for sku in range(count) if sku % 3])
    before = feed.rows("id", "sku", "v")
    rows = ndjson([*({"sku": sku, "v": 1} for sku in range(count)), {"sku": 0, "v": 2}])
    request = ("POST", f"{feed.path}?by=sku&existing=merge&summary=true{more}", rows, NDJSON | key("sync"))

    def has_begun(leader):
        return leader.get(f"{feed.path}?consistency=stale&sku:eq=0").json() != []

    ((answer, attempts),) = interrupt(cluster, "kill", [(has_begun, *request)])
    feed.node = cluster.wait_leader()
    wanted = {"created": count // 3, "replaced": count // 3, "unchanged": count // 3, "failed": 1}
    wanted["failed_lines"] = [count + 1]
    assert attempts > 1 and summary_of(answer) == wanted == summary_of(feed.node.request(*request))
    assert sorted(feed.rows("sku", "v")) == [(sku, 1) for sku in range(count)]
    catch_up(feed.node)
    undo(feed.node, number_of(answer))
    assert feed.rows("id", "sku", "v") == before
