"""Goal: a result that shares no hash with the writes is unchanged, and an overlay's entry that shares none with a
result does not bear on it. Method: random reads and writes over HTTP, with few values in many spellings, at changing
nodes. CORACLE_DEPENDENCY_ROUNDS makes the run longer."""

import json
import os
import random
from typing import Any

import pytest
from test_ordered_writes import declare

ROUNDS = int(os.environ.get("CORACLE_DEPENDENCY_ROUNDS", 30))
SCALARS = [
    "5", "5.0", "0.5E1", '"5"', '" 5"', "0", "-0.0", "1e999", '"ada"', '"ADA"', r'"\u0061da"', '""', "null", '"null"',
    "true",
]
IDS = [*"abcdefgh", "1", "2", "3"]
FORMS = [
    '"limit":1,"count":false', '"limit":1,"count":false,"sort":"-n"', '"limit":2,"count":false,"sort":"n"', '"limit":1',
    '"limit":0', '"limit":50', '"limit":1,"offset":1,"count":false', '"after":"c"', '"after":"c","count":false',
    '"sum":"n"', '"fields":"n","etag":"content","limit":1,"count":false',
]


def ask(node: Any, reads: list[str], since: int) -> Any:
    headers = {"Content-Type": "application/json", "Prefer": f"written-since={since}"}
    response = node.request("POST", "/v1/reads", f'{{"reads":[{",".join(reads)}]}}', headers)
    assert response.status == 200, response.body
    return json.loads(response.body)


def random_document(rng: random.Random) -> str:
    a, b = rng.choice([*SCALARS, "[5]", "{}"]), rng.choice(SCALARS)
    return f'{{"{rng.choice("aaaz")}":{a},"b":{{"c":{b}}},"n":{rng.randrange(3)}}}'


def random_list(rng: random.Random, name: str) -> str:
    """Returns the fields of a read."""
    operands = [each for each in SCALARS if each != "null"]
    x, y, n = rng.choice(operands), rng.choice(operands), rng.randrange(3)
    filters = [
        f'"a":{x}', f'"n":{n}', f'"a":{x},"n":{n}', f'"n":{n},"a":{{"in":[{x},{y}]}}', f'"b.c":{x}', '"a.*":5',
        f'"a":{{"ne":{x}}}', f'"$or":[{{"a":{x}}},{{"n":{n}}}]', f'"$not":{{"a":{x}}}', '"a":{"eqCaseless":"Ada"}',
        f'"id":{{"in":["a",{n}]}}', f'"n":{{"in":[0,1]}},"b.c":{{"in":[{x},{y}]}}', f'"n":{{"gt":{n}}}', '"a.0":5',
    ]
    conditions = [f'"where":{json.dumps(where)}' for where in (f"a:eq={x}", f"id:eq={n}", f"b.c:in={x},{y}")]
    conditions += [f'"filter":{{{filter}}}' for filter in filters]
    return f'"path":"{name}",{rng.choice(conditions)},{rng.choice(FORMS)}'


def write_at_random(rng: random.Random, node: Any, name: str) -> None:
    id = rng.choice(IDS)
    for _ in range(rng.randint(1, 2)):
        path, document = f"/v1/collections/{name}", random_document(rng)
        put = f'{{"method":"put","path":"{name}/{rng.choice(IDS)}","body":{document}}}'
        request = rng.choice([
            ("PUT", f"{path}/{id}", document), ("DELETE", f"{path}/{id}"),
            ("PATCH", f"{path}?a:eq=0&limit=all", '{"a":5}'),
            ("POST", path, f'{{"id":"{id}",{document[1:]}'), ("POST", "/v1/transactions", f'{{"operations":[{put}]}}'),
        ])
        response = node.request(*request)
        assert response.status in (200, 201, 204, 404, 409), response.body


@pytest.mark.parametrize("indexes", [[], ["a", "n", "a,n"]])
def test_a_changed_result_shares_a_hash_with_the_writes(cluster: Any, name: str, indexes: list[str]) -> None:
    rng, changed, untouched = random.Random(name), 0, 0
    for index in indexes:
        assert cluster.leader.request("PUT", f"/v1/collections/{name}/indexes/{index}").status < 300
    cluster.leader.request("PUT", f"/v1/collections/{name}/a", "{}")
    for _ in range(ROUNDS):
        reads = [f"{{{random_list(rng, name)}}}" for _ in range(60)] + [f'{{"path":"{name}/{id}"}}' for id in IDS]
        before = ask(rng.choice(cluster.nodes), reads, 0)
        write_at_random(rng, cluster.leader, name)
        after = ask(rng.choice(cluster.nodes), reads, before["revision"])
        if "written" not in after:
            continue
        for read, old, new in zip(reads, before["results"], after["results"]):
            changed += old["etag"] != new["etag"]
            if set(after["written"]).isdisjoint(old["dependencies"]["hashes"]):
                untouched += 1
                assert old == new, read
    assert changed > ROUNDS and untouched > 30 * ROUNDS


