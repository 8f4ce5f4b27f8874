"""`coracle serve --temporary`: a node for an application's tests. Real processes, started as test runners and shell
scripts start them."""

import contextlib
import json
import os
import re
import select
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from client import DEADLINE_S, request, wait_until
from pages import open_terminal
from process import BINARY, clean_environment, die_with_parent, free_port, run

RECIPES = Path(__file__).resolve().parents[3] / "docs/recipes.md"


def port_of(line):
    return int(re.fullmatch(r"http://127\.0\.0\.1:(\d+)\n", line)[1])


@contextlib.contextmanager
def temporary(folder, *options, **variables):
    """Yields the process and its port. The node must end with 0, and print nothing but its URL."""
    environment = {name: value for name, value in clean_environment(folder).items() if name != "HOME"} | variables
    with subprocess.Popen(
        [BINARY, "serve", "--temporary", *options], cwd=folder, env=environment, preexec_fn=die_with_parent,
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
    ) as node:  # fmt: skip
        try:
            yield node, port_of(node.stdout.readline())
        finally:
            node.terminate()
        output, log = node.communicate(timeout=DEADLINE_S)
        # A busy machine may cause warnings about slow requests.
        assert (node.returncode, output) == (0, "") and " INFO " not in log and " ERROR " not in log, log


def ask(port, method, path, body=None, **headers):
    answer = request(port, method, path, None if body is None else json.dumps(body), headers)
    return answer.status, json.loads(answer.body or "null")


def test_the_first_request_is_served_and_nothing_is_written(tmp_path):
    with temporary(tmp_path, HOME=str(tmp_path)) as (node, port):
        assert ask(port, "PUT", "/v1/collections/items/oar", {})[0] == 201
        node.send_signal(signal.SIGHUP)  # there is no secret file to reload
        view = ask(port, "GET", "/v1/cluster")[1]
        assert (view["size"], view["health"]["findings"]) == (1, [])
        refused = run(tmp_path, "resize", 3, "--node", f"127.0.0.1:{port}", status=1)
        assert "No other node can join a temporary node" in refused.stderr
        refused = run(tmp_path, "lead", "--node", f"127.0.0.1:{port}", status=1)
        assert "A temporary node runs alone" in refused.stderr
    assert list(tmp_path.iterdir()) == []


def test_what_applications_use(tmp_path):
    """Goal: the features that depend on the cluster's clock or protocol version work, also without a HOME."""
    with temporary(tmp_path) as (_, port):
        users, node = "/v1/collections/users", ["--node", f"127.0.0.1:{port}"]
        assert ask(port, "PUT", f"{users}/indexes/email?unique=true")[0] == 201
        assert ask(port, "PUT", f"{users}/schema/current", {"required": ["email"]})[0] in (200, 201)
        post = {"method": "post", "path": "users", "body": {"id": "ada", "email": "a"}}
        assert ask(port, "POST", "/v1/transactions", {"operations": [post]})[0] == 200
        assert [ask(port, "POST", users, body)[0] for body in ({"email": "a"}, {})] == [409, 422]
        assert '"ada"' in request(port, "GET", "/v1/changes?since=0").body.decode()
        assert ask(port, "PUT", f"{users}/bo?expires_in=1", {"email": "b"})[0] == 201
        assert run(tmp_path, "lock", *node, "night", "--", "echo", "held", status=0).stdout == "held\n"
        wait_until("the document expires", lambda: ask(port, "GET", f"{users}/bo")[0] == 404)
        token = run(tmp_path, "token", "add", "test", "--may", "manage", "--yes", *node, status=0).stdout.strip()
        closed = run(tmp_path, "token", "set", "anyone", "--may", "nothing", *node, status=0)
        assert "Commands need a token too" in closed.stderr
        run(tmp_path, "count", "users", *node, status=6)
        assert ask(port, "GET", users)[0] == 401
        assert ask(port, "GET", users, Authorization=f"Bearer {token}")[0] == 200


