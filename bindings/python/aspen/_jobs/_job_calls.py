"""Job records and operations, shared by the blocking and the asyncio API."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextvars import ContextVar
from datetime import UTC, datetime
from functools import partial
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, NamedTuple, TypedDict, TypeVar

from .. import _native
from .._base._arguments import require_list, to_name, to_tags
from .._base._calls import Call, Pages, _nothing, to_nanoseconds, to_number
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._types import Bytes
from .._payload._codec import reply_reader
from .._rpc import _rpc
from .._rpc._rpc_options import to_count
from .._tracing._interceptors import Sending
from ..errors import InvalidArgument

if TYPE_CHECKING:
    from ._job_attempt import JobAttempt

T = TypeVar("T")

current: ContextVar[JobAttempt] = ContextVar("aspen.current_job")


class JobOptions(TypedDict, total=False):
    """The options of a job, and of the jobs of a schedule or a hook."""

    priority: int
    """-100 to 100; higher runs first."""
    tags: Iterable[str]
    """Only a worker that has all of them runs the job."""
    attempts_max: int
    """Failed attempts before the job fails; 3 by default."""
    backoff: float
    """The delay before the first retry, which then doubles; 1 s by default."""
    attempt_timeout: float
    """After so long an attempt fails."""
    retention: float
    """How long the finished job is kept; a day by default."""


class _JobTuple(NamedTuple):
    id: str
    kind: str
    state: str
    """One of blocked, delayed, ready, running, succeeded, failed and cancelled."""
    priority: int
    tags: list[str]
    attempt: int
    attempts_max: int
    steps: int
    percent: int
    note: str
    error: str
    """Why it or its last attempt failed."""
    worker: str | None
    submitted: datetime | None
    started: datetime | None
    finished: datetime | None
    tick: datetime | None
    """The tick for which a schedule submitted it."""
    payload: Any
    """None in a list."""
    result_blob: str | None


class JobInfo(_JobTuple):
    """A job's state."""

    headers: Mapping[str, str] = MappingProxyType({})
    """Empty in a list. It is not an item of the tuple."""


class JobFailure(NamedTuple):
    """A failed attempt."""

    attempt: int
    time: datetime | None
    worker: str | None
    error: str
    trace: str
    """The stack trace with its causes; empty after a timeout or a worker's death."""


class JobEvent(NamedTuple):
    """An entry of a job's history."""

    time: datetime | None
    attempt: int
    """0 for a signal or a child's outcome that has not been received."""
    kind: str
    """attempt, failure, step, retry, compensation, sleep, version, wait, signal, timeout, child, call, send, result
    or error."""
    name: str
    """Of the step, version or signal, or the child's id."""
    value: Any
    """Of a failure, a retry or an error, its text."""


class JobWait(NamedTuple):
    """Something that a workflow waits for."""

    kind: str
    """signal, sleep, child, call or retry."""
    name: str
    """Of the signal or the step, the child's id, or the actor and its method."""
    until: datetime | None
    """Its deadline, or the time of the next try."""


class JobLogLine(NamedTuple):
    """A line of a job's log."""

    number: int
    time: datetime | None
    attempt: int
    text: str


class _KindTuple(NamedTuple):
    name: str
    blocked: int
    delayed: int
    ready: int
    running: int
    succeeded: int
    failed: int
    cancelled: int
    workers: int
    schedules: int


class JobKindInfo(_KindTuple):
    """How many retained jobs of a kind are in each state."""

    paused: bool = False
    """It is not an item of the tuple."""


class ScheduleInfo(NamedTuple):
    """A schedule, which has either `every` or `cron`."""

    kind: str
    name: str
    every: float | None
    cron: str | None
    time_zone: str | None
    missed: str
    next: datetime | None
    last_job: str | None
    refused: int
    """Ticks without a job, because the kind was full."""


class HookInfo(NamedTuple):
    """A hook, which watches either the members or `prefix`."""

    kind: str
    name: str
    members: bool
    prefix: bytes


def encode(value: object, what: str, declared: bool = False) -> tuple[bytes, bool]:
    data, encoding = _rpc.encode(value, what, declared)
    return data, encoding == _native.ENCODING_JSON


def decode(data: bytes, json: bool) -> Any:
    return _rpc.decode(data, _native.ENCODING_JSON) if json else data


def to_time(unix_ms: int) -> datetime | None:
    return datetime.fromtimestamp(unix_ms / 1000, UTC) if unix_ms else None


