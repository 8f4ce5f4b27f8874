"""`coracle drop`, and `delete` and `patch` by filter. Each printed undo is pasted into a shell."""

import json
import os
import re
import signal
import subprocess
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from client import DEADLINE_S
from cluster import Cluster
from commands.test_table_commands import CONFLICT, FAILED, ITEMS, UNAVAILABLE, USAGE, command, set_schema
from fake_node import FakeNode
from node import Node
from process import BINARY, clean_environment, run
from terminal import Terminal

pytestmark = pytest.mark.long

MISSING, DENIED = 3, 6
MANY = 2500  # documents, which need three transactions
QUESTION = "Continue? [y/N] "
INCREMENT = '[{"op":"increment","path":"/n","value":1}]'
ALL = ("--where", "id:exists=true")
CHANGES = {
    "drop": ("drop", "items"),
    "delete": ("delete", "items", "--where", "n:gte=0"),
    "patch": ("patch", "items", "--where", "n:gte=0", INCREMENT),
}
Documents = dict[Any, dict[str, Any]]
MakeCluster = Callable[..., Cluster]
MakeFake = Callable[..., FakeNode]


@pytest.fixture
def node(make_cluster: MakeCluster) -> Node:
    return make_cluster(1).start().wait_leader()


def stored(node: Node) -> Documents:
    return {row["id"]: row for row in map(json.loads, command(node, "list", "items").stdout.splitlines())}


def fill(node: Node, count: int, **fields: Any) -> Documents:
    lines = (json.dumps({"id": f"d{n:04}", "n": n} | fields) + "\n" for n in range(count))
    file = node.folder / "items.ndjson"
    file.write_text("".join(lines))
    command(node, "import", file)
    documents = stored(node)
    assert len(documents) == count
    return documents


def incremented(documents: Documents) -> Documents:
    return {name: document | {"n": document["n"] + 1} for name, document in documents.items()}


def script(node: Node, *words: str, **more: Any) -> Any:
    return json.loads(command(node, *words, "--yes", **more).stdout)


def ask(node: Node, *words: str) -> Terminal:
    terminal = Terminal(node.folder, *words, "--node", node.address)
    terminal.wait(QUESTION)
    return terminal


def paste_undo(node: Node, output: str, **variables: str) -> None:
    """Runs the output's undo as on the node's host, which has a data directory of its own."""
    (line,) = re.findall(r"coracle undo [^\r\n]*", output)
    if not (node.folder / "coracle").exists():
        (node.folder / "coracle").symlink_to(Path(BINARY).resolve())
    environment = clean_environment(node.folder) | {"PATH": str(node.folder)} | variables
    subprocess.run(f"{line} --yes", shell=True, env=environment, timeout=DEADLINE_S, check=True)


class Proxy:
    """Passes requests to a node. After the node has answered a write, `after_write(number)` runs. If that returns
    True, the response is lost."""

    def __init__(self, fake: Any, node: Node, after_write: Callable[[int], bool]) -> None:
        self.fake, self.node, self.after_write = fake, node, after_write
        self.address = fake.address
        self.writes = 0
        fake.replies = self

    def get(self, request: tuple[str, str], _: Any) -> tuple[int, str, dict[str, str]]:
        if not self.node.is_running:
            return 502, "", {}
        method, path = request
        if path == "/livez":  # a probe runs beside the command's request
            return 200, "{}", {}
        body = self.fake.asked[-1].removeprefix(f"{method} {path}").strip()
        passed = ("Content-Type", "Prefer", "Idempotency-Key", "If-Match", "If-None-Match")
        headers = {k: v for k, v in self.fake.headers.items() if k in passed}
        answer = self.node.request(method, path, body.encode() or None, headers)
        if "Idempotency-Key" in headers:
            self.writes += 1
            if self.after_write(self.writes):
                return 502, "", {}
        names = ("etag", "link", "coracle-revision", "coracle-revision-before", "coracle-change")
        return answer.status, answer.body.decode(), {name: answer.header(name) for name in names if answer.header(name)}


