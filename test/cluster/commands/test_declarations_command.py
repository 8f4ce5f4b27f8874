"""`coracle declarations`: a file and a cluster are compared and made equal. A relay between the command and the
cluster shows the order of the changes, and loses responses."""

import json
import re
import socket
from pathlib import Path

import pytest
from fake_node import each_look, ok, problem
from process import run

ROOT = Path(__file__).resolve().parents[3]
FAILED, USAGE, DIFFERS, DENIED = 1, 2, 4, 6
NOTHING = '{\n  "collections": {}\n}\n'
UNIQUE, CASELESS, ORDERED = {"unique": True}, {"unique": "caseless"}, {"collation": "caseless"}

# Every kind of declaration, with odd names and long numbers, exactly as a dump has it.
SAMPLE = r"""{
  "collections": {
    "-a.b_": {
      "indexes": {
        "/a.b/c~1d": {},
        "Größe (cm)": {"unique": true},
        "a\"b\\c?d#e%2F&": {},
        "x\u202ey": {}
      },
      "schema": true
    },
    "tickets": {
      "indexes": {
        "*": {},
        "lines.*.sku": {},
        "queue,number": {"unique": true},
        "status,created": {"collation": "caseless"}
      },
      "schema": {
        "required": ["subject"],
        "properties": {
          "subject": {"type": "string", "title": "\u009b2J"},
          "price": {"maximum": 12345678901234567890123456789.10, "minimum": -1E+400}
        }
      },
      "search": {
        "fields": {"body": 1, "subject": 3},
        "language": "english"
      }
    },
    "users": {
      "indexes": {
        "email": {"unique": "unicode"},
        "login": {"collation": "caseless", "unique": "unicode"},
        "name": {"collation": "caseless", "unique": true}
      }
    }
  }
}
"""


class Relay:
    """The replies of a fake node, which passes each request to `target`. `loses(change)` may drop a response."""

    def __init__(self, fake, target):
        self.fake, self.target = fake, target
        self.changes = []
        self.loses = lambda change: False
        fake.replies = self
        fake.server.RequestHandlerClass.disable_nagle_algorithm = True  # or each response waits for a delayed ACK

    def get(self, request, _):
        method, path = request
        body = self.fake.asked[-1].removeprefix(f"{method} {path}").strip()
        answer = self.target.request(method, path, body.encode() or None, {"Content-Type": "application/json"})
        if method != "GET" and "dry_run" not in path:
            self.changes.append(f"{method} {path.removeprefix('/v1/collections/')}")
            if self.loses(self.changes[-1]):
                return 502, "", {}
        return answer.status, answer.body.decode(), {}


class Site:
    def __init__(self, folder, node, relay):
        self.folder, self.node, self.relay = folder, node, relay
        self.address = relay.fake.address

    def run(self, *words, status=0, **more):
        self.relay.changes.clear()
        return run(self.folder, "declarations", *words, "--node", self.address, status=status, **more)

    def with_file(self, action, content, *words, **more):
        """`content` is the file's text, or its collections."""
        text = content if isinstance(content, str) else json.dumps({"collections": content})
        return self.run(action, "-", *words, input=text, **more)

    def apply(self, *arguments, **more):
        return self.with_file("apply", *arguments, **more)

    def diff(self, *arguments, **more):
        return self.with_file("diff", *arguments, **more)

    def declared(self):
        return json.loads(self.run("dump").stdout)["collections"]


@pytest.fixture
def site(make_cluster, fake_node, tmp_path):
    node = make_cluster(1).start().wait_leader()
    return Site(tmp_path, node, Relay(fake_node("r"), node))


def indexes(**named):
    return {"items": {"indexes": named}}


