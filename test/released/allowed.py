"""Decides which differences break the promise. ALLOWED lists the others, each with its reason."""

import json
import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, NamedTuple

from generators.files import KEYS
from generators.objects import UNREAD
from generators.time_columns import EPOCH, column_in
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


def says(pattern: str) -> Callable[[Difference], Any]:
    return lambda difference: re.search(pattern, " ".join(difference.new.message.split()))


def concerns_refused_rows(difference: Difference) -> bool:
    """Tells whether a schema refused rows of the old import, and the new one still stores all the others alike."""
    old, new = difference.old, difference.new
    has_refused = re.search(r"schema_violated|The field \S+ (must|is) ", f"{old.returned} {old.message}")
    return bool(has_refused) and set(old.stored.values()) <= set(new.stored.values())


def announced_refusal(difference: Difference) -> bool:
    """Tells whether the old dry run had a question that is now optional, or that concerned `numbers=id`."""
    old, new = difference.old.returned["body"], difference.new.returned["body"]
    return '"questions":[{' in old and ("optional_questions" in new or "numbers names the unknown column “id”" in old)


def differs_only_in_examined(difference: Difference) -> bool:
    count = re.compile(r"(?<=examined;desc=)\d+")
    return count.sub("", difference.was) == count.sub("", difference.now)


def is_id(difference: Difference, value: Any) -> bool:
    """Tells whether the value is the id of the stored document that differs."""
    return str(value) == difference.path.split("/")[2]


def is_stored_value(difference: Difference) -> bool:
    """Tells whether the call has stored one document, and returns its value at the path that differs."""
    if len(difference.new.stored) != 1:
        return False
    (line,) = difference.new.stored.values()
    value = json.loads(line)["document"]
    try:
        for name in difference.path.split("/")[2:]:
            value = value[int(name) if isinstance(value, list) else name]
    except (LookupError, TypeError, ValueError):
        return False

    if isinstance(value, float) and "parse_float=Decimal" in difference.step.text:
        return difference.now == f"Decimal('{value}')"
    # A difference keeps the spelling of its numbers, at any depth. Here only their values count.
    return value == json.loads(json.dumps(difference.now, default=lambda number: json.loads(number.text)))


def is_new_document(difference: Difference) -> bool:
    """Tells whether an import by a field adds or replaces the document."""
    new_ids = [str(new) for _, _, new, _ in KEYS]
    return "merge" not in difference.step.text or difference.path.split("/")[2] in new_ids


def taken_ids(outcome: Outcome) -> list[int]:
    """A patch may take a document that it does not change. Only its response shows that."""
    ids = {int(id) for id in outcome.written_ids()}
    if '"documents":' in (body := outcome.returned.get("body", "")):
        ids |= {document["id"] for document in json.loads(body)["documents"]}
    return sorted(ids)


def takes_lower_ids(difference: Difference) -> bool:
    """Tells whether the write takes as many documents with lower ids, or returns the same ones in numeric order."""
    if "sort" in difference.step.text:
        return False
    outcomes = difference.old, difference.new
    old, new = map(taken_ids, outcomes)
    if old == new and difference.path.startswith("returned/body/documents/"):
        was, now = (json.loads(each.returned["body"])["documents"] for each in outcomes)
        return now == sorted(was, key=lambda document: document["id"])
    return len(old) == len(new) and new < old


def sorts_rows_by_number(difference: Difference) -> bool:
    """The columns stand in the order in which the rows first have them, so they may move too."""
    old, new = difference.old.documents(), difference.new.documents()
    return old != new == sorted(old, key=lambda row: int(row["id"]))


def reads_part_by_number(difference: Difference) -> bool:
    """Tells whether a part of a table was in the order of text, and is now in that of numbers. It may thus have other
    rows; the story's pair checks which. Rows that both parts have must be equal."""
    old, new = ({str(row["id"]): row for row in each.documents()} for each in (difference.old, difference.new))
    is_reordered = list(old) != list(new) and list(old) == sorted(old) and list(new) == sorted(new, key=int)
    has_same_rows = all(filled(old[id]) == filled(new[id]) for id in old.keys() & new.keys())
    may_differ_in_length = "after=" in difference.step.text
    return is_reordered and has_same_rows and (may_differ_in_length or len(old) == len(new))


def filled(row: dict[str, Any]) -> dict[str, Any]:
    """A row of CSV has an empty cell for each field that only other rows have."""
    return {name: value for name, value in row.items() if value != ""}


def reads_by_number(difference: Difference) -> bool:
    is_part = difference.step.pair == "read"
    return reads_part_by_number(difference) if is_part else sorts_rows_by_number(difference)


