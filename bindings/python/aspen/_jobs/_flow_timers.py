"""The clock and the timers of an async workflow: `asyncio.sleep`, `timeout` and `wait_for` in its function.

A timer becomes a command as soon as a replay has to know when it fired, which is when the function blocks with a
command open beside it. Until then it is *plain*, so sequential code may use libraries that set timers.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from contextvars import Context
from typing import Any

from .. import _native
from ._flow_commands import Command, Commands
from ._flow_loop import WrappedLoop

# In a strict workflow, an `asyncio.sleep` of this length frees the worker, as `flow.sleep` does.
DURABLE_SLEEP_SECONDS = 1


class Timer:
    """Stands in for an `asyncio.TimerHandle`."""

    def __init__(
        self, timers: Timers, when: float, callback: Callable[..., object], args: tuple[Any, ...], context: Context
    ) -> None:
        self._timers = timers
        self._when = when
        self._cancelled = False
        self.call = callback, args, context
        self.is_sleep = getattr(callback, "__name__", "") == "_set_result_unless_cancelled"
        self.seconds = round(when - timers.time(), 6)
        self.command: Command | None = None
        self.handle: asyncio.Handle | None = None  # once the loop has it

    def when(self) -> float:
        return self._when

    def cancelled(self) -> bool:
        return self._cancelled

    def cancel(self) -> None:
        self._cancelled = True
        self._timers.remove(self)
        if self.handle is not None:
            self.handle.cancel()


class Timers:
    """The clock stands still while the function runs, and otherwise has the time of the last event."""

    def __init__(self, loop: asyncio.AbstractEventLoop, real: WrappedLoop, commands: Commands) -> None:
        self._loop = loop
        self._real = real
        self._commands = commands
        self._origin = self._now = self._measured = real.time()
        self._frozen = False
        self._plain: dict[Timer, None] = {}
        self._durable: dict[Timer, None] = {}
        self._alarm: asyncio.TimerHandle | None = None

    def time(self) -> float:
        return self._now if self._frozen else self._now + self._real.time() - self._measured

    def freeze(self, elapsed: float | None = None) -> None:
        """`elapsed` is an event's time since the start of the run."""
        self._set(self.time() if elapsed is None else self._origin + elapsed)

    def catch_up(self) -> None:
        """The function has waited for something else than the flow, unnoticed."""
        self._frozen = False
        self.freeze()

    def _set(self, now: float) -> None:
        self._now, self._measured, self._frozen = (max(self._now, now), self._real.time(), True)

    def add(self, when: float, callback: Callable[..., object], args: tuple[Any, ...], context: Context) -> Timer:
        timer = Timer(self, when, callback, args, context)
        self._plain[timer] = None
        return timer

    def remove(self, timer: Timer) -> None:
        self._plain.pop(timer, None)
        self._durable.pop(timer, None)
        if timer.command is not None:
            self._commands.set_withdrawn(timer.command, True)

    def on_blocked(self, issue: Callable[[Command], object] | None, sleeps_are_durable: bool) -> None:
        """`issue` is None if no timer can be a command."""
        self._disarm()
        if self._plain and issue is not None:
            self._promote(issue, sleeps_are_durable)
        self._frozen = False
        if self._plain:
            first = min(self._plain, key=Timer.when)
            delay = max(first.when() - self.time(), 0)
            self._alarm = Context().run(self._real.call_later, delay, self._fire, first)

    def _promote(self, issue: Callable[[Command], object], sleeps_are_durable: bool) -> None:
        def is_long(timer: Timer) -> bool:
            return sleeps_are_durable and timer.is_sleep and timer.seconds >= DURABLE_SLEEP_SECONDS

        # Timeouts around one another need no order.
        if not (
            self._commands.open
            or any(map(is_long, self._plain))
            or (self._durable and any(timer.is_sleep for timers in (self._plain, self._durable) for timer in timers))
        ):
            return
        for timer in sorted(self._plain, key=lambda timer: timer.seconds):
            kind = _native.JOBS_COMMAND_SLEEP if is_long(timer) else _native.JOBS_COMMAND_DEADLINE
            timer.command = Command(kind, "asyncio" if timer.is_sleep else "", "")
            timer.command.duration_ns = int(min(max(timer.when() - self._now, 0), 3650 * 86400) * 1e9)
            timer.command.listeners.append(lambda timer=timer: self._fire(timer))  # type: ignore[misc]
            self._durable[timer] = None
            issue(timer.command)
        self._plain.clear()

    def _fire(self, timer: Timer) -> None:
        if timer in self._plain or timer in self._durable:
            self.remove(timer)
            self._set(timer.when())
            callback, args, context = timer.call
            timer.handle = context.copy().run(self._loop.call_soon, callback, *args, context=context)
        elif self._plain and not self._frozen:
            self.on_blocked(None, False)

    def _disarm(self) -> None:
        if self._alarm is not None:
            self._alarm.cancel()
            self._alarm = None

    def close(self) -> None:
        """Leaves the remaining timers to the loop. Requires: its wrappers no longer act for this function."""
        self._disarm()
        for timer in (*self._plain, *self._durable):
            callback, args, context = timer.call
            delay = max(timer.when() - self.time(), 0)
            timer.handle = self._real.call_later(delay, callback, *args, context=context)
        self._plain.clear()
        self._durable.clear()
