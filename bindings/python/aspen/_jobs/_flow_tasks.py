"""The tasks of an async workflow's function, or of one compensation: whether all are blocked, and who woke them."""

from __future__ import annotations

import asyncio
import logging
import types
import zlib
from collections.abc import Callable, Coroutine, Generator
from contextvars import Context, copy_context
from typing import Any

from .. import _native
from .._base._callables import awaited
from .._base._defaults import warn_of_conflict
from ._flow_base import FlowBase
from ._flow_batches import Batch, Batches
from ._flow_commands import Action, Command, Outcome
from ._flow_loop import Scope, WrappedLoop, scope
from ._flow_timers import Timer, Timers
from ._job_attempt import Suspended
from ._lazy import _inference

# A function that polls with `sleep(0)` counts as blocked after so many iterations of the loop.
_ITERATIONS_MAX = 100_000

_log = logging.getLogger("aspen")


@types.coroutine
def _next_iteration() -> Generator[None, None, None]:
    yield


class Branch(asyncio.Task[Any]):
    """Hashed by its number, so that a set of tasks has the same order in every replay."""

    def __init__(self, coroutine: Any, number: int, salt: int, batches: Batches | None, **options: Any) -> None:
        self.number = number
        self._hash = salt + number
        self._batches = batches
        self.is_bare = type(coroutine) is types.CoroutineType
        self.strayed: int | None = None  # its commands since something else than the flow woke it
        self.batches: tuple[tuple[Batch, int], ...] = ()  # of itself and its ancestors, with that task's number
        self.is_observed = False  # something has asked for its outcome
        super().__init__(coroutine, **options)

    def __hash__(self) -> int:
        if self._batches is not None:
            self._batches.hashed(self.number)
        return self._hash

    def add_done_callback(self, fn: Callable[[Any], object], /, **options: Any) -> None:
        super().add_done_callback(fn, **options)
        if self._batches is not None and (batch := self._batches.join(self.number, fn, self.is_bare)):
            self.batches += ((batch, self.number),)

    def __await__(self) -> Generator[Any, None, Any]:
        self.is_observed = self.done()  # otherwise the task that it wakes calls `result`
        return super().__await__()

    def result(self) -> Any:
        self.is_observed = self.done()
        return super().result()

    def exception(self) -> BaseException | None:
        self.is_observed = self.done()
        return super().exception()

    def failure(self) -> BaseException | None:
        """Unlike `exception`, it does not count as awaiting it."""
        error = super().exception() if self.done() and not self.cancelled() else None
        return None if isinstance(error, Suspended) else error