def column_of_times(outcome: Outcome) -> dict[str, Any]:
    """Returns the values that an import of time_columns.py has stored, by their rows."""
    documents = {key: json.loads(line)["document"] for key, line in outcome.stored.items() if "/" in key}
    return {key: each.get("seen", each.get("seen_at")) for key, each in documents.items()}


def converts_column_with_january(difference: Difference) -> bool:
    """Tells whether the numbers have become their times in the unit that the source meant, with one in January 1970."""
    column, millisecond = column_in(difference.step), timedelta(milliseconds=1)
    old, new = column_of_times(difference.old), column_of_times(difference.new)
    if not any(each > 0 for each in column.near_1970()) or old.keys() != new.keys():
        return False

    def is_converted(number: Any, time: Any) -> bool:
        if isinstance(number, str | None) or not isinstance(time, str):
            return time is None and not number
        return abs(EPOCH + number * column.unit - datetime.fromisoformat(time.removesuffix("Z"))) < millisecond

    return all(is_converted(old[key], new[key]) for key in old)


def may_have_two_units(difference: Difference) -> bool:
    return bool(re.search(NUMBER_OF_TWO_UNITS, str(difference.step)) or column_in(difference.step).near_1970())


def keeps_numbers_for_outlier(difference: Difference) -> bool:
    """A value that lies among the column's others proves no second unit, so it is no reason to keep the numbers.
    But these columns are short, so a second value within a month of 1970 is a reason."""
    column = column_in(difference.step)
    # A day in the 1970s may fall into their first month.
    is_in_january = any(each == column.odd and each > 0 for each in column.near_1970())
    if is_in_january or re.search(NUMBER_OF_TWO_UNITS, str(difference.step)):
        is_outlier = all(abs(each - column.odd) > timedelta(3600) / column.unit for each in column.others)
        has_reason = is_outlier or any(each != column.odd for each in column.near_1970())
    else:
        has_reason = len(column.near_1970()) >= 2
    return has_reason and bool(says("mix units|holds other data")(difference))


def only_gains_lines(pattern: str) -> Callable[[Difference], Any]:
    return lambda difference: [line for line in difference.now if not re.search(pattern, line)] == difference.was


def hid_rejected_line(difference: Difference) -> bool:
    """Tells whether the restore stores what it did, and fails for a line that the node has rejected."""
    old, new = difference.old, difference.new
    return (old.status, new.status) == ("ok", "exit 1") and old.stored == new.stored and "rejected" in new.message


