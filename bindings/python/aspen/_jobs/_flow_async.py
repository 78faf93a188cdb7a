"""Workflows whose function is `async def`."""

from __future__ import annotations

import asyncio
import inspect
import itertools
import sys
import types
from collections.abc import Awaitable, Callable, Coroutine, Generator, Iterator, Mapping
from contextlib import suppress
from datetime import datetime
from functools import partial
from typing import Any, NoReturn, TypeVar, Unpack, overload
from uuid import UUID

from .. import _native
from .._actors._actor_calls import Proxy
from .._base import _aio_run
from .._base._callables import awaited, is_async, require_run
from .._base._durations import Duration
from .._base._pool import RETRY_SECONDS, failed_starts
from ._flow_base import Compensation, FlowBase, Selected, first_ended
from ._flow_commands import Action, Command, Outcome, read_actions
from ._flow_handlers import in_handler
from ._flow_loop import WrappedLoop, scope
from ._flow_steps import Plain, Step, StepAttempt, StepPolicy, T, running_step, timed_thread
from ._flow_tasks import Branch, Routine
from ._job_attempt import Suspended
from ._job_calls import JobBase, SubmitOptions

F = TypeVar("F", bound=Callable[..., Any])


def _as_async(method: F) -> F:
    """Lets mocks and decorators recognise a method that is to be awaited."""
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(method)
    else:  # the flag does not change how Python 3.11 calls it
        method.__code__ = method.__code__.replace(co_flags=method.__code__.co_flags | inspect.CO_COROUTINE)
    return method


class FlowCall(Coroutine[Any, Any, Any]):
    """A coroutine that is hashed by its number, so that `as_completed` starts them alike in every replay."""

    __slots__ = ("_coroutine", "_number", "command")

    def __init__(self, coroutine: Coroutine[Any, Any, Any], number: int, command: Command | None) -> None:
        self._coroutine = coroutine
        self._number = number
        self.command = command

    def __hash__(self) -> int:
        return self._number

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        return types.CoroutineType  # for inspect.iscoroutine

    def __getattr__(self, name: str) -> Any:
        return getattr(self._coroutine, name)

    def __await__(self) -> Generator[Any, None, Any]:
        return self._coroutine.__await__()

    def send(self, value: Any) -> Any:
        return self._coroutine.send(value)

    def throw(self, *error: Any) -> Any:
        return self._coroutine.throw(*error)

    def close(self) -> None:
        self._coroutine.close()


class AsyncFlowHandle:
    """As `aspen.FlowHandle`. Await it for the result."""

    def __init__(self, flow: AsyncWorkflow, command: Command) -> None:
        self._flow = flow
        self._outcome = command

    def __hash__(self) -> int:
        return self._outcome.number

    def __await__(self) -> Generator[Any, None, Any]:
        return self.result().__await__()

    async def result(self) -> Any:
        """As `aspen.FlowHandle.result`."""
        return await self._flow._result_of(self._outcome)

    def done(self) -> bool:
        """As `aspen.FlowHandle.done`."""
        return self._outcome.order != 0

    def cancel(self) -> None:
        """As `aspen.FlowHandle.cancel`."""
        self._flow._commands.cancel(self._outcome)


class _Closing(AsyncFlowHandle):
    async def result(self) -> None:
        await super().result()
        if not in_handler.get():
            await self._flow._join_handlers()


async def _call_on_thread(step: Step) -> Any:
    """A plain function would block the loop, and with it the timeout."""
    loop = asyncio.get_running_loop()
    ended: asyncio.Future[Outcome] = loop.create_future()

    def run() -> None:
        outcome = Outcome()
        try:
            outcome.value = step.function(*step.args)
        except BaseException as error:
            outcome.error = error
        with suppress(RuntimeError):  # the loop has closed
            loop.call_soon_threadsafe(lambda: None if ended.done() else ended.set_result(outcome))

    for _ in failed_starts(timed_thread(running_step.get(), run).start):
        await asyncio.sleep(RETRY_SECONDS)
    return (await ended).result()


