"""What the blocking and the asyncio workflow have in common: the commands that their calls stand for."""

from __future__ import annotations

import random
import time
import uuid
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from .. import _api_gen as _api
from .. import _native
from .._actors._actor_class import kind_of
from .._base._arguments import to_name
from .._base._callables import Loop, require_plain
from .._base._defaults import defaults_of, to_option
from .._base._durations import Duration, to_delay_ns
from .._base._values import from_unix_ms
from .._payload._codec import reply_reader
from .._payload._handlers import StepType, parameter_type
from ._flow_arguments import describe_arguments
from ._flow_commands import Command, Commands, Outcome
from ._flow_handlers import Handlers
from ._flow_steps import Step, StepPolicy
from ._job_attempt import JobAttempt, Request
from ._job_calls import JobBase, SubmitOptions, decode, encode, submitted
from ._lazy import _inference

Compensation = Callable[[Any], object]


class FlowOptions(NamedTuple):
    """Those that the program has stated. Each run's defaults decide the others."""

    strict: bool | None = None
    replay_checks: str = ""
    asyncio_sleep: str = ""
    bad_signals: str = ""
    release: str = ""
    on_error: str = ""
    step_policy: StepPolicy | str = ""


NO_OPTIONS = FlowOptions()


def to_step_policy(given: StepPolicy | str | None) -> StepPolicy | str:
    if not (given is None or isinstance(given, (StepPolicy, str))):
        raise TypeError(f'step_policy is {type(given).__name__}; it must be an aspen.StepPolicy or "none"')
    return given if isinstance(given, StepPolicy) else to_option(given, "step_policy")


class Selected(NamedTuple):
    """What `flow.select` returns: the name of the argument that ended first, and its value."""

    name: str
    value: Any


def _check_functions(function: object, compensate: object) -> None:
    if not callable(function) or not (compensate is None or callable(compensate)):
        raise TypeError("a step and its compensation must be functions")


def first_ended(outcomes: Mapping[str, Outcome]) -> str | None:
    ended = [(outcome.order, name) for name, outcome in outcomes.items() if outcome.order]
    return min(ended)[1] if ended else None