DECIMAL_PATCH = r"model=Order.*patch.*(price|fee|rates|taxes|amount).*'\d+\.\d+'"  # as text, or as Decimal('…')
QUERY = r"GET /v1/collections/\{collection\}"
ID_FROM_FIELD = r"^(coracle import orders\S* --yes --id |POST \S*/orders\?id=)[Kk]ey"
IMPORT = r"coracle import|text/csv|^POST .*x-ndjson|add_all|addAll"
SERIAL_NDJSON = r"^GET \S*/(boats|trips)\b.*Accept: application/x-ndjson|^coracle export trips .*--format ndjson"
LIMITED_WRITE = r"^(DELETE|PATCH) \S*/trips\?.*limit=\d|trips\.claim\(|\.(delete|patch)_?[aA]ll\(.*limit"
COLUMN_OF_TIMES = r"^coracle import old\.db .*old\.sql: b.-- \w+ in [\w ]+, with "
NUMBER_OF_TWO_UNITS = "with (another unit|a day early in 1970|the first hour of 1970):|Julian days, with .*: -1"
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
        "0.6.0 0.7.0 0.8.0", "If a proxy hides the tables, a transaction asks by a read, but works without an answer.",
        "routes", r"tx\.(put|patch|add)\(",
        lambda each: each.program.access == "narrow" and each.now == "POST /v1/reads" and is_released(each),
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
        "0.6.0 0.7.0 0.8.0 0.9.0", "The number of documents that a search examines varies between runs of one release.",
        "returned/headers/server-timing$", "[?&]q=", differs_only_in_examined,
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
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A patch of a Decimal asks which form a table takes, but works without an answer.",
        "routes", DECIMAL_PATCH, new_route(r"GET (/v1/schemas|.*/schema/current)"),
    ),
    Allowed(
        "0.7.0 0.8.0", "If a proxy hides the table's schema, that patch asks with a query of the collection.",
        "routes", DECIMAL_PATCH,
        lambda each: each.program.access == "narrow" and new_route(QUERY + "( with (id|sum))?")(each),
    ),
    Allowed(
        "0.7.0", "A table refused a Decimal's text where it wants a number. The client now sends the number.",
        "status|stored", DECIMAL_PATCH,
        lambda each: "must be a number, but is a string" in each.old.message and each.new.stored,
    ),
    Allowed(
        "0.7.0", "The releases contradict each other on a Decimal's text, where a table takes both text and numbers.",
        "status|(stored/orders/a/document|returned/result)/price$", DECIMAL_PATCH,
        lambda each: each.new.stored and is_released(each),
    ),
    Allowed(
        "0.6.0 0.7.0", "A patch stored a value that the model could not read, and then raised. It now tries the patch.",
        "stored|routes", r"model=Order.*orders\.patch\(",
        lambda each: each.old.status == each.new.status != "ok" and each.old.stored and not each.new.stored,
    ),
    Allowed(
        "0.7.0", "A patch stored a Decimal's text that its dataclass could not read, and then raised. 0.8.0 refuses.",
        "status|stored", DECIMAL_PATCH,
        lambda each: each.old.status == "ValueError" and each.old.stored and not each.new.stored and is_released(each),
    ),
    Allowed(
        "0.7.0", "The releases contradict each other on whether the id fills a new document's required field.",
        r"stored/orders/[^/]+/document/key$", ID_FROM_FIELD,
        lambda each: each.was in (None, "-") and is_id(each, each.now) and is_new_document(each),
    ),
    Allowed(
        "0.7.0", "A table then adds nothing to the row, so the client can compare it with the existing one by itself.",
        r"returned/body/\d+/equal$", ID_FROM_FIELD, lambda each: each.now == ABSENT and is_released(each),
    ),
    Allowed(
        "0.8.0", "A merge replaced a stored field with the id.",
        r"stored/orders/[^/]+/document/key$", ID_FROM_FIELD + ".*merge", lambda each: is_id(each, each.was),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "That merge now asks which documents exist. Without an answer, none gets the field.",
        "routes", ID_FROM_FIELD + ".*merge", new_route(QUERY + "( with fields)?"),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "An import without ids asks for unique indexes to propose, but works without an answer.",
        "routes", "^coracle import .*(merge|replace)", new_route("GET /v1/indexes"),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A merge advised --new-ids for a row without an id, and then refused that option.",
        r"returned/\S+\.refused\.\w+/\d+$", "^coracle import .*merge",
        lambda each: each.now == str(each.was).replace(
            "--new-ids to generate ids", "--by to find documents by a unique field"),
    ),
    Allowed(
        "0.8.0", "The import of a database counts the rows that stay behind.",
        "returned/stdout/rows_left_behind$", "^coracle import", is_addition,
    ),
    Allowed(
        "0.8.0", "An import advised leaving out a column that may be the rows' key. It now offers it as the id first.",
        r"returned/body/(\d+/)?optional_questions/\d+/choices", IMPORT,
        lambda each: "these are the ids" in json.dumps(each.new.returned),
    ),
    Allowed(
        "0.8.0", "An import warns if its rows may miss their documents in a serial table.",
        r"returned/body/\d+/(summary/warnings|table/columns/\d+/note)", IMPORT,
        lambda each: "coracle import --by" in json.dumps(each.now),
    ),
    Allowed(
        "0.8.0", "An import refused a row since the id did not fit its own field. That field now stays as in 0.7.0.",
        "status|returned|stored", ID_FROM_FIELD, concerns_refused_rows,
    ),
    Allowed(
        "0.7.0 0.8.0", "A table that keeps a Decimal as text refused the number that the client sent for it.",
        "status|stored", DECIMAL_PATCH,
        lambda each: re.search("must be a string.*, but is a number", each.old.message),
    ),
    Allowed(
        "0.8.0", "The code that only warns of a SQLModel's excluded columns and indexes raised, and 0.7.0 did not.",
        "status|stored", "model=Order",
        lambda each: each.old.status in ("PydanticSchemaGenerationError", "UnmappedColumnError"),
    ),
    Allowed(
        "0.8.0", "A limited write in a serial table took ids in the order of text, unlike the page with its filter.",
        "stored/trips/|returned", LIMITED_WRITE, takes_lower_ids,
    ),
    Allowed(
        "0.8.0", "The CSV export of a serial table had its ids in the order of text.",
        r"returned/(body|stdout)", r"^GET \S*/(boats|trips).*text/csv|^coracle export trips .*--format csv",
        reads_by_number,
    ),
    Allowed(
        "0.8.0", "`expand` found no document for 5.0 or 1e1, unlike a join or a reference.",
        r"returned/body/\d+/expanded/v$", r"^GET \S*/c\?expand=v:c",
        lambda each: each.was is None and repr(each.now["id"]) in ("5", "10"),
    ),
    Allowed(
        "0.7.0 0.8.0", "A read with `expand` or joins now has a hash of what it depends on, as the others do.",
        r"returned/body/results/\d+/dependencies$", 'written-since.*"(expand|join)"', is_addition,
    ),
    Allowed(
        "0.8.0", "A join that contradicts a reference gets a warning.",
        "returned/headers/coracle-warning$", r"/c\?join=.*%22e%22", is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A browser may read that warning.",
        "returned/headers/access-control-expose-headers/coracle-warning$", applies=is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A declaration asks whether it ends the way back, but works without an answer.",
        "routes", "^coracle (schema|declarations|reference|restore|index add)", new_route("GET /v1/cluster"),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A restore looks up the declarations that it would change, but works without an answer.",
        "routes", "^coracle restore", new_route(r"GET (/v1/(indexes|schemas|searches|references)|.*/schema/current)"),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A restore reads the revisions around it for its undo, but works without an answer.",
        "routes", "^coracle restore", new_route("GET /v1/collections( with limit)?"),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A change of declarations reads its revisions for its undo, but works without an answer.",
        "routes", "coracle (schema|declarations apply|reference|index remove|import)",
        new_route("GET /v1/(cluster|collections( with limit)?)"),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "An undo names the declarations that it leaves, and the history says how they changed.",
        r"returned/stdout/(left_declarations|kept_declarations|changes/\d+/details)$", applies=is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A restore names the revision before its first write, for its undo.",
        "returned/headers/coracle-revision-before$", r"^POST /v1/collections(\?| )", is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A restore names the revisions of its declarations, for its undo.",
        "returned/headers/coracle-declarations$", r"^POST /v1/collections(\?| )", is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0", "A browser may read those revisions.",
        "returned/headers/access-control-expose-headers/coracle-declarations$", applies=is_addition,
    ),
    Allowed(
        "0.8.0", "A partly read instance had defaults for its unread fields, which could be stored over real values.",
        "returned/result", applies=lambda each: (each.was, each.now) == (UNREAD, ABSENT),
    ),
    Allowed(
        "0.8.0", "An import took one unit for a column with a lone value that fits another. 0.9.0 keeps the numbers.",
        "status|stored", COLUMN_OF_TIMES, keeps_numbers_for_outlier,
    ),
    Allowed(
        "0.8.0", "One far value for “never” decided a column's unit, and moved all other times to 1970.",
        "status|stored", "with a day for never", says('"never"|holds other data'),
    ),
    Allowed(
        "0.8.0", "An import of Julian days failed halfway at the value 0. Such a column stays numbers.",
        "status|stored|returned", "Julian days, with a value for none",
        lambda each: each.old.status == "exit 1" and says("Julian days with 0|holds other data")(each),
    ),
    Allowed(
        "0.8.0 0.9.0", "An NDJSON read of a serial table had the order of text, unlike a write with the same limit.",
        "returned/(body|stdout)", SERIAL_NDJSON, reads_by_number,
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0 0.9.0", "A response names the cluster's protocol version, and a browser may read it.",
        "returned/headers/(.*/)?coracle-protocol$", applies=is_addition,
    ),
    Allowed(
        "0.9.0", "That read no longer needs its warning.",
        "returned/headers/coracle-warning$", SERIAL_NDJSON,
        lambda each: "in the order of text" in each.was and each.now == ABSENT,
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0 0.9.0", "Both choices for a spreadsheet's count of days gave a time in January 1970.",
        r"returned/body/(\d+/)?(optional_)?questions/\d+/choices$", IMPORT,
        lambda each: each.now == [] and all('"1970-01-0' in choice["label"] for choice in each.was),
    ),
    Allowed("0.6.0 0.7.0 0.8.0", "0.9.0 decides which commands are silent on standard error.", "stderr"),
    Allowed(
        "0.9.0", "Before `upgrade --finish`, that warning has one more sentence.",
        "returned/headers/coracle-warning$", SERIAL_NDJSON, lambda each: each.now.startswith(each.was),
    ),
    Allowed(
        "0.9.0", "An unfinished upgrade names the serial tables, but works without an answer.",
        "routes", "^coracle upgrade", new_route("GET /v1/schemas"),
    ),
    Allowed(
        "0.9.0", "A SQLite column of times stayed numbers if one was in January 1970. It is converted, as in 0.8.0.",
        r"stored/(schema \w+/schema/properties/|\w+/\d+/document/)seen(_at)?(/|$)", COLUMN_OF_TIMES,
        converts_column_with_january,
    ),
    Allowed(
        "0.8.0 0.9.0", "An import asks how an earlier one has stored such a column, but works without an answer.",
        "routes", COLUMN_OF_TIMES, lambda each: new_route("GET .*/schema/current")(each) and may_have_two_units(each),
    ),
    Allowed(
        "0.9.0", "A restore that keeps rows looks for reused serial ids, but works without an answer.",
        "routes", "^coracle restore .*--existing keep", new_route(QUERY + "( with .*)?|POST /v1/reads"),
    ),
    Allowed(
        "0.9.0", "A restore exited with 0 if it could not read why the node had rejected a line.",
        "status", "^coracle restore", hid_rejected_line,
    ),
    Allowed(
        "0.8.0", "That restore failed, but printed no JSON.",
        "returned/stdout$", r"^coracle restore.*u0000", lambda each: each.was == "" and each.old.status == "exit 1",
    ),
    Allowed(
        "0.9.0", "A loop failed after an added field and a restart from a snapshot. It goes on, as in 0.8.0.",
        "status|stored/mail/|routes", r"^(?=.*meanwhile: PUT \S*/schema/current).*meanwhile: take a snapshot",
        lambda each: each.old.status.startswith("409 schema_replaced") and each.new.status == "ok",
    ),
    Allowed(
        "0.9.0", "The functions of `dataclasses` raised for a partly read instance. They work, as in 0.8.0.",
        "status", r"^result = .*dataclasses\.(asdict|astuple|replace)",
        lambda each: (each.was, each.now) == ("_UnreadField", "ok"),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0 0.9.0", "A delete, a declaration or a bulk change names the number for its undo.",
        "returned/headers/(access-control-expose-headers/)?coracle-(change|actions)$", applies=is_addition,
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0 0.9.0", "The history says who has made a declaration.",
        r"returned/stdout/changes/\d+/(token|request)$", "coracle history", is_addition,
    ),
    Allowed(
        "0.9.0", "An upsert's error numbered a read that the program had not made. The upsert needs that read no more.",
        "returned/result/problem/read$", r"\.upsert\(", lambda each: each.now == ABSENT,
    ),
    Allowed(
        "0.9.0", "The report of an export to SQL has two more lists.",
        "returned/stdout/(other_forms|advice)$", "coracle export", is_addition,
    ),
    Allowed(
        "0.9.0", "That report blamed a column's values where only its schema allows a second type.",
        r"returned/stdout/converted/\d+$", "coracle export",
        lambda each: each.now == each.was.partition(", since")[0] + ", since its schema allows another type",
    ),
    Allowed(
        "0.9.0", "That report says that the database generates no ids.",
        "returned/stdout/left_behind$", "coracle export", only_gains_lines(": generated ids: "),
    ),
    Allowed(
        "0.9.0", "The script for psql lifts the session's time limits.",
        "returned/stdout$", "coracle export .*postgresql", only_gains_lines(r"_timeouts?\b"),
    ),
    Allowed(
        "0.9.0", "An import prints its undo, but works without the cluster's answer.",
        "routes", "coracle import", new_route("GET /v1/cluster"),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0 0.9.0", "The replay of a success has the first response's body, and its headers.",
        "returned/(body|headers/(content-type|coracle-expires-in))$", "Idempotency-Key",
        lambda each: each.old.returned["body"] == "" and "idempotency-replayed" in each.old.returned["headers"],
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0 0.9.0", "A replay has its body, so a plain request returns that after a lost response.",
        "returned/result$", r"db\.request\(",
        lambda each: each.program.access == "lossy" and each.was in ("undefined undefined", "null", None),
    ),
    Allowed(
        "0.6.0 0.7.0 0.8.0 0.9.0", "So a write returns the values of the response, as without a loss.",
        "returned/result/", r"items\.(add|put)\(",
        lambda each: each.program.access == "lossy" and is_stored_value(each),
    ),
]


def parts_that_differ(step: Step, old: Outcome, new: Outcome) -> Iterator[tuple[str, Any, Any]]:
    yield from differences("status", old.status, new.status)
    yield from differences("stored", old.stored, new.stored)
    if old.status != new.status:
        return
    # cron mails such output, and some shells and build servers take it for a failure.
    if new.status == "ok" and new.has_stderr and not old.has_stderr:
        yield "stderr", ABSENT, new.message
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
