"""Passes the engine's log to `logging`. A thread reads it from a pipe, so the engine never waits for the GIL."""

from __future__ import annotations

import logging
import os
import threading
import traceback
from typing import Literal

from .. import _native
from .._base import _exit, _gevent
from ..errors import InvalidArgument

_NAMES = ("debug", "info", "warn", "error", "off")
_LEVELS = (logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR)
_THREAD_NAME = "aspen-log"


def log_to_logging(
    level: Literal["debug", "info", "warn", "error", "off"] = "info", logger: logging.Logger | None = None
) -> None:
    """Sends the engine's log lines of at least `level` to `logger`, by default the one named "aspen".

    It applies to all nodes of the process, and replaces an earlier call or `log_to_stderr`. Call it again after a fork.
    """
    if level not in _NAMES:
        raise InvalidArgument(f"log level is {level!r}; it is one of {', '.join(_NAMES)}")
    if not isinstance(logger, logging.Logger | None):
        raise TypeError(f"logger must be a logging.Logger, not {type(logger).__name__}")
    _gevent.refuse("log_to_logging")
    reader = _native.log_pipe(_NAMES.index(level))
    if reader < 0:
        raise OSError("cannot open the log's pipe: the process is out of file descriptors")
    arguments = reader, logger or logging.getLogger("aspen")
    try:
        threading.Thread(target=_forward, args=arguments, name=_THREAD_NAME, daemon=True).start()
    except RuntimeError:
        _native.log_to_fd(-1, 0)
        os.close(reader)
        raise


def _forward(reader: int, logger: logging.Logger) -> None:
    with open(reader, encoding="utf-8", errors="replace") as lines:
        for line in lines:
            number, time_ns, message = line.removesuffix("\n").split(" ", 2)
            level = _LEVELS[int(number)]
            if not logger.isEnabledFor(level):
                continue
            record = logger.makeRecord(logger.name, level, "aspen", 0, message, (), None)
            record.created, record.msecs = int(time_ns) / 1e9, int(time_ns) // 10**6 % 1000
            try:
                logger.handle(record)
            except Exception:
                traceback.print_exc()


def _deliver_last_lines() -> None:
    for thread in threading.enumerate():
        if thread.name == _THREAD_NAME:
            _native.log_to_fd(-1, 0)
            thread.join(1)


_exit.stoppers.append(_deliver_last_lines)