@pytest.mark.elections
def test_a_dump_fills_an_empty_cluster_whose_leader_dies(site, trio):
    site.apply(SAMPLE)
    dumped = site.run("dump")
    assert (dumped.stdout, dumped.stderr) == (SAMPLE, "")

    leader, followers = trio.wait_formed()

    def kill_at_the_third(_):
        if len(site.relay.changes) == 3:
            leader.kill()
            site.relay.target = followers[0]
        return len(site.relay.changes) == 3

    site.relay.target, site.relay.loses = leader, kill_at_the_third
    site.address += f",{followers[1].address}"
    assert site.run("dump").stdout == NOTHING
    assert "Made 14 changes." in site.apply(dumped.stdout).stdout and not leader.is_running
    for follower in followers:
        assert {one["state"] for path in ("indexes", "searches") for one in follower.get(f"/v1/{path}").json()} == {
            "ready"}
        site.address = follower.address
        assert site.run("dump").stdout == SAMPLE


def test_at_a_follower(site, trio):
    site.address = trio.wait_formed()[1][0].address
    site.apply(SAMPLE)
    assert site.run("dump").stdout == SAMPLE
    site.apply({"-a.b_": {}, "tickets": {}, "users": {}}, "--prune")
    assert site.run("dump").stdout == NOTHING


def test_each_change_may_lose_its_response(site):
    site.relay.loses = lambda change: site.relay.changes.count(change) == 1
    plan = site.apply(SAMPLE).stdout
    assert site.run("dump").stdout == SAMPLE and "Größe (cm)" in plan and "\u202e" not in plan
    assert site.apply(SAMPLE).stdout.endswith("The cluster matches the file.\n") and site.relay.changes == []
    site.apply({"-a.b_": {}, "tickets": {}}, "--prune")
    assert list(site.declared()) == ["users"]


@pytest.mark.parametrize(("mark", "line_end"), [("\ufeff", "\n"), ("", "\r\n"), ("\ufeff", "\r\n"), ("", "\r")])
def test_files_of_other_editors(site, mark, line_end):
    file = site.folder / "coracle.json"
    file.write_bytes((mark + SAMPLE.replace("\n", line_end)).encode())
    site.run("apply", file)
    assert site.run("dump").stdout == SAMPLE
    file.write_bytes(file.read_bytes().replace(b'"login"', b'"email"'))
    line = SAMPLE.partition('"login"')[0].count("\n") + 1
    assert f'coracle.json, line {line}: "email" appears twice' in site.run("diff", file, status=USAGE).stderr


def test_a_bad_file_gets_its_line_and_changes_nothing(site):
    for bad, cause in [
        ('"good": {}', '"good" appears twice'),
        ('"a/b": {}', "not a collection's name"),
        ('"a\\u0000": {}', "not a collection's name"),
        ('"c": []', "A collection is an object"),
        ('"c": {},', "not valid JSON"),
        ('"c": {} // why', "not valid JSON"),
        ('"c": {"index": {}}', '"index" is unknown'),
        ('"c": {", ": {}}', '", " is unknown'),
        ('"c": {"\u009b2J": 1}', "is unknown"),
        ('"c": {"nullable": true}', 'needs a "schema"'),
        ('"c": {"indexes": ["a"]}', '"indexes" must be an object'),
        ('"c": {"indexes": {"a": true}}', "An index is an object"),
        ('"c": {"indexes": {"": {}}}', "not the name of an index"),
        ('"c": {"indexes": {"..": {}}}', "not the name of an index"),
        ('"c": {"indexes": {"%s": {}}}' % ("a" * 300), "not the name of an index"),
        ('"c": {"indexes": {"a,-b": {}}}', "without spaces, directions"),
        ('"c": {"indexes": {"a, b": {}}}', "without spaces, directions"),
        ('"c": {"indexes": {"lower(a)": {"unique": true}}}', "or functions"),
        ('"c": {"indexes": {"a": {"uniqe": true}}}', '"uniqe" is unknown'),
        ('"c": {"indexes": {"a": {"unique": "true"}}}', '"unique" must be'),
        ('"c": {"indexes": {"a": {"collation": true}}}', '"collation" must be'),
        ('"c": {"indexes": {"*": {"unique": true}}}', "cannot be *"),
        ('"c": {"indexes": {"a,b,c,d,e": {"unique": true}}}', "one to four"),
        ('"c": {"indexes": {"*": {"collation": "caseless"}}}', "has no order"),
        ('"c": {"indexes": %s}' % json.dumps({f"f{n}": {} for n in range(17)}), "at most 16 indexes"),
        ('"c": {"schema": null}', "schema"),
        ('"c": {"schema": {"allOf": [{},\n{"properties": {"a/b":\n{"type": "text"}}}]}}', "type"),
        ('"c": {"schema": {"title": "%s"}}' % ("a" * 70000), "65,536 bytes"),
        ('"c": {"search": {"fields": {"a": 0}}}', "weight"),
        ('"c": {"search": {"fields": {"a": 1}, "language": "elvish"}}', "language is unknown"),
        ('"c": {"search": {"fields": {"a": 1},\n"lang": "english"}}', '"lang" is unknown'),
    ]:
        done = site.apply('{"collections": {\n"good": {"indexes": {"a": {}}},\n' + bad + "}}", status=USAGE)
        line = 3 + bad.count("\n")
        assert f"standard input, line {line}: " in done.stderr and cause in done.stderr, bad
        assert (done.stdout, site.relay.changes) == ("", []) and "\x9b" not in done.stderr


