"""The commands for documents, `coracle index` and `coracle export`, as scripts and people use them."""

import contextlib
import json
import os
import signal
import socketserver
import threading

import pytest
from certificates import Authority
from client import DEADLINE_S, LOOPBACK, wait_until
from fake_node import check, ok, problem
from process import begin, free_port, run
from terminal import Terminal

USAGE, MISSING, CONFLICT, UNAVAILABLE, DENIED = 2, 3, 4, 5, 6


@pytest.fixture(scope="module")
def nodes(shared_trio):
    """The first address is of a node that is down, and the second of a follower."""
    leader = shared_trio.wait_leader()
    ordered = sorted(shared_trio.nodes, key=lambda node: node is leader)
    return ",".join([f"{LOOPBACK}:{free_port()}", *(node.address for node in ordered)])


@pytest.fixture
def coracle(tmp_path, nodes):
    """Runs a command, checks its exit status, and returns what it printed: its error, if it failed."""

    def call(*words, status=0, **settings):
        done = run(tmp_path, *words, status=status, **({"CORACLE_NODE": nodes} | settings))
        assert (done.stdout if status else done.stderr) == "", done
        return done.stderr if status else done.stdout

    return call


def at_a_terminal(folder, nodes, *words):
    terminal = Terminal(folder, *words, CORACLE_NODE=nodes)
    assert terminal.end(b"")[0] == 0, terminal.text
    return terminal.text.replace("\r\n", "\n")


def test_bytes_stay_as_they_are(coracle):
    document = '{"id":"a/b%2F ?é",\n "n": 12345678901234567890.10, "s": "\\u00e9\u009b"}'
    assert json.loads(coracle("put", "bytes", "a/b%2F ?é", input=document))["created"]
    assert coracle("get", "bytes", "a/b%2F ?é") == document + "\n"
    assert coracle("list", "bytes", "id:eq=a/b%2F ?é") == document.replace("\n", " ") + "\n"
    deepest = '{"id":"-1","a":' + "[" * 63 + "]" * 63 + "}"
    coracle("put", "bytes", "--", "-1", deepest)
    assert coracle("list", "bytes", "--limit", 1) == deepest + "\n"
    assert coracle("delete", "bytes", "a/b%2F ?é") == ""
    assert "bytes has no document a/b%2F" in coracle("get", "bytes", "a/b%2F ?é", status=MISSING)


def test_the_longest_id_survives_a_redirect(coracle, shared_trio):
    id = "é" * 256
    coracle("put", "long", id, "{}", "--expires-in", 600)
    assert json.loads(coracle("list", "long")) == {"id": id}
    assert shared_trio.nodes[0].get("/v1/collections/long/" + "%C3%A9" * 256).header("coracle-expires-in")


def test_conditions(coracle, shared_trio):
    revision = json.loads(coracle("put", "ifs", "a", "{}", "--if-missing", "--expires-in", 600))["revision"]
    assert shared_trio.nodes[0].get("/v1/collections/ifs/a").header("coracle-expires-in")
    assert json.loads(coracle("get", "ifs", "a", "--with-revision")) == {"revision": revision, "document": {"id": "a"}}
    assert "already has" in coracle("put", "ifs", "a", "{}", "--if-missing", status=CONFLICT)
    assert not json.loads(coracle("put", "ifs", "a", "{}", "--if-revision", revision))["created"]
    assert f"not {revision}" in coracle("delete", "ifs", "a", "--if-revision", revision, status=CONFLICT)
    assert "no document b" in coracle("put", "ifs", "b", "{}", "--if-revision", revision, status=CONFLICT)
    coracle("delete", "ifs", "a", CORACLE_IF_REVISION="1")  # the environment sets no conditions
    coracle("delete", "ifs", "a", status=MISSING)


