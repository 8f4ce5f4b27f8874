"""Goal: the operation upsert finds its document by a unique index, refuses wrong requests without storing anything, and
replays its result. Method: plain HTTP to one node. data/test_random_upserts.py and the simulator have the races."""

import json
import uuid

import pytest

from client import request_bytes, wait_until
from cluster import Maker
from process import run

ADA = {"email": "ada@example.org"}
COUNT = [{"op": "increment", "path": "/n", "value": 1, "from": 0}]
TIME = {"type": "string", "format": "date-time"}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("nodes"))
    yield maker(1).start().wait_formed()[0]
    maker.close()


class Users:
    """A collection of its own, with a unique index on email."""

    def __init__(self, node, headers=None):
        self.node, self.name, self.headers = node, f"users-{uuid.uuid4().hex}", headers or {}
        self.change("PUT", "/indexes/email?unique=true")

    def change(self, method, path, body=None):
        target = f"/v1/collections/{self.name}{path}"
        answer = self.node.request(method, target, body and json.dumps(body), self.headers)
        assert answer.status < 300, answer
        return answer

    def stored(self):
        return self.change("GET", "?limit=1000").json()

    def operation(self, key=ADA, **fields):
        return {"method": "upsert", "path": self.name, "key": key, "create": {}, **fields}

    def send(self, *operations, headers=None):
        body = json.dumps({"operations": operations})
        return self.node.request("POST", "/v1/transactions", body, self.headers | (headers or {}))

    def upsert(self, key=ADA, **fields):
        answer = self.send(self.operation(key, **fields))
        assert answer.status == 200, answer.body
        return answer.json()["results"][0]

    def refusal(self, key=ADA, **fields):
        """Returns the status and the innermost code."""
        before, answer = self.stored(), self.send(self.operation(key, **fields))
        assert self.stored() == before and answer.json()["operation"] == 0
        return answer.status, answer.json().get("problem", answer.json())["code"]


@pytest.fixture
def users(node):
    return Users(node)


def test_it_creates_then_patches_or_keeps(users):
    created = users.upsert(create={"n": 5}, update=COUNT)
    ada = {"id": created["body"]["id"], **ADA, "n": 5}
    assert (created["status"], created["path"], created["body"]) == (201, f"{users.name}/{ada['id']}", ada)
    assert users.upsert(create={"id": 1.5}) == users.upsert(update=None) == created | {"status": 200}
    assert users.change("GET", f"/{ada['id']}").header("ETag") == created["etag"]

    assert users.upsert(update=COUNT)["body"] == ada | {"n": 6}
    merged = users.upsert(update={"n": None, **ADA})
    assert merged["status"] == 200 and users.stored() == [merged["body"]] == [{"id": ada["id"], **ADA}]


def test_a_kept_document_is_no_change(node, users):
    created = users.upsert()
    feed = f"/v1/changes?collection={users.name}&since="
    position = node.get(f"{feed}0").json()["position"]
    answer = users.send(users.operation(), users.operation({"email": "bob@example.org"}))
    bob = answer.json()["results"][1]["body"]["id"]
    assert [each["id"] for each in node.get(feed + position).json()["changes"]] == [bob]

    def history(id):
        return run(node.folder, "history", users.name, id, "--output=json", "--data-dir", node.data_dir).stdout

    wait_until("the history has the transaction", lambda: bob in history(bob))
    rows = json.loads(history(created["body"]["id"]))["changes"]
    assert max(row["revision"] for row in rows) == int(created["etag"].strip('"')), rows

    change = answer.header("ETag").strip('"')
    run(node.folder, "undo", change, "--yes", "--data-dir", node.data_dir, "--node", node.address, status=0)
    assert users.stored() == [created["body"]]


def test_values_match_as_in_the_index(users):
    users.change("PUT", "/indexes/team,place.city?unique=caseless")
    first = users.upsert({"place.city": "Oslo", "team": 7}, create={"place": {"zip": 1, "city": None}})["body"]
    assert first == {"id": first["id"], "team": 7, "place": {"zip": 1, "city": "Oslo"}}
    assert users.upsert({"team": 7.0, "/place/city": "OSLO"})["body"] == first
    assert users.upsert({"team": "7", "place.city": "Oslo"})["status"] == 201
    assert [users.upsert({"email": email})["status"] for email in ("a", "A", True, "true", "a")] == [201] * 4 + [200]

    users.change("PUT", "/several", {"email": ["x", "y"]})
    assert users.refusal({"email": "x"}) == (409, "not_unique")


