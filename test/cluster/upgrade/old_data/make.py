"""Makes what test_old_data.py reads: data directories as a release leaves them, and what was in them.

    export CORACLE_BIN=$(test/cluster/upgrade/old_binary.sh BUILD VERSION)
    python3 -B test/cluster/upgrade/old_data/make.py NAME...

Writes to this folder, of a node that was alone:

    log        of 0.1.0-build1: the data is in the log only
    snapshot   of 0.1.0-build1: the log goes on behind a snapshot, whose image is of version 2
    indexes    of 0.1.0-build2: likewise, with an index: the image is of version 3
    expiring   of 0.1.0-build2: likewise, with documents that expire in ten years: the image is of version 4
    tokens     of the first version with tokens: likewise, with two names: the image is of version 5
    history    of 0.2.0: likewise, with a unique index, claims with keys, and a history that alone has the first
               writes. history.backup is a backup of it
    search     of 0.4.0: likewise, with all that use_every_feature() writes, once in the history and the snapshot,
               and once in the log. search.backup is a backup of it
    undos      of 0.5.0: like search, and its log ends with undos, whose change ids have a mark
    strict     of 0.6.0: like search, with one strict schema in the snapshot, and one in the log
    tables     of 0.7.0: like search, with one filled table in the snapshot, and one in the log. Both have the mark
               of a term
    relations  of 0.8.0: like search, with extended tables, serial ids and references, once in the snapshot and once
               in the log. The image and the backup are of version 10
    repaired   of 0.9.0: all of undos, strict, tables and relations, and what use_bulk_commands() writes, once in the
               history and once in the log. The running node has rewritten its damaged snapshot and meta files
    upserts    of 0.10.0: all of undos, strict, tables and relations, and what use_protocol_16() writes, once in the
               history and once in the log. The image is of version 11
    kinds      of 0.11.0: like snapshot, with each kind of unique index, once in the snapshot and once in the log.
               The backup is of version 11
    sums       of 0.11.0: all of undos, strict, tables and relations, and what use_protocol_17() writes, once in the
               history and once in the log. The image is of version 12, and the backup of version 11

and of three nodes with certificates, each in a folder of its name:

    closed     of 0.1.0-build3: all from log to tokens, and requests without a token may do nothing

and of a voter and its standby:

    standby    of 0.3.0: one schema is in the snapshot, and one in the log. standby.backup is a backup of it

From history on, each has a backup. NAME.backup, as an argument, makes only the backup of a stored directory:

    log.backup, indexes.backup, expiring.backup    by 0.1.0-build2, in the formats 1, 2 and 3
    tokens.backup                                  by 0.1.0-build3, in format 4, with the tokens

0.1.0-build1 makes no backups. killed.py makes the folder `killed`, with clusters that were not shut down.
progress.py makes progress.tar.xz, whose image is of version 12. formats.py makes `notes` and `formats`.

A node of 0.1.0-build2 that wrote snapshots under load left members_lost.tar.xz: see test_damaged_member_list.py.

NAME.tar.xz is the directory; NAME.json has each document with its bytes and ETag, and each write with an idempotency
key and how that version answers it when it is sent again. From search on, it also has the matches of
searches, and the revisions of the changes that the tests undo."""

import json
import re
import sys
import tarfile
import tempfile
from pathlib import Path
from urllib.parse import quote

HERE = Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parents[2] / name) for name in ("harness", "cluster")]

from certificates import Authority  # noqa: E402
from client import JSON, LOOPBACK, Answer, document_path, wait_until  # noqa: E402
from cluster import Cluster  # noqa: E402
from documents import documents, wait_same  # noqa: E402
from node import Node  # noqa: E402
from process import BINARY, run  # noqa: E402
from related import Database, command  # noqa: E402
from releases import protocol_of  # noqa: E402
from storage.test_scrub import SCRUBS, flip, newest, wait_repaired, zero  # noqa: E402

