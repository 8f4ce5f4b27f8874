"""Each row of the tables in docs/reference/limits.md is tried on a running node, at the limit and one beyond it;
where that would take long, its number is held against the constant in the source, or `coracle help serve`."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from client import request_bytes
from process import BINARY

ROOT = Path(__file__).resolve().parents[3]
SOURCES = [path.read_text() for folder in ("src", "include") for path in sorted((ROOT / folder).rglob("*.[ch]"))]
LINK = re.compile(r"\[([^]]+)\]\([^)]+\)")
PAGE = LINK.sub(r"\1", (ROOT / "docs/reference/limits.md").read_text())
ITEMS = "/v1/collections/items"
ITEM = f"{ITEMS}/a"
UNITS = {"KiB": 1024, "MiB": 1024 * 1024, "GiB": 1024 ** 3}


def put(body, path=ITEM, **headers):
    return request_bytes("PUT", path, body, headers)


def document(size):
    start = '{"id":"a","x":"'
    return put(start + "x" * (size - len(start) - 2) + '"}')


def transaction(size, **fields):
    operations = [{"path": f"many/{number}", **fields} for number in range(size)]
    return request_bytes("POST", "/v1/transactions", json.dumps({"operations": operations}))


def reads(*wanted):
    return request_bytes("POST", "/v1/reads", json.dumps({"reads": wanted}))


def patch(size):
    operations = [{"op": "test", "path": "/id", "value": "a"}] * size
    return request_bytes("PATCH", ITEM, json.dumps(operations), {"Content-Type": "application/json-patch+json"})


def token(name, collections=1):
    rights = {"name": name, "may": "read", "collections": [f"c{number}" for number in range(collections)]}
    return request_bytes("POST", "/v1/tokens", json.dumps(rights))


def names(size):
    return ",".join(f"f{number}" for number in range(size))


def headers(size, number=1):
    """So many bytes, or so many of them."""
    line = "GET / HTTP/1.1\r\n" + "".join(f"X-{i}: \r\n" for i in range(number - 1))
    return (line + "Host: " + "x" * (size - len(line) - 10) + "\r\n\r\n").encode()


TRIED = {
    "Bytes of a document": document,
    "Levels of objects and arrays": lambda size: put('{"x":' + "[" * (size - 1) + "]" * (size - 1) + "}"),
    "Fields of an object": lambda size: put("{" + ",".join(f'"{n}":0' for n in range(size - 1)) + ',"id":"a"}'),
    "Characters of a collection's name": lambda size: put("{}", f"/v1/collections/{'c' * size}/a"),
    "Bytes of an id": lambda size: put("{}", f"{ITEMS}/{'i' * size}"),
    "Writes of a transaction": lambda size: transaction(size, method="put", body={}),
    "Checks of a transaction": lambda size: transaction(size, method="check", path="none/a", if_none_match="*"),
    "Reads of a request": lambda size: reads(*[{"path": "items/a"}] * size),
    "Joins and `$has` of one read": lambda size: reads(
        {"path": "items", "join": {f"j{n}": {"count": "items", "by": "parent"} for n in range(size)}}
    ),
    "Computed fields of one read": lambda size: reads({"path": "items", "compute": {f"c{n}": n for n in range(size)}}),
    "Fields of `expand`": lambda size: reads({"path": "items", "expand": [f"f{n}:items" for n in range(size)]}),
    "`*` in a field of `expand`": lambda size: reads({"path": "items", "expand": "a" + ".*" * size + ":items"}),
    "Operations of a JSON patch": patch,
    "Documents of a page": lambda size: request_bytes("GET", f"{ITEMS}?limit={size}"),
    "Filters, with the fields of `sort` and `search`": lambda size: request_bytes(
        "GET", f"{ITEMS}?sort=a" + "&a:ne=1" * (size - 1)
    ),
    "Fields of `sort`": lambda size: request_bytes("GET", f"{ITEMS}?sort={names(size)}"),
    "Fields of `search`": lambda size: request_bytes("GET", f"{ITEMS}?q=a&search={names(size)}"),
    "Fields of `group`": lambda size: request_bytes("GET", f"{ITEMS}?group={names(size)}"),
    "Fields of all totals together": lambda size: request_bytes(
        "GET", f"{ITEMS}?sum=f0&max={names(size - 1)}"
    ),
    "Milliseconds to wait for a leader": lambda size: request_bytes("GET", f"{ITEMS}?wait_ms={size}"),
    "Milliseconds of a long poll": lambda size: request_bytes("GET", f"/v1/changes?wait_ms={size}"),
    "Collections of a stream": lambda size: request_bytes(
        "GET", f"/v1/changes?collection={','.join(f'c{i}' for i in range(size))}"
    ),
    "Seconds until a document expires": lambda size: put("{}", f"{ITEM}?expires_in={size}"),
    "Characters of an `Idempotency-Key`": lambda size: put("{}", **{"Idempotency-Key": "k" * size}),
    "Characters of a token's name": lambda size: token("t" * size),
    "Collections of a token": lambda size: token("many", size),
    "Bytes of a request's first line": lambda size: request_bytes("GET", "/" + "x" * (size - len("GET / HTTP/1.1"))),
    "Bytes of a request's headers": headers,
    "Headers of a request": lambda size: headers(8192, size),
}
CONSTANTS = {
    "Bytes of a CSV file sent over HTTP": ("API_CSV_BYTES_MAX", 1),
    "Columns of a CSV file sent over HTTP": ("CSV_COLUMNS_MAX", 1),
    "Columns of a CSV export": ("CSV_COLUMNS_MAX", 1),
    "Sorted documents that `offset` and `limit` reach": ("SELECTION_SORTED_MAX", 1),
    "Claims at a time on one collection": ("CLAIM_PERMITS_MAX", 1),
    "Words of `q`": ("QUERY_WORDS_MAX", 1),
    "Words of `match`": ("MATCH_WORDS_MAX", 1),
    "Fields of a declared search": ("SEARCH_FIELDS_MAX", 1),
    "Groups of a result": ("GROUPS_MAX", 1),
    "Memory of groups without a `limit`, `having` or `count_distinct`": ("GROUPS_BYTES_MAX", 1),
    "Memory of other groups with their distinct values, or of a join's such values": ("GROUPS_LIMITED_BYTES_MAX", 1),
    "Edges of `buckets`": ("BUCKET_EDGES_MAX", 1),
    "Bytes of an edge, as JSON": ("BUCKET_EDGE_BYTES_MAX", 1),
    "Bytes of all edges": ("BUCKETS_BYTES_MAX", 1),
    "Elements, or combinations of them, by which one document is grouped or counted": ("GROUPS_OF_DOCUMENT_MAX", 1),
    "Bytes of a value in `group`, `min`, `max` or `count_distinct`": ("GROUP_VALUE_BYTES_MAX", 1),
    "Digits of a number in `sum`, `avg` or `compute`": ("DECIMAL_DIGITS_MAX", 1),
    "Start of a document in which an index finds a field": ("WALK_STEPS_MAX", 1 / 64),  # a step is 64 bytes
    "Values of a document in a unique index": ("UNIQUE_VALUES_MAX", 1),
    "Seconds to wait until an index is unique": ("CHECK_WAIT_MS", 1000),
    "Fields of an index": ("INDEX_FIELDS_MAX", 1),
    "Elements of an array in an index": ("INDEX_ELEMENTS_MAX", 1),
    "Bytes of a value that an index tells apart": ("VALUE_KEY_BYTES_MAX", 1, 2),  # a key adds two bytes to its value
    # A value may be a string or a number.
    "Combinations of values looked up in a compound index": ("KEY_RANGES_MAX", 2),
    "Bytes of a document in the index of words": ("WORD_DOCUMENT_BYTES_MAX", 1),
    "Indexes of a collection": ("STORE_INDEXES_OF_ONE_MAX", 1),
    "Indexes of a cluster": ("STORE_INDEXES_MAX", 1),
    "A delete or transaction with the actions of its references": ("COMMAND_CASCADE_MAX", 1),
    "Documents that the joins of one read return": ("RELATION_DOCUMENTS_MAX", 1),
    "Operands of the expressions of one read or patch": ("EXPRESSION_OPERANDS_MAX", 1),
    "Conditions in the filters of their `if`s": ("FILTER_CONDITIONS_MAX", 1),
    "`compute` operations of one patch": ("OUTERMOST_EXPRESSIONS_MAX", 1),
    "Fields that a read with joined or computed fields uses": ("EXPRESSION_FIELDS_MAX", 1),
    "References": ("REFERENCES_MAX", 1),
    "Collections with a search": ("SEARCHES_MAX", 1),
    "Bytes of a transaction's documents, after patches": ("CORACLE_RAFT_ENTRY_BYTES_MAX", 1),
    "Idempotency keys remembered": ("STORE_KEYS_KEPT", 1),
    "Interrupted bulk updates and imports that a retry can continue": ("UNFINISHED_CHANGES_MAX", 1),
    "Requests under way on a connection": ("PIPELINE_MAX", 1),
    "Seconds to send headers": ("HEAD_DEADLINE_MS", 1000),
    "Seconds to send a body, or 64 KiB of an import": ("BODY_DEADLINE_MS", 1000),
    "Seconds without reading a response": ("DRAIN_DEADLINE_MS", 1000),
    "Seconds without a request": ("IDLE_DEADLINE_MS", 1000),
    "Requests from one address that lack a needed token": ("REFUSED_MAX", 1),
    "Rejected lines that a restore lists": ("RESTORE_LISTED_MAX", 1),
    "Collections that a restore's dry run lists": ("COUNTED_COLLECTIONS_MAX", 1),
    "Documents that a restore tries again after a unique conflict": ("POSTPONED_BYTES_MAX", 1),
    "Children that wait for their parents in a restore": ("HELD_CHILDREN_BYTES_MAX", 1),
    "Ancestors that a restore compares for one stored parent": ("ANCESTORS_BYTES_MAX", 1),
    "Imports and restores": ("IMPORTS_MAX", 1),
    "Bytes of a schema": ("SCHEMA_BYTES_MAX", 1),
    "Subschemas that apply to one value": ("SCHEMA_BRANCHES_MAX", 1),
    "Combinations of subschemas that the paths of a strict schema lead to": ("TERMS_MAX", 1),
    "Timestamps of a table": ("SCHEMA_TIMESTAMPS_MAX", 1),
    "All defaults of a table, with the defaults within them": ("DEFAULTS_BYTES_MAX", 1),
    "Bytes of a `pattern`": ("SCHEMA_PATTERN_BYTES_MAX", 1),
    "Steps of a `pattern`: characters, classes and operators, with `{9}` written out": ("SCHEMA_PATTERN_STEPS_MAX", 1),
    "Significant digits of `multipleOf`": ("SCHEMA_DIVISOR_DIGITS_MAX", 1),
    "Characters of a number": ("SCHEMA_NUMBER_BYTES_MAX", 1),
    "Exports and backups": ("JOBS_OF_A_KIND_MAX", 1),
    "Filtered, sorted or grouped queries, and transactions that check them; short ones are not counted":
        ("JOBS_OF_A_KIND_MAX", 1),
    "Sorted documents of a bulk update or a CSV export": ("SELECTION_SORTED_MAX", 1),
    "Bulk updates other than claims, and declarations of schemas": ("JOBS_OF_A_KIND_MAX", 1),
    "Bytes of a read, without `filter` and `overlay`": ("READ_FIELDS_BYTES_MAX", 1),
    "Documents of an overlay": ("OVERLAY_DOCUMENTS_MAX", 1),
    "Documents that an overlay refers to through `expand`": ("OVERLAY_REFERENCES_MAX", 1),
    "`offset` of a query with an overlay": ("READ_LIMIT_MAX", 1),
    "Groups of a read with an overlay; with `avg` or `count_distinct`, its matches": ("CHECKS_EXAMINED_MAX", 1),
    "Values that a request expands": ("READING_LOOKUPS_MAX", 1),
    "Bytes of the results of reads, or of a page with `join` or `expand`": ("READING_BYTES_MAX", 1),
    "Documents that a transaction's checks examine": ("CHECKS_EXAMINED_MAX", 1),
    "Attempts of a transaction's checks": ("CHECK_ATTEMPTS_MAX", 1),
    "Levels of a filter as JSON": ("FILTER_DEPTH_MAX", 1),
    "Conditions of a filter as JSON": ("FILTER_CONDITIONS_MAX", 1),
    "Values of a filter as JSON": ("FILTER_LIST_VALUES_MAX", 1),
    "Bytes of a filter as JSON": ("FILTER_BYTES_MAX", 1),
    "Members": ("CORACLE_RAFT_MEMBERS_MAX", 1),
    "Names of tokens": ("GRANTS_MAX", 1),
    "Tokens with the same name": ("GRANT_TOKENS_MAX", 1),
    "Characters of a token that was made elsewhere": ("HTTP_TOKEN_BYTES_MIN", 1),
}
# Limits outside the first number of a row: the words before the number, and its constant.
IN_TEXT = {
    "32 together, in ": "RELATION_LEVELS_MAX",
    "a page also ends at ": "PAGE_BYTES_MAX",
    "returns its documents up to `limit=": "CHANGE_LISTED_MAX",
    "A cluster may have ": "SCHEMAS_MAX",
    "if its check takes ": "SCHEMA_WORK_MAX",
    "`path` of over ": "PROBLEM_PATH_BYTES_MAX",
}


def rows():
    """[(what, limit, beyond it)] of those that have one. A sentence gives the last for a table of two columns."""
    found, beyond = [], ""
    for line in PAGE.splitlines():
        if line.startswith("Beyond these"):
            beyond = line.rpartition(" gets ")[2]
        cells = [cell.strip() for cell in line.split("|")[1:-1]] + [beyond]
        if line.startswith("| ") and re.match(r"\d", cells[1]):
            found.append(cells[:3])
    return found


def number_of(text):
    digits, unit = re.match(r"([\d,]+) ?(\w*)", text).groups()
    return int(digits.replace(",", "")) * UNITS.get(unit, 1)


def constant(name):
    sources = [source for source in SOURCES if name in source]  # much faster than the pattern
    (value,) = {match[1] for source in sources if (match := re.search(rf"\b{name} = ([\d *-]+)", source))}
    return eval(value)  # arithmetic with numbers only


def help_of(option):
    text = subprocess.run([BINARY, "help", "serve"], capture_output=True, text=True, check=True).stdout
    return " ".join(re.search(rf"^  {option} .*\n((?:      .*\n)+)", text, re.M)[1].split())


@pytest.mark.parametrize("what, limit, beyond", rows(), ids=[row[0] for row in rows()])
def test_limit(shared_trio, what, limit, beyond):
    """Goal: what the page says of this limit."""
    known = False
    if option := re.search(r"`(--[\w-]+)`(?:, up to ([\d,]+))?", limit):
        text = help_of(option[1])
        numbers = {int(digits) for digits in re.findall(r"\d+", text)}
        known = "three quarters of the memory" in text if limit.startswith("3/4") else number_of(limit) in numbers
        assert known and (option[2] is None or number_of(option[2]) in numbers), text
    if what in CONSTANTS:
        name, unit, *added = CONSTANTS[what]
        known = constant(name) == number_of(limit) * unit + sum(added)
        assert known, (name, constant(name))
    if what in TRIED:
        status, code = re.match(r"(\d+) `(\w+)`", beyond).groups()
        node, known = shared_trio.wait_leader(), True
        for size, refused in ((number_of(limit), False), (number_of(limit) + 1, True)):
            with node.connect() as connection:
                connection.send(TRIED[what](size))
                answer = connection.answer()
            assert (answer.code == code) == refused, (size, answer)
            assert not refused or answer.status == int(status)
    assert known, "this row is held against nothing yet"


@pytest.mark.parametrize("before", IN_TEXT)
def test_limit_in_text(before):
    """Goal: the same of the limits that the page gives in sentences."""
    _, rest = " ".join(PAGE.split()).split(before)
    assert number_of(rest) == constant(IN_TEXT[before])


def test_no_row_is_missing():
    """Goal: the page still has every limit that is listed here."""
    assert TRIED.keys() | CONSTANTS.keys() <= {what for what, _, _ in rows()}