def test_files_without_collections(site):
    site.apply(indexes(a={}))
    assert site.apply(NOTHING, "--prune").stdout == "The file names no collections.\n"
    for text, cause in [("", "is empty"), ("{}", 'needs the object "collections"'), ("[]", "is an object"),
                        ('{"items": {}}', '"items" is unknown')]:
        assert cause in site.apply(text, "--prune", status=USAGE).stderr
    assert "cannot be read" in site.run("apply", site.folder / "missing", status=USAGE).stderr
    for words in (["apply"], ["dump", "coracle.json"], ["diff", "-", "--prune"]):
        site.run(*words, status=USAGE)
    assert site.declared() == indexes(a={})


def test_every_change_of_an_index(site):
    """Goal: without --prune an index only gets stronger. With it, the index becomes as the file says, unless a unique
    index would be gone for a moment. A run without --prune never makes that impossible."""
    rules = [{}, UNIQUE, {"unique": "ascii"}, {"unique": "unicode"}]
    kinds = [(rule, order) for rule in range(3) for order in (False, True)]
    pairs = {f"c{n}": pair for n, pair in enumerate((old, new) for old in kinds for new in kinds)}

    def file(choose):
        chosen = {name: choose(*pair) for name, pair in pairs.items()}
        return {name: {"indexes": {"a": rules[rule] | (ORDERED if order else {})}}
                for name, (rule, order) in chosen.items()}

    wanted = file(lambda old, new: new)
    site.apply(file(lambda old, new: old))
    differing = set(re.findall(r"^  (\w+):", site.diff(wanted, status=DIFFERS).stdout, re.M))
    assert differing == {name for name, (old, new) in pairs.items() if old != new} and site.relay.changes == []
    assert "Left as it is:" in site.apply(wanted, status=DIFFERS).stdout
    assert not [change for change in site.relay.changes if change.startswith("DELETE")]
    assert site.declared() == file(lambda old, new: old if old == (0, True) and not new[1] else map(max, old, new))
    site.apply(wanted, "--prune", status=DIFFERS)
    in_two_runs = site.declared()

    site.apply({name: {} for name in pairs}, "--prune")
    site.apply(file(lambda old, new: old))
    assert "only by hand" in site.apply(wanted, "--prune", status=DIFFERS).stdout
    stay_unique = [name for name, (old, new) in pairs.items() if old[0] and new[0]]
    assert not [name for name in stay_unique if f"DELETE {name}/indexes/a" in site.relay.changes]
    assert site.declared() == file(lambda old, new: (new[0], new[1] or bool(old[1] and old[0] and new[0])))
    assert site.declared() == in_two_runs


