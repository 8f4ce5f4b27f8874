"""Short requests for the tests of references."""

import json
from typing import Any, Iterable

from client import Answer
from lines import NDJSON, results_of
from node import Node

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
