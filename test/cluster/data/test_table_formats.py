"""A declaration does all that it says, or is refused. A table checks UUIDs, and may keep microseconds."""

import json
import random
import re
import sqlite3
from datetime import datetime, timedelta, timezone
from urllib.parse import quote

import pytest
from cluster import Maker
from recovery.test_undo import undo
from related import Database, command

TIME = {"type": "string", "format": "date-time"}
EXACT = TIME | {"x-digits": 6}
CUT = TIME | {"x-digits": 3}
UUID = {"type": "string", "format": "uuid"}
OWNER = "abcdefab-1111-4222-8333-abcdefabcdef"
MOMENT = "2026-03-01T09:00:00.123456Z"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("formats"))
    yield maker(1, ["--history", "1d"]).start().wait_formed()[0]
    maker.close()


@pytest.fixture
def db(node):
    return Database(node)


def declare(db, name, fields, query="table=true", **more):
    return db.send("PUT", f"{name}/schema/current?{query}", {"properties": fields, **more})


def refusal(answer):
    assert (answer.status, answer.code) == (400, "invalid_schema"), answer.body
    return answer.json()["path"], answer.json()["rule"]


# ---- Levels ----


@pytest.mark.parametrize("field, keyword, rule", [
    ({"default": "open"}, "default", "level"),
    (TIME, "format", "level"),
    ({"type": "array", "maxLength": 1}, "maxLength", "ignored"),
    ({"price": {"type": "number"}}, "price", "ignored"),
    ({"type": "string", "nullable": True}, "nullable", "ignored"),
])  # fmt: skip
def test_a_first_schema_names_its_level(db, field, keyword, rule):
    name = f"level-{keyword}"
    for query in ("", "dry_run=true", "existing=keep"):
        assert refusal(declare(db, name, {"a": field}, query)) == (f"/properties/a/{keyword}", rule)
    assert declare(db, name, {"a": field}, "table=true&dry_run=true").status == (400 if rule == "ignored" else 200)
    assert db.get(f"{name}/schema/current") is None

    assert declare(db, name, {"a": field}, "strict=false").status == 201
    assert declare(db, name, {"a": field, "b": field}, "").status == 200
    assert db.send("PUT", f"{name}/1", {}).json() == {"id": "1"}


def test_names_and_values_are_no_keywords(db):
    fields = {"default": {"const": {"format": "date-time"}}, "x-serial": {"x-timestamp": True, "x-digits": "all"}}
    assert declare(db, "names", fields, "").status == 201


@pytest.mark.parametrize("query", ["", "strict=false", "strict=true"])
def test_the_keywords_of_tables_need_a_table(db, query):
    for keyword, value in [("x-timestamp", "created"), ("x-timestamp", "default"), ("x-serial", True), ("x-digits", 6),
                           ("x-renamed-from", "b"), ("x-removed", ["b"])]:
        answer = declare(db, "keywords", {"a": TIME | {keyword: value}}, query)
        assert refusal(answer) == (f"/properties/a/{keyword}", "level") and "table=true" in answer.json()["detail"]


def test_a_table_refuses_what_would_do_nothing(db):
    for fields in [{"id": {"default": "a"}}, {"id": {"x-serail": True}}, {"at": {"format": "datetime"}}]:
        assert refusal(declare(db, "void", fields))[1] == "ignored"
    closed = {"items": {"type": "string"}, "additionalItems": False}
    assert refusal(declare(db, "void", {"a": closed, "b": {"additionalItems": False}}))[0].startswith("/properties/b")
    assert declare(db, "void", {"a": closed}).status == 201


def test_a_stored_schema_can_be_repeated_and_lowered_but_not_raised(db):
    stamped = {"at": TIME | {"x-timestamp": "created"}, "tags": {"type": "array", "maxLength": 1}}
    assert declare(db.having("Prefer", "handling=lenient"), "stored", stamped).status == 201
    for query in ("table=true", "", "table=false"):
        assert declare(db, "stored", dict(reversed(stamped.items())), query).status == 200
    assert refusal(declare(db, "stored", stamped, "", title="Changed"))[1] == "level"
    assert refusal(declare(db, "stored", stamped))[1] == "ignored"


