"""The options of `coracle list`, sizes with units, and the hints that commands give about mistakes."""

import json

import pytest
from client import DEADLINE_S
from fake_node import ok, problem
from process import begin, free_port, run
from terminal import Terminal

USAGE, MISSING = 2, 3


@pytest.fixture(scope="module")
def node(shared_trio, tmp_path_factory):
    """The address of a follower."""
    _, (follower, _) = shared_trio.wait_formed()
    for collection, document in (
        ("users", {"id": "ada", "name": "Ada"}),
        ("orders", {"id": "a", "n": 1, "user": "ada", "to": {"name": "Bea", "at": {"city": "Ulm"}}, "l": [{"p": 1}]}),
        ("orders", {"id": "b", "n": 2, "user": "eve", "to": {"name": "adam"}}),
        ("posts", {"id": "a", "title": "Lamps", "body": "Lights for a small boat"}),
        ("posts", {"id": "b", "title": "Rowing boats", "body": "Small and cheap"}),
    ):
        run(tmp_path_factory.getbasetemp(), "add", collection, json.dumps(document), "--node", follower.address,
            status=0)  # fmt: skip
    return follower.address


@pytest.fixture
def coracle(tmp_path, node):
    return lambda *words, status=0: run(tmp_path, *words, status=status, CORACLE_NODE=node)


def rows(done):
    return [json.loads(line) for line in done.stdout.splitlines()]


def cells(done):
    return [line.split() for line in done.stdout.splitlines()]


def test_where_adds_filters(coracle):
    for command in ("list", "export"):
        found = coracle(command, "--where", "n:gt=1", "orders", "--where", "n:lt=9", "--fields", "id")
        assert rows(found) == [{"id": "b"}]
    assert rows(coracle("count", "orders", "n:gt=1", "--where", '{"user":"ada"}')) == [0]
    assert "FIELD:OPERATOR=VALUE" in coracle("list", "orders", "--where", "n>1", status=USAGE).stderr
    assert "COLLECTION" in coracle("list", "--where", "n:gt=1", status=USAGE).stderr
    assert "64 times" in coracle("list", "orders", *["--where=n:gt=1"] * 65, status=USAGE).stderr


def test_nested_fields_are_columns(coracle):
    words = ["list", "orders", "--output", "text", "--sort", "to.name", "--collation", "caseless", "--fields"]
    assert cells(coracle(*words, "to.name,/to/at/city")) == [["to.name", "to.at.city"], ["adam"], ["Bea", "Ulm"]]
    assert cells(coracle(*words, "to,to.name,l.*.p"))[0] == ["to", "l"]
    assert cells(coracle(*words, "to.name", "--with-revision"))[0] == ["(revision)", "to.name"]


def test_expand(coracle):
    words = ["list", "orders", "--expand", "user:users", "--fields", "n", "--sort", "-n"]
    assert rows(coracle(*words)) == [
        {"document": {"n": 2}, "expanded": {"user": None}},
        {"document": {"n": 1}, "expanded": {"user": {"id": "ada", "name": "Ada"}}},
    ]
    assert cells(coracle(*words, "--output", "text")) == [["n", "user.id", "user.name"], ["2"], ["1", "ada", "Ada"]]


def test_join(coracle):
    words = ["list", "orders", "--join", '{"buyer": {"one": "users", "by": "user"}}', "--sort", "-n"]
    words += ["--fields", "n,buyer"]
    assert rows(coracle(*words)) == [{"n": 2, "buyer": None}, {"n": 1, "buyer": {"id": "ada", "name": "Ada"}}]
    assert cells(coracle(*words, "--output=text")) == [["n", "buyer.id", "buyer.name"], ["2"], ["1", "ada", "Ada"]]
    assert cells(coracle(*words, "n:eq=2", "--output=text")) == [["n", "buyer"], ["2", "null"]]
    assert ["parts.0.name", "buyer"] in cells(coracle(*words, "--explain", "--output", "text"))
    assert "JSON object" in coracle("list", "orders", "--join", "users", status=USAGE).stderr
    assert "COLLECTION" in coracle("list", "--join", "{}", status=USAGE).stderr


BUYER = ["--join", '{"buyer": {"one": "users", "by": "user", "join": {"top": {"first": "orders", "by": "user"}}}}']
DOUBLE = ["--compute", '{"double": {"times": ["n", 2.5]}}']


