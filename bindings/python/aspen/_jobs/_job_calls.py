"""What the blocking and the asyncio API of jobs share: options, payloads and lists."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextvars import ContextVar
from typing import TYPE_CHECKING, Any, TypedDict

from .. import _api_gen as _api
from .. import _native
from .._base._arguments import require_list, to_name
from .._base._calls import Call, Pages
from .._base._durations import Duration
from .._base._lifetime import NodeBase
from .._base._listing import Listing
from .._base._party import Party
from .._base._values import to_count
from .._payload._codec import reply_reader
from .._rpc import _rpc
from .._tracing._interceptors import Sending
from ..errors import InvalidArgument

if TYPE_CHECKING:
    from ._job_attempt import JobAttempt

current: ContextVar[JobAttempt] = ContextVar("aspen.current_job")
_RIGHTS = ("allow", "secrets", "paths")


class JobOptions(TypedDict, total=False):
    """The options of every job, and all options of the jobs of a hook."""

    priority: int
    """-100 to 100; higher runs first."""
    tags: Iterable[str]
    """Only a worker that has all of them runs the job."""
    attempts_max: int
    """Failed attempts before the job fails; 3 by default."""
    backoff: Duration
    """The delay before the first retry, which then doubles; 1 s by default."""
    attempt_timeout: Duration
    """After so long an attempt fails."""
    retention: Duration
    """How long the finished job is kept; by default a day, or 14 days if it has failed."""


class SubmitOptions(JobOptions, total=False):
    """The options of a submitted job, a schedule or a child. With any of these three, the job gets no other rights."""

    allow: Iterable[str]
    """Its permissions, as for a ticket."""
    secrets: Iterable[str]
    """Its secrets, each VARIABLE=VAULT/NAME."""
    paths: Iterable[str]
    """Its paths, each PATH or PATH:rw."""


def encode(value: object, what: str, declared: bool = False) -> tuple[bytes, bool]:
    data, encoding = _rpc.encode(value, what, declared)
    return data, encoding == _native.ENCODING_JSON


def decode(data: bytes, json: bool) -> Any:
    return _rpc.decode(data, _native.ENCODING_JSON) if json else data


def known(options: JobOptions) -> JobOptions:
    for unknown in options.keys() - JobOptions.__optional_keys__:
        raise TypeError(f"unknown option {unknown!r}; the options are {', '.join(JobOptions.__annotations__)}")
    return options


def submitted(options: SubmitOptions) -> dict[str, Any]:
    """The keyword arguments of the generated functions."""
    for unknown in options.keys() - SubmitOptions.__optional_keys__:
        raise TypeError(f"unknown option {unknown!r}; the options are {', '.join(SubmitOptions.__annotations__)}")
    return {**options, "confined": any(options.get(name) is not None for name in _RIGHTS)} if options else {}


def to_event(row: _api.JobsEventRow) -> _api.JobEvent:
    value = row.data.decode() if row.kind in ("failure", "retry", "error") else None
    if row.kind in ("step", "signal", "result") or (row.kind == "call" and row.data):
        value = decode(row.data, row.json)
    return _api.to_jobs_event(row, value)


class JobListing(Pages[_api.JobInfo]):
    """`find` gets the id of the last job so far, and how many more are wanted."""

    def __init__(self, find: Callable[[str, int], Call[list[_api.JobsInfoRow]]], limit: int | None) -> None:
        self._find = find
        self._left = to_count(limit, "limit")  # 0: no limit
        self._after = ""

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return self._find(self._after, self._left).submit(queue, tag)

    def _take(self, op: _native.Op) -> list[_api.JobInfo]:
        page = [_api.to_jobs_info(row, payload=None) for row in _api.read_jobs_info_list(op)]
        self._done, self._after = not page, page[-1].id if page else ""
        if self._left:
            self._left -= len(page)
            self._done = self._done or not self._left
        return page


class JobBase(Party):
    def __init__(self, node: NodeBase, id: str) -> None:
        self._node = node
        self.id = to_name(id, "job id")

    def __repr__(self) -> str:
        return f"<job {self.id}>"

    def _party(self) -> tuple[str, int]:
        return f"{self.id}.job", 0

    def _result(self, timeout: Duration | None, returns: Any) -> Call[Any]:
        read = reply_reader(returns)
        if (attempt := current.get(None)) is not None and attempt._owner is self._node._native:
            call = _api.jobs_worker_result(attempt._handle, attempt._token, self.id, timeout=timeout)
        else:
            call = _api.jobs_result(self._node, self.id, timeout=timeout)
        return call.then(lambda value: read(value.data, value.json))

    def _request(self, name: str, value: object, timeout: Duration | None, returns: Any) -> Call[Any]:
        read = reply_reader(returns)
        call = _api.jobs_send_request(self._node, self.id, name, *encode(value, "request's value"), timeout=timeout)
        return call.then(lambda answer: read(answer.data, answer.json))

    def _get(self, name: str, default: object, returns: Any, timeout: Duration | None) -> Call[Any]:
        read = reply_reader(returns)
        if name == "":
            raise InvalidArgument("the value name is empty")
        call = _api.jobs_values(self._node, self.id, name, timeout=timeout)
        return call.then(lambda values: read(values[0].data, values[0].json) if values else default)


def to_ids(after: Iterable[JobBase | str]) -> list[str]:
    require_list(after, "after")
    return [job.id if isinstance(job, JobBase) else to_name(job, "job id") for job in after]


def submit(
    node: NodeBase,
    kind: str,
    payloads: Iterable[object],
    delay: Duration,
    dedup_id: str | None,
    after: Iterable[JobBase | str],
    timeout: Duration | None,
    options: SubmitOptions,
    sent: Sending,
    active_id: str | None = None,
    signal: tuple[str, object] | None = None,
) -> Call[list[str]]:
    if not (signal is None or (isinstance(signal, (tuple, list)) and len(signal) == 2)):
        raise TypeError('signal must be a name and a value, as in signal=("add", item)')
    if active_id == "" or (signal is not None and signal[0] == ""):
        raise InvalidArgument(f"the {'active id' if active_id == '' else 'signal name'} is empty")
    name, (value, is_json) = ("", (b"", False)) if signal is None else (signal[0], encode(signal[1], "signal's value"))
    require_list(payloads, "payloads")
    encoded = [encode(payload, "payload") for payload in payloads]
    if len({json for _, json in encoded}) > 1:
        raise TypeError("the payloads of one call must be all bytes or all JSON values")
    return _api.jobs_submit(
        node,
        kind,
        payloads=[data for data, _ in encoded],
        json=any(json for _, json in encoded),
        delay=delay,
        dedup_id=dedup_id,
        after=to_ids(after),
        headers=sent.headers,
        headers_optional=sent.optional,
        active_id=active_id,
        signal_name=to_name(name, "signal name"),
        signal_value=value,
        signal_json=is_json,
        timeout=timeout,
        **submitted(options),
    )


def kinds(node: NodeBase, timeout: Duration | None) -> Listing[_api.JobKindInfo]:
    return Listing(lambda last: _api.jobs_kinds(node, last.name if last else "", timeout=timeout))


def schedules(node: NodeBase, timeout: Duration | None) -> Listing[_api.ScheduleInfo]:
    return Listing(
        lambda last: _api.jobs_schedules(node, last.kind if last else "", last.name if last else "", timeout=timeout)
    )
