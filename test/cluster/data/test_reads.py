"""POST /v1/reads and expand on real clusters: one moment at any node, the limits, and random expansions beside a
model. The unit tests (test_reads.c) have the forms of reads, their etags and the rights."""

import json
import random
from urllib.parse import urlencode

from background import Background
from client import request_bytes, wait_until

READS = "/v1/reads"


def ask(node, *reads, query=""):
    return node.request("POST", READS + query, json.dumps({"reads": reads}))


def results(node, *reads, query=""):
    answer = ask(node, *reads, query=query)
    assert answer.status == 200, answer
    assert answer.json()["revision"] == int(answer.header("coracle-revision"))
    return answer.json()["results"]


def store(leader, collection, documents):
    lines = "\n".join(map(json.dumps, documents))
    answer = leader.request("POST", f"/v1/collections/{collection}", lines, {"Content-Type": "application/x-ndjson"})
    assert answer.status == 200 and b'"code"' not in answer.body, answer


def test_reads_beside_transfers_see_the_same_sum(shared_trio):
    """Goal: every kind of read in one request sees the same moment, at any node, linearizable or stale. Method: a
    search of long texts between the reads makes each request take many turns, while money moves."""
    leader, _ = shared_trio.wait_formed()
    names = list("abcd")
    store(leader, "accounts", [{"id": name, "balance": 100} for name in names])
    store(leader, "owners", [{"id": "all", "accounts": names}])
    store(leader, "ballast", [{"id": n, "numbers": [0] * 5000} for n in range(4)])
    revision = leader.get("/v1/collections/owners/all").header("coracle-revision")
    slow = {"path": "ballast", "where": "numbers.*:eq=1"}
    reads = [read for name in names for read in ({"path": f"accounts/{name}"}, slow)]
    reads += [{"path": "accounts"}, {"path": "accounts", "sum": "balance"}]
    reads += [{"path": "owners/all", "expand": "accounts.*:accounts"}]
    rng = random.Random(1)

    def transfer():
        amount = rng.randint(1, 50)
        patches = [[{"op": "increment", "path": "/balance", "value": value}] for value in (amount, -amount)]
        operations = [
            {"method": "patch", "path": f"accounts/{name}", "body": patch}
            for name, patch in zip(rng.sample(names, 2), patches)
        ]
        assert leader.request("POST", "/v1/transactions", json.dumps({"operations": operations})).status == 200

    seen = set()

    def has_seen_many_states():
        for node in shared_trio.nodes:
            for query in ("", f"?consistency=stale&min_revision={revision}"):
                *singles, listed, summed, owner = results(node, *reads, query=query)
                accounts = [result["document"] for result in singles[::2]]
                assert sum(account["balance"] for account in accounts) == 400
                assert listed["documents"] == owner["expanded"]["accounts.*"] == accounts
                assert summed["documents"][0]["sum"] == {"balance": 400}
                seen.add(listed["etag"])
        return len(seen) >= 12

    with Background([transfer, transfer]):
        wait_until("many states were seen", has_seen_many_states)
    first, *others = (results(node, *reads) for node in shared_trio.nodes)
    assert others == [first, first]


def expected_expansion(value, steps, targets):
    if not steps:
        return targets.get(str(value)) if type(value) in (str, int) else None
    step, *rest = steps
    if step == "*":
        return [expected_expansion(item, rest, targets) for item in value] if isinstance(value, list) else []
    if isinstance(value, list):
        value = {str(index): item for index, item in enumerate(value)}
    return expected_expansion(value.get(step) if isinstance(value, dict) else None, rest, targets)


def random_value(rng, depth):
    kind = rng.randrange(3) if depth > 0 else 0
    if kind == 0:
        return rng.choice(["ada", "é\"/", 7, "7", -1, 7.5, "none", "", None, True, "x" * 4000])
    if kind == 1:
        return [random_value(rng, depth - 1) for _ in range(rng.randrange(4))]
    return {name: random_value(rng, depth - 1) for name in rng.sample("ab", rng.randint(1, 2))}


