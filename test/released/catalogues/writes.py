"""Writes at their edges, and the refusals of docs/reference/errors.md that a single node can give."""

from dataclasses import replace
from itertools import product

from catalogues.notation import MIXED, Steps, cases, numbered, reset, send
from generators.shop import NDJSON

DOCUMENT = '{"n":5,"s":"x","z":null,"a":[1,1.0,"1",{"p":1,"q":2},null],"o":{"p":1.50},"a/b~":1,"":0}'
PATHS = ["", "n", *"/ /id /n /s /z /no /no/p /n/p /o /o/p /a /a/0 /a/4 /a/5 /a/6 /a/- /a/01 /a/-1 /a~1b~0 /~2".split()]


def documents() -> Steps:
    for id in [*MIXED, '"."', '".."', '"a/b"', '"indexes"', r'"\u0000"', f'"{"é" * 256}"', f'"{"x" * 513}"']:
        yield send("POST", "c", f'{{"id":{id}}}')
    yield send("DELETE", "c")
    for path in [*cases("c/a%2Fb  c/a+b  c/%ff  c/%  c/007  c/7  c/a/  _c/a  .c/a  é/a  a b/a"), "c" * 128 + "/a"]:
        yield send("PUT", path, {})
    yield send("PUT", "c" * 129 + "/a", {})
    for body in ["", "\ufeff{}", *('{"v":' + "[" * depth + "]" * depth + "}" for depth in (63, 64)), *cases(r"""
        { }  null  5  {}{}  {"v":1,}  {"v":01}  {"v":1.}  {"v":NaN}  {"v":1E+400}  {"v":-0}  {"v":"\ud800"}  {"v":"\x"}
        {"v":"\u0000"}  {"v":{"a":1,"\u0061":2}}  {"id":7}  {"id":"7"}  {"id":7.0}  {"id":8}  {"id":null}  {"$a.b":1}
    """)]:
        yield send("PUT", "c/7", body)
    for header in ["Idempotency-Key: " + "k" * 256, *cases("""
        Content-Type: text/plain  Content-Type: application/x-www-form-urlencoded  Content-Type: APPLICATION/JSON
        Content-Type: application/a+json  Content-Type: application/json; charset=latin1  Content-Encoding: gzip
        Content-Encoding: identity  Accept: text/xml  Accept: application/*  Accept: text/csv;q=0.1, application/json
        Prefer: return=representation  Prefer: x, return=minimal  Idempotency-Key: "a b"  Origin: null
    """)]:
        headers = dict([header.split(": ")])
        yield from (send("PUT", "c/7", {}, headers), send("GET", "c", None, headers))
    for method, path in product(["GET", "DELETE", "POST", "PUT", "PATCH"], cases("""
        c/no  c/7?no=1  c/7?access_token=x  e/indexes/no  e/schema/current  e/search/current  /v1/tokens/no  /v1/reads
        /v1/transactions  /v1/indexes  /v1/no  /v1/changes?since=x  /v1/changes?collection=c&wait_ms=60001
    """)):
        yield send(method, path, {} if method[0] == "P" else None)
    for backup in ["{}\n", '{"coracle_backup":1,"revision":5,"documents":1}\n', '{"coracle_backup":99}\n']:
        yield from (send("POST", f"/v1/collections?existing={each}", backup, NDJSON) for each in ("fail", "replace"))
    yield send("PUT", "c/large", {"v": " " * 600_000}, {"Prefer": "return=minimal"})
    yield send("PATCH", "c/large", [{"op": "copy", "from": "/v", "path": "/w"}])


def patches() -> Steps:
    names = ["add", "replace", "remove", "test", "increment", "include", "exclude"]
    operations = [f'"{name}","path":"{path}","value":1' for name, path in product(names, PATHS)]
    for name, path in product(["move", "copy"], PATHS):
        operations += [f'"{name}","from":"/o","path":"{path}"', f'"{name}","from":"{path}","path":"/a/1"']
    for name, value in product(["include", "exclude"], cases('null  "1"  1e0  2  [1]  {"q":2,"p":1.0}')):
        operations.append(f'"{name}","path":"/a","value":{value}')
    operations += [f'"increment","path":"{path}","value":{rest}' for path, rest in product(["/n", "/no/p"], cases("""
        0  -5  -5.00  0.10  1e2  1e-30  1e400  9223372036854775807  "1"  null  1,"max":6  1,"max":5.99  -1,"min":4
        -1,"min":4.01  1,"min":7  -1,"max":3  0,"min":6,"max":4  1,"max":"6"  1,"from":2  1,"parents":true  1,"mx":1
        1,"from":2,"parents":true  1,"from":2,"parents":true,"max":2
    """))]
    operations += cases("""
        "test","path":"/z","value":null  "test","path":"/no","value":null  "test","path":"/o","value":{"p":1.5}
        "test","path":"/n","value":"5"  "add","path":"/n"  "no","path":"/n"  "replace","path":"","value":{"id":"a"}
        "increment","path":"/z","value":1,"from":0  "increment","path":"/o/p","value":0.5
        "include","path":"/no/p","value":1,"parents":true  "remove","path":"/n"},{"op":"remove","path":"/n"
    """)
    merges = cases("""
        {}  []  null  5  [5]  {"no":null}  {"z":null}  {"o":{}}  {"o":{"p":null}}  {"n":{"p":null,"q":1}}  {"a":[null]}
        {"a":{"0":2}}  {"id":null}  {"id":"a"}  {"o":{"p.q":1}}  {"o.p":null}  {"$inc":{"n":1}}  {"$ref":1}  {"n":5.0}
    """)
    longest = ["[" + numbered('{"op":"add","path":"/n","value":#}', count) + "]" for count in (4096, 4097)]
    for patch in [*(f'[{{"op":{each}}}]' for each in operations), *merges, *longest]:
        yield from (reset(send("PUT", "c/a", DOCUMENT)), send("PATCH", "c/a", patch))
    for number, patch in enumerate(merges):
        yield send("PATCH", f"c/{number}?create=true", patch, {"Content-Type": "application/merge-patch+json"})