@pytest.mark.parametrize("change", CHANGES)
def test_it_asks_and_its_undo_keeps_other_writes(node: Node, change: str) -> None:
    before, words = fill(node, MANY), CHANGES[change]
    for key, status in ((b"\n", FAILED), (b"\x04", FAILED), (b"\x03", -signal.SIGINT)):
        assert ask(node, *words).end(key)[0] == status
    refused = command(node, *words, status=FAILED, input="y\n", CORACLE_YES="1").stderr
    assert "2,500 documents" in refused and "--yes" in refused
    assert script(node, *words, "--dry-run") == {"matched": MANY, "changed": 0, "skipped": 0, "undo": None}
    assert stored(node) == before

    terminal = ask(node, *words)
    assert "d0004" in terminal.text and "ALL 2,500 documents of items" in terminal.text
    assert terminal.end(b"y\n")[0] == 0 and "ed 2,500 documents." in terminal.text and "warning" not in terminal.text
    assert stored(node) == (incremented(before) if change == "patch" else {})
    node.put("later", "{}")
    paste_undo(node, terminal.text)
    assert stored(node) == before | {"later": {"id": "later"}}


def test_only_y_or_yes_confirms(node: Node) -> None:
    """A line that was typed ahead may be the user's next command."""
    before = fill(node, 3)
    file = node.folder / "more.csv"
    file.write_text("id,n\nmore,1\n")
    for words in (CHANGES["drop"], ("import", str(file), "--collection", "items")):
        for line in (b"yarn seed\n", b"yes | make\n", b"y" + b" " * 40 + b"z\n"):
            terminal = Terminal(node.folder, *words, "--node", node.address)
            assert terminal.end(line)[0] == FAILED and "[y/n]" in terminal.text.lower()
    assert stored(node) == before
    for line in (b"Y\n", b" Yes \n"):
        assert ask(node, *CHANGES["patch"]).end(line)[0] == 0
    assert stored(node) == incremented(incremented(before))


@pytest.mark.parametrize("words", [("delete", "items"), ("patch", "items", INCREMENT)])
def test_only_counted_documents_that_still_match_are_written(node: Node, words: tuple[str, ...]) -> None:
    fill(node, 10)
    odd_ids = (7, 'a,"b"/%2F &é', " ", "true")
    for name in odd_ids:
        assert node.request("POST", ITEMS, json.dumps({"id": name, "n": 0})).status == 201
    terminal = ask(node, *words, "--where", "n:lt=5")
    assert "9 of the 14 documents" in terminal.text
    node.put("d0001", '{"n":100}')
    node.request("DELETE", f"{ITEMS}/d0003")
    node.put("d0009", '{"n":1}')
    node.put("added", '{"n":1}')
    for name in odd_ids:
        command(node, "patch", "items", name, '{"n":2}')
    before = stored(node)
    assert terminal.end(b"y\n")[0] == 0
    assert "ed 7 documents." in terminal.text and "Skipped 2 documents" in terminal.text
    written = {name: before[name] for name in ("d0000", "d0002", "d0004", *odd_ids)}
    kept = {name: before[name] for name in before.keys() - written.keys()}
    assert stored(node) == kept | (incremented(written) if words[0] == "patch" else {})
    paste_undo(node, terminal.text)
    assert stored(node) == before


def test_mistakes_change_nothing(node: Node) -> None:
    fill(node, 3, price=1, name="x")
    node.put("last", '{"price":"19.90","members":[{"user":"ada"}]}')
    before = stored(node)
    filters = ("", " ", "{}", "n=1", "n:lte1=1", "name:ne=", "id:prefix=", '{"id":{"notIn":[]}}', '{"$and":[]}',
               "n:gt=0&n:lt=2", "price:lt=5", "name:ne=x,y", '{"members":null}')  # fmt: skip
    others = ([], ["--search", " "], ["--search", "x "], ["last", "--search", "x"], [*ALL, "n:eq=1"],
              [*ALL, "--if-revision", "1"])  # fmt: skip
    for words in (*(["--where", text] for text in filters), *others):
        command(node, "delete", "items", *words, "--yes", status=USAGE)
        command(node, "patch", "items", *words, '{"n":9}', "--yes", status=USAGE)
    command(node, "patch", "items", "last", '{"n":9}', "--dry-run", status=USAGE)
    command(node, "delete", "items", "last", "--dry-run", "--yes")
    for words in ([], [""], [".."], ["items", "last"], ["items", *ALL], ["items/last"]):
        command(node, "drop", *words, "--yes", status=USAGE)
    for target in (["last"], ALL):
        command(node, "patch", "items", *target, '[{"op":"incremnet"}]', "--yes", status=USAGE)
    assert "put --where" in command(node, "delete", "items", "n:eq=1", "--output=text", status=MISSING).stderr
    assert stored(node) == before


