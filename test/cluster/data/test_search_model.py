"""Every node finds the same documents, in the same order, as a model that follows docs/search.md.

Method: a collection of each language gets random writes, transactions, expiry, drops and new declarations. Meanwhile
nodes restart and install snapshots, so that their indexes have different histories. The model has a table of stems
instead of a stemmer, and reads every document for each search. CORACLE_SEARCH_SEEDS=N runs more seeds."""

import json
import math
import os
import random
import re
from collections import Counter, namedtuple
from urllib.parse import urlencode

import pytest
from client import wait_until
from lost_members import numbered
from process import run

SEEDS = range(int(os.environ.get("CORACLE_SEARCH_SEEDS", "1")))
COUNTS = ["true", "false"]  # without a count, a node skips the matches of other pages
NDJSON = "application/x-ndjson"
IDS = [f"d{number}" for number in range(150)]
FORMS = {  # of each stem
    "english": {"boat": "boat Boats boating", "run": "run running RUNS", "runner": "runner", "the": "the",
                "databas": "database databases", "data": "data", "rust": "rust", "trust": "trust trusted"},
    "german": {"haus": "Haus Häuser Häusern", "strass": "Straße STRASSE Straßen", "klein": "kleine kleinen",
               "kleid": "Kleid Kleider", "und": "und", "buch": "Buch Bücher"},
    "russian": {"книг": "книга Книги книгой", "нов": "новый новая новые", "дом": "дом дома домами", "и": "и",
                "дорог": "дорога дороги", "кот": "кот коты"},
    "japanese": {word: word for word in ("東京", "京都", "東京都", "大学", "の", "データ", "ベース", "猫")},
}  # fmt: skip
STEMS = {form: stem for stems in FORMS.values() for stem, forms in stems.items() for form in forms.split()}
NO_ACCENTS = str.maketrans("äüй", "auи")
Wanted = namedtuple("Wanted", "typed stem terms is_needed")  # `typed` and `terms` are patterns of terms


def fold(word):
    return word.casefold().translate(NO_ACCENTS)


def wanted_of(terms):
    if terms[0].endswith("+"):
        return Wanted(re.escape(terms[0]), "", terms[0][:-1] + ".*", False)
    stem = terms[-1].rstrip("~")
    return Wanted(terms[0], stem, f"({terms[0]}|{stem})[~+]?", True)


