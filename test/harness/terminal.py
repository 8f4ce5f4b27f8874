"""A command in a terminal of its own, for what people see and type there."""

import codecs
import contextlib
import fcntl
import os
import pty
import select
import signal
import struct
import termios
import time

from client import wait_until
from process import BINARY, clean_environment

WATCH_LIMIT_S = 30


class Terminal:
    """A command in a terminal of its own."""

    def __init__(self, folder, *arguments, wrapper=(), **environment):
        self.text = ""
        self.decoder = codecs.getincrementaldecoder("utf-8")()  # a read may end within a character
        gate, opener = os.pipe()  # the command must not change the terminal's settings before they are noted
        self.pid, self.fd = pty.fork()
        if self.pid == 0:
            os.read(gate, 1)
            signal.signal(signal.SIGINT, signal.SIG_DFL)  # a shell's background job inherits it as ignored
            command = [*wrapper, BINARY, *arguments]
            os.execvpe(command[0], command, clean_environment(folder) | {"TERM": "xterm"} | environment)
        self.keys = termios.tcgetattr(self.fd)
        os.write(opener, b"!")
        os.close(opener)
        os.close(gate)

    def read(self, deadline_s=0.0):
        """What has come, and is not left out: the command waits for its reader."""
        with contextlib.suppress(OSError):  # it has ended
            while select.select([self.fd], [], [], deadline_s)[0]:
                self.text += self.decoder.decode(os.read(self.fd, 65536))
        return self.text

    def wait(self, text, since=0):
        wait_until(f"it shows {text!r}", lambda: text in self.read()[since:], WATCH_LIMIT_S)
        return len(self.text)

    def resize(self, rows, columns):
        fcntl.ioctl(self.fd, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def end(self, key):
        os.write(self.fd, key)
        until = time.monotonic() + WATCH_LIMIT_S
        while (ended := os.waitpid(self.pid, os.WNOHANG))[0] == 0 and time.monotonic() < until:
            self.read(0.01)
        if ended[0] == 0:
            os.kill(self.pid, signal.SIGKILL)
            os.waitpid(self.pid, 0)
        self.read()
        keys = termios.tcgetattr(self.fd)
        os.close(self.fd)
        return os.waitstatus_to_exitcode(ended[1]) if ended[0] else None, keys