def test_the_id_as_the_key(users):
    assert users.upsert({"id": 7}, create={"n": 1}, update=COUNT)["body"] == {"id": 7, "n": 1}
    assert users.upsert({"id": "7"}, create={"id": 7}, update=COUNT)["body"] == {"id": 7, "n": 2}
    assert users.refusal(create={"id": 7}) == (409, "document_exists")


def test_a_missing_index_is_named(users):
    for key, index in [({"nick": "a"}, "nick"), ({**ADA, "team": 1}, "email,team")]:
        users.change("PUT", f"/indexes/{index}")  # A plain index is not enough.
        keyed = {"Idempotency-Key": users.name + index}
        answer = users.send(users.operation(key), headers=keyed)
        assert (answer.status, answer.code, answer.json()["index"]) == (422, "unique_index_needed", index)
        advice = f"/indexes/{index.replace(',', '%2C')}?unique=true"
        assert f"PUT /v1/collections/{users.name}{advice}" in answer.json()["detail"] and users.stored() == []
        users.change("PUT", advice)
        assert users.send(users.operation(key), headers=keyed).status == 200
        users.change("DELETE", "?drop=true")
    for key in ({"a,b": 1}, dict.fromkeys("abcde", 1), {"x" * 300: 1}):
        assert users.refusal(key) == (422, "unique_index_needed")


def test_mistakes_store_nothing(users):
    keys = [None, {}, "ada", {"email": None}, {"email": [1]}, {"email": {"eq": 1}}, {"a.*": 1}, {"": 1}]
    for key in [*keys, {"a": 1, "/a": 1}, {"a": 1, "a.b": 1}]:
        assert users.refusal(key) == (400, "invalid_transaction"), key
    creates = [{"create": wrong} for wrong in (None, True, [], {"email": "bob@example.org"})]
    for fields in [*creates, {"update": 1}, {"body": {}}, {"if_match": "*"}, {"expires_in": 1}, {"path": "users/1"}]:
        assert users.refusal(**fields) == (400, "invalid_transaction"), fields
    assert users.refusal({"id": True}) == users.refusal(create={"id": ""}) == (400, "invalid_id")
    assert users.refusal(update={"$inc": {"n": 1}}) == (400, "invalid_patch")
    assert users.send({"method": "put", "path": "users/1", "key": ADA, "body": {}}).code == "invalid_transaction"

    users.upsert(create={"n": 1})
    for update in ({"email": "bob@example.org"}, {"email": None}, [{"op": "move", "from": "/email", "path": "/m"}]):
        assert users.refusal(update=update) == (409, "patch_not_applicable")
    assert users.refusal(update=[{"op": "test", "path": "/n", "value": 2}]) == (409, "patch_test_failed")


def test_a_document_is_written_once(users):
    assert users.send(users.operation(), users.operation()).json()["problem"]["code"] == "not_unique"
    delete = {"method": "delete", "path": users.upsert()["path"]}
    for pair in ([users.operation()] * 2, [delete, users.operation(update={})], [users.operation(), delete]):
        answer = users.send(*pair)
        assert (answer.code, answer.json()["operation"]) == ("duplicate_operation", 1)
    assert len(users.stored()) == 1


def test_tables_and_references_apply(users):
    properties = {"id": {"type": "integer", "x-serial": True}, "email": {"type": "string"}, "seen": TIME, "boss": {}}
    properties |= {"n": {"type": "integer", "default": 0}, "updated": TIME | {"x-timestamp": "updated"}}
    users.change("PUT", "/schema/current?table=true", {"properties": properties})
    for index in ("seen", "updated"):
        users.change("PUT", f"/indexes/{index}?unique=true")
    users.change("PUT", f"/references/boss?to={users.name}&on_delete=null")

    boss = users.upsert({"seen": "2026-03-01T12:00:00.0004+01:00"})["body"]
    assert (boss["id"], boss["n"], boss["seen"]) == (1, 0, "2026-03-01T11:00:00.000Z")
    assert users.upsert({"seen": "2026-03-01T11:00:00Z"}, create={"n": "unchecked"})["body"] == boss
    assert users.refusal(create={"n": "x"}) == users.refusal({"id": 1}, update={"n": "x"}) == (409, "schema_violated")
    assert users.refusal(create={"boss": 9}) == (409, "reference_missing")
    assert users.refusal({"updated": "2020-01-01T00:00:00Z"}) == (400, "invalid_field")
    assert users.upsert({"id": "5"}, create={**ADA, "boss": 1})["body"]["id"] == 5

    # The delete's action changes the document that the upsert would have kept.
    results = users.send(users.operation(), {"method": "delete", "path": f"{users.name}/1"}).json()["results"]
    assert users.stored() == [results[0]["body"]] and results[0]["body"]["boss"] is None


