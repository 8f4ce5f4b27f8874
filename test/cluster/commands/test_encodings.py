"""A list of names, as computers in many countries save it, is stored right or refused for its encoding. Once that is
named, it is stored right. The console gets the same lists in test/clients/console/console_import.test.js."""

import itertools
import json
import re
from pathlib import Path

import process
import pytest

pytestmark = pytest.mark.long

LISTS = json.loads((Path(__file__).parents[2] / "csv" / "names.json").read_text(encoding="utf-8"))
COLLECTIONS = (f"names{i}" for i in itertools.count())
TYPES = {"csv": "text/csv", "json": "application/x-ndjson", "ndjson": "application/x-ndjson"}
in_each_encoding = pytest.mark.parametrize("saved", LISTS, ids=lambda saved: saved["encoding"])
in_each_form = pytest.mark.parametrize("form", TYPES)


@pytest.fixture
def node(shared_trio):
    return shared_trio.wait_leader()


def documents_of(saved):
    return [{"id": f"a{i}", "name": name} for i, name in enumerate(saved["names"])]


def text_of(documents, form):
    if form == "csv":
        return "id,name\r\n" + "".join(f"{one['id']},{one['name']}\r\n" for one in documents)
    if form == "json":
        return json.dumps(documents, ensure_ascii=False, indent=2)
    return "".join(json.dumps(one, ensure_ascii=False) + "\r\n" for one in documents)


def run(node, *words, **settings):
    return process.run("/nowhere", *words, "--node", node.address, text=False, **settings)


def stored(node, collection):
    return [json.loads(line) for line in run(node, "export", collection, "--allow-empty", status=0).stdout.splitlines()]


def post(node, collection, file, content_type, **headers):
    return node.request("POST", f"/v1/collections/{collection}", file, {"Content-Type": content_type} | headers)


def assert_names_the_cause(message):
    assert "another encoding" in message and "Save it as UTF-8" in message
    assert set(re.findall(r"(?:encoding|charset)=([\w-]+)", message)) == {"NAME"}, "no encoding is offered to paste"


@in_each_form
@in_each_encoding
def test_by_command(node, tmp_path, saved, form):
    collection, documents = next(COLLECTIONS), documents_of(saved)
    file = tmp_path / f"{collection}.{form}"
    file.write_bytes(text_of(documents, form).encode(saved["encoding"]))
    if saved.get("hasMark"):
        run(node, "import", file, status=0)
    else:
        assert_names_the_cause(run(node, "import", file, status=1).stderr.decode())
        assert stored(node, collection) == []
        run(node, "import", file, "--encoding", saved["encoding"], status=0)
    assert stored(node, collection) == documents


@in_each_form
@in_each_encoding
def test_by_http(node, saved, form):
    collection, documents = next(COLLECTIONS), documents_of(saved)
    file = text_of(documents, form).encode(saved["encoding"])
    reply = post(node, collection, file, TYPES[form])
    if not saved.get("hasMark"):
        assert_names_the_cause(reply.body.decode())
        assert stored(node, collection) == []
        post(node, collection, file, f"{TYPES[form]}; charset={saved['encoding']}")
    assert stored(node, collection) == documents


@in_each_encoding
def test_other_commands_that_take_a_file(node, saved):
    collection, name = next(COLLECTIONS), saved["names"][0]
    schema = {"properties": {"name": {"const": name}}}
    for words, content in [
        (["schema", collection, "--set", "-"], schema),
        (["declarations", "diff", "-"], {"collections": {collection: {"schema": schema}}}),
        (["add", collection], {"id": "a", "name": name}),
        (["put", collection, "b"], {"name": name}),
        (["patch", collection, "c", "--create"], {"name": name}),
    ]:
        text = json.dumps(content, ensure_ascii=False)
        file = text.encode(saved["encoding"])
        if saved.get("hasMark"):
            run(node, *words, input=file, status=0)
        else:
            assert_names_the_cause(run(node, *words, input=file, status=2).stderr.decode())
            run(node, *words, "--encoding", saved["encoding"], input=file, status=0)
    run(node, "put", collection, "d", input=text.encode("utf-8-sig"), status=0)
    assert stored(node, collection) == [{"id": key, "name": name} for key in "abcd"]


def long_list():
    """Over 1 MB, so that it is read in many pieces. Only the last name is not ASCII."""
    return [{"id": f"{i:05}", "name": "x" * 400} for i in range(3000)] + [{"id": "z", "name": "Rīga"}]


def test_the_last_line_of_a_long_file_stops_the_import_before_its_first_write(node, tmp_path):
    file = tmp_path / "late.ndjson"
    file.write_bytes(text_of(long_list(), "ndjson").encode("windows-1257"))
    assert b"line 3001 is not valid UTF-8" in run(node, "import", file, status=1).stderr
    assert stored(node, "late") == []

    # A pipe cannot be checked ahead. It stops at the fault, and can be repeated.
    words = ["import", "-", "--collection=late"]
    assert b"line 3001 is not valid UTF-8" in run(node, *words, input=file.read_bytes(), status=1).stderr
    run(node, *words, "--encoding=windows-1257", input=file.read_bytes(), status=0)
    assert stored(node, "late") == long_list()


