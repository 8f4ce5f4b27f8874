"""Goal: of many calls that the JavaScript client gets at once, each gets its own response, each write takes effect
once, and memory and connections are bounded. Method: calls_at_once.mjs makes the calls and aborts some, while leaders
are killed and frozen; directly, and through the nginx.conf of packaging/proxies/.

    CORACLE_CALLS_AT_ONCE='100000 10'    calls and faults (3000 and 2 if not set; make torture NAME=calls)"""

import getpass
import json
import os
import subprocess
from pathlib import Path

import pytest
from behind_nginx import NGINX, TEMPORARY, replaced
from client import LOOPBACK, request, wait_until
from cluster import Maker
from process import Process, die_with_parent, free_port

HERE = Path(__file__).resolve().parent
CALLS, FAULTS = map(int, os.environ.get("CORACLE_CALLS_AT_ONCE", "3000 2").split())


@pytest.fixture
def cluster(tmp_path):
    maker = Maker(tmp_path)
    yield maker(3).start()
    maker.close()


@pytest.fixture
def nginx(tmp_path, cluster):
    port = free_port()
    changes = {f"127.0.0.1:800{i + 1}": f"{LOOPBACK}:{node.port}" for i, node in enumerate(cluster.nodes)}
    changes |= {"listen 80;": f"listen {LOOPBACK}:{port};", "listen [::]:80;": ""}
    site = replaced((HERE.parents[1] / "packaging/proxies/nginx.conf").read_text(), changes)
    paths = "".join(f"{name}_temp_path {tmp_path}/{name};" for name in TEMPORARY)
    (tmp_path / "nginx.conf").write_text(
        f"user {getpass.getuser()}; daemon off; master_process off; pid {tmp_path}/pid;"
        f"events {{ worker_connections 768; }} http {{ access_log off; {paths}\n{site} }}"
    )
    server = Process(tmp_path / "nginx", "nginx", port, [NGINX, "-e", "stderr", "-c", str(tmp_path / "nginx.conf")])
    yield server
    server.kill()


@pytest.mark.parametrize("way", ["direct", "nginx"])
def test_calls_at_once(cluster, nginx, tmp_path, way):
    leader, followers = cluster.wait_formed()
    ports = [node.port for node in (leader, *followers)]
    if way == "nginx":
        ports = [nginx.start().port]
        wait_until("nginx answers", lambda: request(nginx.port, "GET", "/db/livez").status == 200)
    pipe = tmp_path / "fault"
    os.mkfifo(pipe)
    command = ["node", "--expose-gc", HERE / "calls_at_once.mjs", str(CALLS), str(FAULTS)]
    program = subprocess.Popen(
        [*command, *(f"{LOOPBACK}:{port}" for port in ports)], env={**os.environ, "FAULT_PIPE": str(pipe)},
        stdout=subprocess.PIPE, preexec_fn=die_with_parent,
    )
    for number in range(FAULTS):
        assert json.loads(program.stdout.readline()) == {"fault": number}
        leader, followers = cluster.wait_formed()
        begin, end = (leader.pause, leader.resume) if number % 2 == 0 else (leader.kill, leader.start)
        begin()
        pipe.write_bytes(b"")
        cluster.wait_leader(followers)
        end()
    found = json.loads(program.communicate()[0])
    print(f"\n{way}: {CALLS} calls, {FAULTS} leaders lost: {found}")

    assert program.returncode == 0 and found["wrong"] == [] and found["aborted"] > 0
    connections = 2 * 64 if way == "nginx" else 3 * 2 * 8  # for reads and for writes, at each address
    assert 0 < found["socketsMax"] <= 2 * connections, "as many again may still be closing"
    assert found["waitingBytes"] < 4_000_000 + 5000 * CALLS, "a call that waits takes a few kilobytes"
    assert found["keptBytes"] < 4_000_000 + 20 * CALLS, "a call that has ended leaves nothing"
