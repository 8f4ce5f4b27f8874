"""Imports and exports, as in docs/reference/moving-data.md. One doubtful cell stops a file, so most get their own."""

from dataclasses import replace
from itertools import product

from catalogues.notation import LEVELS, MIXED, TIMES, Steps, cases, declare, numbered, send, shell, store
from programs import Step, to_json

DIGITS = ["12345678901234567890"[:length] for length in (10, 11, 12, 13, 14, 15, 16, 17, 20)]
NUMBERS = DIGITS + ["1\u00a0200", "1\u202f200,5"] + cases("""
    0  -0  +3  -3  −3  007  -007  00.5  0.5  .097  -.5  5.  9.50  9,50  1e-05  1E+3  1,5e3  1e  1.234  1,234  0,123
    1,234.50  1.234,50  1,234,567  1.234.567  1,23,456  1'234.50  1 200  1 20  1_000  (9.50)  ($9.50)  (-9.50)  9.50-
    9,50-  9.50+  $9.50  -$9.50  $-9.50  $ (9.50)  $-  - €  -  9,50 €  £5  ¥500  USD 5  5 kg  12%  1/2  1-2  0x1F  NaN
    Infinity  10.0.0.1  192.168.100.200  -123456789012345  -1234567890123456  0.12345678901234567890  '5  ="007"
""")
BOOLEANS = cases("""
    true  false  TRUE  False  t  f  T  1  0  2  -1  yes  no  y  N  on  off  ja  nein  WAHR  FALSCH  VRAI  FAUX  oui  non
    VERDADERO  FALSO  VERO  WAAR  ONWAAR
""")
EMPTY = ["", " ", '""', '" "', " x ", '" x "', " 5 ", '"5"', "NULL", "null", '"NULL"', r"\N", "N/A", "#N/A"]
NESTED = cases(r"""
    []  [1,"a"]  {}  {"a":1.50}  {a,"b c"}  {1,2}  {t,f}  {NULL,"NULL"}  {"a\"b","c\\d"}  {{1},{2}}  [
""")
DATES = TIMES + cases("""
    2024/3/1  01.03.2024  3/1/2024  13/1/2024  1/13/2024  12/12/2024  1-3-2024  1 Mar 2024  01-MAR-24  March 1, 2024
    30 Sept 2024  Dec 31 2024  1/2/49  1/2/50  1/2/00  20240301  0000-00-00  2024-03-01 11:00:00.123456+02
    2024-03-01 1:05 PM  2024-03-01 12:00 AM  2024-03-01 12:30 pm  2024-03-01 13:00 PM  2024-03-01 11:00 UTC
    2024-03-31 01:59  2024-03-31 02:30  2024-03-31 03:00  2024-10-27 02:30  2024-10-27 03:00  2090-07-01 12:00
""")
FILES = [
    "", "id,v", "id\na\n", "id,v\ra,1\rb,2\r", "sep=;\nid;v\na;1,5\n", "id, v\na, x \n", "id,v\n\na,1\n,\nb,2\n",
    "Title\n\nid,v\na,1\nb,2\n", "id,v,v\na,1,2\n", "id,,v\na,1,2\n", "id,v,\na,1,\n", "id,v\na,1,2\n", "id,v\na\n",
    "ID,v\na,1\n", "id,v.w\na,1\n", "id,v\na,1\na,2\n", 'id,v\na,"x\r\ny ""z"""\n', 'id,v\na,"x\n', 'id,v\na,5" x\n',
    'id,v,w\na,0.5,"1,234"\n', "id,v,w\na,0.5,1.234\n", "id|v\na|1\n", "id\tv\na\tx\\ty\\n\\r\\0\\\\\\Z\nb\t\\N\nc\t\n",
    "id,v\n1,$1\n2,€2\n", "id,v\n01,1\n2,2\n", "id,v\n-1,1\n0,2\n", "id,v\n1234567890123456,1\n2,2\n",
]
EXTENDED = cases("""
    {"$oid":"65f1"}  {"$uuid":"00112233-4455-6677-8899-aabbccddeeff"}  {"$symbol":"s"}  {"$undefined":true}
    {"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"04"}}  {"$binary":"AP8=","$type":"00"}
    {"$binary":{"base64":"ABEiM0RVZneImaq7zN3u/w==","subType":"03"}}  {"$binary":{"base64":"AP8=","subType":"04"}}
    {"$date":0}  {"$date":1700000000123}  {"$date":{"$numberLong":"-1"}}  {"$date":"soon"}  {"$numberInt":"-5"}
    {"$date":{"$numberLong":"253402300799999"}}  {"$date":{"$numberLong":"253402300800000"}}  {"$numberInt":"x"}
    {"$date":{"$numberLong":"-62167219200000"}}  {"$date":{"$numberLong":"-62167219200001"}}  {"$numberDouble":"-0.0"}
    {"$numberLong":"9223372036854775807"}  {"$numberDouble":"1.5E+10"}  {"$numberDouble":"NaN"}  {"$numberDouble":"2"}
    {"$numberDouble":"-Infinity"}  {"$numberDecimal":"19.90"}  {"$numberDecimal":"1E-30"}  {"$timestamp":{"t":1,"i":2}}
    {"$minKey":1}  {"$regularExpression":{"pattern":"a","options":""}}  {"$oid":"a","b":1}  [{"a":[{"$oid":"b"}]}]
    1  "1"  1.5  true  null  ""  {"a":1}  "both","id":"other"
""") + [to_json({"$date": each}) for each in TIMES]