def test_random_expansions_agree_with_a_model(shared_trio):
    """Goal: GET and a read give the same rows, page by page, and each expansion has the shape of its path."""
    leader, (follower, _) = shared_trio.wait_formed()
    rng = random.Random(1)
    targets = {str(name): {"id": name} for name in ("ada", "é\"/", 7, -1)}
    documents = [{"id": f"{n:03}", "a": random_value(rng, 4), "b": random_value(rng, 2)} for n in range(60)]
    store(leader, "targets", targets.values())
    store(leader, "sources", documents)
    for _ in range(30):
        paths = {".".join([rng.choice("ab"), *rng.choices("ab**0", k=rng.randrange(4))]) for _ in range(8)}
        expand = ",".join(f"{path}:targets" for path in sorted(paths))
        expected = [
            {
                "document": {"id": document["id"]},
                "expanded": {path: expected_expansion(document, path.split("."), targets) for path in paths},
            }
            for document in documents
        ]
        parameters = {"fields": "id", "expand": expand}
        assert follower.get(f"/v1/collections/sources?{urlencode(parameters)}").json() == expected, expand
        (first,) = results(follower, {"path": "sources", "limit": 40, **parameters})
        (second,) = results(follower, {"path": "sources", "after": first["next"], **parameters})
        assert (first["documents"] + second["documents"], second["next"]) == (expected, None), expand


def test_large_results_end_early_or_are_refused(shared_trio):
    """Goal: a page of documents or groups ends at 2 MiB and leads on, and a request ends at its limits."""
    leader, _ = shared_trio.wait_formed()
    store(leader, "large", [{"id": n, "text": str(n) * 900_000, "self": n} for n in range(4)])
    (page,) = results(leader, {"path": "large", "expand": "self:large", "sort": "text"})
    assert len(page["documents"]) == 2
    (page,) = results(leader, {"path": "large", "sort": "text", "after": page["next"], "fields": "id"})
    assert page["documents"] == [{"id": 2}, {"id": 3}]

    store(leader, "wide", [{"id": n, "names": [f"{n}-{k:01000}" for k in range(800)]} for n in range(3)])
    (first,) = results(leader, {"path": "wide", "group": "names"})
    (second,) = results(leader, {"path": "wide", "group": "names", "offset": first["next"]})
    assert first["documents"] + second["documents"] == leader.get("/v1/collections/wide?group=names").json()

    assert len(results(leader, *[{"path": "large/0"}] * 18)) == 18
    refused = ask(leader, *[{"path": "large/0"}] * 19)
    assert (refused.code, refused.json()["read"]) == ("invalid_parameter", 18)

    store(leader, "lookups", [{"id": "most", "ids": ["x"] * 100_000}, {"id": "heavy", "ids": [0] * 20}])
    most = {"path": "lookups/most", "expand": "ids.*:large"}
    assert results(leader, most)[0]["expanded"] == {"ids.*": [None] * 100_000}
    assert "100,000" in ask(leader, most, {"path": "large/0", "expand": "self:large"}).json()["detail"]
    assert "16 MiB" in leader.get("/v1/collections/lookups?id=heavy&expand=ids.*:large").json()["detail"]


def test_a_filter_may_be_longer_than_a_url(shared_trio):
    leader, (follower, _) = shared_trio.wait_formed()
    store(leader, "named", [{"id": f"n{n}", "name": name} for n, name in enumerate(["b", "C", "A"])])
    read = {"path": "named", "filter": {"id": {"in": [f"n{n}" for n in range(1, 10_001)]}}}
    (found,) = results(follower, read | {"sort": "name", "collation": "caseless"})
    assert [document["name"] for document in found["documents"]] == ["A", "C"]


def test_a_pipelined_read_sees_the_writes_before_it_and_no_later_ones(shared_trio):
    leader, _ = shared_trio.wait_formed()
    read = request_bytes("POST", READS, '{"reads":[{"path":"piped/a"}]}')
    writes = [request_bytes("PUT", "/v1/collections/piped/a", f'{{"n":{n}}}') for n in range(5)]
    with leader.connect() as connection:
        connection.send(b"".join(write + read for write in writes))
        answers = [connection.answer() for _ in range(10)]
    assert [answer.json()["results"][0]["document"]["n"] for answer in answers[1::2]] == list(range(5))