class FlowBase(JobAttempt):
    def __init__(
        self, handle: _native.JobsWorker, request: Request, loop: Loop, options: FlowOptions = NO_OPTIONS
    ) -> None:
        super().__init__(handle, request, loop)
        self._loop = loop
        release, strict = request[11] if request[17] else "", request[12]
        self._sleeps_are_durable = strict and (options.asyncio_sleep or defaults_of(release).asyncio_sleep) == "durable"
        self._warns_of_sleep = not (options.asyncio_sleep or options.release)
        self._ordered = request[9]
        policy = options.step_policy or defaults_of(release).step_policy
        self._steps_have_timeout = isinstance(policy, StepPolicy) and policy.timeout is not None
        skips_bad_signals = (options.bad_signals or defaults_of(release).bad_signals) == "skip"
        self._commands = Commands(self, skips_bad_signals, policy != "none")
        self._handlers = Handlers(self._commands, self.id)
        self._infers = defaults_of(release).races == "inferred"

    def renamed(self, former: str, name: str) -> None:
        """Lets the following steps `name` use what was recorded under the name `former`."""
        _native.jobs_worker_renamed(self._handle, self._token, to_name(former, "step name"), to_name(name, "step name"))

    def set(self, name: str, value: object) -> None:
        """Publishes a value of up to 64 KiB, which `job.get(name)` reads without a worker. It does not wait."""
        command = Command(_native.JOBS_COMMAND_SET, to_name(name, "value name"), self._place())
        command.data, command.json = encode(value, "published value")
        self._issue(command, True)

    def defer(self, name: str, function: Callable[[], object]) -> None:
        """Registers a compensation for what follows, so it runs also if that has no outcome. It does not wait."""
        _check_functions(function, None)
        command = Command(_native.JOBS_COMMAND_DEFER, to_name(name, "step name"), self._place())
        command.compensate = lambda _data, _json: function()
        self._issue(command, True)

    def _issue(self, command: Command, concurrent: bool) -> Command:
        raise NotImplementedError

    def _place(self) -> str:
        return _inference.caller() if self._infers else ""

    def _begin_compensation(self) -> None:
        self._commands.begin_compensation()
        self._handlers = Handlers(self._commands, self.id)

    def _step(
        self,
        name: str,
        call: tuple[Callable[..., Any], tuple[object, ...]],
        compensate: Compensation | None,
        returns: Any,
        policy: StepPolicy | None,
    ) -> Command:
        _check_functions(call[0], compensate)
        if not (policy is None or isinstance(policy, StepPolicy)):
            raise TypeError(f"policy is {type(policy).__name__}; it must be an aspen.StepPolicy")
        declared = StepType(name, call[0], returns, self._typed)

        def read(data: bytes, json: bool) -> Any:
            return declared.check(decode(data, json))

        command = Command(_native.JOBS_COMMAND_STEP, to_name(name, "step name"), self._place(), read)
        command.step = Step(*call, declared, self._steps_have_timeout if policy is None else policy.timeout is not None)
        command.data = describe_arguments(*call, _inference.captured if self._infers else None)
        if policy is not None:
            command.options, command.grace_ns = policy._options(), policy._grace_ns()
        if compensate is not None:
            command.compensate = lambda data, json: compensate(read(data, json))
        return command

    def _recorded(self, name: str, make: Callable[[], object], convert: Callable[[Any], object]) -> Command:
        command = self._step(name, (make, ()), None, Any, None)
        command.read = lambda data, json: convert(decode(data, json))
        return command

    def _now(self) -> Command:
        return self._recorded("aspen.now", lambda: time.time_ns() // 1_000_000, from_unix_ms)

    def _random(self) -> Command:
        return self._recorded("aspen.random", random.SystemRandom().random, float)

    def _uuid(self) -> Command:
        return self._recorded("aspen.uuid", lambda: str(uuid.uuid4()), uuid.UUID)

    def _close_signals(self, only_for_handlers: bool = False) -> Command:
        self._handlers.is_closed = True
        return Command(_native.JOBS_COMMAND_CLOSE_SIGNALS, "handlers" if only_for_handlers else "", self._place())

    def _parallel(
        self, steps: Mapping[str, Callable[[], Any]], compensate: Mapping[str, Compensation] | None
    ) -> dict[str, Command]:
        undo = compensate or {}
        for unknown in undo.keys() - steps.keys():
            raise TypeError(f"compensate has {unknown!r}, which is not one of the steps")
        return {name: self._step(name, (function, ()), undo.get(name), ..., None) for name, function in steps.items()}

    def _sleep(self, seconds: Duration) -> Command:
        command = Command(_native.JOBS_COMMAND_SLEEP, "", self._place())
        command.duration_ns = to_delay_ns(seconds, "seconds")
        return command

    def _wait(self, name: str, timeout: Duration | None, returns: Any) -> Command:
        command = Command(_native.JOBS_COMMAND_WAIT, to_name(name, "signal name"), self._place(), reply_reader(returns))
        command.duration_ns = 0 if timeout is None else to_delay_ns(timeout, "timeout") or 1
        return command

    def _receiver(self, name: str, handler: Callable[[Any], object]) -> Callable[[], Command]:
        """Makes the commands that receive the handler's signals."""
        self._handlers.check(to_name(name, "signal name"), handler)
        place, read = self._place(), reply_reader(parameter_type(handler) if self._typed else Any)
        return lambda: Command(_native.JOBS_COMMAND_HANDLE, name, place, read)

    def _condition(self, predicate: Callable[[], object], timeout: Duration | None) -> tuple[Outcome, Command] | None:
        """What ends when it holds, and what ends at the timeout. None if it holds now."""
        command = Command(_native.JOBS_COMMAND_CONDITION, "", self._place())
        command.duration_ns = 0 if timeout is None else to_delay_ns(timeout, "timeout") or 1
        if require_plain(predicate(), "a condition"):
            return None
        met = Outcome()
        self._issue(command, True)
        self._commands.conditions[met] = predicate
        return met, command

    def _start(self, kind: str, payload: object, options: SubmitOptions) -> Command:
        name = to_name(kind, "job kind")
        command = Command(_native.JOBS_COMMAND_START, name, self._place(), lambda id, _: id.decode())
        command.data, command.json = encode(payload, "payload")
        if given := submitted(options):
            command.confined = given.pop("confined")
            command.options = _api.jobs_child_options(**given)
        return command

    def _join(self, child: str, returns: Any) -> Command:
        return Command(_native.JOBS_COMMAND_JOIN, to_name(child, "job id"), self._place(), reply_reader(returns))

    def _child(
        self, kind: str, payload: object, returns: Any, compensate: Compensation | None, options: SubmitOptions
    ) -> Command:
        command = self._start(kind, payload, options)
        command.kind = _native.JOBS_COMMAND_CHILD
        command.read = read = reply_reader(returns)
        if compensate is not None:
            _check_functions(compensate, None)
            command.compensate = lambda data, json: compensate(read(data, json))
        return command

    def _call(self, actor: tuple[type | str, str], method: str, data: bytes, returns: Any) -> Command:
        read = reply_reader(returns)
        name = to_name(method, "method")
        command = Command(_native.JOBS_COMMAND_CALL, name, self._place(), lambda reply, _: read(reply or b"null", True))
        command.names = kind_of(actor[0]), actor[1]
        command.data, command.json = data, True
        return command

    def _send(self, job: JobBase | str, name: str, value: object) -> Command:
        command = Command(_native.JOBS_COMMAND_SEND, to_name(name, "signal name"), self._place())
        command.names = (job.id if isinstance(job, JobBase) else to_name(job, "job id"), "")
        command.data, command.json = encode(value, "signal's value")
        return command

    def _version(self, name: str) -> Command:
        return Command(_native.JOBS_COMMAND_VERSION, to_name(name, "version name"), self._place(), decode)

    def _continue(self, payload: object) -> Command:
        command = Command(_native.JOBS_COMMAND_CONTINUE_AS_NEW, "", self._place())
        command.data, command.json = encode(payload, "payload")
        return command
