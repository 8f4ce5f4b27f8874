"""`coracle schema`. A proposed schema must be one that a node takes, and that all documents pass."""

import json
import random

import pytest
from fake_node import VIEW, each_look, ok, problem
from lines import check_created, import_lines
from process import run

USAGE, MISSING, CONFLICT = 2, 3, 4


@pytest.fixture
def schema(tmp_path, shared_trio):
    """Runs the command at a follower, and checks its exit status."""
    leader = shared_trio.wait_leader()
    follower = next(node for node in shared_trio.nodes if node is not leader)
    return lambda *words, status=0, **more: run(
        tmp_path, "schema", *words, "--node", follower.address, status=status, **more
    )


@pytest.fixture
def fill(shared_trio):
    def store(name, documents):
        lines = "".join(f"{json.dumps(document)}\n" for document in documents).encode()
        check_created(import_lines(shared_trio.wait_leader(), name, lines), len(documents))

    return store


def test_propose_set_show_and_remove(schema, fill, tmp_path):
    assert "no documents" in schema("items", "--propose", status=MISSING).stderr
    assert "items has no schema" in schema("items", status=MISSING).stderr
    fill("items", [
        {"id": "a", "price": 1, "tags": ["x", None], "size": {"cm": 3}, "\x9b": {}},
        {"id": "b", "price": 1.5, "tags": []},
    ])
    proposal = schema("items", "--propose").stdout
    assert proposal == """{
  "type": "object",
  "properties": {
    "price": {"type": "number"},
    "tags": {
      "type": "array",
      "items": {"type": ["string", "null"]}
    },
    "size": {
      "type": "object",
      "properties": {
        "cm": {"type": "integer"}
      },
      "required": ["cm"],
      "additionalProperties": false
    },
    "\\u009b": {"type": "object"}
  },
  "required": ["price", "tags"],
  "additionalProperties": false
}
"""
    (tmp_path / "items.json").write_text(proposal)
    assert "fits the 2 documents" in schema("items", "--set", tmp_path / "items.json", "--dry-run").stdout
    schema("items", status=MISSING)
    schema("items", "--set", tmp_path / "items.json")

    stricter = proposal.replace('"number"', '"integer"')
    for more in ([], ["--dry-run"]):
        done = schema("items", "--set", "-", *more, input=stricter, status=CONFLICT)
        assert "rejects 1 of 2 documents" in done.stderr and "price" in done.stdout and "\x9b" not in done.stdout
    done = schema("items", "--set", "-", "--output", "json", input=stricter, status=CONFLICT)
    assert json.loads(done.stdout)["documents"][0]["id"] == "b"
    assert schema("items").stdout == proposal
    schema("items", "--set", "-", "--keep-existing", input=stricter)
    assert json.loads(schema("items", "--output", "json").stdout) == json.loads(stricter)
    assert "Removed" in schema("items", "--remove").stdout
    assert schema("items", "--remove", "--output", "json").stdout == '{"removed":false}\n'


def test_mistakes(schema, tmp_path):
    for words, text in (
        ([], "COLLECTION is missing"), ([".", "--remove"], "not a collection's name"),
        (["x", "--remove", "--dry-run"], "need --set"), (["x", "--remove", "--propose"], "exclude each other"),
        (["x", "--set", "-", "--dry-run", "--keep-existing"], "leave out"), (["x", "--set", "none"], "cannot be read"),
    ):
        assert text in schema(*words, status=USAGE).stderr
    assert "not valid JSON" in schema("x", "--set", "-", input="", status=USAGE).stderr
    assert "type" in schema("x", "--set", "-", input='{"type": "text"}', status=USAGE).stderr


def test_other_commands_give_up_at_once(schema, shared_trio, tmp_path):
    node = shared_trio.wait_leader().address
    schema("locks", "--set", "-", input='{"required": ["owner"]}')
    assert "owner" in run(tmp_path, "put", "locks", "a", "{}", status=CONFLICT, CORACLE_NODE=node).stderr
    assert "owner" in run(tmp_path, "lock", "a", "--", "true", status=125, CORACLE_NODE=node).stderr


def random_value(chance, depth):
    kind = chance.randrange(8 if depth else 5)
    if kind < 5:
        return [None, True, "s", 10**30, 0.5][kind]
    parts = [random_value(chance, depth - 1) for _ in range(chance.randrange(4))]
    return parts if kind == 5 else dict(zip(chance.sample(["id", "a", "", "$ref", "a/~", '"\0', "é"], 3), parts))


SHAPES = {
    "random": lambda chance: [{"v": random_value(chance, 5), "w": [random_value(chance, 2)]} for _ in range(300)],
    "deep": lambda _: [json.loads('{"a":' * 63 + "{}" + "}" * 63), json.loads('{"b":' + "[" * 63 + "]" * 63 + "}")],
    "maps": lambda _: [{"n": n, "seen": {f"user {n}": {"at": n}}, "last": 1} for n in range(500)],
    "wide": lambda _: [{f"f{n}": {f"g{m}": m for m in range(30)} for n in range(250)}, {}],
    "names": lambda _: [{f"{n}" + "\x7f" * 500: n for n in range(100)}, {"x" * 70000: 1}],
}


@pytest.mark.parametrize("name", SHAPES)
def test_the_documents_pass_their_proposal(schema, fill, name):
    documents = SHAPES[name](random.Random(1))
    fill(name, documents)
    proposal = schema(name, "--propose").stdout
    result = json.loads(schema(name, "--set", "-", "--output", "json", input=proposal).stdout)
    assert (result["checked"], result["violations"]) == (len(documents), 0)
    if name == "maps":
        integer = {"type": "integer"}
        assert json.loads(proposal)["properties"] == {"n": integer, "seen": {"type": "object"}, "last": integer}


def test_warnings_and_nullable(schema, fill, tmp_path):
    fill("notes", [{"id": "a", "text": None}])
    file = tmp_path / "notes.json"
    file.write_text(json.dumps({"properties": {"text": {"type": "string", "nullable": True}}, "\x1b[2J": 1}))
    assert "declare the schema with --nullable." in schema("notes", "--set", str(file), status=USAGE).stderr
    assert "\x1b" not in schema("notes", "--set", str(file), "--nullable", status=USAGE).stderr
    said = schema("notes", "--set", str(file), "--no-strict", status=CONFLICT).stderr
    assert "warning: The keyword at /properties/text/nullable is ignored" in said and "\x1b" not in said
    assert schema("notes", "--set", str(file), "--nullable", "--no-strict").stderr.count("warning") == 1
    assert "needs --set" in schema("notes", "--nullable", status=USAGE).stderr


def test_a_removal_whose_response_is_lost_points_to_the_history(fake_node, tmp_path):
    node = fake_node("a")
    node.replies["GET", VIEW] = ok(node.view([node.member()]))
    missing = problem(404, "schema_not_found", "There is no schema.")
    node.replies["DELETE", "/v1/collections/items/schema/current"] = each_look((502, "", {}), missing)
    words = ("schema", "items", "--remove", "--output=text", "--node", node.address)
    assert "'coracle history' shows" in run(tmp_path, *words, status=0).stderr
    assert run(tmp_path, *words, status=0).stderr == ""
