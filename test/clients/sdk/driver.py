"""Lets the cases use the Python client: it reads a command from each line, and prints events as lines of JSON.
driver.js does the same for JavaScript.

With the argument `async` it uses AsyncCoracle. The commands are coroutines for both clients, but with the plain one
they block, and no event loop runs."""

import asyncio
import itertools
import json
import logging
import math
import os
import re
import sys
import threading
from collections.abc import AsyncIterator, Awaitable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager
from datetime import date, datetime
from decimal import Decimal
from enum import Enum
from types import MappingProxyType

import coracle
from coracle import AsyncCoracle, Coracle, CoracleError, CursorPage, Row, Scored, exclude, include, increment

IS_ASYNC = sys.argv[1:] == ["async"]
SAYING = threading.Lock()
AWAITED_IN_TRANSACTION = (
    "get", "list", "count", "groups", "first", "get_many", "insert", "upsert", "delete_all", "patch_all"
)
TASKS = []  # The event loop keeps only weak references to its tasks.


class NotAwaited:
    def __await__(self):
        yield


def chain_of(calls):
    """The module has the first function of a chain, and each result has the next. The names are JavaScript's."""
    chain = coracle
    for name, *values in calls:
        chain = getattr(chain, re.sub("([A-Z])", r"_\1", name).lower())(*values)
    return chain


VALUES = {
    "$operators": chain_of,
    "$trustedFilter": coracle.trusted_filter,
    "$increment": lambda given: increment(given[0], **given[1]),
    "$compute": coracle.compute,
    "$include": include,
    "$exclude": exclude,
    "$setTo": lambda value: coracle.set_to(value),
    "$exact": lambda text: Decimal(text) if "." in text else int(text),
    "$date": date.fromisoformat,
    "$time": datetime.fromisoformat,
    "$periods": lambda given: coracle.Periods(**given),
    "$undefined": lambda _: ...,
    "$nan": lambda _: math.nan,
    "$infinity": lambda _: math.inf,
    "$set": set,
    "$promise": lambda _: NotAwaited(),
    "$instance": MappingProxyType,
    "$enum": lambda text: Enum("Name", {"MEMBER": text}, type=str).MEMBER,
}


def decode(value):
    if isinstance(value, list):
        return [decode(each) for each in value]
    if not isinstance(value, dict):
        return value
    fields, name = {name: decode(each) for name, each in value.items()}, next(iter(value), None)
    return VALUES[name](fields[name]) if name in VALUES else fields


def call_of(holder, method, *values, **options):
    """A list in the place of a patch stands for a JSON patch."""
    if method in ("patch", "patch_all", "claim") and values and isinstance(values[-1], list):
        values = (*values[:-1], coracle.json_patch(values[-1]))
    if method == "upsert" and isinstance(options.get("update"), list):
        options["update"] = coracle.json_patch(options["update"])
    return getattr(holder, method)(*values, **options)


def encode(value):
    if isinstance(value, (CursorPage, Row, Scored)):
        value = {name: each for name, each in value._asdict().items() if name != "expanded" or each}
    if isinstance(value, dict):
        return {name: encode(each) for name, each in value.items()}
    if isinstance(value, (list, tuple)):
        return [encode(each) for each in value]
    is_exact = isinstance(value, Decimal) or (isinstance(value, int) and abs(value) >= 2**53)
    return {"$exact": str(value)} if is_exact else {"$infinity": True} if value == math.inf else value


def say(**event):
    with SAYING:
        print(json.dumps(encode(event)), flush=True)


async def hear():
    line = await asyncio.to_thread(sys.stdin.readline) if IS_ASYNC else sys.stdin.readline()
    return json.loads(line or os._exit(0))


# ---- What differs between the clients


def run_blocking(coroutine):
    try:
        coroutine.send(None)
    except StopIteration as end:
        return end.value


def as_callback(function):
    return function if IS_ASYNC else lambda *values: run_blocking(function(*values))


def in_background(coroutine):
    if IS_ASYNC:
        TASKS.append(asyncio.create_task(coroutine))
    else:
        threading.Thread(target=run_blocking, args=[coroutine], daemon=True).start()


async def result_of(call):
    assert isinstance(call, Awaitable) == IS_ASYNC
    return await call if IS_ASYNC else call


async def together(coroutines):
    if IS_ASYNC:
        return await asyncio.gather(*coroutines)
    with ThreadPoolExecutor(len(coroutines)) as threads:
        return list(threads.map(run_blocking, coroutines))


async def items_of(loop):
    if IS_ASYNC:
        async for item in loop:
            yield item
    else:
        for item in loop:
            yield item


@asynccontextmanager
async def entered(block):
    async with AsyncExitStack() as stack:
        yield await stack.enter_async_context(block) if IS_ASYNC else stack.enter_context(block)


# ---- The commands


class Failure(Exception):
    """An error of the program's own."""


