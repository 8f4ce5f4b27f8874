"""Serial ids on real nodes: the counter's rules, reservations, imports, the order of pages, and backups."""

import json
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from urllib.parse import quote

import pytest
from client import Answer, wait_until
from cluster import Cluster, Maker
from lines import NDJSON
from node import Node
from test_tables import LONG_AGO, PUT_EMPTY, TIME, Collection, backup, restore

FIELDS = {"id": {"type": "integer", "x-serial": True}, "name": {"type": "string"}}
LAST_ID = 2**53 - 1


class Table(Collection):
    def post(self, **document: Any) -> int:
        answer = self.send("POST", "", document)
        assert answer.status == 201, answer
        assert answer.header("location") == f"/v1/collections/{self.name}/{answer.json()['id']}"
        return answer.json()["id"]

    def reserve(self, query: str = "", headers: dict[str, str] | None = None) -> Answer:
        return self.send("POST", f"/ids/next?{query}", None, headers)

    def ids(self, query: str = "") -> list[int]:
        return [document["id"] for document in self.send("GET", query).json()]


@pytest.fixture(scope="module")
def follower(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    maker = Maker(tmp_path_factory.mktemp("serial"))
    yield maker(3, ["--follower-writes", "forward"]).start().wait_formed()[1][0]
    maker.close()


@pytest.fixture
def plain(follower: Node, request: pytest.FixtureRequest) -> Table:
    return Table(follower, request.node.name)


@pytest.fixture
def table(plain: Table) -> Table:
    assert plain.declare(FIELDS).status == 201
    return plain


def test_a_failover_and_a_restart_leave_no_gap(trio: Cluster) -> None:
    table = Table(trio.wait_leader(), "items")
    table.declare(FIELDS)
    assert [table.post(), table.post()] == [1, 2]
    table.node.kill()
    table.node = trio.wait_leader()
    assert [table.post() for _ in range(10)] == list(range(3, 13))
    assert table.ids() == list(range(1, 13))

    # After a forget, only the snapshots know of the deleted document.
    table.send("DELETE", "/12")
    assert table.node.request("POST", "/v1/cluster/forget").status == 202
    wait_until("the snapshots", lambda: all((node.view()["forget"] or {}).get("done") for node in trio.running))
    trio.kill_all()
    table.node = trio.start().wait_formed()[0]
    assert table.post() == 13


def test_a_post_is_one_entry_and_a_retry_gets_the_first_id(table: Table) -> None:
    for number, name in enumerate(["short", "long" * 50000]):
        table.reserve(f"after={8 + 90 * number}&count=0")
        request = ("POST", "", {"name": name}, {"Idempotency-Key": name[:5]})
        first = table.send(*request)
        assert table.send("POST", "", {"id": None}).revision == first.revision + 1
        retry = table.send(*request)
        assert (retry.status, retry.header("idempotency-replayed")) == (201, "true")
        assert retry.header("location") == first.header("location")
        assert table.send("POST", "", {"name": 1}).code == "schema_violated"
        assert table.post() == first.json()["id"] + 2


def test_the_counter_starts_behind_the_greatest_id_and_never_goes_back(plain: Table) -> None:
    plain.add_all({"id": n} for n in (-70, 0, 9, 41, 5, LAST_ID + 1))
    assert plain.declare(FIELDS, "table=true&dry_run=true").status == 200
    assert plain.send("GET", "/indexes/id").status == 404
    plain.declare(FIELDS)
    assert plain.send("GET", "/indexes/id").status == 200
    assert plain.post() == 42
    plain.send("PUT", "/50", {})
    plain.send("DELETE", "/50")
    assert plain.send("PUT", "/900", {}, {"If-Match": "*"}).status == 412
    assert plain.post() == 51
    plain.send("DELETE", "?drop=true")
    plain.send("DELETE", "/schema/current")
    assert plain.reserve().code == "not_serial"
    plain.declare(FIELDS)
    assert plain.post() == 52


def test_a_table_without_room_for_its_index_is_refused(plain: Table) -> None:
    for n in range(16):
        plain.send("PUT", f"/indexes/f{n}")
    assert plain.declare(FIELDS).code == "too_many_indexes" and plain.marks() == []


def test_reservations(table: Table) -> None:
    assert table.reserve().json() == {"first": 1, "last": 1, "count": 1}
    key = {"Idempotency-Key": "reservation"}
    for _ in range(2):
        assert table.reserve("count=3&after=10", key).json() == {"first": 11, "last": 13, "count": 3}
    assert table.reserve("count=4&after=10", key).code == "idempotency_key_reused"
    assert table.reserve("after=2").json()["first"] == 14
    for query in ("count=0", "count=-1", "count=1.5", "count=x", "count=1000000001", f"after={LAST_ID + 1}"):
        answer = table.reserve(query)
        assert answer.code == "invalid_parameter" and "a number from" in answer.json()["detail"]
    assert table.send("POST", "/ids/next", {"count": 5}).status in (400, 415)
    assert table.post() == 15


def test_the_numbers_end(table: Table) -> None:
    table.post(id=LAST_ID - 1)
    assert table.reserve("count=2").code == "ids_exhausted"
    assert table.post() == LAST_ID
    assert table.send("POST", "", {}).code == "ids_exhausted"
    assert [line.get("code") for line in table.add_all([{}, {"id": 1}])] == ["ids_exhausted", None]


def test_a_generated_id_never_conflicts_with_a_pending_one(table: Table) -> None:
    def write(turn: int) -> list[int]:
        if turn % 4 == 0:
            return [table.post(name="x" * 100000)]  # This takes a job, which holds its number.
        if turn % 4 == 1:
            lines = table.add_all([{}] * 5)
            assert {line["status"] for line in lines} == {201}
            return [int(line["id"]) for line in lines]
        last = table.post()
        return [last] + [n for n in range(last + 1, last + 4) if table.send("POST", "", {"id": n}).status == 201]

    with ThreadPoolExecutor(8) as pool:
        ids = sum(pool.map(write, range(80)), [])
    assert sorted(ids) == table.ids("?fields=id&limit=1000")


def test_a_transaction_numbers_above_its_own_ids(table: Table) -> None:
    posts = [{"method": "post", "path": table.name, "body": body} for body in ({}, {"id": 1}, {})]
    results = table.node.request("POST", "/v1/transactions", json.dumps({"operations": posts})).json()["results"]
    assert [result["body"]["id"] for result in results] == [2, 1, 3]


def test_imports(table: Table) -> None:
    lines = table.add_all([{}, {"id": 7}, {"name": 1}, {}] + [{}] * 600)
    assert [line.get("id") for line in lines] == ["1", "7", None] + [str(n) for n in range(8, 609)]
    for number, existing in enumerate(("fail", "replace", "merge"), 609):
        lines = table.add_all([{"name": "first"}, {"id": number, "name": "second"}], f"existing={existing}")
        assert "An earlier line" in lines[1]["detail"]
        assert table.send("GET", f"/{number}").json()["name"] == "first"
    for text in ("name\noar\n", "id,name\n700,sail\n,mast\n"):
        table.node.request("POST", f"/v1/collections/{table.name}", text, {"Content-Type": "text/csv"})
    assert table.ids("?after=611") == [612, 700, 701]


def test_an_import_numbers_above_a_line_that_waits_for_its_parent(plain: Table) -> None:
    plain.declare(FIELDS | {"boss": {"type": "integer"}})
    assert plain.send("PUT", f"/references/boss?to={plain.name}").status == 201
    lines = plain.add_all([{"id": 1, "boss": 9}, {}, {"boss": 9}, {"id": 3}, {}, {"id": 9}], "existing=replace")
    assert [line["status"] for line in lines] == [201] * 6
    assert plain.ids() == [1, 2, 3, 4, 9, 10]


def test_pages_and_exports_are_in_numeric_order(table: Table) -> None:
    table.add_all([{"name": "oar"}] * 12)
    numeric = list(range(1, 13))
    for query in ("", "?name:eq=oar", "?fields=id", "?_start=0&_end=20"):
        assert table.ids(query) == numeric
    link = table.send("GET", "?limit=9").header("link")
    assert table.ids(link[link.index("?"):link.index(">")]) == table.ids("?after=9") == [10, 11, 12]
    assert table.send("GET", "?after=x").code == "invalid_parameter"
    read = {"path": table.name, "limit": 3, "overlay": [{"path": f"{table.name}/2", "writes": [PUT_EMPTY]}]}
    results = table.node.request("POST", "/v1/reads", json.dumps({"reads": [read]})).json()["results"]
    assert [document["id"] for document in results[0]["documents"]] == [1, 2, 3]

    export = table.send("GET", headers={"Accept": NDJSON}).body.splitlines()
    assert [json.loads(line)["id"] for line in export] == numeric
    assert table.ids("?sort=name") == sorted(numeric, key=str)


def test_a_refusal_names_the_remedy(table: Table) -> None:
    refusal = table.send("PUT", "/01ARZ3NDEKTSV4RRFFQ69G5FAV", {"name": 1}).json()
    assert (refusal["path"], refusal["rule"]) == ("/id", "x-serial") and "tx.insert" in refusal["detail"]
    table.declare({"id": {"type": "integer"}})
    refusal = table.send("POST", "", {}).json()
    assert refusal["rule"] == "type" and '"x-serial": true' in refusal["detail"]


def test_a_restore_raises_the_counter_first_and_never_lowers_it(make_cluster: Maker) -> None:
    source, target = (Table(make_cluster(1).start().wait_leader(), "items") for _ in range(2))
    source.declare(FIELDS)
    source.post()
    source.reserve("count=19")
    text = backup(source.node)
    assert text.startswith('{"coracle_backup":11,')
    assert restore(target.node, text.replace('"counter":20', '"counter":-1')).code == "invalid_backup"
    beginning = text[:text.index('{"collection":"items","document"')].replace('"parts":true,', "")  # as in format 10
    assert restore(target.node, beginning).code == "incomplete_backup"
    assert '"counter":20' in backup(target.node)
    assert restore(target.node, text).status == 200
    assert target.post() == 21
    target.send("DELETE", "?drop=true")
    assert restore(target.node, text).status == 200
    assert target.post() == 22


def test_the_default_of_now_is_writable(plain: Table) -> None:
    plain.send("PUT", "/old", {})
    now = {"at": TIME | {"x-timestamp": "default"}, "n": {}}
    assert plain.declare(now, "table=true&existing=fill", required=["at"]).status == 201
    assert plain.send("GET", "/old").json()["at"] is None
    assert plain.send("PUT", "/a", {}).json()["at"] > LONG_AGO
    assert plain.send("PATCH", "/a", {"at": "2001-01-01T01:00:00+01:00"}).json()["at"] == LONG_AGO
    assert plain.send("PATCH", "/a", {"n": 1}).json()["at"] == LONG_AGO
    assert plain.send("PUT", "/a", {"at": None}).json()["at"] is None
    assert plain.send("PUT", "/a", {}).json()["at"] > LONG_AGO
    assert plain.send("PATCH", "/new?create=true", {"n": 1}).json()["at"] > LONG_AGO
    assert plain.send("PATCH", "/old", [{"op": "replace", "path": "", "value": {}}]).json()["at"] > LONG_AGO
    assert plain.add_all([{"id": "b"}, {"id": "b"}])[1]["equal"]


def test_both_spellings_of_an_id_name_the_document(plain: Table) -> None:
    def matches(condition: Any) -> list[int]:
        return sorted(int(found) for found in plain.ids("?filter=" + quote(json.dumps({"id": condition}))))

    for level in ("strict", "table"):
        for kind, stored, asked in (("string", str, int), ("integer", int, str)):
            plain.send("DELETE", "?drop=true")
            plain.declare({"id": {"type": kind}}, f"{level}=true")
            plain.add_all({"id": stored(n)} for n in (1, 2, 10))
            assert matches(asked(2)) == matches({"in": [asked(n) for n in range(2, 9)]}) == [2]
            assert matches({"notIn": [asked(1), asked(2)]}) == [10]
            assert matches({"in": [1, "1"]}) == [1]
    assert matches({"gt": "2"}) == [10]
    assert plain.send("DELETE", "?limit=all&id:notIn=" + quote('"1","2"')).status == 200
    assert plain.ids() == [1, 2]
