"""Workflows whose function blocks."""

from __future__ import annotations

import copy
import inspect
from collections.abc import Awaitable, Callable, Mapping
from datetime import datetime
from typing import Any, NoReturn, Unpack, cast, overload
from uuid import UUID

from .._actors._actor_calls import Proxy
from .._base._callables import require_plain
from .._base._durations import Duration
from ._flow_async import AsyncWorkflow
from ._flow_base import Compensation, FlowBase, Selected, first_ended
from ._flow_commands import Command, Outcome
from ._flow_handlers import in_handler
from ._flow_steps import Plain, StepPolicy, T
from ._flow_threads import Branch, Threads
from ._job_attempt import JobAttempt, Suspended
from ._job_calls import JobBase, SubmitOptions


class FlowHandle:
    """A step, a timer, a wait for a signal, a child or a branch that has been started."""

    def __init__(self, flow: Workflow, outcome: Outcome) -> None:
        self._flow = flow
        self._outcome = outcome

    def result(self) -> Any:
        """Waits for its value, or raises its error."""
        return self._flow._result_of(self._outcome)

    def done(self) -> bool:
        """Whether `result` would not wait."""
        return self._outcome.order != 0

    def cancel(self) -> None:
        """Asks a step or a child to stop; its result says what became of it. A wait's result is Cancelled."""
        self._flow._threads.cancel(self._outcome)


