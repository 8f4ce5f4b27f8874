"""How the clients convert values, check arguments and name errors, as in docs/reference/clients.md."""

import re
from collections.abc import Callable

from catalogues.exit_statuses import BODIES, DECLARATIONS, PATCHES, RESET
from catalogues.notation import MIXED, Steps, cases, send, store
from generators.languages import camel_case
from programs import Step

NUMBERS = cases("""
    9007199254740991  -9007199254740993  12345678901234567890.10  0.30000000000000004  0.1234567890123456789  1e21
    1e400  1e-400  12.50  100000000000000000000000  {"__proto__":{"a":1}}  "2024-03-01T11:00:00.000Z"
""")
VALUES = cases(r"""
    None  True  0  -0.0  5  5.0  1e21  1e-7  ""  "5"  "true"  "a,b"  " a"  "\"a\""  "a&b+%"  "."  "\ud800"  []  [5]  {}
    {"a":None}  {"ne":0}
""")
PYTHON_VALUES = cases("""
    10**30  float("inf")  Decimal("1E+3")  Decimal("5.00")  Decimal("NaN")  b"a"  {5}  (5,)  {1:2}  UUID(int=10)
    date(999,1,2)  time(9,5)  timedelta(seconds=90)  datetime(2024,3,1)  enum.IntEnum("E",{"A":5}).A  object()
    datetime.fromisoformat("1969-12-31T23:59:59.999999-03:30")  datetime.fromisoformat("2024-03-01T12:00+01:00")
""")
JAVASCRIPT_VALUES = cases("""
    undefined  [undefined]  {a:undefined}  5n  -(10n**30n)  2**53  Infinity  NaN  new Date(-1)  new Date(NaN)  new Map()
    new Date(1709290800000)  new Set([5])  new Uint8Array(1)  /a/  ()=>1  Symbol()  {toJSON:()=>5}  Object.create(null)
    new ExactNumber("5.00")  new ExactNumber("x")
""")
USES = cases("""
    e.put("a", {"v": VALUE})  e.patch("a", {"v": VALUE, "n": increment()})
    e.put(VALUE, {})  c.page({"v": VALUE})  c.count({"v": {"notIn": [VALUE]}})
""")
# Both languages get these calls. A semicolon comes before the options.
CALLS = cases("""
    c.get("no")  c.read("no")  c.delete("no")  c.patch("no", {})  c.time_left("no")  c.time_left("a")  c.get_many([])
    c.first({"n": 0})  c.claim({"n": 0}, {"n": 1})  c.delete_all({"n": 0})  c.groups({"n": 0}; sum="n")  c.add_all([])
    c.put("a", {}; if_missing=True)  c.put("a", {}; if_revision=1)  c.put("a", {}; if_revision=0)  c.count({"no": 1})
    c.put("a", {}; if_revision=None)  c.delete("a"; if_revision=1)  c.delete("no"; if_revision=1)  c.page({}; limit=0)
    c.put("a", {}; expires_in=0)  c.put("a", {}; expires_in=200000.5)  c.put("a", {}; expires_in=None)
    c.put("a", {}; merge=True)  c.put("a", {}; dry_run=True)  c.put("a", {}; no=1)  c.page({}; limit=1001)
    c.page({}; limit=-1)  c.page({}; fields=[])  c.page({}; sort=[])  c.page({}; sort="n,-u")  c.page({}; q="")
    c.page({}; match="a")  c.paginate({}; cursor="x")  c.paginate({}; limit=2)  c.count({"n": {"in": []}})
    c.count({"$or": []})  c.count({"n": {"$gt": 1}})  c.delete_all({"n": 5}; limit=0)  c.delete_all({"n": 5}; q="")
    c.index("n"; unique=True)  c.schema({"required": ["w"]})  c.schema({"type": "no"})  e.add({"id": None})
    e.add({"id": 0})  e.add({"id": ""})  c.add_all([{"id": "a"}, {"id": "x", "n": "x"}, {"id": "y"}])  e.drop()
    db.collection("a/b").get("a")  db.request("GET", "/v1/no")  db.queue("mail").retry("no")
    db.queue("mail").push(None; id="j")  db.queue("mail").push(1; id="j")  c.add({"id": "a"})  c.add({"u": 1})
    c.get("a"; join={})  c.get("a"; join=["n"])  c.get("a"; join={"j": {"one": e}})  c.put("a", {}; timestamps="x")
    c.get("a"; join={"j": {"one": e, "by": "n"}})  c.delete_all({"$has": {"one": e, "by": "n"}})  c.get_references()
    c.reference("n", e)  c.reference("v", e; on_delete="x")  c.remove_reference("v")  c.delete_all({"n": 5}; atomic=0)
""")
CHANGES = cases("""
    {"a": {"0": {"n": 3}}}  {"a": {"5": {"n": 3}}}  {"a": {"0": None}}  {"a": {"2": set_to(1)}}  {"a": {"3": set_to(1)}}
    {"a": {"1": increment(2)}}  {"a": include({"n": 1})}  {"a": exclude(7)}  {"o": {"p": exclude(1)}}  {"a.b": 1}
    {"o": {"p": include(None)}}  {"z": increment()}  {"n": {"p": increment()}}  {"n": increment("1")}
    {"n": increment(0.2), "no": None, "o": {}}  {"~/": set_to({"p": None})}  {"o": {"0": increment(0)}}
    {"a": [set_to(1)]}
""")


