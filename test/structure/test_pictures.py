"""The pictures in docs/pictures/ are what draw.py makes today, and draw.py reads the table of modules correctly."""

import pathlib
import runpy
import unittest
from xml.etree import ElementTree

import structure

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "docs/pictures"
DRAW = runpy.run_path(str(FOLDER / "draw.py"))
TABLE = """| module | what it is for | what it may use |
|---|---|---|
| `base` | bytes | |
| `low` | unlike `top` | `base` |
| `middle` | | `low` |
| `top` | | `middle`, `low` |
"""


class Pictures(unittest.TestCase):
    def test_committed_pictures_are_current(self):
        made = DRAW["pictures"]()
        self.assertEqual(sorted(made), sorted(path.name for path in FOLDER.glob("*.svg")))
        for name, svg in made.items():
            with self.subTest(name):
                ElementTree.fromstring(svg)
                self.assertTrue((FOLDER / name).read_text() == svg, f"{name} is out of date: run `make pictures`")

    def test_the_table_agrees_with_the_modules(self):
        linked = structure.declared_uses(FOLDER.parents[1])
        expected = {module: used - {"base"} for module, used in linked.items() if module != "base"}
        self.maxDiff = None
        self.assertEqual(DRAW["read_modules"](DRAW["ARCHITECTURE"].read_text()), expected, "correct architecture.md")

    def test_implied_arrows_are_left_out(self):
        uses = DRAW["without_shortcuts"](DRAW["read_modules"](TABLE))
        self.assertEqual(uses, {"low": set(), "middle": {"low"}, "top": {"middle"}})
        self.assertEqual(DRAW["modules"](TABLE).count("<polyline"), 2)

    def test_a_wrong_table_is_refused(self):
        with self.assertRaisesRegex(ValueError, "no table"):
            DRAW["modules"]("# Architecture\n")
        with self.assertRaisesRegex(ValueError, "no row for attic"):
            DRAW["modules"](TABLE + "| `roof` | | `attic` |\n")


if __name__ == "__main__":
    unittest.main()
