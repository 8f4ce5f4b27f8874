"""How calls wait and run side by side: with threads, or with the tasks of asyncio.

asyncio is imported where it is used, since programs with the blocking client should not pay for that."""

from __future__ import annotations

import os
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from typing import TYPE_CHECKING, Any, Protocol, TypeVar, Union, cast

from .calls import _R, _run

if TYPE_CHECKING:
    import asyncio

_CLEANUP_SECONDS = 0.5
_SOON_SECONDS = 0.05

_E = TypeVar("_E", bound=Union[threading.Event, "asyncio.Event"])


class _Runtime(Protocol[_E]):
    def new_event(self) -> _E: ...

    def new_mutex(self) -> AbstractAsyncContextManager[None]: ...

    async def sleep(self, seconds: float) -> None: ...

    async def wait(self, event: _E, seconds: float) -> None:
        """Returns when the event is set, or after that time."""

    def spawn(self, coroutine: Coroutine[Any, Any, None], name: str) -> Callable[[], object]:
        """Runs the coroutine in the background, where it does not keep the program from ending. Returns a function
        that cancels it, unless it is a thread."""

    def call_soon(self, function: Callable[[], object]) -> None:
        """Calls the function in the background, within _SOON_SECONDS. It must neither block nor raise."""

    async def run_all(self, coroutines: Sequence[Coroutine[Any, Any, None]]) -> None:
        """Runs the coroutines side by side, and returns when all have ended."""

    async def clean_up(self, coroutine: Coroutine[Any, Any, None]) -> None:
        """Runs the coroutine to its end, even if the caller is cancelled."""

    def caller(self) -> Any:
        """Returns the current thread or task."""

    async def join(self, callers: Sequence[Any], seconds: float) -> None:
        """Returns when these threads or tasks have ended, or after that time."""

    async def resolve(self, result: _R | Awaitable[_R]) -> _R:
        """Takes what a function of the program has returned. Only AsyncCoracle accepts an `async def` there."""


class _ThreadMutex:
    def __init__(self) -> None:
        self._lock = threading.Lock()

    async def __aenter__(self) -> None:
        self._lock.acquire()

    async def __aexit__(self, *_: object) -> None:
        self._lock.release()


class _DelayedCalls:
    """One thread makes all the calls that are added while it sleeps, and then ends."""

    def __init__(self) -> None:
        self._functions: list[Callable[[], object]] | None = []  # It is None once the thread has taken them.
        self._lock, self._pid = threading.Lock(), os.getpid()
        threading.Thread(target=self._call_all, name="coracle timer", daemon=True).start()

    def add(self, function: Callable[[], object]) -> bool:
        """Returns False if it is too late. A forked child lacks the thread."""
        if self._pid != os.getpid():
            return False
        with self._lock:
            if self._functions is not None:
                self._functions.append(function)
            return self._functions is not None

    def _call_all(self) -> None:
        time.sleep(_SOON_SECONDS)
        with self._lock:
            functions, self._functions = self._functions, None
        for function in functions or ():
            function()


class _Threads:
    _delayed: _DelayedCalls | None = None

    def new_event(self) -> threading.Event:
        return threading.Event()

    def new_mutex(self) -> _ThreadMutex:
        return _ThreadMutex()

    async def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    async def wait(self, event: threading.Event, seconds: float) -> None:
        event.wait(seconds)

    def spawn(self, coroutine: Coroutine[Any, Any, None], name: str) -> Callable[[], object]:
        threading.Thread(target=_run, args=[coroutine], name=name, daemon=True).start()
        return lambda: None

    def call_soon(self, function: Callable[[], object]) -> None:
        while not (self._delayed and self._delayed.add(function)):
            self._delayed = _DelayedCalls()

    async def run_all(self, coroutines: Sequence[Coroutine[Any, Any, None]]) -> None:
        threads = [threading.Thread(target=_run, args=[each], name="coracle", daemon=True) for each in coroutines[1:]]
        for thread in threads:
            thread.start()
        await coroutines[0]
        for thread in threads:
            thread.join()

    async def clean_up(self, coroutine: Coroutine[Any, Any, None]) -> None:
        await coroutine

    def caller(self) -> Any:
        return threading.current_thread()

    async def join(self, callers: Sequence[Any], seconds: float) -> None:
        deadline = time.monotonic() + seconds
        for thread in callers:
            thread.join(deadline - time.monotonic())

    async def resolve(self, result: _R | Awaitable[_R]) -> _R:
        if isinstance(result, Coroutine):
            result.close()
            raise TypeError("Coracle cannot wait for an `async def` function. Use AsyncCoracle, or a plain function.")
        return cast(_R, result)


class _Tasks:
    def __init__(self) -> None:
        self._tasks: set[asyncio.Task[None]] = set()  # The event loop keeps only weak references to its tasks.

    def new_event(self) -> asyncio.Event:
        import asyncio

        return asyncio.Event()

    def new_mutex(self) -> asyncio.Lock:
        import asyncio

        return asyncio.Lock()

    async def sleep(self, seconds: float) -> None:
        import asyncio

        await asyncio.sleep(seconds)

    async def wait(self, event: asyncio.Event, seconds: float) -> None:
        import asyncio

        waiter = asyncio.ensure_future(event.wait())  # Before Python 3.12, wait_for() can swallow a cancellation.
        try:
            await asyncio.wait([waiter], timeout=seconds)
        finally:
            waiter.cancel()

    def spawn(self, coroutine: Coroutine[Any, Any, None], name: str) -> Callable[[], object]:
        return self._start(coroutine, name).cancel

    def call_soon(self, function: Callable[[], object]) -> None:
        import asyncio

        asyncio.get_running_loop().call_later(_SOON_SECONDS, function)

    def _start(self, coroutine: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
        import asyncio

        task = asyncio.create_task(coroutine, name=name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    async def run_all(self, coroutines: Sequence[Coroutine[Any, Any, None]]) -> None:
        import asyncio

        await asyncio.gather(*coroutines, return_exceptions=True)

    async def clean_up(self, coroutine: Coroutine[Any, Any, None]) -> None:
        """anyio cancels a task again at each await, so the work needs a task of its own. A cancelled caller still waits
        a little, since the event loop may end with it."""
        import asyncio

        task = self._start(coroutine, "coracle cleanup")
        try:
            await asyncio.shield(task)
        except asyncio.CancelledError:
            deadline = time.monotonic() + _CLEANUP_SECONDS
            while not task.done() and (left := deadline - time.monotonic()) > 0:
                with suppress(asyncio.CancelledError):
                    await asyncio.wait([task], timeout=left)
            raise

    def caller(self) -> Any:
        import asyncio

        return asyncio.current_task()

    async def join(self, callers: Sequence[Any], seconds: float) -> None:
        import asyncio

        await asyncio.wait(callers, timeout=seconds)

    async def resolve(self, result: _R | Awaitable[_R]) -> _R:
        return await result if isinstance(result, Awaitable) else result


def _running_loop() -> object:
    """Returns the event loop that runs in this thread, or None."""
    with suppress(KeyError, RuntimeError):
        return sys.modules["asyncio"].get_running_loop()
    return None
