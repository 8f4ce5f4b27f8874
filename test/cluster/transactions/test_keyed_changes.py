"""Goal: a bulk change or an import with an Idempotency-Key takes effect once, however often it is interrupted.
Method: real nodes, and a client that knows only the two rules of "Other languages" in docs/clients.md."""

import itertools
import json
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from client import DEADLINE_S, NETWORK_ERRORS, request, request_bytes, wait_until
from lines import collection_path, export_lines
from recovery.test_undo_number import catch_up, number_of, undo

NDJSON = {"Content-Type": "application/x-ndjson"}
MINIMAL = {"Prefer": "return=minimal"}
FORWARD = ["--follower-writes", "forward"]
ADD_FEE = '[{"op":"increment","path":"/fee","value":5}]'
SERIAL_ID = {"type": "integer", "x-serial": True}
ROWS = 20_000


def key(name):
    return {"Idempotency-Key": name}


def ndjson(documents):
    return "".join(json.dumps(document) + "\n" for document in documents)


def send_by_the_rules(nodes, method, path, body, headers):
    """Returns the final response, and the number of attempts."""
    deadline = time.monotonic() + DEADLINE_S
    for attempts, node in enumerate(itertools.cycle(nodes), 1):
        assert time.monotonic() < deadline, f"{method} {path} gets no final response"
        try:
            answer = request(node.port, method, path, body, headers, timeout_s=8)
            if answer.status not in (502, 503, 504) and not answer.header("retry-after"):
                return answer, attempts
        except NETWORK_ERRORS:
            pass
        time.sleep(0.02)


def declare_table(node, name, **fields):
    schema = json.dumps({"properties": {"id": SERIAL_ID, **fields}})
    assert node.request("PUT", collection_path(name) + "/schema/current?table=true", schema).status == 201


def store(node, name, documents):
    answer = node.request("POST", collection_path(name), ndjson(documents), NDJSON | MINIMAL)
    assert (answer.status, answer.body) == (200, b"")


def groups(node, name, field):
    return {row["group"][field]: row["count"] for row in node.get(f"{collection_path(name)}?group={field}").json()}


def stored(node, name):
    return [json.loads(line) for line in export_lines(node, name).splitlines()]


def summary_of(answer):
    assert answer.status == 200, answer
    return json.loads(answer.body.splitlines()[-1])["summary"]


def interrupt(cluster, fault, requests):
    """Sends the requests side by side, and ends or pauses the leader once each has written its first documents.
    A request is a function that tells whether it has, and the arguments of send_by_the_rules(). Returns the results."""
    leader = cluster.wait_leader()
    others = [node for node in cluster.nodes if node is not leader]
    with ThreadPoolExecutor() as pool:
        running = [pool.submit(send_by_the_rules, [*others, leader], *arguments) for _, *arguments in requests]
        wait_until("each has begun", lambda: all(has_begun(leader) for has_begun, *_ in requests), every_s=0.0005)
        leader.expected_down = True
        getattr(leader, fault)()
        if fault == "pause":
            cluster.wait_leader(others)
            leader.resume()
        results = [result.result() for result in running]
    if fault != "pause":
        leader.start()
    cluster.wait_formed()
    return results


def check_rounds(make_cluster, faults):
    cluster = make_cluster(3, FORWARD).start()
    cluster.wait_formed()
    node = cluster.wait_leader()
    declare_table(node, "orders", line={"type": "integer"})
    store(node, "invoices", ({"id": number, "fee": 0} for number in range(ROWS)))
    rows = ndjson({"line": number} for number in range(ROWS))
    repeated = 0
    for number, fault in enumerate(faults):
        update = ("PATCH", collection_path("invoices", "fee:gte=0&limit=all"), ADD_FEE, key(f"fees {number}"))
        load = ("POST", collection_path("orders", "summary=true"), rows, NDJSON | key(f"orders {number}"))

        def has_fee(leader):
            return leader.get("/v1/collections/invoices/0?consistency=stale").json()["fee"] > 0

        def has_order(leader):
            return leader.get("/v1/collections/orders?consistency=stale&limit=1").json() != []

        (fees, fee_attempts), (orders, order_attempts) = interrupt(
            cluster, fault, [(has_fee, *update), (has_order, *load)]
        )
        repeated += (fee_attempts > 1) + (order_attempts > 1)
        node = cluster.wait_leader()
        assert (fees.status, fees.json()) == (200, {"changed": ROWS})
        assert groups(node, "invoices", "fee") == {5: ROWS}
        assert summary_of(orders) == {"created": ROWS, "replaced": 0, "failed": 0}
        assert [order["line"] for order in stored(node, "orders")] == list(range(ROWS))

        catch_up(node)
        undo(node, number_of(fees))
        undo(node, number_of(orders))
        assert groups(node, "invoices", "fee") == {0: ROWS}
        assert stored(node, "orders") == []
    return repeated


