"""Transactions with checks show none of the anomalies that Hermitage (github.com/ept/hermitage) names.

A transaction reads at a node of its own, keeps its writes, and commits them with a check for each read. Where two
transactions conflict, they commit in turn, and also together: the leader then has the first one proposed, but not
applied, when it decides the second."""

import itertools
import json

import pytest
from background import Background
from client import request_following

COLLECTIONS = (f"values{number}" for number in itertools.count())
AT_LEAST_30 = {"value": {"gte": 30}}
LIKE = [{"op": "increment", "path": "/likes", "value": 1}]


class Transaction:
    def __init__(self, node, collection):
        self.node, self.collection = node, collection
        self.checks, self.writes = [], []

    def read(self, **read):
        answer = self.node.request("POST", "/v1/reads", json.dumps({"reads": [read]}))
        assert answer.status == 200, answer
        [result] = answer.json()["results"]
        condition = {"if_match": result["etag"]} if result["etag"] else {"if_none_match": "*"}
        self.checks.append({"method": "check", **read, **condition})
        return result

    def read_content(self, name="", **read):
        return self.read(path=f"{self.collection}/{name}".rstrip("/"), etag="content", **read)

    def get(self, name):
        return (self.read(path=f"{self.collection}/{name}")["document"] or {}).get("value")

    def find(self, condition):
        documents = self.read(path=self.collection, filter=condition)["documents"]
        return {document["id"]: document["value"] for document in documents}

    def put(self, **values):
        for name, value in values.items():
            self.writes.append({"method": "put", "path": f"{self.collection}/{name}", "body": {"value": value}})
        return self

    def patch(self, name, body):
        self.writes.append({"method": "patch", "path": f"{self.collection}/{name}", "body": body})
        return self

    def delete(self, name):
        self.writes.append({"method": "delete", "path": f"{self.collection}/{name}"})

    def request(self):
        body = json.dumps({"operations": self.checks + self.writes})
        return "POST", "/v1/transactions", body, {"Prefer": "order=any"}

    def has_committed(self, answer):
        """Only a check may refuse it."""
        if answer.status != 200:
            assert answer.code == "transaction_failed" and answer.json()["problem"]["status"] == 412, answer
            assert answer.json()["operation"] < len(self.checks), answer
        return answer.status == 200

    def commit(self):
        return self.has_committed(request_following(self.node, *self.request(), timeout_s=60))


class Database:
    """A new collection, in which x is 10 and y is 20."""

    def __init__(self, cluster):
        self.leader = cluster.wait_leader()
        self.nodes, self.collection = itertools.cycle(cluster.nodes), next(COLLECTIONS)
        assert self.begin().put(x=10, y=20).commit()

    def begin(self):
        return Transaction(next(self.nodes), self.collection)

    def values(self):
        return self.begin().find({})

    def commit_together(self, *transactions):
        with self.leader.connect() as connection:
            answers = connection.pipeline([transaction.request() for transaction in transactions])
        return [transaction.has_committed(answer) for transaction, answer in zip(transactions, answers)]


@pytest.fixture
def db(shared_trio):
    return Database(shared_trio)


@pytest.fixture(params=["in_turn", "together"])
def winner(request, db):
    """Commits two transactions, of which exactly one must succeed. Returns 0 or 1."""

    def commit(*pair):
        outcomes = db.commit_together(*pair) if request.param == "together" else [one.commit() for one in pair]
        assert sorted(outcomes) == [False, True]
        return outcomes.index(True)

    return commit


def watch(db, write, is_allowed):
    """Repeats the write while readers at all nodes must see only allowed values."""
    seen = []

    def read():
        seen.append(values := db.values())
        assert is_allowed(values), values

    with Background([read] * 3) as readers:
        for number in itertools.count():
            write(number)
            if readers.failures or (number >= 20 and len(seen) >= 20):
                return


