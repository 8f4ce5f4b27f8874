"""Short forms of the requests and commands in the tests of references."""

import json
from collections.abc import Iterable
from subprocess import CompletedProcess
from typing import Any
from urllib.parse import urlencode

from client import Answer
from lines import NDJSON, results_of
from node import Node
from process import run

Document = dict[str, Any]


class Database:
    """Paths are relative to /v1/collections/."""

    def __init__(self, node: Node, headers: dict[str, str] | None = None) -> None:
        self.node = node
        self.headers = headers or {}

    def having(self, name: str, value: str) -> "Database":
        """Returns a client that also sends this header."""
        return Database(self.node, self.headers | {name: value})

    def send(self, method: str, path: str, body: object = None) -> Answer:
        text = None if body is None else json.dumps(body)
        return self.node.request(method, f"/v1/collections/{path}", text, self.headers)

    def put(self, path: str, body: object = None) -> None:
        answer = self.send("PUT", path, body)
        assert answer.status in (200, 201), answer.body

    def get(self, path: str) -> Any:
        answer = self.send("GET", path)
        assert answer.status in (200, 404), answer.body
        return answer.json() if answer.status == 200 else None

    def query(self, collection: str, **parameters: Any) -> Answer:
        """A parameter that is no string is sent as JSON."""
        texts = {name: each if isinstance(each, str) else json.dumps(each) for name, each in parameters.items()}
        return self.send("GET", f"{collection}?{urlencode(texts)}")

    def read(self, path: str, **parameters: Any) -> Answer:
        """Sends one read to /v1/reads."""
        body = json.dumps({"reads": [{"path": path} | parameters]})
        return self.node.request("POST", "/v1/reads", body, self.headers)

    def delete(self, path: str) -> Answer:
        return self.send("DELETE", path)

    def count(self, collection: str, condition: str = "id:exists=true") -> int:
        return int(self.send("GET", f"{collection}?{condition}&limit=1").header("x-total-count"))

    def refer(self, collection: str, field: str, to: str, on_delete: str = "cascade") -> None:
        self.put(f"{collection}/references/{field}?to={to}&on_delete={on_delete}")

    def transact(self, *writes: tuple) -> Answer:
        """Each write is (method, path) or (method, path, body)."""
        operations = [dict(zip(("method", "path", "body"), write)) for write in writes]
        return self.node.request("POST", "/v1/transactions", json.dumps({"operations": operations}), self.headers)

    def failures_of_import(self, path: str, documents: Iterable[Document]) -> list[Document]:
        lines = "".join(json.dumps(document) + "\n" for document in documents)
        headers = self.headers | {"Content-Type": NDJSON, "Prefer": "return=minimal"}
        answer = self.node.request("POST", f"/v1/collections/{path}", lines, headers)
        assert answer.status == 200, answer.body
        return results_of(answer.body)

    def load(self, path: str, documents: Iterable[Document]) -> None:
        assert self.failures_of_import(path, documents)[:3] == []


def refusal(answer: Answer) -> str:
    """Returns the message of a response that must have status 400."""
    assert answer.status == 400, answer.body
    return str(answer.json()["detail"])


def json_after(words: str, message: str) -> Any:
    """Returns the JSON that a message shows behind these words."""
    return json.JSONDecoder().raw_decode(message.split(words, 1)[1])[0]


def send(node: Node, method: str, path: str, status: int, body: Any = None, **options: Any) -> Any:
    """Sends a request to a path below /v1/collections, checks its status, and returns its JSON."""
    response = node.request(method, "/v1/collections/" + path, None if body is None else json.dumps(body), **options)
    assert response.status == status, response.body
    return response.json() if response.body else None


def store(node: Node, collection: str, documents: list[Any]) -> None:
    Database(node).load(collection, documents)


def refer(node: Node, collection: str, field: str, to: str, on_delete: str = "cascade") -> None:
    Database(node).refer(collection, field, to, on_delete)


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
