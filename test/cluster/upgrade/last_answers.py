"""Goal: after an upgrade, a request keeps its result or is refused. Only the order of times may change in silence. The
form that a refusal shows works, and takes no more than the old request. Method: a node of each release gets the same
random documents, reads and bulk changes: by HTTP, and through the last release's command and clients.

    CORACLE_FILTERS=20000    requests by HTTP (600); the command and each client make a fifth as many"""

import json
import os
import random
import re
import subprocess
import sys
from collections import Counter
from pathlib import Path
from urllib.parse import quote, urlencode

import pytest
from filter_model import (PERIOD, Condition, Junction, all_conditions, as_json, as_parameter, as_query, draw_condition,
                          draw_documents, draw_filter, instant_of, matches, values_at)
from last_release import OLD_BINARY, of_old_nodes
from lines import NDJSON
from process import die_with_parent

FILTERS = int(os.environ.get("CORACLE_FILTERS", "600"))
SEED = os.environ.get("CORACLE_TORTURE_SEED") or "1"
COLLECTIONS = "/v1/collections/"
PATCHES = [{"taken": True}, {"n": None}, {"m": {"k": 1}}, [{"op": "increment", "path": "/n", "value": 1}]]
SORTS = ["at", "-at", "n", "-name", "paid,at", "m.at", "id"]
PARENT = {"parent": {"one": "items", "by": "n"}}
SHAPES = [
    {"sum": "n"}, {"group": "paid", "avg": "m.k"}, {"min": "n", "max": "name"}, {"fields": "id,name"},
    {"compute": {"x": {"plus": ["n", {"ifNull": ["m.k", 0]}]}}}, {"join": PARENT}, {"join": PARENT, "fields": "id"},
    {"join": PARENT, "fields": "id,parent"}, {"join": {"x": {"sum": "items", "by": "n", "of": "m.k"}}},
]  # fmt: skip
# By whether the last release and this build have accepted the request.
OUTCOMES = {
    (True, True): "accepted by both",
    (True, False): "refused only now",
    (False, True): "accepted only now",
    (False, False): "refused by both",
}


@pytest.fixture
def nodes(make_cluster):
    return [of_old_nodes(make_cluster(1, ["--storage=memory"])).start().wait_leader(),
            make_cluster(1, ["--storage=memory"]).start().wait_leader()]


def fill(node, documents):
    node.request("DELETE", f"{COLLECTIONS}items?id:exists=true&limit=all")
    lines = "\n".join(map(json.dumps, documents)).encode()
    assert node.request("POST", f"{COLLECTIONS}items", lines, {"Content-Type": NDJSON}).status == 200


def stored(node):
    return {str(document["id"]): document for document in node.get(f"{COLLECTIONS}items?limit=1000").json()}


def has_zoned_times(documents, sort):
    fields = [field.lstrip("-") for field in sort.split(",") if field not in ("", "id")]
    return any(isinstance(value, str) and instant_of(value) is not None
               for field in fields for document in documents for value in values_at(document, field.split(".")))


def takes_a_period(filter):
    return any(c.operator in ("lte", "gt") and PERIOD.fullmatch(str(c.values[0])) for c, _ in all_conditions(filter))


def compare(nodes, documents, call, seen, what, sort=""):
    """`call` takes a node, and returns its answer, or None for a refusal. Returns the ids that only this build, which
    has accepted the request alone, has changed; otherwise None."""
    before, answers, states = {str(document["id"]): document for document in documents}, [], []
    for node in nodes:
        fill(node, documents)
        answers.append(call(node))
        states.append(stored(node))
    old, new = answers
    seen[OUTCOMES[old is not None, new is not None]] += 1

    if new is None:
        assert states[1] == before, what
    elif old is None:
        return {id for id in before if states[1].get(id) != before[id]}
    elif (old, states[0]) != (new, states[1]):
        assert has_zoned_times(documents, sort) and states[0] == states[1], what
        assert sorted(map(json.dumps, old)) == sorted(map(json.dumps, new)), what
        seen["in the new order of times"] += 1
    return None


def request(method, query, body=None):
    def call(node):
        answer = node.request(method, f"{COLLECTIONS}items?{query}", body and json.dumps(body))
        assert answer.status in (200, 400, 409, 422), answer
        return answer.json() if answer.status == 200 else None

    return call


