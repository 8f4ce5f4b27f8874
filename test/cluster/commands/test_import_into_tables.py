"""Files of other programs fill a table, as CSV and as JSON, by the command and over HTTP. A proposal makes one."""

import itertools
import json
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import process
import pytest
from cluster import Maker

Json = dict[str, Any]
TEXT, NUMBER, INTEGER, BOOLEAN = ({"type": [name, "null"]} for name in ("string", "number", "integer", "boolean"))
TIME, DATE, UUID = (TEXT | {"format": name} for name in ("date-time", "date", "uuid"))
ENUM: Json = {"enum": ["open", "done", " done"]}
SERIAL: Json = {"type": "integer", "x-serial": True}
MOMENT, UNIX_S = "2026-03-01T11:00:00.000Z", 1772362800
NAMES = (f"table{i}" for i in itertools.count())


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    maker = Maker(tmp_path_factory.mktemp("tables"))
    yield maker(1).start().wait_leader()
    maker.close()


class Table:
    def __init__(self, node: Any, folder: Path, way: str = "command") -> None:
        self.node, self.folder, self.way, self.name = node, folder, way, next(NAMES)
        self.path = f"/v1/collections/{self.name}"

    def declare(self, *required: str, **fields: Json) -> "Table":
        schema = json.dumps({"properties": fields, "required": required})
        assert self.node.request("PUT", f"{self.path}/schema/current?table=true", schema).status == 201
        return self

    def run(self, *words: Any, **settings: Any) -> Any:
        return process.run(self.folder, *words, "--node", self.node.address, **settings)

    def post(self, text: str, parameters: Json) -> list[Json]:
        headers = {"Content-Type": "application/x-ndjson" if text[0] == "{" else "text/csv"}
        reply = self.node.request("POST", f"{self.path}?{urlencode(parameters)}", text.encode(), headers)
        return [json.loads(line) for line in reply.body.splitlines()]

    def load(self, text: str, **options: str) -> str:
        """Imports the text, and returns all that the user is told. It has each offered option as name=value."""
        if self.way == "command":
            (self.folder / "rows").write_text(text)
            words = [f"--{name}={value}" for name, value in options.items()]
            result = self.run("import", self.folder / "rows", "--collection", self.name, *words)
            return str(result.stdout + result.stderr)
        lines = self.post(text, options | {"summary": "true"} | ({"convert": "true"} if text[0] == "{" else {}))
        questions = [each for line in lines for each in line.get("questions", []) + line.get("optional_questions", [])]
        return str([lines, [f"{c['parameter']}={c.get('value')}" for each in questions for c in each["choices"]]])

    def documents(self, query: str = "") -> Any:
        """A number with a point is returned as text, since 2.0 equals 2 in Python."""
        return json.loads(self.node.get(f"{self.path}?{query}").body, parse_float=str)

    def values(self) -> list[Any]:
        return [document.get("v") for document in self.documents()]


@pytest.fixture(params=["command", "http"])
def table(server: Any, tmp_path: Path, request: pytest.FixtureRequest) -> Table:
    return Table(server, tmp_path, request.param)


def as_json(rows: list[Json]) -> str:
    return "".join(json.dumps(row) + "\n" for row in rows)


def as_csv(rows: list[Json]) -> str:
    return "".join(";".join(map(str, cells)) + "\n" for cells in [rows[0], *(row.values() for row in rows)])


def column(*values: Any) -> list[Json]:
    return [{"id": f"r{i}", "v": value} for i, value in enumerate(values)]


Form = Callable[[list[Json]], str]
in_both_forms = pytest.mark.parametrize("form", [as_csv, as_json])


@in_both_forms
def test_unambiguous_spellings_need_no_option(table: Table, form: Form) -> None:
    table.declare(id=SERIAL, firstName=TEXT, boss=INTEGER, price=NUMBER, paid=BOOLEAN, a=ENUM, b=ENUM, at=TIME,
                  day=DATE, tags={"type": "array"})
    name = "x" * 20000  # The node takes this line in several steps.
    table.load(form([{"ID": 3.0, "First Name": name, "boss": 20.0, "price": 2.0, "PAID": 0, "a": " open ", "b": " done",
                      "at": UNIX_S * 1000, "day": "2026-03-01 00:00:00", "tags": "[1]"}]))
    assert table.documents() == [{"id": 3, "firstName": name, "boss": 20, "price": "2.0", "paid": False, "a": "open",
                                  "b": " done", "at": MOMENT, "day": "2026-03-01", "tags": [1]}]


