"""Reads the stacks and the bytecode of a workflow, for its checks and errors."""

from __future__ import annotations

import asyncio
import dis
import os
import sys
import sysconfig
from collections.abc import Iterator
from functools import lru_cache
from types import CodeType, FunctionType
from typing import Any

from ._python311 import install as order_python311

__all__ = ["caller", "captured", "foreign_wait", "is_started_by_address", "order_python311"]

_PACKAGE = __name__.partition(".")[0] + "."
_JOBS = os.path.dirname(os.path.dirname(__file__))
_LIBRARIES = (*(sysconfig.get_path(name) for name in ("stdlib", "purelib")), os.path.dirname(_JOBS))
_ASYNCIO = os.path.dirname(asyncio.__file__)
_OWN_WAITS = (
    *(os.path.join(_ASYNCIO, name) for name in ("locks.py", "queues.py", "tasks.py", "taskgroups.py")),
    _JOBS,
)


def caller() -> str:
    """The file and line of the program's call, for errors."""
    frame = sys._getframe(2)
    while frame.f_back is not None and frame.f_globals.get("__name__", "").startswith(_PACKAGE):
        frame = frame.f_back
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"


@lru_cache(1024)
def _changes_captured(code: CodeType) -> bool:
    return any(one.opname == "STORE_DEREF" for one in dis.get_instructions(code))


def captured(function: object) -> Iterator[object]:
    if isinstance(function, FunctionType) and function.__closure__ and not _changes_captured(function.__code__):
        yield from (cell.cell_contents for cell in function.__closure__)


def is_started_by_address() -> bool:
    """Only to refuse it: `asyncio.as_completed` starts coroutines in the order of a set."""
    frame = sys._getframe(3)
    while frame.f_back is not None and frame.f_code.co_filename == _OWN_WAITS[2]:
        if frame.f_code.co_qualname.startswith(("as_completed", "_AsCompletedIterator")):
            return True
        frame = frame.f_back
    return False


def foreign_wait(task: asyncio.Task[Any]) -> str | None:
    """Only for an error: the program's line, if the task waits for a library or a thread."""
    frames = []
    coroutine: Any = task.get_coro()
    while (frame := getattr(coroutine, "cr_frame", None)) is not None:
        frames.append(frame)
        coroutine = coroutine.cr_await
    if not frames or frames[-1].f_code.co_filename.startswith(_OWN_WAITS):
        return None
    waiter = getattr(task, "_fut_waiter", None)
    own = [frame for frame in frames if not frame.f_code.co_filename.startswith(_LIBRARIES)]
    is_chained = any("_chain_future" in repr(callback) for callback, _ in getattr(waiter, "_callbacks", None) or ())
    if type(waiter) is not asyncio.Future or (frames[-1] in own and not is_chained):
        return None
    frame = (own or frames)[-1]
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"