def test_only_prune_removes(site):
    others = {"others": {"indexes": {"a": {}}, "schema": False}}
    old = {"indexes": {"a": UNIQUE}, "schema": {"required": ["a"]}, "search": {"fields": {"a": 1}, "language": "none"}}
    site.apply(others | {"items": old})
    assert site.apply(indexes(b=UNIQUE), status=DIFFERS).stdout.endswith("""Made 1 change.
Left as it is:
  items: remove the index a (unique); with --prune
  items: remove the schema; with --prune
  items: remove the search {"fields":{"a":1},"language":"none"}; with --prune
""")
    assert site.relay.changes == ["PUT items/indexes/b?unique=true"]
    site.apply(indexes(b=UNIQUE), "--prune")
    assert site.declared() == indexes(b=UNIQUE) | others


def test_schemas_and_searches_are_compared_by_meaning(site):
    def file(schema, search='{"fields": {"b": 1, "a.c": 2}}', more=""):
        return '{"collections": {"items": {%s"schema": %s, "search": %s}}}' % (more, schema, search)

    older = '{"$schema": "http://json-schema.org/draft-07/schema#", "items": [{"type": "string", "nullable": true}]}'
    site.apply(file(older, more='"nullable": true, '))
    assert "anyOf" in site.declared()["items"]["schema"]["prefixItems"][0]
    site.diff(file(older, more='"nullable": true, '))
    assert "line 1: warning: " in site.diff(file(older), status=DIFFERS).stderr

    schema = '{"type": "object", "maxProperties": 10, "const": {"n": 100000000000000000001}}'
    site.apply(file(schema))
    site.diff(file('{"const": {"\\u006e": 100000000000000000001.0}, "maxProperties": 1e1, "type": "object"}'))
    assert "replace the schema" in site.diff(file(schema.replace("01}", "02}")), status=DIFFERS).stdout
    site.diff(file(schema, '{"language": "none", "fields": {"/a/c": 2.0, "b": 1}}'))
    for search in ('{"fields": {"b": 2, "a.c": 1}}', '{"fields": {"b": 2, "a.c": 1}, "language": "german"}'):
        assert "replace the search" in site.apply(file(schema, search)).stdout
        site.diff(file(schema, search))


def test_a_plan_shows_the_changed_rules(site):
    site.apply({"items": {"schema": {"properties": {"n": {"anyOf": [{"minimum": 0, "maximum": 9}]}}}}})
    wanted = {"properties": {"n": {"anyOf": [{"maximum": 9.0}, {"type": "null"}]}}, "required": ["n"]}
    assert site.diff({"items": {"schema": wanted}}, status=DIFFERS).stdout.endswith("""replace the schema
    - /properties/n/anyOf/0/minimum: 0
    + /properties/n/anyOf/1: {"type":"null"}
    + /required: ["n"]
""")


def test_a_plan_warns_of_misspelt_fields(site):
    assert site.node.put("a", '{"tenantId": 1, "title": "x"}').status == 201
    schema = {"properties": {"email": {}}, "additionalProperties": False}
    wanted = {"items": {"indexes": {"tenant_id,title": UNIQUE, "*": {}}, "search": {"fields": {"titel": 1}}},
              "new": {"indexes": {"a": {}}}, "users": {"indexes": {"email": {}, "mail": {}}, "schema": schema}}
    for done in site.diff(wanted, status=DIFFERS), site.apply(wanted, "--prune"):
        assert re.findall(r"warning: (.*); check", done.stdout) == [
            "no document of items has the field tenant_id", "no document of items has the field titel",
            "the schema of users does not list the field mail"]
    assert "tenantId instead of tenant_id" in done.stderr and "title instead of titel" in done.stderr
    assert "warning" not in site.node.request("PUT", "/v1/collections/items/indexes/deleted").json()
    assert "does not list" in run(site.folder, "index", "add", "users", "nick", "--node", site.address).stderr


def test_extra_declarations_may_be_allowed(site):
    site.apply(indexes(by_hand={}, a=UNIQUE, b=ORDERED))
    wanted = indexes(a={}, new={})
    site.diff(wanted, "--allow-extra", status=DIFFERS)
    assert "--allow-extra" in site.apply(wanted, status=DIFFERS).stderr
    assert "by_hand" in site.apply(wanted, "--allow-extra").stdout and site.relay.changes == []
    site.diff(wanted, "--allow-extra")
    site.apply(indexes(b=UNIQUE), "--allow-extra", status=DIFFERS)
    site.apply(wanted, "--allow-extra", "--prune", status=USAGE)


