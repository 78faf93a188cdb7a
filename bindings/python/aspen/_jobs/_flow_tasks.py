"""The tasks of an async workflow's function, or of one compensation: whether all are blocked, and who woke them."""

from __future__ import annotations

import asyncio
import os
import sys
import sysconfig
import types
import zlib
from collections.abc import Callable, Coroutine, Generator
from contextvars import Context, copy_context
from typing import Any

from .. import _native
from .._base._callables import awaited
from .._base._defaults import warn_of_conflict
from . import _flow_python311
from ._flow_base import FlowBase
from ._flow_commands import Action, Command, Outcome
from ._flow_loop import Scope, WrappedLoop, scope
from ._flow_timers import Timer, Timers
from ._job_attempt import Suspended

# A function that polls with `sleep(0)` counts as blocked after so many iterations of the loop.
_ITERATIONS_MAX = 100_000
_LIBRARIES = (*(sysconfig.get_path(name) for name in ("stdlib", "purelib")), os.path.dirname(os.path.dirname(__file__)))
_ASYNCIO = os.path.dirname(asyncio.__file__)
_OWN_WAITS = (
    *(os.path.join(_ASYNCIO, name) for name in ("locks.py", "queues.py", "tasks.py", "taskgroups.py")),
    os.path.dirname(__file__),
)


@types.coroutine
def _next_iteration() -> Generator[None, None, None]:
    yield


class Branch(asyncio.Task[Any]):
    """Hashed by its number, so that a set of tasks has the same order in every replay."""

    def __init__(self, coroutine: Any, number: int, salt: int, **options: Any) -> None:
        self.number = number
        self._hash = salt + number
        self.strayed: int | None = None  # its commands since something else than the flow woke it
        self.unordered: tuple[int, int] | None = None  # which call of `as_completed` started it, and as which task
        super().__init__(coroutine, **options)

    def __hash__(self) -> int:
        return self._hash


def _is_started_by_address() -> bool:
    """Only to refuse it: `asyncio.as_completed` starts coroutines in the order of a set."""
    frame = sys._getframe(3)
    while frame.f_back is not None and frame.f_code.co_filename == _OWN_WAITS[2]:
        if frame.f_code.co_qualname.startswith(("as_completed", "_AsCompletedIterator")):
            return True
        frame = frame.f_back
    return False


def _foreign_wait(task: asyncio.Task[Any]) -> str | None:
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