def test_the_commands_name_their_own_remedies(node, db):
    schema = {"properties": {"at": TIME}}
    said = command(node, "schema", "advised", "--set", "-", input=json.dumps(schema), status=2).stderr
    assert "with --table or --strict." in said and "use --no-strict." in said

    def apply(status, **level):
        text = json.dumps({"collections": {"advised": {"schema": schema, **level}}})
        return command(node, "declarations", "apply", "-", input=text, status=status)

    assert 'use "strict": false.' in apply(2).stderr
    apply(0, strict=False)
    dumped = json.loads(command(node, "declarations", "dump").stdout)["collections"]["advised"]
    assert dumped == {"strict": False, "schema": schema}


def test_a_small_schema_is_refused_at_a_small_cost(node, db):
    def pair(first, others):
        return {"properties": {"id": first}, "additionalProperties": others}

    whole = {"$ref": "#"}
    fields = {"a": {"allOf": [{"anyOf": [whole, pair(whole, whole)]}, pair({"enum": ["a"]}, whole)]},
              "b": {"anyOf": [whole, {"anyOf": [pair(whole, whole), pair({}, TIME)]}]}}

    def processor_seconds():
        text = node.get("/metrics").body.decode()
        return float(re.search(r"^process_cpu_seconds_total (\S+)", text, re.M)[1])

    before = processor_seconds()
    assert refusal(declare(db, "trees", fields, "strict=true", required=["a"])) == ("", "limit")
    assert processor_seconds() - before < 0.5


# ---- UUIDs ----


def test_a_uuid_has_one_spelling(db):
    assert declare(db, "photos", {"owner": UUID, "friends": {"type": "array", "items": UUID}}).status == 201
    db.put("photos/a", {"owner": OWNER, "friends": [OWNER]})
    assert db.send("PUT", "photos/b", {"owner": ""}).status == 422
    for wrong in ("nobody", OWNER.upper(), OWNER.replace("-", "")):
        assert db.send("PATCH", "photos/a", {"owner": wrong}).json()["rule"] == "format"
        for condition in ("owner:ne", "friends:notContains"):
            assert db.delete(f'photos?{condition}={wrong}&limit=all').code == "invalid_field"
    for condition in (f"owner:eq={OWNER}", f"owner:eqCaseless={OWNER.upper()}", "owner:prefix=abc", "owner:gt=a"):
        assert db.count("photos", condition) == 1


def test_a_uuid_as_id_must_be_given(db):
    assert declare(db, "devices", {"id": UUID}).status == 201
    assert "give each new document its id" in db.send("POST", "devices", {}).json()["detail"]
    assert [db.send("PUT", f"devices/{each}", {}).status for each in (OWNER.upper(), OWNER)] == [422, 201]


@pytest.mark.parametrize("field", ["id", "owner"])
def test_no_other_spelling_of_a_uuid_widens_a_delete(db, field):
    name = f"spelt-{field}"
    assert declare(db, name, {"id": UUID, "owner": UUID}).status == 201
    db.put(f"{name}/{OWNER}", {"owner": OWNER})
    wrong = [(operator, OWNER.upper()) for operator in ("ne", "notIn", "gt", "gte", "lt", "lte", "prefix")]
    wrong += [(operator, OWNER.replace("-", "")) for operator in ("ne", "gt", "eqCaseless", "notContains", "endsWith")]
    for operator, value in [*wrong, ("ne", "banana"), ("ne", "17")]:
        assert db.delete(f"{name}?{field}:{operator}={value}&limit=all").code == "invalid_field", (operator, value)
    for condition in (f"eq={OWNER}", f"gte={OWNER}", "lt=b", "gt=abcdefab-0", "startsWith=ABC", "contains=1-4"):
        assert db.count(name, f"{field}:{condition}") == 1


def test_a_uuid_as_id_is_checked_in_stored_documents(db):
    db.put(f"older/{OWNER.upper()}", {})
    assert declare(db, "older", {"id": UUID}, "table=true&existing=keep").code == "documents_violate_schema"


def test_an_export_lists_the_rule_of_uuids(node, db, tmp_path):
    assert declare(db, "exported", {"owner": UUID}).status == 201
    db.put("exported/a", {"owner": OWNER})
    said = command(node, "export", "exported", "--file", tmp_path / "exported.db")
    assert "the schema's other rules for owner" in said.stdout + said.stderr


