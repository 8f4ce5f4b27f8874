"""Tells the encoder whether a datetime goes to a table with "x-digits": 6, where it must keep its microseconds.

Each call names its collection as the target. Only a time with digits beyond milliseconds makes the client read that
collection's schema. The blocking client reads it at once. The encoder of the other client cannot wait, so:

- A call is abandoned before its first write, and begins again once the schema is known.
- A transaction's write is cut, and its collection is noted. If that was wrong, the transaction does not commit.

If a proxy hides the schema of what may be a table, the client refuses such a time."""

from __future__ import annotations

import functools
import inspect
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextvars import ContextVar
from datetime import datetime
from typing import TYPE_CHECKING, Any, TypeVar, cast
from urllib.parse import unquote

from .calls import _R, _Awaiting, _run

if TYPE_CHECKING:
    from .cluster import _Cluster

_Method = TypeVar("_Method", bound=Callable[..., Any])
_TimePath = tuple[str, ...]  # An element and a key of a map are both "*".
_HIDDEN_PATHS: set[_TimePath] = set()  # This very object stands for the paths of a hidden schema.


# ---- Schemas

def _subschemas_by_path(root: object) -> Iterator[tuple[_TimePath, dict[str, Any]]]:
    """Yields each subschema with the path of its values. It follows a definition to its first depth only."""
    def walk(schema: Any, path: _TimePath, followed: tuple[str, ...]) -> Iterator[tuple[_TimePath, dict[str, Any]]]:
        if isinstance(schema, list):
            for each in schema:
                yield from walk(each, path, followed)
        if not isinstance(schema, dict):
            return
        yield path, schema
        reference = schema.get("$ref")
        if isinstance(reference, str) and reference.startswith("#/") and reference not in followed:
            target = root
            for step in unquote(reference).split("/")[1:]:
                target = target.get(step.replace("~1", "/").replace("~0", "~")) if isinstance(target, dict) else None
            yield from walk(target, path, (*followed, reference))
        for keyword in ("allOf", "anyOf", "oneOf", "then", "else"):
            yield from walk(schema.get(keyword), path, followed)
        for keyword in ("items", "prefixItems", "additionalProperties", "unevaluatedProperties"):
            yield from walk(schema.get(keyword), (*path, "*"), followed)
        for inner in schema.get("patternProperties", {}).values():
            yield from walk(inner, (*path, "*"), followed)
        for name, inner in schema.get("properties", {}).items():
            yield from walk(inner, (*path, name), followed)

    return walk(root, (), ())


def _microsecond_paths(schema: object) -> set[_TimePath]:
    if "x-digits" not in repr(schema):  # Definitions that refer to each other have very many paths.
        return set()
    return {path for path, keywords in _subschemas_by_path(schema) if keywords.get("x-digits") == 6}


def _require_same_digits(collection: str, stored: object, wanted: object) -> None:
    """Raises if the schema of a model has a time without x-digits where the stored table has microseconds."""
    exact = _microsecond_paths(stored)
    subschemas = list(_subschemas_by_path(wanted)) if exact else []
    with_digits = {path for path, keywords in subschemas if "x-digits" in keywords}
    for path, keywords in subschemas:
        if not path or keywords.get("format") != "date-time" or path in with_digits:
            continue
        names = [path[0]]
        for old in (each.get("x-renamed-from", []) for at, each in subschemas if at == path[:1]):
            names += [old] if isinstance(old, str) else old
        if any((name, *path[1:]) in exact for name in names):
            raise ValueError(
                f'The table "{collection}" keeps microseconds in "{".".join(path)}", but the model would cut them, so '
                'nothing was declared. Give the field Field(json_schema_extra={"x-digits": 6}), or 3 to cut them. '
                'In pydantic 1, that is Field(**{"x-digits": 6}).'
            )


def _hidden_schema_error(collection: object) -> ValueError:
    return ValueError(
        f'A proxy hides the schema of "{collection}", so the client cannot tell whether to keep a time\'s '
        f"microseconds. Let the proxy pass GET /v1/collections/{collection}/schema/current, or cut the time yourself: "
        "time.replace(microsecond=time.microsecond // 1000 * 1000)."
    )


# ---- The target of a call

class _UnknownDigits(BaseException):
    """Abandons a call of the asynchronous client. It is no Exception, since it passes a model's own code."""

    def __init__(self, collection: str) -> None:
        self.collection = collection


class _TimeTarget:
    """The collection for which the block encodes its values. In a transaction's write, `doubts` gets the collections
    whose times were cut without a current schema."""

    __slots__ = ("db", "collection", "doubts", "_paths", "_token")

    def __init__(self, db: _Cluster, collection: object, doubts: set[str] | None = None) -> None:
        self.db, self.collection, self.doubts = db, collection, doubts
        self._paths: set[_TimePath] | None = None  # A call keeps its first answer, since it may have written by now.

    def __enter__(self) -> None:
        self._token = _time_target.set(self)

    def __exit__(self, *_: object) -> None:
        if _time_target.get() is self:  # The collector closes a coroutine in another context.
            _time_target.reset(self._token)

    def paths(self) -> set[_TimePath]:
        """Returns the fields that keep microseconds."""
        if self._paths is None:
            self._paths = self._find_paths(str(_name_of_target(self.collection)))
        return self._paths

    def _find_paths(self, name: str) -> set[_TimePath]:
        kinds = self.db._schema_kinds
        paths, is_current = kinds.microseconds_of(name)
        if is_current:
            return paths
        if not isinstance(self.db, _Awaiting):
            return _run(kinds.load_microseconds(self.db, name))
        if self.doubts is None:
            raise _UnknownDigits(name)
        if paths:
            return paths
        # The commit asks again. An outdated _HIDDEN_PATHS must not raise before that, so this is a new set.
        self.doubts.add(name)
        return set()

    async def load(self) -> None:
        """Learns the answer beforehand, for a call that cannot begin again."""
        self._paths = await self.db._schema_kinds.load_microseconds(self.db, str(_name_of_target(self.collection)))