SMALL_LOG = ["--compact-bytes", "16384"]
OPTIONS: dict[str, list[str]] = {"log": [], "snapshot": SMALL_LOG, "indexes": SMALL_LOG, "expiring": SMALL_LOG}
OPTIONS["tokens"] = OPTIONS["closed"] = OPTIONS["history"] = OPTIONS["standby"] = OPTIONS["kinds"] = SMALL_LOG
WITH_EVERY_FEATURE = ("search", "undos", "strict", "tables", "relations", "repaired", "upserts", "sums")
WITH_ALL_SCHEMAS = ("repaired", "upserts", "sums")
OPTIONS |= dict.fromkeys(WITH_EVERY_FEATURE, SMALL_LOG)
TOKEN = "made-elsewhere-for-a-test-of-old-data"
MANAGER = "made-elsewhere-to-manage-the-old-data"
TEN_YEARS_S = 315_360_000
FILLER = "x" * 400  # of documents that make the log long enough for a snapshot
NDJSON = {"Content-Type": "application/x-ndjson"}
PATCH = {"Content-Type": "application/json-patch+json"}
SCHEMA = '{"required": ["price"], "properties": {"price": {"minimum": 0.10}}}'
STRICT_SCHEMA = {
    "properties": {
        "due": {"type": ["string", "null"], "format": "date-time"},
        "state": {"enum": ["open", "paid"], "default": "open"},
        "lines": {"type": "array", "items": {"$ref": "#/$defs/line"}},
    },
    "$defs": {"line": {"type": "object", "properties": {"day": {"type": "string", "format": "date"}}}},
}
BILLS = {
    "early": {"due": "2026-03-01T08:00:00.000Z", "state": "paid", "lines": [{"day": "2026-02-28"}]},
    "late": {"due": "2026-03-01T11:00:00.000Z", "lines": []},
    "never": {"due": None},
}
TABLE_SCHEMA = {
    "properties": {
        "id": {"type": "integer", "x-serial": True},
        "state": {"enum": ["open", "done"], "default": "open", "x-renamed-from": "status"},
        "status": {"type": "string"},
        "due": {"type": ["string", "null"], "format": "date-time"},
        "created": {"type": ["string", "null"], "format": "date-time", "x-timestamp": "created"},
        "updated": {"type": ["string", "null"], "format": "date-time", "x-timestamp": "updated"},
    },
    "required": ["due", "created", "updated"],
    "x-removed": ["status"],
}  # 0.7.0 ignores every keyword with x- except x-timestamp, so the others must never act in its tables
AS_NOTES = "&extended=false"  # later releases then give those keywords the meaning that 0.7.0 gives them
SERIAL = {"type": "integer", "x-serial": True}
SHIP_SCHEMA = {
    "properties": {
        "id": SERIAL,
        "name": {"type": "string", "x-renamed-from": "title"},
        "since": {"type": ["string", "null"], "format": "date-time", "x-timestamp": "default"},
    },
    "required": ["since"],
    "x-removed": ["fax"],
}
ON_DELETE = {"escort": "null", "ship": "cascade", "tug": "refuse"}  # by the field of a voyage
VOYAGE_SCHEMA = {"properties": {"id": SERIAL} | {field: {"type": ["integer", "null"]} for field in ON_DELETE}}
CREW_SCHEMA = {"properties": {"id": SERIAL, "mail": {"type": "string"}, "rank": {"type": "string"}}}
CREW = [{"id": 1, "mail": "ada@example.org", "rank": "mate"}, {"id": 2, "mail": "jo@example.org", "rank": "cook"}]
CREW_MISTAKES = ("dropped", "unchecked", "merged", "upserted")  # in the order of their undo numbers
POSITIONS = 2000  # more documents than an ordinary batch deletes
IDS: list[str | int] = [17, -4, 12345678901234567890, "0017", "a b/c%2F?#&+", "ä€😀", "..a", "x" * 512, '"\\']
SEARCH = '{"fields": {"title": 3, "body": 1, "comments.*.text": 1}, "language": "english"}'
# Text as people paste it: markup, stray spaces, ligatures, combining accents, several scripts, and fields of any type.
ARTICLES = [
    r'{"id":"1","title":"  Re: RE: Fwd: leaking boat!!1 ","body":"Hi,\r\n\r\n> it LEAKS at the  stern\r\nthx -- Jo"}',
    r'{"id":"2","title":"Rowing boats &amp; oars (2nd ed.)","body":"<p>Small&nbsp;boats, <b>light</b>weight</p>"}',
    r'{"id":"3","title":"Cafe\u0301 \u201cZur F\u00e4hre\u201d","body":"Stra\u00dfe 7\u00a0b, \ufb01sh \ud83d\udc1f"}',
    '{"id":"4","title":"CAFÉ closed","body":"see https://example.org/a_b?x=1#leak, or e-mail jo@example.org"}',
    '{"id":"5","title":"東京都の小舟","body":"Лодка 3,5m — €1.299,– o.n.o.","comments":[{"text":"a small boat?"},{}]}',
    r'{"id":"6","title":null,"body":["it\u2019s rowed\tdaily",17,{"ps":"boat\u00adyard, C++ \u0000 v2.0"}]}',
    '{ "id": "7", "title": "", "Body": "boat", "comments": "no array", "price": 1.50 }',
    '{"id":"8","title":"boat boat BOAT b0at","body":"' + "=" * 40 + " " + "ha" * 70 + '"}',
]
QUERIES = [
    *("match=" + quote(text) for text in (
        "boat", '"small boats"', "LEAKED", "café", "fähre", "fish", "strasse", "京都", "лодка", "e-mail", "C++", "nbsp",
        "ha" * 70, "?!", "spam",
    )),
    "match=oar+stern+daily&words=any", "match=ro&words=typing", "sort=title&collation=caseless",
]  # fmt: skip
UNIQUE_KINDS = [(unique, arrays) for unique in ("true", "ascii", "unicode") for arrays in ("skip", "refuse")]
OWNER = "abcdefab-1111-4222-8333-abcdefabcdef"
TAKEN = "2026-03-01T09:00:00.123456Z"
TIME = {"type": "string", "format": "date-time"}
PHOTOS = {"properties": {"owner": {"type": "string", "format": "uuid"}, "taken": TIME | {"x-digits": 6}}}
BINS = 130  # more operations than a small transaction has
Write = tuple[str, str, str, dict[str, str]]  # method, path, body, headers


