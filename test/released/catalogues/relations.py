"""Serial ids, references, joins and old names at their edges, as in docs/reference/references.md,
docs/reference/queries.md and docs/reference/schemas.md."""

from itertools import product

from catalogues.notation import MIXED, Steps, cases, declare, send, store
from generators.harbour import SERIAL
from generators.shop import NDJSON

PARTS = cases("""
    {"one":"p","by":"v"}  {"one":"p","by":"v.*"}  {"one":"p","by":"v.*","limit":1}  {"one":"p","by":"v","sort":"id"}
    {"one":"p","by":"v.a","fields":"id"}  {"many":"c","by":"v","limit":0}  {"count":"c","by":"v.*"}  {"one":"p"}  {}
    {"first":"c","by":"v","sort":"-id"}  {"one":"p","many":"c","by":"v"}  {"one":"none","by":"v"}  {"one":5,"by":"v"}
    {"many":"c","by":"v","filter":{"v":{"gt":5}}}  {"count":"c","by":"v","fields":"v"}  {"many":"c","by":"v","no":1}
""")
PARENTS = send("POST", "p?existing=replace", '{"id":5}\n{"id":"10"}\n{"id":"a"}\n', NDJSON)


def serial_ids() -> Steps:
    for rule in [SERIAL | {"type": "string"}, SERIAL | {"x-serial": 1}, SERIAL | {"default": 1}]:
        yield from declare({"properties": {"id": rule}}, "table=true")
    yield from declare({"properties": {"v": SERIAL}}, "table=true")
    for level in ["", "strict=true", "table=true&extended=false", "table=true"]:
        yield from declare({"properties": {"id": SERIAL}}, level)
        yield from (send("POST", "c", {}), send("POST", "c/ids/next"))
    for id in [None, 0, -1, "7", 7.0, 9, 2**53]:
        yield from (send("POST", "c", {"id": id}), send("POST", "c", {}))
    yield from (send("GET", f"c?{each}") for each in cases("limit=3  after=9  id:gt=9  sort=-id  id:prefix=1"))
    for query in cases(f"count=0  count=-1  count=x  after=5  after=-1  count=0&after={2**53 - 2}  count=2  count=1"):
        yield send("POST", f"c/ids/next?{query}")
    yield send("POST", "c", {})


def references() -> Steps:
    yield PARENTS
    for target in cases("""
        v  v?to=  v?to=p&on_delete=x  v.*?to=p  v,w?to=p  id?to=p  w?to=none  w.a?to=c  v?to=p&dry_run=true  v?to=p
    """):
        yield send("PUT", f"c/references/{target}")
    yield from (send("DELETE", f"c/references/{field}") for field in ["id", "w", "w.a", "no"])
    yield from (store(MIXED), send("PUT", "c/references/v?to=none"), send("DELETE", "c/indexes/v"))
    yield from (send("DELETE", "p"), send("PUT", "p/5?expires_in=200000", {}))
    # A join may name another collection than the reference does.
    yield from (send("PUT", "e/5", {}), send("GET", 'c?join={"j":{"one":"e","by":"v"}}'))
    for action, target in product(["refuse", "cascade", "null"], cases("""
        p/5  p/10  p?id:exists=true&limit=all  p?id:exists=true&limit=all&dry_run=true  p?id:eq=a&limit=1&atomic=false
    """)):
        yield from (PARENTS, store(["5", "10", '"a"']), send("PUT", f"c/references/v?to=p&on_delete={action}"))
        yield send("DELETE", target)


def joins() -> Steps:
    yield from (PARENTS, store(MIXED), send("PUT", "c/5", {"v": 5}))
    for part in PARTS:
        yield from (send("GET", f'c?join={{"j":{part}}}'), send("GET", f'c?filter={{"$has":{part}}}'))
    yield from (send("GET", f'c?join={{"{name}":{PARTS[0]}}}') for name in ["id", "v", "", "a.b"])
    yield from (send("GET", f'c?join={{"j":{PARTS[0]}}}&{each}') for each in cases("sort=j  fields=j.id  group=v"))
    yield send("DELETE", f'c?filter={{"$has":{PARTS[0]}}}&limit=all')
    for depth in (8, 9):
        yield send("GET", "c?filter=" + '{"$has":{"one":"c","by":"v","filter":' * depth + "{}" + "}}" * depth)


def old_names() -> Steps:
    documents = '{"id":"a","v":1}\n{"id":"b","w":2}\n{"id":"c","v":null}\n'
    for schema, extra in product(cases("""
        {"properties":{"w":{"x-renamed-from":"v"}}}  {"properties":{"w":{"x-renamed-from":["u","v"],"default":0}}}
        {"properties":{"w":{"x-renamed-from":"id"}}}  {"properties":{"v":true,"w":{"x-renamed-from":"v"}}}
        {"properties":{"w":true},"x-removed":["v"]}  {"properties":{"w":true},"x-removed":["w"]}  {"x-removed":"v"}
    """), ["", '{"id":"d","v":1,"w":2}\n']):
        yield from declare({})
        yield send("POST", "c", documents + extra, NDJSON)
        yield from (send("PUT", f"c/schema/current?table=true&{each}", schema) for each in ("", "existing=fill"))
        yield from (send("PATCH", "c/a", {"v": 3}), send("GET", "c?v:eq=1"))
