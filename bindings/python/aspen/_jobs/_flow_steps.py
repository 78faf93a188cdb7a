"""The steps of workflows: their policy, their failure, and what one knows while it runs."""

from __future__ import annotations

import threading
from collections.abc import Callable
from contextvars import Context, ContextVar, copy_context
from dataclasses import dataclass, field
from typing import Any, TypeVar

from .. import _api_gen as _api
from .._base._durations import Duration, to_delay_ns, to_nanoseconds
from .._payload._handlers import StepType
from ..errors import RemoteError
from ._job_attempt import JobAttempt

T = TypeVar("T")
# The types that a step's value keeps in every workflow. Without `typed`, a dataclass comes back as a dict.
Plain = TypeVar("Plain", bound=str | float | list[str] | list[int] | list[float] | dict[str, str] | dict[str, int])

HUNG_THREADS_MAX = 64

running_step: ContextVar[StepAttempt] = ContextVar("aspen.current_step")


@dataclass(frozen=True, kw_only=True)
class StepPolicy:
    """Gives a step its own retries. Its last failure is recorded, and raised as `StepError`."""

    attempts_max: int = 3
    backoff: Duration = 1
    """The delay before the first retry, which then doubles up to 5 minutes."""
    timeout: Duration | None = None
    """After so long a try is cancelled, and counts as failed."""
    cancel_grace: Duration | None = None
    """For how long a try may go on after the job is cancelled; `math.inf` lets it finish. None: as the worker says."""

    def __post_init__(self) -> None:
        self._options()
        self._grace_ns()

    def _grace_ns(self) -> int:
        return 0 if self.cancel_grace is None else to_delay_ns(self.cancel_grace, "cancel_grace") or 1

    def _options(self) -> _api.JobsChildOptions:
        to_nanoseconds(self.timeout, "timeout")  # so that an error names this class's option
        return _api.jobs_child_options(
            attempts_max=self.attempts_max, backoff=self.backoff, attempt_timeout=self.timeout
        )


class StepError(Exception):
    """The last failure of a step that has a policy. Replays raise it too. Uncaught, it fails the job for good."""

    def __init__(self, message: str, step: str = "", trace: str = "") -> None:
        super().__init__(message)
        self.message = message
        #: The step's name.
        self.step = step
        #: The stack trace of the last try, or empty after a timeout.
        self.trace = trace
        cause = RemoteError(message)
        #: The name of the last try's exception, such as "KeyError"; empty if it is not known.
        self.type = cause.type
        #: Whether the last try has timed out.
        self.timed_out = cause.timed_out
        if trace:
            self.add_note(trace)


class StepAttempt:
    """The try of a step, or the compensation, that is running: `aspen.current_step()`."""

    def __init__(self, job: JobAttempt, key: str, attempt: int) -> None:
        self._job = job
        self._stopped = False
        #: An idempotency key for other services: the same in every try, and different for every other step.
        self.key = key
        #: Counts the tries under the step's policy, from 1.
        self.attempt = attempt

    @property
    def cancelled(self) -> bool:
        """Whether it should stop, because it timed out or it or the job was cancelled."""
        return self._stopped or self._job.cancelled


def current_step() -> StepAttempt:
    """The step or compensation that is running. Raises RuntimeError elsewhere."""
    step = running_step.get(None)
    if step is None:
        raise RuntimeError("aspen.current_step() works only inside a workflow's step or compensation")
    return step


@dataclass(slots=True)
class Step:
    """What it takes to run a step."""

    function: Callable[..., Any]
    args: tuple[object, ...]
    declared: StepType
    has_timeout: bool
    is_parallel: bool = False  # of `flow.parallel`
    context: Context = field(default_factory=copy_context)
    error: BaseException | None = None  # of its last try


_timed: set[StepAttempt] = set()  # that have a thread


def timed_thread(attempt: StepAttempt, run: Callable[[], None]) -> threading.Thread:
    """For a try that has a timeout. A thread cannot be stopped, so those that outlast it are bounded."""
    if len(_timed) >= HUNG_THREADS_MAX and sum(one._stopped for one in list(_timed)) >= HUNG_THREADS_MAX:
        raise RuntimeError(f"{HUNG_THREADS_MAX} steps still run after their timeout; give their calls a timeout too")

    def work() -> None:
        _timed.add(attempt)
        try:
            run()
        finally:
            _timed.discard(attempt)

    return threading.Thread(target=copy_context().run, args=(work,), name="aspen step", daemon=True)
