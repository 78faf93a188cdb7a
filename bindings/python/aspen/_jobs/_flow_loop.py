"""Follows a workflow's tasks on the program's own event loop.

A run has to know when all its tasks are blocked, and its timers have to be commands. A loop of its own would not do:
released programs share sessions and locks between the function and its steps. So while any run is in progress, six
methods of the loop object are wrapped. They act only in the run's context, and pass all other calls on.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine
from contextvars import Context, ContextVar, copy_context
from typing import Any, Protocol


class Follower(Protocol):
    is_ordered: bool
    threads: set[asyncio.Future[Any]]

    def scheduled(self, callback: object, is_foreign: bool) -> None: ...
    def create_task(self, coroutine: Coroutine[Any, Any, Any], options: dict[str, Any]) -> asyncio.Task[Any]: ...
    def add_timer(
        self, when: float, callback: Callable[..., object], args: tuple[Any, ...], context: Context
    ) -> Any: ...
    def time(self) -> float: ...


class Scope:
    """What the tasks of one function or compensation have in their context."""

    __slots__ = ("follower", "loop")

    def __init__(self, follower: Follower, loop: asyncio.AbstractEventLoop) -> None:
        self.follower: Follower | None = follower  # None once it has ended
        self.loop = loop


scope: ContextVar[Scope | None] = ContextVar("aspen.workflow_scope", default=None)

_wrapped: dict[asyncio.AbstractEventLoop, WrappedLoop] = {}


class WrappedLoop:
    """A loop's own methods, while wrappers stand in for them."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._users = 0
        self.call_soon, self.call_later, self.time = (loop.call_soon, loop.call_later, loop.time)
        self._call_at, self._create_task, self._run_in_executor = loop.call_at, loop.create_task, loop.run_in_executor
        wrappers: dict[str, object] = {
            "call_soon": self._soon,
            "call_at": self._at,
            "call_later": self._later,
            "create_task": self._task,
            "run_in_executor": self._executor,
            "time": self._time,
        }
        if not hasattr(loop, "__dict__"):
            raise TypeError(f"a workflow cannot run on a {type(loop).__name__}; use asyncio's event loop or uvloop")
        self._replaced = {name: vars(loop).get(name) for name in wrappers}
        for name, wrapper in wrappers.items():
            setattr(loop, name, wrapper)

    @staticmethod
    def acquire(loop: asyncio.AbstractEventLoop) -> WrappedLoop:
        if loop not in _wrapped:
            _wrapped[loop] = WrappedLoop(loop)
        _wrapped[loop]._users += 1
        return _wrapped[loop]

    def has_one_run(self) -> bool:
        return self._users == 1

    def release(self) -> None:
        self._users -= 1
        if self._users:
            return
        del _wrapped[self._loop]
        for name, replaced in self._replaced.items():
            if replaced is None:
                delattr(self._loop, name)
            else:
                setattr(self._loop, name, replaced)

    def _follower(self, context: Context | None = None) -> Follower | None:
        own = scope.get() if context is None else context.get(scope)
        return own.follower if own is not None and own.loop is self._loop else None

    def _soon(self, callback: Callable[..., object], *args: Any, context: Context | None = None) -> asyncio.Handle:
        handle = self.call_soon(callback, *args, context=context)
        own = scope.get() if context is None else context.get(scope)
        if own is not None and own.follower is not None and own.loop is self._loop:
            own.follower.scheduled(callback, scope.get() is not own)
        return handle

    def _at(self, when: float, callback: Callable[..., object], *args: Any, context: Context | None = None) -> Any:
        if (follower := self._follower(context)) is None:
            return self._call_at(when, callback, *args, context=context)
        return follower.add_timer(when, callback, args, copy_context() if context is None else context)

    def _later(self, delay: float, callback: Callable[..., object], *args: Any, context: Context | None = None) -> Any:
        if (follower := self._follower(context)) is None:
            return self.call_later(delay, callback, *args, context=context)
        return self._at(follower.time() + delay, callback, *args, context=context)

    def _task(self, coro: Any, **options: Any) -> asyncio.Task[Any]:
        follower = self._follower(options.get("context"))
        return self._create_task(coro, **options) if follower is None else follower.create_task(coro, options)

    def _executor(self, executor: Any, func: Callable[..., object], *args: Any) -> asyncio.Future[Any]:
        future = self._run_in_executor(executor, func, *args)
        if (follower := self._follower()) is not None:
            follower.threads.add(future)
            future.add_done_callback(follower.threads.discard, context=Context())
        return future

    def _time(self) -> float:
        follower = self._follower()
        return self.time() if follower is None else follower.time()