@in_both_forms
@pytest.mark.parametrize("row, option, value, stored", [
    ({"paid": "2026-03-01 11:00:00"}, "timezone", "UTC", MOMENT),
    ({"paid": -1.5}, "unix", "seconds", "1969-12-31T23:59:58.500Z"),
    ({"paid": 2026030111}, "unix", "milliseconds", "1970-01-24T10:47:10.111Z"),
    ({"extra": "x", "paid": MOMENT}, "skip", "extra", MOMENT),
    ({"piad": MOMENT}, "rename", "piad=paid", MOMENT),
])
def test_a_refusal_names_its_option(table: Table, form: Form, row: Json, option: str, value: str, stored: str) -> None:
    text = form([row | {"id": "a"}])
    assert f"{option}={value}" in table.declare(paid=TIME).load(text) and table.documents() == []
    table.load(text, **{option: value})
    assert table.documents() == [{"id": "a", "paid": stored}]


@in_both_forms
@pytest.mark.parametrize("rename", ["a", "a=", "a=b"])
def test_a_wrong_renaming_stores_nothing(table: Table, form: Form, rename: str) -> None:
    assert table.load(form([{"id": "x", "a": 1, "b": 2}]), rename=rename) and table.documents() == []


@in_both_forms
def test_options_work_without_a_schema(table: Table, form: Form) -> None:
    text = form([{"id": "x", "a": 1, "b": 2, "at": "2026-03-01 12:00", "due": "soon", "c": 3}])
    assert "“due”: some" in table.load(text, rename="a=b,b=a", skip="c", times="at,due", timezone="Europe/Berlin")
    assert table.documents() == [{"id": "x", "b": 1, "a": 2, "at": MOMENT, "due": "soon"}]
    assert "“typo”" in table.load(text, skip="typo")


@in_both_forms
@pytest.mark.parametrize("name", ["old", "v"])
def test_times_of_a_renamed_column(table: Table, form: Form, name: str) -> None:
    told = table.load(form([{"id": "a", "old": UNIX_S}]), rename="old=v", times=name, unix="seconds")
    assert table.values() == [MOMENT] and "no document has" not in told


def test_row_numbers_of_pandas(table: Table) -> None:
    text = ",id,v\n0,a,x\n"
    assert "skip=column1" in table.declare(v=TEXT).load(text)
    table.load(text, skip="#1")
    assert table.documents() == [{"id": "a", "v": "x"}]


def test_json_that_stays_text_is_pointed_out(table: Table) -> None:
    row = {"id": "a", "v": '{"n": 1}', "text": "[1]", "plain": ""}
    told = table.declare(v={}, text=TEXT, plain={}).load(as_json([row]))
    assert "“v”: strings that look like JSON" in told and told.count("look like JSON") == 1
    assert table.documents() == [row]


@in_both_forms
def test_a_name_that_fits_two_fields_is_not_guessed(table: Table, form: Form) -> None:
    assert "rename=" in table.declare(a_b=TEXT, aB=TEXT).load(form([{"id": "x", "AB": "y"}]))
    assert table.documents() == []


@in_both_forms
def test_unusual_uuids_are_refused(table: Table, form: Form) -> None:
    told = table.declare(a=UUID).load(form([{"id": "x", "a": "0F8FAD5B-D9CB-469F-A165-70867728950E"}]))
    assert "must be a UUID in lower case" in told and "UUIDs are compared" not in told and table.documents() == []


@in_both_forms
def test_unusual_uuids_get_a_warning_where_the_format_is_a_note(table: Table, form: Form) -> None:
    usual = "0f8fad5b-d9cb-469f-a165-70867728950e"
    bare = usual.replace("-", "")
    row = {"id": usual.upper(), "a": usual, "b": bare, "c": f"{{{usual}}}", "hash": bare}
    schema = {"properties": {"a": UUID, "b": UUID, "c": UUID, "hash": TEXT}}
    path = f"{table.path}/schema/current?table=true&formats=false"
    assert table.node.request("PUT", path, json.dumps(schema)).status == 201
    told = table.load(form([row]))
    assert [name for name in row if f"“{name}”: UUIDs" in told] == ["id", "b", "c"] and table.documents() == [row]


