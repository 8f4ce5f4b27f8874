"""Makes the methods of both clients from one definition.

Each call is written once, as a coroutine in a base class, and leaves all waiting to the client's runtime and
transport. Those of AsyncCoracle suspend the coroutine. Those of Coracle block instead, so a single step runs the
coroutine to its end, without an event loop.

    in the base class         in a subclass of _Blocking    in a subclass of _Awaiting
    @_call   a coroutine      returns the result            the coroutine
    @_loop   yields items     an iterator                   an asynchronous iterator
    @_block  yields once      a context manager             an asynchronous context manager

Each public method of these subclasses also refuses an unknown option, and names the known ones.
"""

from __future__ import annotations

import functools
import inspect
import sys
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Coroutine, Generator, Iterator
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager, contextmanager
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast, overload

_R = TypeVar("_R")
_Checked = TypeVar("_Checked", bound=Callable[..., Any])


def _option_names(function: Callable[..., Any]) -> list[str]:
    parameters = inspect.signature(function).parameters.values()
    return [each.name for each in parameters if each.kind is each.KEYWORD_ONLY]


def _unknown_option(call: str, name: str, options: list[str]) -> TypeError:
    known = f"It has {', '.join(options)}." if options else "It has no options."
    return TypeError(f'{call}() has no option "{name}". {known}')


def _checks_options(function: _Checked, blocks: bool = False) -> _Checked:
    """Python refuses an unknown option too, but does not name the known ones. Its error is only reworded, so a correct
    call pays for no check. With `blocks`, a call also runs the function's coroutine to its end."""
    def reword(options: dict[str, Any]) -> None:
        parameters = inspect.signature(function).parameters
        if any(each.kind is each.VAR_KEYWORD for each in parameters.values()):
            return
        call = function.__name__.replace("__init__", "Coracle")
        for name in options:
            if name not in parameters:
                raise _unknown_option(call, name, _option_names(function)) from None

    def call(*values: Any, **options: Any) -> Any:
        try:
            return _run(function(*values, **options)) if blocks else function(*values, **options)
        except TypeError:
            reword(options)
            raise

    async def call_later(*values: Any, **options: Any) -> Any:
        """Frameworks and mocks ask whether a method is an `async def`, so it stays one."""
        try:
            return await function(*values, **options)
        except TypeError:
            reword(options)
            raise

    if function.__code__ is call.__code__:  # It checks them already.
        return function
    is_awaited = inspect.iscoroutinefunction(function) and not blocks
    return cast(_Checked, functools.wraps(function)(call_later if is_awaited else call))


def _check_all_options(cls: type) -> None:
    for name in dir(cls):
        if not name.startswith("_") and inspect.isfunction(method := getattr(cls, name)):
            setattr(cls, name, _checks_options(method))


def _run(coroutine: Coroutine[Any, Any, _R]) -> _R:
    try:
        coroutine.send(None)
    except StopIteration as end:
        result: _R = end.value
        return result
    except RuntimeError as error:
        if not isinstance(error.__cause__, StopIteration):
            raise
        raise error.__cause__ from None  # A function of the program has raised it, and the coroutine has wrapped it.
    raise AssertionError("A call of the blocking client has waited for an event loop.")


class _Several(list[Any]):
    """A loop of a _Blocking class may yield its items in this list. That saves a step of its generator for each."""


def _iterate(items: AsyncGenerator[_R, None]) -> Generator[_R, None, None]:
    # An event loop that runs in this thread would adopt the generator, and close it when the loop ends.
    hooks = sys.get_asyncgen_hooks()
    sys.set_asyncgen_hooks(None, None)
    step: Any = items.__anext__()
    sys.set_asyncgen_hooks(*hooks)
    while True:
        try:
            step.send(None)
        except StopAsyncIteration:
            return
        except StopIteration as end:
            item = end.value
        try:
            if type(item) is _Several:
                yield from item
            else:
                yield item
            step = items.__anext__()
        except BaseException as error:  # GeneratorExit too
            if items.ag_frame is None:  # The garbage collector has closed it first, and athrow() would seem to yield.
                raise
            step = items.athrow(error)


def _blocking_loop(function: Any) -> Any:
    return functools.wraps(function)(lambda *values, **options: _iterate(function(*values, **options)))


def _blocking_block(function: Any) -> Any:
    return contextmanager(_blocking_loop(function))


# The marked functions, each with what turns it into a blocking method and into an asynchronous one.
_ADAPTERS: dict[object, tuple[Callable[[Any], Any], Callable[[Any], Any]]] = {}


def _adapt_methods(cls: type, side: int) -> None:
    for name in dir(cls):
        function = getattr(cls, name, None)
        if callable(function) and function in _ADAPTERS:
            setattr(cls, name, _ADAPTERS[function][side](function))
    _check_all_options(cls)


class _Blocking:
    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if _Blocking in cls.__bases__:
            _adapt_methods(cls, 0)


class _Awaiting:
    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if _Awaiting in cls.__bases__:
            _adapt_methods(cls, 1)


if TYPE_CHECKING:
    # Type checkers see descriptors, whose type depends on the side of the instance. A base class is on neither side,
    # so it cannot call its own marked methods by mistake.
    from typing_extensions import Concatenate, ParamSpec

    _P = ParamSpec("_P")

    class _call(Generic[_P, _R]):
        def __init__(self, function: Callable[Concatenate[Any, _P], Coroutine[Any, Any, _R]]) -> None: ...
        @overload
        def __get__(self, instance: None, owner: Any) -> Callable[..., Any]: ...
        @overload
        def __get__(self, instance: _Blocking, owner: Any) -> Callable[_P, _R]: ...
        @overload
        def __get__(self, instance: _Awaiting, owner: Any) -> Callable[_P, Coroutine[Any, Any, _R]]: ...
        def __get__(self, instance: Any, owner: Any) -> Any: ...

    class _loop(Generic[_P, _R]):
        def __init__(self, function: Callable[Concatenate[Any, _P], AsyncIterator[_R]]) -> None: ...
        @overload
        def __get__(self, instance: None, owner: Any) -> Callable[..., Any]: ...
        @overload
        def __get__(self, instance: _Blocking, owner: Any) -> Callable[_P, Iterator[_R]]: ...
        @overload
        def __get__(self, instance: _Awaiting, owner: Any) -> Callable[_P, AsyncGenerator[_R, None]]: ...
        def __get__(self, instance: Any, owner: Any) -> Any: ...

    class _block(Generic[_P, _R]):
        def __init__(self, function: Callable[Concatenate[Any, _P], AsyncIterator[_R]]) -> None: ...
        @overload
        def __get__(self, instance: None, owner: Any) -> Callable[..., Any]: ...
        @overload
        def __get__(self, instance: _Blocking, owner: Any) -> Callable[_P, AbstractContextManager[_R]]: ...
        @overload
        def __get__(self, instance: _Awaiting, owner: Any) -> Callable[_P, AbstractAsyncContextManager[_R]]: ...
        def __get__(self, instance: Any, owner: Any) -> Any: ...
else:
    def _marker(blocking, awaiting=lambda function: function):
        def mark(function):
            _ADAPTERS[function] = blocking, awaiting
            return function

        return mark

    _call, _loop = _marker(functools.partial(_checks_options, blocks=True)), _marker(_blocking_loop)
    _block = _marker(_blocking_block, asynccontextmanager)
