"""Strict schemas on real nodes: wrong requests and their remedies, times, feeds, backups and the commands."""

import json
import re
from urllib.parse import quote

import pytest
from client import Connection, request_bytes
from cluster import Maker
from lines import NDJSON, ChunkedAnswer
from process import run

TEXT, NUMBER, TIME = {"type": "string"}, {"type": "number"}, {"type": "string", "format": "date-time"}
LINE = {"type": "object", "properties": {"sku": TEXT, "at": TIME}}
FIELDS = {"status": TEXT, "paid": {"type": "boolean"}, "n": NUMBER, "created": TIME, "day": {**TEXT, "format": "date"}}
FIELDS |= {name: {"type": "array", "items": one} for name, one in (("tags", TEXT), ("seen", TIME), ("lines", LINE))}
STORED, OFFSET = "2026-03-01T11:00:00.000Z", "2026-03-01T14:00:00+03:00"
KEPT = {"status": "open", "paid": True, "n": 5, "created": STORED, "day": "2026-03-01", "tags": ["keep"]}
KEPT |= {"seen": [STORED], "lines": [{"sku": "oar", "at": STORED}]}


def send(node, method, path, body=None, headers=None):
    path = quote(path if path[0] == "/" else f"/v1/collections/{path}", safe="/?&=:,*")
    return node.request(method, path, body if body is None or isinstance(body, str) else json.dumps(body), headers)


def declare(node, name, query="?strict=true", **fields):
    return send(node, "PUT", f"{name}/schema/current{query}", {"properties": fields or FIELDS})


def strict_names(node):
    return [one["collection"] for one in node.get("/v1/schemas").json() if one.get("strict")]


@pytest.fixture(scope="module")
def shared_trio(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("strict"))
    yield maker(3, ["--follower-writes", "forward"]).start()
    maker.close()


@pytest.fixture(scope="module")
def leader(shared_trio):
    leader, _ = shared_trio.wait_formed()
    assert [declare(leader, name).status for name in ("empty", "kept")] == [201, 201]
    assert send(leader, "PUT", "kept/a", KEPT).status == 201
    return leader


@pytest.mark.parametrize("query, remedy", [
    ("<stauts>:ne=open", r'Did you mean "(.*)"'),
    ("tags:<ne>=keep", r"use (\w+), or"),
    ("<tags>:notIn=keep", r'write "(.*)"'),
    ("created:lt=<3/1/2026>", r'such as (".*")'),
    ("paid:ne=<yes>", r"Write (\w+) or false"),
    ("<line.skuu>:ne=oar", r'Did you mean "(.*)"'),
    ("created:<eq>=2026-02-01", r"within it, use (\w+)"),
    (f"day:ne=<{STORED}>", r'such as (".*")'),
    ("created:lt=<2026-03-01T12:00:00>", r'such as (".*")'),
    ("<lines.skuu>:ne=oar", r'"lines.skuu" is unknown. Did you mean "(.*)"'),
    ("<_id>:ne=a", r'Did you mean "(.*)"'),
    ("n:eq=0&sort=<lines.*.sku>", r'write "(.*)"'),
    ('filter={"status":{"<ne>":["open"]}}', r"use in or (\w+)"),
    ('filter={"lines":{"any":{"<skuu>":{"ne":"oar"}}}}', r'Did you mean "(.*)"'),
    ('filter={"seen":{"ne":["<%s>"]}}' % OFFSET, r'Write "(.*)"'),
])
def test_a_wrong_delete_is_refused_and_its_remedy_works(shared_trio, leader, query, remedy):
    """The message's remedy is pasted in place of the part in angle brackets."""
    for node in shared_trio.nodes:
        for name in ("empty", "kept"):
            for method in ("GET", "DELETE"):
                refused = send(node, method, f"{name}?limit=9&{re.sub('[<>]', '', query)}")
                assert (refused.status, refused.code) == (400, "invalid_field")
            corrected = re.sub("<.*>", re.search(remedy, refused.json()["detail"])[1], query)
            assert send(node, "DELETE", f"{name}?limit=all&{corrected}").json() == {"changed": 0}


def test_a_time_with_an_offset_deletes_what_it_means(shared_trio, leader):
    for node in shared_trio.nodes:
        assert send(node, "PUT", "kept/old", {"created": "2026-03-01T08:59:59.999Z"}).status == 201
        for name, ids in (("empty", []), ("kept", ["old"])):
            deleted = send(node, "DELETE", f"{name}?created:lt=2026-03-01T12:00:00+03:00&limit=9").json()
            assert [one["id"] for one in deleted["documents"]] == ids


