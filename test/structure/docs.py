"""Holds the documentation of the API against the source, and prints what one of them lacks as FILE: what.

    docs.py SOURCE

SOURCE is the project's folder. openapi.json has every route of src/service/endpoints/routes.c, with its methods and query
parameters, and no other. It says of each that needs a right that the answer can be 401. Every code of a problem, with its
status, is in openapi.json and in the table of docs/reference/errors.md, and no other. The table of
docs/reference/options.md has the options of "coracle help serve", with their values and defaults, and no others; that
is looked at when the binary is named as a second argument.
Exit status: 0 all is well, 1 something is missing.
"""

import json
import pathlib
import re
import subprocess
import sys

ROUTE = re.compile(r'^    \{((?:"[^"]*"|[A-Z_]+)(?: "[^"]*")?), HTTP_(\w+)_, \w+, NEED_(\w+),([^}]*)\}', re.MULTILINE)
DEFINE = re.compile(r"^#define (PATH_\w+) (.+)$", re.MULTILINE)
TABLE = re.compile(r"^const struct parameter (\w+)\[\] = \{$(.*?)^\};", re.MULTILINE | re.DOTALL)
TABLE_SET = re.compile(r"^#define (\w+_PARAMETERS) (.+)$", re.MULTILINE)
PARAMETER = re.compile(r'^    \{"(\w+)",', re.MULTILINE)
PROBLEM = re.compile(r'X\(\w+, (\d+), "(\w+)",')
TIMEOUT = re.compile(r'(408), "(\w+)",')  # the one problem that is made where the clock is
ROW = re.compile(r"^\| ([\d, ]+) \| ((?:`\w+`(?:, )?)+) \|", re.MULTILINE)
OPTION_HELP = re.compile(r"^  (--.+)\n((?:      .+\n)+)", re.MULTILINE)
OPTION_DEFAULT = re.compile(r"Default: (.*?)\. (?:Allowed|Environment):")
OPTION_ROW = re.compile(r"^\| `(--.+?)` \|(.*?)\|", re.MULTILINE)


def paths_of(text):
    """PATH_DOCUMENT and what it stands for."""
    paths = {}
    for name, value in DEFINE.findall(text):
        paths[name] = "".join(paths.get(word, word.strip('"')) for word in value.split())
    return paths


def routes_of(source):
    """({path: {method: set of query parameters}}, {(path, method)} that need a right), of the route table. It has
    neither HEAD nor OPTIONS, which openapi.json states as a rule (test/clients/lib/described.js)."""
    text = (source / "src/service/endpoints/routes.c").read_text()
    code = "".join(path.read_text() for path in source.glob("src/**/*.c"))
    paths, sets = paths_of(text), {name: set(PARAMETER.findall(rows)) for name, rows in TABLE.findall(code)}

    def parameters(expression):
        return set().union(*(sets.get(word, ()) for word in re.findall(r"\w+", expression)))

    for name, value in TABLE_SET.findall(text):
        sets[name] = parameters(value)
    routes, guarded = {}, set()
    for words, method, need, expression in ROUTE.findall(text):
        path = "".join(paths.get(word, word.strip('"')) for word in words.split())
        routes.setdefault(path, {})[method.lower()] = parameters(expression)
        if need != "NOTHING":
            guarded.add((path, method.lower()))
    return routes, guarded


def problems_of(source):
    """{(status, code)}"""
    found = set()
    for name, pattern in (("api/problem.h", PROBLEM), ("http/fault.h", PROBLEM), ("connections/connections.c", TIMEOUT)):
        text = (source / "src/web" / name).read_text()
        found |= {(int(status), code) for status, code in pattern.findall(text)}
    return found


def resolve(document, thing):
    while "$ref" in thing:
        target = document
        for key in thing["$ref"].removeprefix("#/").split("/"):
            target = target[key]
        thing = target
    return thing


