"""Draws the plan of test_fill.py from a seed: memory limits, collections, their declarations and their documents.

The model keeps four numbers for each document, and the document's bytes follow from them. A plan has only as many
indexed documents as a budget of processor time allows. Large documents without an index take the remaining memory."""

import functools
import itertools
import json
import math
import random
from collections import namedtuple

MIB = 1 << 20
LOAD_BUDGET_US = 1_300_000  # estimated processor time in which one node stores and indexes the planned documents
VARIANTS = 200  # different sets of arrays in a shape
GROUPS = 20
RANKS = range(10_000, 20_000)  # all of one width, like the counts, so that a patch does not enlarge a document
COUNTS = range(100, 1000)
# Each text begins with one of these words. No other word has their letters, and no stemmer changes them.
MARKERS = ["zq" + "".join(pair) for pair in itertools.product("bjkvx", repeat=2)]

LIGHT_INDEXES = ["rank", "group", "group,rank", "group,name,rank,email", "lines.*.sku", "name?collation=caseless",
                 "email?unique=caseless", "codes?unique=true"]
SCHEMA = {"required": ["rank"], "properties": {
    "rank": {"type": "integer"}, "email": {"pattern": "^U[0-9]+@"}, "tags": {"items": {"type": "integer"}}}}

# `variant` chooses the text and the arrays, and `serial` the unique values. No index has `count`.
Document = namedtuple("Document", "variant serial rank count")
Variant = namedtuple("Variant", "tags sku name fields")


def compact(value):
    return json.dumps(value, separators=(",", ":")).encode()


def id_of(number):
    return f"d{number:07}"


def email_of(serial):
    return f"U{serial:07}@x.org"


def group_of(document):
    return document.variant % GROUPS


def marker_of(document):
    return MARKERS[document.variant % 1009 % len(MARKERS)]


@functools.cache
def prose():
    """Two megabytes of invented words, which are as unevenly frequent as those of a language."""
    draw = random.Random(0)
    words = ["".join(draw.choices("etaoinshrdlucmfwyp", k=draw.randint(3, 9))) for _ in range(40_000)]
    weights = list(itertools.accumulate(1 / rank for rank in range(1, len(words) + 1)))
    return " ".join(draw.choices(words, cum_weights=weights, k=300_000)).encode()


class Shape:
    """A kind of document. `elements` has the possible lengths of the arrays `tags` and `links`. Each of the `owners`
    fields has a unique index together with the array `slots`."""

    def __init__(self, draw, name, elements=(1,), text_bytes=0, padding_bytes=0, owners=0, slots=0):
        self.name, self.text_bytes, self.owners, self.slots = name, text_bytes, owners, slots
        self.lengths = elements
        self.padding = b"x" * padding_bytes
        self.variants = [self._draw_variant(draw, draw.choice(elements)) for _ in range(VARIANTS)]
        self.elements = sum(len(variant.tags) + 1 for variant in self.variants) / VARIANTS
        sizes = [len(self.body(0, Document(v, 9_999_999, RANKS[0], COUNTS[0]))) for v in range(VARIANTS)]
        self.mean_bytes, self.most_bytes = sum(sizes) // VARIANTS, max(sizes)

    def _draw_variant(self, draw, length):
        tags, links = draw.sample(range(100_000), length), draw.sample(range(100_000), length)
        sku, name = draw.randrange(50), draw.choice("aBcDeF") + str(draw.randrange(100))
        fields = {"tags": tags, "links": links, "lines": [{"sku": sku}, {"sku": sku + 1}], "name": name}
        if self.slots:
            fields["slots"] = list(range(self.slots))
        return Variant(set(tags), sku, name, compact(fields)[len('{"tags":['):-1])

    def variant(self, document):
        return self.variants[document.variant % VARIANTS]

    def body(self, number, document):
        """The first element of `tags` is the rank, so that a small patch changes an array."""
        variant, serial, rank, count = document
        start = variant * 7919 % (len(prose()) - self.text_bytes)
        owners = b"".join(b'"o%d":%d,' % (i, serial) for i in range(self.owners)) if self.owners else b""
        return (b'{"id":"d%07d","count":%d,"rank":%d,"group":%d,"email":"U%07d@x.org","codes":[%d,-%d],%s'
                b'"tags":[%d,%s,"text":"%s %s","pad":"%s"}') % (
            number, count, rank, variant % GROUPS, serial, serial, serial, owners, rank,
            self.variants[variant % VARIANTS].fields, marker_of(document).encode(),
            prose()[start:start + self.text_bytes], self.padding)

    def __str__(self):
        return f"{self.name} documents of {self.mean_bytes} bytes, arrays of {self.lengths}, {self.slots} slots"