class Workflow(FlowBase):
    """The second argument of a workflow's function. The function is run again after a crash, a retry or a wait."""

    _threads: Threads
    _root: JobAttempt
    _branch: Branch | None = None

    @property
    def cancelled(self) -> bool:
        """Whether the function should stop: the job was cancelled, timed out or handed back, or its lease ended."""
        return self._root._cancelled

    def wait_cancelled(self, timeout: Duration | None = None) -> bool:
        """Blocks the thread until `cancelled` (True) or `timeout` seconds pass (False)."""
        return JobAttempt.wait_cancelled(self._root, timeout)

    @overload
    def step(
        self,
        name: str,
        function: Callable[..., Any],
        *args: object,
        compensate: Compensation | None = None,
        returns: type[T],
        policy: StepPolicy | None = None,
    ) -> T: ...
    @overload
    def step(
        self,
        name: str,
        function: Callable[..., Awaitable[Plain]],
        *args: object,
        compensate: Compensation | None = None,
        policy: StepPolicy | None = None,
    ) -> Plain: ...
    @overload
    def step(
        self,
        name: str,
        function: Callable[..., Plain],
        *args: object,
        compensate: Compensation | None = None,
        policy: StepPolicy | None = None,
    ) -> Plain: ...
    @overload
    def step(
        self,
        name: str,
        function: Callable[..., Any],
        *args: object,
        compensate: Compensation | None = None,
        returns: Any = ...,
        policy: StepPolicy | None = None,
    ) -> Any: ...
    def step(
        self,
        name: str,
        function: Callable[..., Any],
        *args: object,
        compensate: Compensation | None = None,
        returns: Any = ...,
        policy: StepPolicy | None = None,
    ) -> Any:
        """Calls `function(*args)` and records its value, or returns the value that an earlier attempt recorded.

        If the workflow later fails or is cancelled, `compensate` is called with that value. The value is decoded as
        `returns`, which in a typed workflow defaults to the function's annotation. With a `policy` the step has its own
        retries, and raises StepError after the last.
        """
        return self._perform(self._step(name, (function, args), compensate, returns, policy))

    def sleep(self, seconds: Duration) -> None:
        """Frees the worker. After `seconds`, or a timedelta, any worker resumes the workflow."""
        self._perform(self._sleep(seconds))

    def parallel(
        self, steps: Mapping[str, Callable[[], Any]], *, compensate: Mapping[str, Compensation] | None = None
    ) -> dict[str, Any]:
        """Runs steps on up to 64 threads, and returns their values by name. An error is raised once all have ended."""
        commands = self._parallel(steps, compensate)
        for command in commands.values():
            assert command.step is not None
            command.step.is_parallel = True
            self._issue(command, False)
        for command in commands.values():
            self._threads.wait(self._branch, command)
        return {name: command.result() for name, command in commands.items()}

    def wait(self, name: str, timeout: Duration | None = None, *, returns: Any = Any) -> Any:
        """The value of the next signal `name`. Frees the worker until there is one. Errors: DeadlineExceeded.

        A signal that cannot be decoded as `returns` is noted in the job's log, and the wait goes on.
        """
        return self._perform(self._wait(name, timeout, returns))

    def on(self, name: str, handler: Callable[[Any], object]) -> None:
        """Calls `handler(value)` for each signal `name`, one at a time and in order. It may use the flow.

        `job.request` gets its result. It refuses a signal by raising PermanentError; another error pauses the run.
        The run ends only when its handlers have had every signal.
        """
        receiver, handlers = self._receiver(name, handler), self._handlers

        def receive(flow: Workflow) -> None:
            in_handler.set(True)
            while True:
                command = flow._issue(receiver(), True)
                flow._threads.wait(flow._branch, command)
                if not handlers.begin(command):
                    return
                try:
                    value, error = require_plain(handler(command.result()), "a handler of a blocking workflow"), None
                except BaseException as failure:
                    value, error = None, failure
                if not handlers.end(command, value, error):
                    return

        handlers.branches[name] = self.spawn(receive)

    def condition(self, predicate: Callable[[], object], timeout: Duration | None = None) -> bool:
        """Waits until handlers or other branches have made `predicate()` true. False at the timeout."""
        if (ends := self._condition(predicate, timeout)) is None:
            return True
        try:
            self._threads.wait(self._branch, *ends)
        finally:
            self._commands.conditions.pop(ends[0], None)
        return bool((ends[0] if ends[0].order else ends[1]).result())

    def start(self, kind: str, payload: object = None, **options: Unpack[SubmitOptions]) -> str:
        """Submits a child job, once, and returns its id. It is cancelled if this workflow ends first."""
        return cast(str, self._perform(self._start(kind, payload, options)))

    def join(self, child: str, *, returns: Any = Any) -> Any:
        """The result of a child. Frees the worker until it ends. Errors: RemoteError if it failed or was cancelled."""
        return self._perform(self._join(child, returns))

    def child(
        self,
        kind: str,
        payload: object = None,
        *,
        returns: Any = Any,
        compensate: Compensation | None = None,
        **options: Unpack[SubmitOptions],
    ) -> Any:
        """Starts a child job and joins it. `compensate` is as for a step, and gets the child's result."""
        return self._perform(self._child(kind, payload, returns, compensate, options))

    def actor(self, actor: type | str, id: str) -> Any:
        """A proxy as from `node.actors.get`, whose calls count exactly once and keep their order."""
        return Proxy(actor, id, lambda *call: self._perform(self._call((actor, id), *call)))

    def signal(self, job: JobBase | str, name: str, value: object = None) -> None:
        """Sends another workflow a signal, exactly once. Errors: those of `Job.signal`."""
        self._perform(self._send(job, name, value))

    def close_signals(self) -> None:
        """Refuses further signals. From then on, a wait raises DeadlineExceeded if no signal is left.

        Outside a handler, it returns when the handlers have had the signals that were left.
        """
        self._perform(self._close_signals())
        if not in_handler.get():
            self._join_handlers()

    def now(self) -> datetime:
        """The time in UTC, to a millisecond. It is recorded as a step, so a replay gets the same."""
        return cast(datetime, self._perform(self._now()))

    def random(self) -> float:
        """A random number from 0 up to 1, which is recorded as a step."""
        return cast(float, self._perform(self._random()))

    def uuid(self) -> UUID:
        """A random UUID, which is recorded as a step."""
        return cast(UUID, self._perform(self._uuid()))

    def step_of(
        self,
        name: str,
        function: Callable[..., Any],
        *args: object,
        compensate: Compensation | None = None,
        returns: Any = ...,
        policy: StepPolicy | None = None,
    ) -> FlowHandle:
        """As `step`, without waiting."""
        return self._begin(self._step(name, (function, args), compensate, returns, policy))

    def timer(self, seconds: Duration) -> FlowHandle:
        """As `sleep`, without waiting."""
        return self._begin(self._sleep(seconds))

    def signal_of(self, name: str, *, returns: Any = Any) -> FlowHandle:
        """As `wait`, without waiting."""
        return self._begin(self._wait(name, None, returns))

    def child_of(
        self,
        kind: str,
        payload: object = None,
        *,
        returns: Any = Any,
        compensate: Compensation | None = None,
        **options: Unpack[SubmitOptions],
    ) -> FlowHandle:
        """As `child`, without waiting."""
        return self._begin(self._child(kind, payload, returns, compensate, options))

    def spawn(self, function: Callable[..., Any], *args: object) -> FlowHandle:
        """Starts a branch: `function(flow, *args)`, with a flow of its own. One branch runs at a time."""

        def run(branch: Branch) -> object:
            flow = copy.copy(self)
            flow._branch = branch
            return require_plain(function(flow, *args), "a branch of a blocking workflow")

        if not callable(function):
            raise TypeError(f"the branch is {type(function).__name__}; it must be a function")
        return FlowHandle(self, self._threads.spawn(run))

    def select(self, /, **handles: FlowHandle) -> Selected:
        """Waits for the first handle to end, and returns its name and value, or raises its error.

        The other waits are withdrawn, so they take no signal. Using one of those handles again resumes its wait.
        """
        if not handles or not all(isinstance(handle, FlowHandle) for handle in handles.values()):
            raise TypeError("select takes one or more handles, from signal_of, timer, step_of, child_of or spawn")
        outcomes = {name: handle._outcome for name, handle in handles.items()}
        self._threads.wait(self._branch, *outcomes.values())
        name = first_ended(outcomes) or ""
        return Selected(name, self._result_of(outcomes[name]))

    def version(self, name: str) -> bool:
        """False for runs that passed this point before the code had this call, and True for all others."""
        return cast(bool, self._perform(self._version(name)))

    def continue_as_new(self, payload: object = None) -> NoReturn:
        """Starts the workflow again, under its id, with `payload` and no steps. Unreceived signals stay.

        Handlers that are running finish first.
        """
        self._handlers.defer(lambda: self._issue(self._continue(payload), False))
        self._perform(self._continue(payload))
        raise Suspended

    def _issue(self, command: Command, concurrent: bool) -> Command:
        return self._threads.issue(command, concurrent, self._branch)

    def _cancel(self) -> None:
        if self._cancelled and hasattr(self, "_threads"):  # the attempt is over, and the handler's thread runs a step
            self._threads.stop_tries()
        super()._cancel()

    def _begin(self, command: Command) -> FlowHandle:
        return FlowHandle(self, self._issue(command, True))

    def _perform(self, command: Command) -> Any:
        return self._result_of(self._issue(command, False))

    def _result_of(self, outcome: Outcome) -> Any:
        self._threads.wait(self._branch, outcome)
        if isinstance(outcome, Branch) and not outcome.is_observed:
            outcome.is_observed = True
            self._commands.report_branch(outcome.number, None)
        return outcome.result()

    def _join_handlers(self) -> None:
        while unfinished := [one for one in self._handlers.branches.values() if not one.done()]:
            self._threads.wait(self._branch, unfinished[0]._outcome)

    def _run_function(self, function: Callable[[], object]) -> object:
        try:
            value = function()
        except Suspended:
            if self._handlers.continuation is not None:
                self._threads.wait(None, Outcome())
            raise
        if self._handlers.branches:
            if not self._handlers.is_closed:
                self._perform(self._close_signals(only_for_handlers=True))
            self._join_handlers()
        return value

    def _drive(self, function: Callable[[], object]) -> object:
        """Runs the attempt. Returns or raises what the function or a failed compensation did, or raises Suspended."""
        self._root = self
        self._threads = Threads(self)
        outcome = self._threads.run(lambda: self._run_function(function))
        if not inspect.isawaitable(outcome.value):
            return self._threads.finish(outcome)
        # Only its result shows that a wrapped function is async. Its body has not started.
        attempt: Any = self
        attempt.__class__ = AsyncWorkflow
        return self._bridge.resolve(attempt._drive(lambda: outcome.value))
