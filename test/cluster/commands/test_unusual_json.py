"""Goal: every command reads the JSON that a node stores, also where common JSON libraries reject it. Method: one
document and one schema have all such values. Each command meets them in its results and in its errors. A new command
fails here until it has a test, or a reason to need none."""

import json
import pathlib
import re
import sqlite3

import pytest
from client import DEADLINE_S, document_path
from cluster import Maker
from process import BINARY, begin, run
from terminal import Terminal

FAILED, MISSING, CONFLICT, LOCK_IS_TAKEN = 1, 3, 4, 121
DEPTH_MAX = 64
QUERIED_DOCUMENTS = 20000

BIG, HUGE, NAME, TEXT = "17241709254077376921", "-1.5e999999", r'"\u0000*\u0000name"', r'"a\u0000b"'
DEEP = '{"a":' * (DEPTH_MAX - 1) + BIG + "}" * (DEPTH_MAX - 1)
SHALLOW_FIELDS = f'"big":{BIG},"huge":{HUGE},{NAME}:1,"text":{TEXT}'
FIELDS = f'{SHALLOW_FIELDS},"deep":{DEEP}'
DEEP_NOTE = "[" * (DEPTH_MAX - 1) + "]" * (DEPTH_MAX - 1)
PROPERTIES = f'"big":{{"enum":[{BIG},{HUGE}]}},{NAME}:{{"const":1}},"text":{{"const":{TEXT}}}'
SCHEMA = f'{{"properties":{{{PROPERTIES}}},"examples":{DEEP_NOTE}}}'
FORBIDS_NAME = '{"properties":{"id":{},"big":{},"huge":{},"text":{},"deep":{}},"additionalProperties":false}'

READ_NO_DOCUMENTS = {
    "serve": "it is the node",
    "demo": "it reads only its own documents",
    "csv": "it converts a file, and asks no node",
    "secret": "it asks no node",
    **dict.fromkeys(["setup", "doctor", "token"], "they read only the cluster's status and tokens"),
    **dict.fromkeys(["remove", "resize", "lead"], "they read only the cluster's status"),
    "upgrade": "it reads only the cluster's status, and the names of serial tables",
}


def document(name, more=""):
    return f'{{"id":"{name}",{more}{FIELDS}}}'


def has_all_values(text):
    return all(value in text for value in (BIG, HUGE, NAME, TEXT, DEEP))


class Commands:
    """Runs commands at one node, and has a collection of its own, whose document `a` has the values."""

    def __init__(self, node, folder, collection):
        self.node, self.folder, self.collection = node, folder, collection
        self.revision = self.put("a", document("a"))

    def __call__(self, *words, status=0, **settings):
        """Returns the output, followed by the messages."""
        done = run(self.folder, *words, status=status, cwd=self.folder, CORACLE_NODE=self.node.address, **settings)
        assert not re.search("does not respond like|responded with status", done.stderr)
        return done.stdout + done.stderr

    def offline(self, *words, **settings):
        return self(*words, "--data-dir", self.node.data_dir, **settings)

    def put(self, name, body, collection=None):
        answer = self.node.put(name, body, collection or self.collection)
        assert answer.status in (200, 201), answer
        return answer.revision

    def stored(self, name, collection=None):
        answer = self.node.get(document_path(collection or self.collection, name))
        return answer.body.decode() if answer.status == 200 else None

    def set_schema(self, schema, *options, **settings):
        return self("schema", self.collection, "--set", "-", *options, input=schema, **settings)


@pytest.fixture(scope="module")
def shared_node(tmp_path_factory):
    maker = Maker(tmp_path_factory.mktemp("shared"))
    yield maker(1).start().wait_leader()
    maker.close()


@pytest.fixture
def coracle(shared_node, tmp_path, request):
    return Commands(shared_node, tmp_path, request.node.name)


@pytest.fixture
def alone(make_cluster, tmp_path):
    """For the commands that concern a whole cluster."""
    return Commands(make_cluster(1).start().wait_leader(), tmp_path, "items")


def test_every_command_is_covered():
    table = (pathlib.Path(__file__).parents[3] / "src/tools/cmd/commands.h").read_text()
    commands = set(re.findall(r'^ +X\((\w+), "', table, re.MULTILINE))
    tested = {name.split("_")[1] for name in globals() if name.startswith("test_")} & commands
    assert "get" in tested
    assert commands - tested == set(READ_NO_DOCUMENTS), "write test_COMMAND here, or give a reason"


# ---- Documents ----


