"""Who starts an operation: its handler and its task, for the inspector and for inherited deadlines.

The extension reads `handler` and `_native.task` whenever an operation starts (src/origin.cc).
"""

from __future__ import annotations

import itertools
import os
import sys
import traceback
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from threading import get_ident
from typing import TYPE_CHECKING

from .. import _native
from . import _gevent
from ._lazy import asyncio
from ._process_pools import clear_worker_context

if TYPE_CHECKING:
    from .._rpc._rpc_nested import Parent

handler = _native.handler
parent: ContextVar[Parent | None] = ContextVar("aspen.parent_call", default=None)

_task_numbers = itertools.count(10_000_001)  # above all ids of threads
_numbers: weakref.WeakKeyDictionary[object, int] = weakref.WeakKeyDictionary()
_GATHERED_MAX = 16
# The functions that run the jobs of concurrent.futures and of anyio, with the variable that has the job.
_POOL_JOBS = {"_WorkItem.run": "self", "WorkerThread.run": "future"}

os.register_at_fork(after_in_child=clear_worker_context)


@contextmanager
def detached() -> Iterator[None]:
    """Operations and tasks started in this block do not inherit the handler's deadline, and may outlive its call."""
    in_call, in_handler = parent.set(None), handler.set(0)
    try:
        yield
    finally:
        handler.reset(in_handler)
        parent.reset(in_call)


def number_task() -> None:
    """Gives the running task, greenlet or job of a thread pool a number. Only an acquire pays for that."""
    loop = asyncio._get_running_loop() if "asyncio" in sys.modules else None
    running: Callable[[], object] = _blocking_task if loop is None else partial(_asyncio_task, loop)
    if (task := running()) is None:
        return
    own, owner, thread = _numbers.setdefault(task, next(_task_numbers)), weakref.ref(task), get_ident()

    # What it starts gets a copy of the variable. It waits only for those that it gathers.
    def number() -> int:
        if (numbered := owner()) is None or get_ident() != thread:
            return 0
        current = running()
        if current is numbered:
            return own
        gathered = getattr(getattr(numbered, "_fut_waiter", None), "_children", ())
        return own if current in gathered[:_GATHERED_MAX] else 0

    _native.task.set(number)


def _asyncio_task(loop: asyncio.AbstractEventLoop) -> object:
    """In Python 3.11, `wait_for` runs its argument as a task. That stands for the task that called it."""
    task = asyncio.current_task(loop)
    for callback, _ in getattr(task, "_callbacks", None) or ():
        if isinstance(callback, partial) and getattr(callback.func, "__name__", "") == "_release_waiter":
            for wake, _ in callback.args[0]._callbacks or ():
                return getattr(wake, "__self__", task)
    return task


def _blocking_task() -> object:
    """None for a plain thread. A pool's thread goes on to unrelated jobs while an earlier job's lock is still held."""
    if (greenlet := _gevent.current()) is not None:
        return greenlet
    for frame, _ in traceback.walk_stack(sys._getframe()):
        variable = _POOL_JOBS.get(frame.f_code.co_qualname)
        if variable and frame.f_globals.get("__name__", "").startswith(("concurrent.futures.", "anyio.")):
            return frame.f_locals.get(variable)
    return None
