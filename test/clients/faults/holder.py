"""Takes the lock `shared` again and again, and reports as events.mjs does: holder.py HOW STAY SECONDS NODE...

HOW is `client` for the Python client, or the path of the program for `coracle lock`. A holder that finds the file STAY
keeps the lock until it is told or ended. A tenth of the others keep it long enough to renew it."""

import json
import os
import random
import signal
import subprocess
import sys
import time

how, stay, seconds, *nodes = sys.argv[1:]
EXIT_LOCK_LOST = 122


def report(event, token):
    os.write(1, json.dumps({"event": event, "at": time.monotonic(), "token": token}).encode() + b"\n")


def begin(token):
    """Returns for how many seconds to hold the lock."""
    report("begins", token)
    if os.path.exists(stay):
        report("stays", token)
        return 3600
    return int(seconds) * 0.4 if random.random() < 0.1 else 0.02


def be_the_command():
    """It ignores the request to stop, so `coracle lock` must kill it in time."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    token = int(os.environ["CORACLE_FENCING_TOKEN"])
    end = begin(token) + time.monotonic()
    while time.monotonic() < end:
        report("acts", token)
        time.sleep(0.01)
    report("ends", token)


def hold_with_program():
    lock = [how, "lock", "shared", "--node", ",".join(nodes), "--seconds", seconds]
    command = [sys.executable, "-S", __file__, "command", stay, seconds]
    while True:
        status = subprocess.run(["setpriv", "--pdeathsig", "KILL", *lock, "--", *command], check=False).returncode
        assert status in (0, EXIT_LOCK_LOST), status
        time.sleep(random.uniform(0.1, 0.3))


def hold_with_client():
    from coracle import Conflict, Coracle  # here, so that the command starts quickly

    db = Coracle(nodes)
    while True:
        try:
            with db.lock("shared", seconds=int(seconds)) as lock:
                report("told" if lock.lost.wait(begin(lock.token)) else "ends", lock.token)
        except Conflict as error:
            assert error.code == "lock_lost", error
        time.sleep(random.uniform(0.1, 0.3))


{"command": be_the_command, "client": hold_with_client}.get(how, hold_with_program)()
