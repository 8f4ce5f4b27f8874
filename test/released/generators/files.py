"""Stories that import a file, by the command or over HTTP. Many files have one spoilt cell."""

import csv
import io
from datetime import date
from typing import Any

from generators.commands import OUTPUT_JSON, command
from generators.shop import NDJSON, ODD_VALUES, TEXT, TIMES_TO_LIVE, VALUES, Shop
from programs import Story, request, to_json, to_lines

SEPARATORS = {"comma": ",", "semicolon": ";", "tab": "\t", "bar": "|"}
SPOILT_CELLS = {
    "id": ["", "b", "007"],
    "name": ["", " Oar ", "x" * 21, "NULL", "a\\tb"],
    "price": ["N/A", "$9.50", "1,5", "(2.50)", "1e2", ".5", "", "1 200", "NULL"],
    "left": ["2.0", "2.5", "many", "007", "12345678901234567890", "\\N", "+3", " 4 "],
    "paid": ["yes", "0", "maybe", "", "TRUE"],
    "status": ["Open", "", " paid"],
    "due": ["3/1/2024", "31.12.2023", "2024-02-30", "1/2/24", "soon", ""],
    "seen": ["2024-03-01 11:00", "2024-03-01T11:00:00+02:00", "2024-03-01", "never", ""],
    "tags": ["{a,b}", "sale", "["],
}


def rows(shop: Shop) -> list[dict[str, Any]]:
    """Some of the ids exist already."""
    columns = ["name", *shop.sample(list(VALUES)[1:], shop.one(2, 3, 5))]
    ids = shop.one(["b", "e", "r1", "r2"], [7, 21, 22], *[[f"r{shop.getrandbits(24)}" for _ in range(5)]] * 2)
    return [{"id": id} | {name: shop.choice(VALUES[name]) for name in columns} for id in ids]


def respell(shop: Shop, table: list[dict[str, str]]) -> dict[str, Any]:
    """Writes a whole column as another program would. Returns the options that explain it."""
    yes, no = shop.one(("t", "f"), ("1", "0"), ("yes", "no"), ("WAHR", "FALSCH"), ("on", "off"), ("Y", "N"))
    form, order = shop.one(("%d.%m.%Y", "dmy"), ("%m/%d/%Y", "mdy"), ("%d/%m/%y", "dmy"), ("%d %b %Y", "auto"))
    name, spell, options = shop.choice([each for each in [
        ("name", str.upper, {"text": "name"}),
        ("price", lambda cell: cell.replace(".", ","), {"decimal": "comma"}),
        ("price", lambda cell: f"${float(cell):,.2f}", {"numbers": "price"}),
        ("left", lambda cell: cell.zfill(3), {shop.one("numbers", "text"): "left"}),
        ("left", lambda cell: cell if cell > "1" else "N/A", {"missing": "N/A"}),
        ("paid", lambda cell: yes if cell == "true" else no, {}),
        ("note", lambda cell: cell or "NULL", {"null": "NULL"}),
        ("due", lambda cell: date.fromisoformat(cell).strftime(form), {"dates": order, "century": 1950}),
        ("seen", lambda cell: cell[:19].replace("T", " "), {"timezone": shop.one("UTC", "Europe/Berlin", "-05:00")}),
        ("seen", lambda cell: cell.replace("Z", "956+02"), {}),
        ("tags", lambda cell: "{" + cell[1:-1].replace(" ", "") + "}", {}),
    ] if each[0] in table[0]])
    for row in table:
        row[name] = spell(row[name])
    return options if shop.chance(0.7) else {}


def csv_file(shop: Shop) -> tuple[bytes, dict[str, Any]]:
    def cell(value: Any) -> str:
        return "" if value is None else value if isinstance(value, str) else to_json(value)

    table = [{name: cell(value) for name, value in row.items()} for row in rows(shop)]
    header = list(table[0])
    options = respell(shop, table) if shop.chance(0.4) else {}
    if shop.chance(0.6):
        name = shop.choice([each for each in header if each in SPOILT_CELLS])
        shop.choice(table)[name] = shop.choice(SPOILT_CELLS[name])
    lines = [header, *(list(row.values()) for row in table)]
    if shop.chance(0.15):
        header[0] = options["id"] = "SKU"
    if shop.chance(0.08):
        lines[-1].pop()
        options |= shop.some(0.7, short=["allow"])
    if shop.chance(0.08):
        lines[:0] = [["Stock list"], []]
        options |= shop.some(0.7, header=[3])

    separator, text = shop.one("comma", "comma", *SEPARATORS), io.StringIO()
    quoting = csv.QUOTE_ALL if shop.chance(0.15) else csv.QUOTE_MINIMAL
    ending = shop.one("\n", "\r\n")
    csv.writer(text, delimiter=SEPARATORS[separator], quoting=quoting, lineterminator=ending).writerows(lines)
    encoding = shop.one("utf-8", "utf-8", "utf-8", "utf-8-sig", "utf-16", "windows-1252")
    options |= shop.some(
        0.05, separator=[separator], encoding=[encoding.removesuffix("-sig")], last=[3], quotes=["double", "none"],
        escapes=["backslash", "none"], exported=[True], numbers=["id"], null=["NULL"], missing=["N/A"],
    )
    return text.getvalue().removesuffix(shop.one("", "", ending)).encode(encoding, "replace"), options


