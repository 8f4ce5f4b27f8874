"""The two clients. They differ only in how they wait."""

from __future__ import annotations

import math
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from typing import Any, Generic, TypeVar, overload

from .arguments import Fields, Id, Timestamps, _function, _name, _positive, _seconds
from .calls import _R, _Awaiting, _block, _Blocking, _call
from .cluster import _Cluster, _private_options
from .collection import AsyncCollection, Collection
from .errors import Document
from .jobs import AsyncQueue, Queue, _Queue
from .lock import _L, AsyncLock, Lock, _wait_for_lock
from .messages import Reply
from .models import _is_model
from .pipelines import _Pipelines
from .queries import T
from .reads import View, _read_together
from .runtime import _Tasks, _Threads
from .signatures import _AsyncReadTogether, _Later, _ReadTogether
from .sockets import _Sockets
from .transaction import AsyncTransaction, Transaction, _run_transaction, _Transaction
from .upsert import _LoneUpserts

_Q = TypeVar("_Q", bound=_Queue[Any])
_Shape = TypeVar("_Shape", bound=Mapping[str, Any])


def _refuse_model_as_shape(shape: Any) -> None:
    if _is_model(shape):
        raise TypeError(f"The second argument of collection() is for a TypedDict. Write model={shape.__name__}.")


