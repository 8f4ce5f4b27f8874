"""Decides which differences break the promise. ALLOWED lists the others, each with its reason."""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from outcomes import ABSENT, Outcome, differences, fields_of
from programs import Program, Step

# A later version may understand a call that got one of these refusals. Programs rely on the others, such as a missing
# document, a failed condition, or no permission.
NOT_UNDERSTOOD = re.compile(r"(400|405|413|415) |exit 2$|(Type|Value|Attribute)Error")


@dataclass
class Difference:
    program: Program
    step: Step
    old: Outcome
    new: Outcome
    path: str  # status, routes, returned/... or stored/...
    was: Any
    now: Any
    released: list[tuple[str, Any, Any]]  # how later releases differ from the old one in this step


class Allowed(NamedTuple):
    releases: str  # those whose result changes
    reason: str
    path: str  # a pattern for the beginning of the difference's path
    step: str = ""  # a pattern within the step
    applies: Callable[[Difference], Any] = lambda _: True


def is_addition(difference: Difference) -> bool:
    return difference.was == ABSENT


def is_released(difference: Difference) -> bool:
    return (difference.path, difference.was, difference.now) in difference.released


def new_route(pattern: str) -> Callable[[Difference], Any]:
    return lambda difference: re.fullmatch(pattern, difference.now)


def concerns_refused_rows(difference: Difference) -> bool:
    """Tells whether the old import refused rows, and the new one still stores all the others alike."""
    old, new = difference.old, difference.new
    has_refused = old.status != "ok" or "schema_violated" in old.returned.get("body", "")
    return has_refused and set(old.stored.values()) <= set(new.stored.values())


def announced_refusal(difference: Difference) -> bool:
    """Tells whether the old dry run had a question that is now optional, or that concerned `numbers=id`."""
    old, new = difference.old.returned["body"], difference.new.returned["body"]
    return '"questions":[{' in old and ("optional_questions" in new or "numbers names the unknown column “id”" in old)


def differs_only_in_examined(difference: Difference) -> bool:
    count = re.compile(r"(?<=examined;desc=)\d+")
    return count.sub("", difference.was) == count.sub("", difference.now)


