"""Fills nodes under a memory limit with articles of about 1 KB, until they answer 507."""

import json
import random

from client import request_following, wait_until
from lines import NDJSON, collection_path, results_of

MIB = 1 << 20
ARTICLES = collection_path("articles")
INDEXES = ["author", "published", "status,published", "slug?unique=true"]
BATCH = 200
PATIENCE_S = 200

_random = random.Random(1)
_WORDS = ["".join(_random.choices("abcdefghiklmnoprstuw", k=_random.randint(3, 9))) for _ in range(5000)]
_TEXTS = [" ".join(_random.choices(_WORDS, k=115)) for _ in range(997)]


def cap(node, mebibytes):
    node.wrapper = ["prlimit", f"--data={mebibytes * MIB}:"]


def declare(node):
    """Declares four indexes, one of them unique, and a search."""
    for index in INDEXES:
        assert node.request("PUT", f"{ARTICLES}/indexes/{index}").status == 201
    assert node.request("PUT", f"{ARTICLES}/search/current", '{"fields":{"title":1}}').status == 201


def article(number):
    text = _TEXTS[number % len(_TEXTS)]
    return {
        "id": f"a{number}",
        "slug": f"article-{number}",
        "author": f"author-{number % 311}",
        "status": ("draft", "published", "hidden")[number % 3],
        "published": number * 7919 % 1_000_003,
        "title": f"n{number % 1000} {text[:50]}",
        "text": text,
    }


def count(node):
    answer = wait_until("it counts", lambda: (a := node.get(f"{ARTICLES}?limit=1")).status == 200 and a, PATIENCE_S)
    return int(answer.header("x-total-count"))


def findings(node):
    return {finding["code"] for finding in node.view()["health"]["findings"]}


def store_batch(node, first, make=article):
    """Returns the statuses of one import. A retry replaces the articles that are stored already."""
    lines = "".join(json.dumps(make(number)) + "\n" for number in range(first, first + BATCH))
    path = f"{ARTICLES}?existing=replace"
    answer = request_following(node, "POST", path, lines, {"Content-Type": NDJSON}, PATIENCE_S)
    return {line["status"] for line in results_of(answer.body)} if answer.status == 200 else {answer.status}


def fill(node, before_batch=lambda: None, make=article):
    """Adds articles until the first 507, and returns how many there are. It retries only what a client may."""
    stored = count(node)
    while True:
        before_batch()
        statuses = wait_until(
            "an import ends", lambda: not (s := store_batch(node, stored, make)) & {503, 504} and s, PATIENCE_S
        )
        if 507 in statuses:
            return count(node)
        assert statuses <= {200, 201}, statuses
        stored += BATCH


def check_documents(node, stored):
    assert count(node) == stored
    for number in (0, stored // 2, stored - 1):
        assert node.get(f"{ARTICLES}/a{number}").json() == article(number)


def index_states(node):
    """Returns the states of the indexes, and last that of the search."""
    search = node.get(f"{ARTICLES}/search/current").json()
    return [entry["state"] for entry in [*node.get("/v1/indexes").json(), search]]


def check_indexes(node, stored):
    """Waits until all indexes and the search are ready, and uses them."""
    check_documents(node, stored)
    wait_until(f"{node} has its indexes", lambda: set(index_states(node)) == {"ready"}, PATIENCE_S, 0.2)
    for query, every in (("author:eq=author-7", 311), ("match=n7", 1000)):
        found = node.get(f"{ARTICLES}?{query}&limit=1000&fields=id").json()
        assert {entry["id"] for entry in found} == {f"a{number}" for number in range(7, stored, every)}
    repeated = json.dumps(article(0) | {"id": "a1", "text": ""})
    put = (node, "PUT", f"{ARTICLES}/a1", repeated, None, PATIENCE_S)
    answer = wait_until("the leader decides", lambda: (a := request_following(*put)).status != 503 and a)
    assert answer.status == 409, answer