class AsyncWorkflow(FlowBase):
    """As `aspen.Workflow`, for an `async def` function. Steps and compensations may be async too.

    Branches are asyncio's own: `gather`, `TaskGroup`, `wait`, `timeout` and `sleep` replay rightly.
    """

    _routine: Routine
    _event_loop: asyncio.AbstractEventLoop
    _real: WrappedLoop
    _last_turn: _native.Op
    _in_own_turn = False
    _waited_in_place = False
    _calls: Iterator[int]
    _tries: dict[int, tuple[StepAttempt, asyncio.Task[None]]]  # by command

    @overload
    def step(
        self,
        name: str,
        function: Callable[..., Any],
        *args: object,
        compensate: Compensation | None = None,
        returns: type[T],
        policy: StepPolicy | None = None,
    ) -> Coroutine[Any, Any, T]: ...
    @overload
    def step(
        self,
        name: str,
        function: Callable[..., Awaitable[Plain]],
        *args: object,
        compensate: Compensation | None = None,
        policy: StepPolicy | None = None,
    ) -> Coroutine[Any, Any, Plain]: ...
    @overload
    def step(
        self,
        name: str,
        function: Callable[..., Plain],
        *args: object,
        compensate: Compensation | None = None,
        policy: StepPolicy | None = None,
    ) -> Coroutine[Any, Any, Plain]: ...
    @overload
    def step(
        self,
        name: str,
        function: Callable[..., Any],
        *args: object,
        compensate: Compensation | None = None,
        returns: Any = ...,
        policy: StepPolicy | None = None,
    ) -> Coroutine[Any, Any, Any]: ...
    @_as_async
    def step(
        self,
        name: str,
        function: Callable[..., Any],
        *args: object,
        compensate: Compensation | None = None,
        returns: Any = ...,
        policy: StepPolicy | None = None,
    ) -> Coroutine[Any, Any, Any]:
        """As `aspen.Workflow.step`. If its task is cancelled, a running step without a compensation has 5 s more."""
        return self._lazy(self._step(name, (function, args), compensate, returns, policy))

    @_as_async
    def sleep(self, seconds: Duration) -> Coroutine[Any, Any, None]:
        """As `aspen.Workflow.sleep`."""
        return self._lazy(self._sleep(seconds))

    @_as_async
    def parallel(
        self, steps: Mapping[str, Callable[[], Any]], *, compensate: Mapping[str, Compensation] | None = None
    ) -> Coroutine[Any, Any, dict[str, Any]]:
        """As `aspen.Workflow.parallel`, on this event loop. `asyncio.gather` of steps works too."""
        return FlowCall(self._all(self._parallel(steps, compensate)), next(self._calls), None)

    @_as_async
    def wait(self, name: str, timeout: Duration | None = None, *, returns: Any = Any) -> Coroutine[Any, Any, Any]:
        """As `aspen.Workflow.wait`."""
        return self._lazy(self._wait(name, timeout, returns))

    def on(self, name: str, handler: Callable[[Any], object]) -> None:
        """As `aspen.Workflow.on`. The handler may be async."""
        receiver, handlers = self._receiver(name, handler), self._handlers

        async def receive() -> None:
            in_handler.set(True)
            while True:
                command = self._issue(receiver(), True)
                await self._routine.wait(command)
                if not handlers.begin(command):
                    return
                try:
                    value, error = await awaited(handler(command.result())), None
                except (KeyboardInterrupt, GeneratorExit):
                    raise
                except BaseException as failure:
                    value, error = None, failure
                if not handlers.end(command, value, error):
                    return

        handlers.branches[name] = asyncio.create_task(receive())

    async def condition(self, predicate: Callable[[], object], timeout: Duration | None = None) -> bool:
        """As `aspen.Workflow.condition`."""
        if (ends := self._condition(predicate, timeout)) is None:
            return True
        try:
            await self._routine.wait(*ends)
        finally:
            self._commands.conditions.pop(ends[0], None)
        return bool((ends[0] if ends[0].order else ends[1]).result())

    @_as_async
    def start(self, kind: str, payload: object = None, **options: Unpack[SubmitOptions]) -> Coroutine[Any, Any, str]:
        """As `aspen.Workflow.start`."""
        return self._lazy(self._start(kind, payload, options))

    @_as_async
    def join(self, child: str, *, returns: Any = Any) -> Coroutine[Any, Any, Any]:
        """As `aspen.Workflow.join`."""
        return self._lazy(self._join(child, returns))

    @_as_async
    def child(
        self,
        kind: str,
        payload: object = None,
        *,
        returns: Any = Any,
        compensate: Compensation | None = None,
        **options: Unpack[SubmitOptions],
    ) -> Coroutine[Any, Any, Any]:
        """As `aspen.Workflow.child`. If its task is cancelled, the child goes on."""
        return self._lazy(self._child(kind, payload, returns, compensate, options))

    def actor(self, actor: type | str, id: str) -> Any:
        """As `aspen.Workflow.actor`. Await each call."""
        return Proxy(actor, id, lambda *call: self._lazy(self._call((actor, id), *call)))

    @_as_async
    def signal(self, job: JobBase | str, name: str, value: object = None) -> Coroutine[Any, Any, None]:
        """As `aspen.Workflow.signal`."""
        return self._lazy(self._send(job, name, value))

    def close_signals(self) -> AsyncFlowHandle:
        """As `aspen.Workflow.close_signals`. It also takes effect without `await`."""
        return _Closing(self, self._issue(self._close_signals(), True))

    @_as_async
    def now(self) -> Coroutine[Any, Any, datetime]:
        """As `aspen.Workflow.now`."""
        return self._lazy(self._now())

    @_as_async
    def random(self) -> Coroutine[Any, Any, float]:
        """As `aspen.Workflow.random`."""
        return self._lazy(self._random())

    @_as_async
    def uuid(self) -> Coroutine[Any, Any, UUID]:
        """As `aspen.Workflow.uuid`."""
        return self._lazy(self._uuid())

    def step_of(
        self,
        name: str,
        function: Callable[..., Any],
        *args: object,
        compensate: Compensation | None = None,
        returns: Any = ...,
        policy: StepPolicy | None = None,
    ) -> AsyncFlowHandle:
        """As `aspen.Workflow.step_of`."""
        return self._begin(self._step(name, (function, args), compensate, returns, policy))

    def timer(self, seconds: Duration) -> AsyncFlowHandle:
        """As `aspen.Workflow.timer`."""
        return self._begin(self._sleep(seconds))

    def signal_of(self, name: str, *, returns: Any = Any) -> AsyncFlowHandle:
        """As `aspen.Workflow.signal_of`."""
        return self._begin(self._wait(name, None, returns))

    def child_of(
        self,
        kind: str,
        payload: object = None,
        *,
        returns: Any = Any,
        compensate: Compensation | None = None,
        **options: Unpack[SubmitOptions],
    ) -> AsyncFlowHandle:
        """As `aspen.Workflow.child_of`."""
        return self._begin(self._child(kind, payload, returns, compensate, options))

    async def select(self, /, **handles: Awaitable[Any]) -> Selected:
        """As `aspen.Workflow.select`. It also takes the flow's other calls, coroutines and tasks."""
        if not handles:
            raise TypeError("select needs at least one handle, as in select(approval=flow.signal_of('approval'))")
        started = {name: self._started(handle) for name, handle in handles.items()}
        outcomes = {name: one if isinstance(one, Outcome) else self._outcome_of(one) for name, one in started.items()}
        await self._routine.wait(*outcomes.values())
        name = first_ended(outcomes) or ""
        if isinstance(winner := started[name], Branch):
            winner.is_observed = True
        return Selected(name, outcomes[name].result())

    @_as_async
    def version(self, name: str) -> Coroutine[Any, Any, bool]:
        """As `aspen.Workflow.version`."""
        return self._perform(self._version(name))

    @_as_async
    def continue_as_new(self, payload: object = None) -> NoReturn:
        """As `aspen.Workflow.continue_as_new`, with or without `await`."""
        self._handlers.defer(partial(self._continue_now, payload))
        self._continue_now(payload)
        raise Suspended

    def _continue_now(self, payload: object) -> None:
        self._routine.report_branches()
        self._issue(self._continue(payload), False)
        self._commands.fenced = True
        self._routine.end_fast_path()

    def _issue(self, command: Command, concurrent: bool) -> Command:
        return self._routine.issue(command, concurrent)

    def _begin(self, command: Command) -> AsyncFlowHandle:
        return AsyncFlowHandle(self, self._issue(command, True))

    def _lazy(self, command: Command) -> FlowCall:
        return FlowCall(self._perform(command), next(self._calls), command)

    async def _perform(self, command: Command) -> Any:
        routine = self._routine
        routine.issue(command, False)
        if routine.fast_path is None:
            return await self._result_of(command)
        token = scope.set(None)
        is_local = command.step is not None and command.compensate is None  # it may begin without a commit
        try:
            while not command.order and routine.fast_path is not None and not self._cancelled:
                self._in_own_turn = True
                actions = self._commands.turn.finish(await self._turn(is_local))
                self._in_own_turn = is_local = False
                if len(actions) == 1 and actions[0].kind < _native.JOBS_ACTION_KIND_RUN:
                    routine.deliver_on_fast_path(actions[0])
                elif len(actions) == 1 and actions[0].alone and command.step is not None:
                    await self._try(actions[0], command.step, StepAttempt(self, actions[0].key, actions[0].attempt))
                else:
                    routine.end_fast_path(actions)
        except asyncio.CancelledError:  # the turn may have succeeded anyway, and the engine does not repeat its actions
            if self._in_own_turn:
                self._commands.set_withdrawn(command, True, _native.JOBS_CHANGE_ABANDON)
                routine.end_fast_path(read_actions(self._last_turn))
            raise
        finally:
            self._in_own_turn = False
            scope.reset(token)
        return command.result() if command.order else await self._result_of(command)

    def _turn(self, is_local: bool) -> Awaitable[_native.Op]:
        """`is_local`: the engine is likely to answer from memory.

        A lone run then waits in place, which saves two iterations of the loop; concurrent runs share those. It never
        does so twice in a row, so that a replay lets other tasks run.
        """
        self._waited_in_place = is_local and not self._waited_in_place and self._real.has_one_run()
        if self._waited_in_place:
            return _aio_run.completed_in_place(self._submit_turn)
        return _aio_run.completions_here().of(self._submit_turn)

    def _submit_turn(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        self._last_turn = self._commands.turn.submit(queue, tag)
        return self._last_turn

    def _cancel(self) -> None:
        super()._cancel()
        if hasattr(self, "_routine"):  # a step may hang, and only a turn says when to stop it
            with suppress(RuntimeError):  # the loop has closed
                self._event_loop.call_soon_threadsafe(
                    lambda: None if self._in_own_turn else self._routine.end_fast_path()
                )

    async def _result_of(self, command: Command) -> Any:
        await self._routine.wait(command)
        if isinstance(command.error, SystemExit) and not self._routine.is_main_task():
            raise RuntimeError(f"step {command.name!r} raised SystemExit") from command.error  # it would end the loop
        return command.result()

    async def _all(self, commands: dict[str, Command]) -> dict[str, Any]:
        for command in commands.values():
            self._issue(command, False)
        try:
            for command in commands.values():
                await self._routine.wait(command)
        finally:
            for command in commands.values():
                self._commands.set_withdrawn(command, True, _native.JOBS_CHANGE_ABANDON)
        return {name: command.result() for name, command in commands.items()}

    def _started(self, handle: Awaitable[Any]) -> Command | asyncio.Future[Any]:
        if isinstance(handle, AsyncFlowHandle):
            return handle._outcome
        if isinstance(handle, FlowCall) and handle.command is not None:
            if not handle.command.number:
                handle.close()
                self._issue(handle.command, True)
            return handle.command
        return asyncio.ensure_future(handle)

    def _outcome_of(self, task: asyncio.Future[Any]) -> Outcome:
        outcome = Outcome()

        def on_done(_: object) -> None:
            error = asyncio.CancelledError() if task.cancelled() else asyncio.Future.exception(task)
            self._commands.settle(outcome, None if error is not None else task.result(), error)

        task.add_done_callback(on_done)
        return outcome

    async def _join_handlers(self) -> None:
        while unfinished := [task for task in self._handlers.branches.values() if not task.done()]:
            await asyncio.wait(unfinished)

    async def _run_function(self, function: Callable[[], object]) -> object:
        try:
            value = await awaited(function())
        except Suspended:
            if self._handlers.continuation is not None:
                await self._routine.wait(Outcome())
            raise
        if self._handlers.branches:
            if not self._handlers.is_closed:
                await self._begin(self._close_signals(only_for_handlers=True))
            await self._join_handlers()
        return value

    async def _drive(self, function: Callable[[], object]) -> Any:
        """Runs the attempt. Returns or raises what the function or a failed compensation did, or raises Suspended."""
        self._calls = itertools.count()
        self._tries = {}
        self._event_loop = asyncio.get_running_loop()
        self._real = real = WrappedLoop.acquire(self._event_loop)
        is_cancelled = True
        try:
            self._routine = Routine(self, real, partial(self._run_function, function), True)
            while (action := await self._take_turns())[0] == _native.JOBS_ACTION_KIND_COMPENSATE:
                self._routine.stop(False)
                await self._routine.until_unwound()
                self._begin_compensation()
                self._routine = Routine(self, real, partial(self._compensate, action), False)
            is_cancelled = False
        finally:
            for number in list(self._tries):
                self._stop_try(number)
            self._routine.stop(is_cancelled)
            real.release()
        await self._routine.until_unwound()
        if not self._routine.outcome.order:
            raise Suspended
        return self._routine.outcome.result()

    async def _take_turns(self) -> Action:
        actions = [] if self._routine.fast_path is None else await self._routine.fast_path
        while True:
            for action in actions:
                if action.kind < _native.JOBS_ACTION_KIND_RUN:
                    self._routine.deliver(action)
                elif action.kind == _native.JOBS_ACTION_KIND_RUN:
                    self._start_try(action)
                elif action.kind == _native.JOBS_ACTION_KIND_STOP:
                    self._stop_try(action.command)
                else:
                    return action
            await self._routine.until_blocked()
            actions = self._commands.turn.finish(await self._turn(self._routine.outcome.order != 0))

    async def _compensate(self, action: Action) -> None:
        running_step.set(StepAttempt(self, action.key, 1))
        compensate = self._commands[action.command].compensate
        assert compensate is not None
        require_run(await awaited(compensate(action.data, action.json)), "the compensation")

    def _start_try(self, action: Action) -> None:
        step = self._commands[action.command].step
        assert step is not None
        attempt, context = StepAttempt(self, action.key, action.attempt), step.context.copy()
        context.run(scope.set, None)
        self._tries[action.command] = (attempt, asyncio.create_task(self._try(action, step, attempt), context=context))

    async def _try(self, action: Action, step: Step, attempt: StepAttempt) -> None:
        token = running_step.set(attempt)
        try:
            on_thread = step.has_timeout and not is_async(step.function)
            value = await awaited(await _call_on_thread(step) if on_thread else step.function(*step.args))
        except (KeyboardInterrupt, GeneratorExit):
            raise
        except BaseException as error:
            self._commands.fail(action, step, error)
        else:
            self._commands.complete(action, step, value)
        running_step.reset(token)
        if not attempt._stopped:
            self._tries.pop(action.command, None)

    def _stop_try(self, number: int) -> None:
        if (running := self._tries.pop(number, None)) is not None:
            running[0]._stopped = True
            # Later, so that a task that has not started yet reports its end.
            running[1].get_loop().call_soon(running[1].cancel)