def test_get(coracle):
    coracle.put("b", '{"type":"about:blank","code":"not_found"}')  # a document, although it looks like a problem
    assert "about:blank" in coracle("get", coracle.collection, "b")
    for options in [], ["--with-revision"], ["--output=text"]:
        assert BIG in coracle("get", coracle.collection, "a", *options)
    assert has_all_values(coracle("get", coracle.collection, "a", "--with-revision"))


def test_add(coracle):
    assert "already has a document" in coracle("add", coracle.collection, '{"id":"a"}', status=CONFLICT)
    coracle("add", coracle.collection, document("b"))
    assert coracle.stored("b") == document("b")


def test_put(coracle):
    put = "put", coracle.collection, "a", document("a")
    coracle(*put, "--if-missing", status=CONFLICT)
    assert str(coracle.revision) in coracle(*put, "--if-revision", 1, status=CONFLICT)
    coracle.set_schema(SCHEMA)
    coracle(*put)
    assert NAME in coracle("put", coracle.collection, "b", f"{{{NAME}:2}}", status=CONFLICT)
    assert BIG in coracle("put", coracle.collection, "b", '{"big":1}', status=CONFLICT)


def test_patch(coracle):
    patch, where = ("patch", coracle.collection), ("--where", f"big:eq={BIG}", "--yes")
    coracle(*patch, "a", '{"n":1}', "--if-revision", 1, status=CONFLICT)
    coracle(*patch, "a", '[{"op":"test","path":"/deep","value":1}]', status=CONFLICT)
    coracle.set_schema(SCHEMA)
    assert NAME in coracle(*patch, f"{{{NAME}:2}}", *where, status=CONFLICT)
    coracle(*patch, '{"n":2}', *where)
    assert has_all_values(coracle.stored("a")) and '"n":2' in coracle.stored("a")


def test_delete(coracle):
    coracle.put("b", document("b"))
    coracle("delete", coracle.collection, "a", "--if-revision", 1, status=CONFLICT)
    coracle("delete", coracle.collection, "a", "--if-revision", coracle.revision)
    assert json.loads(coracle("delete", coracle.collection, "--where", f"big:eq={BIG}", "--yes"))["changed"] == 1
    assert coracle.stored("a") is None and coracle.stored("b") is None


def test_list(coracle):
    coracle.put("b", document("b", '"parent":"a",'))
    for options in [], ["--with-revision"], ["--sort", "huge"], ["--expand", f"parent:{coracle.collection}"]:
        assert has_all_values(coracle("list", coracle.collection, *options))
        assert BIG in coracle("list", coracle.collection, *options, "--output=text")
    assert BIG in coracle("list", coracle.collection, "--group", "big,text")
    coracle("list", coracle.collection, f'{{{NAME}:1,"huge":{HUGE}}}', "--explain")


def test_count(coracle):
    assert coracle("count", coracle.collection, f"{{{SHALLOW_FIELDS}}}") == "1\n"


def test_watch(coracle):
    for output in "json", "text":
        words = "watch", coracle.collection, "--since", 0, "--output", output, "--node", coracle.node.address
        with begin(coracle.folder, *words) as watcher:
            event = next((line for line in watcher.stdout if BIG in line), "")
            watcher.terminate()
            watcher.wait(DEADLINE_S)
        assert has_all_values(event)


def test_lock(coracle):
    coracle.put("taken", document("taken"), "locks")
    assert "is taken" in coracle("lock", "taken", "--wait", 0, "--", "true", status=LOCK_IS_TAKEN)

    # The command adds the values to its own lock's document. The release then finds them in a problem.
    change = f'"$0" patch locks ours \'{{{FIELDS}}}\''
    coracle("lock", "ours", "--seconds", 600, "--", "sh", "-c", change, BINARY)
    assert coracle.stored("ours", "locks") is None


# ---- Collections ----


def test_index(coracle):
    coracle.put("b", document("b"))
    for field in "big", "huge", "text":
        output = coracle("index", "add", coracle.collection, field, "--unique", status=CONFLICT)
        assert "has the same value as" in output
    coracle.set_schema(SCHEMA)
    coracle("index", "add", coracle.collection, "big")
    assert "big" in coracle("index", "list", coracle.collection)


def test_schema(coracle):
    coracle.set_schema(SCHEMA)
    assert coracle("schema", coracle.collection, "--output=json").strip() == SCHEMA
    assert NAME in coracle("schema", coracle.collection, "--output=text")
    assert NAME in coracle("schema", coracle.collection, "--propose")
    for output in "json", "text":
        assert NAME[1:-1] in coracle.set_schema(FORBIDS_NAME, "--output", output, status=CONFLICT).replace('\\"', '"')