def conditions() -> Steps:
    methods = [("GET", None), ("PUT", {"n": 2}), ("PATCH", {"n": 3}), ("DELETE", None)]
    tags = ["*", '"#"', "#", 'W/"#"', '"1", "#"', '"0"', '"x"', ""]
    for before in [send("PUT", "c/a", {"n": 1}), send("DELETE", "c/a")]:
        for (method, body), header, tag in product(methods, ["If-Match", "If-None-Match"], tags):
            yield from (reset(before), send(method, "c/a", body, {header: tag.replace("#", "@revision(c/a)")}))
    for method, before, query in product(["PUT", "PATCH"], ["", "expires_in=900000"], ["", *cases("""
        expires_in=0  expires_in=-1  expires_in=200000.5  expires_in=7d  expires_in=315360000  expires_in=315360001
        expires_in=keep  expires_in=200000&renew=false  expires_in=keep&renew=false  renew=false
    """)]):
        yield from (send("PUT", f"c/a?{before}", {}), send(method, f"c/a?{query}", {}))
    for number, (method, target, body) in enumerate([
        ("PATCH", "c/a", {"n": 1}), ("POST", "c", {"id": "a"}), ("DELETE", "c/a", None), ("DELETE", "c", None),
        ("PATCH", "c?id:eq=a&limit=1", {"n": 1}), ("PATCH", "c?id:eq=a&limit=2", {"n": 1}),
    ]):
        keyed = send(method, target, body, {"Idempotency-Key": f"key-{number}"})
        yield from [send("DELETE", "c"), *[keyed, keyed, send("PUT", "c/a", {})] * 2, keyed]


def transactions() -> Steps:
    for method, path, rest in product(["put", "patch", "delete", "check"], ["c/a", "c/no"], [
        {}, {"if_match": "*"}, {"if_none_match": "*"}, {"if_match": "@revision(c/a)"}, {"if_none_match": '"1"'},
        {"if_match": "*", "if_none_match": "*"}, {"create": True}, {"expires_in": 0}, {"no": 1}, {"path": "c"},
    ]):
        operation = {"method": method, "path": path, **({"body": {"n": 1}} if method[0] == "p" else {}), **rest}
        yield reset(send("PUT", path, {}) if path == "c/a" else send("DELETE", path))
        yield send("POST", "/v1/transactions", {"operations": [operation]})
    put, delete = {"method": "put", "body": {}}, {"method": "delete"}
    check = {"method": "check", "path": "c/a", "if_match": "*"}
    for operations in [
        [], [put | {"path": "c/a"}] * 2, [put | {"path": "c/a"}, check], [check] * 1000, [check] * 1001,
        [put | {"path": f"c/{number}"} for number in range(1001)], [check | {"path": "c", "match": "a"}],
        *([{"method": "put", "path": "c/a", "writes": each}] for each in (
            [], [put, delete], [delete, put], [delete, put | {"method": "patch"}], [put] * 1000, [put] * 1001,
        )),
    ]:
        yield send("POST", "/v1/transactions", {"operations": operations})


def permissions() -> Steps:
    for fields in [
        {"name": "n" * 64}, {"name": "n" * 64}, {"name": "n" * 65}, {"name": ""}, {"name": "anyone"}, {"may": "x"},
        {"collections": []}, {"collections": ["a*b"]}, {"may": "manage", "collections": ["c"]}, {"expires_in": 0},
        *({"name": f"t{count}", "collections": numbered("c#", count).split(",")} for count in (64, 65)),
    ]:
        yield send("POST", "/v1/tokens", {"name": "t", "may": "read", **fields})
    uses = [
        *(send("GET", each) for each in cases("""
            c  c2  e  c?expand=v:e  /v1/collections  /v1/indexes  /v1/schemas  /v1/tokens  /v1/changes  /metrics
            /v1/changes?collection=c  /v1/changes?collection=c,e  /v1/cluster  /v1/activity
        """)),
        send("PUT", "c/a", {}), send("PUT", "c2/a", {}), send("PUT", "c/indexes/v"), send("DELETE", "c"),
        send("PUT", "c/schema/current?dry_run=true", {}), send("POST", "/v1/reads", {"reads": [{"path": "e"}]}),
        send("POST", "/v1/transactions", {"operations": [{"method": "check", "path": "e/a", "if_none_match": "*"}]}),
    ]
    for number, rights in enumerate([
        *({"may": may} for may in ("watch", "read", "write", "manage")),
        {"may": "write", "collections": ["c"]}, {"may": "read", "collections": ["c*"]},
    ]):
        yield send("POST", "/v1/tokens", {"name": f"app{number}", **rights})
        for use in uses:
            yield replace(use, headers=use.headers | {"Authorization": "Bearer @token"}, compared="status")
