"""The client of test_fill.py. It keeps the model equal to what the cluster has accepted.

A *change* maps the numbers of a collection's documents to their new states, or to None for a delete. A refused change
leaves the model alone. After an unknown outcome the documents are read, and each must have its old or its new state."""

import collections
import itertools
import json
import time
from pathlib import Path

from client import DEADLINE_S, NETWORK_ERRORS, Answer, wait_until
from fill_plan import COUNTS, RANKS, Document, compact, email_of, id_of
from lines import NDJSON

PATIENCE_S = 120  # for a response; above the nodes' own deadlines, which test_fill.py triples
WORK_MAX_S = 30  # of a node's processor time, for a state that the test waits for
MINIMAL = {"Prefer": "return=minimal"}
LOST = Answer(504, {}, b'{"status":504,"code":"connection_closed"}')  # a node that is short of memory may close one


def problem_of(answer):
    """Returns the problem that caused an error: that of the operation, if a transaction or a change names one."""
    problem = answer.json()
    return problem.get("problem", problem)


def is_refusal(problem):
    return problem["status"] in (307, 503, 507) or problem["code"] == "write_conflict"


def is_for_memory(problem):
    return problem["status"] == 507 or "memory" in problem.get("detail", "").lower()


def scheduled_s(node):
    """Returns how long the node's event loop has run, and how long it has waited for a processor."""
    return [int(field) / 1e9 for field in Path(f"/proc/{node.pid}/schedstat").read_text().split()[:2]]