def item(name: str | int) -> str:
    return document_path("items", str(name))


def keyed_writes(part: str) -> list[Write]:
    """One for each outcome that is remembered. They go together: each finds what those before it left."""
    once = document_path(f"once-{part}", "a")
    missing = document_path(f"once-{part}", "missing")
    operations = [
        {"method": "put", "path": f"accounts/{part}", "body": {"balance": 1}},
        {"method": "post", "path": "accounts", "body": {"id": f"{part}-2", "balance": 2}},
    ]
    refused = [*operations[:1], {"method": "delete", "path": f"accounts/{part}-missing"}]
    transactions = "/v1/transactions"
    return [
        ("PUT", once, '{"n": 1}', {}),
        ("PUT", once, '{"n": 2}', {}),
        ("PATCH", once, '{"n": 3.0}', {}),
        ("PATCH", once, '[{"op": "test", "path": "/n", "value": 3}]', PATCH),
        ("POST", f"/v1/collections/once-{part}", '{"id": "a"}', {}),
        ("POST", f"/v1/collections/once-{part}", '{"made": true}', {}),
        ("PUT", once, '{"n": 4}', {"If-Match": '"1"'}),
        ("DELETE", missing, "", {}),
        ("DELETE", once, "", {}),
        ("POST", transactions, json.dumps({"operations": operations}), {}),
        ("POST", transactions, json.dumps({"operations": refused}), {}),
        ("DELETE", f"/v1/collections/once-{part}-dropped", "", {}),
    ]


def send(node: Node, write: Write, key: str | None = None) -> Answer:
    """Sends a drop in the form that the cluster takes, so a retry may have another form than its first attempt."""
    method, path, body, headers = write
    is_drop = method == "DELETE" and re.fullmatch(r"/v1/collections/[^/?]+", path)
    if is_drop and node.view().get("protocol_version", 0) >= 18:
        path += "?drop=true"
    headers = {**(JSON if body else {}), **headers, **({"Idempotency-Key": key} if key else {})}
    return node.request(method, path, body.encode() or None, headers)


def fill(node: Node, part: str) -> list[dict[str, object]]:
    """Writes of every kind; those with a key, each with the answer to its second time."""
    for name in IDS:
        body = json.dumps({"part": part, "id": name}, ensure_ascii=False).encode()
        answer = node.request("POST", "/v1/collections/items", body)
        assert answer.status in (201, 409), answer
    lines = "".join(f'{{"id":"{part}-{i}", "filler": "{FILLER}"}}\n' for i in range(20))
    assert node.request("POST", "/v1/collections/imported", lines, NDJSON).body.count(b'"status":201') == 20
    for name in ("a", "b"):
        node.put(name, '{ "kept":\t1e400, "changed": 1 }', f"dropped-{part}")
        node.put(f"{part}-{name}", '{ "kept":\t1e400, "changed": 1 }')
    assert node.request("PATCH", item(f"{part}-a"), '{"changed": null, "new": {"deep": [0.10]}}').status == 200
    assert node.request("DELETE", item(f"{part}-b")).status == 204
    assert send(node, ("DELETE", f"/v1/collections/dropped-{part}", "", {})).status == 204

    return send_twice(node, keyed_writes(part), part)


def claim(node: Node, part: str) -> list[dict[str, object]]:
    """Claims jobs with keys. The store notes 16 bytes of each claimed id, and the long ids share those."""
    for name in (part, f"a-job-with-a-long-id-{part}-1", f"a-job-with-a-long-id-{part}-2"):
        assert node.put(name, '{"state": "ready"}', "jobs").status == 201
    write: Write = ("PATCH", "/v1/collections/jobs?state:eq=ready&limit=1", '{"state": "running"}', {})
    return send_twice(node, [write] * 3, f"claim-{part}")