def test_values_and_operators(leader):
    for query in (f"seen:contains={OFFSET}", f"lines.*.at:eq={OFFSET}", "created:prefix=2026-03-01T1", "day:gte=2026",
                  "created:lte=2026-03-01", "day:lte=2026-12",
                  'filter={"seen":{"any":{"gte":"%s"}}}' % OFFSET, 'filter={"n":{"notIn":[6,"6"]}}', "id:ne=7",
                  'filter={"$or":[{"n":{"lt":6}},{"n":{"lt":"6"}}]}', "expand=tags.*:kept", "n:ne=null",
                  "lines.sku:eq=oar",
                  f"group=created&buckets=2026-02,2026-03-01T05 day,{STORED}",
                  f"group=created&buckets=2026-02,{OFFSET}"):
        assert send(leader, "GET", f"kept?{query}").header("X-Total-Count") == "1", query
    for query in ('n:ne="5"', 'filter={"n":{"notIn":[6,"7"]}}', "n:prefix=5", "lines:notContains=oar",
                  'filter={"seen":{"any":{"gte":"soon"}}}', 'filter={"n":{"any":{"gt":1}}}', "sum=status",
                  "expand=tags:kept", "group=created&buckets=2026-02,2026-03-01 05:00", "group=n&buckets=a,b"):
        assert send(leader, "GET", f"kept?{query}").code == "invalid_field", query


def writes_of(name, value):
    """Returns each kind of write that gives the field this value, as arguments for send()."""
    bad, lines = {name: value}, {"Content-Type": NDJSON}
    line = json.dumps({"id": "a", **bad})
    backup = '{"coracle_backup":1,"documents":1}\n{"collection":"kept","document":%s}\n{"end":true,"documents":1}\n'
    copy = [{"op": "add", "path": "/status", "value": value}, {"op": "copy", "from": "/status", "path": f"/{name}"}]
    return (
        ("PUT", "kept/a", bad), ("POST", "kept", bad), ("PATCH", "kept/a", bad), ("PATCH", "kept/a", copy),
        ("PATCH", "kept/b?create=true", bad), ("PATCH", "kept?n:eq=5&limit=1", bad),
        ("PATCH", "kept?n:eq=5&limit=all", bad), ("POST", "kept?existing=replace", line, lines),
        ("POST", "kept?existing=merge", line, lines),
        ("POST", "kept?id=id", f"id,{name}\nb,{value}\n", {"Content-Type": "text/csv"}),
        ("POST", "/v1/transactions", {"operations": [{"method": "put", "path": "kept/a", "body": bad}]}),
        ("POST", "/v1/collections?existing=replace", backup % line, lines),
    )


def test_no_kind_of_write_stores_another_name(leader):
    for write in writes_of("stauts", "open"):
        answer = send(leader, *write).body.decode()
        assert "schema_violated" in answer and '\\"status\\"' in answer, write
    assert send(leader, "GET", "kept").json() == [{"id": "a", **KEPT}]


def test_each_kind_of_write_converts_a_time_with_a_zone_and_refuses_one_without(leader):
    for write in writes_of("created", "2026-04-01T14:00:00"):
        assert re.search("schema_violated|invalid_table", send(leader, *write).body.decode()), write
    assert send(leader, "GET", "kept").json() == [{"id": "a", **KEPT}]
    for write in writes_of("created", "2026-04-01T14:00:00+03:00"):
        send(leader, *write)
        times = [document["created"] for document in send(leader, "GET", "kept").json()]
        send(leader, "DELETE", "kept?drop=true")
        send(leader, "PUT", "kept/a", KEPT)
        assert "2026-04-01T11:00:00.000Z" in times, write


def test_a_patch_compares_times_in_their_stored_form(leader):
    for op, name, value, left in (("test", "created", OFFSET, STORED), ("include", "seen", OFFSET, [STORED]),
                                  ("exclude", "seen", OFFSET, []),
                                  ("exclude", "lines", {"sku": "oar", "at": OFFSET}, [])):
        patch = json.dumps([{"op": op, "path": f"/{name}", "value": value}])
        for target in ("kept/a", "kept?n:eq=5&limit=all"):
            assert send(leader, "PATCH", target, patch.replace("+03:00", "")).code == "invalid_field"
            assert send(leader, "PATCH", target, patch).status == 200
            assert send(leader, "GET", "kept/a").json()[name] == left
            send(leader, "PUT", "kept/a", KEPT)
    assert send(leader, "PATCH", "kept/a", [{"op": "test", "path": "/created", "value": STORED}]).status == 200
    assert send(leader, "PATCH", "kept/a", [{"op": "test", "path": "/created", "value": 1}]).code == "patch_test_failed"