def test_wrong_arguments_send_nothing(tmp_path, fake_node):
    node = fake_node("a")
    for words in (
        ["delete"], ["delete", "a"], ["delete", "a", ""], ["delete", "", "a"], ["delete", "a", "--"],
        ["delete", "a", "."], ["delete", "a", ".."], ["delete", ".", "a"], ["delete", "a?", "b"], ["delete", "a/b"],
        ["delete", "a", "b", "c"], ["delete", "a", "b", "--if-revision", ""], ["put", "a", "{}"], ["put", "a", "b"],
        ["put", "a", "b", "{"], ["list", ""], ["list", "a", "name=Ada"], ["list", "--sum", "n"], ["watch", ""],
        ["get", "a", "b", "--node", f"{node.address},"], ["add"], ["add", "{}"], ["add", "a", "b"],
        ["add", "a", "[{}]"], ["patch", "a", "{}"], ["patch", "a", "[]"], ["patch", "a", "", "{}"],
        ["patch", "a", "..", "{}"], ["patch", "a", "b", "5"], ["patch", "a", "b", "{}", "--expires-in", "1500ms"],
        ["count"], ["count", "a", "{n:1}"], ["count", "a", "{}", "{}"], ["index", "a"], ["index", "remove", "a"],
        ["index", "remove", "a", ".."], ["index", "remove", "a", "n", "--unique"], ["index", "add", "a", "n,"],
        ["index", "add", "a", "n", "--caseless"], ["index", "add", "a", "n", "--words"], ["export"],
        ["export", "a", "a.csv"], ["export", "a", "--file", "a.xlsx"], ["export", "a", "--sort", "n"],
        ["export", "a", "--file", "a.json"],
    ):  # fmt: skip
        done = run(tmp_path, *words, CORACLE_NODE=node.address, status=USAGE)
        assert done.stdout == "" and done.stderr.count("\n") == 1, done
    run(tmp_path, "put", "a", "b", input="{}\0x", CORACLE_NODE=node.address, status=USAGE)
    run(tmp_path, "put", "a", "b", input=" " * 4000001, CORACLE_NODE=node.address, status=1)
    assert node.asked == []


def test_pages_and_a_closed_pipe(coracle, shared_trio, nodes, tmp_path):
    lines = [json.dumps({"id": f"{i:04}", "n": i, "text": "x" * 100}) for i in range(2100)]
    headers = {"Content-Type": "application/x-ndjson"}
    assert shared_trio.wait_leader().request("POST", "/v1/collections/pages", "\n".join(lines), headers).status == 200
    assert coracle("list", "pages").splitlines() == lines
    assert coracle("list", "pages", "n:lt=2000", "--sort", "-n", "--limit", 1500).splitlines() == lines[1999:499:-1]
    assert coracle("list", "pages", "n:in=7,8", "--search", "xx", "--fields", "n") == '{"n": 7}\n{"n": 8}\n'
    assert '{"name":"pages","count":2100}' in coracle("list").splitlines()
    assert "gtt" in coracle("list", "pages", "n:gtt=1", status=USAGE)
    for words in (["list", "pages"], ["watch", "pages", "n:eq=1", "--since", "0"]):
        with begin(tmp_path, *words, "--node", nodes) as reader:
            assert reader.stdout.readline()
            reader.stdout.close()
            assert (reader.wait(DEADLINE_S), reader.stderr.read()) == (-signal.SIGPIPE, "")


def test_groups(coracle, tmp_path, nodes):
    for name, team, billed in (("1", "a", 0.1), ("2", "a", 0.2), ("3", "b", 10)):
        coracle("put", "tickets", name, json.dumps({"team": team, "billed": billed}))
    words = ["list", "tickets", "--group", "team", "--sum", "billed"]
    assert coracle(*words, "--limit", "1") == '{"group":{"team":"a"},"count":2,"sum":{"billed":0.3}}\n'
    assert coracle("list", "tickets", "--group", "billed", "--buckets", "0,1,50", "--limit", "5000") == (
        '{"group":{"billed":0},"count":2}\n{"group":{"billed":1},"count":1}\n'
    )
    assert at_a_terminal(tmp_path, nodes, *words).splitlines() == [
        "team  count  sum.billed",
        "a         2         0.3",
        "b         1          10",
    ]