def _to_unix_ms(time: datetime | None, what: str) -> int:
    if time is None:
        return 0
    if not isinstance(time, datetime):
        raise TypeError(f"{what} is {type(time).__name__}; it must be a datetime")
    return max(round(time.timestamp() * 1000), 1)


def to_policy(options: JobOptions) -> tuple[int, list[str], int, int, int, int]:
    for unknown in options.keys() - JobOptions.__optional_keys__:
        raise TypeError(f"unknown option {unknown!r}; the options are {', '.join(JobOptions.__annotations__)}")
    priority, backoff = options.get("priority", 0), options.get("backoff")
    if not isinstance(priority, int) or abs(priority) >= 2**63:
        raise InvalidArgument(f"the priority is {priority!r}; it must be a whole number from -100 to 100")
    return (
        priority,
        to_tags(options.get("tags")),
        to_count(options.get("attempts_max"), "attempts_max"),
        1 if backoff == 0 else to_nanoseconds(backoff, "backoff"),
        to_nanoseconds(options.get("attempt_timeout"), "attempt_timeout"),
        to_nanoseconds(options.get("retention"), "retention"),
    )


def _info(row: tuple[Any, ...], with_payload: bool = False) -> JobInfo:
    payload = decode(*row[16:18]) if with_payload else None
    info = JobInfo._make((*row[:11], row[11] or None, *map(to_time, row[12:16]), payload, row[18] or None))
    info.headers = row[19]
    return info


def _kind_info(row: tuple[Any, ...]) -> JobKindInfo:
    info = JobKindInfo._make(row[:10])
    info.paused = row[10]
    return info


def _event(time_ms: int, attempt: int, kind: str, name: str, data: bytes, json: bool) -> JobEvent:
    value = data.decode() if kind in ("failure", "retry", "error") else None
    if kind in ("step", "signal", "result") or (kind == "call" and data):
        value = decode(data, json)
    return JobEvent(to_time(time_ms), attempt, kind, name, value)


class _Listing(Pages[T]):
    """`submit` gets the last item of the previous page, or None."""

    def __init__(self, submit: Callable[[T | None], Callable[..., _native.Op]], read: Callable[[_native.Op], list[T]]):
        self._start = submit
        self._read = read
        self._last: T | None = None

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return self._start(self._last)(queue, tag)

    def _take(self, op: _native.Op) -> list[T]:
        page = self._read(op)
        self._done, self._last = not page, page[-1] if page else None
        return page


class _JobListing(_Listing[JobInfo]):
    def __init__(self, find: Callable[[str, int], Callable[..., _native.Op]], limit: int) -> None:
        super().__init__(
            lambda last: find(last.id if last else "", self._left),
            lambda op: [_info(row) for row in _native.read_jobs_info_list(op)],
        )
        self._left: int = limit  # 0: no limit

    def _take(self, op: _native.Op) -> list[JobInfo]:
        page = super()._take(op)
        if self._left:
            self._left -= len(page)
            self._done = self._done or not self._left
        return page


