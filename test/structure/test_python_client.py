"""Goal: the Python client reads no program's code, has no circle of imports, and uses only those private names of its
libraries that the manual lists. Method: read the syntax trees of its files."""

import ast
import graphlib
import re
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TREES = {path.stem: ast.parse(path.read_text()) for path in (ROOT / "sdk/python/coracle").glob("*.py")}
NODES = [node for tree in TREES.values() for node in ast.walk(tree)]
LIBRARY_NAME = r"__(pydantic|sqlmodel|private|json)_\w+__|__\w+_(validators|fields)__|_sa_\w+|_config|\w+_pairs"


def used_names():
    """Returns the attributes, and the texts that getattr() may get."""
    attributes = {node.attr for node in NODES if isinstance(node, ast.Attribute)}
    return attributes | {node.value for node in NODES if isinstance(node, ast.Constant) and isinstance(node.value, str)}


class PythonClient(unittest.TestCase):
    def test_no_code_is_read(self):
        modules = {alias.name for node in NODES if isinstance(node, ast.Import) for alias in node.names}
        modules |= {node.module for node in NODES if isinstance(node, ast.ImportFrom)}
        self.assertEqual(modules & {"dis", "ast", "opcode"}, set())
        self.assertEqual({name for name in used_names() if re.fullmatch(r"co_\w+|_getframe|getsource", name)}, set())

    def test_imports_have_no_circle(self):
        def imported(node):
            if isinstance(node, ast.If) and getattr(node.test, "id", None) == "TYPE_CHECKING":
                return set()
            own = {node.module} if isinstance(node, ast.ImportFrom) and node.level else set()
            return own.union(*map(imported, ast.iter_child_nodes(node)))

        order = graphlib.TopologicalSorter({name: imported(tree) for name, tree in TREES.items()}).static_order()
        self.assertEqual(set(order), set(TREES))

    def test_private_names_are_listed(self):
        section = (ROOT / "docs/internals/python-models.md").read_text().split("## Private names")[1]
        listed = {name for name in re.findall(r"`(\w+)`", section) if re.fullmatch(LIBRARY_NAME, name)}
        used = {name for name in used_names() if re.fullmatch(LIBRARY_NAME, name)} - {"__dataclass_fields__"}
        self.assertEqual(used, listed)


if __name__ == "__main__":
    unittest.main()