def move_log_to_history(node: Node) -> None:
    def attempt() -> bool:
        assert node.put("filler", json.dumps({"filler": FILLER * 2000})).status in (200, 201)
        return any((node.data_dir / "history").glob("*.log"))

    wait_until("a segment has moved", attempt)


def send_twice(node: Node, writes: list[Write], part: str) -> list[dict[str, object]]:
    keys = [f"{part}-{number}" for number in range(len(writes))]
    first = [send(node, write, key).status for write, key in zip(writes, keys)]
    again = [send(node, write, key) for write, key in zip(writes, keys)]
    assert [a.status for a in again] == first and all(a.header("idempotency-replayed") for a in again), again
    return [
        {"key": key, "write": write, "status": a.status, "code": a.code, "etag": a.header("etag"),
         "location": a.header("location")}
        for write, key, a in zip(writes, keys, again)
    ]  # fmt: skip


def write_until_snapshot(leader: Node, node: Node, index: int) -> None:
    """Writes until the node has a snapshot beyond that index. The limit is a number of writes, since a slow machine
    needs as many as a fast one."""
    for _ in range(3000):
        leader.put("filler", json.dumps({"filler": FILLER}))
        found = json.loads(run(node.folder, "inspect", "--json", node.data_dir).stdout or "{}")
        if any(snapshot["index"] > index for snapshot in found.get("snapshots", [])):
            return
    raise AssertionError(f"{node} has made no snapshot beyond {index}")


def add_standby(cluster: Cluster) -> Node:
    """Adds the standby s to a cluster of one voter, and does not start it."""
    standby = cluster.new_node("s", options=["--standby"])
    cluster.nodes.append(standby)
    return standby


def declare_schema(node: Node, collection: str) -> None:
    assert node.request("PUT", f"/v1/collections/{collection}/schema/current", SCHEMA).status == 201
    assert node.put("a", '{"price": 1.50}', collection).status == 201


def declare_strict_schema(node: Node, part: str) -> None:
    bills = f"/v1/collections/bills-{part}"
    assert node.request("PUT", f"{bills}/schema/current?strict=true", json.dumps(STRICT_SCHEMA)).status == 201
    assert node.request("PUT", f"{bills}/indexes/due").status == 201
    for name, bill in BILLS.items():
        assert node.put(name, json.dumps(bill), f"bills-{part}").status == 201


def declare_table(node: Node, part: str, query: str = "") -> None:
    """The declaration fills the first task, and the second is written afterwards."""
    tasks = f"tasks-{part}"
    assert node.put("1", '{"id": 1, "status": "late", "due": "2026-03-01T12:00:00+01:00"}', tasks).status == 201
    path = f"/v1/collections/{tasks}/schema/current?table=true&existing=fill{query}"
    assert node.request("PUT", path, json.dumps(TABLE_SCHEMA)).json()["filled"] == 1
    assert node.put("2", '{"state": "done"}', tasks).status == 201


def declare_relations(node: Node, part: str) -> None:
    """The filling renames and removes a field. The ship 11 is deleted with its actions, so only the counter has it."""
    db, ships, voyages = Database(node), f"ships-{part}", f"voyages-{part}"
    db.load(ships, [{"id": number, "title": f"No. {number}", "fax": 1} for number in (1, 2, 10)])
    db.put(f"{ships}/schema/current?table=true&existing=fill", SHIP_SCHEMA)
    db.put(f"{voyages}/schema/current?table=true", VOYAGE_SCHEMA)
    for field, action in ON_DELETE.items():
        db.refer(voyages, field, ships, action)
    assert db.send("POST", ships, {}).json()["id"] == 11
    db.load(voyages, [{"ship": 1, "escort": 11, "tug": 2}, {"ship": 11}])
    assert db.delete(f"{ships}/11").status == 204


