"""The errors that calls raise, and the logger for those that they outlast."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TypedDict

Document = dict[str, Any]

_log = logging.getLogger("coracle")


class Violation(TypedDict):
    """Why a schema rejects a document."""

    id: str | None  # the document, if the call has concerned several and the node names it
    path: str  # a JSON pointer to the field, even to a missing one; "" is the whole document
    rule: str  # the schema's keyword, such as "required"
    detail: str


class CoracleError(Exception):
    """`code` is a code of the API, or one of the client's: unavailable, unexpected_response, import_incomplete,
    result_too_large, transaction_conflict, lock_held, lock_lost or job_lost."""

    def __init__(self, problem: Document) -> None:
        super().__init__(problem)
        self.problem = problem  # the whole response, with fields such as other_id
        self.code: str = problem["code"]
        self.status: int | None = problem.get("status")
        self.revision: int | None = None  # of problem["current"]
        self.outcome_unknown = False  # the write may have taken effect, or may still do so

    @property
    def violation(self) -> Violation | None:
        """Why the collection's schema has rejected a document, also within a transaction, an import or a change by
        filter. The replayed response to a repeated write lacks it."""
        cause: Document = {"id": self.problem.get("id"), **self.problem.get("problem", self.problem)}
        if cause.get("code") != "schema_violated" or "rule" not in cause:
            return None
        return Violation(id=cause["id"], path=cause["path"], rule=cause["rule"], detail=cause["detail"])

    def __str__(self) -> str:
        return " ".join(problem["detail"] for problem in (self.problem, self.problem.get("problem")) if problem)


class Conflict(CoracleError):
    """The stored documents do not allow the write, a transaction's reads are outdated, or a lock or a job
    belongs to another client."""


class Unavailable(CoracleError):
    """No node has completed the request in time."""


# Tracebacks and pickles name the package, so that they are the same for the package and for the single file.
CoracleError.__module__ = Conflict.__module__ = Unavailable.__module__ = __name__.removesuffix(".errors")

# These codes say that a document is not the one that a conditional write has expected.
_MISMATCH = ("precondition_failed", "document_not_found", "patch_test_failed")


class _NotSent(OSError):
    """An attempt has failed before any byte of the request has left. Its argument is the cause."""


def _is_final(error: CoracleError) -> bool:
    """The cluster remembers these refusals with the idempotency key. After any other error, an earlier attempt may
    still take effect."""
    is_conflict = error.status in (409, 412) and error.code not in ("cluster_too_old", "write_conflict")
    return is_conflict or error.code == "schema_violated"


def _unavailable(request: str, cause: Exception, outcome_unknown: bool) -> Unavailable:
    detail = f"{request} failed{', but may have taken effect' if outcome_unknown else ''}: {cause}"
    code = "outcome_unknown" if outcome_unknown else "unavailable"
    error = Unavailable({**getattr(cause, "problem", {}), "code": code, "detail": detail})
    error.outcome_unknown = outcome_unknown
    return error


@contextmanager
def _ignoring(*codes: str) -> Iterator[None]:
    try:
        yield
    except CoracleError as error:
        if error.code not in codes:
            raise
