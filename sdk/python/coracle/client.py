"""The two clients. They differ only in how they wait."""

from __future__ import annotations

import math
from collections.abc import AsyncIterator, Awaitable, Callable
from typing import Any, Generic, TypeVar, overload

from .arguments import Id, _function, _name, _positive, _seconds
from .calls import _Awaiting, _block, _Blocking, _call
from .cluster import _Cluster
from .collection import AsyncCollection, Collection, T
from .errors import Document
from .jobs import AsyncQueue, Queue, _Queue
from .lock import _L, AsyncLock, Lock, _wait_for_lock
from .messages import Reply
from .pipelines import _Pipelines
from .runtime import _Tasks, _Threads
from .sockets import _Sockets
from .transaction import Transaction

_Q = TypeVar("_Q", bound=_Queue[Any])


class _Client(_Cluster, Generic[_L, _Q]):
    _lock_class: type[_L]
    _queue_class: type[_Q]

    @_call
    async def close(self) -> None:
        """Closes the idle connections."""
        self._transport.close_idle()
        await self._runtime.sleep(0)  # An event loop closes its sockets in its next turn.

    def queue(self, name: Id, *, tries: float = 5, seconds: int = 30) -> _Q:
        """A job is tried `tries` times. A worker counts as dead when it was silent for `seconds`."""
        return self._queue_class(self, name, tries, seconds)

    @_block
    async def transaction(self) -> AsyncIterator[Transaction]:
        """Sends the collected writes at the end of the block, all or none. An exception in the block sends none."""
        tx = Transaction(self)
        yield tx
        await tx._commit()

    @_block
    async def lock(
        self, name: Id, *, seconds: int = 30, wait_seconds: float = math.inf,
        on_lost: Callable[[], object] | None = None,
    ) -> AsyncIterator[_L]:
        """Waits for the lock, renews it during the block, and releases it. Raises lock_held after `wait_seconds`, and
        lock_lost at the end of the block if it was lost. Another thread or task calls `on_lost` when it is lost."""
        if on_lost is not None:
            _function("on_lost", on_lost, self)
        name, seconds = _name(name, "The name of a lock"), _positive("seconds", seconds)
        wait_seconds = _seconds("wait_seconds", wait_seconds)
        lock = await _wait_for_lock(self._lock_class, self, name, seconds, wait_seconds, on_lost)
        try:
            yield lock
            lock.check()
        finally:
            await lock._release()


class Coracle(_Client[Lock, Queue], _Blocking):
    """A client of one cluster. Make one, and share it among threads.

    A node is HOST:PORT or a URL. `token` is CORACLE_TOKEN by default; a function is called before each attempt. A
    request waits `attempt_seconds` for one node, and begins no further attempt after `retry_seconds`. A number with a
    fraction is read as a float, or as a Decimal if a float would round it; `parse_float` fixes one of the two."""

    _lock_class, _queue_class = Lock, Queue

    def _set_up(self) -> None:
        self._runtime, self._transport = _Threads(), _Sockets()

    def _request(self, *values: Any, lane: object = None, **options: Any) -> Awaitable[Reply]:
        """A program may have replaced request(), such as to trace all requests. Threads need no lanes."""
        if type(self).request is _OWN_REQUEST and "request" not in self.__dict__:
            return self._send(*values, **options)
        return self._call_request(*values, **options)

    async def _call_request(self, *values: Any, **options: Any) -> Reply:
        return self.request(*values, **options)

    def __enter__(self) -> Coracle:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __getitem__(self, name: Id) -> Collection[Document]:
        return Collection(self, name)

    @overload
    def collection(self, name: Id) -> Collection[Document]: ...

    @overload
    def collection(self, name: Id, shape: type[T]) -> Collection[T]: ...

    def collection(self, name: Id, shape: object = None) -> Collection[Any]:
        """Like db[name]. With a TypedDict as `shape`, a type checker knows the documents' fields."""
        return Collection(self, name)


_OWN_REQUEST = Coracle.request


class AsyncCoracle(_Client[AsyncLock, AsyncQueue], _Awaiting):
    """The client for asyncio. It has the options and calls of Coracle, for `await`, `async for` and `async with`.
    Functions that you pass to it may be `async def`. Make one, and share it among tasks: calls that are under way
    together share connections, and have no order among each other."""

    _lock_class, _queue_class = AsyncLock, AsyncQueue

    def _set_up(self) -> None:
        self._runtime, self._transport = _Tasks(), _Pipelines()

    async def __aenter__(self) -> AsyncCoracle:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    def __getitem__(self, name: Id) -> AsyncCollection[Document]:
        return AsyncCollection(self, name)

    @overload
    def collection(self, name: Id) -> AsyncCollection[Document]: ...

    @overload
    def collection(self, name: Id, shape: type[T]) -> AsyncCollection[T]: ...

    def collection(self, name: Id, shape: object = None) -> AsyncCollection[Any]:
        """Like db[name]. With a TypedDict as `shape`, a type checker knows the documents' fields."""
        return AsyncCollection(self, name)
