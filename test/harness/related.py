"""Short forms of the requests and commands in the tests of references."""

import json
from subprocess import CompletedProcess
from typing import Any

from lines import import_lines
from node import Node
from process import run


def send(node: Node, method: str, path: str, status: int, body: Any = None, **options: Any) -> Any:
    """Sends a request to a path below /v1/collections, checks its status, and returns its JSON."""
    response = node.request(method, "/v1/collections/" + path, None if body is None else json.dumps(body), **options)
    assert response.status == status, response.body
    return response.json() if response.body else None


def store(node: Node, collection: str, documents: list[Any]) -> None:
    import_lines(node, collection, "".join(json.dumps(document) + "\n" for document in documents).encode())


def refer(node: Node, collection: str, field: str, to: str, on_delete: str = "cascade") -> None:
    send(node, "PUT", f"{collection}/references/{field}?to={to}&on_delete={on_delete}", 201, timeout_s=120)


def indexes_of(node: Node, collection: str) -> list[str]:
    return [index["member"] for index in node.get("/v1/indexes").json() if index["collection"] == collection]


def backup_of(node: Node) -> list[Any]:
    backup = node.get("/v1/collections", headers={"Accept": "application/x-ndjson"})
    return [json.loads(line) for line in backup.body.splitlines()]


def documents_of(node: Node) -> dict[str, Any]:
    """Returns all documents of the cluster by their paths."""
    lines = [line for line in backup_of(node) if "document" in line]
    return {f"{line['collection']}/{line['document']['id']}": line["document"] for line in lines}


def command(node: Node, *words: Any, status: int | None = 0, **more: Any) -> CompletedProcess[str]:
    return run(node.folder, *words, status=status, **{"CORACLE_NODE": node.address} | more)
