"""Goal: a bulk change with `$has` deletes nobody who books meanwhile, refuses each slip with its remedy on every route,
and tells a limited token nothing. Method: members and their bookings, on real nodes. test_related_changes.c has the
exact races."""

import json
import random
import shlex
from urllib.parse import quote

import pytest

from background import Background
from client import NETWORK_ERRORS, wait_until
from related import Database, command, documents_of, refusal

BOOKINGS = {"many": "bookings", "by": "member"}
IDLE = {"$not": {"$has": BOOKINGS}}
INTEGER, TEXT = {"type": ["integer", "null"]}, {"type": ["string", "null"]}
COUNT = [{"op": "increment", "path": "/visits", "value": 1}]


def idle(filter):
    return {"$not": {"$has": BOOKINGS | {"filter": filter}}}


def open_club(node, members_n, on_delete="cascade"):
    """Member 1 has a booking."""
    db = Database(node)
    db.load("members", ({"id": id, "visits": 0} for id in range(1, members_n + 1)))
    properties = {"id": {"type": "string"}, "member": INTEGER, "guest": INTEGER, "day": TEXT, "extra": {}}
    db.put("bookings/schema/current?table=true", {"properties": properties})
    db.refer("bookings", "member", "members", on_delete)
    db.put("bookings/first", {"member": 1, "day": "2026-03-01", "extra": {"paid": True}})
    return db


@pytest.fixture
def db(make_cluster):
    return open_club(make_cluster(1, ["--expect", "1"]).start().wait_leader(), 3)


def delete(db, filter, more="limit=all", collection="members"):
    return db.send("DELETE", f"{collection}?{more}&filter={quote(json.dumps(filter))}")


def refusals(db, filter, collection="members"):
    """Returns the messages of a delete, its dry run, its form with a body, a guarded read, and the command."""
    result = command(db.node, "delete", collection, "--where", json.dumps(filter), "--yes", status=2)
    return [
        refusal(delete(db, filter, collection=collection)),
        refusal(delete(db, filter, "limit=all&dry_run=true", collection)),
        refusal(db.send("DELETE", f"{collection}?limit=all&filter=body", {"filter": filter})),
        json.dumps(db.read(collection, filter=filter, guard="delete").json()).replace('\\"', '"'),
        " ".join(result.stderr.split()),
    ]


def test_each_slip_is_refused_with_its_remedy(db):
    db.refer("visits", "member", "members")
    db.refer("members", "sponsor", "members", "refuse")
    before = documents_of(db.node)
    for filter, words in [
        ({"$not": {"$has": BOOKINGS | {"by": "guest"}}}, 'Declare a reference from "guest" of "bookings" to "members"'),
        ({"$not": {"$has": BOOKINGS | {"many": "boookings"}}}, 'Declare a reference from "member" of "boookings"'),
        ({"$not": {"$has": BOOKINGS | {"many": "visits"}}}, 'Declare a table or a strict schema for "visits"'),
        ({"$has": {"one": "members", "by": "sponsor"}}, "on that collection, since"),
        (idle({"$has": {"one": "members", "by": "member"}}), "query the ids first"),
        (idle({"dya": "2026-03-01"}), "day"),
        (idle({"guest": "seven"}), "guest"),
        (idle({"guest": None}), "isNull"),
        (idle({"guest": {"in": []}}), "has an empty list"),
        (idle({"day": {"lt": ""}}), "Give it a value"),
        ({"$has": BOOKINGS | {"filter": {}}}, "leave that filter out"),
        ({"$has": BOOKINGS | {"filter": {"guest": {"notIn": []}}}}, "has an empty list"),
        ({"$has": BOOKINGS | {"filter": {"day": {"gte": ""}}}}, "Give it a value"),
        (idle({"extra.piad": True}), "Give that field a type"),
        ({"$has": BOOKINGS | {"filter": {"extra.piad": {"ne": True}}}}, "Give that field a type"),
        (idle({"day": {"gt": "now"}}), 'Write it as 2026-03-01, or as 2026-03-01T09:30:00Z. This concerns the filter'),
        ({"$has": BOOKINGS | {"filter": {"day": {"lt": "now"}}}}, 'of the $has on "bookings"'),
        ({"vists": {"ne": 1}} | IDLE, "which no document has"),
    ]:
        for message in refusals(db, filter):
            assert words in message, (filter, message)

    assert "takes no sort" in refusal(delete(db, IDLE, "limit=2&sort=visits"))
    assert b"takes no sort" in db.read("members", filter=IDLE, sort="visits", guard=True).body
    assert b"no join or compute" in db.read("members", filter=IDLE, join={"n": BOOKINGS}, guard=True).body
    for more in ("limit=1", "limit=1&dry_run=true"):
        assert "Use limit=all" in refusal(delete(db, IDLE, more))
    assert "Leave out atomic=false" in refusal(delete(db, IDLE, "limit=all&atomic=false"))
    assert "not for one document" in refusal(db.send("DELETE", f"members/2?filter={quote(json.dumps(IDLE))}"))
    assert "$has" in command(db.node, "undo", "1", "--where", json.dumps(IDLE), status=2).stderr
    assert documents_of(db.node) == before

    # Without a negation, a wrong name can only take fewer.
    assert delete(db, {"$has": BOOKINGS | {"filter": {"extra.piad": True}}}).json() == {"changed": 0}
    assert delete(db, idle({"day": {"gte": "2026-01-01"}}), "limit=2&fields=id").json()["documents"] == [
        {"id": 2}, {"id": 3}]