class Routine:
    """Runs `body` in a task. The tasks that it creates belong to it too."""

    def __init__(self, flow: FlowBase, real: WrappedLoop, body: Callable[[], object], is_function: bool) -> None:
        _flow_python311.install()
        self.is_ordered = flow._ordered
        self._commands = flow._commands
        self._real = real
        self._loop = asyncio.get_running_loop()
        self._sleeps_are_durable = flow._sleeps_are_durable and is_function
        self._warns_of_sleep = flow._warns_of_sleep
        self._timers = Timers(self._loop, real, self._commands)
        self._scope = Scope(self, self._loop)
        self._tasks: list[Branch] = []
        self._waiters: dict[asyncio.Future[None], tuple[Outcome, ...]] = {}
        self._names: dict[tuple[int, int, str], int] = {}  # of the commands of unordered tasks
        self._salt = zlib.crc32(flow.id.encode()) << 20
        self._turns = 0
        self._busy = True  # a callback of its own may be ready
        self._scheduled = False  # one was added since the last look
        self._watched = 0  # iterations of work outside a turn
        self._timing = _native.JOBS_TIMING_TURN
        self.outcome = Outcome()
        self._timers.freeze()
        self._context = copy_context()
        self._context.run(scope.set, self._scope)
        self.solo: asyncio.Future[list[Action]] | None = None
        self._context.run(self.create_task, self._main(body), {})
        # While it has one task that awaits only the flow, that task takes its own turns, which is much cheaper. The
        # result is the actions that it leaves to the attempt's task.
        self.solo = self._loop.create_future()

    async def _main(self, body: Callable[[], object]) -> None:
        value, error = None, None
        try:
            value = await awaited(body())
        except (KeyboardInterrupt, GeneratorExit):
            raise
        except BaseException as failure:
            error = failure
        if not self._commands.fenced:
            # The tasks that it has just cancelled would come too late to say so.
            for outcome in [one for waiter, some in self._waiters.items() if waiter.cancelled() for one in some]:
                self._commands.set_withdrawn(outcome, True, _native.JOBS_CHANGE_ABANDON)
            self._commands.settle(self.outcome, value, error)
            self._commands.end(error)
        self.end_solo()

    def end_solo(self, actions: list[Action] | None = None) -> None:
        if (solo := self.solo) is not None:
            self.solo = None
            if not solo.done():
                solo.set_result(actions or [])

    # ---- what the loop's wrappers call ----

    def scheduled(self, callback: object, is_foreign: bool) -> None:
        self._scheduled = True
        if self.solo is not None:
            self.end_solo()
            if is_foreign:
                self._timers.catch_up()
        if type(task := getattr(callback, "__self__", None)) is Branch:
            task.strayed = 0 if is_foreign else None
        if not self._busy:
            self._busy, self._watched = True, 1
            self._timing = _native.JOBS_TIMING_RACE if self._commands.open else _native.JOBS_TIMING_STRAY
            self._timers.freeze()
            self._real.call_soon(self._watch, context=Context())

    def create_task(self, coroutine: Coroutine[Any, Any, Any], options: dict[str, Any]) -> asyncio.Task[Any]:
        self.end_solo()  # an eager task runs before anything is scheduled
        task = Branch(coroutine, len(self._tasks), self._salt, loop=self._loop, **options)
        if self._tasks:
            task.unordered = getattr(asyncio.current_task(self._loop), "unordered", None)
            if type(coroutine) is types.CoroutineType and _is_started_by_address():
                task.unordered = self._turns, task.number
        self._tasks.append(task)
        return task

    def add_timer(self, when: float, callback: Callable[..., object], args: tuple[Any, ...], context: Context) -> Timer:
        timer = self._timers.add(when, callback, args, context)
        self.scheduled(None, False)
        return timer

    def time(self) -> float:
        return self._timers.time()

    # ---- turns ----

    def _watch(self) -> None:
        if self._watched and self._scheduled and self._watched < _ITERATIONS_MAX:
            self._scheduled = False
            self._watched += 1
            self._real.call_soon(self._watch)
        elif self._watched:
            self._on_blocked()

    async def until_blocked(self) -> None:
        self._busy, self._watched = True, 0
        for _ in range(_ITERATIONS_MAX):
            if not self._scheduled:
                break
            self._scheduled = False
            await _next_iteration()
        self._on_blocked()

    def _on_blocked(self) -> None:
        self._busy, self._scheduled, self._watched = False, False, 0
        is_durable = self.is_ordered and not self._commands.fenced
        self._timers.on_blocked(self._issue_timer if is_durable else None, self._sleeps_are_durable)

    def _issue_timer(self, command: Command) -> None:
        if self._warns_of_sleep and command.kind == _native.JOBS_COMMAND_SLEEP:
            warn_of_conflict("asyncio_sleep", "a strict workflow records an asyncio.sleep of 1 s or more")
        timing = min(self._timing, _native.JOBS_TIMING_STRAY)
        self._commands.issue(command, True, timing)

    def deliver(self, action: Action) -> None:
        self._busy, self._timing = True, _native.JOBS_TIMING_TURN
        self._turns += 1
        self._timers.freeze(action[10] / 1000)
        self._context.run(self._commands.deliver, action)

    def deliver_solo(self, action: Action) -> None:
        self._timers.freeze(action[10] / 1000)
        self._commands.deliver(action)

    # ---- what the function calls ----

    def issue(self, command: Command, concurrent: bool) -> Command:
        own, task = scope.get(), asyncio.current_task()
        if own is not None and own.follower is None:  # a task of the function, while a compensation runs
            raise Suspended
        if concurrent or own is not self._scope:
            self.end_solo()
        if own is not self._scope:
            return self._commands.issue(command, concurrent, self._stray_timing(0))
        if type(task) is not Branch:
            return self._commands.issue(command, concurrent, self._timing)
        timing = self._timing
        if task.strayed is not None:
            timing = max(timing, self._stray_timing(task.strayed))
            task.strayed += command.counts_as_open
        if task.unordered is None:
            return self._commands.issue(command, concurrent, timing, task.number)
        call, number = task.unordered
        if self._names.setdefault((call, command.kind, command.name), number) != number:
            timing = _native.JOBS_TIMING_RACE
            command.place += ", which as_completed starts in no fixed order unless it is given tasks,"
        return self._commands.issue(command, concurrent, timing)

    def _stray_timing(self, own_commands: int) -> int:
        return _native.JOBS_TIMING_RACE if self._commands.open > own_commands else _native.JOBS_TIMING_STRAY

    async def wait(self, *outcomes: Outcome) -> None:
        """Until one has ended. Then, or if the task is cancelled, the commands that nobody awaits are withdrawn."""
        future: asyncio.Future[None] = self._loop.create_future()
        self.end_solo()

        def wake() -> None:
            if not future.done():
                future.set_result(None)

        try:
            if not any(outcome.order for outcome in outcomes):
                if self._commands.fenced:
                    raise Suspended
                self._waiters[future] = outcomes
                for outcome in outcomes:
                    self._commands.set_withdrawn(outcome, False)
                    outcome.listeners.append(wake)
                await future
        finally:
            self._waiters.pop(future, None)
            how = _native.JOBS_CHANGE_ABANDON if future.cancelled() else _native.JOBS_CHANGE_WITHDRAW
            for outcome in outcomes:
                if wake in outcome.listeners:
                    outcome.listeners.remove(wake)
                if not outcome.listeners and self._scope.follower is not None:
                    self._commands.set_withdrawn(outcome, True, how)

    def is_main_task(self) -> bool:
        return asyncio.current_task() in self._tasks[:1]

    # ---- the end ----

    def stop(self, is_cancelled: bool) -> None:
        """Unwinds it, unless it has ended. Other tasks of a function that has ended go on, without the flow."""
        self._commands.fenced = True
        self._scope.follower = None
        self._watched = 0
        self._timers.close()
        alive = [task for task in self._tasks if not task.done()]
        if self.outcome.order:
            for waiter in self._waiters:
                waiter.cancel()
        elif len(alive) == 1 and self._waiters and not is_cancelled:
            for waiter in self._waiters:
                if not waiter.done():
                    waiter.set_exception(Suspended())
        else:
            for place in filter(None, map(_foreign_wait, alive)):
                self._commands.report_stray(place)
                break
            for task in alive:
                task.cancel()

    async def until_unwound(self) -> None:
        if self._tasks and not self._tasks[0].done():
            await asyncio.wait(self._tasks[:1])
        # Their contexts refer to the flow, and a cycle for each attempt would keep the collector busy.
        self._tasks.clear()
        self._context = Context()
