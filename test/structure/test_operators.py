"""Goal: the clients, the console, openapi.json and the manual know the same filter operators as the node. Method: read
the rows of filter/operators.c, and compare each other list with the rows that have its property."""

import re
import sys
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "sdk/python"))

import coracle  # noqa: E402
from coracle import filters  # noqa: E402

ROWS = dict(re.findall(r'\{"(\w+)", (OPERATOR_.*?)\}', (ROOT / "src/data/filter/operators.c").read_text(), re.S))


def having(pattern):
    names = {name for name, row in ROWS.items() if re.search(rf"\b{pattern}\b", row)}
    assert names, f"no row has {pattern}"
    return names


def part_of(path, begin, end):
    return (ROOT / path).read_text().split(begin, 1)[1].split(end, 1)[0]


def words(pattern, text):
    return set(re.findall(pattern, text, re.M))


def javascript_list(name):
    path = "sdk/js/src/operators.js" if name == "TAKES_LIST" else "sdk/js/src/filter.js"
    return words(r"'(\w+)'", part_of(path, f"const {name} = [", "]"))


ALL = set(ROWS)
IN_URL = ALL - having("TAKES_FILTER")
FUNCTIONS = ALL - {"in", "any"} | {"isIn", "some", "isNotNull"}


class Operators(unittest.TestCase):
    def test_clients(self):
        for javascript, python, names in (
            ("TAKES_LIST", filters._LIST_OPERATORS, having("OP_LIST")),
            ("TAKES_BOOLEAN", filters._BOOLEAN_OPERATORS, having("TAKES_BOOLEAN")),
            ("TAKES_TEXT", filters._TEXT_OPERATORS, having("TAKES_STRING")),
            ("COMPARES", filters._ORDER_OPERATORS, having("TAKES_ORDERED")),
            ("TAKES_FIELD", filters._FIELD_OPERATORS, having("TAKES_FIELD")),
        ):
            with self.subTest(javascript):
                self.assertEqual(javascript_list(javascript), names)
                self.assertEqual(set(python), names)
        self.assertEqual(filters._OPERATORS, ALL)
        self.assertEqual(set(filters._SEARCH_OPERATORS), having("OPERATOR_CONTAINS"))

    def test_functions(self):
        javascript = (ROOT / "sdk/js/src/operators.js").read_text()
        self.assertEqual(words(r"^export const (\w+) = define", javascript), FUNCTIONS)
        in_snake_case = {re.sub("([A-Z])", r"_\1", name).lower() for name in FUNCTIONS}
        self.assertEqual({name for name in vars(coracle.Operators) if name[0] != "_"}, in_snake_case)
        for name in in_snake_case:
            self.assertEqual(getattr(coracle, name).__name__, name)
            self.assertIn(name, coracle.__all__)

    def test_typescript(self):
        self.assertEqual(words(r"^  (\w+)\?:", part_of("sdk/js/filters.d.ts", "interface Operands<", "\n}")), ALL)
        self.assertEqual(words(r"^  (\w+)[<(]", part_of("sdk/js/filters.d.ts", "interface Chain<", "\n}")), FUNCTIONS)

    def test_console(self):
        path = "src/web/console/grid/conditions.js"
        self.assertEqual(words(r"\['(\w+)", part_of(path, "const OPERATORS", "];")), IN_URL)
        self.assertEqual(words(r"'(\w+)'", part_of(path, "const takesList", ";")), having("OP_LIST"))

    def test_openapi(self):
        path = "src/service/endpoints/openapi.json"
        self.assertEqual(words(r"(\w+)`", part_of(path, "The operators are `", ".")), IN_URL)
        self.assertEqual(words(r"(\w+)`", part_of(path, "The operators are those of `where`", ".")), ALL - IN_URL)

    def test_manual(self):
        table = part_of("docs/reference/queries.md", "| operator | matches |", "\n\n")
        first_column = words(r"^\|(.*?)\|", table)
        self.assertEqual(words(r" `(\w+)", "".join(first_column)), IN_URL)


if __name__ == "__main__":
    unittest.main()