def test_a_patch_removes_only_known_fields(leader):
    declare(leader, "parts", line=LINE, tags=FIELDS["tags"], free=True)
    send(leader, "PUT", "parts/a", {"line": {"sku": "oar"}})
    for target in ("parts/a", "parts?id:eq=a&limit=all"):
        for patch in ({"tagz": None}, ' {"tagz": null} ', {"line": {"at": None, "skuu": None}},
                      [{"op": "exclude", "path": "/tagz", "value": "a"}]):
            assert send(leader, "PATCH", target, patch).code == "invalid_field", patch
        assert send(leader, "PATCH", target, {"tags": None, "line": {"sku": None}, "free": {"x": None}}).status == 200
        assert send(leader, "PATCH", target, {"line": None, "tags": [None]}).code == "schema_violated"


def test_paths_into_maps(leader):
    counts = {"type": "object", "additionalProperties": NUMBER}
    declare(leader, "maps", v=counts, listed={**counts, "propertyNames": {"enum": ["a"]}},
            star={**counts, "properties": {"*": NUMBER}}, both={**counts, "type": ["object", "array"]})
    for path, status in {"v.*": 400, "listed.typo": 400, "v.a": 200, "listed.a": 200, "star.*": 200,
                         "both.*": 200}.items():
        assert send(leader, "DELETE", f"maps?{path}:ne=1&limit=all").status == status, path


def test_a_time_that_is_text_gets_a_warning(leader):
    def warnings(*branches):
        report = declare(leader, "unions", "?strict=true&dry_run=true", v={"anyOf": branches}, next={"$ref": "#"})
        return [text.split('"')[1] for text in report.json().get("warnings", [])]

    assert warnings(TIME, FIELDS["day"]) == warnings({"const": "never"}, TIME) == ["v"]
    assert warnings({"properties": {"lines": FIELDS["lines"]}}, {"additionalProperties": {}}) == ["v.lines.*.at"]
    assert warnings(TIME, NUMBER, LINE, FIELDS["seen"]) == []


def test_an_import_names_the_option_for_text(leader, tmp_path):
    """The field allows two types, so the schema does not decide how its column is read."""
    (tmp_path / "zips.csv").write_text("id,zip\na,12345\n")
    words = ("import", tmp_path / "zips.csv", "--node", leader.address)
    for strict in ("true", "false"):
        declare(leader, "zips", f"?strict={strict}", zip={"type": ["string", "array"]})
        assert "--text=COLUMN" in run(tmp_path, *words).stderr
    run(tmp_path, *words, "--text=zip", status=0)


def test_apply_checks_new_fields_before_any_change(leader, tmp_path):
    def apply(status, **more):
        file = {"collections": {"whole": {"strict": True, "schema": schema, **more}}}
        return run(tmp_path, "declarations", "apply", "-", "--node", leader.address, input=json.dumps(file),
                   status=status).stderr

    schema = {"properties": {"at": {"anyOf": [TIME, TEXT]}}}
    for more in ({"indexes": {"at": {}, "old": {}}}, {"search": {"fields": {"old": 1}}}):
        assert "nothing was changed" in apply(2, **more) and "whole" not in strict_names(leader)
    assert send(leader, "PUT", "whole/indexes/old").status == 201
    assert '"at" is checked and compared as text' in apply(0, indexes={"old": {"unique": True}})


def test_kept_documents_skip_only_the_other_rules(leader):
    send(leader, "PUT", "old/a", {"n": 1, "at": OFFSET})
    assert send(leader, "PUT", "old/indexes/at").status == 201
    keep, large = "?strict=true&existing=keep", {"minimum": 2}
    for fields in ({"n": NUMBER}, {"n": TEXT, "at": TEXT}, {"n": NUMBER, "at": TIME}):
        assert declare(leader, "old", keep, **fields).code == "documents_violate_schema"
    assert declare(leader, "old", keep, n=large, at=True).status == 201
    assert send(leader, "PATCH", "old?at:exists=true&limit=all", {"at": None, "n": 2}).json() == {"changed": 1}
    report = declare(leader, "old", "", n=large).json()
    assert report["strict"] and "The index at " in report["warnings"][0]
    assert send(leader, "GET", "old/schema/current").json() == {"properties": {"n": large}}
    assert '"at" is unknown' in send(leader, "PUT", "old/indexes/at").json()["warning"]
    assert send(leader, "DELETE", "old/indexes/at").status == 204
    assert send(leader, "PUT", "old/indexes/at").code == "invalid_field"
    assert "strict" not in declare(leader, "old", "?strict=false", n=large).json()
    assert send(leader, "GET", "old?at:eq=1").json() == []


def test_every_node_compiles_a_huge_schema_when_it_is_asked(shared_trio, leader):
    requests = [("GET", "huge?no:eq=1"), ("GET", "huge?no:eq=1&consistency=stale"), ("PUT", "huge/indexes/no"),
                ("GET", "/v1/changes?collection=huge&no:eq=1")]
    for number, (method, path) in enumerate(requests):
        assert declare(leader, "huge", **{f"{i:x}": {} for i in range(5000 + number)}).status in (200, 201)
        for node in shared_trio.nodes:
            assert send(node, "GET", "huge").status == 200
            assert send(node, method, path).code == "invalid_field"


