"""Nodes that answer what a test wants, for the commands that people type.

    node = FakeNode("a")
    node.replies["GET", VIEW] = ok(node.view([node.member(), member("b")]))
    done = run(tmp_path, "members", "--node", node.address)"""

import json
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from process import free_port

VIEW = "/v1/cluster"


class FakeNode:
    """Answers as `replies` says, by method and path: (status, body, headers), or a function that gives them. Notes each
    request in `asked`, as "METHOD path body", and its Authorization in `credentials`. With a certificate and its key it
    speaks TLS alone."""

    def __init__(self, name, certificate=None):
        self.name = name
        self.id = name * 16
        self.address = f"127.0.0.1:{free_port()}"
        self.url = f"{'https' if certificate else 'http'}://{self.address}"
        self.replies = {}
        self.asked = []
        self.credentials = []
        self.headers = {}  # of the last request
        self.own_headers = {"Coracle-Protocol": "18"}  # of each response
        node = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def read_body(self):
                if self.headers.get("Transfer-Encoding") != "chunked":
                    return self.rfile.read(int(self.headers.get("Content-Length", 0)))
                body = b""
                while size := int(self.rfile.readline(), 16):
                    body += self.rfile.read(size)
                    self.rfile.readline()
                self.rfile.readline()
                return body

            def answer(self):
                body = self.read_body().decode()
                node.asked.append(f"{self.command} {self.path} {body}".strip())
                node.credentials.append(self.headers.get("Authorization"))
                node.headers = self.headers
                reply = node.replies.get((self.command, self.path), problem(404, "not_found", "There is nothing."))
                status, answer, headers = reply() if callable(reply) else reply
                data = answer.encode() if isinstance(answer, str) else json.dumps(answer).encode()
                self.send_response(status)
                for field, value in ({"Content-Length": str(len(data))} | node.own_headers | headers).items():
                    self.send_header(field, value)
                self.end_headers()
                self.wfile.write(data if self.command != "HEAD" else b"")

            do_GET = do_HEAD = do_PUT = do_PATCH = do_POST = do_DELETE = answer

            def log_message(self, *_):
                """Says nothing on stderr."""

        self.server = ThreadingHTTPServer(("127.0.0.1", int(self.address.rpartition(":")[2])), Handler)
        self.server.daemon_threads = True
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()

    def member(self, role="voter", **more):
        return {"id": self.id, "name": self.name, "http": self.url, "role": role, "up": True, "match": 7} | more

    def view(self, members, leader=None, **more):
        """What it says of a cluster that the leader leads: itself, if nobody is named."""
        leader = leader or self
        return {
            "cluster_id": "c" * 32,
            "leader": {"id": leader.id, "name": leader.name, "http": leader.url},
            "self": self.id,
            "members": members,
            "health": {"summary": summary_of(members, more.get("size"))},
        } | more


def summary_of(members, size):
    """Says how many voters may fail, as a node does while all of them work."""
    voters = sum(each["role"] == "voter" for each in members)
    counted = f"{voters} voter{'' if voters == 1 else 's'}; {(voters - 1) // 2 or 'none'} may fail"
    return f"size {size}, {counted}" if size else counted


def member(name, role="voter", **more):
    """One that need not answer."""
    return {"id": name * 16, "name": name, "http": f"http://{name}.example:8001", "role": role, "up": True} | more


def ok(body):
    return 200, body, {}


def problem(status, code, detail):
    return status, {"title": "No", "status": status, "detail": detail, "code": code}, {}


def each_look(*views):
    """The next of them each time that somebody looks, and at the end the last. A whole reply will do for a view."""
    left = [view if isinstance(view, tuple) else ok(view) for view in views]
    return lambda: left.pop(0) if len(left) > 1 else left[0]


def check(done, status, out, err=""):
    assert (done.returncode, done.stdout, done.stderr) == (status, out, err)
