"""Documents on nodes: reading all of them, comparing nodes, and a writer that remembers what was
acknowledged."""

import itertools
import time
from urllib.parse import quote

import client
from background import Background
from client import DEADLINE_S, NETWORK_ERRORS, document_path, wait_until

LIST_LIMIT = 1000  # the most that one listing gives


def ids_of(connection, collection, query):
    after = ""
    while True:
        path = f"/v1/collections/{collection}?limit={LIST_LIMIT}{query}"
        answer = connection.request("GET", path + (after and f"&after={quote(after, safe='')}"))
        assert answer.status == 200, answer
        ids = [str(document["id"]) for document in answer.json()]  # of an integer its digits
        yield from ids
        if answer.header("link") is None:  # a page of large documents ends before its limit
            return
        after = ids[-1]


def documents(node, stale=False):
    """All of a node's documents: {(collection, id): (bytes, ETag)}."""
    with node.connect() as connection:
        collections = connection.request("GET", "/v1/collections" + ("?consistency=stale" if stale else ""))
        assert collections.status == 200, collections
        keys = [
            (c["name"], document_id)
            for c in collections.json()
            for document_id in ids_of(connection, c["name"], "&consistency=stale" if stale else "")
        ]
        query = "?consistency=stale" if stale else ""
        answers = connection.pipeline([("GET", document_path(*key) + query) for key in keys])
    assert all(a.status == 200 for a in answers), [a for a in answers if a.status != 200][:3]
    return {key: (a.body, a.header("etag")) for key, a in zip(keys, answers)}


def wait_same(nodes, deadline_s=DEADLINE_S):
    """Waits until the nodes have applied equally far and nothing is on its way; then their documents must be
    equal. Returns them. A node applies what the others have committed before its own disk has it, and a kill would
    take that from it: so this waits for the disks too, of which the leader knows."""

    def level():
        views = [n.view() for n in nodes]
        ids = {v["self"] for v in views}
        stored = {m["match"] for v in views for m in v["members"] if m["id"] in ids} - {None}
        return len({v["applied"] for v in views} | {v["commit"] for v in views} | stored) == 1

    wait_until(f"{nodes} have applied and stored the same", level, deadline_s)
    first, *others = [documents(n, stale=True) for n in nodes]
    for node, other in zip(nodes[1:], others):
        differing = sorted(set(first.items()) ^ set(other.items()))
        assert not differing, f"{node} differs from {nodes[0]} in {len(differing)}: {differing[:4]}"
    return first


def put_until_accepted(nodes, document_id, body, deadline_s=DEADLINE_S):
    """Writes one document through whichever node takes it; the answer, and how long it took to be
    accepted."""
    begin = time.monotonic()
    taker = itertools.cycle(nodes)

    def attempt():
        node = next(taker)
        answer = node.put(document_id, body, timeout_s=5) if node.is_running else None
        return answer if answer and answer.status in (200, 201) else None

    answer = wait_until(f"{nodes} accept a write", attempt, deadline_s, every_s=0.005)
    return answer, time.monotonic() - begin


class Writer(Background):
    """Writes documents one after another from a thread, each under an id of its own, through the leader: it
    follows redirects and goes round the nodes while there is none. `acknowledged` maps ids to (bytes, ETag)
    of the writes that were answered 201; a write with any other outcome may or may not have happened."""

    def __init__(self, nodes, collection="written"):
        super().__init__([self._write])
        self.places = [(n.host, n.port) for n in nodes]  # a test may put others here while it runs
        self.place, self.turns, self.numbers = self.places[0], itertools.count(1), itertools.count()
        self.collection = collection
        self.acknowledged = {}
        self.unexpected = []  # answers that a client must never get

    def _write(self):
        number, (host, port) = next(self.numbers), self.place
        document_id = f"w{number:06}"
        body = b'{"id":"%s","number":%d}' % (document_id.encode(), number)
        try:
            answer = client.request(port, "PUT", document_path(self.collection, document_id), body, None, 2, host)
        except NETWORK_ERRORS:
            answer = None
        if answer is None or answer.status in (503, 504):
            self.place = self.places[next(self.turns) % len(self.places)]
            time.sleep(0.01)
        elif answer.status == 201:
            self.acknowledged[document_id] = (body, answer.header("etag"))
        elif answer.status == 307:
            self.place = answer.redirect
        else:
            self.unexpected.append(answer)

    def wait_more(self, count=20):
        """Waits until so many further writes have been acknowledged."""
        self.wait_for(count, lambda: len(self.acknowledged))

    def check_kept(self, found):
        """Every acknowledged write is in `found`, which documents() gave, with the bytes and the ETag
        acknowledged."""
        assert not self.unexpected, self.unexpected[:3]
        lost = {
            i: (kept, found.get((self.collection, i)))
            for i, kept in self.acknowledged.items()
            if found.get((self.collection, i)) != kept
        }
        assert not lost, f"{len(lost)} of {len(self.acknowledged)} acknowledged lost or changed: {lost}"
