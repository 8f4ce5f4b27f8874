"""Goal: a transaction that is expected to write takes its turn before it reads, and no prediction holds anybody up."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from test_python import run

from coracle import AsyncCoracle, AsyncTransaction, Coracle, Transaction
from coracle.predictions import _ChangedReads
from coracle.turns import _Turn

READS = {"c/a": {"path": "c/a"}}


# Each of these stands for a program's function that reads c/a.
def writer() -> _ChangedReads:
    return ["c/a"], [], []


def checker() -> _ChangedReads:
    return [], [], ["c/a"]


def reader() -> _ChangedReads:
    return [], [], []


@pytest.fixture
def without_ticks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("coracle.turns._Contention.tick_seconds", 600)


async def commit_writers(db: AsyncCoracle, count: int) -> None:
    """All but the first of them collide."""
    async def commit() -> None:
        with _Turn(db) as turn:
            await turn.give_way(*writer())
            await asyncio.sleep(0)
            turn.succeed({})

    await asyncio.gather(*(commit() for _ in range(count)))


async def line_up(db: AsyncCoracle, *functions: Callable[[], _ChangedReads]) -> tuple[list[_Turn], dict[int, Any]]:
    """Begins the functions in a client whose transactions collide."""
    await commit_writers(db, 30)
    return await begin(db, *functions)


async def begin(db: AsyncCoracle, *functions: Callable[[], _ChangedReads]) -> tuple[list[_Turn], dict[int, Any]]:
    """Begins the functions after the client has seen each of them. Returns their turns and their waits."""
    for function in set(functions):
        with _Turn(db, function) as turn:
            await turn.before_reads(READS)
            await turn.give_way(*function())
    turns = [_Turn(db, function) for function in functions]
    return turns, {n: asyncio.create_task(turn.before_reads(READS)) for n, turn in enumerate(turns)}


async def started(waits: dict[int, Any]) -> list[int]:
    await asyncio.sleep(0)
    return [n for n in sorted(waits) if waits[n].done() and waits.pop(n)]


def test_writers_go_one_by_one_checkers_together_and_readers_at_once(without_ticks: None) -> None:
    async def main() -> None:
        functions = writer, checker, writer, checker, reader, writer
        turns, waits = await line_up(AsyncCoracle("unused:1"), *functions)
        for group in [0, 4], [1, 3], [2], [5]:
            assert await started(waits) == group
            for n in group:
                with turns[n]:
                    assert not await turns[n].give_way(*functions[n]())
        assert not turns[0]._all.lines

    run(main())


@pytest.mark.parametrize("bursts", [[], [3], [30] + 50 * [1]])
def test_no_first_run_waits_while_collisions_are_rare(without_ticks: None, bursts: list[int]) -> None:
    async def main() -> None:
        db = AsyncCoracle("unused:1")
        for count in bursts:
            await commit_writers(db, count)
        _, waits = await begin(db, writer, writer)
        assert await started(waits) == [0, 1]

    run(main())


def test_no_first_run_waits_behind_a_long_line(without_ticks: None) -> None:
    async def main() -> None:
        _, waits = await line_up(AsyncCoracle("unused:1"), *(35 * [writer]))
        assert await started(waits) == [0, 33, 34]

    run(main())


def test_a_cancelled_read_leaves_its_line_and_a_finished_run_passes_an_early_turn(without_ticks: None) -> None:
    async def main() -> None:
        db = AsyncCoracle("unused:1")
        turns, waits = await line_up(db, writer, writer)
        assert await started(waits) == [0]
        waits[1].cancel()
        await asyncio.wait([waits[1]])
        with _Turn(db) as finished:
            assert not await finished.give_way(*writer())
        assert not turns[0]._all.lines

    run(main())


def test_a_function_that_has_lately_written_nothing_does_not_wait(without_ticks: None) -> None:
    async def main() -> None:
        db = AsyncCoracle("unused:1")
        [first], waits = await line_up(db, writer)
        await waits[0]
        await first.give_way(*reader())
        assert await started({1: asyncio.create_task(_Turn(db, writer).before_reads(READS))}) == [1]

    run(main())


def test_contended_transactions_come_to_run_once_each(cluster: Any, name: str) -> None:
    runs = []

    async def add_one(tx: AsyncTransaction) -> None:
        runs.append(tx)
        [counter] = await tx.get_many(name, ["a"])
        tx.put(name, "a", {"n": counter["n"] + 1 if counter else 1})

    async def main() -> None:
        async with AsyncCoracle(cluster.leader.url) as db:
            await db[name].put("a", {"n": 0})
            for bursts in range(1, 200):  # A busy machine can make a run slow, which ends its early turn.
                runs.clear()
                await asyncio.gather(*(db.transaction(add_one) for _ in range(6)))
                if len(runs) == 6:
                    break
            assert (len(runs), await db[name].get("a")) == (6, {"id": "a", "n": 6 * bursts})

    run(main())


def test_predicted_transactions_may_nest_or_wait_for_each_other(cluster: Any, name: str) -> None:
    def add_one(*in_first_run: Callable[[], object]) -> None:
        def build(tx: Transaction) -> None:
            tx.put(name, "a", {"n": (tx.get(name, "a") or {"n": 0})["n"] + 1})
            if calls:
                calls.pop()()

        calls = list(in_first_run)
        db.transaction(build)

    with Coracle(cluster.leader.url) as db, ThreadPoolExecutor(5) as threads:
        db._collision_rate = 1
        add_one()
        add_one(add_one)
        list(threads.map(add_one, 5 * [threading.Barrier(5).wait]))
        assert db[name].get("a") == {"id": "a", "n": 8}
