"""What a workflow tells the engine, and the outcomes that it gets (docs/reference/workflow-protocol.md)."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, NamedTuple

from .. import _api_gen as _api
from .. import _native
from .._base._calls import Call
from .._base._dispatcher import describe
from .._base._failure import stack_of
from .._payload._codec import is_permanent
from .._payload._faults import DecodeError
from ..errors import make
from ._flow_steps import Step, StepError
from ._job_attempt import JobAttempt, PermanentError, Suspended
from ._job_calls import encode

Reader = Callable[[bytes, bool], Any]

_PAYLOAD_CAUSE = 2**32 - 1
_WAITS = _native.JOBS_COMMAND_WAIT, _native.JOBS_COMMAND_HANDLE
_NEVER_OPEN = frozenset(
    (
        _native.JOBS_COMMAND_DEADLINE,
        _native.JOBS_COMMAND_DEFER,
        _native.JOBS_COMMAND_VERSION,
        _native.JOBS_COMMAND_SET,
        _native.JOBS_COMMAND_CONTINUE_AS_NEW,
    )
)


class Action(NamedTuple):
    """An `aspen_jobs_action_t`."""

    kind: int
    command: int
    data: bytes
    json: bool
    text: str
    key: str
    number: int
    attempt: int
    alone: bool
    status: int
    time_ms: int


def read_actions(op: _native.Op) -> list[Action]:
    return list(map(Action._make, _native.read_jobs_action_list(op)))


class Outcome:
    """A command or a branch, which ends once."""

    def __init__(self) -> None:
        self.order = 0  # among the outcomes of the attempt; 0: it has not ended
        self.value: Any = None
        self.error: BaseException | None = None
        self.listeners: list[Callable[[], object]] = []

    def result(self) -> Any:
        if self.error is not None:
            raise self.error
        return self.value


class Command(Outcome):
    def __init__(self, kind: int, name: str, place: str, read: Reader | None = None) -> None:
        super().__init__()
        self.kind = kind
        self.name = name
        self.place = place
        self.read = read
        self.names = "", ""  # the target, and an actor's id
        self.data, self.json = b"", False
        self.duration_ns = 0
        self.grace_ns = 0
        self.options: _api.JobsChildOptions | None = None
        self.confined = False  # it has the rights among those options, even if they are empty
        self.step: Step | None = None
        self.compensate: Reader | None = None
        self.number = 0
        self.withdrawn = False
        self.is_request = False  # of the signal that it has received
        self.counts_as_open = kind not in _NEVER_OPEN


def _causes(error: BaseException | None, seen: set[int]) -> Iterator[BaseException]:
    if error is not None and id(error) not in seen:
        seen.add(id(error))
        yield error
        for inner in error.exceptions if isinstance(error, BaseExceptionGroup) else (error.__cause__,):
            yield from _causes(inner, seen)


class Commands:
    """Those of one attempt. Only `complete` and `fail` may be called while another thread uses it."""

    def __init__(self, attempt: JobAttempt, skips_bad_signals: bool, steps_have_policy: bool) -> None:
        self._steps_have_policy = steps_have_policy
        self._skips_bad_signals = skips_bad_signals
        self._of = attempt._handle, attempt._token
        self._all: list[Command] = []
        self._order = itertools.count(1)
        self._failed: dict[int, int] = {}  # the numbers of commands, by the id of the error
        self._timeout = 0  # the command of the last `asyncio.timeout` that has fired
        self.turn = Call(partial(_native.jobs_worker_turn, *self._of, 0), read_actions)
        self.conditions: dict[Outcome, Callable[[], object]] = {}
        self.open = 0  # without deadlines
        self.fenced = False  # nothing that the function does counts

    def __getitem__(self, number: int) -> Command:
        return self._all[number - 1]

    def issue(self, command: Command, concurrent: bool, timing: int, branch: int = 0) -> Command:
        if self.fenced:
            raise Suspended
        number = len(self._all) + 1
        if command.options is not None:
            options, rights = (*self._of, number, *command.options[:6]), (*self._of, number, *command.options[6:])
            _native.jobs_worker_configure(*options)
            if command.confined:
                _native.jobs_worker_confine(*rights)
        if command.grace_ns:
            _native.jobs_worker_cancel_grace(*self._of, number, command.grace_ns)
        what = (command.kind, command.name, *command.names, command.data, command.json, command.duration_ns)
        arguments = (*self._of, number, *what, command.compensate is not None, concurrent, timing, branch)
        _native.jobs_worker_issue(*arguments, command.place)
        command.number, command.data = number, b""
        self._all.append(command)
        self.open += command.counts_as_open
        return command

    def report_stray(self, place: str) -> None:
        """For a branch that was waiting for something else when the function was suspended."""
        what = (*self._of, 0, _native.JOBS_COMMAND_SLEEP, "", "", "", b"", False, 0)
        _native.jobs_worker_issue(*what, False, False, _native.JOBS_TIMING_RACE, 0, place)

    def set_withdrawn(self, outcome: Outcome, withdrawn: bool, how: int = _native.JOBS_CHANGE_WITHDRAW) -> None:
        if isinstance(outcome, Command) and not (outcome.order or self.fenced or outcome.withdrawn == withdrawn):
            change = how if withdrawn else _native.JOBS_CHANGE_RESUME
            _native.jobs_worker_change(*self._of, outcome.number, change, "")
            outcome.withdrawn = withdrawn
            self.open += -outcome.counts_as_open if withdrawn else outcome.counts_as_open

    def cancel(self, command: Command) -> None:
        if not (command.order or self.fenced):
            self.set_withdrawn(command, False)
            _native.jobs_worker_change(*self._of, command.number, _native.JOBS_CHANGE_CANCEL, "")

    def deliver(self, action: Action) -> None:
        kind, number, data, json, text = action[:5]
        command = self[number]
        value = None
        error: BaseException | None = None
        if kind == _native.JOBS_ACTION_KIND_VALUE and command.read is not None:
            try:
                value = command.read(data, json)
            except Exception as failure:
                is_bad_signal = isinstance(failure, DecodeError) and command.kind in _WAITS
                if is_bad_signal and self._skips_bad_signals:
                    _native.jobs_worker_change(*self._of, number, _native.JOBS_CHANGE_REFUSE, str(failure))
                    return
                error = failure
        elif kind == _native.JOBS_ACTION_KIND_ERROR:
            error = make(action.status, text, "no", False)
        elif kind == _native.JOBS_ACTION_KIND_STEP_ERROR:
            error = StepError(text, command.name, data.decode(errors="replace"))
        elif kind == _native.JOBS_ACTION_KIND_RAISE and command.step is not None:
            error = command.step.error
        if error is not None:
            self._failed[id(error)] = number
        if command.kind == _native.JOBS_COMMAND_DEADLINE and not command.name:
            self._timeout = number
        self.open -= command.counts_as_open and not command.withdrawn
        command.step, command.is_request = None, action.number != 0
        self.settle(command, value, error)

    def settle(self, outcome: Outcome, value: object, error: BaseException | None) -> None:
        outcome.value, outcome.error, outcome.order = value, error, next(self._order)
        for listener in outcome.listeners:
            listener()
        outcome.listeners.clear()

    def meet_condition(self) -> bool:
        """Settles the oldest condition that holds, if any. Requires: all branches are blocked."""
        for outcome, predicate in () if self.fenced else self.conditions.items():
            error = None
            try:
                if not predicate():
                    continue
            except Exception as failure:
                error = failure
            del self.conditions[outcome]
            self.settle(outcome, True, error)
            return True
        return False

    def reply(self, command: Command, value: object, error: BaseException | None) -> None:
        """The handler of the command's signal has returned, or raised `error`."""
        body = b"", False
        try:
            if error is None and command.is_request:
                body = encode(value, "handler's result")
        except Exception as failure:
            error = failure
        if error is None:
            end, cause, text = _native.JOBS_TRY_RETURNED, 0, ""
        else:
            end = _native.JOBS_TRY_REJECTED if isinstance(error, PermanentError) else _native.JOBS_TRY_FAILED
            cause, text = self._cause_of(error), describe(error)
        _native.jobs_worker_reply(*self._of, command.number, end, cause, *body, text)

    def report_branch(self, number: int, error: BaseException | None) -> None:
        """It has failed, and nothing has awaited it. None: something has, since."""
        if not (self.fenced or isinstance(error, Suspended)):
            change = _native.JOBS_CHANGE_AWAIT_BRANCH if error is None else _native.JOBS_CHANGE_FAIL_BRANCH
            _native.jobs_worker_change(*self._of, number, change, "" if error is None else describe(error))

    def complete(self, run: Action, step: Step, value: object) -> None:
        try:
            body = encode(value, "step's value", step.declared.containers)
        except Exception as error:
            self.fail(run, step, error)
        else:
            _native.jobs_worker_complete(*self._of, run.command, run.number, _native.JOBS_TRY_RETURNED, *body, "")

    def fail(self, run: Action, step: Step, error: BaseException) -> None:
        step.error = error
        permanent = isinstance(error, PermanentError) or is_permanent(error)
        end = _native.JOBS_TRY_REJECTED if permanent else _native.JOBS_TRY_FAILED
        is_recorded = self._steps_have_policy or self[run.command].options is not None
        trace = stack_of(error).encode(errors="replace") if is_recorded else b""
        _native.jobs_worker_complete(*self._of, run.command, run.number, end, trace, False, describe(error))

    def blame_payload(self, error: BaseException) -> None:
        self._failed[id(error)] = _PAYLOAD_CAUSE

    def end(self, error: BaseException | None) -> None:
        """The function or a compensation has returned, or raised `error`."""
        if self.fenced:
            return
        self.fenced = True
        _native.jobs_worker_end(*self._of, error is not None, self._cause_of(error))

    def _cause_of(self, error: BaseException | None) -> int:
        return next(filter(None, map(self._command_of, _causes(error, set()))), 0)

    def _command_of(self, error: BaseException) -> int:
        is_timeout = type(error) is TimeoutError and type(error.__cause__).__name__ == "CancelledError"
        return self._failed.get(id(error), self._timeout if is_timeout else 0)

    def begin_compensation(self) -> None:
        self.fenced = False
        self.open = 0
        self.conditions.clear()
