"""The pictures in docs/pictures/ are what draw.py makes today, and the architecture page agrees with the tree."""

import pathlib
import re
import runpy
import unittest
from xml.etree import ElementTree

import structure

FOLDER = pathlib.Path(__file__).resolve().parents[2] / "docs/pictures"
DRAW = runpy.run_path(str(FOLDER / "draw.py"))
PAGE = DRAW["ARCHITECTURE"].read_text()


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
        expected = {module: used - {"base"} for module, used in linked.items()}
        rows = re.findall(r"^\| `(\w+)` \|.*\|(.*)\|$", PAGE.split("## Modules\n")[1].split("\n## ")[0], re.M)
        told = {module: set(re.findall(r"`(\w+)`", used)) for module, used in rows}
        self.maxDiff = None
        self.assertEqual(told, expected, "correct architecture.md")

    def test_the_layers_agree_with_the_folders(self):
        layers = DRAW["read_layers"](PAGE)
        self.assertEqual([name for name, _, _ in reversed(layers)], structure.LAYERS)
        told = {f"{name}/{module}" for name, _, modules in layers for module in modules} | {"base"}
        self.assertEqual(told, set(map(str, structure.module_folders(FOLDER.parents[1]).values())))

    def test_every_module_has_unit_tests(self):
        for folder in structure.module_folders(FOLDER.parents[1]).values():
            self.assertTrue(any((FOLDER.parents[1] / "test/unit" / folder).glob("test_*.c")), f"{folder} has no tests")

    def test_a_page_without_the_table_is_refused(self):
        with self.assertRaisesRegex(ValueError, "no table"):
            DRAW["layers"]("# Architecture\n")


if __name__ == "__main__":
    unittest.main()