def test_g0_write_cycles(db):
    """Goal: transactions that write the same documents, in opposite orders, never interleave."""

    def write(n):
        pair = db.begin().put(x=n, y=n + 10), db.begin().put(y=10 - n, x=-n)
        assert db.commit_together(*pair) == [True, True]

    watch(db, write, lambda values: values["y"] == values["x"] + 10)


def test_g1a_aborted_reads(db):
    """Goal: nobody sees a write of a transaction that fails, neither a reader nor a check."""

    def write(_):
        aborted, hopeful = db.begin().put(x=101), db.begin().put(y=101)
        aborted.delete("missing")
        hopeful.checks.append({"method": "check", "path": db.collection, "filter": {"value": 101}, "if_match": "*"})
        with db.leader.connect() as connection:
            first, second = connection.pipeline([aborted.request(), hopeful.request()])
        assert first.json()["problem"]["code"] == "document_not_found"
        assert not hopeful.has_committed(second)

    watch(db, write, lambda values: values == {"x": 10, "y": 20})


def test_g1b_intermediate_reads(db):
    """Goal: nobody sees the value that a transaction has between two of its changes."""
    steps = [{"op": "replace", "path": "/value", "value": value} for value in (101, 11)]

    def write(_):
        transaction = db.begin()
        transaction.get("x")
        transaction.writes.append({"method": "patch", "path": f"{db.collection}/x", "body": steps})
        assert transaction.commit()

    watch(db, write, lambda values: values["x"] in (10, 11))
    assert db.values() == {"x": 11, "y": 20}


def test_g1c_circular_information_flow(db, winner):
    """Goal: of two transactions that each read what the other writes, neither sees the other, and one fails."""
    one, two = db.begin().put(x=11), db.begin().put(y=22)
    assert (one.get("y"), two.get("x")) == (20, 10)
    won = winner(one, two)
    assert db.values() == [{"x": 11, "y": 20}, {"x": 10, "y": 22}][won]


def test_otv_observed_transaction_vanishes(db):
    """Goal: a reader that has seen a part of one transaction is not confirmed with a part of the next."""
    reader = db.begin()
    assert db.begin().put(x=11, y=19).commit()
    assert (reader.get("x"), reader.commit()) == (11, True)
    assert db.begin().put(x=12, y=18).commit()
    assert (reader.get("y"), reader.commit()) == (18, False)


def test_pmp_predicate_many_preceders(db):
    """Goal: a transaction whose filters have seen two states is not confirmed."""
    reader = db.begin()
    assert reader.find({"value": 30}) == {}
    assert db.begin().put(z=30).commit()
    assert reader.find(AT_LEAST_30) == {"z": 30}
    assert not reader.commit()


def test_pmp_with_writes(db, winner):
    """Goal: a deletion of what has the value 20 never removes a document that has just got another value."""
    raiser, remover = db.begin(), db.begin()
    raiser.put(**{name: value + 10 for name, value in raiser.find({}).items()})
    for name in remover.find({"value": 20}):
        remover.delete(name)
    won = winner(raiser, remover)
    assert db.values() == [{"x": 20, "y": 30}, {"x": 10}][won]


def test_p4_lost_update(db, winner):
    one, two = db.begin(), db.begin()
    won = winner(one.put(x=one.get("x") + 1), two.put(x=two.get("x") + 2))
    assert db.values()["x"] == [11, 12][won]


@pytest.mark.parametrize("writes", [{}, {"sum": 28}], ids=["reading", "writing"])
@pytest.mark.parametrize("by_filter", [False, True], ids=["by_id", "by_filter"])
def test_g_single_read_skew(db, by_filter, writes):
    """Goal: a transaction that has read x before a transfer, and y after it, fails."""
    reader = db.begin()
    assert (reader.find({"value": {"lte": 10}})["x"] if by_filter else reader.get("x")) == 10
    assert db.begin().put(x=12, y=18).commit()
    assert reader.get("y") == 18
    assert not reader.put(**writes).commit()
    assert db.values() == {"x": 12, "y": 18}