IMPORT = r"coracle import|text/csv|^POST .*x-ndjson|add_all|addAll"
ALLOWED = [
    Allowed(
        "0.6.0", "Clients and imports ask for schemas, but work behind a proxy that hides them.",
        "routes", applies=new_route(r"GET (/v1/schemas|.*/schema/current)"),
    ),
    Allowed(
        "0.6.0", "The command tries a schema before it declares it, by the same route.",
        "routes", "^coracle (schema|declarations)", new_route(r"PUT .*/schema/current with dry_run"),
    ),
    Allowed(
        "0.6.0", "After a lost response, `add`, `put` and `update` did not return the document as it was stored.",
        "returned|routes", r"items\.(add|put|update)\(",
        lambda each: each.program.access == "lossy" and is_released(each),
    ),
    Allowed(
        "0.6.0", "A response has a further header or field, outside of any document.",
        r"returned/(headers/(.*/)?coracle-(strict|table)|body/written|body/results/\d+/dependencies)$", "", is_addition,
    ),
    Allowed(
        "0.6.0", "JavaScript had no option `model`, so no program passed it.",
        "status|returned|stored", r'\{"model": ', is_released,
    ),
    Allowed(
        "0.6.0 0.7.0", "An import converts cells and times for which a schema refused the row.",
        "status|returned|stored", IMPORT, concerns_refused_rows,
    ),
    Allowed(
        "0.6.0", "The transaction or update was refused. Only the write that was to disturb it was stored.",
        "status|returned|stored", r"increment\(20\)", lambda each: each.old.status != "ok" and is_released(each),
    ),
    Allowed(
        "0.6.0", "The write after a claim was refused for the form of its time. Only the claim was stored.",
        "status|stored", r"\.claim\(", lambda each: "must be a time in UTC" in each.old.message and is_released(each),
    ),
    Allowed(
        "0.6.0", "A row that the schema refused is now converted, and replaces an earlier row with the same id.",
        "returned|stored", r"existing=replace.*text/csv",
        lambda each: "schema_violated" in each.old.returned.get("body", "") and is_released(each),
    ),
    Allowed(
        "0.6.0", "A dry run shows these conversions.",
        "returned/body", r"dry_run=true.*text/csv", lambda difference: difference.program.schema != "none",
    ),
    Allowed(
        "0.6.0 0.7.0", "The dry run showed a question for which the import was refused. The import now runs.",
        "returned/body", r"dry_run=true.*text/csv", announced_refusal,
    ),
    Allowed(
        "0.7.0", "A number with the other decimal separator stopped the whole import. Now only its row is refused.",
        "returned/body/0/questions$", r"(?=.*decimal=).*dry_run=true.*text/csv",
        lambda each: each.now == [] and all("the schema wants a number" in asked["detail"] for asked in each.was),
    ),
    Allowed(
        "0.7.0", "A table refused the spaces around a value of an enum. A dry run shows that they are dropped.",
        r"returned/body/\d+/document/status$", r"dry_run=true.*text/csv", lambda each: each.was.strip() == each.now,
    ),
    Allowed(
        "0.6.0 0.7.0", "A model's patch could hold no set. Now a missing document or the model's rule fails the call.",
        "status", "model=Order",
        lambda each: "type set" in each.old.message and re.search("no document|too much", each.new.message),
    ),
    Allowed(
        "0.6.0", "The releases contradict each other on whether `update` stores what a validator has changed.",
        "stored/orders|returned", r"model=Order.*orders\.update", is_released,
    ),
    Allowed(
        "0.6.0 0.7.0", "An import names the options that would save its refused rows.",
        r"returned/body/(\d+/)?optional_questions$", applies=is_addition,
    ),
    Allowed(
        "0.7.0", "An import of JSON asks for the schema too, but works without an answer.",
        "routes", "coracle import", new_route(r"GET (/v1/schemas|.*/schema/current)"),
    ),
    Allowed(
        "0.6.0 0.7.0", "An import stored 2.0 in an integer field, where `expand` found no document for it.",
        "stored|returned/body", "coracle import|text/csv", lambda each: repr(each.was) == f"{each.now!r}.0",
    ),
    Allowed(
        "0.6.0 0.7.0", "An undo tells whether it replaces timestamps.",
        "returned/stdout/replaces_timestamps$", applies=is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0", "An overlay's checks missed a change of the schema. Programs pass them on unread.",
        r"returned/body/results/\d+/checks/\d+/schema$", applies=is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0", "A transaction asks whether a schema makes a number of a new id, but works without an answer.",
        "routes", r"""tx\.(put|patch)\(['"]items['"], ['"]?\d.*tx\.get""",
        lambda each: each.program.schema != "none" and each.now == "POST /v1/reads",
    ),
    Allowed(
        "0.7.0", "A bulk command asks whether its undo has room and its patch fits, but works without an answer.",
        "routes", "^coracle (drop|delete|patch)", new_route(r"GET .*/(undo/forecast|schema/current).*"),
    ),
    Allowed(
        "0.7.0", "The printed undo of a table's deletion replaced each `updated`.",
        "returned/stdout/undo$", applies=lambda each: each.now.replace(" --keep-timestamps", "") == each.was,
    ),
    Allowed(
        "0.7.0", "That undo now keeps them.",
        "stored/.*/updated$|routes", "^@undo", lambda each: each.now == "<earlier>Z" or "with timestamps" in each.now,
    ),
    Allowed(
        "0.6.0 0.7.0", "These commands ask for the references, but work behind a proxy that hides them.",
        "routes", "coracle (declarations|undo)|^@undo", new_route("GET /v1/references"),
    ),
    Allowed(
        "0.6.0 0.7.0", "A browser may read the header of extended tables.",
        "returned/headers/access-control-expose-headers/coracle-extended$", applies=is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0", "The number of documents that a search examines also varies between runs of one release.",
        "returned/headers/server-timing$", "[?&]search=", differs_only_in_examined,
    ),
    Allowed(
        "0.7.0", "A dry run now counts what would go with one document, and still changes nothing.",
        "status", "^coracle delete c a --dry-run", lambda each: each.was == "exit 2",
    ),
    Allowed(
        "0.7.0", "The call lacks the permission, and its filter is refused too. The filter is now checked first.",
        "status", "^coracle (delete|patch)", lambda each: each.was == "exit 6" and "blank item" in each.new.message,
    ),
    Allowed(
        "0.6.0 0.7.0", "A proposal allowed only null in a field that had no value yet, so it could never get one.",
        r"returned/stdout/properties/\w+/(type|default)$", "--propose",
        lambda each: f"field {each.path.split('/')[-2]} has only been null" in each.new.message,
    ),
    Allowed(
        "0.7.0", "The call lacks --yes, and its patch is refused too. The patch is now checked before the question.",
        "status", "^coracle patch .*(colour|stats)",
        lambda each: "cannot ask" in each.old.message and each.now == "exit 4",
    ),
    Allowed(
        "0.7.0", "A dry run passed a patch that the real run refuses.",
        "status", "^coracle patch .*(colour|stats).*--dry-run", lambda each: each.now == "exit 4",
    ),
]


def parts_that_differ(step: Step, old: Outcome, new: Outcome) -> Iterator[tuple[str, Any, Any]]:
    yield from differences("status", old.status, new.status)
    yield from differences("stored", old.stored, new.stored)
    if old.status != new.status:
        return
    if step.compared == "values":
        yield from differences("returned", old.returned, new.returned)
    elif step.compared == "fields":
        for part, text in old.returned.items():
            for name in sorted(fields_of(text) - fields_of(new.returned.get(part, ""))):
                yield f"returned/{part}", name, ABSENT
    if not was_refused(old):
        for route in sorted(new.routes - old.routes):
            yield "routes", ABSENT, route


def was_refused(outcome: Outcome) -> bool:
    return outcome.status != "ok" and not outcome.stored


def may_change_refusal(difference: Difference) -> bool:
    old, new, step = difference.old, difference.new, difference.step
    if difference.released:
        return True  # A later release has changed this refusal, and is compared too.
    if is_addition(difference) and not new.stored:
        return True  # The error tells more.
    asked_about_file = old.status == "exit 1" and re.match("coracle (import|csv)", step.text)
    was_not_understood = bool(asked_about_file or NOT_UNDERSTOOD.match(old.status))
    return was_not_understood and not step.is_mistake and not was_refused(new)


def reason_for(difference: Difference, release: str) -> str | None:
    if was_refused(difference.old) and may_change_refusal(difference):
        return "The old call was refused, and stored nothing."
    for each in ALLOWED:
        if release in each.releases.split() and re.match(each.path, difference.path):
            if re.search(each.step, str(difference.step), re.S) and each.applies(difference):
                return each.reason
    return None
