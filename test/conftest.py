"""Hooks for all tests that pytest runs: the marks of pytest.ini, and the removal of temporary files."""

import os
import shutil
import sys
from pathlib import Path

import pytest

# Pytest 6 lacks the option pythonpath.
sys.path[:0] = [str(Path(__file__).parent / name) for name in ("harness", "cluster")]

from process import use_default_election_timeout  # noqa: E402


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    marks = {mark.name for mark in item.iter_markers()}
    if "CORACLE_PAUSED" in os.environ and marks & {"elections", "deadlines"}:
        pytest.skip("a test of elections or deadlines cannot be paused")
    use_default_election_timeout("elections" in marks)


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session, exitstatus):
    """A run without failures removes its files. After a failure they stay, to be looked at."""
    # The option tmp_path_retention_policy ignores --basetemp, and Debian 12's pytest lacks it.
    if exitstatus == pytest.ExitCode.OK:
        shutil.rmtree(session.config._tmp_path_factory.getbasetemp(), ignore_errors=True)
