"""GitHub's workflow runs the README's first commands, as an ordinary user of a Debian that the README names."""

import pathlib
import re
import unittest

import yaml

ROOT = pathlib.Path(__file__).resolve().parents[2]
(JOB,) = yaml.safe_load((ROOT / ".github/workflows/readme.yml").read_text())["jobs"].values()
SCRIPTS = [step["run"] for step in JOB["steps"] if "run" in step]
README = (ROOT / "README.md").read_text()
INTRODUCTION, BLOCK = re.search(r"^(On Debian .*)\n\n((?:    .*\n)+)", README, re.M).groups()


class Workflow(unittest.TestCase):
    def test_the_user_types_the_commands_of_the_readme(self):
        commands = [line.partition("#")[0].strip() for line in BLOCK.splitlines()]
        typed = re.findall(r"^su --login newcomer --command '.*cd coracle && (.*)'", "\n".join(SCRIPTS), re.M)
        self.assertEqual(typed, commands)

    def test_the_readme_names_its_debian(self):
        system, _, version = JOB["container"]["image"].partition(":")
        self.assertEqual(system, "debian")
        self.assertIn(version, re.findall(r"\d+", INTRODUCTION))

    def test_the_steps_run_without_github(self):
        self.assertEqual([script for script in SCRIPTS if "$" in script], [])


if __name__ == "__main__":
    unittest.main()