def test_http(nodes, measured):
    seen = Counter()
    for number in range(FILTERS):
        r = random.Random(f"{SEED} {number}")
        documents, filter = draw_documents(r, 40), draw_filter(r)
        query, kind = as_query(filter), r.choice(["sort", "shape", "delete", "delete", "patch", "claim"])
        what = f"seed {SEED}, request {number}, {kind}: {filter}"
        if kind == "sort":
            sort = r.choice(SORTS)
            compare(nodes, documents, request("GET", f"{query}&sort={sort}"), seen, what, sort)
        elif kind == "shape":
            shape = {name: json.dumps(each).strip('"') for name, each in r.choice(SHAPES).items()}
            compare(nodes, documents, request("GET", f"{query}&{urlencode(shape)}"), seen, f"{what}, {shape}")
        else:
            query += "&limit=1" if kind == "claim" else "&limit=all"
            call = request("DELETE", query) if kind == "delete" else request("PATCH", query, r.choice(PATCHES))
            if kind == "claim" and takes_a_period(filter):
                continue  # the last release passed over a time within it, and was refused once no other match was left
            changed = compare(nodes, documents, call, seen, what)
            if changed is not None:
                wanted = {str(document["id"]) for document in documents if matches(filter, document)}
                assert changed == wanted if kind == "delete" else changed <= wanted, what
    measured(f"requests beside the last release, seed {SEED}: {dict(sorted(seen.items()))}")
    assert all(seen[outcome] > 0 for outcome in OUTCOMES.values())


