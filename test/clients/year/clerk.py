"""Carries out the task on each input line with the Python client, and prints its outcome. See business.py."""

import json
import sys
from typing import Any

from coracle import Coracle, CoracleError, gt, gte, increment

db = Coracle(sys.argv[1:], retry_seconds=120)
SEVERAL = {"count": gt(1)}


def upsert_options(step: dict[str, Any]) -> dict[str, Any]:
    return {"create": step["options"]["create"], "update": {step["options"]["counter"]: increment(1)}}


def in_transaction(tx: Any, steps: list[dict[str, Any]]) -> list[Any]:
    results, first_id = [], None
    for step in steps:
        row = {name: first_id if value == "$new" else value for name, value in step["values"].items()}
        result = None
        if step["call"] == "list":
            result = tx.list(step["table"], step["values"], **step["options"])
        elif step["call"] == "groups":
            result = tx.groups(step["table"], step["values"], having=SEVERAL, **step["options"])
        elif step["call"] == "patch":
            tx.patch(step["table"], step["id"], row, **step["options"])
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
    call, table, values, options = step["call"], db[step["table"]], step["values"], step["options"]
    if call == "list":
        return list(table.list(values, **options))
    if call == "groups":
        return table.groups(values, having=SEVERAL, **options)
    if call == "insert":
        return table.add(values)["id"]
    if call == "upsert":
        return table.upsert(values, **upsert_options(step))
    if call == "patch":
        return table.patch(step["id"], values, **options)["id"]
    if call == "patchAll":
        return table.patch_all({options["counter"]: gte(0)}, {options["counter"]: increment(options["by"])})
    if call == "sync":
        return len(table.add_all(values["rows"], **options))
    return table.delete(step["id"], **options)


for line in sys.stdin:
    task = json.loads(line)
    try:
        outcome = {"results": db.transaction(lambda tx: in_transaction(tx, task)) if task[1:] else [alone(task[0])]}
    except CoracleError as error:
        outcome = {"code": (error.problem or {}).get("problem", {}).get("code", error.code), "message": str(error)}
    print(json.dumps(outcome), flush=True)
