"""Writes calls in JavaScript, in Python, and in Python with asyncio. Names are given as Python has them."""

import re
from textwrap import indent
from typing import Any

from generators.shop import Shop
from programs import Step, to_json


class Code(str):
    """Source text among values."""


class Language:
    """What both languages write alike."""

    wait, prefix = "await ", "async "

    def __init__(self, shop: Shop) -> None:
        self.shop = shop

    def either(self, python: Any, javascript: Any) -> Any:
        return python if isinstance(self, Python) else javascript

    def value(self, value: Any) -> str:
        if isinstance(value, dict):
            return "{" + ", ".join(f"{to_json(name)}: {self.value(each)}" for name, each in value.items()) + "}"
        if isinstance(value, list):
            return "[" + ", ".join(map(self.value, value)) + "]"
        return value if isinstance(value, Code) else self.either(repr, to_json)(value)

    def call(self, function: str, /, *values: Any, **options: Any) -> Code:
        arguments = [*map(self.value, values), *(f"{name}={self.value(each)}" for name, each in options.items())]
        return Code(f"{function}({', '.join(arguments)})")

    def awaited(self, function: str, /, *values: Any, **options: Any) -> Code:
        return Code(self.wait + self.call(function, *values, **options))

    def connect(self, client: str, **options: Any) -> Code:
        nodes = Code(self.shop.one("node", "[node]", "'http://' + node + '/'"))
        token = Code(self.shop.one("token", "token", self.either("lambda: token", "async () => token")))
        return self.call(client, nodes, token=token, attempt_seconds=60, **options)

    def note(self, expression: str) -> str:
        return f"result.{self.either('append', 'push')}({expression})"


class Python(Language):
    def __init__(self, shop: Shop) -> None:
        super().__init__(shop)
        self.is_async = shop.chance(0.3)
        self.wait, self.prefix = ("await ", "async ") if self.is_async else ("", "")

    def all_of(self, loop: str) -> str:
        return f"[each {self.prefix}for each in {loop}]"

    def first_of(self, loop: str) -> str:
        return f"{self.prefix}for result in {loop}:\n    break"

    def loop(self, name: str, items: str, lines: list[str]) -> str:
        return self.block(f"for {name} in {items}", lines)

    def when(self, condition: str, statement: str) -> str:
        return f"if {condition}: {statement}"

    def length(self, items: str) -> str:
        return f"len({items})"

    def block(self, head: str, lines: list[str]) -> str:
        return f"{self.prefix}{head}:\n" + indent("\n".join(lines), "    ")

    def function(self, signature: str, lines: list[str]) -> str:
        return self.block(f"def {signature}", lines)

    def step(self, *lines: str, **traits: Any) -> Step:
        """Each step has a new client, whose caches therefore cannot expire during a slow run."""
        options = self.shop.some(0.1, parse_float=[Code("Decimal")], time_format=["isoformat"], combine_writes=[True])
        client = "AsyncCoracle" if self.is_async else "Coracle"
        connect = self.connect(client, **options)
        return Step("python", self.block(f"with {connect} as db", ["items = db['items']", *lines]), **traits)


class JavaScript(Language):
    def call(self, function: str, /, *values: Any, **options: Any) -> Code:
        named = [{camel_case(name): each for name, each in options.items()}] if options else []
        return super().call(camel_case(function), *values, *named)

    def all_of(self, loop: str) -> str:
        return f"await {loop}.toArray()"

    def first_of(self, loop: str) -> str:
        return f"for await (result of {loop}) break"

    def loop(self, name: str, items: str, lines: list[str]) -> str:
        return f"for await (const {name} of {items}) {{\n" + indent(";\n".join(lines), "  ") + ";\n}"

    def when(self, condition: str, statement: str) -> str:
        return f"if ({condition}) {statement}"

    def length(self, items: str) -> str:
        return f"{items}.length"

    def function(self, signature: str, lines: list[str]) -> str:
        return f"async function {signature} {{\n" + indent(";\n".join(lines), "  ") + ";\n}"

    def step(self, *lines: str, **traits: Any) -> Step:
        options = self.shop.some(0.1, transport=["fetch"], combine_writes=[True])
        connect = self.connect("db = new Coracle", **options)
        return Step("javascript", ";\n".join([connect, "items = db.collection('items')", *lines]), **traits)


Writer = Python | JavaScript


def camel_case(name: str) -> str:
    return re.sub(r"_(.)", lambda match: match[1].upper(), name)