def test_variables_are_ignored_and_no_node_can_join(make_cluster, tmp_path):
    """Method: the variables describe a running node, or are invalid. That node's election address is the temporary
    node's own port. Nodes meet only by UDP, so a node without a UDP socket cannot be joined."""
    cluster = make_cluster(1).start()
    other, port = cluster.wait_leader(), cluster.nodes[0].election_port
    variables = {"ELECTION": f"127.0.0.1:{port}", "HTTP": other.address, "DATA_DIR": str(other.data_dir), "PEERS": "?"}
    variables |= {"STORAGE": "disk", "STANDBY": "1", "EXPECT": "3", "TLS_CERT": "none", "SECRET_FILE": "none"}
    variables = {f"CORACLE_{name}": value for name, value in variables.items()} | {"HOME": str(other.folder)}
    with temporary(tmp_path, "--http", f"127.0.0.1:{port}", **variables) as (node, printed):
        assert printed == port and ask(port, "PUT", "/v1/collections/items/oar", {})[0] == 201
        assert len(ask(port, "GET", "/v1/cluster")[1]["members"]) == len(other.view()["members"]) == 1
        assert other.get("/v1/collections/items/oar").status == 404
        descriptors = set()
        for path in Path(f"/proc/{node.pid}/fd").iterdir():
            with contextlib.suppress(FileNotFoundError):  # a client's connection has just been closed
                descriptors.add(os.readlink(path))
        udp = {f"socket:[{line.split()[9]}]" for line in Path("/proc/net/udp").read_text().splitlines()[1:]}
        assert udp and not udp & descriptors


def test_a_wildcard_address_needs_no_advertise(tmp_path):
    with open_terminal(tmp_path / "here") as here:
        output, _ = here.run("head -1 < <(exec coracle serve --temporary --http 0.0.0.0:8001 2>/dev/null)")
    assert output == "http://127.0.0.1:8001\n"


@pytest.mark.parametrize(
    "option",
    ["--election 127.0.0.1:1", "--peers 127.0.0.1:1", "--expect 3", "--standby", "--secret-file s", "--data-dir d",
     "--storage disk", "--history 1h", "--history-bytes 2000000"],
)  # fmt: skip
def test_a_contradicting_option_is_refused_by_name(tmp_path, option):
    done = run(tmp_path, "serve", *option.split(), "--temporary", status=2)
    assert done.stderr.startswith(f"coracle serve: {option} cannot be used with --temporary: ")


@contextlib.contextmanager
def started_by_script(folder, redirection=""):
    """Yields a shell that has started a node with &, and a descriptor that is readable once the node has exited."""
    script = f'"$0" serve --temporary --http 127.0.0.1:{free_port()} {redirection} & echo $! >&2; read -r line'
    with subprocess.Popen(
        ["sh", "-c", script, BINARY], cwd=folder, env=clean_environment(folder),
        stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
    ) as shell:  # fmt: skip
        node = os.pidfd_open(int(shell.stderr.readline()))
        try:
            yield shell, node
        finally:
            with contextlib.suppress(ProcessLookupError):
                signal.pidfd_send_signal(node, signal.SIGKILL)
            os.close(node)


def test_the_node_outlives_a_script_but_not_a_crashed_runner(tmp_path):
    """Method: the first script exits before the runner starts. So its node has looked at its parent by the time the
    runner's node has."""
    url = tmp_path / "url"
    with started_by_script(tmp_path, ">url") as (script, kept):
        port = port_of(wait_until("the URL is printed", lambda: url.exists() and url.read_text()))
        script.stdin.close()
        script.wait(DEADLINE_S)
        with started_by_script(tmp_path) as (runner, left):
            port_of(runner.stdout.readline())
            runner.kill()
            runner.stdout.close()
            assert select.select([left], [], [], DEADLINE_S)[0]
            assert "the process that started it has exited" in runner.stderr.read()
        assert ask(port, "PUT", "/v1/collections/items/oar", {})[0] == 201
        assert not select.select([kept], [], [], 0)[0]


