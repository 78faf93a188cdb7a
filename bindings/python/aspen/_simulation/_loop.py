"""An asyncio event loop that waits in virtual time."""

from __future__ import annotations

import asyncio
import selectors
from collections.abc import Callable
from functools import partial
from typing import Any

from ._scheduler import Fiber, NotReplayable, Scheduler, current

# A task that polls with `sleep(0)` would stop the clock, so this many iterations without a wait take a millisecond.
_BUSY_ITERATIONS_MAX = 1000
_UNWINDING_ITERATIONS_MAX = 200

_select = selectors.EpollSelector.select


class _Task(asyncio.Task[Any]):
    """Hashed by its number and not by its address, so that sets of tasks have the same order in every run."""

    def __init__(self, loop: VirtualLoop, coroutine: Any, **options: Any) -> None:
        self._serial = next(loop.scheduler.serials)
        super().__init__(coroutine, loop=loop, **options)
        loop.scheduler.tasks[self._serial] = self

    def __hash__(self) -> int:
        return self._serial


class _Future(asyncio.Future[Any]):
    def __init__(self, loop: VirtualLoop) -> None:
        self._serial = next(loop.scheduler.serials)
        super().__init__(loop=loop)

    def __hash__(self) -> int:
        return self._serial


class _Selector(selectors.EpollSelector):
    def __init__(self, loop: VirtualLoop) -> None:
        super().__init__()
        self._loop: Any = loop
        self._busy = 0
        self._unwinding = 0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        fiber, poll = current(), partial(_select, self)
        if fiber is None:
            return poll(timeout)
        self._busy = self._busy + 1 if timeout == 0 else 0
        if fiber.scheduler.ended:
            self._cancel_tasks(fiber, timeout)
        elif timeout != 0:
            fiber.park(lambda: self._loop._ready or poll(0), timeout)
        elif self._busy % _BUSY_ITERATIONS_MAX == 0:
            fiber.park(bool, 0.001)
        return poll(0)

    def _cancel_tasks(self, fiber: Fiber, timeout: float | None) -> None:
        self._unwinding += 1
        if self._unwinding > _UNWINDING_ITERATIONS_MAX:
            fiber.unwind()
        for task in asyncio.all_tasks(self._loop) if timeout != 0 else ():
            task.cancel()


class VirtualLoop(asyncio.SelectorEventLoop):
    def __init__(self, scheduler: Scheduler) -> None:
        self.scheduler = scheduler
        super().__init__(_Selector(self))
        self._clock_resolution = 1e-6  # a float cannot hold the nanoseconds of a long run
        self.set_task_factory(_Task)  # type: ignore[arg-type]

    def create_future(self) -> asyncio.Future[Any]:
        return _Future(self)

    def call_soon_threadsafe(self, callback: Callable[..., object], *args: Any, context: Any = None) -> asyncio.Handle:  # type: ignore[override]
        if current() is None:
            advice = "start threads inside the test"
            self.scheduler.fail(NotReplayable(f"a thread from outside the simulation woke an event loop; {advice}"))
        return super().call_soon_threadsafe(callback, *args, context=context)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        """An exception that nobody has retrieved fails the test."""
        error = context.get("exception")
        if error is not None and "task" not in context and not isinstance(context.get("future"), _Future):
            self.scheduler.fail(error)
        elif not self.scheduler.stopping:
            super().default_exception_handler(context)