def test_a_delete_must_not_change_what_it_selects(db):
    """The delete of a guest would cascade to another member's booking. An update cascades nowhere."""
    db.refer("bookings", "guest", "members")
    for message in refusals(db, IDLE):
        assert 'through the reference on "guest"' in message
    assert db.send("PATCH", "members?limit=all&filter=body", {"filter": IDLE, "patch": COUNT}).json() == {"changed": 2}
    assert db.read("members", filter=IDLE, guard=COUNT).json()["results"][0]["count"] == 2


def test_a_guarded_read_is_explained_and_checked(db):
    read = {"filter": IDLE, "guard": "delete", "etag": "content", "fields": "id"}
    assert db.read("members", filter=IDLE, guard="delete", explain=True).json()["results"][0]["plan"]["parts"]
    result = db.read("members", **read).json()["results"][0]
    assert result["documents"] == [{"id": 2}, {"id": 3}]
    check = {"method": "check", "path": "members", "if_match": result["etag"]} | read
    body = json.dumps({"operations": [check, {"method": "delete", "path": "members/2"}]})

    db.put("bookings/late", {"member": 2})
    assert db.node.request("POST", "/v1/transactions", body).json()["problem"]["code"] == "precondition_failed"
    db.delete("bookings/late")
    assert db.node.request("POST", "/v1/transactions", body).status == 200


def test_a_limited_token_learns_nothing(db):
    """The responses are the same whether the collection exists, and whatever it holds or declares."""
    made = command(db.node, "token", "add", "desk", "--may", "write", "--collections", "members", "--output", "json")
    desk = db.having("Authorization", f"Bearer {json.loads(made.stdout)['token']}")
    before = documents_of(db.node)
    for ask in [
        lambda filter: delete(desk, filter),
        lambda filter: delete(desk, filter, "limit=all&dry_run=true"),
        lambda filter: desk.send("PATCH", "members?limit=all&filter=body", {"filter": filter, "patch": COUNT}),
        lambda filter: desk.read("members", filter=filter, guard="delete"),
    ]:
        answers = [ask({"$not": {"$has": BOOKINGS | part}}) for part in [
            {}, {"filter": {"day": "2026-03-01"}}, {"filter": {"dya": 1}}, {"by": "guest"}, {"many": "nothing"},
        ]]
        assert {answer.status for answer in answers} == {403}
        assert len({answer.body.replace(b"nothing", b"bookings") for answer in answers}) == 1
    assert documents_of(db.node) == before


def test_the_command_counts_and_prints_one_undo(make_cluster):
    db = open_club(make_cluster(1, ["--expect", "1"]).start().wait_leader(), 2300)
    before = documents_of(db.node)
    for words in (["patch", "members", json.dumps(COUNT)], ["delete", "members"]):
        words += ["--where", json.dumps(IDLE), "--where", "id:gt=100"]
        assert "2,200 of the 2,300 documents" in command(db.node, *words, "--dry-run", "--output", "text").stdout
        result = json.loads(command(db.node, *words, "--yes").stdout)
        assert result["changed"] == 2200 and db.count("members", "visits:eq=0") == 100
        command(db.node, *shlex.split(result["undo"])[1:], "--data-dir", db.node.data_dir, "--yes")
        assert documents_of(db.node) == before


@pytest.mark.parametrize("way, on_delete", [
    ("request", "cascade"),
    *(pytest.param(*case, marks=pytest.mark.long) for case in [
        ("request", "null"), ("request", "refuse"), ("command", "cascade"), ("command", "refuse"),
    ]),
])
def test_nobody_who_books_is_deleted(make_cluster, way, on_delete):
    """Writers book for random members, and the leader dies during the delete. A booking that was confirmed shows that
    its member was there, so both must be there at the end."""
    members_n = 12_000
    cluster = make_cluster(3, ["--follower-writes=forward"]).start()
    leader, followers = cluster.wait_formed()
    open_club(leader, members_n, on_delete)
    db, booked = Database(followers[0]), {"first": 1}

    def book():
        id, member = f"b{random.getrandbits(60)}", random.randint(1, members_n)
        try:
            if db.send("PUT", f"bookings/{id}", {"member": member}).status == 201:
                booked[id] = member
        except NETWORK_ERRORS:
            pass

    def count_members():
        return Database(followers[1]).count("members", "consistency=stale")

    def kill_leader():
        if count_members() < members_n:
            leader.kill()

    def send_until_done():
        answer = delete(db.having("Idempotency-Key", "tidy"), IDLE)
        assert answer.status in (200, 503, 504), answer.body
        return answer if answer.status == 200 else None

    wait_until("the members are there", lambda: count_members() == members_n)
    with Background([book] * 3) as writers:
        writers.wait_for(20, lambda: len(booked))
        with Background([kill_leader], pause_s=0.001):
            if way == "request":
                answer = wait_until("the delete has ended", send_until_done)
                changed, undo = answer.json()["changed"], int(answer.header("coracle-revision-before")) + 1
            else:
                nodes = ",".join(node.address for node in followers)
                result = json.loads(command(
                    followers[0], "delete", "members", "--where", json.dumps(IDLE), "--yes", CORACLE_NODE=nodes).stdout)
                changed, undo = result["changed"], shlex.split(result["undo"])[2]
            wait_until("the leader is dead", lambda: not leader.is_running)
    cluster.wait_leader(followers)

    documents = documents_of(db.node)
    for id, member in booked.items():
        assert documents[f"bookings/{id}"]["member"] == member and f"members/{member}" in documents
    stayed = {each["id"] for path, each in documents.items() if path.startswith("members/")}
    assert stayed == {each["member"] for path, each in documents.items() if path.startswith("bookings/")}
    assert changed == members_n - len(stayed)

    command(db.node, "undo", undo, "--data-dir", db.node.data_dir, "--yes")
    assert db.count("members") == members_n
