"""`coracle get`, `put`, `delete`, `list` and `watch`, as scripts and people use them."""

import json
import os
import signal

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
        ["get", "a", "b", "--node", f"{node.address},"],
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
    assert at_a_terminal(tmp_path, nodes, *words).splitlines() == [
        "team  count  sum.billed",
        "a         2         0.3",
        "b         1          10",
    ]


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
    assert len(proxy.asked) == 1 and json.loads(done) == {"revision": leader.get(path).revision, "created": True}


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