class JobBase:
    def __init__(self, node: NodeBase, id: str) -> None:
        self._node = node
        self.id = to_name(id, "job id")

    def __repr__(self) -> str:
        return f"<job {self.id}>"

    def _call(self, operation: Callable[..., _native.Op], timeout: float | None) -> Callable[..., _native.Op]:
        return partial(operation, self._node._native, self.id, to_nanoseconds(timeout))

    def _result(self, timeout: float | None, returns: Any) -> Call[Any]:
        read = reply_reader(returns)
        start = self._call(_native.jobs_result, timeout)
        if (attempt := current.get(None)) is not None and attempt._owner is self._node._native:
            arguments = attempt._handle, attempt._token, self.id, to_nanoseconds(timeout)
            start = partial(_native.jobs_worker_result, *arguments)
        return Call(start, lambda op: read(*_native.read_jobs_value(op)))

    def _signal(self, name: str, value: object, timeout: float | None) -> Call[None]:
        arguments = self.id, to_name(name, "signal name"), *encode(value, "signal's value"), to_nanoseconds(timeout)
        return Call(partial(_native.jobs_signal, self._node._native, *arguments), _nothing)

    def _history(self, timeout: float | None) -> Call[list[JobEvent]]:
        start = self._call(_native.jobs_history, timeout)
        return Call(start, lambda op: [_event(*row) for row in _native.read_jobs_event_list(op)])

    def _get(self, name: str, default: object, returns: Any, timeout: float | None) -> Call[Any]:
        read = reply_reader(returns)
        if not to_name(name, "value name"):
            raise InvalidArgument("the value name is empty")
        start = partial(_native.jobs_values, self._node._native, self.id, name, to_nanoseconds(timeout))
        return Call(start, lambda op: next((read(*row[1:]) for row in _native.read_jobs_published_list(op)), default))

    def _waits(self, timeout: float | None) -> Call[list[JobWait]]:
        def read(op: _native.Op) -> list[JobWait]:
            return [JobWait(kind, name, to_time(ms)) for kind, name, ms in _native.read_jobs_wait_list(op)]

        return Call(self._call(_native.jobs_waits, timeout), read)

    def _cancel(self, timeout: float | None) -> Call[bool]:
        return Call(self._call(_native.jobs_cancel, timeout), lambda op: _native.read_jobs_cancelled(op)[0])

    def _retry(self, timeout: float | None) -> Call[None]:
        return Call(self._call(_native.jobs_retry, timeout), _nothing)

    def _failures(self, timeout: float | None) -> Call[list[JobFailure]]:
        def read(op: _native.Op) -> list[JobFailure]:
            rows = _native.read_jobs_failure_list(op)
            return [JobFailure(n, to_time(ms), worker or None, error, trace) for n, ms, worker, error, trace in rows]

        return Call(self._call(_native.jobs_failures, timeout), read)

    def _info(self, timeout: float | None) -> Call[JobInfo]:
        return Call(self._call(_native.jobs_get, timeout), lambda op: _info(_native.read_jobs_info(op), True))

    def _logs(self, after: int, timeout: float | None) -> Call[list[JobLogLine]]:
        def read(op: _native.Op) -> list[JobLogLine]:
            rows = _native.read_jobs_log_line_list(op)
            return [JobLogLine(number, to_time(ms), attempt, text) for number, ms, attempt, text in rows]

        arguments = self.id, to_number(after, "after"), to_nanoseconds(timeout)
        return Call(partial(_native.jobs_logs, self._node._native, *arguments), read)


def submit_arguments(
    kind: str,
    payloads: Iterable[object],
    delay: float,
    dedup_id: str | None,
    after: Iterable[JobBase | str],
    timeout: float | None,
    options: JobOptions,
    sent: Sending,
) -> tuple[Any, ...]:
    require_list(payloads, "payloads")
    require_list(after, "after")
    encoded = [encode(payload, "payload") for payload in payloads]
    if len({json for _, json in encoded}) > 1:
        raise TypeError("the payloads of one call must be all bytes or all JSON values")
    return (
        to_name(kind, "job kind"),
        [data for data, _ in encoded],
        any(json for _, json in encoded),
        *to_policy(options),
        to_nanoseconds(delay or None, "delay"),
        "" if dedup_id is None else to_name(dedup_id, "dedup_id"),
        [job.id if isinstance(job, JobBase) else to_name(job, "job id") for job in after],
        *sent.options(),
        to_nanoseconds(timeout),
    )


def submit(
    node: NodeBase,
    kind: str,
    payloads: Iterable[object],
    delay: float,
    dedup_id: str | None,
    after: Iterable[JobBase | str],
    timeout: float | None,
    options: JobOptions,
    sent: Sending,
) -> Call[list[str]]:
    arguments = submit_arguments(kind, payloads, delay, dedup_id, after, timeout, options, sent)
    return Call(
        partial(_native.jobs_submit, node._native, *arguments),
        lambda op: [id for (id,) in _native.read_jobs_submitted_list(op)],
    )


def lookup(node: NodeBase, kind: str, dedup_id: str, timeout: float | None) -> Call[list[str]]:
    arguments = (to_name(kind, "job kind"), to_name(dedup_id, "dedup_id"), to_nanoseconds(timeout))
    return Call(
        partial(_native.jobs_lookup, node._native, *arguments),
        lambda op: [id for (id,) in _native.read_jobs_submitted_list(op)],
    )


def listing(
    node: NodeBase,
    kind: str | None,
    state: str | None,
    limit: int | None,
    span: tuple[datetime | None, datetime | None],
    order: str | None,
    timeout: float | None,
) -> Pages[JobInfo]:
    wanted = to_name(kind or "", "job kind"), to_name(state or "", "state")
    since_ms, before_ms = _to_unix_ms(span[0], "since"), _to_unix_ms(span[1], "before")
    sorting = to_name(order or "", "order")
    return _JobListing(
        lambda after, left: partial(
            _native.jobs_find, node._native, *wanted, after, left, since_ms, before_ms, sorting, to_nanoseconds(timeout)
        ),
        to_count(limit, "limit"),
    )