def test_a_malformed_patch_is_refused_before_the_question(node: Node) -> None:
    before = fill(node, 3, **{"a.b": 1, "tags": ["x"]})
    valid = [{"op": "remove", "path": "/tags/0", "value": "x"}, {"op": "replace", "path": "/a.b", "value": 2}]
    for patch, reason in (
        ({"$set": {"n": 1}}, "not an operator"),
        (valid[0], "inside an array"),
        ([1], "must be an object"),
        ([*valid, {"op": "incremnet"}], '"op" has to be'),
        ([{"op": "remove", "path": "n"}], "JSON pointer"),
    ):
        words = ("patch", "items", json.dumps(patch))
        assert reason in command(node, *words, *ALL, "--dry-run", status=USAGE).stderr
        assert reason in command(node, *words, "--where=n:eq=99", "--yes", status=USAGE).stderr
        terminal = Terminal(node.folder, *words, *ALL, "--node", node.address)
        assert terminal.end(b"")[0] == USAGE and QUESTION not in terminal.text
    assert stored(node) == before
    assert script(node, "patch", "items", *ALL, json.dumps(valid))["changed"] == 3


@pytest.mark.parametrize("selection", [["a"], ["--where=id:eq=a"]])
def test_a_lost_forecast_hides_no_cascade(node: Node, fake_node: MakeFake, selection: list[str]) -> None:
    outages = [(503, "{}", {})]

    class WithOutage(Proxy):
        def get(self, request: tuple[str, str], default: Any) -> tuple[int, str, dict[str, str]]:
            return outages.pop() if outages and "/undo/forecast" in request[1] else super().get(request, default)

    node.put("a", "{}")
    node.put("b", '{"item":"a"}', "notes")
    assert node.request("PUT", "/v1/collections/notes/references/item?to=items&on_delete=cascade").status == 201
    proxy = WithOutage(fake_node("p"), node, lambda _: False)
    terminal = Terminal(node.folder, "delete", "items", *selection, "--node", proxy.address)
    terminal.wait(QUESTION)
    assert terminal.end(b"n\n")[0] == FAILED and "1 document of notes" in terminal.text


def test_it_needs_no_forecast(node: Node, fake_node: MakeFake) -> None:
    """A proxy may not pass that path."""

    class WithoutForecast(Proxy):
        def get(self, request: tuple[str, str], default: Any) -> tuple[int, str, dict[str, str]]:
            return (404, "{}", {}) if "/undo/forecast" in request[1] else super().get(request, default)

    set_schema(node, {"properties": {"n": {"type": "number"}}}, "--table")
    for name in ("a", "ab", "b", "ba"):
        node.put(name, '{"n":0}')
    before, revision = stored(node), node.view()["commit"]
    proxy = WithoutForecast(fake_node("p"), node, lambda _: False)
    assert script(node, *CHANGES["patch"], "--dry-run", "--node", proxy.address)["matched"] == 4
    assert stored(node) == before and node.view()["commit"] == revision
    assert script(node, "drop", "items", "--node", proxy.address)["changed"] == 4