def test_g2_item_write_skew(db, winner):
    """Goal: two transactions that read both documents, and each write another one, do not both commit."""
    one, two = db.begin(), db.begin()
    assert [transaction.get(name) for transaction in (one, two) for name in "xy"] == [10, 20, 10, 20]
    won = winner(one.put(x=11), two.put(y=21))
    assert db.values() == [{"x": 11, "y": 20}, {"x": 10, "y": 21}][won]


@pytest.mark.parametrize("has_index", [False, True], ids=["scan", "index"])
def test_g2_anti_dependency_cycles(db, winner, has_index):
    """Goal: two transactions that each create what the other has found missing do not both commit."""
    if has_index:
        assert db.leader.request("PUT", f"/v1/collections/{db.collection}/indexes/value").status == 201
    one, two = db.begin(), db.begin()
    assert one.find(AT_LEAST_30) == two.find(AT_LEAST_30) == {}
    won = winner(one.put(z=30), two.put(w=42))
    assert db.begin().find(AT_LEAST_30) == [{"z": 30}, {"w": 42}][won]


def test_g2_with_a_reader(db):
    """Goal: a transaction cannot commit as if before a write, once a reader has seen that write without it."""
    slow, quick, reader = db.begin(), db.begin(), db.begin()
    assert slow.find({}) == {"x": 10, "y": 20}
    assert quick.put(y=quick.get("y") + 5).commit()
    assert (reader.find({}), reader.commit()) == ({"x": 10, "y": 25}, True)
    assert not slow.put(x=0).commit()


def test_independent_transactions_all_commit(db):
    """Goal: the anomalies are not avoided by refusing too much."""
    transactions = [db.begin() for _ in range(6)]
    for number, transaction in enumerate(transactions):
        assert (transaction.get("x"), transaction.find({"value": 100 + number})) == (10, {})
        transaction.put(**{f"new{number}": 100 + number})
    assert all(db.commit_together(*transactions))


# ---- Reads with content etags ----

CONTENT_READS = pytest.mark.parametrize(
    "read", [{"name": "x", "fields": "value"}, {"filter": {"value": 10}, "fields": "id"}], ids=["by_id", "by_filter"]
)


def add_counter(db):
    """The document has spaces, which the first patch removes."""
    document = '{"id": "x", "value": 10, "likes": 0}'
    assert db.leader.request("PUT", f"/v1/collections/{db.collection}/x", document).status == 200


@CONTENT_READS
def test_increments_of_a_field_that_nobody_has_read_all_commit(db, read):
    add_counter(db)
    transactions = [db.begin().patch("x", LIKE) for _ in range(6)]
    for transaction in transactions:
        transaction.read_content(**read)
    assert all(db.commit_together(*transactions[:5])) and transactions[5].commit()
    assert db.begin().read_content("x")["document"] == {"id": "x", "value": 10, "likes": 6}


@CONTENT_READS
def test_a_harmful_patch_behind_a_harmless_one(db, read):
    """Goal: write skew stays impossible when the patch that causes it builds on another one that is pending."""
    add_counter(db)
    one, two = db.begin().patch("x", {"value": 11}), db.begin().put(y=21)
    assert one.get("y") == 20
    two.read_content(**read)
    like, *pair = db.commit_together(db.begin().patch("x", LIKE), one, two)
    assert like and sorted(pair) == [False, True]
    assert db.values() == [{"x": 11, "y": 20}, {"x": 10, "y": 21}][pair.index(True)]


def test_a_document_that_moves_between_two_pages(db):
    """Goal: a reader is not confirmed if it has missed a document. Here z moves before the cursor, while x stays
    the whole first page. Only the first page's `next` shows the change."""
    assert db.begin().put(z=30).commit()
    reader, pages = db.begin(), {"sort": "value", "fields": "id", "limit": 1}
    first = reader.read_content(**pages)
    assert db.begin().put(x=1, z=2).commit()
    second = reader.read_content(**pages, after=first["next"])
    assert (first["documents"] + second["documents"], second["next"]) == ([{"id": "x"}, {"id": "y"}], None)
    assert not reader.put(total=2).commit()