def test_a_table_refuses_a_format_that_would_not_act(db):
    for items in (TIME, EXACT, UUID, {"properties": {"at": TIME}}):
        assert refusal(declare(db, "rest", {"a": {"type": "array", "unevaluatedItems": items}}))[1] == "ignored"
    assert refusal(declare(db, "rest", {"a": {"type": "string", "format": "UUID"}}))[1] == "ignored"
    assert declare(db, "rest", {"a": {"prefixItems": [TIME], "unevaluatedItems": {"type": "string"}}}).status == 201


# ---- Microseconds ----


@pytest.mark.parametrize("is_indexed", [False, True])
def test_filters_and_sorts_agree_with_the_times(db, is_indexed):
    name, chance = f"events-{is_indexed}", random.Random(1)
    start = datetime(2026, 3, 1, tzinfo=timezone.utc)
    times = [start + timedelta(microseconds=n) for n in [*chance.sample(range(-2999, 2999, 2), 36), -1000, 0, 1000]]

    def spelt(time):
        zone = timezone(timedelta(hours=chance.choice([0, 0, 2, -5])))
        unit = "milliseconds" if time.microsecond % 1000 == 0 else "microseconds"
        return time.astimezone(zone).isoformat(timespec=unit).replace("+00:00", "Z")

    assert declare(db, name, {"id": {}, "at": EXACT, "all": {"type": "array", "items": EXACT}}).status == 201
    if is_indexed:
        db.put(f"{name}/indexes/at?unique=true")
    db.load(name, [{"id": n, "at": spelt(time), "all": [spelt(time)]} for n, time in enumerate(times)])
    stored = [row["at"] for row in db.get(f"{name}?sort=at&limit=100")]
    assert stored == [time.strftime("%Y-%m-%dT%H:%M:%S.%fZ") for time in sorted(times)]

    for bound in times[-9:]:
        for operator in ("eq", "ne", "lt", "gt"):
            expected = sum(getattr(time, f"__{operator}__")(bound) for time in times)
            assert db.count(name, f"at:{operator}={quote(spelt(bound))}") == expected, (operator, bound)
        assert db.count(name, f"at:lte={quote(spelt(bound))}") == sum(time <= bound for time in times)
        assert db.count(name, f"all:contains={quote(spelt(bound))}") == 1
    assert db.count(name, "at:gte=2026-03") == sum(time >= start for time in times)
    assert db.count(name, f"at:prefix={stored[0][:-2]}") >= 1
    # As text, this edge would come after the times of its own millisecond.
    edges = quote('"2026-03-01T00:00:00.000Z","2027"')
    assert db.get(f"{name}?group=at&buckets={edges}")[0]["count"] == sum(time >= start for time in times)


def test_an_upsert_finds_its_time_in_any_spelling(node, db):
    assert declare(db, "readings", {"at": EXACT, "n": {}}).status == 201
    db.put("readings/indexes/at?unique=true")
    for n, at in enumerate(["2026-03-01T09:00:00.123Z", MOMENT, "2026-03-01T10:00:00.123000+01:00", MOMENT]):
        operation = {"method": "upsert", "path": "readings", "key": {"at": at}, "create": {"n": n}, "update": {"n": n}}
        assert node.request("POST", "/v1/transactions", json.dumps({"operations": [operation]})).status == 200
    assert [row["n"] for row in db.get("readings?sort=at")] == [2, 3]


def test_exports_and_imports_keep_microseconds(node, db, tmp_path):
    for name in ("logs", "copies"):
        assert declare(db, name, {"at": EXACT}).status == 201
    db.put("logs/a", {"at": MOMENT})
    (tmp_path / "logs.csv").write_text(command(node, "export", "logs", "--format=csv").stdout)
    assert "cut" not in command(node, "import", "--collection=copies", tmp_path / "logs.csv").stdout
    assert db.get("copies") == [{"id": "a", "at": MOMENT}]

    command(node, "export", "logs", "--file", tmp_path / "logs.db")
    with sqlite3.connect(tmp_path / "logs.db") as connection:
        assert connection.execute("SELECT at FROM logs").fetchall() == [(MOMENT,)]
        assert connection.execute("SELECT type FROM pragma_table_info('logs')").fetchall()[1] == ("DATETIME",)


