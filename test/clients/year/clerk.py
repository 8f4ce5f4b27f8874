"""Carries out the task on each input line with the Python client, and prints its outcome. See business.py."""

import json
import sys
from typing import Any

from coracle import Coracle, CoracleError, increment

db = Coracle(sys.argv[1:], retry_seconds=120)


def upsert_options(step: dict[str, Any]) -> dict[str, Any]:
    return {"create": step["options"]["create"], "update": {step["options"]["counter"]: increment(1)}}


def in_transaction(tx: Any, steps: list[dict[str, Any]]) -> list[Any]:
    results, first_id = [], None
    for step in steps:
        row = {name: first_id if value == "$new" else value for name, value in step["values"].items()}
        result = None
        if step["call"] == "list":
            result = tx.list(step["table"], step["values"], **step["options"])
        elif step["call"] == "patch":
            tx.patch(step["table"], step["id"], row)
        elif step["call"] == "upsert":
            result = tx.upsert(step["table"], row, **upsert_options(step))
            first_id = first_id or result["id"]
        elif step["call"] == "delete":
            tx.delete(step["table"], step["id"])
        else:
            result = tx.insert(step["table"], row)["id"]
            first_id = first_id or result
        results.append(result)
    return results


def alone(step: dict[str, Any]) -> Any:
    if step["call"] == "list":
        return list(db[step["table"]].list(step["values"], **step["options"]))
    if step["call"] == "insert":
        return db[step["table"]].add(step["values"])["id"]
    if step["call"] == "upsert":
        return db[step["table"]].upsert(step["values"], **upsert_options(step))
    db[step["table"]].delete(step["id"])
    return None


for line in sys.stdin:
    task = json.loads(line)
    try:
        outcome = {"results": db.transaction(lambda tx: in_transaction(tx, task)) if task[1:] else [alone(task[0])]}
    except CoracleError as error:
        outcome = {"code": (error.problem or {}).get("problem", {}).get("code", error.code), "message": str(error)}
    print(json.dumps(outcome), flush=True)
