"""Commands end by signals as a container's first process too, for which the kernel drops signals without a handler.
Each command runs in a PID namespace of its own, and waits for a server that never responds."""

import os
import signal
import socket
import subprocess
from pathlib import Path

import pytest
from client import DEADLINE_S
from process import BINARY, clean_environment

UNSHARE = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child"]


@pytest.mark.parametrize("command", ["lock job -- true", "watch items", "get items a", "backup file", "members"])
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_waiting_command_ends(tmp_path, command, number):
    if subprocess.run([*UNSHARE, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("this machine does not permit a PID namespace")
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(DEADLINE_S)
        environment = clean_environment(tmp_path) | {"CORACLE_NODE": f"127.0.0.1:{server.getsockname()[1]}"}
        words = ["env", "--default-signal", *UNSHARE, BINARY, *command.split()]
        parent = subprocess.Popen(words, cwd=tmp_path, env=environment, stdin=subprocess.DEVNULL)
        try:
            with server.accept()[0]:
                os.kill(int(Path(f"/proc/{parent.pid}/task/{parent.pid}/children").read_text()), number)
                assert parent.wait(DEADLINE_S) == 128 + number
        finally:
            parent.kill()
            parent.wait()
    assert list(tmp_path.glob("file*")) == []
