"""A plugin for pytest, which `make jitter` loads. The test itself pauses at random before it connects, starts a
process or sends a signal: on a busy machine the nodes may be faster than their test."""

import functools
import random
import socket
import subprocess
import time

DICE = random.Random()  # the tests' own random numbers stay as their seeds give them


def hesitate_before(owner, name, share, longest_s):
    call = getattr(owner, name)

    @functools.wraps(call)
    def hesitant(*arguments, **options):
        if DICE.random() < share:
            time.sleep(DICE.uniform(0, longest_s))
        return call(*arguments, **options)

    setattr(owner, name, hesitant)


hesitate_before(socket.socket, "connect", 0.03, 0.3)
hesitate_before(subprocess.Popen, "__init__", 0.25, 0.5)
hesitate_before(subprocess.Popen, "send_signal", 0.25, 0.4)