def post(file: str | bytes, options: str = "") -> Step:
    return send("POST", f"c?existing=replace&summary=true&{options}", file, {"Content-Type": "text/csv"})


def column(*cells: str) -> str:
    quoted = ['"' + each.replace('"', '""') + '"' if each.find('"') > 0 else each for each in cells]
    return "id;v\n" + "".join(f"r{number};{cell}\n" for number, cell in enumerate(quoted))


def untyped_cells() -> Steps:
    for options, cell in product(["", "numbers=v", "numbers=v&decimal=comma", "decimal=point"], NUMBERS):
        yield post(column(cell, "2"), options)
    for cell in BOOLEANS + NESTED + DATES[::6]:
        yield post(column(cell))
    for options, cell in product(["", "text=v", "numbers=v", "null=NULL", "missing=N/A", "exported=true"], EMPTY):
        yield post(column(cell, "2"), options)
    for options in ["", "--numbers=v", "--text=v"]:
        yield shell(f"coracle csv - {options}", column("(9.50)", "9.50-", "1 200", "$-"))


def typed_cells() -> Steps:
    for level, (field, cells) in product(["", "table=true"], [
        ({"type": "number"}, NUMBERS), ({"type": "integer"}, NUMBERS[::4]), ({"type": "boolean"}, BOOLEANS),
        ({"type": "object"}, NESTED), ({"type": ["object", "array", "string"]}, NESTED), ({"enum": [1, 2]}, ["1", "3"]),
        *(({"type": "array", "items": {"type": [each, "null"]}}, NESTED) for each in ("string", "integer", "boolean")),
    ]):
        yield from declare({"properties": {"v": field}}, level)
        yield from (post(column(cell)) for cell in cells)

    for level, form in product(LEVELS[1:], ["date", "date-time"]):
        yield from declare({"properties": {"v": {"type": "string", "format": form}}}, level)
        if level == "table=true":
            yield from (post(column(cell)) for cell in DATES)
        for order, zone in [("dmy", "Europe/Berlin"), ("mdy", "-03:30"), ("auto", "UTC")]:
            yield post(column(*DATES), f"dates={order}&timezone={zone}&century=1950")

    for level, required, field in product(["", "table=true"], [[], ["v"]], [
        {"type": "string"}, {"type": ["string", "null"]}, {"type": "string", "default": "x"},
        {"type": ["integer", "null"], "default": 7},
    ]):
        yield from declare({"properties": {"v": field, "n": {"type": "integer"}}, "required": required}, level)
        yield replace(post(column(*EMPTY)), is_mistake=bool(level))  # Only a table must stop at a doubtful cell.
        for file in [column("", '""', "5"), '"id","v"\n"a",""\n', 'id,v\n"b",""\n', "id, v\nc, 5 \n"]:
            yield post(file)
        yield from (post(f"id,v,n\nd,,{word}\ne,{word},1\n") for word in ("NULL", r"\N"))
        yield post(column("", "NULL"), "null=NULL")
        yield send("POST", "c?existing=merge", "id,v,n\nr2,,3\n", {"Content-Type": "text/csv"})


