"""Clients that write a few documents all the time and remember what each of them must be.

    load = Load(nodes, clients=4, seed=1)
    with load:                 # they write
        ...                    # trouble
        load.pause()           # each has had its answer, or will have none
        load.check(documents)  # what documents.wait_same() gave
        load.resume()

A document is one client's alone, and a client does one thing at a time, so there is little that a document
can be: what was last acknowledged, or seen by a linearizable read; or, at a later revision, what a write of
unknown outcome would have made of it. A client that does not know how a write ended reads the document before
it does anything else with it; that the read does not show the write does not mean that it never will. Each
body is made of a number of its own, over and over, so that a part of one in another is seen."""

import itertools
import random
import threading

from background import Background
from client import NETWORK_ERRORS, REDIRECTS_MAX, Connection, document_path

COLLECTION = "torture"
ANSWER_LIMIT_S = 3.0
SIZES = (((60, 600), 70), ((1_000, 20_000), 26), ((100_000, 500_000), 4))  # of bodies in bytes, and their share
METHODS = (("PUT", 45), ("PUT if", 20), ("POST", 12), ("DELETE", 6), ("DELETE if", 6), ("GET", 11))


def drawn(dice, weighted):
    values, weights = zip(*weighted)
    return dice.choices(values, weights)[0]


def brief(body):
    return "no document" if body is None else f"{len(body)} bytes beginning {body[:60]!r}"


