"""Goal: after a conflict, transactions and updates take document locks, and so run once each, also in several clients.
Method: the tests count the runs of functions, and look at the requests for locks."""

import asyncio
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from client import wait_until
from test_python import run

from coracle import AsyncCoracle, AsyncTransaction, Coracle, Transaction


class RecordingCoracle(Coracle):
    """It keeps the body of each request for locks, and that of its response."""

    asked: list[tuple[Any, Any]]

    async def _request(self, method: str, path: str, body: Any = None, **options: Any) -> Any:
        reply = await super()._request(method, path, body, **options)
        if "?lock=" in path:
            self.asked.append((body, reply.body))
        return reply


def conflict_at(db: Coracle, name: str) -> None:
    """Lets a transaction conflict once at the document a."""
    def build(tx: Transaction) -> None:
        if tx.get(name, "a") is None:
            db[name].put("a", {"n": 0})
        tx.put(name, "a", {"n": 0})

    db.transaction(build)


def test_contended_transactions_and_updates_of_three_clients_come_to_run_once_each(cluster: Any, name: str) -> None:
    runs = []

    def plus_one(counter: Any) -> Any:
        runs.append(counter)
        return {"n": counter["n"] + 1}

    async def add_one(tx: AsyncTransaction) -> None:
        [counter] = await tx.get_many(name, ["a"])
        tx.put(name, "a", plus_one(counter))

    async def main() -> None:
        url = cluster.leader.url
        async with AsyncCoracle(url) as one, AsyncCoracle(url) as two, AsyncCoracle(url) as three:
            await one[name].put("a", {"n": 0})
            for bursts in range(1, 20):
                runs.clear()
                calls = [(db.transaction(add_one), db[name].update("a", plus_one)) for db in 3 * [one, two, three]]
                await asyncio.gather(*(call for pair in calls for call in pair))
                if len(runs) == 18:
                    break
            assert (len(runs), await one[name].get("a")) == (18, {"id": "a", "n": 18 * bursts})

    run(main())


def test_a_function_locks_what_it_changes_shares_what_it_checks_and_releases_all(cluster: Any, name: str) -> None:
    def build(tx: Transaction) -> None:
        tx.get(name, "b")
        if written == "error":
            raise ValueError("Sold out.")
        if written:
            tx.put(name, written, {})

    with RecordingCoracle(cluster.leader.url) as db:
        db.asked = []
        conflict_at(db, name)
        path = f"{name}/b"
        for written, locks in [("", []), ("b", [([path], [])]), ("other", [([], [path])])]:
            db.transaction(build)  # The client learns from this run.
            db.asked = []
            db.transaction(build)
            assert [(body["exclusive"], body["shared"]) for body, _ in db.asked] == locks

        written, db.asked = "error", []
        with pytest.raises(ValueError):
            db.transaction(build)
        wait_until("the locks are released", lambda: len(db.asked) == 2)
        taken, released = (response for _, response in db.asked)
        assert (taken["locked"], released["lock"], released["locked"]) == (True, taken["lock"], False)


def test_transactions_with_locks_may_nest_or_wait_for_each_other(cluster: Any, name: str) -> None:
    def add_one(*in_first_run: Callable[[], object]) -> None:
        def build(tx: Transaction) -> None:
            tx.put(name, "a", {"n": (tx.get(name, "a") or {"n": 0})["n"] + 1})
            if calls:
                calls.pop()()

        calls = list(in_first_run)
        db.transaction(build)

    with Coracle(cluster.leader.url) as db, ThreadPoolExecutor(2) as threads:
        conflict_at(db, name)
        add_one()
        add_one(add_one)
        list(threads.map(add_one, 2 * [threading.Barrier(2).wait]))
        assert db[name].get("a") == {"id": "a", "n": 5}


def test_a_wait_that_ends_without_the_locks_does_not_count_towards_retry_seconds(cluster: Any, name: str) -> None:
    runs = []

    def build(tx: Transaction) -> None:
        runs.append(tx.get(name, "a"))
        tx.put(name, "a", {"runs": len(runs)})
        if len(runs) < 3:
            db[name].put("a", {"other": len(runs)})
        if len(runs) == 2:
            db.request("POST", f"/v1/reads?lock={lock}", {"reads": []})

    with Coracle(cluster.leader.url, retry_seconds=4.5) as db:
        holding = {"exclusive": [f"{name}/a"], "reads": []}
        lock = db.request("POST", "/v1/reads?lock=new&lock_ms=10000", holding).body["lock"]
        db.transaction(build)
        assert db[name].get("a")["runs"] == 3
