"""Runs pytest for ctest: run_pytest.py ARGUMENT...

Pytest reports success when it has skipped every case. This exits with SKIPPED then, so that ctest says so.
CORACLE_TESTED names a program to test in place of the build's own, such as the static one.
"""

import os
import sys

import pytest

SKIPPED = 77


class Passes:
    def __init__(self):
        self.count = 0

    def pytest_runtest_logreport(self, report):
        self.count += report.when == "call" and report.passed


if "CORACLE_TESTED" in os.environ:
    os.environ["CORACLE_BIN"] = os.environ["CORACLE_TESTED"]
# Every test file imports the harness, so its bytecode is kept in the build folder, where ctest runs this.
sys.pycache_prefix = os.path.abspath("bytecode")
sys.dont_write_bytecode = False
passes = Passes()
status = pytest.main(["-q", "-rfEs", "-p", "no:cacheprovider", *sys.argv[1:]], plugins=[passes])
sys.exit(SKIPPED if status == pytest.ExitCode.OK and passes.count == 0 else status)