def test_comments_and_utf_16(site):
    note, search = {"$comment": "why"}, {"fields": {"a": 1}, "language": "none"}
    items = note | {"indexes": note | {"Größe": note}, "search": note | search}
    text = json.dumps({"$schema": "a.json", "collections": note | {"items": items}} | note, ensure_ascii=False)
    for encoding in "utf-16-le", "utf-16-be":
        (site.folder / "coracle.json").write_text("\ufeff" + text, encoding)
        site.run("apply", site.folder / "coracle.json")
        assert site.declared() == {"items": {"indexes": {"Größe": {}}, "search": search}}


def test_the_deepest_schema(site):
    def file(levels):
        return '{"collections": {"items": {"schema": ' + '{"not":' * levels + '{"title": "\\"}"}' + "}" * (levels + 3)

    site.apply(file(63))
    site.diff(site.run("dump").stdout)
    assert "not valid JSON" in site.diff(file(64), status=USAGE).stderr
    assert "not valid JSON" in site.diff(file(63)[:-1], status=USAGE).stderr


def test_documents_that_stand_in_the_way(site):
    site.apply(indexes(old=UNIQUE))
    for name in ("ada", "eve"):
        assert site.node.put(name, '{"email": "a@example.org"}').status == 201
    wanted = {"items": {"indexes": {"a": {}, "email": UNIQUE}, "schema": {"required": ["name"]}}}
    done = site.apply(wanted, "--prune", status=DIFFERS)
    assert "rejects 2 of 2 documents" in done.stderr and "eve" in done.stdout and site.relay.changes == []
    done = site.apply(wanted, "--prune", "--keep-existing", status=DIFFERS)
    assert "eve has the same value as ada" in done.stderr and "the index email of items, after 0 of 4" in done.stderr
    assert site.declared() == indexes(old=UNIQUE)
    assert site.node.put("eve", "{}").status == 200
    site.apply(wanted, "--prune", "--keep-existing")
    assert site.relay.changes[-1] == "DELETE items/indexes/old" and site.declared() == wanted


def test_an_index_replaces_another_at_the_limit(site):
    kept = {f"f{n}": {} for n in range(13)}
    site.apply(indexes(**kept, a=UNIQUE, b={}, c={}))
    wanted = indexes(**kept, new={})
    assert "at most 16. --prune makes space" in site.apply(wanted, status=DIFFERS).stderr and site.relay.changes == []
    too_many = indexes(**kept, x={}, y={}, z={})
    assert "unique index" in site.apply(too_many, "--prune", status=DIFFERS).stderr and site.relay.changes == []
    site.apply(wanted, "--prune")
    assert site.relay.changes == [
        "DELETE items/indexes/b", "PUT items/indexes/new", "DELETE items/indexes/a", "DELETE items/indexes/c"]


def test_a_failure_names_what_was_changed(site):
    kept = {f"f{n}": {} for n in range(15)}
    site.apply(indexes(**kept, old={}))
    for name in ("ada", "eve"):
        assert site.node.put(name, '{"email": "a@example.org"}').status == 201
    done = site.apply(indexes(**kept, email=UNIQUE), "--prune", status=DIFFERS)
    assert "cannot be unique" in done.stderr and "nothing was changed" not in done.stderr
    assert done.stdout.endswith("Done so far:\n  items: remove the index old (plain); with --prune\n")
    assert site.declared() == indexes(**kept)


@pytest.mark.parametrize("position", [0, 1])
def test_a_named_node_that_does_not_answer(site, position):
    site.apply(indexes(old={}))
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        down, addresses = f"127.0.0.1:{closed.getsockname()[1]}", [site.address]
        addresses.insert(position, down)
        site.address = ",".join(addresses)
        [warning] = site.apply(indexes(a={}, b={}), "--prune").stderr.splitlines()
        assert "warning: " in warning and down in warning and site.declared() == indexes(a={}, b={})