@pytest.mark.parametrize("field, cells, values", [
    (TIME, [UNIX_S, f"{UNIX_S}.0"], [MOMENT, MOMENT]), (TIME, [UNIX_S, UNIX_S * 1000], []),
    (TIME, [UNIX_S, MOMENT], [MOMENT]),
    (BOOLEAN | {"default": True}, ["checked", ""], [True, False]),
    (BOOLEAN, ["Checked", "unchecked", ""], [True, False, None]),
])
def test_the_whole_column_decides(table: Table, field: Json, cells: list[Any], values: list[Any]) -> None:
    table.declare(v=field).load(as_csv(column(*cells)))
    assert table.values() == values


def test_an_empty_column_in_another_case_leaves_the_default(table: Table) -> None:
    table.declare(v=INTEGER | {"default": 5}).load("id,V\na,\n")
    assert table.values() == [5]


@pytest.mark.parametrize("field, word", [(TIME, "null"), (BOOLEAN, "NA"), (ENUM, "None")])
def test_a_word_for_null_is_named_with_the_columns_that_keep_it(table: Table, field: Json, word: str) -> None:
    text = f"id,v,other\na,{word},\nb,x,{word}\n"
    told = table.declare(v=TEXT, other=field).load(text)
    assert f"null={word}" in told and "stays as text in “v”" in told and table.values() == [word]
    table.load(text, null=word, existing="replace")
    assert table.values() == [None, "x"]


@pytest.mark.parametrize("way, form", [("command", as_csv), ("command", as_json), ("http", as_csv)])
def test_the_id_column_stays_if_it_is_required(server: Any, tmp_path: Path, way: str, form: Form) -> None:
    for field, value, required in [(TEXT, "007", ["v"]), (INTEGER, 7, ["v"]), (TEXT, "x", [])]:
        table = Table(server, tmp_path, way).declare(*required, v=field, name=TEXT)
        table.load(form([{"V": value, "name": "Oar"}]), id="V")
        [document] = table.documents()
        assert (str(document["id"]), document.get("v")) == (str(value), value if required else None)


WAYS_WITH_ID = pytest.mark.parametrize("way, form", [("command", as_csv), ("command", as_json), ("http", as_csv)])


@WAYS_WITH_ID
@pytest.mark.parametrize("field, old, new, current", [
    ({"type": "string"}, "kim@old.example", "a,\\ b", "kim@new.example"), (TEXT | {"default": "-"}, "007", "7", None),
    ({"type": "integer"}, 7, 8, 70),
])
def test_a_merge_copies_the_id_only_into_new_documents(
    server: Any, tmp_path: Path, way: str, form: Form, field: Json, old: Any, new: Any, current: Any
) -> None:
    table = Table(server, tmp_path, way).declare("v", v=field, n=INTEGER)
    table.post(as_json([{"id": old, "v": current, "n": 0}]), {})
    rows = [{"V": name, "n": n} for n, name in enumerate([old, new, old, new])]
    # Only JSON may repeat an id.
    for part in [rows[:2], rows[2:]] if form is as_csv else [rows]:
        table.load(form(part), id="V", existing="merge")
    assert {str(row["id"]): (row["v"], row["n"]) for row in table.documents()} == {
        str(old): (current, 2), str(new): (new, 3)}
    table.load(form(rows[:1]), id="V", existing="replace")
    assert server.get(f"{table.path}/{old}").json()["v"] == old


def test_a_dry_run_shows_which_rows_get_a_copy_of_the_id(server: Any, tmp_path: Path) -> None:
    table = Table(server, tmp_path).declare("v", v=TEXT | {"maxLength": 3}, n=INTEGER)
    table.post(as_json([{"id": "old", "v": "x"}]), {})
    for existing, copies in (("merge", [None, "new", None]), ("replace", ["old", "new", None])):
        _, *rows = table.post("v,n\nold,1\nnew,2\nlong,3\n", {"id": "v", "existing": existing, "dry_run": "true"})
        assert [row["document"].get("v") for row in rows] == copies