def test_joined_and_computed_fields(coracle):
    words = ["orders", *BUYER, *DOUBLE, "buyer.name:eq=Ada", "double:gt=1"]
    assert rows(coracle("count", *words)) == [1]
    names, row = cells(coracle("list", *words, "--fields", "n,buyer", "--sort", "buyer.name", "--output=text"))
    assert {("buyer.name", "Ada"), ("buyer.top.n", "1")} <= set(zip(names, row)) and row[-1] == "2.5"
    assert rows(coracle("list", "orders", *DOUBLE, "n:ltField=double", "--fields", "n", "--sort", "-double")) == [
        {"n": 2, "double": 5}, {"n": 1, "double": 2.5},
    ]  # fmt: skip

    # No stored document has these fields, but they are not misspelt.
    empty = coracle("list", *words, "double:gt=9", "usr:eq=ada", "--output=text")
    assert empty.stderr == "hint: no document of orders has the field usr; check its spelling\n"
    assert "JSON object" in coracle("count", "orders", "--compute", "n*2", status=USAGE).stderr
    assert "divide" in coracle("list", "orders", "--compute", '{"x": {"divide": ["n", 2]}}', status=USAGE).stderr


def test_having(coracle):
    words = ["list", "orders", *BUYER, *DOUBLE, "--group", "buyer.name", "--sum", "double", "--output=text"]
    assert cells(coracle(*words, "--having", '{"sum.double": {"lt": 3}}')) == [
        ["buyer.name", "count", "sum.double"], ["Ada", "1", "2.5"],
    ]  # fmt: skip
    assert "JSON object" in coracle(*words, "--having", "count:gt=1", status=USAGE).stderr
    assert "--group" in coracle("list", "orders", "--having", '{"count": 1}', status=USAGE).stderr


def test_export_of_joined_and_computed_fields(coracle):
    words = ["export", "orders", *BUYER, *DOUBLE]
    [order] = rows(coracle(*words, "buyer.name:eq=Ada"))
    assert (order["buyer"]["name"], order["double"]) == ("Ada", 2.5)
    table = coracle(*words, "--format", "csv", "--fields", "n,buyer.name,double", "--sort", "-double").stdout
    assert table.lstrip("\ufeff").splitlines() == ['"n","buyer.name","double"', "2,,5", '1,"Ada",2.5']
    children = '{"orders": {"many": "orders", "by": "user"}}'
    assert "many" in coracle("export", "users", "--join", children, "--format", "csv", status=USAGE).stderr
    assert "NDJSON and CSV" in coracle(*words, "--file", "all.db", status=USAGE).stderr


def test_has_needs_no_reference_in_reads(coracle):
    orphans = '{"$not": {"$has": {"one": "users", "by": "user"}}}'
    for command in ("list", "export"):
        assert rows(coracle(command, "orders", orphans, "--fields", "id")) == [{"id": "b"}]
    for words in (["delete", "orders", "--yes"], ["patch", "orders", "{}", "--yes"], ["watch", "orders"]):
        assert "$has" in coracle(*words, "--where", orphans, status=USAGE).stderr
    assert rows(coracle("count", "orders", orphans)) == [1]


def test_explain(coracle):
    words = ["list", "orders", "user:eq=eve", "--explain"]
    assert [plan["returned"] for plan in rows(coracle(*words))] == [1]
    assert ["page.method", "scan"] in cells(coracle(*words, "--output", "text"))


def test_match_after_the_proposed_declaration(coracle):
    def ids(command, *words):
        return [row["id"] for row in rows(coracle(command, "posts", "--match", *words))]

    (proposed,) = {
        coracle(command, "posts", "--match", "boat", status=USAGE).stderr.partition(": coracle ")[2]
        for command in ("list", "count", "export")
    }
    coracle(*proposed.split())
    assert ids("list", "small boat") == ids("export", "small boat") == ["b", "a"]
    assert ids("list", "cheap ro") == [] and ids("list", "cheap ro", "--words", "typing") == ["b"]
    assert rows(coracle("count", "posts", "--match", "cheap sail", "--words", "any")) == [1]
    words = ["list", "posts", "--match", "boats", "--with-score", "--fields", "title"]
    best, other = rows(coracle(*words, "--with-revision"))
    assert best["score"] > other["score"] and other["document"] == {"title": "Lamps"} and other["revision"] > 0
    assert cells(coracle(*words, "--output", "text"))[0] == ["(score)", "title"]


def test_match_is_refused_where_it_has_no_meaning(coracle):
    for words in (["delete", "posts", "a"], ["patch", "posts", "a", "{}"], ["watch", "posts"], ["undo", "posts"]):
        assert "unknown option --match" in coracle(*words, "--match", "boat", status=USAGE).stderr
    for option in ("--with-score", "--words=any"):
        assert "needs --match" in coracle("list", "posts", option, status=USAGE).stderr


@pytest.mark.parametrize(
    "words, status, output",
    [(["list"], 0, ""), (["count"], 0, "0\n"), (["export"], MISSING, ""), (["get", "a"], MISSING, "")],
)
def test_people_get_a_hint_about_a_misspelt_collection(coracle, words, status, output):
    words = [words[0], "ordres", *words[1:]]
    script, person = (coracle(*words, "--output", form, status=status) for form in ("json", "text"))
    assert script.stdout == person.stdout == output
    assert person.stderr == script.stderr + "hint: the collection ordres has no documents; did you mean orders?\n"