def test_the_time_to_live_stays(users):
    users.change("PUT", "/ada?expires_in=1000", ADA)
    for update in (None, COUNT):
        users.upsert(update=update)
        assert 0 < float(users.change("GET", "/ada").header("Coracle-Expires-In")) <= 1000


def test_a_replay_has_the_first_results(users):
    for email in ("kept", "patched"):
        users.upsert({"email": email})
    operations = [users.operation({"email": "kept"}), users.operation({"email": "patched"}, update=COUNT)]
    requests = [[*operations, users.operation()], operations[:1]]

    def send_all():
        return [users.send(*each, headers={"Idempotency-Key": f"{users.name}{len(each)}"}) for each in requests]

    firsts = send_all()
    assert [each["status"] for each in firsts[0].json()["results"]] == [200, 200, 201]
    for change in (("GET", ""), ("PATCH", "?limit=all&email:exists=true", {"n": 9}), ("DELETE", "?drop=true")):
        users.change(*change)
        replays = [(each.header("Idempotency-Replayed"), each.body) for each in send_all()]
        assert replays == [("true", each.body) for each in firsts]
    assert users.stored() == []


def test_a_large_transaction_changes_only_what_it_must(users):
    """It is applied in stages. The indexes must not take a kept document for a write."""
    keys = [{"email": f"user{n}"} for n in range(300)]
    firsts = users.send(*map(users.operation, keys[:200])).json()["results"]
    kept = users.send(*map(users.operation, keys[:200])).json()["results"]
    assert kept == [each | {"status": 200} for each in firsts]

    mixed = [users.operation(key, update=COUNT if n % 2 else None) for n, key in enumerate(keys)]
    taken = {"method": "post", "path": users.name, "body": keys[0]}
    failure = users.send(*mixed, taken).json()
    assert (failure["operation"], failure["problem"]["code"]) == (300, "not_unique")
    results = users.send(*mixed).json()["results"]
    assert results[:200:2] == kept[::2] and [each["body"]["n"] for each in results[1:200:2]] == [1] * 100
    assert [each["status"] for each in results] == [200] * 200 + [201] * 100
    for key, result in list(zip(keys, results))[::25]:
        assert users.change("GET", f"?email:eq={key['email']}").json() == [result["body"]]


def test_a_crowd_with_one_new_key_succeeds(users):
    body = json.dumps({"operations": [users.operation(create={"n": 1}, update=COUNT)]})
    connections = [users.node.connect() for _ in range(200)]
    for connection in connections:
        connection.send(request_bytes("POST", "/v1/transactions", body))
    counts = []
    for connection in connections:
        with connection:
            counts.append(connection.answer().json()["results"][0]["body"]["n"])
    assert sorted(counts) == list(range(1, 201)) and len(users.stored()) == 1


def test_it_needs_the_right_to_write_its_collection(make_cluster):
    node, _ = make_cluster(1).start().wait_formed()

    def new_token(name, **rights):
        body = json.dumps({"name": name, **rights})
        token = wait_until("a token", lambda: node.request("POST", "/v1/tokens", body).json().get("token"))
        return {"Authorization": f"Bearer {token}"}

    users = Users(node, new_token("admin", may="manage"))
    others = [new_token("reader", may="read"), new_token("mailer", may="write", collections=["mail"])]
    assert node.request("PUT", "/v1/tokens/anyone", '{"may":"nothing"}').status == 200
    users.upsert()
    for headers in others:
        for key in (ADA, {"nick": "a"}):
            assert users.send(users.operation(key), headers=headers).code == "not_allowed"
