"""The README is short, and agrees with the manual. In the table of steps of docs/election.md, each file defines the
functions that its row names."""

import pathlib
import re
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
README = (ROOT / "README.md").read_text()
WORDS_MAX = 1100
SECTION = (ROOT / "docs/election.md").read_text().split("## The steps in the code\n")[1].split("\n#")[0]
ROWS = [line.strip("| ").split(" | ") for line in SECTION.splitlines() if line.startswith("| ")][1:]
# The action of each step. A function that keeps its name but loses that job must not pass.
ACTIONS = {
    "1": "JOIN_DO_BIND",
    "2": "EVENT_STEP_2",
    "3": "step_3_pending = true",
    "4": "JOIN_ACCEPT",
    "5": "step 5: sent CREDENTIALS",
    "6": "step 6: sent CREDENTIALS",
    "7": "step 7: saved",
    "8": "EVENT_STEP_8",
}


def definitions(functions, link):
    """Returns the code of each function that a row names, or None if the linked file lacks it."""
    source = (ROOT / "docs" / re.search(r"\]\((.*)\)", link)[1]).read_text()
    names = re.findall(r"`(\w+)\(\)`", functions)
    found = [re.search(rf"^\w[\w *]*\b{name}\([^;{{]*\) {{$.*?^}}", source, re.M | re.S) for name in names]
    return [match and match[0] for match in found]


class Steps(unittest.TestCase):
    def test_each_function_is_in_its_file(self):
        self.assertGreater(len(ROWS), len(ACTIONS))
        for step, functions, link in ROWS:
            with self.subTest(step):
                code = definitions(functions, link)
                self.assertTrue(code and all(code), f"{link} does not define {functions}: correct docs/election.md")

    def test_each_step_happens_in_its_functions(self):
        numbered = {step.split(".")[0]: rest for step, *rest in ROWS}
        for number, action in ACTIONS.items():
            with self.subTest(number):
                for code in definitions(*numbered[number]):
                    self.assertIn(action, code)


class Text(unittest.TestCase):
    def test_it_is_short(self):
        self.assertLessEqual(len(README.split()), WORDS_MAX)

    def test_its_first_screen_links_the_eight_steps(self):
        self.assertIn("(docs/election.md)", README.partition("    make demo")[0])

    def test_the_memory_is_that_of_the_linked_page(self):
        (figure,) = re.findall(r"million documents of \d+ bytes need [\d.]+ GiB", README)
        self.assertIn(figure, " ".join((ROOT / "docs/guarantees.md").read_text().split()))


if __name__ == "__main__":
    unittest.main()
