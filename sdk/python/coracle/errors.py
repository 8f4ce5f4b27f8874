"""The errors that calls raise, and the logger for those that they outlast."""

from __future__ import annotations

import inspect
import logging
from typing import Any, TypedDict

Document = dict[str, Any]

_log = logging.getLogger("coracle")
_given_warnings: set[object] = set()


class Violation(TypedDict):
    """Why a schema rejects a document."""

    id: str | None  # the document, if the call has concerned several and the node names it
    path: str  # a JSON pointer to the field, even to a missing one; "" is the whole document
    rule: str  # the schema's keyword, such as "required"
    detail: str


class CoracleError(Exception):
    """`code` is a code of the API, or one of the client's: unavailable, unexpected_response, import_incomplete,
    upsert_incomplete, model_refused, result_too_large, ambiguous_key, transaction_conflict, lock_held, lock_lost or
    job_lost."""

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

# With these codes a node says that it has not run the request, and that another node may. A proxy's 503 says nothing.
_NOT_RUN = (
    "not_leader", "no_leader", "leader_unreachable", "too_stale", "not_ready", "writes_stopped", "busy",
    "too_many_connections", "request_timeout",
)


class _NotSent(OSError):
    """An attempt has failed before any byte of the request has left. Its argument is the cause."""


def _error_of_problem(problem: Document) -> CoracleError:
    has_failed_test = problem["code"] in ("patch_test_failed", "increment_out_of_range")
    return (Conflict if problem.get("status") in (409, 412) or has_failed_test else CoracleError)(problem)


def _is_peer_failure(status: int) -> bool:
    """Tells whether the status blames the node or a proxy, so that the same request may succeed elsewhere."""
    return status == 408 or (status >= 500 and status not in (501, 505, 507))


def _is_from_signal(error: BaseException) -> bool:
    """Tells whether a signal handler has raised the error, as time limits do. Its class does not show that, since a
    handler may raise TimeoutError like a socket. But only a handler gets the frame that it runs in as an argument."""
    entry = error.__traceback__
    while entry and entry.tb_next:
        given = inspect.getargvalues(entry.tb_next.tb_frame)  # pydantic keeps its caller's frame in a local variable.
        for value in (given.locals.get(name) for name in (*given.args, given.varargs) if name):
            if any(each is entry.tb_frame for each in (value if type(value) is tuple else [value])):
                return True
        entry = entry.tb_next
    return False


def _is_final(error: CoracleError) -> bool:
    """The cluster remembers these refusals with the idempotency key. After any other error, an earlier attempt may
    still take effect."""
    may_pass = error.code in ("cluster_too_old", "write_conflict", "field_being_filled")
    is_conflict = error.status in (409, 412) and not may_pass
    return is_conflict or error.code == "schema_violated"


def _is_outage(error: CoracleError) -> bool:
    """Live lists and workers log these errors, and try again."""
    return isinstance(error, Unavailable) or error.code == "field_being_filled"


def _unavailable(request: str, cause: Exception, outcome_unknown: bool) -> Unavailable:
    detail = f"{request} failed{', but may have taken effect' if outcome_unknown else ''}: {cause}"
    code = "outcome_unknown" if outcome_unknown else "unavailable"
    error = Unavailable({**getattr(cause, "problem", {}), "code": code, "detail": detail})
    error.outcome_unknown = outcome_unknown
    return error


class _ignoring:
    """Like contextlib.suppress(), for the errors with these codes."""

    def __init__(self, *codes: str) -> None:
        self._codes = codes

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> bool:
        return isinstance(error, CoracleError) and error.code in self._codes


def _warn_once(message: str, *values: object, key: object = None) -> None:
    """Gives the warning once for each `key`."""
    if (message, key) not in _given_warnings:
        _given_warnings.add((message, key))
        _log.warning(message, *values)


def _pass_on_warning(collection: str, declaration: Document | None) -> None:
    """Logs the node's warning about an index or a search."""
    if declaration and "warning" in declaration:
        _warn_once(f'In "{collection}": {declaration["warning"]}')
