"""Goal: a slip in a command's arguments, or a proxy's response, causes no wrong result and loses no data. Method: each
slip is made at a real node, beside the right call that looks like it. A fake node stands in for the proxy."""

import json

import pytest
from client import DEADLINE_S
from fake_node import ok
from process import begin, run

FAILED, USAGE, MISSING, DENIED = 1, 2, 3, 6
DOCUMENT = "/v1/collections/items/a"
DOUBT = "the write may have taken effect"


@pytest.fixture
def node(shared_trio):
    return shared_trio.wait_leader()


@pytest.fixture
def coracle(tmp_path, node):
    """Returns a command's output, or its error if it is expected to fail."""

    def call(*words, status=0, **settings):
        done = run(tmp_path, *words, status=status, CORACLE_NODE=node.address, **settings)
        return done.stderr if status else done.stdout

    return call


def test_filters_joined_by_an_ampersand(coracle):
    coracle("put", "joined", "a", '{"url": "x&b:eq=2", "firm": "R&D", "link": "/?a=1&b=2&og:title=3"}')
    for command in "list", "count", "export", "watch":
        assert "joins filters with &" in coracle(command, "joined", "url:ne=x&b:eq=2", status=USAGE)
    for argument in "url:eq:or=x&b.c:in:or=2,3", 'url:in="x",y&b:exists=true':
        assert "joins filters with &" in coracle("count", "joined", argument, status=USAGE)
    for argument in 'url:eq="x&b:eq=2"', 'url:in=y,"x&b:eq=2"', "firm:eq=R&D", "link:eq=/?a=1&b=2&og:title=3":
        assert coracle("count", "joined", argument) == "1\n"


def test_undo_refuses_a_mistaken_filter(coracle, node):
    before = json.loads(coracle("put", "notes", "a", '{"tenant": "t", "text": "old"}'))["revision"]
    coracle("patch", "notes", "a", '{"text": "new"}')
    undo = "undo", "notes", "--to", before, "--yes", "--data-dir", node.data_dir, "--where"
    for where, reason in (
        ("tenant:prefix=", "empty or blank"),
        ('{"$or": [{"n": 1}, {"tenant": {"contains": ""}}]}', "every string contains"),
        ('{"id": {"ne": ["a"]}}', "no id equals"),
        ("tenant:ne=t&n:eq=1", "does not join filters"),
    ):
        assert reason in coracle(*undo, where, status=USAGE)
    assert coracle("count", "notes", "tenant:prefix=", "text:eq=new") == "1\n"
    coracle(*undo, 'tenant:ne=""')
    assert coracle("count", "notes", "text:eq=old") == "1\n"


def test_fields_with_spaces(coracle):
    coracle("put", "spaced", "a", '{"name": "Ada", " odd": 1, "last name": "Byron"}')
    for command in "list", "export", "watch":
        for fields in "id, name", "name ,id", "id name":
            assert "no document has the field" in coracle(command, "spaced", "--fields", fields, status=USAGE)
    exported = coracle("export", "spaced", "--fields", 'id, odd,last name,middle name," absent"')
    assert json.loads(exported) == {"id": "a", " odd": 1, "last name": "Byron"}
    assert coracle("export", "empty", "--fields", "id, odd", "--allow-empty") == ""


@pytest.mark.parametrize("name", ["users.ndjson", "users.csv"])
def test_a_misspelt_collection_empties_no_file(coracle, tmp_path, name):
    file = tmp_path / name
    options = "--file", file, "--overwrite", "--fields", "id,name"
    coracle("put", "users", "a", '{"name": "Ada"}')
    coracle("export", "users", *options)
    assert "usres has no documents" in coracle("export", "usres", *options, status=MISSING)
    assert "Ada" in file.read_text() and list(tmp_path.glob("users*")) == [file]
    coracle("export", "users", "name:eq=Nobody", *options)
    assert "Ada" not in file.read_text()
    assert "usres has no documents" in coracle("export", "usres", *options, status=MISSING)