def test_add_and_patch(coracle, shared_trio):
    def seconds_left():
        return int(shared_trio.nodes[0].get(f"/v1/collections/stock/{id}").header("coracle-expires-in"))

    id, revision = json.loads(coracle("add", "stock", "--expires-in", "2h", input='{"left":1,"note":0}')).values()
    coracle("patch", "stock", id, '{"note":null}', "--if-revision", revision)
    assert 3600 < seconds_left() <= 7200
    coracle("patch", "stock", id, '{"left":9}', "--if-revision", revision, status=CONFLICT)
    sell = '[{"op":"increment","path":"/left","value":-1,"min":0}]'
    assert coracle("patch", "stock", id, sell, "--expires-in", "30m", "--output", "text").startswith("patched, ")
    assert "below" in coracle("patch", "stock", id, sell, status=CONFLICT)
    assert json.loads(coracle("get", "stock", id)) == {"id": id, "left": 0} and 900 < seconds_left() <= 1800
    assert "coracle put" in coracle("add", "stock", json.dumps({"id": id}), status=CONFLICT)
    coracle("patch", "stock", "left:eq=0", '{"left":5}', status=MISSING)  # an id is never a filter
    assert json.loads(coracle("patch", "stock", "new", "{}", "--create"))["created"]


def test_a_replayed_add_tells_its_id(coracle, shared_trio, fake_node):
    leader, proxy, path = shared_trio.wait_leader(), fake_node("a"), "/v1/collections/added"

    def pass_on():
        headers = {name: proxy.headers[name] for name in ("Idempotency-Key", "Content-Type", "Prefer")}
        assert leader.request("POST", path, proxy.asked[-1].split(" ", 2)[2], headers).status == 201
        return problem(504, "outcome_unknown", "The leader was lost.")

    proxy.replies["POST", path] = pass_on
    ids = [
        json.loads(coracle("add", "added", document, CORACLE_NODE=f"{proxy.address},{leader.address}"))["id"]
        for document in ("{}", json.dumps({"id": 'a/%41 "é'}))
    ]
    assert [json.loads(line)["id"] for line in coracle("list", "added").splitlines()] == ids


def test_count_and_filters_as_json(coracle):
    for n, text in enumerate(['a&"b', "x=y", "x=y"]):
        coracle("put", "counted", n, json.dumps({"n": n, "s": text}))
    for words, count in (
        ([], 3), (['s:eq=a&"b'], 1), (["n:in=0,1", '{"s":"x=y"}'], 1), (['{"n":"1"}'], 0), (["--search", "y"], 2),
    ):  # fmt: skip
        assert coracle("count", "counted", *words) == f"{count}\n"
        assert coracle("list", "counted", *words) == coracle("export", "counted", *words)
        assert coracle("list", "counted", *words).count("\n") == count


def test_indexes(coracle):
    def listed():
        lines = coracle("index", "list", "users").splitlines()
        return {index["member"]: index.get("unique") for index in map(json.loads, lines)}

    coracle("put", "users", "ada", '{"mail":"a@x","team":1}')
    coracle("put", "users", "eve", '{"mail":"A@x","team":1}')
    coracle("index", "add", "others", "n")
    assert "eve has the same value as ada" in coracle("index", "add", "users", "team", "--unique", status=CONFLICT)
    coracle("index", "add", "users", "mail", "--unique", "--caseless", status=CONFLICT)
    assert listed() == {}
    coracle("index", "add", "users", "team,mail", "--unique")
    coracle("index", "add", "users", "--words")
    assert listed() == {"*": None, "team,mail": True}
    assert "exists (unique)" in coracle("index", "add", "users", "team,mail", "--output", "text")
    coracle("add", "users", '{"mail":"a@x","team":1}', status=CONFLICT)
    coracle("index", "remove", "users", "team,mail")
    coracle("index", "remove", "users", "team,mail", status=MISSING)
    assert listed() == {"*": None}


