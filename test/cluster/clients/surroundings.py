"""The clients where people run them: a production build of Next.js, FastAPI, Jest, and behind HAProxy and Varnish. The
applications are those of docs/reference/frameworks.md, with the files of clients/surroundings/project beside them.
`make test-surroundings` installs what they need, and runs this file."""

import concurrent.futures
import contextlib
import html
import re
import shutil
import subprocess
import sys
import threading
from pathlib import Path

import hosts
import pytest
from client import request, wait_until
from process import Process, clean_environment, free_port

ROOT = Path(__file__).resolve().parents[3]
FILES = ROOT / "test/clients/surroundings"
QUIET = {"NEXT_TELEMETRY_DISABLED": "1", "npm_config_update_notifier": "false"}

needs_hosts = pytest.mark.skipif(hosts.why_not() is not None, reason=str(hosts.why_not()))
pytestmark = [pytest.mark.limit_s(600), pytest.mark.elections]


class Project:
    """A user's folder, with the packed clients installed."""

    def __init__(self, folder):
        self.folder = shutil.copytree(FILES / "project", folder)
        self.nodes, self.servers = "", []
        page = (ROOT / "docs/reference/frameworks.md").read_text()
        for name, source in re.findall(r"^```\w+\n(?://|#) (\S+)\n(.*?)^```", page, re.M | re.S):
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(source)
        # Next.js follows no link that leaves the project.
        self.run("cp", "-a", FILES / "node_modules", FILES / "package.json", FILES / "package-lock.json", ".")
        archive = self.run("npm", "pack", "--silent", ROOT / "sdk/js").strip()
        self.run("tar", "-x", "-f", archive, "--transform=s,^package,node_modules/coracle,")
        shutil.copytree(ROOT / "sdk/python/coracle", folder / "coracle")

    def run(self, *command):
        environment = clean_environment(self.folder.parent) | QUIET | {"NODES": self.nodes}
        done = subprocess.run(command, cwd=self.folder, env=environment, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def serve(self, port, *command):
        server = Process(self.folder.parent / str(port), command[0], port, ["env", "-C", self.folder, *command])
        server.environment = QUIET | {"NODES": self.nodes}
        self.servers.append(server.start())
        wait_until(f"{server} answers", lambda: not server.is_running or request(port, "GET", "/livez"))
        assert server.is_running, server.log()

    def stop_servers(self):
        while self.servers:
            server = self.servers.pop()
            server.stop()
            print(server.log())


@pytest.fixture(scope="module")
def installed(tmp_path_factory):
    return Project(tmp_path_factory.mktemp("home") / "project")


@pytest.fixture
def project(installed):
    yield installed
    installed.stop_servers()


@pytest.fixture
def node(project, make_cluster):
    node, _ = make_cluster(1).start().wait_formed()
    project.nodes = node.address
    return node


@pytest.fixture
def balanced(project, make_cluster, network, tmp_path):
    """Three nodes behind one address. Like a Service of Kubernetes, HAProxy gives new connections to the nodes that are
    ready, and leaves open connections where they are."""
    cluster = make_cluster.adopt(hosts.HostCluster(tmp_path, network, ["--follower-writes", "forward"]))
    leader, _ = cluster.start().wait_formed()
    assert leader.put("first", '{"likes": 41}', "posts").status == 201
    port = free_port()
    lines = ["listen coracle", f"bind 127.0.0.1:{port}", "mode tcp", "option httpchk GET /readyz"]
    lines += ["timeout connect 1s", "timeout client 1h", "timeout server 1h"]
    lines += [f"server {node.name} {node.address} check inter 300ms" for node in cluster.nodes]
    (tmp_path / "haproxy.cfg").write_text("\n".join(lines) + "\n")
    project.serve(port, "/usr/sbin/haproxy", "-db", "-f", tmp_path / "haproxy.cfg")
    project.nodes = f"127.0.0.1:{port}"
    yield cluster
    network.heal()


def field(node, path, name):
    return node.get(f"/v1/collections/{path}").json()[name]


def like_during_faults(cluster, port, posts):
    """Four visitors repeat each POST, and none may get an error. The leader is killed, and then each node is cut off
    from the others in turn, so that the application's connections are hit wherever they lead. Returns the likes."""
    visitors, is_over = posts * 4, threading.Event()
    counts = [0] * len(visitors)

    def visit(number):
        while not is_over.is_set():
            answer = request(port, "POST", *visitors[number])
            assert answer.status in (200, 204), answer
            counts[number] += 1

    def wait_for_likes():
        wanted = [count + 5 for count in counts]
        wait_until("all like more", lambda: any(v.done() for v in visits) or all(map(int.__ge__, counts, wanted)))
        assert [v.result() for v in visits if v.done()] == []

    with concurrent.futures.ThreadPoolExecutor(len(visitors)) as pool, contextlib.ExitStack() as stack:
        stack.callback(is_over.set)
        visits = [pool.submit(visit, number) for number in range(len(visitors))]
        wait_for_likes()
        leader = cluster.wait_leader()
        leader.kill()
        wait_for_likes()
        leader.start()
        for node in cluster.nodes:
            cluster.wait_formed()
            cluster.network.cut_off(node.place)
            wait_until(f"{node} knows it", lambda: node.get("/readyz").status == 503)
            wait_for_likes()
            cluster.network.heal()
    for done in visits:
        done.result()
    likes = 41 + sum(counts)
    assert field(cluster.wait_formed()[0], "posts/first", "likes") == likes
    return likes


def submission(page):
    """Returns the body and headers with which a browser sends the page's form."""
    fields = re.findall(r'<input type="hidden" name="([^"]+)"(?: value="([^"]*)")?', page)
    boundary = "----the-boundary-between-two-fields"
    part = '--%s\r\nContent-Disposition: form-data; name="%s"\r\n\r\n%s\r\n'
    body = "".join(part % (boundary, name, html.unescape(value)) for name, value in fields)
    return f"{body}--{boundary}--\r\n", {"Content-Type": f"multipart/form-data; boundary={boundary}"}


@needs_hosts
def test_next_js_counts_exactly(project, balanced, measured):
    port = free_port()
    project.run("node_modules/.bin/next", "build")
    project.serve(port, "node_modules/.bin/next", "start", "--hostname", "127.0.0.1", "--port", str(port))

    def get(path):
        return request(port, "GET", path).body.decode()

    assert ">41 likes<" in get("/posts/first") and '"likes":41' in get("/plain/first")
    posts = [("/posts/first/likes",), ("/plain/first",), ("/posts/first", *submission(get("/posts/first")))]
    likes = like_during_faults(balanced, port, posts)
    assert f">{likes} likes<" in get("/posts/first") and f'"likes":{likes}' in get("/plain/first")
    assert ">41 likes<" in get("/static")
    measured(f"Next.js has counted {likes} likes")


@needs_hosts
def test_fastapi_counts_exactly_and_releases_a_cancelled_lock(project, balanced, measured):
    port = free_port()
    project.serve(port, sys.executable, "-m", "uvicorn", "--no-access-log", "--port", str(port), "reports:app")
    assert request(port, "POST", "/report").status == 204
    wait_until("the lock is free", lambda: balanced.wait_leader().get("/v1/collections/locks/report").status == 404)
    likes = like_during_faults(balanced, port, [("/posts/first/likes",), ("/plain/first",)])
    measured(f"FastAPI has counted {likes} likes")


def test_jest(project, node):
    project.run("node_modules/.bin/jest", "--runInBand", "--testTimeout=60000", "--cacheDirectory=../jest")
    assert field(node, "posts/first", "likes") == field(node, "sockets/b", "n") == 42


def test_varnish_loses_responses(project, node, tmp_path):
    """Goal: each write takes effect once, also a change by filter."""
    port = free_port()
    (tmp_path / "lossy.vcl").write_text((FILES / "project/lossy.vcl").read_text().replace("NODE_PORT", str(node.port)))
    options = ["-j", "none", "-T", "none", "-n", tmp_path / "varnish", "-f", tmp_path / "lossy.vcl"]
    project.serve(port, "/usr/sbin/varnishd", *options, "-F", "-a", f"127.0.0.1:{port}")
    project.nodes = f"127.0.0.1:{port}"
    for command in (["node", "lossy.mjs", "sockets"], ["node", "lossy.mjs", "fetch"], [sys.executable, "lossy.py"]):
        node.put("first", '{"likes": 0}', "posts")
        node.put("oar", '{"cents": 100}', "prices")
        project.run(*command)
        assert (field(node, "posts/first", "likes"), field(node, "prices/oar", "cents")) == (30, 110), command