def spoilt_documents(shop: Shop) -> list[dict[str, Any]]:
    documents = rows(shop)
    if shop.chance(0.6):
        shop.choice(documents).update([shop.one(("id", None), ("id", documents[0]["id"]), *ODD_VALUES)])
    return documents


def ndjson_file(shop: Shop) -> bytes:
    data = to_lines(spoilt_documents(shop))
    return shop.one(data, data, data[:-1], data.replace(b"\n", b"\r\n\n"), data.replace(b"\n", b'\n{"name":\n', 1))


def existing(shop: Shop) -> dict[str, Any]:
    return shop.some(0.5, existing=["replace", "merge"])


def run_import(shop: Shop, ending: str, data: bytes, options: dict[str, Any]) -> Story:
    options = options | existing(shop) | shop.some(0.9, yes=[True]) | shop.one({}, OUTPUT_JSON)
    name = shop.one(f"items.{ending}", f"items.{ending}", f"stock.{ending}", "-")
    if not name.startswith("items"):
        options["collection"] = "items"
    return [command(["import", name], options, **({"body": data} if name == "-" else {"files": {name: data}}))]


def import_csv(shop: Shop) -> Story:
    return run_import(shop, "csv", *csv_file(shop))


def import_json(shop: Shop) -> Story:
    documents = spoilt_documents(shop)
    by_id = {str(each["id"]): {name: each[name] for name in each if name != "id"} for each in documents}
    wrapped = {
        "seen": {"$date": shop.one("2024-03-04T10:00:00+01:00", {"$numberLong": "1700000000123"})},
        "price": {"$numberDecimal": "19.90"}, "left": {shop.one("$numberLong", "$numberInt"): "5"},
    }
    mongo = [{"_id": {"$oid": id}, **wrapped, **each} for id, each in by_id.items()]
    value, options = shop.one(
        (documents, {}), ({"data": documents}, {"documents": "data"}),
        (by_id, {"documents": "."} | shop.some(keys=["note"])), ([], shop.some(0.5, allow_empty=[True])),
        (mongo, {"id": "_id", "extended_json": True}),
        (list(by_id.values()), {"new_ids": True} | shop.some(first_id=["01HF7YAT8V3Q9QWJ7Y4ZK0M5TB"])),
    )
    return run_import(shop, "json", to_json(value).encode(), options)


def import_ndjson(shop: Shop) -> Story:
    return run_import(shop, "ndjson", ndjson_file(shop), {})


def convert_csv(shop: Shop) -> Story:
    data, options = csv_file(shop)
    return [command(["csv", "items.csv"], options, files={"items.csv": data})]


def post_csv(shop: Shop) -> Story:
    data, options = csv_file(shop)
    options |= {"dry_run": True, **shop.some(0.5, rows=[2])} if shop.chance(0.1) else shop.some(summary=[True])
    return [request("POST", "items", options | existing(shop), data, {"Content-Type": "text/csv"})]


def post_ndjson(shop: Shop) -> Story:
    options = existing(shop) | shop.some(summary=[True], expires_in=TIMES_TO_LIVE)
    return [request("POST", "items", options, ndjson_file(shop), NDJSON | shop.some(Prefer=["return=minimal"]))]


# A field's rule, the ids of an old and a new document, and the value that the old one has in that field by now.
KEYS = [
    (TEXT, "kim@old.example", "lee@example.org", "kim@new.example"),
    ({"type": "integer"}, 7, 8, 70),
    ({"type": ["string", "null"]}, "A-1", "A-2", None),
    (TEXT | {"maxLength": 3, "default": "-"}, "A-100", "A-200", "A"),
    (TEXT | {"pattern": "^[a-z]+$"}, "A-1", "b", "a"),
]


def import_by_field(shop: Shop) -> Story:
    """The column of the ids has the name of a field, which the schema may require."""
    rule, old, new, stored = shop.in_turn(*KEYS)
    schema = {"properties": {"key": rule, "points": {"type": "integer"}}, "required": shop.one([], *[["key"]] * 3)}
    declaration = [request("PUT", "orders/schema/current", shop.level_options(), schema)] * (shop.level != "none")
    column = shop.one("key", "key", "Key")
    table = f"{column},points\n{old},25\n{new},5\n".encode()
    documents = [{column: old, "points": 25}, {column: new, "points": 5}]
    steps = []
    for mode in ("merge", shop.one("replace", "fail")):
        options = {"id": column, "existing": mode}
        name, data = shop.one(*[("orders.csv", table)] * 2, ("orders.json", to_json(documents).encode()))
        by_command = command(["import", name, "--yes"], options | OUTPUT_JSON, files={name: data})
        steps += [
            request("PUT", f"orders/{old}", body={"key": stored, "points": 10}),
            shop.one(by_command, request("POST", "orders", options, table, {"Content-Type": "text/csv"})),
            request("DELETE", "orders"),
        ]
    return [*declaration, *steps, request("DELETE", "orders/schema/current")]


STORIES = {
    import_csv: 7, import_json: 3, import_ndjson: 1, convert_csv: 1, post_csv: 10, post_ndjson: 2, import_by_field: 1,
}
