"""Goal: no request ends a node or gets a wrong result, however full the node is.

Method: a seed draws memory limits, collections, indexes, searches and schemas (fill_plan.py). Three nodes are filled in
steps until they answer 507. Each step sends every kind of request at its largest size (fill_requests.py), beside an
export and a backup that are read slowly. Then all nodes are killed and restarted, a follower takes a snapshot, and
most documents are deleted. A model says what each response must be; a documented refusal is no fault (fill_client.py).

CORACLE_FILL_SEEDS chooses the seeds, such as 1..30 or 4,9. A seed repeats its plan, but not the nodes' timing."""

import contextlib
import heapq
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

import fill_requests
import pytest
from client import NETWORK_ERRORS
from fill_client import PATIENCE_S, Client
from fill_plan import MIB, RANKS, SCHEMA, Plan, compact
from fill_requests import READS, WRITES, SlowExport
from process import is_sanitized, kill_together

pytestmark = [pytest.mark.long, pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")]

EXPORT_PART_BYTES = 300_000  # read after each kind of request
IMPORTS_AT_ONCE = 6
IMPORT_BYTES = 250_000  # of memory, as the plan estimates it


def chosen_seeds():
    ranges = [part.split("..") for part in os.environ.get("CORACLE_FILL_SEEDS", "4,15").split(",")]
    return [seed for ends in ranges for seed in range(int(ends[0]), int(ends[-1]) + 1)]


def declare(client, plan):
    for collection in plan.collections:
        declarations = [(f"indexes/{index}", None) for index in collection.indexes]
        declarations += [("search/current", compact(collection.search))] * bool(collection.search)
        declarations += [("schema/current", compact(SCHEMA))] * collection.has_schema
        for path, body in declarations:
            answer = client.insist("PUT", f"{collection.path}/{path}", body)
            assert answer.status in (200, 201), answer


def imports(client, plan):
    """Yields collections and new documents without end, so that all collections reach their planned size together."""
    sizes = [max(1, min(int(IMPORT_BYTES / each.estimate()[0]), each.planned)) for each in plan.everything]
    due = sorted((client.draw.random() * sizes[i] / each.planned, i) for i, each in enumerate(plan.everything))
    while True:
        progress, i = due[0]
        collection = plan.everything[i]
        heapq.heapreplace(due, (progress + sizes[i] / collection.planned, i))
        yield collection, client.new_documents(collection, sizes[i])


def used_share(client):
    """Returns the share of its memory that the second fullest node uses, since a majority decides on writes."""
    def share(node):
        def awaits_snapshot(answer):
            """A follower discards the tokens with its documents, and admits nobody until a snapshot fits."""
            return b"snapshot does not fit" in answer.body

        answer = client.insist("GET", "/v1/cluster", node=node, is_final=awaits_snapshot)
        return 1.0 if answer.status == 503 else answer.json()["memory_bytes"] / answer.json()["memory_bytes_max"]

    return sorted(map(share, client.cluster.nodes))[1]


def fill(client, source, level):
    """Imports until the nodes use that share of their memory, or answer 507 and store nothing."""
    client.begin("imports")
    last_stored_at = time.monotonic()
    with ThreadPoolExecutor(IMPORTS_AT_ONCE) as pool:
        while used_share(client) < level:
            batches = [next(source) for _ in range(IMPORTS_AT_ONCE)]
            answers = list(pool.map(lambda batch: client.send_import(*batch), batches))
            results = [client.finish_import(*batch, answer) for batch, answer in zip(batches, answers)]
            if any(stored for stored, _ in results):
                last_stored_at = time.monotonic()
            elif any(507 in statuses for _, statuses in results):
                return
            else:
                assert time.monotonic() < last_stored_at + PATIENCE_S, f"neither stored nor 507: {answers[0]}"
                time.sleep(0.5)


def filled(plan):
    return [collection for collection in plan.collections if collection.documents] or [plan.ballast]


def send_every_request(client, plan):
    client.begin("beginning the exports")
    largest = max(filled(plan), key=lambda each: len(each.documents) * each.shape.mean_bytes)
    exports = [SlowExport(client.draw.choice(client.up_to_date()), [largest], is_backup=False),
               SlowExport(client.draw.choice(client.up_to_date()), plan.everything, is_backup=True)]
    for request in client.draw.sample(READS + WRITES, len(READS + WRITES)):
        collection = client.draw.choice(filled(plan))
        client.begin(f"{request.__name__} on {collection.name}")
        request(client, collection)
        for export in exports:
            export.read(EXPORT_PART_BYTES)
    client.begin("reading the exports")
    for export in exports:
        client.outcomes["whole exports" if export.finish() else "ended exports"] += 1


def index_states(node, plan):
    """Returns the state of each index and search on this node."""
    states = {f"{index['collection']}/{index['member']}": index["state"] for index in node.get("/v1/indexes").json()}
    for collection in plan.collections:
        if collection.search:
            states[f"{collection.name}/search"] = node.get(f"{collection.path}/search/current").json()["state"]
    return states


def restart(client, plan):
    """Each node that had all documents must get back the indexes and searches that it had ready. It may use twice
    the processor time of everything before; builds that discard each other exceed that."""
    def settled_states(node):
        states = node.get("/readyz?indexes=true").status == 200 and index_states(node, plan)
        return states is not False and "building" not in states.values() and [states]

    def has_finished(node):
        is_over_budget = node.processor_s() > budgets_s[node]
        now = index_states(node, plan) if node.get("/readyz").status == 200 else {}
        ready = [name for name, state in before[node].items() if state == "ready"]
        lost[:] = [f"{name} is {now.get(name)}" for name in ready if now.get(name) != "ready"]
        return not lost or is_over_budget

    client.begin("waiting for builds")
    before = {node: client.wait(f"{node} ends its builds", lambda: settled_states(node), every_s=1)[0]
              for node in client.up_to_date()}
    budgets_s = {node: 2 * node.processor_s() for node in before}
    client.begin("after kill -9")
    kill_together(client.cluster.nodes)
    client.cluster.start()
    client.find_leader()
    for node in before:
        lost = ["the node does not answer"]
        with contextlib.suppress(AssertionError):  # at the deadline, `lost` says what is missing
            client.wait(f"{node} has its indexes again", lambda: has_finished(node), every_s=2)
        if lost:
            client.note_fault(f"{node} lacks {len(lost)} of its indexes and searches, after {node.processor_s():.0f} s "
                              f"of processor time: {lost[:4]}")
            break
    for request in READS:
        request(client, client.draw.choice(filled(plan)))


def wait_caught_up(client, plan, node):
    """Until then the node may refuse reads, but must not answer them from a part of the documents."""
    def look():
        answer = node.get("/v1/collections?limit=1000&wait_ms=500")
        assert answer.status == 200, answer.body
        return [answer.json()]

    counts, = client.wait(f"{node} catches up", look)
    expected = {each.name: len(each.documents) for each in plan.everything if each.documents}
    if differences := {(each["name"], each["count"]) for each in counts} ^ set(expected.items()):
        raise RuntimeError(f"{node} and the model differ in these counts: {sorted(differences)[:10]}")


def send_snapshot(client, plan):
    """The follower with the least memory misses entries, which `forget` then removes from the others' logs."""
    client.begin("dropping the log")
    caps = dict(zip(client.cluster.nodes, plan.caps_mib))
    current = client.up_to_date()
    follower = min((node for node in caps if node is not client.leader), key=lambda n: (n in current, caps[n]))
    follower.kill()
    collection = client.draw.choice(filled(plan))
    rank = min(document.rank for document in collection.documents.values())
    before = len(collection.documents)

    def has_deleted():  # a former leader redirects the request
        fill_requests.delete_ranks(client, collection, rank, rank + len(RANKS) // 30)
        return len(collection.documents) < before

    client.wait("a document is deleted", has_deleted)
    answer = client.insist("POST", "/v1/cluster/forget")
    assert answer.status == 202, answer
    client.wait("the others have dropped their logs", lambda: all(
        (node.view()["forget"] or {}).get("done") for node in client.cluster.running))
    client.begin(f"{follower} takes it")
    follower.start()
    if caps[follower] >= plan.majority_mib:
        try:
            wait_caught_up(client, plan, follower)
        except AssertionError as error:
            client.note_fault(error)
    return follower


def delete_most(client, plan):
    """One collection keeps scattered documents, for at most a fifth of the smallest node's memory."""
    client.begin("deleting")
    kept = client.draw.choice(filled(plan))
    share = min(0.5, 0.2 * min(plan.caps_mib) * MIB / (kept.estimate()[0] * len(kept.documents)))
    fill_requests.delete_ranks(client, kept, RANKS[int(share * len(RANKS))], RANKS.stop)
    for collection in plan.everything:
        if collection is not kept:
            answer = client.insist("DELETE", collection.path + "?drop=true")
            assert answer.status == 204, answer
            collection.documents.clear()
    client.begin("writing again")
    end = time.monotonic() + PATIENCE_S
    for collection in (kept, plan.ballast):
        while not client.store(collection, client.new_documents(collection, 3)):
            assert time.monotonic() < end, f"writes are still refused {PATIENCE_S} s after the deletes"
            time.sleep(0.5)
    return kept


def run(client, plan):
    client.leader, _ = client.cluster.wait_formed()
    declare(client, plan)
    source = imports(client, plan)
    for number, level in enumerate(plan.levels, 1):
        client.step = f"step {number}"
        fill(client, source, level)
        send_every_request(client, plan)
    fill(client, source, plan.levels[-1])  # the last step has deleted some
    client.step = "restart"
    restart(client, plan)
    client.step = "snapshot"
    follower = send_snapshot(client, plan)
    client.step = "end"
    kept = delete_most(client, plan)
    for node in client.cluster.nodes:
        client.begin(f"reading from {node}")
        wait_caught_up(client, plan, node)
        for request in READS:
            request(client, kept, node)
        assert SlowExport(node, plan.everything, is_backup=True).finish(), "the backup failed"
    assert follower.logged("installed the leader's snapshot"), f"{follower} took no snapshot"


@pytest.mark.limit_s(3600)
@pytest.mark.parametrize("seed", chosen_seeds())
def test_full_nodes_survive_every_request(make_cluster, measured, seed):
    began = os.times()
    plan = Plan(seed)
    cluster = make_cluster(3, plan.options)
    for node, cap_mib in zip(cluster.nodes, plan.caps_mib):
        node.wrapper = ["prlimit", f"--data={cap_mib * MIB}:"]
        node.environment["CORACLE_DEADLINE_FACTOR"] = "3"  # a request that waits gets its 503 within PATIENCE_S
    client = Client(cluster.start(), random.Random(seed))
    try:
        run(client, plan)
    except (AssertionError, RuntimeError, *NETWORK_ERRORS) as error:
        client.note_fault(f"{type(error).__name__}: {error}")
    for node in cluster.nodes:
        if not node.is_running and not node.expected_down:
            client.faults.append(f"{node} has exited: {node.log().splitlines()[-1:]}")
    if client.faults:
        cluster.kill_all()
    else:
        make_cluster.end(cluster)
    used = [after - before for before, after in zip(began, os.times())]
    measured(f"seed {seed}: {len(client.faults)} faults in {used[4]:.0f} s; processor time: {sum(used[:2]):.0f} s in "
             f"the test, {sum(used[2:4]):.0f} s in the nodes; responses: {dict(client.outcomes)}")
    if client.faults:
        repeat = f"Repeat it with: CORACLE_FILL_SEEDS={seed} make torture NAME=fill"
        pytest.fail("\n".join([f"Seed {seed} failed.", *client.faults, "The plan:", str(plan), repeat]), pytrace=False)