def test_two_runs_of_the_recipe_beside_a_running_node(tmp_path):
    """Goal: two runs of the manual's recipe for pytest touch neither each other nor a node with the default options.
    Method: each run gets one more test, which waits with its order stored until the other has stored one too."""
    meeting = """
def test_beside_the_other_run(db):
    import os, pathlib, time
    db["orders"].add({"item": "sail"})
    pathlib.Path(f"stored-{os.getpid()}").touch()
    for _ in range(3000):
        if len(list(pathlib.Path().glob("stored-*"))) < 2:
            time.sleep(0.01)
    assert (len(list(pathlib.Path().glob("stored-*"))), db["orders"].count()) == (2, 1)
    db["orders"].drop()
"""
    node = "http://127.0.0.1:8001"
    with open_terminal(tmp_path / "here") as here:
        recipe = re.search(r"^```py\n(.*?)^```", RECIPES.read_text(), re.M | re.S)[1]
        (tmp_path / "here/test_shop.py").write_text(recipe + meeting)
        declarations = re.search(r"^```json\n(.*?)^```", RECIPES.read_text(), re.M | re.S)[1]
        (tmp_path / "here/coracle.json").write_text(declarations)
        here.run("coracle serve 2>log & until grep -qs 'ready: open' log; do sleep 0.02; done")
        here.run(f"curl -so coracle.py {node}/client.py; curl -sX PUT --json '{{}}' {node}/v1/collections/orders/mine")
        here.run("export PYTEST_DISABLE_PLUGIN_AUTOLOAD=1")
        run_tests = f"{sys.executable} -B -m pytest -q -p no:cacheprovider test_shop.py"
        output, _ = here.run(f"({run_tests} & {run_tests}; wait)")
        assert output.count("2 passed") == 2, output
        assert here.run(f"curl -s {node}/v1/collections/orders")[0] == '[{"id":"mine"}]'
        view = json.loads(here.run(f"curl -s {node}/v1/cluster")[0])
        assert (len(view["members"]), view["datagrams_unopened"]) == (1, 0)
        assert "learner" not in (tmp_path / "here/log").read_text()


@pytest.mark.parametrize("rule, status", [({"type": "integer"}, 0), ({"type": "string"}, 4)])
def test_the_recipe_for_a_migrations_trial(tmp_path, rule, status):
    """Goal: the manual's script passes a migration that fits a closed cluster's backup, and fails one that does not.
    Its node ends with it: the node shares the script's stderr, which we read to its end."""
    with temporary(tmp_path) as (_, port):
        ask(port, "PUT", "/v1/collections/orders/a", {"number": 1})
        node = ["--node", f"127.0.0.1:{port}"]
        environment = clean_environment(tmp_path)

        def coracle(*words):
            return subprocess.check_output([BINARY, *words, *node], cwd=tmp_path, env=environment, text=True)

        environment["CORACLE_TOKEN"] = coracle("token", "add", "admin", "--may", "manage").strip()
        coracle("token", "set", "anyone", "--may", "nothing")
        coracle("backup", "--tokens", "last-night.ndjson")

    table = {"table": True, "schema": {"properties": {"number": rule, "paid": {"default": False}}}}
    (tmp_path / "coracle.json").write_text(json.dumps({"collections": {"orders": table}}))
    script = re.search(r"^```bash\n(.*?)^```", RECIPES.read_text(), re.M | re.S)[1]
    environment["PATH"] = f"{Path(BINARY).parent}:{environment['PATH']}"
    done = subprocess.run(
        ["bash", "-c", script], cwd=tmp_path, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
        timeout=DEADLINE_S,
    )
    assert done.returncode == status, done.stdout + done.stderr
    assert ("Filled 1 document of orders: /paid" in done.stdout + done.stderr) == (status == 0)