def draw_shape(draw, name):
    if name == "tiny":
        return Shape(draw, name)
    if name == "kilobyte":
        return Shape(draw, name, elements=(draw.choice([5, 25, 50]),), text_bytes=60, padding_bytes=450)
    if name == "prose":
        return Shape(draw, name, text_bytes=draw.choice([900, 900, 5000]))
    if name == "array":
        return Shape(draw, name, elements=draw.choice([(200,), (800,), (1, 1, 1, 1, 800), (30, 1000, 1100)]))
    if name == "slot":
        return Shape(draw, name, owners=draw.choice([4, 12, 16]), slots=draw.choice([32, 128, 128]))
    return Shape(draw, name, text_bytes=70_000, padding_bytes=970_000)


class Collection:
    """The declarations of a collection, and the model of its documents."""

    def __init__(self, name, shape, indexes=(), search=None, has_schema=False):
        self.name, self.shape, self.indexes = name, shape, list(indexes)
        self.search, self.has_schema = search, has_schema
        self.path = f"/v1/collections/{name}"
        self.planned = 1  # documents, when the nodes are about full
        self.documents = {}  # by number
        self.numbers = itertools.count()

    def estimate(self):
        """Returns the bytes of memory and the microseconds that a document takes. Both only size the plan."""
        shape = self.shape
        elements = shape.elements * sum(index in ("tags", "links") for index in self.indexes)
        entries = elements + 1.5 * len(self.indexes)
        unique_entries = shape.owners * shape.slots
        text = shape.text_bytes + 50
        searched, in_word_index = text * bool(self.search), min(text + 100, 65_535) * ("*" in self.indexes)
        memory = 1.1 * shape.mean_bytes + 60 + 12 * entries + 30 * unique_entries + 0.6 * searched + in_word_index
        indexing = len(self.indexes) + elements / 3 + unique_entries + searched / 35 + in_word_index / 10
        return memory, 12 + shape.mean_bytes / 500 + indexing

    def __str__(self):
        return (f"about {self.planned} {self.shape}; indexes {self.indexes}, search {self.search}, "
                f"schema {self.has_schema}")


def draw_declarations(draw, shape, light_indexes_max):
    indexes = [f"o{i},slots?unique=true" for i in range(shape.owners)]
    indexes += [array for array in ("tags", "links") if draw.random() < (0.8 if shape.elements > 5 else 0.2)]
    indexes += ["*"] * (draw.random() < 0.25)
    indexes += draw.sample(LIGHT_INDEXES, draw.randint(0, light_indexes_max))
    search = {"fields": {"text": 1, "name": 3}, "language": draw.choice(["none", "english"])}
    has_search = draw.random() < (0.9 if shape.name == "prose" else 0.3)
    return indexes[:16], search if has_search else None, draw.random() < 0.4


class Plan:
    def __init__(self, seed):
        draw = random.Random(seed)
        self.caps_mib = [draw.choice([100, 100, 128, 128, 256])] * 3
        if draw.random() < 0.3:
            self.caps_mib[draw.randrange(3)] = draw.choice([cap for cap in (100, 128, 256) if cap != self.caps_mib[0]])
        self.majority_mib = sorted(self.caps_mib)[1]
        self.options = draw.choice([[], ["--history", "off"]]) + draw.choice([[], ["--compact-bytes", str(4 * MIB)]])
        # The shares of the memory at which the steps begin. A node refuses documents from about 0.81 on.
        self.levels = [round(draw.uniform(0.3, 0.6), 2), round(draw.uniform(0.68, 0.78), 2), math.inf]
        if draw.random() < 0.3:
            shape, count = draw_shape(draw, draw.choice(["prose", "prose", "kilobyte"])), draw.choice([70, 150, 250])
            indexes, search, has_schema = draw_declarations(draw, shape, 1)
            self.collections = [Collection(f"c{i}", shape, indexes, search, has_schema) for i in range(count)]
        else:
            names = ["tiny", "kilobyte", "kilobyte", "prose", "prose", "array", "array", "slot", "slot", "large"]
            shapes = [draw_shape(draw, name) for name in draw.sample(names, draw.choice([1, 1, 2, 3]))]
            self.collections = [Collection(f"c{i}", s, *draw_declarations(draw, s, 5)) for i, s in enumerate(shapes)]
        self.ballast = Collection("ballast", Shape(draw, "ballast", padding_bytes=draw.choice([200_000, 1_040_000])))
        self.everything = [*self.collections, self.ballast]

        free_bytes = capacity_bytes = 0.65 * self.majority_mib * MIB
        for collection in self.collections:
            memory, work = collection.estimate()
            collection.planned = math.ceil(min(capacity_bytes / memory, LOAD_BUDGET_US / work) / len(self.collections))
            free_bytes -= collection.planned * memory
        self.ballast.planned = max(1, int(free_bytes / self.ballast.estimate()[0]))

    def __str__(self):
        lines = [f"limits of {self.caps_mib} MiB, options {self.options}, steps at {self.levels[:-1]} and at 507"]
        for text, equal in itertools.groupby(self.everything, str):
            first, *others = equal
            lines.append(f"{first.name}{f' and {len(others)} more' if others else ''}: {text}")
        return "\n".join(lines)
