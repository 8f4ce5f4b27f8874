"""A process of contention.py, with threads or asyncio. Each line of its input is a job, and it prints a line with the
outcome."""

import asyncio
import json
import random
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial

sys.path.append(f"{sys.argv[3]}/python")

from coracle import AsyncCoracle, AsyncTransaction, Coracle, CoracleError, Transaction  # noqa: E402

THREADS_MAX = 32


@contextmanager
def timed(outcome: dict[str, float]) -> Iterator[None]:
    began = time.monotonic()
    try:
        yield
    except CoracleError:
        outcome["thrown"] += 1
    outcome["slowest"] = max(outcome["slowest"], time.monotonic() - began)


def choose_ids(counters: int) -> list[int]:
    return random.sample(range(counters), min(counters, 2))


def with_threads(url: str, outcome: dict[str, float], count: int, callers: int, counters: int, seconds: float) -> None:
    def add_one(ids: list[int], tx: Transaction) -> None:
        outcome["runs"] += 1
        for id in ids:
            tx.put("counters", id, {"n": (tx.get("counters", id) or {"n": 0})["n"] + 1})
        if seconds:
            time.sleep(seconds)

    def call(numbers: Iterator[int]) -> None:
        for _ in numbers:
            with timed(outcome):
                db.transaction(partial(add_one, choose_ids(counters)))

    with Coracle(url) as db, ThreadPoolExecutor(THREADS_MAX) as pool:
        list(pool.map(call, min(callers, THREADS_MAX) * [iter(range(count))]))


async def with_tasks(
    url: str, outcome: dict[str, float], count: int, callers: int, counters: int, seconds: float
) -> None:
    async def add_one(ids: list[int], tx: AsyncTransaction) -> None:
        outcome["runs"] += 1
        for id in ids:
            tx.put("counters", id, {"n": (await tx.get("counters", id) or {"n": 0})["n"] + 1})
        if seconds:
            await asyncio.sleep(seconds)

    async def call(numbers: Iterator[int]) -> None:
        for _ in numbers:
            with timed(outcome):
                await db.transaction(partial(add_one, choose_ids(counters)))

    async with AsyncCoracle(url) as db:
        await asyncio.gather(*map(call, callers * [iter(range(count))]))


for line in sys.stdin:
    totals = {"runs": 0, "thrown": 0, "slowest": 0.0}
    if sys.argv[1] == "threads":
        with_threads(sys.argv[2], totals, **json.loads(line))
    else:
        asyncio.run(with_tasks(sys.argv[2], totals, **json.loads(line)))
    print(json.dumps(totals), flush=True)
