"""Turns several writes to one document into one write with the same effect.

The client usually *folds* them. Patches are joined into one JSON patch where that is exact, so that a counter needs no
read. Other writes are replayed here, mostly on the stored document, which the transaction then depends on. That *base*
is the result of its read.

Where a node changes the document after each write, the client sends *ordered writes*, which the node replays. These
have no conditions and no expiry of their own, so the client works those out in either case."""

from __future__ import annotations

import copy
import re
from collections.abc import Sequence
from typing import NamedTuple

from .errors import Conflict, Document
from .patches import _DottedName, _operations_of_merge, _pointer
from .preview import _apply_patch
from .values import _parse_exactly, _stringify

_PATCH_OPERATIONS_MAX = 4096
_ORDERED_WRITES_MAX = 1000
_may_be_zoned_time = re.compile(r"\d{4}-\d\d-\d\d[Tt ]\d\d:[\d:.]+([Zz]|[+-][\d:]+)", re.ASCII).fullmatch
_is_time_as_stored = re.compile(r".{10}T.{8}\.\d{3}Z").fullmatch
# The meaning of such a name in a merge patch depends on the document, or the node would refuse it.
_is_special_name = re.compile(r"^([0-9]+|-)$|^\$|[.\[]").search
_UPDATE_OPERATORS = ("$set", "$unset", "$inc", "$push", "$addToSet", "$pop", "$pull", "$rename")
_UNMET_CONDITIONS = {
    "document_not_found": (404, "There is no document with this id at that point of the transaction."),
    "document_exists": (409, "A document with this id exists at that point of the transaction."),
    "precondition_failed": (412, "The document does not meet the condition of this write."),
}


class _WriteStep(NamedTuple):
    """One write of the program."""

    write: Document
    number: int  # among the program's writes
    collection: str
    id: str
    path: str  # of the document
    dotted: Sequence[_DottedName]

    def describe(self) -> str:
        call = "add" if self.write["method"] == "post" else self.write["method"]
        return f'Operation {self.number} (the first is 0), the {call} of "{self.path}",'

    def failure(self, problem: Document) -> Conflict:
        """Returns the error that a node gives for a failed write."""
        cause = {"detail": f"{self.describe()} failed, so no operation took effect.", "problem": problem}
        return Conflict({"code": "transaction_failed", "status": 409, "operation": self.number, **cause})

    def operations(self) -> list[Document]:
        body = self.write["body"]
        return body if isinstance(body, list) else _operations_of_merge(body)[0]

    def patched(self, document: Document) -> Document:
        """A document without an id gets none, since only the node knows whether that is a number."""
        body, id = self.write["body"], document.get("id")
        if operator := next((name for name in _UPDATE_OPERATORS if name in body), None):
            raise TypeError(f"{self.describe()} has {operator}, which is no operator. Name the fields.")
        for name in self.dotted if isinstance(body, list) else _operations_of_merge(body)[1]:
            name.check(document)
        try:
            with_id = {**document, "id": self.id if id is None else id}
            result = _apply_patch(with_id, copy.deepcopy(body), _parse_exactly)
        except Conflict as error:
            raise self.failure(error.problem) from None
        if id is None and result["id"] == self.id:
            del result["id"]
        return result


def _has_special_name(patch: object) -> bool:
    return isinstance(patch, dict) and any(_is_special_name(name) or _has_special_name(patch[name]) for name in patch)


def _expiry_after(expiry: Document | None, write: Document) -> Document | None:
    """Returns the expiry after a write to an existing document. It is None while it is the stored one."""
    own, is_patch = {name: write[name] for name in ("expires_in", "renew") if name in write}, write["method"] == "patch"
    keeps = own["expires_in"] == "keep" or own.get("renew") is False if "expires_in" in own else is_patch
    return expiry if keeps and (is_patch or expiry is not None) else own


def _with_expiry(write: Document, expiry: Document | None) -> Document:
    if expiry is None:
        return write
    return {**{name: value for name, value in write.items() if name not in ("expires_in", "renew")}, **expiry}


def _unmet_condition(write: Document, exists: bool, base: Document | None) -> str | None:
    """A revision is always that of the stored document, since the transaction's writes have none yet."""
    method, wanted = write["method"], write.get("if_match")
    may_create = write.get("create") if method == "patch" else method != "delete" and write.get("expires_in") != "keep"
    if not exists and not may_create:
        return "document_not_found"
    if exists and method == "post":
        return "document_exists"
    is_outdated = wanted and (not exists or (base is not None and wanted != f'"{base.get("revision")}"'))
    return "precondition_failed" if is_outdated or (exists and "if_none_match" in write) else None


class _FollowedConditions(NamedTuple):
    passed: list[_WriteStep]  # the steps before the failure, or all
    failure: Conflict | None
    expiry: Document | None


def _follow_conditions(steps: list[_WriteStep], base: Document | None) -> _FollowedConditions:
    """Follows the conditions and the expiry, which do not depend on the document's fields. Without a base the first
    write counts as a success."""
    exists, expiry = (base or {}).get("document") is not None, None
    for at, step in enumerate(steps):
        write, is_known = step.write, base is not None or at > 0
        if is_known and (code := _unmet_condition(write, exists, base)):
            status, detail = _UNMET_CONDITIONS[code]
            failure = step.failure({"code": code, "status": status, "detail": detail})
            return _FollowedConditions(steps[:at], failure, None)
        if exists or not is_known:
            expiry = _expiry_after(expiry, write)
        else:
            expiry = {} if write.get("expires_in", "keep") == "keep" else {"expires_in": write["expires_in"]}
        exists = write["method"] != "delete"
    return _FollowedConditions(steps, None, expiry)