def test_a_token_for_some_collections(site):
    site.apply(SAMPLE)
    rights = json.dumps({"name": "desk", "may": "write", "collections": ["tick*", "user"]})
    token = site.node.request("POST", "/v1/tokens", rights, {"Content-Type": "application/json"}).json()["token"]
    site.address = site.node.address
    dumped = site.run("dump", CORACLE_TOKEN=token)
    assert list(json.loads(dumped.stdout)["collections"]) == ["tickets"] and "sees only" in dumped.stderr
    assert site.apply(dumped.stdout, "--prune", CORACLE_TOKEN=token).stderr == ""
    done = site.apply({"tickets": {}, "users": {}}, "--prune", CORACLE_TOKEN=token, status=DENIED)
    assert "the file names users" in done.stderr and site.run("dump").stdout == SAMPLE


def index_row(name, state="ready", **more):
    return {"collection": "items", "member": name, "state": state, **more}


@pytest.fixture
def scripted(fake_node, tmp_path):
    """Runs the command at a fake node that has these indexes and further replies."""
    fake = fake_node("f")

    def command(rows, replies, collections, *words, status):
        fake.asked.clear()
        fake.replies = {("GET", "/v1/indexes"): ok(rows), ("GET", "/v1/cluster"): ok({}),
                        ("GET", "/v1/schemas"): ok([]), ("GET", "/v1/searches"): ok([]),
                        ("GET", "/v1/references"): ok([])}
        fake.replies |= {(method, f"/v1/collections/items/indexes/{name}"): reply for method, name, reply in replies}
        text = json.dumps({"collections": collections})
        return run(tmp_path, "declarations", *words, "--node", fake.address, input=text, status=status), fake.asked

    return command


def test_an_old_index_stays_until_the_new_one_is_built(scripted):
    building, ready = index_row("new", "building"), index_row("new")
    replies = [("GET", "new", each_look(building, building, ready)), ("DELETE", "old", (204, "", {}))]
    _, asked = scripted([building, index_row("old")], replies, indexes(new={}), "apply", "-", "--prune", status=0)
    assert [line.split()[0] for line in asked if "/items/" in line] == ["GET", "GET", "GET", "DELETE", "GET"]
    short = index_row("new", "memory_short")
    done, _ = scripted([short], [("GET", "new", ok(short))], indexes(new={}), "apply", "-", status=FAILED)
    assert "short of memory" in done.stderr


def test_an_index_that_is_being_checked(scripted):
    rows = [index_row("a", check={"unique": "caseless", "documents_left": 9})]
    done, _ = scripted(rows, [], {}, "dump", status=0)
    assert json.loads(done.stdout)["collections"] == indexes(a={}) and "being checked" in done.stderr
    scripted(rows, [], indexes(a=CASELESS), "diff", "-", status=DIFFERS)
    _, asked = scripted(rows, [("GET", "a", ok(rows[0]))], indexes(a=UNIQUE), "apply", "-", status=DIFFERS)
    assert all(line.startswith("GET") for line in asked)
    waits = each_look(problem(504, "outcome_unknown", "Not yet."), index_row("a", **CASELESS))
    replies = [("GET", "a", ok(rows[0])), ("PUT", "a?unique=caseless", waits)]
    assert "Made 1 change." in scripted(rows, replies, indexes(a=CASELESS), "apply", "-", status=0)[0].stdout


def test_what_an_older_version_has_left(scripted):
    rows = [index_row("a,-b"), index_row("lower(a)", **UNIQUE)]
    scripted(rows, [], indexes(**{"a,-b": {}, "lower(a)": UNIQUE}), "diff", "-", status=0)


def test_the_files_of_the_manual(site):
    desk = (ROOT / "docs/examples/help_desk.json").read_text()
    assert site.apply(desk).stderr == "" and site.run("dump").stdout == desk
    shown = re.search(r"```json\n(.*?)```", (ROOT / "docs/reference/schemas.md").read_text(), re.S)[1]
    assert site.apply(shown, "--prune").stderr == ""