@pytest.mark.elections
def test_the_two_rules_suffice_when_a_leader_is_killed_or_stopped(make_cluster):
    """Goal: each invoice gets its fee once, each line becomes one order, and one number undoes all attempts."""
    assert check_rounds(make_cluster, ["kill", "stop"]) > 0


@pytest.mark.long
@pytest.mark.elections
@pytest.mark.limit_s(400)
@pytest.mark.parametrize("fault", ["kill", "stop", "pause"])
def test_the_two_rules_suffice_through_ten_leaders(make_cluster, measured, fault):
    repeated = check_rounds(make_cluster, [fault] * 10)
    measured(f"{fault}: {repeated} of 20 requests were repeated")
    assert repeated >= 10


# ---- One node


@pytest.fixture
def node(make_cluster):
    return make_cluster(1, ["--compact-bytes", "20000"]).start().wait_leader()


def restart(node):
    node.kill()
    node.start()
    node.wait_ready()


def send_part(node, path, body, part, headers, has_arrived):
    """Sends only the first `part` bytes of an import, and kills the node once those are stored."""
    whole = request_bytes("POST", path, body, NDJSON | headers)
    with node.connect() as connection:
        connection.send(whole[: len(whole) - len(body) + part])
        wait_until("the first lines are stored", has_arrived)
        restart(node)


def count(node, name):
    return len(stored(node, name))


def test_an_import_continues_only_with_the_same_bytes(node):
    declare_table(node, "orders", line={"type": "integer"})
    path, lines = collection_path("orders"), [f'{{"line":{number}}}\n' for number in range(3000)]
    lines[10] = "no JSON\n"
    body = "".join(lines)
    send_part(node, path, body, len("".join(lines[:2000])), key("k"), lambda: count(node, "orders") == 1999)

    def send(text, query=""):
        return node.request("POST", collection_path("orders", query), text, NDJSON | key("k"))

    for other in (body.replace('{"line":1999}', '{"line":7}'), "".join(lines[:1999]), ""):
        assert send(other).code == "idempotency_key_reused"
    assert send(body, "existing=replace").code == "idempotency_key_reused"
    assert node.request("POST", path, "{}", key("k")).code == "idempotency_key_reused"
    assert count(node, "orders") == 1999

    rest = send(body)
    summary = {"created": 2999, "replaced": 0, "failed": 1, "failed_lines": [11]}
    assert summary_of(rest) == summary and rest.header("idempotency-replayed") is None
    assert [json.loads(line)["line"] for line in rest.body.splitlines()[:-1]] == list(range(2001, 3001))

    restart(node)
    replay = send(body)
    assert (replay.json(), replay.header("idempotency-replayed")) == ({"summary": summary}, "true")
    assert number_of(replay) == number_of(rest)
    assert send(body + "{}\n").code == "idempotency_key_reused"
    assert [order["line"] for order in stored(node, "orders")] == [n for n in range(3000) if n != 10]


def test_a_retry_stores_the_lines_that_were_waiting_for_their_parent(node):
    reference = "/v1/collections/people/references/boss?to=people"
    assert node.request("PUT", reference).status == 201
    people = [{"id": f"{n}", "boss": "last"} if n % 3 == 0 else {"id": f"{n}"} for n in range(899)]
    body = ndjson([*people, {"id": "last"}])
    path = collection_path("people")
    send_part(node, path, body, len(ndjson(people)), key("k"), lambda: count(node, "people") == 599)
    answer = node.request("POST", path, body, NDJSON | MINIMAL | key("k"))
    assert answer.json() == {"summary": {"created": 900, "replaced": 0, "failed": 0}}
    assert count(node, "people") == 900