def make_body(document_id, number, size_bytes):
    unit = b"%07d," % number
    return b'{"id":"%s","filling":"%s"}' % (document_id.encode(), unit * max(1, size_bytes // len(unit)))


class Document:
    """What is known of one document. A state is (revision, body), with None as the body of none: then the
    revision is one that it must be after if it is there again."""

    def __init__(self, document_id):
        self.id = document_id
        self.revision, self.body = 0, None  # acknowledged, or seen
        self.unknown = []  # bodies (None: a deletion) of writes that may have taken effect, or may yet
        self.doubtful = False  # to be read before anything else

    def fault(self, revision, body):
        """None when the document can be so; else why it cannot."""
        if body == self.body and (body is None or revision == self.revision):
            return None
        if body in self.unknown and (body is None or revision > self.revision):
            return None
        expected = [f"revision {self.revision}, {brief(self.body)}"]
        expected += [f"of unknown outcome: {brief(unknown)}" for unknown in self.unknown]
        seen = f"revision {revision}, {brief(body)}"
        return f"{self.id} is {seen}; it could be: {'; '.join(expected)}"

    def observe(self, revision, body):
        """It was seen so by someone who must see what was acknowledged."""
        fault = self.fault(revision, body)
        assert not fault, fault
        if body != self.body and body in self.unknown:
            self.unknown.remove(body)
        self.settle(revision, body)

    def settle(self, revision, body):
        """It is known to be so."""
        self.revision, self.body = revision if body is not None else self.revision, body
        self.doubtful = False

    @property
    def path(self):
        return document_path(COLLECTION, self.id)


class Client:
    """A client with documents of its own."""

    def __init__(self, load, number, nodes, documents, seed):
        self.load = load
        self.nodes = nodes
        self.dice = random.Random(seed)
        self.documents = [Document(f"{number}-{i:03}") for i in range(documents)]
        self.connections = {}  # by (host, port)
        self.acknowledged = 0
        self.busy = threading.Lock()  # held during a request

    def step(self):
        self.load.running.wait(0.1)
        with self.busy:
            if self.load.running.is_set():
                self._act(self.dice.choice(self.documents))

    def _act(self, document):
        method = "GET" if document.doubtful else drawn(self.dice, METHODS)
        body = None
        if method in ("PUT", "PUT if", "POST"):
            body = make_body(document.id, next(self.load.numbers), self.dice.randint(*drawn(self.dice, SIZES)))
        headers = {}
        if method.endswith(" if"):
            headers = self._condition(method, document)
        answer = self._send(document, method.split()[0], body, headers)
        if answer is None or answer.status == 504:
            if method != "GET":
                document.unknown.append(body)
                document.doubtful = True
        elif answer.status in (503, 507):
            self.load.refused[answer.code] = self.load.refused.get(answer.code, 0) + 1
            self.load.stopping.wait(0.01)
        else:
            self._learn(document, method, body, answer)

    def _condition(self, method, document):
        """One that holds, as far as is known."""
        if document.body is not None:
            return {"If-Match": f'"{document.revision}"'}
        return {"If-None-Match": "*"} if method == "PUT if" else {}

    def _learn(self, document, method, body, answer):
        """What a definite answer says."""
        revision = answer.revision
        if answer.status in (200, 201) and method != "GET":
            if answer.body != body or revision <= document.revision:
                raise AssertionError(f"{method} {document.id}: {answer}")
            document.settle(revision, body)
            self.acknowledged += 1
        elif answer.status == 204:
            document.settle(0, None)
            self.acknowledged += 1
        elif answer.status in (200, 404):
            document.observe(revision, answer.body if answer.status == 200 else None)
        elif answer.status in (409, 412):
            # Nobody else writes it and nothing is sent twice; its bytes are looked at by the next GET.
            if revision != (document.revision if document.body is not None else 0) and not document.unknown:
                raise AssertionError(f"{method} {document.id} at revision {document.revision}: {answer}")
        else:
            raise AssertionError(f"{method} {document.id}: {answer}")

    def _send(self, document, method, body, headers):
        """The answer; None when there is none and the outcome is unknown."""
        path = f"/v1/collections/{COLLECTION}" if method == "POST" else document.path
        node = self.dice.choice(self.nodes)
        place = (node.host, node.port)
        answer = None
        for _ in range(1 + REDIRECTS_MAX):
            answer = self._ask(place, method, path, body, headers)
            if answer is None or answer.status != 307:
                return answer
            place = answer.redirect
        return REFUSED

    def _ask(self, place, method, path, body, headers):
        try:
            if place not in self.connections:
                self.connections[place] = Connection(place[1], ANSWER_LIMIT_S, place[0])
        except NETWORK_ERRORS:
            return REFUSED  # nobody there to be asked
        try:
            return self.connections[place].request(method, path, body, headers)
        except NETWORK_ERRORS:
            self.connections.pop(place).socket.close()
            return None


class Refused:
    """In place of an answer: nothing was asked for."""

    status, code = 503, "nobody there"


REFUSED = Refused()


class Load(Background):
    """So many clients, each with so many documents. Any thread may read the counts."""

    def __init__(self, nodes, clients=4, documents=25, seed=1):
        self.numbers = itertools.count(1)
        self.refused = {}  # how often, by the problem's code
        self.running = threading.Event()
        self.running.set()
        self.clients = [Client(self, n, nodes, documents, seed * 1000 + n) for n in range(clients)]
        super().__init__([client.step for client in self.clients])

    @property
    def acknowledged(self):
        return sum(c.acknowledged for c in self.clients)

    def wait_more(self, count=20):
        """Waits until so many further writes were acknowledged."""
        self.wait_for(count, lambda: self.acknowledged)

    def pause(self):
        """Returns when each client has had its answer, or has given up after ANSWER_LIMIT_S."""
        self.running.clear()
        for client in self.clients:
            with client.busy:
                self.raise_failures()

    def resume(self):
        self.running.set()

    def faults(self, found):
        """What is wrong with all documents of one node, as documents.documents() gives them."""
        known = {(COLLECTION, d.id): d for client in self.clients for d in client.documents}
        states = {key: (int(etag.strip('"')), body) for key, (body, etag) in found.items() if key[0] == COLLECTION}
        revisions = [revision for revision, _ in states.values()]
        faults = [f"{key} was never written" for key in states if key not in known]
        if len(set(revisions)) != len(revisions):
            faults.append("two documents have one revision")
        faults += [d.fault(*states.get(key, (0, None))) for key, d in known.items()]
        return [fault for fault in faults if fault]

    def check(self, found):
        """Call it when the load is paused and a later write has been acknowledged, so that nothing of unknown
        outcome can take effect any more: from then on each document is known to be as it was found."""
        faults = self.faults(found)
        assert not faults, f"{len(faults)} wrong after {self.acknowledged} acknowledged writes: {faults[:5]}"
        for client in self.clients:
            for document in client.documents:
                body, etag = found.get((COLLECTION, document.id), (None, '"0"'))
                document.settle(int(etag.strip('"')), body)
                document.unknown.clear()
