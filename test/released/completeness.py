"""Fails if the programs never use something that the last release offers: a route or parameter of its openapi.json, a
command or option of its help, or a call or option of its Python client.

    completeness.py SOURCE PROGRAM"""

import ast
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import parse_qsl

from compare import names_of
from generators import KINDS, generate
from programs import Step
from traffic import path_of

# These mean the same everywhere, so one use is enough.
SHARED = {"wait_ms", "consistency", "max_stale_ms", "min_revision", "--node", "--output", "--timeout"}
LEFT_OUT = {
    r"GET /(v1/replication|page/)|GET / If-None-Match": "Only nodes and the console ask for these.",
    r"coracle (serve|setup|demo|doctor|inspect|recover)": "These work on a host, and have tests in cluster/.",
    r"coracle \w+ --(ca|secret-file|token-file|help|replay-mib|wait-ms)$": "These do not change a result.",
    r"coracle (status --watch|top --seconds|forget --yes)": "The outcome depends on timing.",
    r"coracle status --check": "The outcome depends on the machine, for example on the room on its disk.",
}


def name_of(owner: str, option: str) -> str:
    owner = owner.replace("coracle csv", "coracle import")  # They share their options for CSV.
    return option if option in SHARED else f"{owner} {option}"


def offered(source: Path, binary: str) -> Iterator[str]:
    api = json.loads(next(source.glob("src/**/openapi.json")).read_text())
    for path, methods in api["paths"].items():
        for method in methods.keys() - {"parameters", "summary", "description"}:
            yield (route := f"{method.upper()} {path}")
            for parameter in methods.get("parameters", []) + methods[method].get("parameters", []):
                if "$ref" in parameter:
                    parameter = api["components"]["parameters"][parameter["$ref"].split("/")[-1]]
                if parameter["in"] != "path":
                    yield name_of(route, parameter["name"])

    for command in re.findall(r"^  ([a-z]+)  ", subprocess.check_output([binary, "help"], text=True), re.M):
        yield f"coracle {command}"
        for option in re.findall(r"^  (--[\w-]+)", subprocess.check_output([binary, "help", command], text=True), re.M):
            yield name_of(f"coracle {command}", option)

    for file in (source / "sdk/python/coracle").glob("*.py"):
        for each in ast.parse(file.read_text()).body:
            if isinstance(each, ast.ClassDef) and each.name in ("_Collection", "_Transaction", "_Queue"):
                for method in each.body:
                    if isinstance(method, (ast.FunctionDef, ast.AsyncFunctionDef)) and method.name[0] != "_":
                        yield f".{method.name}("
                        yield from (f"{option.arg}=" for option in method.args.kwonlyargs)


def used(step: Step) -> Iterator[str]:
    if step.language == "http":
        method, target = step.text.split()
        yield (route := f"{method.replace('HEAD', 'GET')} {path_of(target)}")
        yield from (name_of(route, name) for name in [*dict(parse_qsl(target.partition("?")[2])), *step.headers])
    elif step.language == "shell" and (command := re.search(r"coracle \w+", step.text)):
        yield command[0]
        yield from (name_of(command[0], option) for option in re.findall(r"--[\w-]+", step.text))
    elif step.language == "python":
        yield from re.findall(r"\.\w+\(|\w+=", step.text)


def main() -> int:
    steps = [step for kind in KINDS for name in names_of(kind) for story in generate(name).stories for step in story]
    wanted = {name for name in offered(Path(sys.argv[1]), sys.argv[2]) if not re.match("|".join(LEFT_OUT), name)}
    missing = wanted - {name for step in steps for name in used(step)}
    for name in sorted(missing):
        print(f"No program uses {name}")
    print(f"The programs use {len(wanted - missing)} of {len(wanted)} routes, commands, calls and options.")
    return 1 if missing else 0


if __name__ == "__main__":
    sys.exit(main())
