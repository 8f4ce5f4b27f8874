"""Goal: a small node survives the first requests to many large schemas, which together exceed its memory.

Method: the node is stopped while one request for each table is sent, so all of them arrive in one turn."""

import contextlib
import http.client
import json
from collections.abc import Callable

import pytest
from cluster import Cluster
from full_nodes import cap
from process import is_sanitized

pytestmark = pytest.mark.skipif(is_sanitized(), reason="sanitizers map terabytes")

TABLES = [f"t{number}" for number in range(60)]
ITEM = {"type": "object", "properties": {"s": {"default": "x" * 50_000}}}
SCHEMA = json.dumps({"properties": {"a": {"type": "array", "default": [{}] * 18, "items": ITEM}}})
REQUESTS = [
    ("PUT", "/v1/collections/TABLE/1", '{"a":[]}'),
    ("PATCH", "/v1/collections/TABLE/2?create=true", '{"a":[]}'),
    ("GET", "/v1/collections/TABLE?a:exists=true", ""),
    ("POST", "/v1/reads", '{"reads":[{"path":"TABLE/3","overlay":[{"path":"TABLE/3","document":{"a":[]}}]}]}'),
    ("PUT", "/v1/collections/TABLE/indexes/a", ""),
]


def test_first_requests_to_many_large_tables(make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(1)
    cap(cluster.nodes[0], 64)
    node = cluster.start().wait_leader()
    for table in TABLES:
        assert node.request("PUT", f"/v1/collections/{table}/schema/current?table=true", SCHEMA).status == 201
    for method, path, body in REQUESTS:
        with contextlib.ExitStack() as stack:
            connections = [http.client.HTTPConnection("127.0.0.1", node.port) for _ in TABLES]
            node.pause()
            for connection, table in zip(connections, TABLES):
                stack.callback(connection.close)
                headers = {"Content-Type": "application/json"}
                connection.request(method, path.replace("TABLE", table), body.replace("TABLE", table), headers)
            node.resume()
            statuses = [connection.getresponse().status for connection in connections]
        assert set(statuses) <= {200, 201, 503} and min(statuses) < 300, path
