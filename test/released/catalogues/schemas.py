"""Keywords, tables and unique indexes, as in docs/reference/schemas.md."""

from itertools import product

from catalogues.notation import LEVELS, MIXED, TIMES, Steps, cases, declare, send, store
from programs import to_json

RULES = cases(r"""
    true  false  {"type":"integer"}  {"type":["number","null"]}  {"type":"object"}  {"type":"boolean","nullable":true}
    {"const":5}  {"enum":[10,"a",null,[5],{"a":5.0}]}  {"minimum":5}  {"maximum":9007199254740992}  {"multipleOf":0.1}
    {"exclusiveMinimum":0,"exclusiveMaximum":10}  {"minimum":5,"exclusiveMinimum":true}  {"multipleOf":2}
    {"minLength":2}  {"maxLength":1}  {"pattern":"a"}  {"pattern":"^.$"}  {"pattern":"^\\p{Lu}"}  {"pattern":"^\\w+$"}
    {"pattern":"a(?!b)"}  {"pattern":"(?<=B)a|\\s"}  {"pattern":"^\\d{1,2}$"}  {"pattern":"[^a-z]\\b"}
    {"pattern":"(a)\\1"}  {"pattern":"(?i)a"}  {"pattern":"\\p{Script=Greek}"}  {"format":"email"}  {"format":"date"}
    {"minItems":1,"maxItems":2}  {"uniqueItems":true}  {"items":{"type":"number"}}  {"contains":{"const":5}}
    {"prefixItems":[{"const":5}],"items":false}  {"items":[{"const":"a"}],"additionalItems":false}
    {"contains":{"const":"a"},"minContains":0,"maxContains":1}  {"prefixItems":[true],"unevaluatedItems":false}
    {"required":["a"]}  {"minProperties":1,"maxProperties":1}  {"properties":{"a":true}}  {"dependencies":{"a":["b"]}}
    {"additionalProperties":{"type":"number"}}  {"patternProperties":{"^a":{"type":"null"}}}
    {"propertyNames":{"enum":["a"]}}  {"dependentRequired":{"a":["b"]}}  {"dependentSchemas":{"b":false}}
    {"allOf":[{"properties":{"a":true}}],"unevaluatedProperties":false}  {"oneOf":[{"type":"integer"},{"minimum":5}]}
    {"anyOf":[{"type":"string","default":"x"},{"type":"array"}]}  {"not":{"type":"string"}}  {"$ref":"#"}
    {"if":{"type":"number"},"then":{"minimum":5},"else":{"maxLength":1}}  {"$ref":"#/no"}  {"$dynamicRef":"#a"}
    {"multipleOf":0}  {"minLength":-1}  {"enum":[]}  {"required":true}  {"colour":1,"x-a":1,"title":"t"}
    {"type":"string","default":5}  {"type":"string","default":null}  {"properties":{"a":{"default":1.50}},"default":{}}
    {"items":{"properties":{"a":true,"b":{"default":0}}}}  {"type":"number","x-timestamp":"created"}
    {"minimun":1}
""")
TIME = {"type": ["string", "null"], "format": "date-time"}
TABLE = {"required": ["z"], "properties": {
    "v": TIME, "n": {"type": "integer", "default": 10}, "z": {"type": ["string", "null"]}, "e": {"enum": ["a", "b"]},
    "b": {"type": "boolean"}, "a": {"type": "array", "items": TIME}, "any": True,
    "map": {"type": "object", "additionalProperties": {"type": ["number", "null"]}},
}}


def keywords() -> Steps:
    for level, rule in product(["", "table=true&nullable=true"], RULES):
        yield from declare(f'{{"properties":{{"v":{rule}}}}}', level)
        yield store(MIXED)
    for schema in [
        {"additionalProperties": False}, {"properties": {"id": {"maxLength": 2}}}, [], {"title": "x" * 65536},
        *({"$schema": f"http://json-schema.org/draft-0{draft}/schema#", "properties": {"v": rule}}
          for draft, rule in product("347", [{"const": 5}, {"maximum": 5, "exclusiveMaximum": True}])),
    ]:
        yield from declare(schema)
        yield store(["4", "5"])
    yield from declare({})
    yield store(MIXED)
    for query in ["", "dry_run=true", "table=true&strict=false", "existing=fill", "table=true&existing=keep"]:
        yield send("PUT", f"c/schema/current?{query}", {"properties": {"v": {"enum": [5]}}})


