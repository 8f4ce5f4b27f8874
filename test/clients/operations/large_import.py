"""Goal: a file of 500 MB goes through the shipped nginx.conf as one request, and the command does not hold it.
Method: nginx stands before one node, since the command would otherwise go straight to a leader that it can reach."""

import json
import os

import process
import pytest
from client import DEADLINE_S, wait_until
from cluster import Maker
from nginx import shipped_nginx

ROWS, ROW_BYTES, REJECTED_EVERY = 250_000, 2000, 1000


@pytest.fixture
def node(tmp_path):
    maker = Maker(tmp_path)
    yield maker(1).start().wait_leader()
    maker.close()


def test_500_mb(node, tmp_path):
    file, text = tmp_path / "large.ndjson", "x" * ROW_BYTES
    with file.open("w") as out:
        out.writelines(f'{{"id":{n - (n % REJECTED_EVERY == 1)},"text":"{text}"}}\n' for n in range(ROWS))
    assert file.stat().st_size > 500_000_000
    proxy = shipped_nginx(tmp_path, [node.port] * 3)
    proxy.start()
    try:
        wait_until("nginx listens", lambda: process.run(tmp_path, "count", "large", "--node",
                                                        f"127.0.0.1:{proxy.port}").returncode == 0)
        done = process.run(tmp_path, "import", file, "--node", f"127.0.0.1:{proxy.port}", "--output=json", status=1,
                           wrapper=() if process.is_sanitized() else ["prlimit", f"--data={100 << 20}"],
                           timeout=10 * DEADLINE_S)
    finally:
        proxy.stop()
        os.remove(file)
    refused = ROWS // REJECTED_EVERY
    assert json.loads(done.stdout) == {"created": ROWS - refused, "replaced": 0, "unchanged": 0, "refused": refused}
    assert f"at 127.0.0.1:{proxy.port}" in done.stderr and "Trying again" not in done.stderr
    assert int(node.get("/v1/collections/large?limit=1").header("x-total-count")) == ROWS - refused