class Collection:
    """The model of one collection. Each change is also sent to the leader."""

    def __init__(self, name, dice):
        self.name, self.dice, self.path = name, dice, f"/v1/collections/{name}"
        self.forms = " ".join(FORMS[name].values()).split()
        self.has_spaces = name != "japanese"
        self.documents = {}

    # ---- Changes

    def random_text(self, words_max):
        separators = [" ", ", ", "-", "\n"] if self.has_spaces else ["", "", "", "。"]
        words = self.dice.choices(self.forms, k=self.dice.randint(0, words_max))
        return "".join(word + self.dice.choice(separators) for word in words)

    def random_document(self):
        notes = [{"text": self.random_text(5), "by": self.random_text(1)} for _ in range(self.dice.randrange(3))]
        return {"title": self.random_text(3), "notes": notes, "shelf": self.dice.randrange(3)}

    def send(self, leader, method, path, body=None):
        text = body and json.dumps(body, ensure_ascii=self.dice.random() < 0.5).encode()
        answer = leader.request(method, path, text)
        assert answer.status < 300, answer

    def declare(self, leader, stems):
        self.weights = [self.dice.randint(1, 5), self.dice.randint(1, 5)]
        self.language = self.name if stems and self.has_spaces else "none"
        fields = dict(zip(["title", "notes.*.text"], self.weights))
        self.send(leader, "PUT", f"{self.path}/search/current", {"fields": fields, "language": self.language})

    def random_operation(self, id):
        method = self.dice.choice(["put", "patch", "patch", "delete"]) if id in self.documents else "put"
        operation = {"method": method, "path": f"{self.name}/{id}"}
        if method == "delete":
            del self.documents[id]
            return operation
        body = self.random_document()
        if method == "patch":
            body = dict([self.dice.choice(list(body.items()))])
        self.documents[id] = self.documents.get(id, {}) | body
        return operation | {"body": body}

    def write(self, leader):
        for size in self.dice.sample([1, 10, 140], 3):
            operations = [self.random_operation(id) for id in self.dice.sample(IDS, size)]
            self.send(leader, "POST", "/v1/transactions", {"operations": operations})
            assert leader.get(f"{self.path}?match=a&wait_ms=30000").status == 200  # a search ends a segment

    def expire(self, leader):
        for id in self.dice.sample(sorted(self.documents), 3):
            self.send(leader, "PATCH", f"{self.path}/{id}?expires_in=1", {"shelf": 0})
            del self.documents[id]

    def drop(self, leader):
        self.send(leader, "DELETE", self.path + "?drop=true")
        self.documents.clear()

    # ---- Searches

    def words_of(self, text):
        """Returns the terms of each word and compound. The first is its form; a stem ends with ~, a compound with +."""
        if not self.has_spaces:
            return [[word[at:at + 2]] for word in re.findall(r"\w+", text) for at in range(len(word))]
        stems = STEMS if self.language != "none" else {}
        words = []
        for parts in (compound.split("-") for compound in re.findall(r"\w+(?:-\w+)*", text)):
            for part in parts:
                stem = fold(stems.get(part, part))
                words.append([fold(part)] if stem == fold(part) else [fold(part), f"{stem}~"])
            if len(parts) > 1:
                words.append([fold("".join(parts)) + "+"])
        return words

    def random_search(self, kind):
        """Returns the parameters, the words and compounds, and the length of the text."""
        forms = self.dice.sample([form for form in self.forms if len(form) > 1], 2)
        if kind == "phrase" and not self.has_spaces:
            forms = ["".join(forms)]
        text = self.dice.choice(" -").join(forms)
        words = [wanted_of(terms) for terms in self.words_of(text) if len(terms[0]) > 1]
        if kind == "typing":
            text += " " + self.dice.choice(self.forms)[0]
            letter = text[-1].lower()
            words.append(Wanted(letter if self.has_spaces else f"{letter}.?", letter, f"{letter}.*", True))
        parameters = {"match": f'"{text}"'} if kind == "phrase" else {"match": text, "words": kind}
        return parameters, words, len(self.words_of(text))

    def split_documents(self):
        """Returns the words of each string of each field of each document."""
        return {
            id: [[self.words_of(document["title"])], [self.words_of(note["text"]) for note in document["notes"]]]
            for id, document in self.documents.items()
        }


def weigh_terms(documents, weights):
    """Returns the manual's f for each term of each document."""
    frequencies = {id: Counter() for id in documents}
    for field, weight in enumerate(weights):
        texts = {id: words for id, fields in documents.items() if (words := sum(fields[field], []))}
        average = sum(map(len, texts.values())) / len(texts)
        for id, words in texts.items():
            for term in (term for terms in words for term in terms):
                frequencies[id][term] += weight / (0.25 + 0.75 * len(words) / average)
    return frequencies


def has_phrase(fields, words):
    strings = [[terms for terms in string if not terms[0].endswith("+")] for strings in fields for string in strings]
    return any(
        all(any(re.fullmatch(word.terms, term) for term in terms) for word, terms in zip(words, string[at:]))
        for string in strings for at in range(len(string) - len(words) + 1)
    )  # fmt: skip


def is_whole_field(fields, words, length):
    forms = [terms[0] for strings in fields if sum(map(len, strings)) == length for terms in sum(strings, [])]
    return all(any(re.fullmatch(word.typed, form) for form in forms) for word in words)


def score_matches(documents, frequencies, kind, words, length):
    def highest(id, pattern):
        return max([0] + [f for term, f in frequencies[id].items() if re.fullmatch(pattern, term)])

    share = 0.15 if kind == "any" else 0.5
    scores, met = Counter(), Counter()
    for word in words:
        found = {id: f for id in documents if (f := highest(id, word.terms))}
        idf = math.log(1 + (len(documents) - len(found) + 0.5) / (len(found) + 0.5))
        for id, f in found.items():
            f, t = max(f, frequencies[id][word.stem] + frequencies[id][f"{word.stem}~"]), highest(id, word.typed)
            scores[id] += idf * ((1 - share) * f / (f + 1.2) + share * t / (t + 1.2))
            met[id] += word.is_needed
    needed = [word for word in words if word.is_needed]
    matches = [id for id in met if met[id] >= (1 if kind == "any" else len(needed))]
    return {
        id: scores[id] * (1.5 if is_whole_field(documents[id], words, length) else 1)
        for id in matches if kind != "phrase" or has_phrase(documents[id], needed)
    }  # fmt: skip