def test_hints_about_fields(coracle, tmp_path, node):
    hint = "hint: no document of orders has the field to.nmae; check its spelling"
    added = coracle("index", "add", "orders", "n,to.nmae")
    assert "Did you mean name instead of nmae?" in added.stderr and rows(added)[0]["member"] == "n,to.nmae"
    assert coracle("index", "add", "orders", "to.quay").stderr == hint.replace("nmae", "quay") + "\n"
    assert coracle("index", "add", "orders", "l.*.p").stderr == coracle("index", "add", "new", "n").stderr == ""
    assert coracle("list", "orders", "to.name:eq=x", "--output", "text").stderr == ""
    terminal = Terminal(tmp_path, "list", "orders", "to.nmae:eq=x", "--output", "json", "--node", node)
    assert (terminal.end(b"")[0], terminal.text.strip()) == (0, hint)


def test_a_terminal_also_lists_tables_without_documents(coracle, tmp_path, node):
    (tmp_path / "schema.json").write_text('{"properties": {"name": {"type": "string"}}}')
    for table in "A", "order", "orders-old", "users", "zones":
        coracle("schema", table, "--set", str(tmp_path / "schema.json"), "--table")
    piped = {row["name"]: str(row["count"]) for row in rows(coracle("list"))}
    assert "zones" not in piped and "zones" not in coracle("list", "--output", "text").stdout
    wanted = sorted({"A": "0", "order": "0", "orders-old": "0", "zones": "0", **piped}.items())
    for limit in 2, 100:
        terminal = Terminal(tmp_path, "list", "--limit", str(limit), "--node", node)
        assert terminal.end(b"")[0] == 0
        assert [tuple(line.split()) for line in terminal.text.splitlines()[1:]] == wanted[:limit]
    coracle("schema", "--remove", "users")


def test_a_terminal_lists_collections_if_the_schemas_are_hidden(tmp_path, fake_node):
    node = fake_node("a")
    node.replies["GET", "/v1/collections"] = ok([{"name": "oars", "count": 2}])
    node.replies["GET", "/v1/schemas"] = problem(404, "not_found", "No such path.")
    terminal = Terminal(tmp_path, "list", "--node", node.address)
    assert (terminal.end(b"")[0], terminal.text.split()[2:]) == (0, ["oars", "2"])


def test_a_hint_that_fails_changes_nothing(coracle, fake_node):
    node, path = fake_node("a"), "/v1/collections/a?limit=1&count=false"
    node.replies["GET", path] = ok([])
    node.replies["GET", f"{path}&fields=id&id:exists=true"] = problem(403, "forbidden", "No.")
    done = coracle("list", "a", "--limit", 1, "--output", "text", "--node", node.address)
    assert (done.stdout, done.stderr, len(node.asked)) == ("", "", 2)


def test_history_and_undo_name_the_next_step(coracle, tmp_path, node):
    assert coracle("undo", "users", "a b", status=USAGE).stderr.endswith("run: coracle history users 'a b'\n")
    under_sudo = run(tmp_path, "history", "users", "--node", f"127.0.0.1:{free_port()}", SUDO_USER="ada", status=1)
    assert "run this without sudo" in under_sudo.stderr


def test_sizes_take_units(tmp_path):
    def is_accepted(option, size):
        done = run(tmp_path, "serve", f"--{option}-bytes", size, "--help")
        assert done.returncode == 0 or "is not a size" in done.stderr
        return done.returncode == 0

    for option, inside, outside in (
        ("max-document", "1K", "1kB"), ("max-document", "4MB", "4MiB"), ("history", "1m", "1023Ki"),
        ("compact", "1024GiB", "1025G"), ("max-data", "1024T", "1025T"),
    ):  # fmt: skip
        assert is_accepted(option, inside) and not is_accepted(option, outside)
    assert not any(is_accepted("max-data", size) for size in ("G", "1.5G", "1X", "1GG", "-1G", "16777216T"))
    with begin(tmp_path, "serve", "--temporary", "--max-data-bytes", "1K") as server:
        try:
            words = ["put", "a", "b", "--node", server.stdout.readline().strip()]
            run(tmp_path, *words, json.dumps({"text": "x" * 900}), status=0)
            run(tmp_path, *words, json.dumps({"text": "x" * 1100}), status=1)
        finally:
            server.terminate()
            server.wait(DEADLINE_S)


def test_completion_and_the_man_page_have_the_search(coracle):
    for form in ("words", "man"):
        shown = coracle("list", f"--help={form}").stdout.replace("\\", "")
        assert all(word in shown for word in ("--match", "typing", "--with-score", "--where"))
