"""Every kind of request for test_fill.py, at the largest size in docs/reference/limits.md, and its result."""

import collections
import http.client
import json
import socket
from concurrent.futures import ThreadPoolExecutor

from client import NETWORK_ERRORS, request_bytes
from fill_client import PATIENCE_S, is_for_memory, is_refusal, problem_of
from fill_plan import COUNTS, LIGHT_INDEXES, MIB, RANKS, compact, email_of, group_of, id_of, marker_of
from lines import NDJSON

OPERATIONS_MAX = 1000
REQUEST_BYTES_MAX = MIB
PATCHED_BYTES_MAX = 4 * MIB
EXAMINED_MAX = 100_000
PAGE_BYTES_MAX = 2 * MIB
PAGES_AT_ONCE = 8
OPERATION_BYTES = 80  # around a document in a transaction, at most


def operation(method, collection, number, body=None):
    head = b'{"method":"%s","path":"%s/%s"' % (method.encode(), collection.name.encode(), id_of(number).encode())
    return head + (b',"body":%s}' % body if body else b"}")


def puts_of(collection, change):
    return [operation("put", collection, number, collection.shape.body(number, new)) for number, new in change.items()]


def most_that_fit(collection, total_bytes):
    return min(OPERATIONS_MAX, total_bytes // (collection.shape.most_bytes + OPERATION_BYTES))


def sample(client, collection, count):
    return client.draw.sample(list(collection.documents), min(count, len(collection.documents)))


def other_than(value, values):
    return values[(value + 1 - values[0]) % len(values)]


def replacing(**values):
    """A JSON patch. `tags_0` stands for the path /tags/0."""
    return compact([{"op": "replace", "path": "/" + name.replace("_", "/"), "value": v} for name, v in values.items()])


# ---- writes


def put_new(client, collection):
    change = client.new_documents(collection, most_that_fit(collection, REQUEST_BYTES_MAX))
    client.transact(collection, change, puts_of(collection, change))


def put_existing(client, collection):
    numbers = sample(client, collection, most_that_fit(collection, REQUEST_BYTES_MAX))
    change = {number: client.new_document() for number in numbers}
    client.transact(collection, change, puts_of(collection, change))


def patch_unindexed(client, collection):
    change, operations = {}, []
    for number in sample(client, collection, most_that_fit(collection, PATCHED_BYTES_MAX)):
        old = collection.documents[number]
        new = change[number] = old._replace(count=other_than(old.count, COUNTS))
        operations.append(operation("patch", collection, number, b'{"count":%d}' % new.count))
    client.transact(collection, change, operations)


def patch_indexed(client, collection):
    change, operations = {}, []
    for number in sample(client, collection, most_that_fit(collection, PATCHED_BYTES_MAX)):
        old = collection.documents[number]
        new = change[number] = old._replace(rank=other_than(old.rank, RANKS))
        operations.append(operation("patch", collection, number, replacing(rank=new.rank, tags_0=new.rank)))
    client.transact(collection, change, operations)


def delete_many(client, collection):
    numbers = sample(client, collection, min(OPERATIONS_MAX, (len(collection.documents) + 2) // 3))
    client.transact(collection, dict.fromkeys(numbers), [operation("delete", collection, n) for n in numbers])


def check_and_patch(client, collection):
    """The checks hold: of documents, of lists with a match, and of lists without one."""
    numbers = sample(client, collection, OPERATIONS_MAX - 4)
    old = collection.documents[numbers[0]]
    checks = [{"path": f"{collection.name}/{id_of(number)}", "if_match": "*"} for number in numbers]
    for rank, condition in ((old.rank, "if_match"), (-1, "if_none_match")):
        for where in ({"rank": rank}, {"tags": {"contains": rank}}):
            checks.append({"path": collection.name, "filter": where, condition: "*"})
    new = old._replace(count=other_than(old.count, COUNTS))
    operations = [compact({"method": "check", **check}) for check in checks]
    operations.append(operation("patch", collection, numbers[0], b'{"count":%d}' % new.count))
    may_examine_too_many = 4 * len(collection.documents) + len(numbers) > EXAMINED_MAX
    client.transact(collection, {numbers[0]: new}, operations, ["check_too_costly"] * may_examine_too_many)


def break_rules(client, collection):
    """A failed check, a unique index and a schema reject a write, however short the memory is."""
    def expect_rejection(code, *operations):
        answer = client.send("POST", "/v1/transactions", b'{"operations":[%s]}' % b",".join(operations))
        assert answer.status >= 300, f"a write was accepted in place of {code}"
        if problem_of(answer)["code"] != code:
            client.check_refusal(answer, is_delete=False)

    number, *others = sample(client, collection, 2)
    check = compact({"method": "check", "path": f"{collection.name}/{id_of(number)}", "if_none_match": "*"})
    expect_rejection("precondition_failed", check, operation("patch", collection, number, b'{"count":1}'))
    if collection.has_schema:
        expect_rejection("schema_violated", operation("patch", collection, number, b'{"rank":"x"}'))
    if others and "email?unique=caseless" in collection.indexes:
        taken = email_of(collection.documents[others[0]].serial).upper()
        expect_rejection("not_unique", operation("patch", collection, number, compact({"email": taken})))


def patch_by_filter(client, collection):
    group, count, rank = group_of(any_document(client, collection)), *map(client.draw.choice, (COUNTS, RANKS))
    for field, value, patch in (("count", count, compact({"count": count})),
                                ("rank", rank, replacing(rank=rank, tags_0=rank))):
        change = {number: old._replace(**{field: value}) for number, old in collection.documents.items()
                  if group_of(old) == group and getattr(old, field) != value}
        client.change_by_filter(collection, change, f"group:eq={group}&{field}:ne={value}", patch)


def delete_ranks(client, collection, low, high):
    change = {number: None for number, old in collection.documents.items() if low <= old.rank < high}
    client.change_by_filter(collection, change, f"rank:gte={low}&rank:lt={high}")


def delete_by_filter(client, collection):
    low = client.draw.choice(RANKS)
    delete_ranks(client, collection, low, low + len(RANKS) // 30)


def import_existing(client, collection):
    count = min(most_that_fit(collection, 4 * MIB), len(collection.documents) // 10 + 1)
    client.store(collection, {number: client.new_document() for number in sample(client, collection, count)})


def declare_index(client, collection):
    missing = [index for index in LIGHT_INDEXES if index not in collection.indexes]
    if missing and len(collection.indexes) < 16:
        index = client.draw.choice(missing)
        answer = client.send("PUT", f"{collection.path}/indexes/{index}")
        if answer.status in (200, 201):
            collection.indexes.append(index)
            return
        client.check_refusal(answer, is_delete=False)
        if answer.status == 504:
            removal = client.insist("DELETE", f"{collection.path}/indexes/{index.partition('?')[0]}")
            assert removal.status in (204, 404), removal


# ---- reads


def any_document(client, collection):
    return collection.documents[sample(client, collection, 1)[0]]


def read(client, path, body=None, node=None):
    """Returns the response, or None after a documented refusal. A node that is named has to answer."""
    method = "POST" if body else "GET"
    if node:
        answer = client.insist(method, path, body, node)
    else:
        answer = client.send(method, path + "&wait_ms=3000", body, node=client.draw.choice(client.up_to_date()))
    if answer.status == 200:
        return answer
    problem = problem_of(answer)
    is_too_large = problem["code"] == "invalid_parameter" and is_for_memory(problem)
    assert not node and (is_refusal(problem) or answer.status == 504 or is_too_large), (path, answer.body)
    return None


def check_equal(what, found, expected):
    if found != expected:
        pairs = [pair for pair in zip(found, expected) if pair[0] != pair[1]]
        raise AssertionError(f"{what}: {len(found)} results, and {len(expected)} in the model; the first that differ: "
                             f"{str(pairs[:1])[:600]}")


def lists(client, collection, node=None):
    """Filters for each kind of index, sorts and searches, whether the collection has that index or not."""
    one, variant = any_document(client, collection), collection.shape.variant
    tag, sku, marker = min(variant(one).tags), variant(one).sku, marker_of(one)
    documents = sorted(collection.documents.items())
    deep = min(len(documents), EXAMINED_MAX) - 1000
    cases = [  # the query, its filter, its order, its offset
        (f"rank:gte={one.rank}", lambda d: d.rank >= one.rank, None, 0),
        (f"group:eq={group_of(one)}&sort=-rank", lambda d: group_of(d) == group_of(one), lambda d: -d.rank, 0),
        (f"tags:contains={tag}", lambda d: d.rank == tag or tag in variant(d).tags, None, 0),
        (f"tags:contains={one.rank}", lambda d: d.rank == one.rank or one.rank in variant(d).tags, None, 0),
        (f"lines.*.sku:eq={sku}", lambda d: sku - variant(d).sku in (0, 1), None, 0),
        (f"email:eqCaseless={email_of(one.serial).lower()}", lambda d: d.serial == one.serial, None, 0),
        (f"codes:contains=-{one.serial}", lambda d: d.serial == one.serial, None, 0),
        ("sort=name&collation=caseless", lambda d: True, lambda d: variant(d).name.lower(), 0),
        ("sort=count,-rank", lambda d: True, lambda d: (d.count, -d.rank), max(deep, 0)),
        (f"q={marker}", lambda d: marker_of(d) == marker, None, 0),
    ]
    if collection.search:
        cases.append((f"match={marker}&sort=rank", lambda d: marker_of(d) == marker, lambda d: d.rank, 0))
    for query, matches, order, offset in cases:
        if answer := read(client, f"{collection.path}?{query}&offset={offset}&limit=1000&fields=id", node=node):
            expected = [item for item in documents if matches(item[1])]
            if order:
                expected.sort(key=lambda item: order(item[1]))
            assert int(answer.header("x-total-count")) == len(expected), (query, answer, len(expected))
            page = [{"id": id_of(number)} for number, _ in expected[offset:offset + 1000]]
            found = answer.json()
            is_cut = found and answer.header("link") and len(page) * collection.shape.most_bytes > PAGE_BYTES_MAX
            check_equal(query, found, page[:len(found)] if is_cut else page)


def groups(client, collection, node=None):
    for field, value_of in (("group", group_of), ("rank", lambda document: document.rank)):
        if answer := read(client, f"{collection.path}?group={field}&sum=count", node=node):
            counts = collections.defaultdict(list)
            for document in collection.documents.values():
                counts[value_of(document)].append(document.count)
            check_equal(f"groups of {field}", answer.json(), [
                {"group": {field: value}, "count": len(each), "sum": {"count": sum(each)}}
                for value, each in sorted(counts.items())])


def many_reads(client, collection, node=None):
    result_mib = 3 if node else client.draw.choice([3, 6, 14])  # the most is over a small node's memory for requests
    numbers = sample(client, collection, min(OPERATIONS_MAX - 1, most_that_fit(collection, result_mib * MIB)))
    reads = [{"path": f"{collection.name}/{id_of(number)}"} for number in numbers]
    reads.append({"path": collection.name, "limit": 50_000, "sort": "-id", "fields": "id"})
    if answer := read(client, "/v1/reads?consistency=linearizable", compact({"reads": reads}), node):
        *results, page = answer.json()["results"]
        expected = [json.loads(collection.shape.body(number, collection.documents[number])) for number in numbers]
        check_equal("reads", [result["document"] for result in results], expected)
        assert page["count"] == len(collection.documents) and page["documents"], page["count"]
        last = sorted(collection.documents, reverse=True)[:len(page["documents"]) if page["next"] else None]
        check_equal("a long page", page["documents"], [{"id": id_of(number)} for number in last])


def explain(client, collection, node=None):
    """The advice tries an index that repeats the text for each element of the array."""
    rank = any_document(client, collection).rank
    if answer := read(client, f"{collection.path}?tags:contains={rank}&sort=text&explain=true", node=node):
        assert "advice" in answer.json(), answer


def long_pages(client, collection, node=None):
    """One node gets several at once, and may refuse all of them."""
    node = node or client.draw.choice(client.up_to_date())
    one = {"path": collection.name, "limit": 50_000, "fields": "id", "sort": "-rank"}
    expected = sorted(collection.documents, key=lambda number: (-collection.documents[number].rank, number))
    if collection.search:
        markers = sorted({marker_of(document) for document in collection.documents.values()})[:16]
        one = {"path": collection.name, "limit": 50_000, "fields": "id", "match": " ".join(markers), "words": "any"}
        expected = [number for number, document in collection.documents.items() if marker_of(document) in markers]
    body = compact({"reads": [one]})
    with ThreadPoolExecutor(PAGES_AT_ONCE) as pool:
        answers = list(pool.map(lambda _: client.send("POST", "/v1/reads?consistency=linearizable", body, node=node),
                                range(PAGES_AT_ONCE)))
    for answer in answers:
        if answer.status != 200:
            problem = problem_of(answer)
            assert is_refusal(problem) or answer.status == 504 or is_for_memory(problem), answer.body
            continue
        page = answer.json()["results"][0]
        found = [document["id"] for document in page["documents"]]
        assert found and page["count"] == len(expected), (page["count"], len(expected))
        if collection.search:
            assert len(set(found) & set(map(id_of, expected))) == len(found)
        else:
            check_equal("a long sorted page", found, [id_of(number) for number in expected[:len(found)]])


READS = [lists, groups, many_reads, explain, long_pages]
WRITES = [put_new, put_existing, patch_unindexed, patch_indexed, delete_many, check_and_patch, break_rules,
          patch_by_filter, delete_by_filter, import_existing, declare_index]


class SlowExport:
    """An export of one collection, or a backup of all. The node keeps its view of the documents until the end."""

    def __init__(self, node, exported, is_backup):
        self.is_backup = is_backup
        self.then = [(each, dict(each.documents)) for each in sorted(exported, key=lambda each: each.name)]
        self.socket = socket.create_connection((node.host, node.port), PATIENCE_S)
        path = "/v1/collections" if is_backup else exported[0].path
        self.socket.sendall(request_bytes("GET", f"{path}?wait_ms=3000", headers={"Accept": NDJSON}))
        self.response = http.client.HTTPResponse(self.socket)
        self.parts, self.end = [], None  # `end` says why the node ended it early
        try:
            self.response.begin()
            if self.response.status != 200:
                self.end = self.response.read()
                assert self.response.status in (503, 504), self.end
        except NETWORK_ERRORS as error:
            self.end = repr(error)

    def read(self, size=None):
        """A node closes a connection from which nothing is read for long."""
        if self.end is None:
            try:
                self.parts.append(self.response.read(size))
            except NETWORK_ERRORS as error:
                self.end = repr(error)

    def finish(self):
        """Compares it with the model of its beginning. Returns False if the node refused it or broke it off."""
        with self.socket, self.response:
            self.read()
        if self.end is not None:
            print("an export ended early:", self.end)
            return False
        lines = b"".join(self.parts).splitlines()
        if self.is_backup:
            assert json.loads(lines[-1]).get("end"), lines[-1][:300]
            lines = [line for line in lines if b'"document":' in line[:60]]
        found = iter(lines)
        for collection, documents in self.then:
            head, tail = (b'{"collection":"%s","document":' % collection.name.encode(), b"}")
            for number in sorted(documents):
                body, line = collection.shape.body(number, documents[number]), next(found, b"nothing")
                if line != (head + body + tail if self.is_backup else body):
                    raise AssertionError(f"an export has {line[:200]} in place of {collection.name}: {body[:200]}")
        assert not (extra := next(found, None)), f"an export also has {extra[:200]}"
        return True