def use_every_feature(node: Node, part: str, keyed: list[dict[str, object]]) -> dict[str, object]:
    """Writes what fill() leaves out, up to protocol version 12, and ends with mistakes. `part` is first or second.
    Adds the writes with a key to `keyed`. Returns the revisions of the mistakes, and the matches before and after."""
    articles, bins = f"/v1/collections/articles-{part}", f"/v1/collections/bins-{part}"
    user, checked = {"first": ("ada", "boats"), "second": ("grace", "oars")}[part]
    token = {"name": f"intern-{part}", "may": "write", "collections": ["articles-*"], "token": f"{TOKEN}-{part}"}
    intern = {"Authorization": f"Bearer {token['token']}"}

    def write(*writes: Write) -> int:
        """Returns the revision afterwards."""
        for each in writes:
            answer = send(node, each)
            assert answer.status // 100 == 2, answer
        return int(node.view()["applied"])

    declare_schema(node, checked)
    keyed += claim(node, part)
    before = write(
        ("POST", "/v1/tokens", json.dumps(token), {}),
        ("PUT", "/v1/collections/users/indexes/mail?unique=caseless", "", {}),
        ("PUT", document_path("users", user), json.dumps({"mail": f"{user}@example.org"}), {}),
        ("PUT", f"/v1/collections/sessions/{part}?expires_in={TEN_YEARS_S}", "{}", {}),
        ("PUT", f"{articles}/search/current", SEARCH, {}),
        ("PUT", f"{articles}/indexes/title?collation=caseless", "", {}),
        ("POST", articles, "\n".join(ARTICLES), NDJSON),
        ("PUT", f"{bins}/search/current", SEARCH, {}),
        ("DELETE", f"{bins}/search/current", "", {}),
        *(("PUT", f"{bins}/indexes/{field}", "", {}) for field in "abcdefghn"),
        ("POST", bins, "".join(f'{{"id":"{n}","n":{n}}}\n' for n in range(BINS)), NDJSON),
    )
    intact = matches(node, part)
    job = intern | {"Prefer": f"change=tidy-{part}"}
    write(("PATCH", f"{articles}?id:in=2,5&limit=all", '{"title": "spam"}', job), ("DELETE", f"{articles}/8", "", job))
    keyed += send_twice(node, [("POST", articles, '{"id":"9","title":"Spam boats"}', intern)], f"intern-{part}")

    operations = [{"method": "delete", "path": f"bins-{part}/{n}"} for n in range(BINS)]
    emptying: Write = ("POST", "/v1/transactions", json.dumps({"operations": operations}, separators=(",", ":")), {})
    keyed += send_twice(node, [emptying], f"large-{part}")
    emptied = int(str(keyed[-1]["etag"]).strip('"'))
    return {"part": part, "before": before, "emptied": emptied, "intact": intact, "matches": matches(node, part)}


def make_and_undo_mistakes(node: Node) -> list[dict[str, object]]:
    """Returns the revisions of an import and a drop, and of their undos. The import's undo comes last. Only the mark in
    its change id tells it from an undo of the drop's undo, which would leave the same documents."""
    notes = "/v1/collections/notes"
    mistakes: list[Write] = [("POST", notes, '{"id":"a"}\n{"id":"b"}\n', NDJSON), ("DELETE", notes, "", {})]
    undone: list[dict[str, object]] = []
    for mistake in mistakes:
        assert send(node, mistake).status // 100 == 2
        undone.append({"mistake": node.view()["applied"]})
    option = ["--change"] if protocol_of(BINARY) < 17 else []
    for each in reversed(undone):
        where = ["--node", node.address, "--data-dir", str(node.data_dir)]
        run(node.folder, "undo", *where, *option, str(each["mistake"]), "--yes", status=0)
        each["undo"] = node.view()["applied"]
    return undone


def declare_features(node: Node, name: str, part: str) -> None:
    """Declares the strict schemas, tables and relations of the directory with that name."""
    if name in ("strict", *WITH_ALL_SCHEMAS):
        declare_strict_schema(node, part)
    if name == "tables":
        declare_table(node, part)
    if name in WITH_ALL_SCHEMAS:
        declare_table(node, part, AS_NOTES)
    if name in ("relations", *WITH_ALL_SCHEMAS):
        declare_relations(node, part)


def undo_words_of(printed: str) -> list[str]:
    """Takes the JSON of a command. Returns the arguments of the undo that it proposes, without the node's address."""
    words = json.loads(printed)["undo"].split()
    return words[2:words.index("--node")]


def use_bulk_commands(node: Node, part: str) -> dict[str, object]:
    """Fills four tables with CREW, and changes each with another command of 0.9.0. Two of them end as they began.
    Returns the arguments of the undos that mend the other two, and a large delete."""
    db = Database(node)
    undone, restored, merged, dropped = (f"crew-{name}-{part}" for name in ("undone", "restored", "merged", "dropped"))
    for table in (undone, restored, merged, dropped):
        db.put(f"{table}/schema/current?table=true", CREW_SCHEMA)
        db.put(f"{table}/indexes/mail?unique=true")
        db.load(table, CREW)

    printed = command(node, "drop", undone, "--declarations", "--yes").stdout
    command(node, "undo", *undo_words_of(printed), "--data-dir", node.data_dir, "--yes")

    backup = command(node, "backup", "-").stdout
    assert db.delete(f"{restored}/2").status == 204
    command(node, "restore", "-", "--existing=keep", f"--tables={restored}", input=backup)

    rows = '{"mail": "jo@example.org", "rank": "captain"}\n{"mail": "new@example.org"}\n'
    command(node, "import", "-", f"--collection={merged}", "--by=mail", "--existing=merge", input=rows)
    merge = [str(node.view()["applied"])]

    drop = undo_words_of(command(node, "drop", dropped, "--declarations", "--yes").stdout)

    # Only an index makes it worthwhile to delete thousands of documents in one revision.
    positions = f"positions-{part}"
    db.put(f"{positions}/indexes/mile")
    db.load(positions, [{"id": number, "mile": number} for number in range(POSITIONS)])
    wait_until("the index is built", lambda: node.get("/readyz?indexes=true").status == 200)
    revision = node.view()["applied"] + 1
    assert db.delete(f"{positions}?mile:gte=0&limit=all").json()["changed"] == POSITIONS
    assert node.view()["applied"] == revision
    delete = [str(revision)]
    return {"part": part, "merge": merge, "drop": drop, "delete": delete}