@pytest.mark.parametrize("kind", ["--table", "--strict"])
def test_an_unknown_field_is_refused_before_the_question(node: Node, kind: str) -> None:
    place = {"type": "object", "properties": {"city": {"type": "string"}}}
    fields = {"n": {"type": "number"}, "home": place, "stops": {"type": "array", "items": place}}
    set_schema(node, {"properties": fields | {"labels": {"additionalProperties": {"type": "number"}}}}, kind)
    fill(node, 3, home={"city": "Hull"}, stops=[], labels={})
    for patch, reason in (
        ({"hmoe": {}}, 'Did you mean "home"?'),
        ({"home": {"town": "Rye"}}, "home.town"),
        ([{"op": "copy", "from": "/n", "path": "/count"}], 'field "count"'),
        ([{"op": "add", "path": "/stops/-", "value": {"town": "Rye"}}], "town"),
    ):
        words = ("patch", "items", *ALL, json.dumps(patch))
        assert reason in command(node, *words, "--dry-run", status=CONFLICT).stderr
        assert script(node, *words, status=CONFLICT)["changed"] == 0
        terminal = Terminal(node.folder, *words, "--node", node.address)
        assert terminal.end(b"")[0] == CONFLICT and QUESTION not in terminal.text
    removal = ("patch", "items", *ALL, '{"hmoe":null}')
    assert "hmoe" in command(node, *removal, "--dry-run", status=USAGE).stderr
    assert script(node, *removal, status=USAGE)["changed"] == 0
    for valid in (
        {"home": {"city": "Rye"}, "labels": {"any": 1}},
        [{"op": "add", "path": "/stops/-", "value": {"city": "Rye"}}],
        [{"op": "replace", "path": "/stops/0/city", "value": "Hull"}],
        [{"op": "move", "from": "/n", "path": "/spare"}, {"op": "move", "from": "/spare", "path": "/n"}],
    ):
        assert ask(node, "patch", "items", *ALL, json.dumps(valid)).end(b"y\n")[0] == 0


def test_a_narrow_preview_shows_the_filtered_fields(node: Node) -> None:
    others = {f"field{n}": "some long text" for n in range(20)}
    fill(node, 3, **others, status="paid", address=others | {"city": "Hull"}, tags=["red"])
    filters = ("--where=status:ne=payed", "--where=address.city:ne=Rye", "--where=tags.*:eq=red")
    narrow = ("sh", "-c", 'stty cols 80 && exec "$@"', "sh")
    terminal = Terminal(node.folder, "delete", "items", *filters, "--dry-run", "--node", node.address, wrapper=narrow)
    assert terminal.end(b"")[0] == 0
    assert re.search(r'd0002 +paid +Hull +\["red"\]', terminal.text) and "field9" not in terminal.text


def test_the_undo_of_a_deletion_keeps_a_tables_timestamps(node: Node) -> None:
    updated = {"type": "string", "format": "date-time", "x-timestamp": "updated"}
    set_schema(node, {"properties": {"n": {"type": "number"}, "updated": updated}}, "--table")
    before = fill(node, 30, updated="2020-01-01T00:00:00.000Z")
    for change in ("drop", "delete"):
        undo = script(node, *CHANGES[change])["undo"]
        paste_undo(node, undo)
        assert stored(node) == before


def test_misspelt_names(node: Node) -> None:
    fill(node, 3, state="open")
    for text in ("staet:ne=open", '{"$not":{"staet":"open"}}'):
        terminal = Terminal(node.folder, "delete", "items", "--where", text, "--node", node.address)
        assert terminal.end(b"")[0] == USAGE and "Did you mean state instead of staet?" in terminal.text
    assert len(stored(node)) == 3
    for words, hint in ((["drop", "itmes"], "mean items?"), (["delete", "items", "--where=staet:eq=a"], "field staet")):
        terminal = Terminal(node.folder, *words, "--node", node.address)
        assert terminal.end(b"")[0] == 0 and "nothing was changed" in terminal.text and hint in terminal.text
        command(node, *words, status=FAILED)


def test_a_typed_patch_with_a_search_and_a_time_to_live(node: Node) -> None:
    fill(node, 3)
    node.put("a", '{"note":"small boat"}')
    before = stored(node)
    terminal = Terminal(node.folder, "patch", "items", "--search=boat", "--expires-in=1d", "--node", node.address)
    os.write(terminal.fd, b'{"old":true}\n\x04')
    terminal.wait(QUESTION)
    assert terminal.end(b"y\n")[0] == 0 and "Patched 1 document." in terminal.text
    assert node.get(f"{ITEMS}/a").header("coracle-expires-in")
    paste_undo(node, terminal.text)
    assert stored(node) == before and not node.get(f"{ITEMS}/a").header("coracle-expires-in")