def _replay(steps: list[_WriteStep], base: Document | None) -> tuple[Document | None, Document | None]:
    """Returns the document and its expiry after its writes, or raises the error of the first that fails. It needs a
    base if the first write is a patch."""
    passed, failure, expiry = _follow_conditions(steps, base)
    document = copy.deepcopy((base or {}).get("document"))
    for step in passed:
        write = step.write
        id = (document or {}).get("id")
        if write["method"] == "patch":
            document = step.patched(document or {})
        else:
            document = copy.deepcopy(write.get("body"))
        if id is not None and document is not None and document.get("id") is None:
            document = {"id": id, **document} | {"id": id}  # The id keeps its type.
    if failure:
        raise failure
    return document, expiry


def _are_joinable(steps: list[_WriteStep]) -> bool:
    return (
        all(step.write["method"] == "patch" and not _has_special_name(step.write["body"]) for step in steps)
        and not any("if_match" in step.write for step in steps[1:])
        and sum(len(step.operations()) for step in steps) <= _PATCH_OPERATIONS_MAX
    )


def _needs_base(steps: list[_WriteStep]) -> bool:
    """Without the stored document, the combined write must be able to carry all conditions on it."""
    first, *later = (step.write for step in steps)
    if first["method"] == "patch":
        return not _are_joinable(steps)
    has_delete = any(step.write["method"] == "delete" for step in steps)
    return has_delete or first.get("expires_in") == "keep" or any("if_match" in write for write in later)


def _difference(old: Document, new: Document) -> list[Document]:
    """Returns a JSON patch that leaves the bytes of unchanged fields."""
    changed = [field for field in new if field not in old or _stringify(old[field]) != _stringify(new[field])]
    removals = [{"op": "remove", "path": _pointer([field])} for field in old if field not in new]
    return [*removals, *({"op": "add", "path": _pointer([field]), "value": new[field]} for field in changed)]


def _fold_writes(steps: list[_WriteStep], base: Document | None) -> Document | None:
    """Takes a base if _needs_base(). Returns None if the writes cancel out."""
    first, path, expiry = steps[0].write, steps[0].path, None
    if base is None and first["method"] == "patch":
        for step in steps:
            expiry = _expiry_after(expiry, step.write)
        return _with_expiry({**first, "body": [each for step in steps for each in step.operations()]}, expiry)
    document, expiry = _replay(steps, base)
    stored = (base or {}).get("document")
    if document is None:
        return None if stored is None else {"method": "delete", "path": path}
    # A put has the id in its path, so the node refuses a later document with another one.
    if base is None and (first["method"] != "post" or str(document["id"]) == steps[0].id):
        return _with_expiry({**first, "body": document}, expiry)
    if stored is not None and all(step.write["method"] == "patch" for step in steps):
        return _with_expiry({"method": "patch", "path": path, "body": _difference(stored, document)}, expiry)
    return _with_expiry({"method": "put", "path": path, "body": document}, expiry)


def _has_unconverted_time(value: object) -> bool:
    if isinstance(value, str):
        return bool(_may_be_zoned_time(value)) and not _is_time_as_stored(value)
    if isinstance(value, dict):
        return any(map(_has_unconverted_time, value.values()))
    return isinstance(value, list) and any(map(_has_unconverted_time, value))


def _needs_order(steps: list[_WriteStep], kind: str | None) -> bool:
    """Tells whether the node's result could differ from the folded one, under a schema of this kind."""
    if kind != "strict":
        return kind == "table"
    return len(steps) <= _ORDERED_WRITES_MAX and any(_has_unconverted_time(step.write.get("body")) for step in steps)


def _ordered_entry(steps: list[_WriteStep]) -> Document:
    """Returns an overlay's entry with ordered writes. An operation has the same two fields."""
    writes = []
    for write in (step.write for step in steps):
        if write["method"] == "delete":
            writes.append({"method": "delete"})
        else:
            writes.append({"method": "patch" if write["method"] == "patch" else "put", "body": write["body"]})
    return {"path": steps[0].path, "writes": writes}


def _ends_with_delete(steps: list[_WriteStep]) -> bool:
    return bool(steps[-1].write["method"] == "delete")


def _order_writes(steps: list[_WriteStep], base: Document | None) -> Document | None:
    """Like _fold_writes(), for steps that meet their conditions, but leaves the replay to the node."""
    is_stored = (base or {}).get("document") is not None
    if _ends_with_delete(steps):
        return {"method": "delete", "path": steps[0].path} if is_stored else None
    if base is None:
        operation = {name: value for name, value in steps[0].write.items() if name != "body"}
    elif is_stored and all(step.write["method"] == "patch" for step in steps):
        operation = {"method": "patch"}
    else:
        operation = {"method": "put"}
    return _with_expiry(operation | _ordered_entry(steps), _follow_conditions(steps, base).expiry)


def _blame(steps: list[_WriteStep], problem: Document) -> _WriteStep:
    """Returns the step that is to blame for the problem of a combined write, and makes the problem that step's."""
    if "write" in problem:
        return steps[int(problem.pop("write"))]
    if problem.get("code") in _UNMET_CONDITIONS:
        return steps[0]
    for step in steps if "operation" in problem and _are_joinable(steps) else ():
        if problem["operation"] < len(step.operations()):
            return step
        problem["operation"] -= len(step.operations())
    return steps[-1]