def test_reference(coracle):
    coracle.put("b", document("b", f'"parent":{BIG},'))
    declare = "reference", coracle.collection, "parent", "--to", coracle.collection
    assert "Orphans: b" in coracle(*declare, status=CONFLICT)
    coracle.put("b", document("b", '"parent":"a",'))
    coracle(*declare)
    assert "refers to" in coracle("delete", coracle.collection, "a", status=CONFLICT)


def test_declarations(alone):
    file = alone.folder / "declarations.json"
    alone.set_schema(SCHEMA)
    file.write_text(alone("declarations", "dump"))
    alone("declarations", "diff", file)

    alone("schema", "items", "--remove")
    alone("declarations", "apply", file)
    assert json.loads(alone("schema", "items", "--output=json")) == json.loads(SCHEMA)

    file.write_text(f'{{"collections":{{"items":{{"schema":{FORBIDS_NAME}}}}}}}')
    assert "it rejects 1 of 1 documents" in alone("declarations", "apply", file, status=CONFLICT)


def test_import(coracle):
    def counts(lines, *options, status=0):
        words = "import", "-", "--collection", coracle.collection, "--output=json", *options
        output = coracle(*words, input="\n".join(lines), status=status)
        report = json.loads(output.splitlines()[0])
        return {name: report[name] for name in ("created", "replaced", "unchanged", "refused") if report.get(name)}

    assert counts([document("a"), document("b", '"sku":1,')]) == {"created": 1, "unchanged": 1}
    assert counts([document("a"), '{"id":"b"}'], status=FAILED) == {"unchanged": 1, "refused": 1}
    assert counts([document("a"), document("b", '"sku":2,')], "--existing=replace") == {"unchanged": 1, "replaced": 1}

    coracle.set_schema(SCHEMA)
    assert counts([f'{{"id":"c",{NAME}:2}}', '{"id":"a"}'], status=FAILED) == {"refused": 2}
    coracle("index", "add", coracle.collection, "sku", "--unique")
    by = "--by=sku", "--existing=merge"
    assert counts(['{"sku":2,"n":1}'], *by) == {"replaced": 1}
    assert counts([f'{{"sku":2,"n":2,{SHALLOW_FIELDS}}}'], *by) == {"replaced": 1}
    assert counts([coracle.stored("b")], "--by=sku", "--existing=replace") == {"unchanged": 1}
    assert counts([f'{{"sku":2,{NAME}:2}}'], *by, status=FAILED) == {"refused": 1}
    assert has_all_values(coracle.stored("b"))


def test_export(coracle):
    coracle.set_schema(SCHEMA)
    assert has_all_values(coracle("export", coracle.collection))
    assert BIG in coracle("export", coracle.collection, "--format=csv")
    assert "cannot hold the character U+0000" in coracle(
        "export", "--tables", coracle.collection, "--format=postgresql", status=FAILED)
    coracle("export", "--tables", coracle.collection, "--format=sqlite", "--file", "out.db")
    database = sqlite3.connect(coracle.folder / "out.db")
    assert DEEP in database.execute(f"SELECT * FROM {coracle.collection}").fetchone()
    database.close()


def test_sql(coracle):
    coracle.set_schema(SCHEMA)
    found = coracle("sql", f'SELECT text, deep, "_*_name" AS n FROM {coracle.collection}')
    assert found == f'{{"text":{TEXT},"deep":{DEEP},"n":1}}\n'
    for field in "big", "huge":
        assert "more digits than SQLite keeps" in coracle("sql", f"SELECT {field} FROM {coracle.collection}", status=2)


def test_drop(coracle):
    coracle.set_schema(SCHEMA)
    coracle("drop", coracle.collection, "--declarations", "--yes")
    assert coracle.stored("a") is None
    coracle("schema", coracle.collection, status=MISSING)


# ---- The cluster. Its status and its activity quote the fields of users' queries. ----


@pytest.fixture
def queried(alone):
    """The collection is so large that the node advises an index for the field."""
    alone("import", "-", "--collection", "items", "--new-ids", input="{}\n" * (QUERIED_DOCUMENTS - 1))
    alone("list", "items", f"{{{SHALLOW_FIELDS}}}")
    alone("list", "items", f"{{{NAME}:1}}")
    return alone


def test_status(queried):
    assert json.loads(queried("status", "--output=json"))["nodes"][0]["documents"] == QUERIED_DOCUMENTS