def nullable(time):
    return {"anyOf": [TIME, {"type": "null"}]} | {key: time[key] for key in time.keys() - TIME.keys()}


def tree(time):
    return {"type": "object", "properties": {"child": {"$ref": "#/properties/a"}, "at": time}}


@pytest.mark.parametrize("path, shape, new_shape", [
    ("a", lambda time: {"a": time}, None),
    ("a", lambda time: {"a": time}, lambda time: {"a": nullable(time)}),
    ("a.at", lambda time: {"a": tree(time)}, None),
    ("a.*.at", lambda time: {"a": {"items": {"properties": {"at": time}}}}, None),
    ("a.*", lambda time: {"a": {"items": time}}, lambda time: {"a": {"prefixItems": [time], "items": False}}),
    ("a.*", lambda time: {"a": {"additionalProperties": time}}, None),
    ("a.at", lambda time: {"a": {"additionalProperties": time}}, lambda time: {"a": {"properties": {"at": time}}}),
    ("a.at", lambda time: {"a": {"properties": {"at": time}}}, lambda time: {"a": {"additionalProperties": time}}),
    ("b.*", lambda time: {"a": {"items": time}}, lambda time: {"b": {"items": time, "x-renamed-from": "a"}}),
])  # fmt: skip
def test_a_time_loses_its_microseconds_only_if_the_schema_says_so(db, path, shape, new_shape):
    db.delete("shapes/schema/current")
    new_shape = new_shape or shape
    assert declare(db, "shapes", shape(EXACT)).status == 201
    for query in ("", "existing=fill", "existing=keep", "dry_run=true"):
        answer = declare(db, "shapes", new_shape(TIME), query)
        assert answer.code == "invalid_schema"
        assert re.search(f'in "{re.escape(path)}".*"x-digits":6.*"x-digits":3', answer.json()["detail"])
    assert declare(db, "shapes", new_shape(EXACT), "dry_run=true", title="Changed").status == 200
    assert "formats=true" in declare(db, "shapes", new_shape(EXACT), "formats=false").json()["detail"]
    assert declare(db, "shapes", new_shape(CUT), "existing=fill").status == 200
    assert declare(db, "shapes", new_shape(TIME), "").status == 200


def test_a_file_of_declarations_cuts_no_microseconds(node, db):
    assert declare(db, "applied", {"at": EXACT, "day": TIME}).status == 201
    db.put("applied/a", {"at": MOMENT})
    text = json.dumps({"collections": {"applied": {"table": True, "schema": {"properties": {"at": TIME}}}}})
    said = command(node, "declarations", "apply", "-", "--fill", input=text, status=2).stderr
    assert 'keeps microseconds in "at"' in said and db.get("applied/a")["at"] == MOMENT

    # A field that is no time any more keeps its text.
    assert declare(db, "applied", {"at": {"type": "string"}, "day": TIME}, "existing=fill").status == 200
    assert db.get("applied/a")["at"] == MOMENT


@pytest.mark.parametrize("query", ["", "formats=false&"])
def test_an_undo_brings_microseconds_back(node, db, query):
    name, fields = f"undone-{len(query)}", {"at": CUT}
    assert declare(db, name, {"at": EXACT}).status == 201
    db.put(f"{name}/a", {"at": MOMENT})
    before = node.view()["commit"]
    assert declare(db, name, fields, query).code == "documents_need_filling"
    assert declare(db, name, fields, f"{query}existing=fill").json()["filled"] == 1
    assert db.get(f"{name}/a")["at"] == "2026-03-01T09:00:00.123Z"

    undo(node, name, "--to", before, "--declarations")
    assert db.get(f"{name}/a")["at"] == db.send("PUT", f"{name}/b", {"at": MOMENT}).json()["at"] == MOMENT


