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


def import_through_nginx(node, file):
    folder, proxy = file.parent, shipped_nginx(file.parent, [node.port] * 3)
    address = f"127.0.0.1:{proxy.port}"
    proxy.start()
    try:
        wait_until("nginx listens", lambda: process.run(folder, "count", "large", "--node", address).returncode == 0)
        done = process.run(folder, "import", file, "--node", address, "--output=json", status=1,
                           wrapper=() if process.is_sanitized() else ["prlimit", f"--data={100 << 20}"],
                           timeout=10 * DEADLINE_S)
    finally:
        proxy.stop()
        os.remove(file)
    assert f"at {address}" in done.stderr and "Trying again" not in done.stderr
    return done


def test_500_mb(node, tmp_path):
    file, text = tmp_path / "large.ndjson", "x" * ROW_BYTES
    with file.open("w") as out:
        out.writelines(f'{{"id":{n - (n % REJECTED_EVERY == 1)},"text":"{text}"}}\n' for n in range(ROWS))
    assert file.stat().st_size > 500_000_000
    done = import_through_nginx(node, file)
    refused = ROWS // REJECTED_EVERY
    assert json.loads(done.stdout) == {"created": ROWS - refused, "replaced": 0, "unchanged": 0, "refused": refused}
    assert int(node.get("/v1/collections/large?limit=1").header("x-total-count")) == ROWS - refused


def test_many_rejected_rows(node, tmp_path):
    """nginx sends no more of a body once the response has begun, so the results must wait for the last line."""
    file = tmp_path / "prices.csv"
    file.write_text("id,price\n" + "".join(f"p{n},1\n" for n in range(ROWS)))
    process.run(tmp_path, "import", file, "--node", node.address, status=0)
    file.write_text("id,price\n" + "".join(f"p{n},2\n" for n in range(ROWS)))
    done = import_through_nginx(node, file)
    assert json.loads(done.stdout) == {"created": 0, "replaced": 0, "unchanged": 0, "refused": ROWS}
    refused = (tmp_path / "prices.refused.csv").read_text()
    explained = refused.count("a different document with this id")
    assert explained > 5000 and explained + refused.count("only the first rejected rows get a reason") == ROWS