def test_the_undo_works_if_the_first_documents_had_the_value(node: Node) -> None:
    fill(node, 1000, paid=True)
    node.put("last", '{"paid":false}')
    before = stored(node)
    paste_undo(node, script(node, "patch", "items", *ALL, '{"paid":true}')["undo"])
    assert stored(node) == before


@pytest.mark.parametrize("limit, count, size", [("1K", 100, 1), ("1M", 12, 900_000)])
def test_transactions_shrink_to_fit(make_cluster: MakeCluster, limit: str, count: int, size: int) -> None:
    node = make_cluster(1, ["--max-document-bytes", limit]).start().wait_leader()
    before = fill(node, count, text="x" * size)
    assert script(node, *CHANGES["patch"])["changed"] == count
    assert stored(node) == incremented(before)
    assert script(node, "patch", "items", "--where=n:lt=3", json.dumps({"text": "y" * 980}))["changed"] == 2
    too_large = json.dumps({"text": "z" * (1 << 20)})
    command(node, "patch", "items", *ALL, "--dry-run", input=too_large, status=FAILED)


def test_a_table_refuses_a_patch_that_fails_for_its_last_match(node: Node) -> None:
    fields = {"n": {"type": "number", "maximum": MANY - 1}, "state": {"enum": ["open", "paid"], "default": "open"}}
    set_schema(node, {"properties": fields}, "--table")
    before = fill(node, MANY)
    for text in ("staet:ne=open", "state:ne=opne"):
        command(node, "delete", "items", "--where", text, "--yes", status=USAGE)
    done = command(node, *CHANGES["patch"], "--yes", "--output=text", status=CONFLICT)
    assert "fails for 1 of 2,500 matches" in done.stderr and '"d2499"' in done.stderr and stored(node) == before
    paste_undo(node, script(node, "drop", "items")["undo"])
    assert stored(node) == before


def test_a_duplicate_value_stops_the_patch(node: Node) -> None:
    before = fill(node, 3)
    command(node, "index", "add", "items", "n", "--unique")
    assert script(node, "patch", "items", *ALL, '{"n":9}', status=CONFLICT)["changed"] == 0
    assert stored(node) == before


def test_a_limited_token(node: Node) -> None:
    before = fill(node, 3)
    secret = ("--secret-file", node.folder.parent / "secret")
    reader, writer = (
        command(node, "token", "add", right, "--may", right, "--collections", "items", *secret).stdout.strip()
        for right in ("read", "write")
    )
    for words in CHANGES.values():
        terminal = Terminal(node.folder, *words, "--node", node.address, CORACLE_TOKEN=reader)
        assert terminal.end(b"")[0] == DENIED and QUESTION not in terminal.text
        paste_undo(node, script(node, *words, CORACLE_TOKEN=writer)["undo"], CORACLE_TOKEN=writer)
        assert stored(node) == before
    command(node, "drop", "others", "--yes", status=DENIED, CORACLE_TOKEN=writer)
    command(node, "token", "set", "anyone", "--may", "read", *secret)
    paste_undo(node, script(node, "drop", "items", *map(str, secret))["undo"])
    assert stored(node) == before


@pytest.mark.parametrize("option", ["--history=off", "--storage=memory"])
def test_it_says_beforehand_that_there_is_no_undo(make_cluster: MakeCluster, option: str) -> None:
    node = make_cluster(1, [option]).start().wait_leader()
    fill(node, 3)
    terminal = ask(node, "drop", "items")
    assert "cannot be undone" in terminal.text
    node.put("added", "{}")
    assert terminal.end(b"y\n")[0] == 0 and "Deleted 4" in terminal.text and "coracle undo" not in terminal.text


def test_a_full_node_stops_a_patch_and_accepts_deletes(make_cluster: MakeCluster) -> None:
    node = make_cluster(1, ["--max-data-bytes", "1M"]).start().wait_leader()
    fill(node, MANY)
    result = script(node, "patch", "items", *ALL, json.dumps({"text": "x" * 450}), status=FAILED)
    assert 0 < result["changed"] == sum("text" in document for document in stored(node).values()) < MANY
    node.stop()
    node.options[node.options.index("1M")] = "64K"
    node.start().wait_ready()
    assert node.put("more", "{}").status == 507
    assert script(node, "delete", "items", "--where", "n:lt=100")["changed"] == 100
    assert script(node, "drop", "items")["changed"] == MANY - 100