def test_members(queried):
    assert json.loads(queried("members", "--output=json"))["self"] == queried.node.view()["self"]


def test_top(queried):
    report = json.loads(queried("top", "--once", "--all", "--output=json"))
    assert "fault" not in report["nodes"][0]
    assert "?*?name:eq" in [shape["query"] for shape in report["shapes"]]
    assert "?*?name:eq" in queried("top", "--once", "--all", "--output=text")


# ---- Backups and history ----


def test_backup(alone):
    alone.set_schema(SCHEMA)
    alone("backup", "night.ndjson")
    assert has_all_values((alone.folder / "night.ndjson").read_text())
    alone("restore", "night.ndjson", "--check")


def test_restore(alone):
    restore = "restore", "night.ndjson", "--existing=replace", "--yes"
    alone.put("b", "{}")
    alone("backup", "night.ndjson")
    assert "already" in alone("restore", "night.ndjson", status=FAILED)
    assert "2 more exist already" in alone("restore", "night.ndjson", "--existing=keep", "--yes")

    alone("drop", "items", "--yes")
    alone.set_schema(FORBIDS_NAME)
    output = alone(*restore, status=FAILED)
    assert "1 document is restored" in output and f"items/a: The field {NAME}" in output
    assert "items/a" in alone(*restore, "--dry-run", status=FAILED)
    report = json.loads(alone(*restore, "--output=json", status=FAILED).splitlines()[0])
    assert [rejection["id"] for rejection in report["rejections"]] == ["a"]


def test_restore_of_a_schema(alone):
    alone.set_schema(SCHEMA)
    alone("backup", "night.ndjson")
    alone.set_schema("{}")
    output = alone("restore", "night.ndjson", "--existing=replace", "--dry-run")
    assert "replace the schema" in output
    alone("restore", "night.ndjson", "--existing=replace", "--yes")
    assert alone("schema", "items", "--output=json").strip() == SCHEMA and alone.stored("a") == document("a")


def test_history(coracle):
    assert has_all_values(coracle.offline("history", coracle.collection, "a", "--output=json"))
    assert BIG in coracle.offline("history", coracle.collection, "a", "--output=text")
    coracle.set_schema("{}")
    coracle.set_schema(SCHEMA)
    assert "added big" in coracle.offline("history", coracle.collection, "--output=text")


def test_undo(coracle):
    undo = "undo", coracle.collection, "--to", coracle.put("b", document("b")), "--yes"
    coracle("delete", coracle.collection, "--where", f"big:eq={BIG}", "--yes")
    coracle.set_schema(FORBIDS_NAME)
    assert NAME in coracle.offline(*undo, status=CONFLICT)
    coracle("schema", coracle.collection, "--remove")
    coracle.offline(*undo, "--diff")
    assert coracle.stored("a") == document("a") and coracle.stored("b") == document("b")


def test_undo_beside_a_writer(coracle):
    """The document gets the values while the undo asks, so they come back in the problem of its write."""
    before = coracle.put("b", '{"n":1}')
    coracle.put("b", '{"n":2}')
    terminal = Terminal(coracle.folder, "undo", coracle.collection, "--to", str(before),
                        "--node", coracle.node.address, "--data-dir", str(coracle.node.data_dir))
    terminal.wait("Continue?")
    coracle.put("b", document("b"))
    terminal.end(b"y\n")
    assert "changed" in terminal.read() and coracle.stored("b") == document("b")


def test_undo_of_a_schema(coracle):
    coracle.set_schema(SCHEMA)
    before = coracle.put("b", "{}")
    coracle.set_schema('{"type":"object"}')
    coracle.offline("undo", coracle.collection, "--to", before, "--declarations", "--yes")
    assert coracle("schema", coracle.collection, "--output=json").strip() == SCHEMA


def test_forget(alone):
    alone.set_schema(SCHEMA)
    alone("forget", "--yes")
    assert alone.stored("a") == document("a")


def test_inspect(alone):
    alone.set_schema(SCHEMA)
    alone.node.stop()
    alone("inspect", alone.node.data_dir, "--log")
    for line in alone("inspect", alone.node.data_dir, "--log", "--json").splitlines():
        json.loads(line)


def test_recover(alone):
    alone.set_schema(SCHEMA)
    until = alone.put("b", "{}")
    alone("drop", "items", "--yes")
    alone.node.stop()
    alone("recover", alone.node.data_dir, "--until", until, "--yes")
    alone.node.start().wait_ready()
    assert alone.stored("a") == document("a")