def tables() -> Steps:
    for level in LEVELS[1:]:
        for form in ["date", "date-time"]:
            yield from declare({"properties": {"v": TIME | {"format": form}}}, level)
            yield store(map(to_json, TIMES))
            yield from (send("GET", f"c?v:{operator}={time}") for operator, time in product(["gte", "lte"], TIMES))
        yield from declare(TABLE, level)
        for patch in cases("""
            {"n":null}  {"z":null}  {"v":null}  {"no":null}  {"map":{"k":null}}  {"a":["2024-03-01T12:00:00+01:00"]}
            [{"op":"remove","path":"/n"}]  [{"op":"remove","path":"/z"}]  [{"op":"increment","path":"/n","value":1}]
        """):
            yield from (send("DELETE", "c"), send("PATCH", "c/a?create=true", patch))
            yield from (send("PUT", "c/a", {"n": 1, "z": "x", "map": {"k": 1}}), send("PATCH", "c/a", patch))
        yield from (send("GET", f"c?{each}") for each in cases("""
            no:exists=false  sort=no  fields=no  group=no  sum=z  expand=no:c  q=a&search=no  n:eq=x  n:eq=1.5
            n:prefix=1  b:eq=yes  b:gt=0  e:eq=c  e:notIn=a,c  e:gt=c  a:eq=x  any.x.y:eq=1  map.k:eq=1  map.k:eq=x
            id:eq=1  v:prefix=2024-03  v:prefix=March  group=v&buckets=2024,2025  filter={"z":5}  filter={"n":"2"}
            n:eq=null
        """))
        yield from (send("PUT", "c/indexes/no"), send("PUT", "c/search/current", {"fields": {"n": 1}}))
    for event in ["created", "updated"]:
        yield from declare({"properties": {"v": TIME | {"x-timestamp": event}}}, "table=true")
        yield store(['"2020-01-01T00:00:00Z"', "null", '"2999-01-01T00:00:00Z"'])
        for method, value, number in product(["PATCH", "PUT"], ["2021-01-01T00:00:00Z", None], range(4)):
            yield send(method, f"c/d{number}", {"v": value})
    for count in (8, 9):
        fields = {f"t{number}": TIME | {"x-timestamp": "created"} for number in range(count)}
        yield from declare({"properties": fields}, "table=true")


def unique_indexes() -> Steps:
    longest = [to_json(list(range(count * 1000, count * 1001))) for count in (128, 129)]
    for fields, kind in [("v", "true"), ("v", "caseless"), ("v.*.a", "true"), ("v.a,v.b", "true")]:
        yield send("PUT", f"c/indexes/{fields}?unique={kind}")
        for number, value in enumerate([*MIXED, "null", '""', '{"a":null,"b":2}', '[{"a":1}]', "[7,7]", *longest]):
            yield send("PUT", f"c/{number}", f'{{"v":{value}}}')
        yield from (send("DELETE", f"c/indexes/{fields}"), send("DELETE", "c"))
    yield from (store(["1", "1"]), send("PUT", "c/indexes/v?unique=true"))
    yield from (store(["1", "2"]), send("PUT", "c/indexes/v?unique=true"))
    swap = [{"method": "put", "path": f"c/d{number}", "body": {"v": 2 - number}} for number in (0, 1)]
    yield send("POST", "/v1/transactions", {"operations": swap})
    for order in ["v", "-v"]:
        yield send("PATCH", f"c?v:gt=0&limit=all&sort={order}", [{"op": "increment", "path": "/v", "value": 1}])
    for index in ["a,b,c,d", "a,b,c,d,e", "a,a", "a,", "id", "*?unique=true", "a?unique=x", *"fghijklmnopqrstu"]:
        yield send("PUT", f"e/indexes/{index}")