def test_the_last_command(nodes, measured):
    seen = Counter()
    for number in range(FILTERS // 5):
        r = random.Random(f"{SEED} command {number}")
        documents, where = draw_documents(r, 40), json.dumps(as_json(draw_filter(r)))
        words = r.choice([["list"], ["delete", "--yes"], ["patch", json.dumps({"taken": True}), "--yes"]])

        def call(node):
            done = subprocess.run([OLD_BINARY, words[0], "items", *words[1:], "--where", where, "--json",
                                   "--node", node.address], capture_output=True, text=True, env={"HOME": node.folder})
            return re.sub(r'"undo":"[^"]*"', "", done.stdout) if done.returncode == 0 else None

        compare(nodes, documents, call, seen, f"seed {SEED}: {words}, {where}")
    measured(f"the last release's command, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["accepted by both"] > 0


# Each program reads lines with a node's address, a call and a filter, and prints the result, or null for an error.
PROGRAMS = {
    "js": ("node", "client.mjs", "main.mjs", """
import { createInterface } from 'node:readline';
import { Coracle } from './client.mjs';
for await (const line of createInterface(process.stdin)) {
  const [address, call, filter] = JSON.parse(line), db = new Coracle([address]), items = db.collection('items');
  const calls = { list: () => items.list(filter).toArray(), delete: () => items.deleteAll(filter),
                  patch: () => items.patchAll(filter, { taken: true }),
                  count: () => items.count(filter, { join: { parent: { one: 'items', by: 'n' } } }) };
  console.log(JSON.stringify(await (async () => calls[call]())().catch(() => null)));
  await db.close();
}"""),
    "py": (sys.executable, "client.py", "main.py", """
import json, sys
from client import Coracle, CoracleError
for line in sys.stdin:
    address, call, filter = json.loads(line)
    with Coracle([address]) as db:
        items = db["items"]
        calls = dict(list=lambda: list(items.list(filter)), delete=lambda: items.delete_all(filter),
                     patch=lambda: items.patch_all(filter, {"taken": True}),
                     count=lambda: items.count(filter, join={"p": {"one": "items", "by": "n", "fields": "id"}}))
        try:
            print(json.dumps(calls[call](), default=float), flush=True)
        except (CoracleError, TypeError, ValueError):
            print("null", flush=True)"""),
}


@pytest.mark.parametrize("language", PROGRAMS)
def test_the_last_clients(nodes, measured, tmp_path: Path, language):
    interpreter, client, main, text = PROGRAMS[language]
    (tmp_path / client).write_bytes(nodes[0].get(f"/client.{language}").body)
    (tmp_path / main).write_text(text)
    seen, calls = Counter(), Counter()
    with subprocess.Popen([interpreter, main], cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          preexec_fn=die_with_parent) as program:
        for number in range(FILTERS // 5):
            r = random.Random(f"{SEED} {language} {number}")
            documents, filter = draw_documents(r, 40), as_json(draw_filter(r))
            name = r.choice(["list", "count", "delete", "patch"])

            def call(node):
                print(json.dumps([node.address, name, filter]), file=program.stdin, flush=True)
                return json.loads(program.stdout.readline())

            accepted = seen["accepted by both"]
            compare(nodes, documents, call, seen, f"seed {SEED}: {name}, {filter}")
            calls[name] += seen["accepted by both"] - accepted
    measured(f"the last release's client.{language}, seed {SEED}: {dict(sorted(seen.items()))}")
    assert len(calls) == 4 and all(calls.values())


# ---- The forms that refusals show


def forms_in(detail, condition, documents):
    """Returns the queries that a user makes of the refusal of one condition."""
    def after(words):
        found = re.search(re.escape(words) + r" ?(\{|\S+:\w+=)", detail)
        if not found:
            return None
        if found[1] == "{":
            return "filter=" + quote(json.dumps(json.JSONDecoder().raw_decode(detail, found.start(1))[0]))
        return quote(re.match(r"\S+?(?=\.?( |$))", detail[found.start(1):])[0], safe="=&:")

    if "is missing" in detail:
        spared = json.JSONDecoder().raw_decode(detail, detail.index("add {") + len("add "))[0]
        if condition.in_url:
            beside = f"filter={quote(json.dumps(spared))}&{as_parameter(condition)}"
        else:
            beside = "filter=" + quote(json.dumps({"$and": [spared, as_json(condition)]}))
        return [beside, after("replace the condition with")]

    # The user knows whether the field is an array, and whether it has the text.
    is_array = any(isinstance(document.get("m"), list) for document in documents)
    forms = [(is_array and after("is an array, write")) or after("write") or after("add with $or:")]
    if after("also add") and any(value == "null" for each in documents for value in values_at(each, ["name"])):
        forms[0] += "&" + after("also add") if condition.field == "name" else ""
    return forms + [after("double quotes, as in")] * ("For the text" in detail)


def test_each_form_works_and_takes_no_more(nodes, measured):
    old, new = nodes
    seen = Counter()
    for number in range(FILTERS):
        r = random.Random(f"{SEED} forms {number}")
        fields = ["n", "name", "paid", "tags.*", "m.u", "m.k", "m.*.u"]
        # The types are tidy, so that no other check objects, but any field may be null or missing.
        has_arrays = r.random() < 0.5

        def some(**values):
            return {name: r.choice([value, value, value, None]) for name, value in values.items() if r.random() < 0.8}

        def element():
            return some(u=r.choice(["oar", "sail"]), k=r.choice([1, 5]))

        documents = [{"id": id, "tags": r.sample(["oar", "sail", None], 2),
                      "m": [element() for _ in range(r.randrange(3))] if has_arrays else element(),
                      **some(n=r.choice([1, 5]), name=r.choice(["oar", "null"]), paid=r.random() < 0.5)}
                     for id in range(20)]
        condition = draw_condition(r, fields[:len(fields) - (not has_arrays)], r.random() < 0.5)
        if r.random() < 0.5:
            operator = r.choice(["eq", "ne", "in", "notIn"] + ["plain"] * (not condition.in_url))
            condition = Condition(condition.field, operator, [None], condition.in_url)
        query = as_query(Junction("$and", [condition]))
        for node in nodes:
            fill(node, documents)
        refusal = new.request("DELETE", f"{COLLECTIONS}items?{query}&limit=all&dry_run=true").json().get("detail", "")
        is_longer_list = len(condition.values) > 1 and None in condition.values  # its form is only a part
        if is_longer_list or not re.search("with null|is missing", refusal):
            continue

        old_ids = {each["id"] for each in old.get(f"{COLLECTIONS}items?{query}").json()}
        taken = set()
        for form in forms_in(refusal, condition, documents):
            answer = new.request("DELETE", f"{COLLECTIONS}items?{form}&limit=100&dry_run=true")
            if answer.status == 400 and re.search("another type|that value in another", answer.json()["detail"]):
                seen["with a value of the wrong type"] += 1
                break
            assert answer.status == 200, (refusal, form, answer)
            taken |= {each["id"] for each in answer.json()["documents"]}
        else:
            assert taken == old_ids, (condition, refusal)
            seen["null" if "with null" in refusal else "missing field"] += 1
    measured(f"forms of refusals, seed {SEED}: {dict(sorted(seen.items()))}")
    assert seen["null"] > FILTERS // 4 and seen["missing field"] > FILTERS // 30