def test_a_converted_pipe_fills_a_serial_table(node):
    """Such a pipe is read twice, from a copy."""
    schema = {"properties": {"id": {"type": "integer", "x-serial": True}, "name": {"type": "string"}}}
    run(node, "schema", "serial", "--set", "-", "--table", input=json.dumps(schema).encode(), status=0)
    names = [{"name": f"Rīga {i} " + "ā" * 400} for i in range(1500)]
    file = text_of(names, "ndjson").encode("windows-1257")
    run(node, "import", "-", "--collection=serial", "--encoding=windows-1257", input=file, status=0)
    assert stored(node, "serial") == [{"id": i + 1} | one for i, one in enumerate(names)]


@pytest.mark.parametrize("form", ["json", "ndjson"])
def test_a_long_body_is_converted_while_it_comes(node, form):
    collection, file = next(COLLECTIONS), text_of(long_list(), form).encode("utf-16")
    for _ in range(2):  # The second request is a replay.
        reply = post(node, collection, file, TYPES[form], Prefer="return=minimal", **{"Idempotency-Key": collection})
        assert reply.status == 200 and b'"status"' not in reply.body
    assert stored(node, collection) == long_list()


def test_a_body_ends_at_its_first_invalid_character(node):
    file = b'{"id":"a"}\n{"id":"b","name":"\x81"}\n' + b'{"id":"c"}\n' * 200_000
    reply = post(node, "broken?summary=true", file, "application/x-ndjson; charset=windows-1252")
    first, fault, last = map(json.loads, reply.body.splitlines())
    assert (first["status"], fault["line"], fault["status"]) == (201, 2, 400)
    assert "all later ones were not stored: line 2 is not valid windows-1252" in fault["detail"]
    assert last == {"summary": {"created": 1, "replaced": 0, "failed": 1}}


@pytest.mark.parametrize("encoding, name", [
    ("Shift_JIS", '日本 \\ "~"'), ("sjis", "表\\~"), ("MS_Kanji", "\\~"), ("cp1252", "Zoë €"), ("CP1257", "Rīga"),
    ("iso-8859-13", "Rīga"), ("latin2", "Łódź"), ("gb2312", "北京"), ("utf_8", "Rīga"),
])
def test_the_command_and_http_take_the_same_names(node, encoding, name):
    by_command, by_http, documents = next(COLLECTIONS), next(COLLECTIONS), [{"id": "a", "name": name}]
    file = text_of(documents, "ndjson").encode(encoding)
    run(node, "import", "-", "--collection", by_command, "--encoding", encoding, input=file, status=0)
    post(node, by_http, file, f"application/x-ndjson; charset={encoding}")
    assert stored(node, by_command) == stored(node, by_http) == documents


def test_a_refused_name_is_blamed_on_its_source(node):
    detail = post(node, "rare", b"a\n1\n", "text/csv; charset=iso-2022-cn-ext").json()["detail"]
    assert "charset of Content-Type" in detail and detail.endswith("euc-kr.")
    assert "parameter encoding" in post(node, "rare?encoding=utf-7", b"a\n1\n", "text/csv").json()["detail"]


def test_iso_2022_jp_needs_its_name(node, tmp_path):
    documents, path = [{"id": "a", "name": "名前"}], tmp_path / "jis.csv"
    path.write_bytes(text_of(documents, "csv").encode("iso-2022-jp"))
    for message in run(node, "import", path, status=1).stderr, post(node, "jis", path.read_bytes(), "text/csv").body:
        assert b"line 2 has the escape sequence" in message
        assert_names_the_cause(message.decode())
    assert stored(node, "jis") == []
    run(node, "import", path, "--encoding=iso-2022-jp", status=0)
    assert stored(node, "jis") == documents


@pytest.mark.parametrize("line", [b"{}\0", b"{}\x1b$"])
def test_an_early_bad_byte_costs_only_its_line(node, line):
    collection = next(COLLECTIONS)
    post(node, collection, line + b'\n{"id":"a"}\n', TYPES["ndjson"])
    assert stored(node, collection) == [{"id": "a"}]


def test_an_export_with_that_escape_sequence_comes_back(node, tmp_path):
    documents, path = [{"id": "a", "name": "\x1b$B"}], tmp_path / "escaped.csv"
    post(node, "exported", text_of(documents, "ndjson").encode(), TYPES["ndjson"])
    run(node, "export", "exported", "--file", path, status=0)
    run(node, "import", path, "--exported", status=0)
    assert stored(node, "escaped") == documents