def test_a_merge_of_many_ids_keeps_the_values_of_the_file(server: Any, tmp_path: Path) -> None:
    table = Table(server, tmp_path).declare("v", v={"type": "string"}, n=INTEGER)
    names = [f"member{i:04}@example.org" for i in range(1000)]
    table.post(as_json([{"id": name, "v": "stored"} for name in names[::2]]), {})
    rows: list[Json] = [{"V": name, "n": 1} for name in names]
    rows[0]["v"] = "given"
    table.load(as_json([{"V": "x" * 9000}, *rows]), id="V", existing="merge")
    expected = ["given"] + [name if i % 2 else "stored" for i, name in enumerate(names)][1:]
    assert [row["v"] for row in table.documents("limit=1000")] == expected


@WAYS_WITH_ID
@pytest.mark.parametrize("existing", ["fail", "replace", "merge"])
@pytest.mark.parametrize("field, fitting, filled", [
    ({"type": "integer", "default": 0}, 7, 0), (TEXT | {"pattern": "@"}, "a@b", None),
    ({"enum": ["open", "done"], "default": "open"}, "done", "open"),
])
def test_a_row_does_without_a_copy_of_the_id_that_makes_it_invalid(
    server: Any, tmp_path: Path, way: str, form: Form, existing: str, field: Json, fitting: Any, filled: Any
) -> None:
    table = Table(server, tmp_path, way).declare("v", v=field, n=INTEGER)
    table.load(form([{"v": fitting, "n": 1}, {"v": "x1", "n": 2}]), id="v", existing=existing)
    assert table.values() == [fitting, filled]


@WAYS_WITH_ID
def test_a_refusal_is_about_the_copy_of_the_id_if_the_row_needs_it(
    server: Any, tmp_path: Path, way: str, form: Form
) -> None:
    table = Table(server, tmp_path, way).declare("v", v={"type": "string", "maxLength": 3}, n=INTEGER)
    assert "at most 3" in table.load(form([{"v": "long", "n": 1}]), id="v") and table.values() == []


@pytest.mark.parametrize("second, escapes, values, is_asked", [
    (r"a\nb", "backslash", ['"Ahoy"', "a\nb"], False), (r'"a\"b"', "backslash", ["Ahoy", 'a"b'], False),
    ('"Tide"', "backslash", ["Ahoy", "Tide"], True), ("Tide", "auto", ["Ahoy", "Tide"], True),
])
def test_quotes_among_tabs(table: Table, second: str, escapes: str, values: list[str], is_asked: bool) -> None:
    text = f'id\tv\na\t"Ahoy"\nb\t{second}\n'
    told = table.declare(v=TEXT).load(text, escapes=escapes)
    if is_asked:
        assert "quotes=none" in told and "quotes=double" in told and table.values() == []
        table.load(text, escapes=escapes, quotes="double")
    assert table.values() == values


def test_thousands_that_the_file_contradicts_are_not_silent(table: Table) -> None:
    table.declare(v=NUMBER, w=TEXT | {"type": ["string", "number"]})
    assert "decimal=point" in table.load(as_csv(column(1.125, 2.125, 1.5)), decimal="comma") and table.values() == []
    assert "decimal=point" in table.load("id;v;w\na;1.125;1.5\n", decimal="comma") and table.values() == [1125]
    assert "decimal=point" not in table.load("id;v;w\nb;1.125;1,5\n", decimal="comma")


def test_json_over_http_is_only_converted_on_request(server: Any, tmp_path: Path) -> None:
    table = Table(server, tmp_path).declare(v=BOOLEAN)
    [question] = table.post(as_json(column(1)), {})[0]["optional_questions"]
    assert question["choices"][0]["parameter"] == "convert" and table.documents() == []
    results = table.post('{"v":1}\n[]\n{"v":\n{"v":2}\n{}\n', {"convert": "true"})
    assert [result["status"] < 300 for result in results] == [True, False, False, False, True]


@pytest.mark.parametrize("fields", [{}, {"updated": TIME | {"x-timestamp": "updated"}}])
def test_a_stored_point_is_no_difference(server: Any, tmp_path: Path, fields: Json) -> None:
    table = Table(server, tmp_path).declare(v=INTEGER, w=TEXT, **fields)
    table.post('{"id":"a","v":2.0,"w":"x"}\n{"id":"b","v":2,"w":"2.0,"}', {})
    text = "id;v;w\na;2.0;x\nb;2;2,\n"
    assert "1 unchanged, 1 refused" in table.load(text)
    table.load(text, existing="replace")
    assert table.values() == [2, 2]