class Commands:
    def __init__(self):
        self.logged, self.running = [], {}
        logging.getLogger("coracle").addFilter(lambda record: self.logged.append(record.getMessage()))

    async def warnings(self):
        return self.logged

    async def connect(self, nodes, **options):
        self.db = (AsyncCoracle if IS_ASYNC else Coracle)(nodes, **options)

    async def collection(self, name, method, *values, **options):
        call = call_of(self.db[name], method, *values, **options)
        is_loop = isinstance(call, (Iterator, AsyncIterator))
        return [each async for each in items_of(call)] if is_loop else await result_of(call)

    async def update(self, name, id, **options):
        async def change(document):
            say(read=document)
            return {**document, **decode(await hear())}

        return await result_of(self.db[name].update(id, as_callback(change), **options))

    async def request(self, method, path):
        return (await result_of(self.db.request(method, path))).status

    async def changes(self, name, conditions, **options):
        async for batch in items_of(self.db[name].changes(conditions, **options)):
            say(**batch._asdict())

    async def live(self, name, conditions, event={}, **options):
        async for shown in items_of(self.db[name].live(conditions, **options)):
            say(**event, shown=shown)

    async def follow(self, key, name, conditions):
        async def show():
            try:
                await self.live(name, conditions, {"list": key})
            except CoracleError as error:
                say(list=key, failed=error.code)

        in_background(show())

    async def transaction(self, operations):
        async with entered(self.db.transaction()) as tx:
            return self.collect(tx, operations)

    async def read(self, reads):
        def choose(view):
            def plan(method, *rest):
                return getattr(view, method)(*rest[:-1], **rest[-1])

            if isinstance(reads, dict):
                return {key: plan(*read) for key, read in reads.items()}
            return [plan(*read) for read in reads]

        return await result_of(self.db.read(choose))

    async def transact(self, job=None, **options):
        """Each run of the transaction's function obeys commands."""
        runs = itertools.count(1)

        async def run(tx):
            self.current = tx
            if job:
                tx.finish(job)
            say(run=next(runs))
            end = await self.obey()
            if "fail" in end:
                raise Failure(end["fail"])
            return end.get("result")

        return await result_of(self.db.transaction(as_callback(run), **options))

    async def finish_reading(self):
        return await self.transact(self.job)

    async def tx(self, method, *values, **options):
        if method in AWAITED_IN_TRANSACTION:
            return await result_of(call_of(self.current, method, *values, **options))
        return self.collect(self.current, [[method, *values, options]])[0]

    async def tx_together(self, calls):
        return await together([self.tx(method, *rest[:-1], **rest[-1]) for method, *rest in calls])

    async def upserts(self, name, keys, **options):
        return await together([self.collection(name, "upsert", key, **options) for key in keys])

    async def increments(self, name, id, n):
        async def increase(tx):
            tx.put(name, id, {"n": (await result_of(tx.get(name, id)) or {"n": 0})["n"] + 1})

        if IS_ASYNC:
            await asyncio.gather(*(self.db.transaction(increase) for _ in range(n)))
        else:
            with ThreadPoolExecutor(n) as threads:
                list(threads.map(self.db.transaction, [as_callback(increase)] * n))

    async def lock(self, name, **options):
        async with entered(self.db.lock(name, on_lost=lambda: say(lost=True), **options)) as self.held:
            say(token=self.held.token)
            return await self.obey()

    async def queue(self, name, method, *values, **options):
        return await result_of(getattr(self.db.queue(name), method)(*values, **options))

    async def push(self, name, data, **options):
        return await self.queue(name, "push", data, **options)

    async def finish(self, operations):
        async with entered(self.db.transaction()) as tx:
            tx.finish(self.job)
            self.collect(tx, operations)

    async def work(self, name, **options):
        queue = self.db.queue(name, **options)
        async for self.job in items_of(queue):
            async with entered(self.job):
                say(job=self.job.data, tries=self.job.tries)
                end = await self.obey()
                if end.get("stop"):
                    queue.stop()
                if end.get("fail"):
                    raise RuntimeError(end["fail"])

    async def serve(self, name, concurrency=1, **options):
        async def handle(job):
            released = self.running[job.data] = (asyncio if IS_ASYNC else threading).Event()
            say(job=job.data, tries=job.tries)
            await result_of(released.wait())

        async def work(queue):
            await result_of(queue.work(as_callback(handle), concurrency=concurrency))

        stopped = self.db.queue(name, **options)
        stopped.stop()
        await work(stopped)  # It returns at once, but raises for a wrong argument.
        in_background(work(self.db.queue(name, **options)))

    async def release(self, data):
        self.running[data].set()

    def collect(self, tx, operations):
        return [
            tx.holding(self.held) if method == "holding" else call_of(tx, method, *rest[:-1], **rest[-1])
            for method, *rest in operations
        ]

    async def obey(self):
        """Runs commands until `end`, and returns its options. A lock and a job run commands too."""
        while True:
            command, values, options = await hear()
            if command == "end":
                return options
            try:
                say(result=await getattr(self, command)(*decode(values), **decode(options)))
            except CoracleError as error:
                details = {"code": error.code, "unknown": error.outcome_unknown, "problem": error.problem}
                say(error=type(error).__name__, message=str(error), violation=error.violation, **details)
            except Failure as error:
                say(error="Failure", message=str(error))
            except (TypeError, ValueError) as error:
                say(error="misuse", message=str(error))


(asyncio.run if IS_ASYNC else run_blocking)(Commands().obey())
