"""A field with a default is added to many documents, under the writes of a program that does not know the field, and
through a killed leader. CORACLE_FILLING_DOCUMENTS is their number."""

import collections
import itertools
import json
import os
import random
import threading
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import NETWORK_ERRORS, request_following, wait_until
from lines import NDJSON

DOCUMENTS = int(os.environ.get("CORACLE_FILLING_DOCUMENTS", 30_000))
BILLS, LONG_AGO, PATIENCE_S = "/v1/collections/bills", "2001-01-01T00:00:00.000Z", 600
OLD_FIELDS = {
    "n": {"type": "integer"},
    "status": {"enum": ["open", "sent"], "default": "open"},
    "updated": {"type": "string", "format": "date-time", "x-timestamp": "updated"},
}
NEW_SCHEMA = json.dumps({"properties": OLD_FIELDS | {"paid": {"type": "boolean", "default": False}}})


def insist(cluster, method, path, body=None, headers=None):
    """Repeats a request as a client does: only while no node can answer it."""
    def attempt():
        try:
            answer = request_following(random.choice(cluster.nodes), method, path, body, headers, PATIENCE_S)
        except NETWORK_ERRORS:
            return None
        is_in_flight = answer.status == 409 and answer.code == "idempotency_key_in_flight"
        return None if answer.status in (307, 503, 504) or is_in_flight else answer

    return wait_until(f"an answer to {method} {path}", attempt, PATIENCE_S)


def write_as_old_program(cluster, is_over):
    """Returns the n of each written document, or None if it is deleted."""
    written = {}
    for number in itertools.count():
        if is_over.is_set():
            return written
        name = f"d{number * 7919 % DOCUMENTS:07}"
        increment = '[{"op":"increment","path":"/n","value":1}]'
        n = written.get(name, 0)
        name, n, method, path, body = [
            (name, 7, "PUT", f"/{name}", '{"n":7}'),
            (name, (n or 0) + 1, "PATCH", f"/{name}", increment),
            (name, (n or 0) + 1, "PATCH", f"?id:eq={name}&status:eq=open&limit=1", increment),
            (f"{name}-{number}", 3, "POST", "", json.dumps({"id": f"{name}-{number}", "n": 3})),
            (name, None, "DELETE", f"/{name}", None),
        ][0 if n is None else number % 5]
        answer = insist(cluster, method, BILLS + path, body, {"Idempotency-Key": str(uuid.uuid4())})
        assert answer.status < 300, answer
        written[name] = n


def filter_by_new_field(cluster, is_over):
    outcomes = collections.Counter()
    while not is_over.is_set():
        answer = insist(cluster, "GET", BILLS + "?paid:ne=false&limit=1")
        assert answer.json() == [] or answer.code in ("invalid_field", "field_being_filled"), answer
        outcomes[answer.status] += 1
    return outcomes


def is_unfinished(cluster):
    return "unfinished" in insist(cluster, "GET", "/v1/schemas").json()[0]


@pytest.mark.elections
@pytest.mark.limit_s(3 * PATIENCE_S)
def test_a_field_is_added_through_a_killed_leader(trio, measured):
    schema = BILLS + "/schema/current?table=true&existing=fill"
    insist(trio, "PUT", schema, json.dumps({"properties": OLD_FIELDS}))
    for first in range(0, DOCUMENTS, 10_000):
        numbers = range(first, min(first + 10_000, DOCUMENTS))
        lines = "".join(f'{{"id":"d{n:07}","n":0,"updated":"{LONG_AGO}"}}\n' for n in numbers)
        headers = {"Content-Type": NDJSON, "Prefer": "return=minimal"}
        wait_until("the import", lambda: not insist(trio, "POST", BILLS + "?existing=replace", lines, headers).body)

    is_over, began = threading.Event(), time.monotonic()
    with ThreadPoolExecutor(3) as pool:
        writing, filtering = (pool.submit(work, trio, is_over) for work in (write_as_old_program, filter_by_new_field))
        try:
            filling = pool.submit(insist, trio, "PUT", schema, NEW_SCHEMA)
            wait_until("the filling", lambda: filling.done() or is_unfinished(trio), PATIENCE_S, 0.005)
            leader = trio.wait_leader()
            leader.kill()
            leader.start()
            report = filling.result()
            assert report.status == 200 and not is_unfinished(trio), report
            seconds = time.monotonic() - began
        finally:
            is_over.set()
        written, outcomes = writing.result(), filtering.result()

    expected = {f"d{n:07}": 0 for n in range(DOCUMENTS)} | written
    for line in insist(trio, "GET", BILLS, None, {"Accept": NDJSON}).body.splitlines():
        bill = json.loads(line)
        assert (bill["n"], bill["paid"]) == (expected.pop(bill["id"]), False), bill
        assert (bill["updated"] != LONG_AGO) == (bill["id"] in written), bill
    assert set(expected.values()) <= {None}
    measured(f"{DOCUMENTS} documents in {seconds:.1f} s, of which the last request filled {report.json()['filled']}; "
             f"{len(written)} written meanwhile; the filter's statuses: {dict(outcomes)}")


def test_equal_fillings_at_once_all_return_a_finished_table(trio):
    """The documents are logged once, however many workers ask."""
    leader, fields, workers = trio.wait_leader(), {}, 6
    insist(trio, "POST", BILLS, "{}\n" * 600, {"Content-Type": NDJSON})

    def start_worker(field):
        time.sleep(random.random() * 0.004)
        schema = json.dumps({"properties": fields})
        report = leader.request("PUT", BILLS + "/schema/current?table=true&existing=fill", schema)
        assert report.status in (200, 201), report
        assert leader.get(f"{BILLS}?{field}:eq=1&limit=1").header("x-total-count") == "600"
        return report.json()["filled"]

    with ThreadPoolExecutor(workers) as pool:
        for release in range(20):
            fields[f"f{release}"] = {"default": 1}
            assert sorted(pool.map(start_worker, [f"f{release}"] * workers)) == [0] * (workers - 1) + [600]