def parameters_of(document, item, operation):
    """Those in the table of parameters. Lists read some more with their filters, whose names the client chooses."""
    every = [resolve(document, p) for p in item.get("parameters", []) + operation.get("parameters", [])]
    with_filters = {"where", "filter", "collation", "search", "join", "expand",
                    "group", "buckets", "sum", "min", "max", "avg"}
    with_filters |= {"match", "words", "compute", "having", "nulls", "count_distinct"}
    names = {p["name"] for p in every if p["in"] == "query"}
    is_import = "prune" in names  # its table has its filters
    return names - with_filters if names & {"where", "filter"} and not is_import else names


def check_routes(source, document):
    (routes, guarded), described = routes_of(source), document["paths"]
    for path in sorted(routes.keys() | described.keys()):
        methods = routes.get(path, {})
        operations = {k: v for k, v in described.get(path, {}).items() if k not in ("parameters", "summary", "description")}
        if methods and "options" in operations:  # every route takes it
            methods = methods | {"options": set()}
        for method in sorted(methods.keys() - operations.keys()):
            yield f"openapi.json: lacks {method.upper()} {path}"
        for method in sorted(operations.keys() - methods.keys()):
            yield f"openapi.json: has {method.upper()} {path}, which is no route"
        for method in sorted(operations.keys() & methods.keys()):
            named = parameters_of(document, described[path], operations[method])
            for name in sorted(named ^ methods[method]):
                what = "has a parameter too much" if name in named else "lacks the parameter"
                yield f"openapi.json: {method.upper()} {path} {what}: {name}"
            if (path, method) in guarded and "401" not in operations[method]["responses"]:
                yield f"openapi.json: {method.upper()} {path} needs a right, and is never 401"


def check_problems(source, document):
    problems = problems_of(source)
    codes = {code for _, code in problems}
    listed = set(document["components"]["schemas"]["ProblemCode"]["enum"])
    for code in sorted(codes ^ listed):
        yield f"openapi.json: ProblemCode {'has' if code in listed else 'lacks'} {code}"
    page = (source / "docs/reference/errors.md").read_text()
    told = set()
    for statuses, names in ROW.findall(page):
        told |= {(int(s), name) for s in statuses.split(",") for name in re.findall(r"\w+", names)}
    for status, code in sorted(problems ^ told):
        verb = "has" if (status, code) in told else "lacks"
        yield f"docs/reference/errors.md: the table of problems {verb} {status} {code}"
    text = json.dumps(document)
    for code in sorted(codes):
        if f"`{code}`" not in text and f'"code": "{code}"' not in text:
            yield f"openapi.json: no response says when it is {code}"


def check_options(shown, page):
    """`shown` is the help. A default in the table may leave out the help's explanation, which follows a comma."""
    options = {name: "".join(OPTION_DEFAULT.findall(" ".join(text.split()))) for name, text in OPTION_HELP.findall(shown)}
    options.pop("--help", None)
    rows = {name.replace("\\|", "|"): default.replace("`", "").strip() for name, default in OPTION_ROW.findall(page)}
    for name in sorted(options.keys() ^ rows.keys()):
        yield f"docs/reference/options.md: the table of options {'has' if name in rows else 'lacks'} {name}"
    for name in sorted(options.keys() & rows.keys()):
        if not f"{options[name]},".startswith(f"{rows[name]},"):
            yield f"docs/reference/options.md: the default of {name} is not '{rows[name]}' but '{options[name]}'"


def check(source, binary=None):
    document = json.loads((source / "src/service/endpoints/openapi.json").read_text())
    yield from check_routes(source, document)
    yield from check_problems(source, document)
    if binary is not None:
        shown = subprocess.run([binary, "help", "serve"], capture_output=True, text=True, check=True).stdout
        yield from check_options(shown, (source / "docs/reference/options.md").read_text())


def main(arguments):
    if len(arguments) not in (1, 2):
        sys.exit("usage: docs.py SOURCE [BINARY]")
    missing = list(check(pathlib.Path(arguments[0]).resolve(), *arguments[1:]))
    for line in missing:
        print(line)
    if missing:
        sys.exit(f"{len(missing)} things are not as documented")
    print("the documentation has every route, parameter, problem and option")


if __name__ == "__main__":
    main(sys.argv[1:])
