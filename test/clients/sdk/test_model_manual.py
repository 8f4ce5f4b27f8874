"""Goal: the manual's pages on Python's models print what their comments say with pydantic 2 and SQLModel.

`make test-pydantic` runs this file. javascript/docs_client.test.js runs the pages with Debian's pydantic."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from client import LOOPBACK
from process import BINARY, clean_environment, die_with_parent

ROOT = Path(__file__).resolve().parents[3]
PAGES = ["python.md", "reference/python.md", "reference/python-validators.md", "reference/pydantic.md"]


@pytest.mark.parametrize("page", PAGES)
def test_page(make_cluster, tmp_path, page):
    pytest.importorskip("sqlmodel")
    leader, _ = make_cluster(1).start().wait_formed()
    blocks = re.findall(r"^```python\n(.*?)^```$", (ROOT / "docs" / page).read_text(), re.M | re.S)
    source = re.sub(r"127\.0\.0\.1:800[123]", f"{LOOPBACK}:{leader.port}", "".join(blocks))
    expected = re.findall(r"^ *print\(.*\) +# (.*)$", source, re.M)
    assert expected

    variables = {"PYTHONPATH": str(ROOT / "sdk/python"), "PATH": f"{Path(BINARY).parent}:{os.environ['PATH']}"}
    done = subprocess.run(
        [sys.executable, "-B", "-c", source], cwd=tmp_path, env=clean_environment(tmp_path) | variables,
        preexec_fn=die_with_parent, stdout=subprocess.PIPE, text=True, check=True,
    )
    assert done.stdout.splitlines() == expected
