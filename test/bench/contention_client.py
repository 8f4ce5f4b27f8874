"""A process of contention.py, with threads or asyncio. Each line of its input is a job, and it prints a line with the
outcome."""

import asyncio
import json
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "sdk/python"))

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


def with_threads(url: str, outcome: dict[str, float], count: int, callers: int) -> None:
    def add_one(tx: Transaction) -> None:
        outcome["runs"] += 1
        tx.put("counters", "popular", {"n": tx.get("counters", "popular")["n"] + 1})

    def call(numbers: Iterator[int]) -> None:
        for _ in numbers:
            with timed(outcome):
                db.transaction(add_one)

    with Coracle(url) as db, ThreadPoolExecutor(THREADS_MAX) as pool:
        list(pool.map(call, min(callers, THREADS_MAX) * [iter(range(count))]))


async def with_tasks(url: str, outcome: dict[str, float], count: int, callers: int) -> None:
    async def add_one(tx: AsyncTransaction) -> None:
        outcome["runs"] += 1
        tx.put("counters", "popular", {"n": (await tx.get("counters", "popular"))["n"] + 1})

    async def call(numbers: Iterator[int]) -> None:
        for _ in numbers:
            with timed(outcome):
                await db.transaction(add_one)

    async with AsyncCoracle(url) as db:
        await asyncio.gather(*map(call, callers * [iter(range(count))]))


for line in sys.stdin:
    totals = {"runs": 0, "thrown": 0, "slowest": 0.0}
    if sys.argv[1] == "threads":
        with_threads(sys.argv[2], totals, **json.loads(line))
    else:
        asyncio.run(with_tasks(sys.argv[2], totals, **json.loads(line)))
    print(json.dumps(totals), flush=True)
