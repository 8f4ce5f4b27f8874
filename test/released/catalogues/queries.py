"""Queries on values of all types, as in docs/reference/queries.md, docs/search.md and docs/reference/limits.md."""

from itertools import product

from catalogues.notation import MIXED, Steps, cases, numbered, reset, send, store
from programs import to_json

OPERATORS = """
    eq ne in notIn lt lte gt gte contains notContains containsAny prefix startsWith endsWith eqCaseless inCaseless
    exists isNull any
""".split()
PARAMETERS = cases("""
    sort=v  sort=-v  sort=v&collation=caseless  sort=-v&collation=caseless  sort=v.a,-id  sort=v.0  sort=v.*  sort=id
    sort=-id  sort=  sort=v,v  collation=x  limit=0  limit=-1  limit=1000  limit=1001  limit=all  limit=1&limit=2
    offset=45  offset=999  offset=-1  sort=v&offset=99999&limit=1  sort=v&offset=100000&limit=1  after=d3  count=x
    fields=v.a  fields=v.0  fields=v.*.a  fields=v,v.a  fields=/a.b  fields=no  fields=  with=x  with=score  v=5
    /a.b:eq=1  a.b:eq=1  /a~1b:eq=2  id:eq=5  id:gt=5  id:prefix=1  id:in=5,10,d1  v:gt=0&v:lt=10  v:eq:or=5&v:eq:or=a
    group=v  group=v:1  group=v:0  group=v.*.a  group=v,v.a  group=v&sort=-count&offset=1&limit=3  group=v&sort=-v
    sum=v&avg=v&min=v&max=v  group=id&sum=v&avg=v&min=v&max=v  sum=no&avg=no&min=no  v:eq=none&sum=v  v:eq=none&group=v
    group=id&sum=v&sort=-sum.v  group=id&min=v&sort=min.v  group=v.*.a&sum=v.*.b  sum=v.*.a  v:in=-1,0.3,5.5&avg=v
    group=v&buckets=0,5,10  group=v&buckets=A,a,b  group=v&buckets=5  group=v&buckets=5,5  group=v&buckets=5,0
    buckets=0,5  group=v&fields=v  expand=v:c  expand=v.*.a:c  expand=v:none  expand=v  _embed=v  _expand=v  _page=0
    _page=2  _start=2&_limit=2  _start=3&_end=3  _sort=v,id&_order=desc,asc  _limit=99&v=5&v=a  _limit=99&v_ne=5
    _limit=99&v_like=A  _limit=99&v_gte=5&v_lte=10  _limit=9&group=a  wait_ms=60000  wait_ms=60001  consistency=x
    filter={"v":null}  filter={"id":"5"}  filter={"id":5}  filter={"$not":{"v":{"gt":5}}}  filter={"$or":[]}  filter=[]
    filter={"$and":[]}  filter={"$not":1}  filter={"$not":{"eq":1}}  filter={"$not":{}}  filter={"v":{"$gt":1}}
    filter={"v":{"any":{"a":5,"b":2}}}  filter={"v.*.a":5,"v.*.b":2}  filter={"v":{"any":{"prefix":"a"}}}  filter={
    filter={"v":{"eq":{"a":null,"b":2.0}}}  filter={"v":{}}  filter={"v":[5]}  match=a
""")
TEXTS = ["cafe\u0301", "soft\u00adware"] + cases("""
    Café  CAFE  Straße  strasse  Œuvre  Łódź  İzmir  ΟΔΌΣ  οδος  Ёлка  елка  it’s  it's  a–b  a-b  ｶﾀｶﾅ  カタカナ  ＡＢ
    كتاب  کتاب  ۱۲۳  ١٢٣  東京都  京都  京  ภาษาไทย  software  Wi-Fi  wifi  AB-1234  AB1234  v2.4.1  2.4.1  KT-10-20
    KT-20-10  "KT-10-20"  the  boat  boats  small boat  boat, small  "small boats"  "small  rowing ro  C++  a_b  150  !
""")


def operators() -> Steps:
    yield store(MIXED)
    for operator in OPERATORS:
        for value in ["", "5", '"5"', "1e1", "a", "É", "true", "false", "null", '"a,b",5', "9007199254740993"]:
            yield send("GET", f"c?v:{operator}={value}")
        for path, value in product(["v.*", "v.*.a", "v.0"], ["true" if operator in ("exists", "isNull") else "5"]):
            yield send("GET", f"c?{path}:{operator}={value}")
        for value in cases('0  5  "5"  "a"  ""  null  false  []  ["a","b"]  [5,null,true]  {"a":5}'):
            yield send("GET", f'c?filter={{"v":{{"{operator}":{value}}}}}')
    for index in ["v", "v?collation=caseless"]:
        yield send("PUT", f"c/indexes/{index}")
        for operator, value in product(OPERATORS, ["5", "a", "true"]):
            yield send("GET", f"c?v:{operator}={value}&sort=-v")