def test_a_changed_result_with_related_documents_shares_a_hash_with_the_writes(cluster: Any, name: str) -> None:
    rng, changed, untouched = random.Random(name), 0, 0
    names = [f"{name}-{letter}" for letter in "abcde"]
    for collection in names:
        for id in "123":
            cluster.leader.put(id, json.dumps({"n": rng.randrange(3)}), collection)

    def random_read() -> str:
        root, near, far = rng.choices(names, k=3)
        has = {"$has": {rng.choice(["one", "many"]): far, "by": "n"}}
        inner = rng.choice([{}, {"filter": has}, {"join": {"size": {"count": far, "by": "n"}}}])
        join = {"join": {"it": {rng.choice(["one", "many", "first"]): near, "by": "n", **inner}}}
        expand = {"expand": f"n:{near},id:{far}"}
        return json.dumps(rng.choice([
            {"path": f"{root}/{rng.choice('123')}", **rng.choice([join, expand])},
            {"path": root, "where": "n:eq=1", **rng.choice([join, expand])},
            {"path": root, "filter": has, **rng.choice([{}, expand, {"sum": "n"}])},
        ]))

    for _ in range(ROUNDS):
        reads = [random_read() for _ in range(40)]
        before = ask(rng.choice(cluster.nodes), reads, 0)
        for collection in rng.sample(names, rng.randint(1, 2)):
            write_at_random(rng, cluster.leader, collection)
            cluster.leader.put(rng.choice("123"), random_document(rng), collection)
        after = ask(rng.choice(cluster.nodes), reads, before["revision"])
        if "written" not in after:
            continue
        for read, old, new in zip(reads, before["results"], after["results"]):
            changed += old["etag"] != new["etag"]
            if set(after["written"]).isdisjoint(old["dependencies"]["hashes"]):
                untouched += 1
                assert old == new, read
    assert changed > ROUNDS and untouched > 5 * ROUNDS


def test_an_entry_without_a_shared_hash_can_be_left_out(cluster: Any, name: str) -> None:
    rng, omitted = random.Random(name), 0

    def result_with(read: str, entries: list[str]) -> Any:
        return ask(cluster.leader, [f'{{{read},"overlay":[{",".join(entries)}]}}'], 0)["results"][0]

    for _ in range(2 * ROUNDS):
        write_at_random(rng, cluster.leader, name)
        read, documents = random_list(rng, name), ["null", *(random_document(rng) for _ in range(4))]
        entries = [
            f'{{"path":"{name}/{id}","document":{document},"checked":true}}'
            for id, document in zip(rng.sample(IDS, len(documents)), documents)
        ]
        whole = result_with(read, entries)
        if dependencies := whole.pop("dependencies", None):
            hashes = set(dependencies["hashes"])
            needed = [entry for entry, own in zip(entries, dependencies["overlay"]) if hashes.intersection(own)]
            omitted += len(entries) - len(needed)
            part = result_with(read, needed)
            del part["dependencies"]
            assert part == whole, (read, entries)
    assert omitted > ROUNDS


def test_numbers_share_a_hash_only_if_they_are_equal(cluster: Any, name: str) -> None:
    spellings = [
        ["1700000000000000010", '"1700000000000000010"', "1.70000000000000001E18", "0.0170000000000000001000e+20"],
        ["1700000000000000011", "17000000000000000110e-1"], ["-1700000000000000011"],
        ["0", "-0.0", "0e5"], ["100.5", "1005e-1", "0.10050e3"], ["10.05"],
    ]
    found = set()
    for equals in spellings:
        results = ask(cluster.leader, [f'{{"path":"{name}","filter":{{"a":{each}}}}}' for each in equals], 0)["results"]
        (shared,) = {result["dependencies"]["hashes"][0] for result in results}
        found.add(shared)
    assert len(found) == len(spellings)


def test_what_the_hashes_leave_out(cluster: Any, name: str) -> None:
    node, reads, path = cluster.leader, [f'{{"path":"{name}"}}'], f"/v1/collections/{name}"
    assert node.request("POST", path, '{"id":1}').status == 201
    revision = ask(node, reads, 0)["revision"]
    assert node.request("POST", path, '{"id":1}').status == 409
    assert node.request("POST", f"{path}-other", "{}").status == 201
    assert ask(node, reads, revision)["written"] == []
    assert "written" not in ask(node, reads, 2**64 - 1)
    assert "dependencies" not in ask(node, reads, -1)["results"][0]
    assert "dependencies" not in ask(node, [f'{{"path":"{name}","expand":"a:b","explain":true}}'], 0)["results"][0]
    declare(cluster, name, {}, "strict=false")
    assert "written" not in ask(node, reads, revision)


def test_writes_that_have_left_the_log_are_unknown(make_cluster: Any) -> None:
    node = make_cluster(1, ["--compact-bytes", "1048576"]).start().wait_formed()[0]
    reads = ['{"path":"items/a"}']
    node.request("PUT", "/v1/collections/items/a", "{}")
    revision = ask(node, reads, 0)["revision"]
    node.request("DELETE", "/v1/collections/items/a")
    written = ask(node, reads, revision)["written"]
    assert written
    for _ in range(500):
        node.request("PUT", "/v1/collections/other/a", json.dumps({"text": "x" * 500_000}))
        if (reply := ask(node, reads, revision)).get("written") != written:
            break
    assert "written" not in reply