@pytest.mark.parametrize("mode", ["redirect", "forward"])
def test_at_a_follower_without_history(make_cluster: MakeCluster, mode: str) -> None:
    cluster = make_cluster(3, ["--follower-writes", mode])
    keeper, *others = cluster.nodes
    for other in others:
        other.options.append("--history=off")
    leader, followers = cluster.start().wait_formed()
    follower = next(other for other in others if other in followers)
    before = fill(leader, 3)
    for words in CHANGES.values():
        paste_undo(keeper, script(follower, *words)["undo"])
        assert stored(leader) == before


def test_ctrl_c_prints_the_count_and_the_undo(node: Node, fake_node: MakeFake) -> None:
    def interrupt(number: int) -> bool:
        if number == 1:
            has_written.set()
            may_respond.wait(DEADLINE_S)
        return False

    has_written, may_respond = threading.Event(), threading.Event()
    before = fill(node, MANY)
    proxy = Proxy(fake_node("p"), node, interrupt)
    terminal = Terminal(node.folder, *CHANGES["delete"], "--yes", "--node", proxy.address)
    assert has_written.wait(DEADLINE_S)
    os.write(terminal.fd, b"\x03")
    terminal.wait("Stopping")
    may_respond.set()
    assert terminal.end(b"")[0] == -signal.SIGINT and "Deleted 1,000 of 2,500" in terminal.text
    assert len(stored(node)) == MANY - 1000
    paste_undo(node, terminal.text.replace(proxy.address, node.address))
    assert stored(node) == before


def test_lost_responses_repeat_no_write(node: Node, fake_node: MakeFake) -> None:
    """Each first attempt loses its response, and another client then writes a counted document."""

    def lose(number: int) -> bool:
        node.request("PATCH", f"{ITEMS}/d1500", json.dumps({"seen": number}))
        return number % 2 == 1

    fill(node, MANY)
    proxy = Proxy(fake_node("p"), node, lose)
    result = script(node, *CHANGES["patch"], "--node", proxy.address)
    after = stored(node)
    assert result["changed"] == MANY and [row["n"] for row in after.values()] == list(range(1, MANY + 1))
    paste_undo(node, result["undo"].replace(proxy.address, node.address))
    assert incremented(stored(node)) == after


@pytest.mark.elections
@pytest.mark.parametrize("change", ["patch", "drop"])
def test_the_leader_dies_before_its_response(make_cluster: MakeCluster, fake_node: MakeFake, change: str) -> None:
    def kill_leader(_: int) -> bool:
        is_first = once.acquire(blocking=False)
        if is_first:
            cluster.wait_leader().kill()
        return is_first

    once = threading.Lock()
    cluster = make_cluster(3, ["--follower-writes=forward"]).start()
    first, _ = cluster.wait_formed()
    before = fill(first, MANY)
    nodes = ",".join(Proxy(fake_node("p"), node, kill_leader).address for node in cluster.nodes)
    result = script(first, *CHANGES[change], "--node", nodes)
    survivor, _ = cluster.running
    assert result["changed"] == MANY and stored(survivor) == (incremented(before) if change == "patch" else {})
    paste_undo(survivor, result["undo"].replace(nodes, survivor.address))
    assert stored(survivor) == before


def test_the_undo_includes_a_write_with_an_unknown_outcome(node: Node, fake_node: MakeFake) -> None:
    before = fill(node, MANY)
    proxy = Proxy(fake_node("p"), node, lambda number: number > 1)
    done = run(node.folder, *CHANGES["delete"], "--yes", "--node", proxy.address, "--timeout=6", status=UNAVAILABLE)
    result = json.loads(done.stdout)
    assert "may have taken effect" in done.stderr and (result["changed"], len(stored(node))) == (1000, 500)
    paste_undo(node, result["undo"].replace(proxy.address, node.address))
    assert stored(node) == before
