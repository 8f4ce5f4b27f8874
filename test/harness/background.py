"""Clients that keep working in threads while a test disturbs the cluster."""

import threading

from client import DEADLINE_S, wait_until


class Background:
    """Repeats each step in a thread of its own until the `with` block ends. An exception ends its thread, and is
    raised again in the test's thread."""

    def __init__(self, steps, pause_s=0):
        self.stopping = threading.Event()
        self.failures = []
        self.steps, self.pause_s = steps, pause_s
        self.threads = []

    def _repeat(self, step, pause_s):
        try:
            while not self.stopping.wait(pause_s):
                step()
        except Exception as error:
            self.failures.append(error)

    def __enter__(self):
        self.stopping.clear()
        self.threads = [threading.Thread(target=self._repeat, args=(s, self.pause_s), daemon=True) for s in self.steps]
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, exception_type, *_):
        self.stopping.set()
        for thread in self.threads:
            thread.join(DEADLINE_S)
        if exception_type is None:
            self.raise_failures()
            assert not any(thread.is_alive() for thread in self.threads), "a client hangs"

    def raise_failures(self):
        if self.failures:
            raise self.failures[0]

    def wait_for(self, more, count):
        """Waits until count() has grown by `more`, or a step has failed."""
        goal = count() + more
        wait_until(f"{more} more operations", lambda: self.failures or count() >= goal)
        self.raise_failures()
