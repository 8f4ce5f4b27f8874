"""docs/examples/client.py does what it promises. (Its neighbours take a browser.)"""

import os
import signal
import subprocess
import sys
from pathlib import Path

from process import die_with_parent

ROOT = Path(__file__).resolve().parents[3]


def test_the_client_survives_the_leader(make_cluster):
    """Goal: each of a hundred documents is there once, though the leader is killed meanwhile. The client is
    stopped at the tenth, so that it has most of them to write without that leader, and asks the dead one first."""
    cluster = make_cluster(3).start()
    leader, followers = cluster.wait_formed()
    addresses = [node.address for node in (leader, *followers)]
    client = subprocess.Popen(
        [sys.executable, "-B", ROOT / "docs/examples/client.py", *addresses], stdout=subprocess.PIPE, text=True,
        env=os.environ | {"PYTHONPATH": str(ROOT / "sdk/python")}, preexec_fn=die_with_parent,
    )  # fmt: skip
    for _ in range(10):
        assert client.stdout.readline().startswith("written: ")
    client.send_signal(signal.SIGSTOP)
    leader.kill()
    client.send_signal(signal.SIGCONT)
    written = client.stdout.read().splitlines()
    assert client.wait() == 0 and written[-1] == "written: 99"
    for node in followers:
        ticks = [document["tick"] for document in node.get("/v1/collections/ticks?limit=1000").json()]
        assert sorted(ticks) == list(range(100))
