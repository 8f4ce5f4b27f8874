"""Sends requests by the clock, whether or not earlier ones are answered.

A client that waits for each response sends less when the node is slow, and so hides the delay. Here a request that
finds no idle connection opens a new one, and its latency counts from the time at which it was due."""

import asyncio
import heapq
import random
import re
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from client import LOOPBACK

TIMEOUT_S = 30.0
CONTENT_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)")
PROBLEM_CODE = re.compile(rb'"code":"(\w+)"')

Connection = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Arrival(NamedTuple):
    due_s: float  # from the start of the run
    kind: str  # its row in the report
    port: int
    request: bytes  # as from client.request_bytes()


class Outcome(NamedTuple):
    kind: str
    due_s: float
    late_s: float  # the part of the latency that passed before this program got to the request
    latency_s: float
    refusal: str  # such as "503 busy" or "timeout"; empty for a success


def arrival_times(
    dice: random.Random, seconds: float, rate: float, burst: int = 0, burst_every_s: float = 1.0
) -> Iterator[float]:
    """Yields ascending times: `rate` a second at random (a Poisson process), and `burst` at once in each period."""
    steady: list[float] = []
    due_s = 0.0
    while rate > 0 and (due_s := due_s + dice.expovariate(rate)) < seconds:
        steady.append(due_s)
    bursts = ((period + 0.5) * burst_every_s for period in range(round(seconds / burst_every_s)) for _ in range(burst))
    yield from heapq.merge(steady, bursts)


async def read_response(reader: asyncio.StreamReader) -> tuple[bytes, bytes]:
    """Returns the head in lower case, and the body."""
    head = (await reader.readuntil(b"\r\n\r\n")).lower()
    if length := CONTENT_LENGTH.search(head):
        return head, await reader.readexactly(int(length[1]))
    chunks = []
    if b"\r\ntransfer-encoding: chunked" in head:
        while size := int(await reader.readuntil(b"\r\n"), 16):
            chunks.append((await reader.readexactly(size + 2))[:-2])
        await reader.readuntil(b"\r\n")
    return head, b"".join(chunks)


async def exchange(arrival: Arrival, idle: list[Connection]) -> str:
    """Sends one request, and returns its refusal as in Outcome."""
    while idle and idle[-1][0].at_eof():
        idle.pop()[1].close()
    reader, writer = idle.pop() if idle else await asyncio.open_connection(LOOPBACK, arrival.port)
    try:
        writer.write(arrival.request)
        head, body = await read_response(reader)
    except BaseException:
        writer.close()
        raise
    if b"\r\nconnection: close" in head:
        writer.close()
    else:
        idle.append((reader, writer))
    status = int(head.split(b" ", 2)[1])
    if status // 100 == 2:
        return ""
    code = PROBLEM_CODE.search(body)
    return f"{status} {code[1].decode()}" if code else str(status)


def send_by_the_clock(arrivals: Iterable[Arrival]) -> list[Outcome]:
    """The arrivals are in the order of their times. Many may need measure.allow_many_files()."""
    outcomes: list[Outcome] = []
    idle: dict[int, list[Connection]] = defaultdict(list)

    async def send(arrival: Arrival, due: float) -> None:
        late_s = time.monotonic() - due
        try:
            async with asyncio.timeout(TIMEOUT_S):
                refusal = await exchange(arrival, idle[arrival.port])
        except TimeoutError:
            refusal = "timeout"
        except (OSError, asyncio.IncompleteReadError):
            refusal = "connection lost"
        outcomes.append(Outcome(arrival.kind, arrival.due_s, late_s, time.monotonic() - due, refusal))

    async def send_all() -> None:
        start = time.monotonic()
        async with asyncio.TaskGroup() as tasks:
            for arrival in arrivals:
                if (early_s := start + arrival.due_s - time.monotonic()) > 0:
                    await asyncio.sleep(early_s)
                tasks.create_task(send(arrival, start + arrival.due_s))
        for connections in idle.values():
            for _, writer in connections:
                writer.close()

    asyncio.run(send_all())
    return outcomes


def percentile_ms(seconds: list[float], percent: int) -> float:
    return 1000 * sorted(seconds)[(len(seconds) - 1) * percent // 100] if seconds else float("nan")


def print_outcomes(outcomes: list[Outcome]) -> None:
    """Prints a row for each kind of request: the latencies of its successes, and its refusals."""
    print(f"  {'request':<22}{'sent':>8}{'median ms':>11}{'99% ms':>9}{'max ms':>9}  refused")
    for kind in sorted({outcome.kind for outcome in outcomes}):
        sent = [outcome for outcome in outcomes if outcome.kind == kind]
        latencies = [outcome.latency_s for outcome in sent if not outcome.refusal]
        median, high, slowest = (percentile_ms(latencies, percent) for percent in (50, 99, 100))
        refusals = Counter(outcome.refusal for outcome in sent if outcome.refusal)
        refused = ", ".join(f"{count} ({refusal})" for refusal, count in refusals.most_common()) or "none"
        print(f"  {kind:<22}{len(sent):>8}{median:>11.1f}{high:>9.1f}{slowest:>9.1f}  {refused}")
    late_ms = percentile_ms([outcome.late_s for outcome in outcomes], 99)
    print(f"  the load generator began 99% of the requests within {late_ms:.1f} ms of their time", flush=True)