def reuse_removed_field(node: Node, table: str) -> dict[str, object]:
    """Removes the field fax, and declares it again. Returns the revisions before and after."""
    db, schema = Database(node), f"{table}/schema/current?table=true&existing=fill"
    with_fax = {"properties": {"id": SERIAL, "fax": {"type": "string"}}}
    db.put(schema, with_fax)
    db.load(table, [{"fax": "555"}])
    before = node.view()["applied"]
    db.put(schema, {"properties": {"id": SERIAL}, "x-removed": ["fax"]})
    db.put(schema, with_fax)
    return {"before_removal": before, "after_removal": node.view()["applied"]}


def use_protocol_16(node: Node, part: str) -> dict[str, object]:
    """Fills four tables with CREW, and makes a mistake in each. Returns the numbers of their undos as the commands
    print them, a transaction with a key and the statuses of its writes, and what reuse_removed_field() returns."""
    db = Database(node)
    tables = dropped, unchecked, merged, upserted = [f"crew-{name}-{part}" for name in CREW_MISTAKES]
    for table in tables:
        db.put(f"{table}/schema/current?table=true", CREW_SCHEMA)
        db.put(f"{table}/indexes/mail?unique=true")
        db.load(table, CREW)

    def undo_number(*words: str, **more: str) -> int:
        done = command(node, *words, "--output=text", **more)
        (number,) = re.findall(r"coracle undo (\d+)", done.stdout + done.stderr)
        return int(number)

    rows = '{"mail": "jo@example.org", "rank": "captain"}\n{"mail": "new@example.org"}\n'
    numbers = [
        undo_number("drop", dropped, "--declarations", "--yes"),
        undo_number("schema", unchecked, "--remove"),
        undo_number("import", "-", f"--collection={merged}", "--by=mail", "--existing=merge", input=rows),
    ]

    upsert = {"method": "upsert", "path": upserted, "create": {"rank": "guest"}, "update": {"rank": "captain"}}
    operations: list[object] = [upsert | {"key": {"mail": mail}} for mail in ("jo@example.org", "new@example.org")]
    operations += [{"method": "put", "path": f"{upserted}/{n}", "body": {"mail": f"{n}@example.org"}} for n in (1, 9)]
    write: Write = ("POST", "/v1/transactions", json.dumps({"operations": operations}), {})
    answer = send(node, write, f"upserts-{part}")
    statuses = [result["status"] for result in answer.json()["results"]]
    assert statuses == [200, 201, 200, 201], answer
    noted = {"part": part, "numbers": [*numbers, answer.revision], "transaction": write, "statuses": statuses}
    return noted | reuse_removed_field(node, f"contacts-{part}")


def declare_unique_kinds(node: Node, part: str) -> list[dict[str, object]]:
    """Gives each kind a collection. Returns writes with keys, of which the kinds refuse different ones."""
    writes: list[Write] = []
    for unique, arrays in UNIQUE_KINDS:
        name = f"{unique}-{arrays}-{part}"
        Database(node).put(f"{name}/indexes/lead.name?unique={unique}&arrays={arrays}")
        leads = [{"name": "Émile"}, {"name": "ÉMILE"}, {"name": "émile"}, [{"name": "Émile"}]]
        writes += [("PUT", document_path(name, str(i)), json.dumps({"lead": lead}), {}) for i, lead in enumerate(leads)]
    return send_twice(node, writes, f"kinds-{part}")