class _Client(_Cluster, Generic[_L, _Q]):
    _lock_class: type[_L]
    _queue_class: type[_Q]
    _transaction_class: type[_Transaction]

    @_call
    async def close(self) -> None:
        """Closes the idle connections. A later call works, and opens a new connection.

        Running calls continue, and locks stay held. Leave your loops and stop your workers yourself."""
        self._leader_search.stop()
        self._monitor.stop()
        self._transport.close_idle()
        await self._runtime.sleep(0)  # An event loop closes its sockets in its next turn.

    def queue(self, name: Id, *, tries: float = 5, seconds: int = 30) -> _Q:
        """A job is tried `tries` times. A worker counts as dead when it was silent for `seconds`."""
        return self._queue_class(self, name, tries, seconds)

    @_call
    async def read(self, choose: Callable[[View], object], /) -> Any:
        """Makes several reads in one request, as of one moment. `choose` returns a tuple, a list or a dict of the
        view's reads, and the results come in the same shape.

        mypy knows the results' types for a tuple of up to five reads."""
        return await _read_together(self, choose)

    @_call
    async def _transact(
        self, function: Callable[[Any], object], combine_writes: bool | None, timestamps: Timestamps
    ) -> Any:
        return await _run_transaction(self, lambda: self._transaction_class(self, combine_writes, timestamps), function)

    @property
    def _upserts(self) -> _LoneUpserts:
        """A collection cannot begin a transaction itself, since transactions depend on collections."""
        return _LoneUpserts(self, lambda: self._transaction_class(self))

    @_block
    async def _transaction_block(self, combine_writes: bool | None, timestamps: Timestamps) -> AsyncIterator[Any]:
        tx = self._transaction_class(self, combine_writes, timestamps)
        try:
            yield tx
            await tx._snapshot.settle(tx._combine)
            await tx._commit()
        finally:
            tx._snapshot.is_closed = True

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
    fraction is read as a float, or as a Decimal if a float would round it; `parse_float` fixes one of the two.
    A datetime with a zone is written in UTC: as "12:00:00.000Z", or with time_format="isoformat" as "12:00:00+00:00".
    `ca` is the only certificate authority to trust, as a file or in PEM; the default is CORACLE_CA and the system's.
    `tls` takes an ssl.SSLContext in place of `ca`. With either, or CORACLE_CA, a remote HOST:PORT means HTTPS.

    The "isoformat" form keeps microseconds. datetime.fromisoformat() needs it before Python 3.11, since it cannot read
    a Z. A table converts it to the default form, and a strict schema refuses its microseconds. In other collections,
    use one form for all times of a field. A table with "x-digits": 6 gets microseconds in both forms. A date, or a
    datetime without a zone, is written as its isoformat(). A UUID or a member of an Enum may also be an id.

    With parse_float=Decimal, averages are Decimals too. parse_float=float rounds long numbers, and update() then stores
    the rounded ones."""

    _lock_class, _queue_class, _transaction_class = Lock, Queue, Transaction
    read: _ReadTogether  # type: ignore[assignment]

    def _set_up(self) -> None:
        self._runtime, self._transport = _Threads(), _Sockets()

    @property
    def _request(self) -> Any:  # type: ignore[override]
        """A program may have replaced request(), such as to trace all requests."""
        is_own = type(self).request is _OWN_REQUEST and "request" not in self.__dict__
        return self._send if is_own else self._call_request

    async def _call_request(
        self, *values: Any, lane: object = None, shape: str = "", read_body: object = None, **options: Any
    ) -> Reply:
        """Threads need no lanes, and the program expects JSON."""
        private = {name: options.pop(name) for name in ("caller_repeats", "may_be_hidden") if name in options}
        earlier = _private_options.set((values[:2], private))
        try:
            return self.request(*values, **options)
        finally:
            _private_options.reset(earlier)

    def __enter__(self) -> Coracle:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __getitem__(self, name: Id) -> Collection[Document]:
        return Collection(self, name)

    @overload
    def collection(self, name: Id) -> Collection[Document]: ...

    @overload
    def collection(self, name: Id, shape: type[_Shape]) -> Collection[_Shape]: ...

    @overload
    def collection(
        self, name: Id, *, model: type[T], derived: Fields = None, masked: Fields = None
    ) -> Collection[T]: ...

    def collection(
        self, name: Id, shape: object = None, *, model: type[Any] | None = None, derived: Fields = None,
        masked: Fields = None,
    ) -> Collection[Any]:
        """Like db[name]. With a TypedDict as `shape`, a type checker knows the documents' fields. With a dataclass or
        a pydantic model as `model`, documents are returned as its instances.

        `derived` and `masked` name fields that the model's validators change, such as ["status", "lines.*.amount"].
        A write stores the validator's value of a derived field. Of a masked field it keeps the stored value, unless you
        have assigned another. A write in which a validator changes any other field raises a ValueError."""
        _refuse_model_as_shape(shape)
        return Collection(self, name, model, derived, masked)

    @overload
    def transaction(
        self, *, combine_writes: bool | None = None, timestamps: Timestamps = None
    ) -> AbstractContextManager[Transaction]: ...

    @overload
    def transaction(
        self, function: Callable[[Transaction], _R], *, combine_writes: bool | None = None,
        timestamps: Timestamps = None,
    ) -> _R: ...

    def transaction(
        self, function: Callable[[Transaction], object] | None = None, *, combine_writes: bool | None = None,
        timestamps: Timestamps = None,
    ) -> Any:
        """Runs the function and sends its writes, all or none. If something that it has read has changed, it runs
        again. Without a function this is a with block, which raises that Conflict. An exception sends no writes.
        combine_writes allows several writes to one document; its default is the client's option.
        timestamps="keep" leaves the `updated` of tables alone at the commit."""
        if function is None:
            return self._transaction_block(combine_writes, timestamps)
        return self._transact(function, combine_writes, timestamps)


_OWN_REQUEST = Coracle.request


class AsyncCoracle(_Client[AsyncLock, AsyncQueue], _Awaiting):
    """The client for asyncio. It has the options and calls of Coracle, for `await`, `async for` and `async with`.
    Functions that you pass to it may be `async def`. Make one, and share it among tasks: calls that are under way
    together share connections, and have no order among each other.

    `async with` closes its connections; otherwise asyncio.run() closes them when it ends. The attribute `lost` of a
    lock or job is an asyncio.Event. A task that is cancelled while it holds a lock releases it, also under anyio."""

    _lock_class, _queue_class, _transaction_class = AsyncLock, AsyncQueue, AsyncTransaction
    read: _AsyncReadTogether  # type: ignore[assignment]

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
    def collection(self, name: Id, shape: type[_Shape]) -> AsyncCollection[_Shape]: ...

    @overload
    def collection(
        self, name: Id, *, model: type[T], derived: Fields = None, masked: Fields = None
    ) -> AsyncCollection[T]: ...

    def collection(
        self, name: Id, shape: object = None, *, model: type[Any] | None = None, derived: Fields = None,
        masked: Fields = None,
    ) -> AsyncCollection[Any]:
        """Like Coracle.collection()."""
        _refuse_model_as_shape(shape)
        return AsyncCollection(self, name, model, derived, masked)

    @overload
    def transaction(
        self, *, combine_writes: bool | None = None, timestamps: Timestamps = None
    ) -> AbstractAsyncContextManager[AsyncTransaction]: ...

    @overload
    def transaction(
        self, function: Callable[[AsyncTransaction], Awaitable[_R]], *, combine_writes: bool | None = None,
        timestamps: Timestamps = None,
    ) -> _Later[_R]: ...

    @overload
    def transaction(
        self, function: Callable[[AsyncTransaction], _R], *, combine_writes: bool | None = None,
        timestamps: Timestamps = None,
    ) -> _Later[_R]: ...

    def transaction(
        self, function: Callable[[AsyncTransaction], object] | None = None, *, combine_writes: bool | None = None,
        timestamps: Timestamps = None,
    ) -> Any:
        """Like Coracle.transaction(): await it with a function, or use it without one in `async with`."""
        if function is None:
            return self._transaction_block(combine_writes, timestamps)
        return self._transact(function, combine_writes, timestamps)
