"""Carries out the task on each input line with the Python client, and prints its outcome. See business.py."""

import json
import sys
from typing import Any

from coracle import Coracle, CoracleError, compute, gt, gte, increment

db = Coracle(sys.argv[1:], retry_seconds=120)
SEVERAL = {"count": gt(1)}


def upsert_options(step: dict[str, Any]) -> dict[str, Any]:
    return {"create": step["options"]["create"], "update": {step["options"]["counter"]: increment(1)}}


def changes(options: dict[str, Any]) -> dict[str, Any]:
    if "counter" in options:
        return {options["counter"]: increment(options["by"])}
    if formula := options.get("formula"):
        condition = {formula["field"]: gte(formula["from"])}
        return {formula["field"]: compute({"if": [condition, formula["then"], formula["else"]]})}
    return options["set"]


def stamp(step: dict[str, Any]) -> dict[str, Any]:
    """The client takes document locks for each run after the first."""
    runs = 0

    def add_visit(tx: Any) -> int:
        nonlocal runs
        runs += 1
        visits = (tx.get(step["table"], step["id"]) or {"visits": 0})["visits"] + 1
        tx.patch(step["table"], step["id"], {"visits": visits})
        return visits

    return {"results": [db.transaction(add_visit)], "has_locked": runs > 1}


def in_transaction(tx: Any, steps: list[dict[str, Any]]) -> list[Any]:
    results, first_id = [], None
    for step in steps:
        row = {name: first_id if value == "$new" else value for name, value in step["values"].items()}
        result = None
        if step["call"] == "list":
            result = tx.list(step["table"], step["values"], **step["options"])
        elif step["call"] == "groups":
            result = tx.groups(step["table"], step["values"], having=SEVERAL, **step["options"])
        elif step["call"] == "patchAll":
            result = tx.patch_all(step["table"], step["values"], changes(step["options"]))
        elif step["call"] == "deleteAll":
            result = tx.delete_all(step["table"], step["values"])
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
    if call == "compute":
        return table.patch(step["id"], changes(options))[options["formula"]["field"]]
    if call == "patchAll":
        return table.patch_all(values, changes(options))
    if call == "deleteAll":
        return table.delete_all(values)
    if call == "reprice":
        return table.patch_all({"cents": gte(0)}, changes(options))
    if call == "sync":
        return len(table.add_all(values["rows"], **options))
    return table.delete(step["id"], **options)


def carry_out(task: list[dict[str, Any]]) -> dict[str, Any]:
    if task[1:]:
        return {"results": db.transaction(lambda tx: in_transaction(tx, task))}
    return stamp(task[0]) if task[0]["call"] == "stamp" else {"results": [alone(task[0])]}


for line in sys.stdin:
    try:
        outcome = carry_out(json.loads(line))
    except CoracleError as error:
        outcome = {"code": (error.problem or {}).get("problem", {}).get("code", error.code), "message": str(error)}
    print(json.dumps(outcome), flush=True)