_time_target: ContextVar[_TimeTarget | None] = ContextVar("coracle_time_target", default=None)


def _name_of_target(collection: Any) -> object:
    """A name may also be a member of an Enum."""
    return collection.value if hasattr(collection, "value") else getattr(collection, "name", collection)


def _target_paths(time: datetime) -> set[_TimePath]:
    """Raises if the time might lose digits that its table keeps."""
    if not (target := _time_target.get()):
        return set()
    paths = target.paths()
    if paths is _HIDDEN_PATHS and time.microsecond % 1000:
        raise _hidden_schema_error(_name_of_target(target.collection))
    return paths


def _for_related(collection: object, encode: Callable[[], _R]) -> _R:
    """Encodes the filter of a join or of $has, which is about another collection than the call."""
    if not (outer := _time_target.get()):
        return encode()
    with _TimeTarget(outer.db, collection, outer.doubts):
        return encode()


async def _knowing_digits(db: _Cluster, attempt: Callable[[], Awaitable[_R]]) -> _R:
    while True:
        try:
            return await attempt()
        except _UnknownDigits as unknown:
            collection = unknown.collection
        await db._schema_kinds.load_microseconds(db, collection)


class _CutTimes(ValueError):
    """A transaction has cut a time that its table keeps. Another run will not."""


async def _require_right_cuts(db: _Cluster, doubts: set[str]) -> None:
    wrong = []
    for name in sorted(doubts):
        paths = await db._schema_kinds.load_microseconds(db, name)
        if paths is _HIDDEN_PATHS:
            raise _hidden_schema_error(name)
        if paths:
            wrong.append(name)
    if wrong:
        raise _CutTimes(
            f'The client has only now learnt that "{wrong[0]}" keeps microseconds, so nothing was committed. Repeat '
            "the transaction, or pass a function to transaction(), which repeats it by itself."
        )


# ---- Decorators

def _target_of_call(owner: Any, values: tuple[Any, ...], options: dict[str, Any]) -> _TimeTarget:
    """A collection is its own target. A transaction and a view take the collection first."""
    if options and isinstance(owner._db, _Awaiting):  # A second attempt needs the same arguments.
        options.update({name: list(value) for name, value in options.items() if isinstance(value, Iterator)})
    if hasattr(owner, "name"):
        return _TimeTarget(owner._db, owner)
    return _TimeTarget(owner._db, values[0] if values else options.get("collection"))


def _exact_times(method: _Method) -> _Method:
    """For a coroutine that encodes all its times before it writes, and for a read of a view."""
    async def call_later(owner: Any, /, *values: Any, **options: Any) -> Any:
        if not options and len(values) == 1 and type(values[0]) in (str, int):  # A mere id has no time.
            return await method(owner, values[0])
        with _target_of_call(owner, values, options):
            try:
                return await method(owner, *values, **options)
            except _UnknownDigits as unknown:
                collection = unknown.collection
            await owner._db._schema_kinds.load_microseconds(owner._db, collection)
            return await _knowing_digits(owner._db, functools.partial(method, owner, *values, **options))

    def call(owner: Any, /, *values: Any, **options: Any) -> Any:
        with _target_of_call(owner, values, options):
            return method(owner, *values, **options)

    return cast(_Method, functools.wraps(method)(call_later if inspect.iscoroutinefunction(method) else call))


def _exact_times_in_bulk(method: _Method) -> _Method:
    """For a collection's call with several writes. A model may make a time after the first of them."""
    @functools.wraps(method)
    async def call(owner: Any, /, *values: Any, **options: Any) -> Any:
        target = _target_of_call(owner, values, options)
        if owner._model and isinstance(owner._db, _Awaiting):
            await target.load()
        with target:
            return await _knowing_digits(owner._db, functools.partial(method, owner, *values, **options))

    return cast(_Method, call)


def _exact_times_in_loop(method: _Method) -> _Method:
    """For a function that encodes its filter at once, and returns an asynchronous generator."""
    @functools.wraps(method)
    def call(owner: Any, /, *values: Any, **options: Any) -> Any:
        def begin() -> Any:
            with target:
                return method(owner, *values, **options)

        async def attempt() -> Any:
            return begin()

        async def begin_later() -> AsyncIterator[Any]:
            items = await _knowing_digits(owner._db, attempt)
            try:
                async for item in items:
                    yield item
            finally:
                await items.aclose()

        target = _target_of_call(owner, values, options)
        try:
            return begin()
        except _UnknownDigits:
            return begin_later()

    return cast(_Method, call)


def _exact_times_in_write(method: _Method) -> _Method:
    """For a transaction's write, which may return a coroutine."""
    async def finish(target: _TimeTarget, coroutine: Awaitable[Any]) -> Any:
        with target:
            return await coroutine

    @functools.wraps(method)
    def call(tx: Any, /, *values: Any, **options: Any) -> Any:
        target = _TimeTarget(tx._db, values[0] if values else options.get("collection"), tx._cut_collections)
        with target:
            result = method(tx, *values, **options)
        return finish(target, result) if inspect.iscoroutine(result) else result

    return cast(_Method, call)
