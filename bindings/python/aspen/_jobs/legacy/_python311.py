"""Makes a workflow's tasks run in the same order on Python 3.11 as on later versions.

Steps of one name are told apart by their order, so a run that moves to another version needs the same one. Python 3.11
takes more iterations of the loop in two places: `wait_for` starts a task, and `gather` waits for futures that are done.
tests/test_workflow_scheduling.py has the numbers.
"""

from __future__ import annotations

import asyncio
import functools
import sys
import threading
from collections.abc import Awaitable, Callable
from types import FunctionType
from typing import Any

from .._flow_loop import scope

_installing = threading.Lock()


def _is_ordered() -> bool:
    """False outside a workflow's function, and in a run of an earlier release, which keeps the order that it had."""
    own = scope.get()
    return own is not None and own.follower is not None and own.follower.is_ordered


async def _within(awaitable: Awaitable[Any], timeout: float) -> Any:
    async with asyncio.timeout(timeout):
        return await awaitable


def _wait_for(real: Callable[..., Any], fut: Awaitable[Any], timeout: float | None) -> Any:
    return _within(fut, timeout) if _is_ordered() and timeout is not None and timeout > 0 else real(fut, timeout)


def _gather(real: Callable[..., Any], awaitables: tuple[Any, ...], return_exceptions: bool) -> Any:
    gathered = real(*awaitables, return_exceptions=return_exceptions)
    results = []
    for one in awaitables if _is_ordered() else ():
        if asyncio.isfuture(one) and one.done():
            error = asyncio.CancelledError() if one.cancelled() else one.exception()
            if error is not None and not return_exceptions:
                gathered.set_exception(error)
                break
            results.append(one.result() if error is None else error)
    if results and len(results) == len(awaitables):
        gathered.set_result(results)
    return gathered


# The code of these two runs with asyncio's globals, so it gets all that it needs as arguments.
async def wait_for(fut: Any, timeout: Any, *, _real: Any = None, _either: Any = _wait_for) -> Any:
    return await _either(_real, fut, timeout)


def gather(*awaitables: Any, return_exceptions: bool = False, _real: Any = None, _either: Any = _gather) -> Any:
    return _either(_real, awaitables, return_exceptions)


def _replace_code(function: Any, replacement: Any) -> None:
    """Replacing the module's attribute would miss `from asyncio import wait_for`."""
    while function.__globals__ is not vars(asyncio.tasks):  # a tracer has wrapped it
        if (function := getattr(function, "__wrapped__", None)) is None:
            return
    if function.__code__ is not replacement.__code__:
        real = function.__wrapped__ = FunctionType(function.__code__, function.__globals__)
        real.__kwdefaults__ = function.__kwdefaults__
        function.__kwdefaults__ = {**replacement.__kwdefaults__, "_real": real}
        function.__code__ = replacement.__code__


@functools.cache
def install() -> None:
    """Lasts as long as the process. Other tasks than a workflow's keep their behaviour."""
    if sys.version_info[:2] == (3, 11):
        with _installing:
            _replace_code(asyncio.tasks.wait_for, wait_for)
            _replace_code(asyncio.tasks.gather, gather)
