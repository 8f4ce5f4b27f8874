"""A small model of the rules for filters (docs/reference/queries.md), and random documents and filters for it.
It shares no code with the node, and knows neither indexes nor the order of bytes."""

import json
import re
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from urllib.parse import quote

MISSING = object()
RANGES = {"lt": (-1,), "lte": (-1, 0), "gt": (1,), "gte": (0, 1)}
NEGATIONS = {"ne": "eq", "notIn": "eq", "notContains": "contains"}
JSON_NUMBER = re.compile(r"-?(0|[1-9]\d*)(\.\d+)?([eE][-+]?\d+)?")
NUMERIC = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)")
PERIOD = re.compile(r"\d{4}(-\d\d){0,2}")
TIME = re.compile(r"(\d{4}-\d\d-\d\d)([T ])(\d\d:\d\d(?::\d\d)?)(\.\d+)?(Z| UTC| ?[+-]\d\d(?::?\d\d)?)?")
UNKNOWN_TIME = re.compile(r"\d{4}-\d\d-\d\d[T ]\d")


@dataclass
class Condition:
    """`values` are JSON values. In a URL they have no quotes unless `quoted`, and so also count as text."""
    field: str
    operator: str  # or "plain", for {"field": value}
    values: list
    in_url: bool = False
    quoted: bool = False


@dataclass
class Junction:
    kind: str  # $and, $or or $not
    parts: list


@dataclass
class Any:
    field: str
    filter: object


# ---- The rules


def kind_of(value):
    return "number" if type(value) in (int, float) else type(value).__name__


def sign(a, b):
    return (a > b) - (a < b)


def values_at(value, steps):
    if not steps:
        return [value]
    step = steps[0]
    if isinstance(value, dict):
        return values_at(value[step], steps[1:]) if step in value else []
    if not isinstance(value, list):
        return []
    if step.isdigit():
        return values_at(value[int(step)], steps[1:]) if int(step) < len(value) else []
    return [found for element in value for found in values_at(element, steps[1:] if step == "*" else steps)]


def text_of(value):
    return value if isinstance(value, str) else json.dumps(value)


def readings(c):
    """Returns all values that the condition's operands stand for."""
    found = list(c.values)
    if c.in_url:
        found = [text_of(value) for value in found] + ([] if c.quoted else found)
    if c.field == "id" and c.operator not in RANGES:
        spelled = [text_of(value) for value in c.values if re.fullmatch(r"0|-?[1-9]\d*", text_of(value))]
        found += spelled + [int(text) for text in spelled]
    return found


def instant_of(text, default_zone=None):
    time = TIME.fullmatch(text)
    if not time or not (time[5] or default_zone):
        return None
    zone = "Z" if time[5] == " UTC" else (time[5] or default_zone).strip()
    return int(datetime.fromisoformat(f"{time[1]}T{time[3]}{zone}").timestamp()) + Decimal(time[4] or 0)


def is_date(text):
    return bool(TIME.fullmatch(text) or (PERIOD.fullmatch(text) and len(text) > 4))


def compare(c, value):
    """Returns None if the value cannot be compared with the bound."""
    bound, text = c.values[0], text_of(c.values[0])
    is_number = kind_of(bound) == "number" and not c.quoted
    if kind_of(value) == "number":
        return sign(value, bound) if is_number else None
    if not isinstance(value, str) or (is_number and not c.in_url):
        return None
    if is_number and NUMERIC.fullmatch(value):
        return sign(Decimal(value), Decimal(text))
    if PERIOD.fullmatch(text) and (is_date(value) or UNKNOWN_TIME.match(value)):
        return sign(value[:len(text)], text)
    if instant_of(text) is not None and instant_of(value) is not None:
        return sign(instant_of(value), instant_of(text))
    return None if is_number else sign(value.encode(), text.encode())


def fold(text):
    """Simple case folding keeps the number of characters."""
    return "".join(c.casefold() if len(c.casefold()) == 1 else c.lower() for c in text)


def equals(c, value):
    return any(kind_of(value) == kind_of(each) and value == each for each in readings(c))


def meets(c, value):
    """Tests one value against the positive form of the operator."""
    operator, texts = NEGATIONS.get(c.operator, c.operator), [each for each in readings(c) if isinstance(each, str)]
    if operator in RANGES:
        return compare(c, value) in RANGES[operator]
    if operator in ("eq", "in", "plain"):
        return equals(c, value)
    if operator == "contains" and isinstance(value, list):
        return any(equals(c, element) for element in value)
    tests = {"contains": str.__contains__, "startsWith": str.startswith, "endsWith": str.endswith,
             "eqCaseless": str.__eq__}
    return isinstance(value, str) and any(tests[operator](fold(value), fold(text)) for text in texts)