def read_pages(nodes, url):
    """Asks the next node for each page. Returns pairs of id and score."""
    answer = nodes[0].get(url)
    assert answer.status == 200, answer
    page = [(item["document"]["id"], item["score"]) for item in answer.json()]
    link = answer.header("link")
    return page + (read_pages(nodes[1:] + nodes[:1], link[1:link.index(">")]) if link else [])


def check_searches(nodes, collection, other_clusters=()):
    """Nodes of other clusters have other secrets, so they get no cursors."""
    count = str(len(collection.documents))
    for node in (*nodes, *other_clusters):
        wait_until("all have expired", lambda: node.get(f"{collection.path}?limit=1").header("x-total-count") == count)
    documents = collection.split_documents()
    frequencies = weigh_terms(documents, collection.weights)
    for kind in ("all", "any", "typing", "phrase"):
        parameters, words, length = collection.random_search(kind)
        expected = score_matches(documents, frequencies, kind, words, length)
        assert expected or kind != "any"
        if collection.dice.random() < 0.3:
            parameters["shelf:eq"] = 1
            expected = {id: score for id, score in expected.items() if collection.documents[id]["shelf"] == 1}
        url = f"{collection.path}?{urlencode(parameters)}&with=score&fields=id&wait_ms=30000"
        found = read_pages(nodes, f"{url}&limit={len(expected) // 3 + 1}&count={collection.dice.choice(COUNTS)}")
        assert dict(found) == pytest.approx(expected, rel=1e-5), parameters
        assert found == sorted(dict(found).items(), key=lambda match: (-match[1], match[0])), parameters
        for node in (*nodes, *other_clusters):
            assert read_pages([node], f"{url}&limit=1000") == found, (node, parameters)


def make_collections(leader, dice):
    collections = [Collection(name, dice) for name in FORMS]
    for collection in collections:
        collection.declare(leader, stems=True)
        collection.send(leader, "PUT", f"{collection.path}/indexes/shelf")
        collection.write(leader)
    return collections


def compact_log(leader):
    """Writes until a snapshot has replaced all earlier entries."""
    revision = leader.view()["commit"]

    def write_and_look():
        assert leader.put("filler", json.dumps({"text": "x" * 100_000})).status < 300
        snapshots = [int(path.name, 16) for path in numbered(leader, "snapshot")]
        return min(snapshots) > revision

    wait_until("the log is compacted", write_and_look)


@pytest.mark.parametrize("seed", SEEDS)
def test_all_nodes_agree_with_the_model(make_cluster, seed):
    dice = random.Random(seed)
    cluster = make_cluster(3, ["--compact-bytes", "20000"]).start()
    leader, (restarted, late) = cluster.wait_formed()
    collections = make_collections(leader, dice)

    def write_and_check():
        for collection in collections:
            collection.write(leader)
            check_searches(cluster.running, collection)

    for collection in collections:
        collection.expire(leader)
    restarted.kill()
    restarted.start().wait_ready()
    write_and_check()

    late.kill()
    dropped, redeclared = dice.sample(collections, 2)
    dropped.drop(leader)
    redeclared.declare(leader, stems=False)
    write_and_check()

    compact_log(leader)
    late.start().wait_ready().wait_logged("installed the leader's snapshot")
    write_and_check()


def test_a_restore_and_a_recovery_bring_back_the_same_matches(make_cluster):
    node, other = (make_cluster(1).start().wait_leader() for _ in range(2))
    collections = make_collections(node, random.Random(0))
    backup = node.get("/v1/collections", headers={"Accept": NDJSON}).body
    assert other.request("POST", "/v1/collections", backup, {"Content-Type": NDJSON}).status == 200

    revision = node.view()["commit"]
    for path in (f"{collections[0].path}?drop=true", f"{collections[1].path}/search/current"):
        assert node.request("DELETE", path).status == 204
    assert node.stop() == 0
    run(node.folder, "recover", node.data_dir, "--until", str(revision), "--yes", status=0)
    node.start().wait_ready()
    for collection in collections:
        check_searches([node], collection, other_clusters=[other])