@pytest.mark.parametrize("options", [[], ["--fields", "n,text"], ["--fields", "n,text", "--with-revision"]])
def test_a_sorted_list_prints_each_document_once(coracle, node, tmp_path, options):
    """The first page is larger than a pipe, so the command cannot ask for the second until the test reads on."""
    name, numbers = f"moving{len(options)}", range(1100)
    documents = [{"id": str(n), "n": n, "text": "x" * 1500} for n in numbers]
    coracle("import", "-", "--collection", name, input="\n".join(map(json.dumps, documents)))
    with begin(tmp_path, "list", name, "--sort", "n", "--limit", 1100, *options, "--node", node.address) as lister:
        first = lister.stdout.readline()
        coracle("patch", name, "0", '{"n": 1050.5}')
        rows = [json.loads(line) for line in [first, *lister.stdout]]
        assert lister.wait(DEADLINE_S) == 0
    if "--with-revision" in options:
        rows = [row["document"] for row in rows]
    assert [row["n"] for row in rows] == list(numbers)
    assert all(("id" in row) != ("--fields" in options) for row in rows)


@pytest.mark.parametrize("reply, status, is_in_doubt", [
    ((503, "Backend fetch failed", {}), DENIED, True),
    ((503, {"code": "UPSTREAM_RESET"}, {}), DENIED, True),
    ((524, "", {}), DENIED, True),
    ((500, "", {}), FAILED, True),
    ((302, "", {"Location": "/sorry"}), FAILED, True),
    ((503, {"type": "about:blank", "code": "no_leader"}, {}), DENIED, False),
])
def test_only_a_node_can_say_that_nothing_was_written(tmp_path, fake_node, reply, status, is_in_doubt):
    """A second attempt is denied, which ends the command without a wait for its timeout."""
    proxy, replies = fake_node("a"), [(401, "", {}), reply]
    proxy.replies["PATCH", DOCUMENT] = replies.pop
    done = run(tmp_path, "patch", "items", "a", "{}", "--node", proxy.address, status=status)
    assert (DOUBT in done.stderr) == is_in_doubt


def test_a_status_page_does_not_pass_for_a_node(tmp_path, fake_node):
    proxy, other = fake_node("a"), fake_node("b")
    delete = "delete", "items", "a", "--node", proxy.address
    for location in "/sorry", f"{other.url}/sorry", f"{other.url}/login?next={DOCUMENT}":
        proxy.replies["DELETE", DOCUMENT] = 307, "", {"Location": location}
        assert "which is another page" in run(tmp_path, *delete, status=FAILED).stderr
    assert set(proxy.asked) == {"GET /v1/cluster", f"DELETE {DOCUMENT}"} and other.asked == []
    proxy.replies["DELETE", DOCUMENT] = 307, "", {"Location": f"/db{DOCUMENT}"}
    proxy.replies["DELETE", f"/db{DOCUMENT}"] = ok("We will be back soon.")
    assert "does not respond like a Coracle node" in run(tmp_path, *delete, status=FAILED).stderr
    proxy.replies["DELETE", f"/db{DOCUMENT}"] = 204, "", {}
    run(tmp_path, *delete, status=0)


@pytest.mark.parametrize("file", ["blocked.ndjson", "blocked.csv"])
def test_an_emptied_collection_is_exported_on_request(coracle, tmp_path, file):
    export = "export", "blocked", "--file", tmp_path / file, "--overwrite"
    coracle("put", "blocked", "ada", "{}")
    coracle(*export, "--allow-empty")
    coracle("delete", "blocked", "ada")
    assert "--allow-empty" in coracle(*export, status=MISSING) and "ada" in (tmp_path / file).read_text()
    assert json.loads(coracle(*export, "--allow-empty"))["documents"] == 0
    assert "ada" not in (tmp_path / file).read_text()


def test_the_export_of_a_misspelt_collection_fails(coracle, tmp_path):
    file, schema = tmp_path / "new.ndjson", tmp_path / "schema.json"
    for target in [], ["--file", file]:
        assert "--allow-empty" in coracle("export", "misspelt", *target, status=MISSING) and not file.exists()
    assert coracle("export", "misspelt", "--allow-empty") == ""

    # Neither an empty collection with a schema nor a filter without matches is a mistake in the name.
    schema.write_text('{"properties":{"n":{"type":"number"}}}')
    coracle("schema", "declared", "--set", schema)
    assert coracle("export", "declared") == ""
    coracle("put", "filled", "ada", '{"n":1}')
    assert coracle("export", "filled", "n:eq=2") == ""


def test_a_path_without_its_star(coracle, tmp_path, node):
    coracle("put", "teams", "a", '{"members": [{"user": "ada"}]}')
    assert "ada" in coracle("list", "teams", "members.user:eq=ada")
    added = run(tmp_path, "index", "add", "teams", "members.user", CORACLE_NODE=node.address)
    assert "write members.*.user" in added.stderr