def differs_as_text(c, value):
    """Returns true if a string gives one result by value and another as text."""
    if c.operator not in RANGES or not c.in_url or c.quoted or kind_of(c.values[0]) != "number":
        return False
    as_text = isinstance(value, str) and sign(value, text_of(c.values[0])) in RANGES[c.operator]
    return isinstance(value, str) and bool(NUMERIC.fullmatch(value)) and meets(c, value) != as_text


def sort_key(text):
    """A time with a zone sorts as its instant in UTC is written."""
    instant = instant_of(text)
    if instant is None:
        return text
    return f"{datetime.fromtimestamp(int(instant), timezone.utc):%Y-%m-%dT%H:%M:%S}.{int(instant % 1 * 10**9):09}Z"


def is_taken_beyond_bound(c, value, excludes):
    """Returns true if the range lets the document match, though a sort puts the value on the bound's other side."""
    in_order = sign(sort_key(value), sort_key(text_of(c.values[0]))) in RANGES[c.operator]
    return compare(c, value) is not None and meets(c, value) != excludes and in_order == excludes


def is_unknown_time_near(value, bound):
    if is_date(value) or not re.match(r"\d{4}-\d\d-\d\d", value) or not is_date(bound) or len(bound) < 10:
        return False
    day_of_bound = instant_of(bound if TIME.fullmatch(bound) else bound + "T00:00", "Z") // 86400
    return abs(instant_of(value[:10] + "T00:00Z") // 86400 - day_of_bound) <= 1


def range_is_ambiguous(c, value, excludes, bound_is_stored):
    bound = text_of(c.values[0])
    if not isinstance(value, str) or not (c.in_url or isinstance(c.values[0], str)):
        return False
    if differs_as_text(c, value) or is_unknown_time_near(value, bound):
        return True
    has_two_zones = instant_of(value) is not None and instant_of(bound) is not None
    if has_two_zones:
        return c.field == "id" and meets(c, value) != (sign(value, bound) in RANGES[c.operator])

    is_number = kind_of(c.values[0]) == "number" and not c.quoted
    may_end_page = PERIOD.fullmatch(bound) and not (is_number and c.operator in ("lt", "gte"))
    if (TIME.fullmatch(bound) or (may_end_page and bound_is_stored)) and is_taken_beyond_bound(c, value, excludes):
        return True
    if not is_date(value) and not UNKNOWN_TIME.match(value):
        return is_date(bound) and not PERIOD.fullmatch(value[:7]) and meets(c, value) != excludes
    if PERIOD.fullmatch(bound) or not TIME.fullmatch(bound):
        return not PERIOD.fullmatch(bound)
    if not TIME.fullmatch(value):
        return False
    return meets(c, value) != (sign(instant_of(value, "Z"), instant_of(bound, "Z")) in RANGES[c.operator])


def conditions_of(filter, negated=False):
    """Yields each condition on the fields of one scope, and whether $not has inverted it."""
    if isinstance(filter, Junction):
        for part in filter.parts:
            yield from conditions_of(part, negated != (filter.kind == "$not"))
    else:
        yield filter, negated


def takes_missing(scope, field, is_negated):
    """Returns True if the scope asks for a missing field, as seen from a condition that is negated, or is not."""
    return any(getattr(c, "operator", "") in ("exists", "isNull") and c.field == field and
               (negated != ((c.operator == "isNull") == c.values[0])) == is_negated
               for c, negated in conditions_of(scope))


def matched_kinds(c):
    if isinstance(c, Any):
        return {"list"}
    kinds = {kind_of(each) for each in readings(c) if each is not None}
    if NEGATIONS.get(c.operator, c.operator) == "contains":
        return kinds & {"str"} | {"list"} | {f"list of {kind}" for kind in kinds}
    return kinds


def is_of_other_kind(value, kinds):
    """An array in which `contains` looks counts by its first element."""
    if isinstance(value, list) and value and value[0] is not None and any("list of" in kind for kind in kinds):
        return f"list of {kind_of(value[0])}" not in kinds
    return value is not None and kind_of(value) not in kinds


def may_spell_operand(c, value):
    """Returns True for an operand with or without quotes, and for an array that could have one."""
    if positive_of(c) != "eq" or any(isinstance(each, (list, dict)) for each in c.values):
        return False
    if isinstance(value, (list, dict)):
        return isinstance(value, list) and len(value) > 0
    if not isinstance(value, str):
        numbers = [json.loads(each) for each in c.values if isinstance(each, str) and JSON_NUMBER.fullmatch(each)]
        return meets(c, text_of(value)) or meets(c, str(value)) or (kind_of(value) == "number" and value in numbers)
    if value.lower() in ("true", "false"):
        return meets(c, value.lower() == "true")
    return bool(JSON_NUMBER.fullmatch(value)) and meets(c, json.loads(value))


def positive_of(c):
    operator = "any" if isinstance(c, Any) else NEGATIONS.get(c.operator, c.operator)
    return "eq" if operator in ("in", "plain") else operator


def is_negative(c):
    return isinstance(c, Condition) and c.operator in NEGATIONS


def compares_with_null(c):
    return isinstance(c, Condition) and None in c.values and not c.quoted


def negated_kinds(scope, of, inverted):
    """Returns the kinds of all values that the scope negates for this field, or nothing if they do not matter."""
    if not matched_kinds(of):
        return set()
    alike = [c for c, negated in conditions_of(scope) if c.field == of.field and positive_of(c) == positive_of(of)
             and (negated != is_negative(c)) == (inverted != is_negative(of))]
    return set().union(*map(matched_kinds, alike))


@dataclass
class Evaluation:
    """With `ambiguous`, each ambiguous value helps its document to match (True), or counts against it (False)."""
    document: object
    scope: object
    ambiguous: object = None
    outer_negated: bool = False
    stored: object = ()  # the documents of the collection, or all their elements in an `any`

    def holds(self, filter, negated=False):
        if not isinstance(filter, Junction):
            return self.condition_holds(filter, negated)
        if filter.kind == "$not":
            return not self.holds(filter.parts[0], not negated)
        return (all if filter.kind == "$and" else any)(self.holds(part, negated) for part in filter.parts)

    def condition_holds(self, c, negated):
        values = values_at(self.document, c.field.split("."))
        widens = negated == self.outer_negated  # the document is more likely to match if the condition holds
        is_checked = self.ambiguous is not None
        if isinstance(c, Condition) and c.operator in ("exists", "isNull"):
            is_present = bool(values) if c.operator == "exists" else any(value is not None for value in values)
            return (is_present == (c.operator == "exists")) == c.values[0]

        if compares_with_null(c) and not values:
            return False  # only ne and notIn take null, and a missing field counts as that

        excludes = is_negative(c) == widens
        kinds = negated_kinds(self.scope, c, negated) if is_checked and excludes else set()
        allows_missing = takes_missing(self.scope, c.field, negated != is_negative(c))
        if kinds and not values and not allows_missing:
            return self.ambiguous == widens
        stored = [value for each in self.stored for value in values_at(each, c.field.split("."))]

        def is_met(value):
            has_other_kind = kinds and is_of_other_kind(value, kinds)
            if has_other_kind and allows_missing:
                has_other_kind = may_spell_operand(c, value)
            is_range = isinstance(c, Condition) and c.operator in RANGES
            if has_other_kind or (is_checked and is_range and
                                  range_is_ambiguous(c, value, excludes, text_of(c.values[0]) in stored)):
                return self.ambiguous != excludes
            if isinstance(c, Condition):
                return meets(c, value)
            elements = [element for each in stored if isinstance(each, list) for element in each]
            return isinstance(value, list) and any(
                Evaluation(element, c.filter, self.ambiguous, excludes, elements).holds(c.filter) for element in value)

        return any(map(is_met, values)) != is_negative(c)


def matches(filter, document):
    return Evaluation(document, filter).holds(filter)


def is_ambiguous(filter, document, documents):
    def holds(ambiguous):
        return Evaluation(document, filter, ambiguous, stored=documents).holds(filter)

    return holds(True) and not holds(False)


def has_period(value):
    if isinstance(value, (dict, list)):
        return any(map(has_period, value.values() if isinstance(value, dict) else value))
    return isinstance(value, str) and bool(PERIOD.fullmatch(value))


def all_conditions(filter):
    """Like conditions_of(), but also within `any`."""
    for c, negated in conditions_of(filter):
        yield from all_conditions(c.filter) if isinstance(c, Any) else [(c, negated)]


def is_invalid(filter):
    """Returns true if even a read must be refused."""
    return any(compares_with_null(c) and (negated or not is_negative(c)) for c, negated in all_conditions(filter))


def asks_for_absence(c, negated):
    return getattr(c, "operator", "") in ("exists", "isNull") and negated != ((c.operator == "isNull") == c.values[0])


def is_refused(filter, documents):
    """Returns true if a change of all matches must be refused."""
    if any(compares_with_null(c) for c, _ in all_conditions(filter)):
        return True
    taken = [document for document in documents if matches(filter, document)]
    for c, negated in conditions_of(filter):
        if asks_for_absence(c, negated) and any(MISSPELT.get(c.field) in document for document in taken):
            return True
    # No other document can have a period that is a bound.
    with_periods = [document for document in documents if has_period(document)]
    return any(is_ambiguous(filter, document, with_periods) for document in documents)


# ---- Requests


def as_json(filter):
    if isinstance(filter, Any):
        return {filter.field: {"any": as_json(filter.filter)}}
    if isinstance(filter, Junction):
        parts = [as_json(part) for part in filter.parts]
        return {filter.kind: parts[0] if filter.kind == "$not" else parts}
    value = filter.values if filter.operator in ("in", "notIn") else filter.values[0]
    return {filter.field: value if filter.operator == "plain" else {filter.operator: value}}


def as_parameter(c, suffix=""):
    texts = [json.dumps(text_of(value)) if c.quoted else text_of(value) for value in c.values]
    return f"{c.field}:{c.operator}{suffix}={quote(','.join(texts), safe='')}"


def as_query(filter):
    """Takes a filter of draw_filter()."""
    if not all(getattr(c, "in_url", False) for c, _ in conditions_of(filter)):
        return "filter=" + quote(json.dumps(as_json(filter)), safe="")
    return "&".join(as_parameter(part) if isinstance(part, Condition) else
                    "&".join(as_parameter(c, ":or") for c in part.parts) for part in filter.parts)


# ---- Random documents and filters

NOON = datetime(2026, 1, 31, 12, tzinfo=timezone.utc)
NAMES = ["oar", "Oar", "OARS", "sail", "Öl", "öl", "ÖLS", "Σοφός", "σοφόσ", "ΣΟΦΌΣ", "Иван", "иван", "ИВАНОВ", "null"]
NUMBERS = [0, 1, 4, 5, 5.0, 10, 19.9, -3, 2026, 100]
NUMBER_TEXTS = ["4", "5", "5.00", "10", "19.90", "-3", "+7", "007", ".5", "2026", "1.2.3", "n/a", ""]
PERIODS = ["2026", "2025", "2026-01", "2026-02", "2026-01-30", "2026-01-31", "2026-02-01"]
NO_TIMES = ["2026-01-31-b", "2026-02-01 09:00:00 +0100 CET", "2026-0123", "20260131", "never", "2026"]
MISSPELT = {"nmae": "name", "tag": "tags"}
INDEXES = ["n", "at", "name", "tags", "paid", "id", "m.u", "m.*.u", "m.*.k", "m.*.at", "paid,at", "n,name", "at,n",
           "name,m.*.u", "m.k,n", "name?collation=caseless", "at?collation=caseless"]


def write_time(moment, nanoseconds, form):
    digits, zone, separator = form
    hours = {"Z": 0, "+00:00": 0, " UTC": 0, "": 0, "-05:00": -5, "+0530": 5.5, "+14": 14, " -1200": -12}[zone]
    local = moment + timedelta(hours=hours)
    fraction = f".{nanoseconds:09}"[:digits + 1] if digits else ""
    return local.strftime(f"%Y-%m-%d{separator}%H:%M:%S") + fraction + zone


def draw_form(r, variety):
    """A variety of 0 is UTC, 1 any zone, and 2 also none."""
    zones = ["Z", "Z", "+00:00"] + ["-05:00", "+0530", "+14", " -1200", " UTC"] * (variety > 0) + [""] * (variety > 1)
    return r.choice([0, 0, 3, 3, 6, 9, 1]), r.choice(zones), r.choice("TTT " if variety > 0 else "T")


def draw_time(r, form):
    seconds = r.choice([0, 0, 1, -1, 3600, -43200, 43199, 43200, 86400, -86400, r.randrange(-300000, 300000), -3000000])
    return write_time(NOON + timedelta(seconds=seconds), r.choice([0, 0, 500000000, 123456789, 123000000]), form)


def draw_documents(r, n):
    """Most collections are tidy in some fields, since an index then takes its short cuts."""
    untidy = {name: r.choice([0, 0, 0.01, 0.3]) for name in ("id", "n", "at", "name", "tags", "paid", "m")}
    variety, one_form, has_arrays = r.choice([0, 0, 0, 1, 2]), r.random() < 0.5, r.random() < 0.6
    form = draw_form(r, variety)

    def time():
        return draw_time(r, form if one_form else draw_form(r, variety))

    def member():
        return {name: value for name, value in dict(u=r.choice(NAMES), k=r.choice(NUMBERS), at=time()).items()
                if r.random() < 0.8}

    def members():
        return [member() for _ in range(r.randrange(3))]

    documents = []
    for number in range(n):
        choices = {  # the usual value, and the odd ones
            "id": (number, [str(number), f"d{number}", f"2026-01-{number % 28 + 1:02}T{number // 28:02}:00:00Z"]),
            "n": (r.choice(NUMBERS), NUMBER_TEXTS + [None, True, [5], "2026-01-31"]),
            "at": (time(), PERIODS + NO_TIMES + [None, 5]),
            "name": (r.choice(NAMES), [None, 5, ["oar"]]),
            "tags": (r.sample(NAMES + [5, None], r.randrange(3)), ["oar", None, 5]),
            "paid": (r.random() < 0.5, [None, "True", "true", 1]),
            "m": (members() if has_arrays else member(), [member(), members(), [members(), 5], None, [{"u": None}]]),
        }
        documents.append({name: r.choice(odd) if r.random() < untidy[name] else usual
                          for name, (usual, odd) in choices.items() if name == "id" or r.random() > untidy[name] / 2})
    return documents


def draw_value(r, field, is_bound):
    last = field.split(".")[-1]
    if last == "at" or (last in ("id", "n") and r.random() < 0.15):
        others = [2026, 1769860800, "now", "3/1/2026", r.choice(PERIODS), r.choice(PERIODS), r.choice(PERIODS)]
        return draw_time(r, draw_form(r, r.choice([0, 0, 2]))) if r.random() < 0.6 else r.choice(others)
    if not is_bound and r.random() < 0.05:
        return None
    if last in ("id", "n", "k"):
        return r.choice(NUMBERS + ["5", "10"] if last != "id" else [r.randrange(40), str(r.randrange(40)), "d7"])
    return r.choice([True, False, "True"] if last == "paid" and not is_bound else NAMES[:-1] + [5])


def draw_condition(r, fields, in_url):
    field = r.choice(fields)
    operators = ["eq", "ne", "ne", "in", "notIn", "exists", "isNull", *RANGES] + ["plain"] * 2 * (not in_url)
    if field.split(".")[-1] in ("at", "n"):
        operators += 3 * list(RANGES)
    if field in ("name", "m.u", "u"):
        operators += ["startsWith", "endsWith", "eqCaseless"]
    operator = r.choice(["contains", "notContains", "ne", "eq"] if field == "tags" else operators)
    if operator in ("exists", "isNull"):
        return Condition(field, operator, [r.random() < 0.5], in_url)
    if operator in ("startsWith", "endsWith", "eqCaseless", "contains", "notContains"):
        # contains also ignores accents, which the model leaves out.
        return Condition(field, operator, [r.choice(NAMES[:4] if field == "tags" else NAMES[:-1])], in_url)
    count = r.choice([1, 2, 7]) if operator in ("in", "notIn") else 1
    values = [draw_value(r, field, operator in RANGES) for _ in range(count)]
    # Without quotes, "5" would be the number.
    quoted = in_url and (r.random() < 0.15 or any(isinstance(v, str) and NUMERIC.fullmatch(v) for v in values))
    return Condition(field, operator, values, in_url, quoted)


def draw_filter(r):
    fields = ["id", "n", "n", "at", "at", "at", "name", "tags", "tags.*", "paid", "m.u", "m.k", "m.at", "m.*.u",
              "m.0.k"]
    fields += r.choice([[], [], [*MISSPELT, "colour"]])
    if r.random() < 0.55:
        parts = [draw_condition(r, fields, True) for _ in range(r.choice([1, 1, 2]))]
        if r.random() < 0.2:
            parts[-1] = Junction("$or", [parts[-1], draw_condition(r, fields, True)])
        return Junction("$and", parts)

    def draw(depth, fields):
        kind = r.choice(["one", "one", "one", "$and", "$or", "$not", "any"]) if depth < 2 else "one"
        if kind == "any" and "m.u" in fields:
            return Any("m", draw(depth + 1, ["u", "k", "at"]))
        if not kind.startswith("$"):
            return draw_condition(r, fields, False)
        return Junction(kind, [draw(depth + 1, fields) for _ in range(1 if kind == "$not" else 2)])

    return draw(0, fields)
