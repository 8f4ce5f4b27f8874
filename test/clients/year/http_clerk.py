"""Carries out the task on each input line over plain HTTP, and prints its outcome. A task is one insert, one
stamp, or some upserts. This clerk uses no client of ours, and retries only by the two rules of docs/clients.md. See
business.py."""

import http.client
import itertools
import json
import sys
import time
import uuid
from typing import Any

RESPONSE_S = 8
ATTEMPTS_MAX = 2000
addresses = itertools.cycle(sys.argv[1:])


def send(method: str, path: str, body: object = None, **more_headers: str) -> tuple[Any, bytes]:
    """Returns the final response and its body."""
    headers = {"Accept": "application/json"} | more_headers
    if body is not None:
        headers["Content-Type"] = "application/json"
        if not path.startswith("/v1/reads"):
            headers["Idempotency-Key"] = str(uuid.uuid4())
    for _ in range(ATTEMPTS_MAX):
        connection = http.client.HTTPConnection(next(addresses), timeout=RESPONSE_S)
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            if response.status not in (502, 503, 504) and "Retry-After" not in response.headers:
                return response, response.read()
        except (OSError, http.client.HTTPException):
            pass
        finally:
            connection.close()
        time.sleep(0.02)
    raise TimeoutError(f"no node has answered {method} {path}")


def refusal(body: bytes) -> dict[str, Any]:
    problem = json.loads(body)
    return {"code": problem.get("problem", problem)["code"], "message": body.decode()}


def insert(step: dict[str, Any]) -> dict[str, Any]:
    response, body = send("POST", f"/v1/collections/{step['table']}", step["values"])
    if response.status != 201:
        return refusal(body)
    return {"results": [int(response.headers["Location"].rpartition("/")[2])]}


def find_id(step: dict[str, Any]) -> int | None:
    """Finds the document that has an upsert's key now. A mistake may be renaming a field of the key, so no filter can
    name it."""
    _, lines = send("GET", f"/v1/collections/{step['table']}", Accept="application/x-ndjson")
    for document in map(json.loads, lines.splitlines()):
        found = [document.get(name, document.get("misnamed")) for name in step["values"]]
        if str(found).lower() == str([*step["values"].values()]).lower():
            return int(document["id"])
    return None


def upsert(steps: list[dict[str, Any]]) -> dict[str, Any]:
    operations = [
        {
            "method": "upsert", "path": step["table"], "key": step["values"], "create": step["options"]["create"],
            "update": [{"op": "increment", "path": f"/{step['options']['counter']}", "value": 1}],
        }
        for step in steps
    ]
    response, body = send("POST", "/v1/transactions", {"operations": operations})
    if response.status != 200:
        return refusal(body)
    if not body:  # A replay after a snapshot has none. Others may have written the documents again since.
        return {"results": [{"id": find_id(step)} for step in steps]}
    results = json.loads(body)["results"]
    return {"results": [result["body"] for result in results], "statuses": [result["status"] for result in results]}


def stamp(step: dict[str, Any]) -> dict[str, Any]:
    """A document lock stops only those who ask for it, and a new leader knows none. So the write has a condition."""
    path, lock = f"{step['table']}/{step['id']}", "new"
    while True:
        response, body = send("POST", f"/v1/reads?lock={lock}", {"exclusive": [path], "reads": [{"path": path}]})
        if response.status != 200:
            return refusal(body)
        reply = json.loads(body)
        lock, (card,) = reply["lock"], reply["results"]
        if card["status"] == 404:
            send("POST", f"/v1/reads?lock={lock}", {"reads": []})
            return {"code": "document_not_found", "message": body.decode()}
        visits = card["document"]["visits"] + 1
        write = {"method": "patch", "path": path, "if_match": card["etag"], "body": {"visits": visits}}
        response, body = send("POST", "/v1/transactions", {"operations": [write]}, Prefer=f"unlock={lock}")
        if response.status == 200:
            return {"results": [visits], "has_locked": reply["locked"]}
        if refusal(body)["code"] != "precondition_failed":
            return refusal(body)


for line in sys.stdin:
    task = json.loads(line)
    call = task[0]["call"]
    print(json.dumps(upsert(task) if call == "upsert" else {"insert": insert, "stamp": stamp}[call](*task)), flush=True)