def test_an_undo_cuts_later_microseconds_only_on_request(node, db):
    assert declare(db, "later", {"at": TIME}).status == 201
    db.put("later/indexes/at?unique=true")
    db.put("later/old", {"at": "2026-01-01T00:00:00Z"})
    change = declare(db, "later", {"at": EXACT}, "existing=fill").headers["coracle-change"]
    db.put("later/exact", {"at": MOMENT})
    db.put("later/round", {"at": "2026-03-01T09:00:00.500Z"})

    arguments = ("undo", change, "--yes", "--data-dir", node.data_dir)
    db.put("later/twin", {"at": "2026-03-01T09:00:00.500001Z"})
    refused = command(node, *arguments, "--delete-later-values", status=4).stderr
    assert "nothing was changed, because a unique index" in refused and "twin" in refused
    assert db.get("later/schema/current") == {"properties": {"at": EXACT}}
    db.delete("later/twin")

    said = command(node, *arguments, status=4)
    assert "CUT the last digits of 1 time " in said.stdout + said.stderr and "--delete-later-values" in said.stderr
    assert db.get("later/exact")["at"] == MOMENT
    command(node, *arguments, "--delete-later-values")
    assert db.get("later/exact")["at"] == "2026-03-01T09:00:00.123Z"


def test_a_restore_cuts_no_microseconds(node, db, tmp_path):
    assert declare(db, "restored", {"at": EXACT}).status == 201
    db.put("restored/a", {"at": MOMENT})
    command(node, "backup", tmp_path / "all.backup")
    db.delete("restored/a")
    assert declare(db, "restored", {"at": CUT}, "").status == 200

    arguments = ("restore", tmp_path / "all.backup", "--collections=restored", "--existing")
    for options in (["keep"], ["replace", "--dry-run"]):
        said = command(node, *arguments, *options, status=1)
        assert "which the table would cut" in said.stdout + said.stderr
    assert db.get("restored/a") is None
    db.delete("restored/schema/current")
    command(node, *arguments, "keep")
    assert db.get("restored/a")["at"] == MOMENT


@pytest.mark.parametrize("query", ["table=true&formats=false", "strict=false"])
def test_an_undo_advises_how_to_declare_the_same_schema_again(node, db, tmp_path, query):
    name, fields = f"advice-{len(query)}", {"owner": UUID, "at": TIME, "n": {"maximum": 5}}
    db.load(name, [{"id": id, "owner": OWNER.upper(), "n": n} for id, n in (("a", 9), ("b", 1))])
    change = db.delete(f"{name}?id:eq=a&limit=all").headers["coracle-change"]
    assert declare(db, name, fields, query).status == 201

    said = command(node, "undo", change, "--yes", "--data-dir", node.data_dir, status=4)
    [advice] = [line.split() for line in (said.stdout + said.stderr).splitlines() if " --set schema-" in line]
    db.delete(f"{name}/schema/current")
    options = advice[advice.index("--set") + 2:]
    command(node, "schema", "--set", "-", *options, input=json.dumps({"properties": fields}))
    assert db.send("POST", name, {"owner": "nobody"}).status == 201


def test_a_dump_carries_the_mark(node, db):
    for name, query in (("marked", "table=true"), ("unmarked", "table=true&formats=false")):
        assert declare(db, name, {"owner": UUID}, query).status == 201
    dumped = json.loads(command(node, "declarations", "dump").stdout)["collections"]
    assert (dumped["marked"]["formats"], dumped["unmarked"]["formats"]) == (True, False)

    swapped = json.dumps({"collections": {"marked": dumped["unmarked"], "unmarked": dumped["marked"]}})
    assert "+ formats" in command(node, "declarations", "diff", "-", input=swapped, status=4).stdout
    command(node, "declarations", "apply", "-", input=swapped)
    command(node, "declarations", "diff", "-", input=swapped)
    assert [db.send("POST", name, {"owner": ""}).status for name in ("marked", "unmarked")] == [201, 422]


@pytest.mark.parametrize("since", ["nothing", "a row", "a field"])
def test_a_backup_from_before_the_checks_replaces_the_table_before_its_rows(node, db, since):
    name, fields = f"devices-{since[2:]}", {"key": UUID, "seen": EXACT}
    old_row = {"id": "a", "key": OWNER.upper(), "seen": "2026-03-01T09:00:00.123Z"}
    assert declare(db, name, fields, "table=true&formats=false").status == 201
    db.put(f"{name}/a", old_row)
    backup = command(node, "backup", "-").stdout

    command(node, "drop", name, "--declarations", "--yes")
    assert declare(db, name, fields | ({"note": {}} if since == "a field" else {})).status == 201
    if since == "a row":
        db.put(f"{name}/b", {"key": OWNER})
    command(node, "restore", "-", "--existing=replace", f"--tables={name}", input=backup)
    assert db.get(f"{name}/a") == old_row