def make_mistakes_with_notes(node: Node, part: str) -> dict[str, int]:
    """Returns the revisions of three mistakes, each of which a later patch of the same field follows. Only the notes
    of the log tell an undo what to do. The mistake `undone` is taken back here."""
    db, purses = Database(node), f"purses-{part}"

    def patch(name: str, body: object) -> int:
        answer = db.send("PATCH", f"{purses}/{name}", body)
        assert answer.status == 200, answer
        return int(answer.revision)

    def increment(by: int) -> object:
        return [{"op": "increment", "path": "/coins", "value": by}]

    revisions = {}
    for name, mistake, later in [
        ("incremented", increment(50), increment(7)),
        ("confirmed", {"coins": 0}, {"coins": 0, "checked": True}),
        ("undone", increment(50), increment(7)),
    ]:
        db.put(f"{purses}/{name}", {"coins": 100})
        revisions[name] = patch(name, mistake)
        patch(name, later)
    assert db.get(f"{purses}/undone")["coins"] == 157
    # Version 0.11.0 subtracts without that option.
    options = ["--subtract=coins"] if "--subtract" in command(node, "undo", "--help").stdout else []
    command(node, "undo", revisions["undone"], *options, "--data-dir", node.data_dir, "--yes")
    assert db.get(f"{purses}/undone")["coins"] == 107
    return revisions


def use_protocol_17(node: Node, part: str, keyed: list[dict[str, object]]) -> dict[str, object]:
    """Writes each kind of unique index, a table with formats, bulk changes with keys, and mistakes with notes. Adds
    the writes with a key to `keyed`. Returns the bodies of the bulk changes' replays, and the mistakes' revisions.
    A node forgets keys only once they fill megabytes, so that is left out. progress.py has interrupted changes."""
    keyed += declare_unique_kinds(node, part)
    db = Database(node)
    db.put(f"photos-{part}/schema/current?table=true", PHOTOS)
    db.put(f"photos-{part}/a", {"owner": OWNER, "taken": TAKEN})

    fees = f"/v1/collections/fees-{part}"
    changes: list[Write] = [
        ("POST", fees, "".join(f'{{"id":{n},"fee":{n}}}\n' for n in range(5)), NDJSON),
        ("PATCH", f"{fees}?fee:gte=1&limit=all", '[{"op":"increment","path":"/fee","value":10}]', PATCH),
        ("DELETE", f"{fees}?fee:gte=13&limit=all", "", {}),
        ("DELETE", f"{fees}?fee:eq=0&limit=1", "", {}),  # its entry holds the document
    ]
    sent = send_twice(node, changes, f"fees-{part}")
    keyed += sent
    replays = {str(each["key"]): send(node, write, str(each["key"])).json() for write, each in zip(changes, sent)}
    return {"part": part, "replays": replays, "mistakes": make_mistakes_with_notes(node, part)}


def damage_and_repair(node: Node) -> None:
    """Runs a stopped node until it has repaired its snapshot and meta files."""
    options = node.options
    node.options = [*options, *SCRUBS]
    node.start().wait_ready()
    for pattern, harm in (("snapshot/0*", flip), ("meta-1", zero), ("meta-2", zero)):
        path = newest(node, pattern)
        harm(path)
        wait_repaired(node, path)
    assert node.stop() == 0
    node.options = options


def matches(node: Node, part: str) -> dict[str, str]:
    """Returns the ids that each of QUERIES finds, in their order. An id is one digit."""

    def ids(query: str) -> str:
        path = f"/v1/collections/articles-{part}?{query}"
        found = wait_until("the index is built", lambda: (answer := node.get(path)).status != 503 and answer)
        assert found.status == 200, found
        return "".join(document["id"] for document in found.json())

    return {query: ids(query) for query in QUERIES}


