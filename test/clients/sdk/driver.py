"""Lets test_cases.py use the Python client: it reads a command from each line, and prints events as lines of JSON.
driver.js does the same for JavaScript."""

import json
import logging
import math
import os
import sys
from datetime import date
from decimal import Decimal

from coracle import Coracle, CoracleError, exclude, include, increment

VALUES = {
    "$increment": lambda given: increment(given[0], **given[1]),
    "$include": include,
    "$exclude": exclude,
    "$exact": lambda text: Decimal(text) if "." in text else int(text),
    "$date": date.fromisoformat,
    "$undefined": lambda _: ...,
    "$nan": lambda _: math.nan,
}


def decode(fields):
    name = next(iter(fields), None)
    return VALUES[name](fields[name]) if name in VALUES else fields


def encode(value):
    if isinstance(value, dict):
        return {name: encode(each) for name, each in value.items()}
    if isinstance(value, (list, tuple)):
        return [encode(each) for each in value]
    is_exact = isinstance(value, Decimal) or (isinstance(value, int) and abs(value) >= 2**53)
    return {"$exact": str(value)} if is_exact else value


def say(**event):
    sys.stdout.write(json.dumps(encode(event)) + "\n")
    sys.stdout.flush()


def hear():
    return json.loads(sys.stdin.readline() or os._exit(0), object_hook=decode)


class Commands:
    def connect(self, nodes, **options):
        self.db = Coracle(nodes, **options)

    def collection(self, name, method, *values, **options):
        result = getattr(self.db[name], method)(*values, **options)
        return list(result) if method == "list" else result

    def update(self, name, id):
        return self.db[name].update(id, lambda document: say(read=document) or {**document, **hear()})

    def live(self, name, conditions):
        for shown in self.db[name].live(conditions):
            say(shown=shown)

    def transaction(self, operations):
        with self.db.transaction() as tx:
            return self.collect(tx, operations)

    def push(self, name, data, **options):
        return self.db.queue(name).push(data, **options)

    def lock(self, name, **options):
        with self.db.lock(name, on_lost=lambda: say(lost=True), **options) as self.held:
            say(token=self.held.token)
            return self.obey()

    def finish(self, operations):
        with self.db.transaction() as tx:
            tx.finish(self.job)
            self.collect(tx, operations)

    def work(self, name, **options):
        queue = self.db.queue(name, **options)
        for self.job in queue:
            with self.job:
                say(job=self.job.data, tries=self.job.tries)
                end = self.obey()
                if end.get("stop"):
                    queue.stop()
                if end.get("fail"):
                    raise RuntimeError(end["fail"])

    def collect(self, tx, operations):
        return [
            tx.holding(self.held) if method == "holding" else getattr(tx, method)(*rest[:-1], **rest[-1])
            for method, *rest in operations
        ]

    def obey(self):
        """Runs commands until `end`, and returns its options. A lock and a job run commands too."""
        while True:
            command, values, options = hear()
            if command == "end":
                return options
            try:
                say(result=getattr(self, command)(*values, **options))
            except CoracleError as error:
                details = {"code": error.code, "unknown": error.outcome_unknown, "problem": error.problem}
                say(error=type(error).__name__, message=str(error), **details)
            except (TypeError, ValueError) as error:
                say(error="misuse", message=str(error))


logging.disable()
Commands().obey()
