"""A run of pytest without failures removes its files. After a failure they stay, to be looked at."""

import shutil
import sys
from pathlib import Path

import pytest

# Pytest 6 lacks the option pythonpath.
sys.path[:0] = [str(Path(__file__).parent / name) for name in ("harness", "cluster")]


@pytest.hookimpl(trylast=True)
def pytest_sessionfinish(session, exitstatus):
    # The option tmp_path_retention_policy ignores --basetemp, and Debian 12's pytest lacks it.
    if exitstatus == pytest.ExitCode.OK:
        shutil.rmtree(session.config._tmp_path_factory.getbasetemp(), ignore_errors=True)