def test_refused_rows_keep_their_options(server: Any, tmp_path: Path) -> None:
    table = Table(server, tmp_path).declare("sku", sku=TEXT, v=BOOLEAN, state=ENUM)
    told = table.load(",code,done,State\n0,a,checked,open\n1,b,,opne\n", skip="#1", rename="#3=v,code=sku", id="sku")
    refused = tmp_path / "rows.refused.csv"
    refused.write_text(refused.read_text().replace("opne", "open"))
    process.run(tmp_path, *shlex.split(told.splitlines()[-1])[1:], status=0)
    assert table.documents()[1] == {"id": "b", "sku": "b", "v": False, "state": "open"}


@pytest.mark.parametrize("source", ["file", "pipe", "pipe without a folder"])
def test_long_input_is_read_twice_for_serial_ids(server: Any, tmp_path: Path, source: str) -> None:
    table, file = Table(server, tmp_path).declare(id=SERIAL, v=TEXT), tmp_path / "long.ndjson"
    text = "\ufeff" + as_json([{"v": "x" * 100000}] * 6 + [{"id": 10}])
    file.write_text(text, encoding="utf-8")
    folder = tmp_path / "missing" if "without" in source else tmp_path
    words = ["import", file if source == "file" else "-", "--collection", table.name]
    told = table.run(*words, input=text, status=0, TMPDIR=str(folder)).stderr
    assert [document["id"] for document in table.documents("fields=id")] == list(range(10, 17))
    assert ("held in memory" in told) == ("without" in source) and not list(tmp_path.glob("coracle-import*"))


def test_a_proposed_table_compares_its_stored_times(server: Any, tmp_path: Path) -> None:
    table = Table(server, tmp_path)
    zoned = "2026-03-01 12:00:00.000123+01"
    table.load(as_json([{"id": "a", "at": zoned, "log": [{"at": zoned}], "local": "2026-03-01 12:00", "gone": None}]))
    plain = table.run("schema", table.name, "--propose", status=0)
    assert all(f"the field {path} has" in plain.stderr for path in ("at", "log.*.at", "local", "gone"))
    table.run("schema", table.name, "--set", "-", "--strict", "--dry-run", input=plain.stdout, status=0)

    [pipeline] = [line for line in plain.stderr.replace("ZONE", "Europe/Berlin").splitlines() if "|" in line]
    export, merge = (shlex.split(command)[1:] for command in pipeline.split("|"))
    table.run(*merge, input=table.run(*export, status=0).stdout, status=0)
    proposal = table.run("schema", table.name, "--propose", "--table", status=0)
    assert "compared as text" not in proposal.stderr
    table.run("schema", table.name, "--set", "-", "--table", "--fill", input=proposal.stdout, status=0)
    for path in ("at", "log.*.at", "local"):
        assert len(table.documents(f"{path}:eq=2026-03-01T06:00:00-05:00")) == 1
    for value in ({"by": [1]}, MOMENT):
        table.run("patch", table.name, "a", json.dumps({"gone": value}), status=0)


def test_a_proposed_table_lets_a_field_of_nulls_be_left_out(server: Any, tmp_path: Path) -> None:
    table = Table(server, tmp_path)
    table.load(as_json([{"id": "a", "always": None, "sometimes": None}, {"id": "b", "always": None}]))
    proposal = table.run("schema", table.name, "--propose", "--table", status=0).stdout
    table.run("schema", table.name, "--set", "-", "--table", input=proposal, status=0)
    table.run("put", table.name, "c", "{}", status=0)
    assert table.documents()[-1] == {"id": "c", "always": None}


def test_an_advised_position_is_explained_for_the_refused_file(server: Any, tmp_path: Path) -> None:
    table = Table(server, tmp_path).declare(v=TEXT)
    told = table.load('id,v,"w, x"\na,kept,skipped\n')
    assert "--skip='#3'" in told and "add 1 to each number" in told
    process.run(tmp_path, *shlex.split(told.splitlines()[-1])[1:], "--skip=#4", status=0)
    assert table.documents() == [{"id": "a", "v": "kept"}]
