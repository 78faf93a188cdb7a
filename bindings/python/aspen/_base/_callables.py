"""Calls the program's functions, whether they are plain or asynchronous.

How a function is declared only suggests where to call it. A lambda or a decorator's wrapper looks plain and may return
an awaitable, so whoever calls a function also looks at its result.
"""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from types import CoroutineType
from typing import TYPE_CHECKING, Any, TypeVar

from ._lazy import asyncio

T = TypeVar("T")

if TYPE_CHECKING:
    Loop = asyncio.AbstractEventLoop | None  # None on a blocking node
else:
    Loop = Any


def is_async(function: object) -> bool:
    """Whether it is declared `async def`, also behind a partial or as an object's `__call__`."""
    while isinstance(function, partial):
        function = function.func
    return callable(function) and (_is_async_def(function) or _is_async_def(type(function).__call__))


def _is_async_def(function: object) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)


def wraps_async(function: Callable[..., object]) -> bool:
    """Whether it is async, or a decorator's wrapper of such a function, which then gets its arguments."""
    return is_async(function) or is_async(inspect.unwrap(function))


def require_plain(result: T, what: str) -> T:
    """For the result of a function that cannot wait, such as a state machine's."""
    if isinstance(result, CoroutineType):
        result.close()
        raise TypeError(f"{what} returned a coroutine; it must be a plain function")
    return result


def require_run(result: object, what: str) -> None:
    """For a result that nobody reads: returning must mean that the work is done."""
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise TypeError(f"{what} returned a generator, whose body would never run; use a plain or async function")


async def awaited(value: object) -> Any:
    if inspect.isawaitable(value):
        value = await value
        while inspect.iscoroutine(value):  # an async wrapper that does not await what it wraps
            value = await value
    return value


class Bridge:
    """Lets a thread wait for awaitables, one at a time. They run on `loop`, or with None on a new loop of that thread.

    A loop shared by a blocking node's handlers would stall, or deadlock, whenever one of them used the node.
    """

    __slots__ = ("_cancelled", "_loop", "_task")

    def __init__(self, loop: Loop) -> None:
        self._loop = loop
        self._cancelled = False
        self._task: asyncio.Task[Any] | None = None

    def resolve(self, value: object) -> Any:
        """The result of an awaitable; any other value as it is. Requires: this thread runs no event loop."""
        if not inspect.isawaitable(value):
            return value
        if self._loop is None:
            result, error = asyncio.run(self._outcome(value))
        else:
            result, error = asyncio.run_coroutine_threadsafe(self._outcome(value), self._loop).result()
        if error is not None:
            raise error
        return result

    def cancel(self) -> None:
        """Cancels the current awaitable and all later ones, from any thread."""
        self._cancelled = True
        if (task := self._task) is not None:
            with suppress(RuntimeError):  # its loop has closed
                task.get_loop().call_soon_threadsafe(task.cancel)

    async def _outcome(self, value: Awaitable[object]) -> tuple[Any, BaseException | None]:
        """Returns the error, because a task that raises SystemExit stops its loop."""
        self._task = task = asyncio.current_task()
        if self._cancelled and task is not None:
            task.cancel()
        try:
            return await awaited(value), None
        except GeneratorExit:
            raise
        except BaseException as error:
            return None, error
        finally:
            self._task = None