def parameters() -> Steps:
    yield store(MIXED)
    yield from (send("POST", "c", {"id": id, "a.b": 1, "a/b": 2, "$not": 1}) for id in (5, 10, -1))
    yield from (send("GET", f"c?{each}") for each in PARAMETERS)
    for beyond in (0, 1):
        for start, form, limit, separator in [
            ("sort=", "f#", 4, ","), ("group=", "f#", 4, ","), ("sum=", "f#", 16, ","), ("q=", "w#", 16, " "),
            ("q=a&search=", "f#", 16, ","), ("expand=", "f#:c", 8, ","), ("", "f#:ne=1", 64, "&"),
        ]:
            yield send("GET", f"c?limit=1&{start}{numbered(form, limit + beyond, separator)}")
        for read in [
            {"filter": {"v": {"in": list(range(10_000 + beyond))}}}, {"filter": {"v": "x" * (8192 + beyond)}},
            {"filter": {"$or": [{"v": 5}] * (255 + beyond)}}, {"limit": 50_000 + beyond},
            {"group": "v", "buckets": list(range(4000 + beyond))},
        ]:
            yield send("POST", "/v1/reads", {"reads": [{"path": "c", **read}]})
        yield send("POST", "/v1/reads", {"reads": [{"path": "c/none"}] * (1000 + beyond)})
        yield send("GET", "c?filter=" + '{"$not":' * (15 + beyond) + '{"v":5}' + "}" * (15 + beyond))
    yield send("PUT", "c/indexes/v")
    yield from (send("GET", f"c?{each}") for each in PARAMETERS if each.startswith(("group=v", "sum=", "sort=-v")))
    yield send("DELETE", "c")
    for values in [
        ["1e44", "1e-45"], ["1e45", "1"], ["5e-46", "0"], ["1.10", "2.20"], ["-2", "[0,0]"],
        *([to_json("x" * length + last) for last in "ba"] for length in (126, 255, 256, 1023, 1024)),
    ]:
        yield store(values)
        yield from (send("GET", f"c?{each}") for each in ("sum=v&avg=v&max=v", "sort=v", "sort=v&collation=caseless"))


def guards() -> Steps:
    for query in cases("""
        v:ne=  v:ne=%20  v:eq=  v:gt=  v:notIn=  v:containsAny=spam,  id:prefix=""  v:endsWith=  q=spam%20  q=
        filter={"id":{"ne":["a","b"]}}  v:ne:or=a&v:ne:or=b  v:gt:or=1&v:lt:or=9  filter={}  filter={"$or":[{"b":2},{}]}
        filter={"id":{"notIn":[]}}  filter={"id":{"notIn":[]},"v":1}  v:lt=5  v:lt=3/1/2020  v:lt=3/1/2025  v:lt=2025
        v:gt=1800000000  v:lt=March 2020  v:lt=yesterday  v:contains=""  v.user:ne=ada  v.user:ne=ada&v:exists=true
        match=a  v:eq=1&offset=1  v:eq=1&group=v  id:exists=true&sort=-v
    """):
        for method, limit, patch in [("DELETE", "all", None), ("PATCH", 1, {"w": 1})]:
            yield reset(store(["1", '"2024-02-01T00:00:00.000Z"', '"20"', '"19.90"', '[{"user":"ada"}]', '""']))
            yield send(method, f"c?{query}&limit={limit}", patch)
    for limit in (0, 1000, 1001):
        yield send("PATCH", f"c?v:eq=1&limit={limit}", {"w": limit})
    yield send("PATCH", "c?id:exists=true&limit=all", [{"op": "increment", "path": "/v", "value": 1}])
    yield send("POST", "/v1/reads", {"reads": [{"path": "c", "where": ["v:ne="], "guard": "delete"}]})


def searches() -> Steps:
    yield store([*map(to_json, TEXTS), "150", '["small","boat"]', '{"boat":"cafe"}'])
    for weight in (0, 1.5, 101, 100):
        yield send("PUT", "c/search/current", {"fields": {"v": weight}, "language": "english"})
    forms = ["q=", "v:contains=", "wait_ms=30000&with=score&match=", "words=typing&match=", "words=any&match="]
    for form, text in product(forms, ["", *TEXTS, numbered("w#", 64, " "), numbered("w#", 65, " ")]):
        yield send("GET", f"c?{form}{text}")
    for count, language in [(0, "german"), (1, "none such"), (16, "russian"), (17, "russian")]:
        yield send("PUT", "e/search/current", {"fields": {f"f{n}": 1 for n in range(count)}, "language": language})