def test_a_feed_over_several_collections(leader):
    def poll(query, since="0"):
        return send(leader, "GET", f"/v1/changes?wait_ms=0&since={since}&{query}")

    def told(answer):
        return [change.get("collection", "reset") for change in answer.json()["changes"]]

    declare(leader, "texts", created=TEXT, other=TEXT)
    send(leader, "PUT", "texts/a", {"created": STORED})
    assert poll("collection=kept,texts&fields=other,paid").status == 200
    assert poll("collection=kept,texts&fields=other,neither").code == "invalid_field"
    assert poll("collection=kept,loose&fields=neither").status == poll("fields=neither").status == 200
    assert told(poll(f"collection=kept,texts&created:ne={OFFSET}")) == ["reset", "texts"]
    for query in (f"created:eq={OFFSET}", f"collection=kept,texts&created:eq={OFFSET}"):
        answer = poll(query)
        assert told(answer) == ["reset", "kept"]
        for mark, fields, expected in (("true", {"created": TIME}, ["reset", "kept", "texts"]),
                                       ("true", {"created": TIME, "more": TEXT}, []),
                                       ("false", {"created": TIME}, ["reset", "kept"])):
            declare(leader, "texts", f"?strict={mark}", **fields)
            answer = poll(query, answer.json()["position"])
            assert told(answer) == expected

    with Connection(leader.port) as connection:
        target = f"/v1/changes?collection=texts&created:eq={quote(OFFSET)}"
        connection.send(request_bytes("GET", target, headers={"Accept": NDJSON}))
        stream = ChunkedAnswer(connection.socket)
        stream.read_head()
        assert b"position" in stream.read_chunk()
        declare(leader, "texts", created=TIME)
        assert stream.read_chunk().startswith(b'{"reset":true}\n{"collection":"texts","id":"a"')


def test_backup_restore_restart_and_undo(make_cluster):
    clusters = [make_cluster(1).start() for _ in range(2)]
    source, target = (cluster.wait_formed()[0] for cluster in clusters)
    send(source, "PUT", "bills/indexes/gone")
    send(source, "PUT", "bills/a", {"n": 1, "created": STORED})
    declare(source, "bills", "?strict=true&existing=keep", n={"minimum": 2}, created=TIME)
    backup = send(source, "GET", "/v1/collections", headers={"Accept": NDJSON}).body.decode()
    assert backup.startswith('{"coracle_backup":11,')

    restore = ("POST", "/v1/collections?existing=replace", backup, {"Content-Type": NDJSON})
    send(target, "PUT", "bills/b", {"created": OFFSET})
    assert send(target, *restore).code == "documents_violate_schema" and strict_names(target) == []
    send(target, "PUT", "bills/b", {"created": STORED})
    assert send(target, *restore).json()["schema_outcomes"] == {"bills": "added"}
    assert send(target, "GET", "bills/indexes/gone").status == 200
    assert target.stop() == 0
    target.start()
    clusters[1].wait_formed()
    assert strict_names(target) == ["bills"]

    deleted = send(target, "DELETE", f"bills?n:exists=false&created:eq={OFFSET}&limit=all")
    run(target.folder, "undo", "bills", "--to", deleted.header("Coracle-Revision-Before"), "--yes",
        "--node", target.address, "--data-dir", target.data_dir, status=0)
    assert len(send(target, "GET", f"bills?created:eq={OFFSET}").json()) == 2


def test_commands(leader, tmp_path):
    def command(*words, status=0, **settings):
        return run(tmp_path, *words, "--node", leader.address, status=status, **settings).stdout

    send(leader, "PUT", "typed/a", KEPT)
    proposal = command("schema", "typed", "--propose")
    assert "Set the strict schema" in command("schema", "typed", "--set", "-", "--strict", input=proposal)
    assert len(send(leader, "GET", f"typed?lines.*.at:eq={OFFSET}").json()) == 1
    command("list", "typed", "stauts:ne=open", status=2)
    declared = json.loads(command("declarations", "dump"))["collections"]["typed"]
    assert declared["strict"] is True
    command("schema", "typed", "--set", "-", "--no-strict", input=proposal)
    assert "typed" not in strict_names(leader)

    def apply(*words, status=0):
        command("declarations", *words, "-", input=json.dumps({"collections": {"typed": declared}}), status=status)
        return "typed" in strict_names(leader)

    assert not apply("diff", status=4) and apply("apply")
    declared["schema"]["properties"]["mail"] = TEXT
    declared["indexes"] = {"mail": {"unique": True}}
    assert apply("apply") and apply("diff")
    del declared["strict"]
    assert apply("apply", status=4)
    declared["indexes"]["other"] = {}
    assert not apply("apply", "--prune")