def test_an_unfinished_index_is_not_called_unique(coracle, fake_node):
    node, path = fake_node("a"), "/v1/collections/a/indexes/n"
    index = {"collection": "a", "member": "n", "state": "building"}
    checked = index | {"state": "ready", "check": {"unique": True, "documents_left": 1234}}
    node.replies = {
        ("PUT", path): (201, index, {}),
        ("PUT", f"{path}?unique=true"): problem(504, "outcome_unknown", "Not yet."),
        ("GET", path): ok(checked),
        ("GET", "/v1/indexes"): ok([checked]),
        ("GET", "/v1/searches"): ok([]),
    }
    way = ["--node", node.address, "--output", "text"]
    assert "being built" in coracle("index", "add", "a", "n", *way)
    why = coracle("index", "add", "a", "n", "--unique", "--timeout", "500ms", *way, status=UNAVAILABLE)
    assert "not unique yet" in why or "may not be unique yet" in why  # the latter if this machine stalls
    row = coracle("index", *way).splitlines()[1]
    assert " plain " in row and row.endswith("being checked for duplicates, with 1,234 documents left")


@pytest.mark.parametrize("ending, options", [("ndjson", []), ("csv", ["--exported"])])
def test_import_reads_an_export(coracle, tmp_path, nodes, ending, options):
    documents = [
        '{"id":7,"n":12345678901234567890,"s":"=1;\\"a\\"\\n,b","v":{"a":[1.50]}}',
        '{"id":"a","n":1.250,"s":"01067","v":"true"}',
    ]
    for id, document in zip((7, "a"), documents):
        coracle("put", "source", id, document)
    file = tmp_path / f"copy-{ending}.{ending}"
    assert json.loads(coracle("export", "source", "--file", file)) == {"documents": 2, "bytes": file.stat().st_size}
    assert "--overwrite" in coracle("export", "source", "--file", file, status=1)
    run(tmp_path, "import", file, *options, CORACLE_NODE=nodes, status=0)
    assert coracle("export", f"copy-{ending}").splitlines() == documents