class Client:
    def __init__(self, cluster, draw):
        self.cluster, self.draw = cluster, draw
        self.leader = None
        self.serials = itertools.count(1)
        self.faults = []  # after which the test can continue
        self.step = self.doing = "start"
        self.outcomes = collections.Counter()  # of requests, by status

    def begin(self, doing):
        """Pytest shows these lines after a failure. Their times match those in the nodes' logs."""
        self.doing = doing
        print(time.strftime("%H:%M:%S", time.gmtime()), f"{self.step}, {doing}")

    def note_fault(self, text):
        self.faults.append(f"{self.step}, {self.doing}: {text}")

    def wait(self, what, look, every_s=0.2):
        """Like wait_until(), but ends as soon as a node has exited. The deadline starts again while a node is busy,
        until that node has had WORK_MAX_S of processor time."""
        first = {node: scheduled_s(node) for node in self.cluster.running}
        while True:
            before = {node: sum(scheduled_s(node)) for node in first}
            try:
                return wait_until(what, lambda: self.cluster.check_alive() or look(), DEADLINE_S, every_s)
            except AssertionError:
                is_busy = any(sum(scheduled_s(node)) - before[node] > DEADLINE_S / 2 for node in first)
                if not is_busy or any(scheduled_s(node)[0] - first[node][0] > WORK_MAX_S for node in first):
                    raise

    def find_leader(self):
        def look():
            leaders = [node for node in self.cluster.running if node.about().get("role") == "leader"]
            return len(leaders) == 1 and leaders[0].get("/readyz").status == 200 and leaders[0]

        self.leader = self.wait("a node leads", look)

    def up_to_date(self):
        """Returns the leader and the followers that keep up with it."""
        members = self.insist("GET", "/v1/cluster").json()["members"]
        names = {member["name"] for member in members if member.get("counts")}
        return [node for node in self.cluster.running if node is self.leader or node.name in names]

    def send(self, method, path, body=None, headers=None, node=None):
        node = node or self.leader
        try:
            answer = node.request(method, path, body, headers, PATIENCE_S)
        except TimeoutError:
            raise RuntimeError(f"{node} did not answer {method} {path} within {PATIENCE_S} s") from None
        except NETWORK_ERRORS:
            answer = LOST
        self.cluster.check_alive()
        self.outcomes[answer.status] += 1
        return answer

    def insist(self, method, path, body=None, node=None, is_final=lambda _: False):
        """Repeats a request that is safe to repeat, until it is neither refused for the moment nor lost.
        is_final() tells a refusal that will last."""
        end = time.monotonic() + PATIENCE_S
        while (answer := self.send(method, path, body, node=node)).status in (307, 503, 504) and not is_final(answer):
            assert time.monotonic() < end, f"{method} {path} is still refused after {PATIENCE_S} s: {answer.body}"
            time.sleep(0.2)
            self.find_leader()
        return answer

    # ---- the model

    def new_documents(self, collection, count):
        return {next(collection.numbers): self.new_document() for _ in range(count)}

    def new_document(self):
        bits = self.draw.getrandbits(60)
        return Document(bits >> 40, next(self.serials), RANKS[bits % len(RANKS)], COUNTS[(bits >> 20) % len(COUNTS)])

    @staticmethod
    def apply(collection, change):
        for number, document in change.items():
            if document:
                collection.documents[number] = document
            else:
                del collection.documents[number]

    def resolve(self, collection, change):
        """Reads which part of a change has taken effect, applies it to the model, and returns it."""
        def shown(document):
            return document and {"count": document.count, "rank": document.rank, "email": email_of(document.serial)}

        # A change of a token needs no memory, and is committed behind all writes that are still under way.
        barrier = self.insist("PUT", "/v1/tokens/anyone", compact({"may": "manage"}))
        assert barrier.status == 200, barrier
        done, numbers = {}, list(change)
        for start in range(0, len(numbers), 1000):
            part = numbers[start:start + 1000]
            reads = [{"path": f"{collection.name}/{id_of(number)}", "fields": "count,rank,email"} for number in part]
            answer = self.insist("POST", "/v1/reads", compact({"reads": reads}))
            assert answer.status == 200, answer
            for number, result in zip(part, answer.json()["results"], strict=True):
                if result["document"] == shown(change[number]):
                    done[number] = change[number]
                else:
                    assert result["document"] == shown(collection.documents.get(number)), (number, result)
        self.apply(collection, done)
        return done

    # ---- writes

    def check_refusal(self, answer, is_delete):
        """An error must be a documented refusal or an unknown outcome."""
        problem = problem_of(answer)
        assert is_refusal(problem) or problem["status"] == 504, answer.body
        if is_delete and problem["status"] != 504 and is_for_memory(problem):
            self.note_fault(f"a delete was refused for memory: {answer.body}")
        self.find_leader()

    def transact(self, collection, change, operations, errors=()):
        """`errors` are the codes with which the transaction may also fail. Returns whether it took effect."""
        answer = self.send("POST", "/v1/transactions", b'{"operations":[%s]}' % b",".join(operations), MINIMAL)
        if answer.status in (200, 204):
            self.apply(collection, change)
            return True
        if problem_of(answer)["code"] in errors:
            return False
        self.check_refusal(answer, is_delete=not any(change.values()))
        done = self.resolve(collection, change) if answer.status == 504 else {}
        assert len(done) in (0, len(change)), f"{len(done)} of a transaction's {len(change)} writes took effect"
        return bool(done)

    def change_by_filter(self, collection, change, query, patch=None):
        """Without a patch, it deletes. Each document of `change` must differ from its old state."""
        answer = self.send("PATCH" if patch else "DELETE", f"{collection.path}?{query}&limit=all", patch)
        if answer.status == 200:
            assert answer.json()["changed"] == len(change), (query, answer.body, len(change))
            self.apply(collection, change)
            return
        self.check_refusal(answer, is_delete=not patch)
        if answer.status in (409, 504):
            done = self.resolve(collection, change)
            assert answer.status == 504 or len(done) == answer.json()["changed"], (query, answer.body, len(done))

    def send_import(self, collection, change):
        """Leaves the model alone, so that several threads may call it."""
        lines = b"".join(collection.shape.body(*item) + b"\n" for item in change.items())
        return self.send("POST", f"{collection.path}?existing=replace", lines, MINIMAL | {"Content-Type": NDJSON})

    def finish_import(self, collection, change, answer):
        """Returns the number of stored documents, and the statuses of the others."""
        if answer.status != 200:
            self.check_refusal(answer, is_delete=False)
            return len(self.resolve(collection, change)), {answer.status}
        failures = [json.loads(line) for line in answer.body.splitlines()]
        for failure in failures:
            assert is_refusal(failure) or failure["status"] == 504, failure
        statuses = {failure["status"] for failure in failures}
        self.outcomes.update(statuses)
        if failures:
            self.find_leader()
        if 504 in statuses:
            return len(self.resolve(collection, change)), statuses
        refused = {failure["line"] for failure in failures}
        self.apply(collection, dict(item for line, item in enumerate(change.items(), 1) if line not in refused))
        return len(change) - len(refused), statuses

    def store(self, collection, change):
        """Imports documents, and returns whether all were stored."""
        return self.finish_import(collection, change, self.send_import(collection, change))[0] == len(change)
