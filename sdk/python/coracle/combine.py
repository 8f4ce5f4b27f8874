"""Turns several writes to one document into one operation with *ordered writes*, which a node replays.

Ordered writes have no conditions and no expiry of their own, so the client works those out. Mostly the first write's
conditions serve for all, so that a counter needs no read. Otherwise the client reads the stored document, on which the
transaction then depends. The *base* is the result of that read."""

from __future__ import annotations

import copy
from collections.abc import Sequence
from typing import NamedTuple

from .errors import Conflict, CoracleError, Document
from .patches import _DottedName, _operations_of_merge, _pointer
from .preview import _apply_patch
from .values import _parse_exactly, _stringify

_ORDERED_WRITES_MAX = 1000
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

    def patched(self, document: Document) -> Document:
        """Returns the result that a model checks. A document without an id gets none, since only the node knows whether
        that is a number."""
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


def _are_all_patches(steps: list[_WriteStep]) -> bool:
    return all(step.write["method"] == "patch" for step in steps)


def _needs_base(steps: list[_WriteStep]) -> bool:
    """Without the stored document, the combined write must be able to carry all conditions on it."""
    first, *later = (step.write for step in steps)
    if first["method"] == "patch":
        return not _are_all_patches(steps) or any("if_match" in write for write in later)
    has_delete = any(step.write["method"] == "delete" for step in steps)
    return has_delete or first.get("expires_in") == "keep" or any("if_match" in write for write in later)


def _difference(old: Document, new: Document) -> list[Document]:
    """Returns a JSON patch that leaves the bytes of unchanged fields."""
    changed = [field for field in new if field not in old or _stringify(old[field]) != _stringify(new[field])]
    removals = [{"op": "remove", "path": _pointer([field])} for field in old if field not in new]
    return [*removals, *({"op": "add", "path": _pointer([field]), "value": new[field]} for field in changed)]


def _is_overwritten(write: Document, later: Document) -> bool:
    """A table may fill a missing field from the version before, so the later put must have every value of the earlier
    one."""
    if write["method"] != "put" or later["method"] != "put":
        return False
    return all(value is None or later["body"].get(field) is not None for field, value in write["body"].items())


def _sent_steps(steps: list[_WriteStep]) -> list[_WriteStep]:
    """Returns the steps that a node gets, and that its errors count. A loop that reads and puts a document thus sends
    it only once."""
    return [step for step, later in zip(steps, steps[1:]) if not _is_overwritten(step.write, later.write)] + steps[-1:]


def _ordered_entry(steps: list[_WriteStep]) -> Document:
    """Returns an overlay's entry. An operation has the same two fields."""
    sent = _sent_steps(steps)
    if len(sent) > _ORDERED_WRITES_MAX:
        detail = (
            f'The transaction writes "{steps[0].path}" more than {_ORDERED_WRITES_MAX} times, so it has no effect. '
            "Join those writes, for example by summing the increments first."
        )
        raise CoracleError({"code": "transaction_too_large", "detail": detail})

    writes = []
    for write in (step.write for step in sent):
        if write["method"] == "delete":
            writes.append({"method": "delete"})
        else:
            writes.append({"method": "patch" if write["method"] == "patch" else "put", "body": write["body"]})
    return {"path": steps[0].path, "writes": writes}


def _ends_with_delete(steps: list[_WriteStep]) -> bool:
    return bool(steps[-1].write["method"] == "delete")


def _combined_operation(steps: list[_WriteStep], base: Document | None) -> Document | None:
    """Takes steps that meet their conditions, and a base if _needs_base(). Returns None if they cancel out."""
    is_stored = (base or {}).get("document") is not None
    if _ends_with_delete(steps):
        return {"method": "delete", "path": steps[0].path} if is_stored else None
    if base is None:
        operation = {name: value for name, value in steps[0].write.items() if name != "body"}
    elif is_stored and _are_all_patches(steps):
        operation = {"method": "patch"}
    else:
        operation = {"method": "put"}
    return _with_expiry(operation | _ordered_entry(steps), _follow_conditions(steps, base).expiry)


def _blame(steps: list[_WriteStep], problem: Document) -> _WriteStep:
    """Returns the step that is to blame for the problem of a combined write, and makes the problem that step's."""
    if "write" in problem:
        return _sent_steps(steps)[int(problem.pop("write"))]
    # Only the first write has the operation's conditions, and only the last one's result is validated.
    return steps[0] if problem.get("code") in _UNMET_CONDITIONS else steps[-1]