@contextlib.contextmanager
def breaking_server(text):
    """Yields the address of a server whose responses break off after this text."""

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            asks_for_version = b" /v1/cluster " in self.rfile.readline()
            while self.rfile.readline().strip():
                pass
            if asks_for_version:
                self.wfile.write(b"HTTP/1.1 204 No Content\r\nCoracle-Protocol: 18\r\nConnection: close\r\n\r\n")
                return
            head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
            self.wfile.write(head + b"%x\r\n%s\r\n" % (len(text.encode()), text.encode()))

    with socketserver.TCPServer((LOOPBACK, 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=[0.01], daemon=True).start()
        try:
            yield f"{LOOPBACK}:{server.server_address[1]}"
        finally:
            server.shutdown()


def test_a_broken_export_keeps_the_file_or_starts_again(coracle, fake_node, nodes, tmp_path):
    node, file = fake_node("a"), tmp_path / "exports" / "kept.ndjson"
    file.parent.mkdir()
    file.write_text("good")
    words = ["export", "kept", "--file", file, "--overwrite", "--node"]
    coracle("put", "kept", "a", "{}")
    for text in ("<html>\n", '{"id":'):
        node.replies["GET", "/v1/collections/kept"] = ok(text)
        assert "nothing was saved" in coracle(*words, node.address, status=1)
    with breaking_server('{"id":"longer than the next"}\n') as address:
        assert "nothing was saved" in coracle(*words, address, status=UNAVAILABLE)
        assert [path.read_text() for path in file.parent.iterdir()] == ["good"]
        coracle(*words, f"{address},{nodes}")
    assert file.read_text() == '{"id":"a"}\n'


@pytest.mark.parametrize(
    "form, text", [("ndjson", '{"id":"a"}\n'), ("csv", '\ufeff"id"\r\n"a"\r\n'), ("csv", '\ufeff"id"\r\n"a\n')]
)
def test_a_broken_export_in_a_pipe_fails_its_import(nodes, tmp_path, form, text):
    with breaking_server(text) as address:
        done = run(tmp_path, "export", "a", "--format", form, "--node", f"{address},{nodes}", status=UNAVAILABLE)
    assert "incomplete" in done.stderr
    words = ["import", "-", "--collection", "piped", "--node", nodes]
    assert "quote" in run(tmp_path, *words, input=done.stdout, cwd=tmp_path, status=1).stderr


def test_text_at_a_terminal(coracle, tmp_path, nodes):
    coracle("put", "shown", "a", '{"name": "日本語", "n": 12345678901234567890}')
    coracle("put", "shown", "b", '{"name": "\\u001b[2J\u009b\u202e",\r"n": 1, "\\u0007x": [null]}')
    assert at_a_terminal(tmp_path, nodes, "list", "shown").splitlines() == [
        "id  name                       n   x",
        "a   日本語  12345678901234567890",
        "b    [2J                       1  [null]",
    ]
    assert at_a_terminal(tmp_path, nodes, "get", "shown", "b") == "id    b\nname   [2J\nn     1\n x    [null]\n"
    escaped = '{"id":"b","name": "\\u001b[2J\\u009b\\u202e", "n": 1, "\\u0007x": [null]}'
    assert at_a_terminal(tmp_path, nodes, "get", "shown", "b", "--output", "json") == escaped + "\n"
    for form in ("ndjson", "csv"):
        shown = at_a_terminal(tmp_path, nodes, "export", "shown", "--format", form)
        assert "日本語" in shown and not set(shown) & set("\x1b\x07\u009b\u202e")
    watcher = Terminal(tmp_path, "watch", "shown", "--since", "0", CORACLE_NODE=nodes)
    watcher.wait(f"shown/b  {escaped}")
    coracle("delete", "shown", "b")
    watcher.wait("shown/b  deleted")
    assert watcher.end(b"\x03")[0] == -signal.SIGINT


def test_a_write_whose_response_is_504_takes_effect_once(coracle, shared_trio, fake_node):
    """The first address passes the write on, and then claims not to know its outcome."""
    leader = shared_trio.wait_leader()
    proxy, path = fake_node("a"), "/v1/collections/once/a"

    def pass_on():
        headers = {name: proxy.headers[name] for name in ("Idempotency-Key", "If-None-Match", "Content-Type", "Prefer")}
        assert leader.request("PUT", path, "{}", headers).status == 201
        return problem(504, "outcome_unknown", "The leader was lost.")

    proxy.replies["PUT", path] = pass_on
    done = coracle("put", "once", "a", "{}", "--if-missing", CORACLE_NODE=f"{proxy.address},{leader.address}")
    assert proxy.asked == ["GET /v1/cluster", f"PUT {path} {{}}"]
    assert json.loads(done) == {"revision": leader.get(path).revision, "created": True}


@pytest.mark.parametrize("is_silent", [True, False])
@pytest.mark.deadlines
def test_a_silent_node_is_left_but_not_a_slow_one(coracle, fake_node, is_silent):
    first, second, path = fake_node("a"), fake_node("b"), "/v1/collections/c/a"

    def hold():
        wait_until("the command decides", lambda: f"GET {path}" in second.asked or first.asked.count("GET /livez") > 2)
        return ok({"at": "first"})

    first.replies = {("GET", path): hold, ("GET", "/livez"): hold if is_silent else ok({})}
    second.replies = {("GET", path): ok({"at": "second"}), ("GET", "/livez"): ok({})}
    done = coracle("get", "c", "a", CORACLE_NODE=f"{first.address},{second.address}", CORACLE_DEADLINE_FACTOR="3")
    assert json.loads(done) == {"at": "second" if is_silent else "first"}
    assert "GET /livez" in first.asked


def test_unavailable(tmp_path, fake_node):
    node = fake_node("a")
    node.replies["DELETE", "/v1/collections/a/b"] = problem(504, "outcome_unknown", "The leader was lost.")
    words = ["delete", "a", "b", "--timeout", 1, "--node"]
    with begin(tmp_path, *words, node.address) as lost, begin(tmp_path, *words, f"{LOOPBACK}:{free_port()}") as down:
        assert (lost.wait(DEADLINE_S), down.wait(DEADLINE_S)) == (UNAVAILABLE, UNAVAILABLE)
        assert "may have taken effect" in lost.stderr.read()
        assert down.stderr.read().startswith("coracle delete: cannot connect")


def test_another_server(tmp_path, fake_node):
    node = fake_node("a")
    node.replies["GET", "/v1/collections/a/b"] = ok('{"a": "')
    why = f"coracle get: the server at {node.address} does not respond like a Coracle node; check --node\n"
    check(run(tmp_path, "get", "a", "b", "--node", node.address), 1, "", why)


def test_other_commands_take_several_addresses(coracle):
    assert len(json.loads(coracle("members", "--output", "json"))["members"]) == 3
    assert len(json.loads(coracle("status", "--output", "json"))["nodes"]) == 3


def test_watch_resumes_at_another_node(coracle, shared_trio, tmp_path):
    leader, (follower, _) = shared_trio.wait_formed()
    watcher = begin(tmp_path, "watch", "moves", "n:gt=0", "--node", f"{follower.address},{leader.address}")
    try:
        assert "position" in json.loads(watcher.stdout.readline())
        watcher.send_signal(signal.SIGSTOP)  # so that the writes fall between its two streams
        follower.kill()
        for n in (1, 2):
            coracle("put", "moves", n, json.dumps({"n": n}))
        watcher.send_signal(signal.SIGCONT)
        event = next(event for event in map(json.loads, watcher.stdout) if "position" not in event)
        assert event["document"] == {"id": "1", "n": 1}
    finally:
        watcher.kill()
        watcher.communicate()
        follower.start()
        shared_trio.wait_formed()


@pytest.mark.long
def test_tls_and_a_token_that_expires(make_cluster, tmp_path):
    authority = Authority(tmp_path)
    cluster = make_cluster(1, authority.options(LOOPBACK)).start()
    node, _ = cluster.wait_formed()
    way = {"CORACLE_NODE": f"https://{node.address}", "CORACLE_CA": authority.file}
    secret = way | {"CORACLE_SECRET_FILE": str(cluster.folder / "secret")}
    short, lasting = (
        run(tmp_path, "token", "add", name, "--may", "write", "--collections", "a,locks", "--yes", **secret).stdout
        for name in ("short", "lasting")
    )
    run(tmp_path, "token", "set", "anyone", "--may", "nothing", "--yes", status=0, **secret)
    for name, text in (("token", short), ("new", lasting)):
        (tmp_path / name).touch(0o600)
        (tmp_path / name).write_text(text)
    token = way | {"CORACLE_TOKEN_FILE": str(tmp_path / "token")}
    run(tmp_path, "put", "a", "1", "{}", status=0, **secret)
    run(tmp_path, "lock", "l", "--", "true", status=0, **secret)
    run(tmp_path, "get", "a", "1", status=0, **token)
    run(tmp_path, "get", "b", "1", status=DENIED, **token)
    assert "CORACLE_TOKEN" in run(tmp_path, "get", "a", "1", status=DENIED, **way).stderr
    assert "--ca" in run(tmp_path, "get", "a", "1", CORACLE_NODE=way["CORACLE_NODE"], status=1).stderr

    # One watcher's token expires. The other's file gets a new token before that.
    ending = Terminal(tmp_path, "watch", "a", "--since", "0", CORACLE_TOKEN=short.strip(), **way)
    staying = Terminal(tmp_path, "watch", "a", "--since", "0", **token)
    ending.wait("a/1")
    staying.wait("a/1")
    os.replace(tmp_path / "new", tmp_path / "token")
    run(tmp_path, "token", "set", "short", "--expires-in", "1", "--yes", status=0, **secret)
    expired = way | {"CORACLE_TOKEN": short.strip()}
    wait_until("the token expires", lambda: run(tmp_path, "get", "a", "1", **expired).returncode == DENIED)
    run(tmp_path, "lock", "l", "--", "true", status=125, **expired)
    assert ending.end(b"")[0] == DENIED
    run(tmp_path, "put", "a", "2", "{}", status=0, **token)
    staying.wait("a/2")
    staying.end(b"\x03")