def set_paused(node: NodeBase, kind: str, paused: bool, timeout: float | None) -> Call[bool]:
    operation = _native.jobs_pause if paused else _native.jobs_resume
    start = partial(operation, node._native, to_name(kind, "job kind"), to_nanoseconds(timeout))
    return Call(start, lambda op: _native.read_jobs_changed(op)[0])


def purge(node: NodeBase, kind: str, state: str | None, before: datetime | None, timeout: float | None) -> Call[int]:
    arguments = to_name(kind, "job kind"), to_name(state or "", "state"), _to_unix_ms(before, "before")
    start = partial(_native.jobs_purge, node._native, *arguments, to_nanoseconds(timeout))
    return Call(start, lambda op: _native.read_jobs_count(op)[0])


def kinds(node: NodeBase, timeout: float | None) -> Pages[JobKindInfo]:
    return _Listing(
        lambda last: partial(_native.jobs_kinds, node._native, last.name if last else "", to_nanoseconds(timeout)),
        lambda op: [_kind_info(row) for row in _native.read_jobs_kind_info_list(op)],
    )


def schedule(
    node: NodeBase,
    names: tuple[str, str],
    payload: object,
    times: tuple[float | None, str | None, str | None, str],
    timeout: float | None,
    options: JobOptions,
) -> Call[None]:
    every, cron, time_zone, missed = times
    arguments = (
        *_names(names),
        *encode(payload, "payload"),
        *to_policy(options),
        to_nanoseconds(every, "every"),
        to_name(cron or "", "cron"),
        to_name(time_zone or "", "time_zone"),
        to_name(missed, "missed"),
        to_nanoseconds(timeout),
    )
    return Call(partial(_native.jobs_schedule_set, node._native, *arguments), _nothing)


def _names(names: tuple[str, str]) -> tuple[str, str]:
    return to_name(names[0], "job kind"), to_name(names[1], "name")


def remove(
    operation: Callable[..., _native.Op], node: NodeBase, names: tuple[str, str], timeout: float | None
) -> Call[None]:
    return Call(partial(operation, node._native, *_names(names), to_nanoseconds(timeout)), _nothing)


def schedules(node: NodeBase, timeout: float | None) -> Pages[ScheduleInfo]:
    def start(last: ScheduleInfo | None) -> Callable[..., _native.Op]:
        return partial(_native.jobs_schedules, node._native, *(last[:2] if last else ("", "")), to_nanoseconds(timeout))

    def read(op: _native.Op) -> list[ScheduleInfo]:
        return [
            ScheduleInfo(kind, name, ns / 1e9 or None, cron or None, zone or None, missed, to_time(ms), job or None, n)
            for kind, name, ns, cron, zone, missed, ms, job, n in _native.read_jobs_schedule_info_list(op)
        ]

    return _Listing(start, read)


def cron_ticks(
    node: NodeBase, cron: str, count: int, time_zone: str | None, after: datetime | None
) -> Call[list[datetime]]:
    after_ms = 0 if after is None else int(after.timestamp() * 1000) or 1
    arguments = to_name(cron, "cron"), to_name(time_zone or "", "time_zone"), after_ms, to_count(count, "count"), 0
    return Call(
        partial(_native.jobs_cron_ticks, node._native, *arguments),
        lambda op: [datetime.fromtimestamp(ms / 1000, UTC) for (ms,) in _native.read_jobs_tick_list(op)],
    )


def hook(
    node: NodeBase,
    names: tuple[str, str],
    prefix: Bytes | None,
    members: bool,
    timeout: float | None,
    options: JobOptions,
) -> Call[None]:
    if (prefix is not None) == members:
        raise InvalidArgument("a hook needs either a prefix or members=True")
    watched = to_bytes(prefix or b"", "prefix"), bool(members)
    arguments = *_names(names), *watched, *to_policy(options), to_nanoseconds(timeout)
    return Call(partial(_native.jobs_hook_set, node._native, *arguments), _nothing)


def hooks(node: NodeBase, timeout: float | None) -> Call[list[HookInfo]]:
    return Call(
        partial(_native.jobs_hooks, node._native, to_nanoseconds(timeout)),
        lambda op: [HookInfo(*row) for row in _native.read_jobs_hook_info_list(op)],
    )