def calls(step: Callable[[str], Step], native_values: list[str]) -> Steps:
    yield store(MIXED + NUMBERS)
    yield from (step("c.page()"), step('c.groups({"v": {"in": [0.3, 5.5]}}; sum="v", avg="v")'))
    yield from (step(f'c.count({{"v": {{"{each}": 5}}}})') for each in ("ne", "gte", "lt", "contains", "prefix"))
    yield step('c.groups({}; by="id", offset=2, limit=3)')
    yield step('e.index("mail"; unique="caseless")')
    for value in VALUES + native_values:
        yield from (step(use.replace("VALUE", value)) for use in USES)
    yield from (send("DELETE", "c"), send("DELETE", "e"))
    for number in NUMBERS:
        yield from (send("PUT", "e/a", f'{{"v":{number}}}'), step('e.update("a", lambda old: {"w": old["v"]})'))
    for change in CHANGES:
        for call in [f'e.patch("a", {change})', f'db.transaction(lambda tx: tx.patch(e, "a", {change}))']:
            yield from (send("PUT", "e/a", {"a": [{"n": 1}, 7], "n": 0.1, "z": None}), step(call))

    yield from DECLARATIONS
    bodies = [each.replace("true", "True").replace("null", "None") for each in BODIES + PATCHES if each != "{"]
    writes = cases('c.patch("a", #)  c.patch_all({"n": 5}, #)  db.transaction(lambda tx: tx.patch(c, "a", #))')
    for call in CALLS + [write.replace("#", body) for write in writes for body in bodies]:
        yield from (RESET, step(call))


def python() -> Steps:
    def step(call: str) -> Step:
        start = "with Coracle(node, attempt_seconds=60) as db:\n    c, e = db['c'], db['e']"
        return Step("python", f"{start}\n    result = {call.replace(';', ',')}", is_mistake=True)

    yield from calls(step, PYTHON_VALUES)
    yield step('Coracle("@down", retry_seconds=0.1)["c"].get("a")')


def javascript() -> Steps:
    def step(call: str) -> Step:
        call = re.sub(r"; (.*)\)", lambda options: ", {" + options[1].replace("=", ": ") + "})", camel_case(call))
        call = re.sub(r"lambda (\w+): (.*)\)", r"(\1) => (\2))", call).replace("None", "null").replace("True", "true")
        start = "db = new Coracle(node, { attemptSeconds: 60 }); const c = db.collection('c'), e = db.collection('e')"
        return Step("javascript", f"{start};\nresult = await {call}", is_mistake=True)

    yield from calls(step, JAVASCRIPT_VALUES)
    yield step('new Coracle("@down", { retrySeconds: 0.1 }).collection("c").get("a")')
