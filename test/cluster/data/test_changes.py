"""GET /v1/changes as programs and browsers read it: an event stream, lines, and a long poll; at any node, resumed at
another one."""

import json
import subprocess

from client import DEADLINE_S, Connection, request_bytes, wait_until

EVENTS, LINES = {"Accept": "text/event-stream"}, {"Accept": "application/x-ndjson"}
CHANGES = "/v1/changes"


class Stream:
    """Changes as curl -N gets them, in either form."""

    def __init__(self, node, query="", headers=LINES):
        words = [word for name, value in headers.items() for word in ("-H", f"{name}: {value}")]
        command = ["curl", "-sSN", "--max-time", str(DEADLINE_S), *words, f"{node.url}{CHANGES}{query}"]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        self.position = None  # the last one

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def changes(self):
        """Those up to the next position. An event's id is that position."""
        found, last_id = [], None
        for line in self.process.stdout:
            name, _, value = line.rstrip("\n").partition(": ")
            if name == "id":
                last_id = value
            event = json.loads(value if name == "data" else line) if name == "data" or line.startswith("{") else {}
            if "position" in event:
                assert last_id in (None, event["position"])
                self.position = event["position"]
                return found
            if event:
                found.append(event)
        raise AssertionError(f"the stream ended after {found}")


def written(collection, document_id, revision, **members):
    document = {"id": document_id, **members}
    return {"collection": collection, "id": document_id, "revision": revision, "document": document}


def put(node, document_id, collection, **members):
    answer = node.put(document_id, json.dumps(members), collection)
    assert answer.status < 300, answer
    return answer.revision


def test_whoever_follows_is_told(shared_trio):
    """Goal: writes reach streams of both forms at every node; of a collection that is followed with conditions, also
    that a document no longer meets them."""
    leader, followers = shared_trio.wait_formed()
    with (
        Stream(leader, "?collection=follow", EVENTS) as events,
        Stream(followers[0], "?collection=follow&left:lt=5") as few,
        Stream(followers[1], "?collection=unrelated") as unrelated,
    ):
        for stream in (events, few, unrelated):
            assert stream.changes() == []
        first = put(leader, "a", "follow", left=3)
        assert events.changes() == few.changes() == [written("follow", "a", first, left=3)]
        second = put(leader, "a", "follow", left=7)
        assert events.changes() == [written("follow", "a", second, left=7)]
        gone = {"collection": "follow", "id": "a", "revision": second}
        assert few.changes() == [{**gone, "left": True}]
        assert leader.request("DELETE", "/v1/collections/follow?drop=true").status == 204
        for stream in (events, few):
            (dropped,) = stream.changes()
            assert dropped.pop("revision") > second
            assert dropped == {"collection": "follow", "dropped": True}
        last = put(leader, "b", "unrelated")
        assert unrelated.changes() == [written("unrelated", "b", last)]


def test_a_transaction_comes_whole(shared_trio):
    """Goal: a reader gets all changes of a transaction before the next position, also one that follows several
    collections, which gets only theirs."""
    leader, followers = shared_trio.wait_formed()
    with (
        Stream(followers[0], "?since=0") as everything,
        Stream(followers[1], "?collection=whole,parts", EVENTS) as both,
    ):
        assert everything.changes()[0] == {"reset": True}
        assert both.changes() == []
        operations = [
            {"method": "put", "path": f"{name}/{i}", "body": {}}
            for name in ("whole", "parts", "others")
            for i in range(30)
        ]
        answer = leader.request("POST", "/v1/transactions", json.dumps({"operations": operations}))
        assert answer.status == 200, answer
        assert len(everything.changes()) == 90
        found = [change["collection"] for change in both.changes()]
        assert (found.count("whole"), found.count("parts"), len(found)) == (30, 30, 60)


def test_another_node_goes_on(trio):
    """Goal: when a reader's node is killed, another one goes on where it was, with a deletion of meanwhile too; and so
    does the first when it is back, from its disk."""
    leader, followers = trio.wait_formed()
    put(leader, "a", "resumed")
    with Stream(followers[0], "?since=0", EVENTS) as stream:
        assert stream.changes()[0] == {"reset": True}
        followers[0].kill()
        position = stream.position
    assert leader.request("DELETE", "/v1/collections/resumed/a").status == 204
    last = put(leader, "b", "resumed")
    followers[0].start()
    wait_until("it listens", followers[0].about)
    for node in (followers[1], leader, followers[0]):
        with Stream(node, "?since=0", {**EVENTS, "Last-Event-ID": position}) as stream:
            found = []
            while len(found) < 2:  # a follower may be a moment behind
                found += stream.changes()
            deleted, made = found
            assert deleted["deleted"] and deleted["id"] == "a"
            assert made == written("resumed", "b", last)


def test_long_polls(shared_trio):
    """Goal: a poll answers as soon as something has changed, or when its time is up, and is asked again with the
    position that it gave."""
    leader, followers = shared_trio.wait_formed()
    poll = f"{CHANGES}?collection=polled"
    position = followers[0].get(poll).json()["position"]
    with Connection(followers[0].port) as connection:
        connection.send(request_bytes("GET", f"{poll}&wait_ms=60000&since={position}"))
        revision = put(leader, "a", "polled")
        assert connection.answer().json()["changes"] == [written("polled", "a", revision)]
    nothing = followers[0].get(f"{poll}&wait_ms=1&since={leader.get(poll).json()['position']}")
    assert nothing.json()["changes"] == []
    of_another = "0" * 32 + "-1"
    assert leader.get(f"{poll}&since={of_another}").json()["changes"][0] == {"reset": True}


def test_a_stop_waits_for_no_stream(make_cluster):
    """Goal: a node that stops ends its streams with their last chunk, which curl is content with."""
    leader = make_cluster(1).start().wait_leader()
    with Stream(leader, headers=EVENTS) as stream, Stream(leader, "?collection=x") as other:
        assert stream.changes() == other.changes() == []
        leader.terminate()
        assert leader.exit_status() == 0
        assert stream.process.wait(DEADLINE_S) == other.process.wait(DEADLINE_S) == 0
