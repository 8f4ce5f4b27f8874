"""Code that only warns must not make a call fail. It looks at the program's models and values, which may raise
anything."""

from __future__ import annotations

import logging
import traceback
from collections.abc import Iterator
from contextlib import contextmanager

from .errors import _is_from_signal, _log


@contextmanager
def _only_warning() -> Iterator[None]:
    """Surrounds or decorates a check whose only result is a warning. If the check fails, the call goes on."""
    try:
        yield
    except Exception as error:
        if _is_from_signal(error) or _is_from_logger(error):
            raise
        _log.debug("A check for a warning has failed.", exc_info=True)


def _is_from_logger(error: Exception) -> bool:
    """A program may turn warnings into errors, with a handler or a filter that raises."""
    return any(frame.f_code is logging.Logger.handle.__code__ for frame, _ in traceback.walk_tb(error.__traceback__))