def layouts() -> Steps:
    for file in FILES:
        yield shell("coracle csv -", file)
        for options in ["", "numbers=id&short=allow", "escapes=backslash&quotes=none", "numbers=v"]:
            yield post(file, options)
    for encoding in ["utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "windows-1252"]:
        yield post(f"id,v\n{encoding},é€“Ÿß🚣\n".encode(encoding, "replace"))
    for options in cases("id=no  text=no  text=v&numbers=v  header=0  header=9  last=1  last=2  timezone=No  dates=x"):
        yield post(column("1", "2"), options)
    for count in (999, 1000):
        yield post(f"id,{numbered('f#', count)}\na,{numbered('#', count)}\n")


def json_files() -> Steps:
    run = "coracle import - --collection c --yes --output json"
    values = "".join(f'{{"_id":"d{number}","v":{each}}}\n' for number, each in enumerate(EXTENDED))
    for lines, options in [
        (values, "--id=_id --extended-json"), (values, "--id=_id"),
        ("".join(f'{{"_id":{each}}}\n' for each in EXTENDED), "--id=_id --extended-json"),
        *(("".join(f'{{"{name}":{each}}}\n' for each in ["7", *MIXED]), f"--id={name}") for name in ("id", "key")),
        ('\ufeff[\n {"id": 1,\n  "v": 1.50}\n]', ""), ('{\n"id": 1\n}\n{\n"id": 2\n}', ""), ('[{"id":1},5]', ""),
        ('[{"id":1},', ""), ("", ""), ("", "--allow-empty"), ('{"v":1}', ""), ('{"a":[{"id":1}]}', "--documents=b"),
        ('{"type":"FeatureCollection","features":[{"id":1}]}', "--documents=features"),
        ('{"a":{"id":"b"},"7":{},"c":5}', "--documents=."), ('{"a":{},"7":{}}', "--documents=."),
        ('[{"type":"header","version":"5","comment":"Export to JSON plugin for PHPMyAdmin"},'
         '{"type":"table","name":"t","database":"d","data":[{"id":"1"}]}]', "--documents=t"),
    ]:
        yield send("DELETE", "c")
        yield shell(f"rm -f c.refused.*; {run} {options}", lines)
    for options in ["", "--existing=merge", "--existing=replace"]:
        yield store(['{"a":1,"b":2}', "1", "2"])
        yield shell(f"{run} {options}", '{"id":"d0","v":{"a":null,"c":3}}\n{"id":"d1","v":null}\n{"id":"d2","v":2}\n')


def exports() -> Steps:
    texts = [*NUMBERS, *EMPTY, *(first + "a" for first in "=+-@＝＋－＠'[{\"#\t\r\n\u00a0\u2003\u3000\ufeff"), "a=", "00"]
    yield store([*MIXED, *DIGITS, *(f"-{each}" for each in DIGITS), "1234567890123456.50", *map(to_json, texts)])
    yield send("PUT", "c/007", {"=a": 1, 'b,"c': 2, "d.e": 3, "": 4})
    for query in ["", "fields=v.*.a,v.a,v.0,no,/d.e", "sort=-v&limit=9&offset=1", "v:eq=none", "group=v", "limit=0"]:
        for kind in ["text/csv", "application/x-ndjson"]:
            yield send("GET", f"c?{query}", headers={"Accept": kind})
    yield shell("coracle export c; coracle list c --limit 500 --output text")
    yield shell("coracle export c --fields id,v --file copy.csv && coracle import copy.csv --exported --yes")