def make(name: str, folder: Path) -> None:
    is_closed = name == "closed"
    tls = Authority(folder).options(LOOPBACK) if is_closed else []
    cluster = Cluster(folder, 3 if is_closed else 1, OPTIONS[name] + tls)
    node, _ = cluster.start().wait_formed()
    keyed = fill(node, "first")
    parts: list[dict[str, object]] = []
    if name in ("indexes", "closed"):
        assert node.request("PUT", "/v1/collections/items/indexes/changed").status == 201
    if name in ("expiring", "closed"):
        for i in range(3):
            assert node.request("PUT", f"/v1/collections/sessions/{i}?expires_in={TEN_YEARS_S}", "{}").status == 201
    if name in ("tokens", "closed"):
        other = {"may": "manage", "token": MANAGER} if is_closed else {}
        for entry in ({"name": "shop", "collections": ["items"], "token": TOKEN}, {"name": "other", **other}):
            assert node.request("POST", "/v1/tokens", json.dumps({"may": "write", **entry})).status == 201
    if name == "history":
        assert node.request("PUT", "/v1/collections/users/indexes/mail?unique=caseless").status == 201
        assert node.put("ada", '{"mail": "ada@example.org"}', "users").status == 201
        keyed += claim(node, "first")
        move_log_to_history(node)
    if name == "kinds":
        keyed += declare_unique_kinds(node, "first")
    declare_features(node, name, "first")
    bulk = [use_bulk_commands(node, "first")] if name == "repaired" else []
    numbered = [use_protocol_16(node, "first")] if name == "upserts" else []
    summed = [use_protocol_17(node, "first", keyed)] if name == "sums" else []
    if name in WITH_EVERY_FEATURE:
        parts = [use_every_feature(node, "first", keyed)]
        move_log_to_history(node)
    if name == "standby":
        add_standby(cluster).start()
        declare_schema(node, "boats")
        wait_same(cluster.nodes)
        declared = node.view()["commit"]
        for each in cluster.nodes:
            write_until_snapshot(node, each, declared)
    if OPTIONS[name] == SMALL_LOG:
        write_until_snapshot(node, node, 0)
        for each in cluster.nodes:
            each.stop()
            each.options = [o for o in each.options if o not in OPTIONS[name]]  # the log goes on from here
        if name == "repaired":
            damage_and_repair(node)  # only now, since a newer snapshot would replace the damaged one
        node = cluster.start().wait_leader()
        keyed += fill(node, "second")
    if name == "history":
        assert node.put("grace", '{"mail": "grace@example.org"}', "users").status == 201
        keyed += claim(node, "second")
    if name == "standby":
        declare_schema(node, "oars")
    if name in WITH_EVERY_FEATURE:
        parts.append(use_every_feature(node, "second", keyed))
    if name == "kinds":
        keyed += declare_unique_kinds(node, "second")
    declare_features(node, name, "second")
    if name == "repaired":
        bulk.append(use_bulk_commands(node, "second"))
    if name == "upserts":
        numbered.append(use_protocol_16(node, "second"))
    if name == "sums":
        summed.append(use_protocol_17(node, "second", keyed))
    undone = make_and_undo_mistakes(node) if name in ("undos", *WITH_ALL_SCHEMAS) else []
    if name in ("history", "standby", "kinds", *WITH_EVERY_FEATURE):
        run(folder, "backup", "--node", node.address, "--overwrite", HERE / f"{name}.backup", status=0)
    wait_same(cluster.nodes)
    found = rows_of(documents(node))
    if is_closed:
        assert node.request("PUT", "/v1/tokens/anyone", '{"may": "nothing"}').status == 200
    assert cluster.shut_down() == []
    with tarfile.open(HERE / f"{name}.tar.xz", "w:xz", preset=9) as archive:
        for each in cluster.nodes:
            archive.add(each.data_dir, each.name if len(cluster.nodes) > 1 else ".", filter=without_owner)
    noted = {"documents": found, "keyed": keyed, "parts": parts, "undone": undone, "bulk": bulk, "numbered": numbered}
    write_notes(HERE / f"{name}.json", noted | {"summed": summed})


def back_up_stored(name: str, folder: Path) -> None:
    cluster = Cluster(folder, 1)
    with tarfile.open(HERE / f"{name}.tar.xz") as archive:
        archive.extractall(cluster.nodes[0].data_dir)
    node, _ = cluster.start().wait_formed()
    tokens = ["--tokens"] if name == "tokens" else []
    run(folder, "backup", "--node", node.address, *tokens, "--overwrite", HERE / f"{name}.backup", status=0)
    assert cluster.shut_down() == []


def rows_of(found: dict[tuple[str, str], tuple[bytes, str]]) -> list[dict[str, object]]:
    return [
        {"collection": collection, "id": document_id, "body": body.decode(), "etag": etag}
        for (collection, document_id), (body, etag) in found.items()
    ]


def documents_of(noted: list[dict[str, str]]) -> dict[tuple[str, str], tuple[bytes, str]]:
    """Reverses rows_of()."""
    return {(row["collection"], row["id"]): (row["body"].encode(), row["etag"]) for row in noted}


def write_notes(file: Path, noted: dict[str, list[dict[str, object]]]) -> None:
    lists = [f' "{title}": [\n{rows(of)}\n ]' for title, of in noted.items() if of]
    file.write_text("{\n" + ",\n".join(lists) + "\n}\n", encoding="utf-8")


def rows(of: list[dict[str, object]]) -> str:
    return ",\n".join("  " + json.dumps(row, ensure_ascii=False) for row in of)


def without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid = member.gid = member.mtime = 0
    member.uname = member.gname = ""
    return member


def main() -> None:
    for name in sys.argv[1:]:
        with tempfile.TemporaryDirectory() as folder:
            if name.endswith(".backup"):
                back_up_stored(name.removesuffix(".backup"), Path(folder))
            else:
                make(name, Path(folder))


if __name__ == "__main__":
    main()