def test_a_retry_replaces_no_document_that_an_earlier_line_has_numbered(node):
    declare_table(node, "orders", line={"type": "integer"})
    first, path = ndjson([{"line": 1}]), collection_path("orders", "existing=replace")
    body = first + ndjson([{"id": 1, "line": 2}])
    send_part(node, path, body, len(first), key("k"), lambda: count(node, "orders") == 1)
    answer = node.request("POST", path, body, NDJSON | key("k"))
    assert summary_of(answer) == {"created": 1, "replaced": 0, "failed": 1, "failed_lines": [2]}
    assert stored(node, "orders") == [{"id": 1, "line": 1}]


def test_a_forget_erases_the_place_of_an_unfinished_import(node):
    first, path = ndjson([{"n": 1}]), collection_path("items")
    send_part(node, path, first * 2, len(first), key("k"), lambda: count(node, "items") == 1)
    assert node.request("POST", "/v1/cluster/forget", headers=key("f")).status < 300
    answer = node.request("POST", path, first * 2, NDJSON | key("k"))
    assert (answer.status, answer.code, answer.json()["changed"]) == (409, "change_incomplete", 1)
    assert count(node, "items") == 1


def test_a_csv_file_is_imported_once_and_its_dry_run_leaves_the_key_unused(node):
    def send(text, query=""):
        return node.request("POST", collection_path("items", query), text, {"Content-Type": "text/csv"} | key("k"))

    table = "name,price\noar,5\nrope,7\n"
    assert send(table, "dry_run=true").status == 200
    assert len(send(table).body.splitlines()) == 2
    assert send(table).json() == {"summary": {"created": 2, "replaced": 0, "failed": 0}}
    assert send(table.replace("7", "8")).code == "idempotency_key_reused"
    assert count(node, "items") == 2


def test_a_replay_has_the_counts_of_the_first_response_and_no_effect(node):
    assert node.request("PUT", "/v1/collections/lines/references/order?to=orders&on_delete=cascade").status == 201
    delete = ("DELETE", collection_path("orders", "paid:eq=true&limit=all"), None)
    orders = [{"id": f"{n}", "paid": True} for n in range(600)]

    assert node.request(*delete, key("before")).json() == {"changed": 0}
    store(node, "orders", orders)
    store(node, "lines", ({"order": f"{n % 600}"} for n in range(1500)))
    first = node.request(*delete, key("k"))
    assert first.json() == {"changed": 600, "cascaded": {"lines": 1500}}

    store(node, "orders", orders)
    restart(node)
    replay = node.request(*delete, key("k"))
    assert (replay.body, replay.header("idempotency-replayed")) == (first.body, "true")
    for name in ("coracle-change", "coracle-revision-before"):
        assert replay.header(name) == first.header(name) is not None
    assert node.request(*delete, key("before")).json() == {"changed": 0}
    assert node.request("DELETE", delete[1].replace("true", "false"), None, key("k")).code == "idempotency_key_reused"
    assert count(node, "orders") == 600


def test_a_change_that_a_document_has_stopped_stays_stopped(node):
    """No check foresees that the new fee of one invoice is taken."""
    store(node, "invoices", ({"id": f"{n:03}", "fee": 10 * n} for n in range(500)))
    assert node.put("taken", '{"fee":4005}', "invoices").status == 201
    assert node.request("PUT", collection_path("invoices") + "/indexes/fee?unique=true").status < 300
    update = ("PATCH", collection_path("invoices", "id:ne=taken&limit=all"), ADD_FEE, key("k"))

    def outcome(answer):
        return answer.status, answer.code, answer.json()["changed"], answer.json()["problem"]["code"]

    first = node.request(*update)
    assert outcome(first)[:2] == (409, "change_incomplete") and first.json()["id"] == "400"
    assert node.put("taken", '{"fee":0}', "invoices").status == 200
    replay = node.request(*update)
    assert (outcome(replay), replay.header("idempotency-replayed")) == (outcome(first), "true")
    assert set(groups(node, "invoices", "fee")) == {0} | {10 * n + 5 * (n < 400) for n in range(500)}


def test_the_progress_of_changes_does_not_count_as_data(make_cluster):
    node = make_cluster(1, ["--max-data-bytes", "2000"]).start().wait_leader()
    for number in range(50):
        assert node.put("a", '{"n":1}').status == 201
        answer = node.request("DELETE", collection_path("items", "n:eq=1&limit=all"), None, key(f"{number}"))
        assert answer.json() == {"changed": 1}
    assert node.view()["data_bytes"] == 0