class Routine:
    """Runs `body` in a task. The tasks that it creates belong to it too."""

    def __init__(self, flow: FlowBase, real: WrappedLoop, body: Callable[[], object], is_function: bool) -> None:
        self._infers = flow._infers
        if self._infers:
            _inference.order_python311()
        self._job = flow.id
        self.is_ordered = flow._ordered
        self._commands = flow._commands
        self._real = real
        self._loop = asyncio.get_running_loop()
        self._sleeps_are_durable = flow._sleeps_are_durable and is_function
        self._warns_of_sleep = flow._warns_of_sleep
        self._timers = Timers(self._loop, real, self._commands)
        self._scope = Scope(self, self._loop)
        self._tasks: list[Branch] = []
        self._woken: dict[int, Branch] = {}  # since the last report of branches
        self._failed: list[Branch] = []  # that were reported
        self.threads: set[asyncio.Future[Any]] = set()  # that its tasks wait for
        self._waiters: dict[asyncio.Future[None], tuple[Outcome, ...]] = {}
        self._batches: Batches | None = None
        self._inferred: dict[int, Batch] = {}  # by turn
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
        # While the run has one task, that task gets its outcomes directly. This future ends with that state.
        self.fast_path: asyncio.Future[list[Action]] | None = None
        self._context.run(self.create_task, self._main(body), {})
        # While it has one task that awaits only the flow, that task takes its own turns, which is much cheaper. The
        # result is the actions that it leaves to the attempt's task.
        self.fast_path = self._loop.create_future()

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
            self.report_branches()
            self._commands.settle(self.outcome, value, error)
            self._commands.end(error)
        self.end_fast_path()

    def end_fast_path(self, actions: list[Action] | None = None) -> None:
        if (fast_path := self.fast_path) is not None:
            self.fast_path = None
            if not fast_path.done():
                fast_path.set_result(actions or [])

    # ---- what the loop's wrappers call ----

    def scheduled(self, callback: object, is_foreign: bool) -> None:
        self._scheduled = True
        if self.fast_path is not None:
            self.end_fast_path()
            if is_foreign:
                self._timers.catch_up()
        if type(task := getattr(callback, "__self__", None)) is Branch:
            task.strayed = 0 if is_foreign else None
            self._woken[task.number] = task
        if not self._busy:
            self._busy, self._watched = True, 1
            self._timing = _native.JOBS_TIMING_RACE if self._commands.open else _native.JOBS_TIMING_STRAY
            self._timers.freeze()
            self._real.call_soon(self._watch, context=Context())

    def create_task(self, coroutine: Coroutine[Any, Any, Any], options: dict[str, Any]) -> asyncio.Task[Any]:
        self.end_fast_path()  # an eager task runs before anything is scheduled
        if self._tasks and not self._infers:
            self._batches = self._batches or Batches()
        task = Branch(coroutine, len(self._tasks), self._salt, self._batches, loop=self._loop, **options)
        if self._tasks:
            task.batches = getattr(asyncio.current_task(self._loop), "batches", ())
            if self._batches is not None:
                self._batches.created(task.number)
            elif task.is_bare and _inference.is_started_by_address():
                task.batches = ((self._inferred.setdefault(self._turns, Batch(2, True)), task.number),)
        self._tasks.append(task)
        self._woken[task.number] = task
        return task

    def add_timer(self, when: float, callback: Callable[..., object], args: tuple[Any, ...], context: Context) -> Timer:
        timer = self._timers.add(when, callback, args, context)
        self.scheduled(None, False)
        return timer

    def time(self) -> float:
        return self._timers.time()

    # ---- turns ----

    def _watch(self) -> None:
        if self._watched and self._watched < _ITERATIONS_MAX and self._can_go_on():
            self._scheduled = False
            self._watched += 1
            self._real.call_soon(self._watch)
        elif self._watched:
            self._on_blocked()

    async def until_blocked(self) -> None:
        self._busy, self._watched = True, 0
        for _ in range(_ITERATIONS_MAX):
            if not self._can_go_on():
                break
            self._scheduled = False
            await _next_iteration()
        self._on_blocked()

    def _can_go_on(self) -> bool:
        return self._scheduled or bool(self._commands.conditions and self._context.run(self._commands.meet_condition))

    def report_branches(self) -> None:
        """Tells the engine which tasks have failed without being awaited."""
        for task in self._failed:
            if task.is_observed:
                self._commands.report_branch(task.number, None)
        self._failed = [task for task in self._failed if not task.is_observed]
        for task in self._woken.values():
            if not task.is_observed and (error := task.failure()) is not None:
                self._commands.report_branch(task.number, error)
                self._failed.append(task)
        self._woken = {number: task for number, task in self._woken.items() if task is asyncio.current_task(self._loop)}

    def _on_blocked(self) -> None:
        self.report_branches()
        self._busy, self._scheduled, self._watched, self._batches = False, False, 0, None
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
        self._timers.freeze(action.time_ms / 1000)
        self._context.run(self._commands.deliver, action)

    def deliver_on_fast_path(self, action: Action) -> None:
        self._timers.freeze(action.time_ms / 1000)
        self._commands.deliver(action)

    # ---- what the function calls ----

    def issue(self, command: Command, concurrent: bool) -> Command:
        own, task = scope.get(), asyncio.current_task()
        if own is not None and own.follower is None:  # a task of the function, while a compensation runs
            raise Suspended
        if concurrent or own is not self._scope:
            self.end_fast_path()
        if own is not self._scope:
            return self._commands.issue(command, concurrent, self._stray_timing(0))
        if type(task) is not Branch:
            return self._commands.issue(command, concurrent, self._timing)
        timing = self._timing
        if task.strayed is not None:
            timing = max(timing, self._stray_timing(task.strayed))
            task.strayed += command.counts_as_open
        unordered = [(batch, number) for batch, number in task.batches if batch.is_unordered]
        if not unordered:
            return self._commands.issue(command, concurrent, timing, task.number)
        if any(batch.users.setdefault((command.kind, command.name), number) != number for batch, number in unordered):
            timing = _native.JOBS_TIMING_RACE
            command.place += ", which as_completed starts in no fixed order unless it is given tasks,"
        return self._commands.issue(command, concurrent, timing)

    def _stray_timing(self, own_commands: int) -> int:
        return _native.JOBS_TIMING_RACE if self._commands.open > own_commands else _native.JOBS_TIMING_STRAY

    async def wait(self, *outcomes: Outcome) -> None:
        """Until one has ended. Then, or if the task is cancelled, the commands that nobody awaits are withdrawn."""
        future: asyncio.Future[None] = self._loop.create_future()
        self.end_fast_path()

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
        for task in alive:
            task.add_done_callback(self._log_failure, context=Context())
        if self.outcome.order:
            for task in self._failed:
                self._log_failure(task)
            for waiter in self._waiters:
                waiter.cancel()
        elif len(alive) == 1 and self._waiters and not is_cancelled:
            for waiter in self._waiters:
                if not waiter.done():
                    waiter.set_exception(Suspended())
        else:
            places = map(_inference.foreign_wait, alive) if self._infers else ("a thread" for _ in self.threads)
            for place in filter(None, places):
                self._commands.report_stray(place)
                break
            for task in alive:
                task.cancel()

    def _log_failure(self, task: Branch) -> None:
        if (error := task.failure()) is not None and not task.is_observed and self.outcome.order:
            _log.error("a branch of job %s failed, and nothing awaited it", self._job, exc_info=error)

    async def until_unwound(self) -> None:
        if self._tasks and not self._tasks[0].done():
            await asyncio.wait(self._tasks[:1])
        # Their contexts refer to the flow, and a cycle for each attempt would keep the collector busy.
        self._tasks.clear()
        self._context = Context()
