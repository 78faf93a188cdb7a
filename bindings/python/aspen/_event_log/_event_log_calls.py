"""Event log records and operations, shared by the blocking and the asyncio API."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable
from datetime import datetime
from functools import partial
from typing import Literal, NamedTuple, TypedDict, TypeVar

from .. import _native
from .._base._arguments import require_list, to_name
from .._base._calls import Call, Pages, _nothing, to_number
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._reader import Source
from .._base._types import Bytes
from .._daemons._daemon_event import refuse_in_daemon
from .._queue._queue_calls import _positive
from ..errors import InvalidArgument

T = TypeVar("T")
Durability = Literal["synced", "interval", "memory"]
Start = int | Literal["end"] | None
Time = float | datetime

_DURABILITIES: dict[int, Durability] = {
    _native.LOG_DURABILITY_SYNCED: "synced",
    _native.LOG_DURABILITY_INTERVAL: "interval",
    _native.LOG_DURABILITY_MEMORY: "memory",
}
_UNLIMITED = _native.limits()["EVENT_LOG_UNLIMITED"]
_UNKNOWN_OFFSET = 2**64 - 1
_SECONDS_MAX = 9e9  # as nanoseconds within 63 bits


class _RecordTuple(NamedTuple):
    offset: int
    data: bytes
    time: float
    """Of the append, in seconds since 1970. It never decreases."""


class EventRecord(_RecordTuple):
    """A record of an event log. It unpacks as `offset, data, time`."""

    log_id: int = 0
    """Of the log that it is from."""


class Appended(NamedTuple):
    """The result of `append_many`."""

    offset: int | None
    """Of the first record. None for an old duplicate, whose offset the log has not kept."""
    records: int
    """How many this call stored."""
    duplicates: int
    """How many it skipped, because the producer had stored them."""
    end: int
    """A reader that reaches this offset has seen all of them."""


class _InfoTuple(NamedTuple):
    name: str
    first: int
    """The oldest offset that is kept."""
    end: int
    """The offset of the next record."""
    bytes: int
    replicas: int
    durability: Durability
    sync_interval: float
    age_max: float | None
    records_max: int | None
    bytes_max: int | None
    leader: str | None
    """None if the log is unreachable; then `first`, `end` and `bytes` are 0."""
    nodes: list[str]


class EventLogInfo(_InfoTuple):
    """A log's id, extent, settings and replicas. A retention limit of None is no limit."""

    id: int = 0
    """A later log of the same name has another. It is not an item of the tuple."""


class LogRecovery(NamedTuple):
    """What survived of a log."""

    source: str
    """The member whose replica was used."""
    end: int
    """The offset after the last record that survived."""
    time: float | None
    """Of that record, in seconds since 1970."""
    survivors: int
    """Of the log's voters."""
    voters: int
    warning: str
    """What may be missing, for people."""


class EventLogSettings(TypedDict, total=False):
    """The keyword arguments of `EventLog.configure`. None removes a retention limit."""

    replicas: int
    durability: Durability
    sync_interval: Duration
    age_max: Duration | None
    records_max: int | None
    bytes_max: int | None


def require_known(given: Iterable[str], known: Iterable[str]) -> None:
    for name in given:
        if name not in known:
            raise TypeError(f"unknown option {name!r}; the options are {', '.join(known)}")


def to_microseconds(time: Time, what: str) -> int:
    seconds = time.timestamp() if isinstance(time, datetime) else time
    if not 0 <= seconds <= _SECONDS_MAX:
        raise InvalidArgument(f"{what} is {time}; it must be a datetime or seconds since 1970")
    return round(seconds * 1e6)


def to_log_id(log_id: int | None) -> int:
    return _positive(log_id, "log_id", 64)


def to_record(offset: int, time_ns: int, data: bytes, log_id: int) -> EventRecord:
    record = EventRecord(offset, data, time_ns // 1000 / 1e6)
    record.log_id = log_id
    return record


def _records(op: _native.Op) -> list[EventRecord]:
    return [to_record(*row) for row in _native.read_log_record_list(op)]


def _info(row: tuple[str, int, int, int, int, int, int, int, int, int, str, list[str], int]) -> EventLogInfo:
    durability, sync_ns, age_ns, records_max, bytes_max, leader, nodes, log_id = row[5:]
    retention = age_ns / 1e9 or None, records_max or None, bytes_max or None
    info = EventLogInfo(*row[:5], _DURABILITIES[durability], sync_ns / 1e9, *retention, leader or None, nodes)
    info.id = log_id
    return info


def _recovery(op: _native.Op) -> LogRecovery:
    source, end, time_ns, survivors, voters, warning = _native.read_log_recovery(op)
    return LogRecovery(source, end, time_ns // 1000 / 1e6 or None, survivors, voters, warning)


def _one_info(op: _native.Op) -> EventLogInfo:
    return _info(_native.read_log_info(op))


def _origin(start: Start, since: Time | None, cursor: str | None) -> tuple[int, int, int, str]:
    if [start, since, cursor].count(None) < 2:
        raise InvalidArgument("a read takes only one of start, since and cursor")
    if since is not None:
        return _native.LOG_FROM_TIME, 0, to_microseconds(since, "since") * 1000, ""
    if cursor is not None:
        return _native.LOG_FROM_CURSOR, 0, 0, to_name(cursor, "cursor")
    if start is None or start == "end":
        return _native.LOG_FROM_FIRST if start is None else _native.LOG_FROM_END, 0, 0, ""
    return _native.LOG_FROM_OFFSET, to_number(start, "start"), 0, ""


class EventLogBase:
    def __init__(self, node: NodeBase, name: str) -> None:
        self._node = node
        self.name = to_name(name, "log name")

    def __repr__(self) -> str:
        return f"<event log {self.name!r}>"

    def _close(self) -> None:
        """The handle holds only a name, so there is nothing to release."""

    def _call(
        self,
        function: Callable[..., _native.Op],
        read: Callable[[_native.Op], T],
        timeout: Duration | None,
        *rest: object,
    ) -> Call[T]:
        return Call(partial(function, self._node._native, self.name, *rest, to_nanoseconds(timeout)), read)

    def _append(
        self,
        records: Iterable[Bytes],
        expected_offset: int | None,
        producer: str | None,
        sequence: int | None,
        changed_resend: str | None,
        log_id: int | None,
        timeout: Duration | None,
    ) -> Call[Appended]:
        require_list(records, "records")
        if (not producer) != (sequence is None):
            raise InvalidArgument("producer and sequence must be given together")
        payloads = [to_bytes(data, "record") for data in records]
        condition = expected_offset is not None, to_number(expected_offset or 0, "expected_offset")
        origin = to_name(producer or "", "producer"), _positive(sequence, "sequence", 64)

        def appended(op: _native.Op) -> Appended:
            offset, *counts = _native.read_log_appended(op)
            return Appended(None if offset == _UNKNOWN_OFFSET else offset, *counts)

        checks = to_log_id(log_id), to_name(changed_resend or "", "changed_resend")
        return self._call(_native.event_log_append, appended, timeout, payloads, *condition, *origin, *checks)

    def _read(
        self,
        start: Start,
        follow: bool,
        since: Time | None,
        cursor: str | None,
        log_id: int | None,
        timeout: Duration | None,
    ) -> Call[Source[EventRecord]]:
        batch_ns = 0 if follow else to_nanoseconds(timeout or 10)

        def opened(op: _native.Op) -> Source[EventRecord]:
            reader = _native.take_log_reader(op)
            fetch, description = partial(_native.log_reader_next, reader), f"the reader of log {self.name!r}"
            return Source(self._node, description, reader, fetch, _records, finite=not follow, fetch_ns=batch_ns)

        options = *_origin(start, since, cursor), bool(follow), 0, to_log_id(log_id)
        return self._call(_native.event_log_read, opened, timeout, *options)

    def _configure(self, settings: EventLogSettings, timeout: Duration | None) -> Call[EventLogInfo]:
        require_known(settings, EventLogSettings.__annotations__)
        numbers = {None: _native.LOG_DURABILITY_UNSPECIFIED} | {name: number for number, name in _DURABILITIES.items()}
        if (durability := settings.get("durability")) not in numbers:
            raise InvalidArgument(f"durability is {durability!r}; it is one of {', '.join(_DURABILITIES.values())}")
        lifted = {name for name, value in settings.items() if value is None}
        options = (
            _positive(settings.get("replicas"), "replicas"),
            numbers[durability],
            to_nanoseconds(settings.get("sync_interval"), "sync_interval"),
            to_nanoseconds(math.inf if "age_max" in lifted else settings.get("age_max"), "age_max"),
            _UNLIMITED if "records_max" in lifted else _positive(settings.get("records_max"), "records_max", 64),
            _UNLIMITED if "bytes_max" in lifted else _positive(settings.get("bytes_max"), "bytes_max", 64),
            0,  # first_offset
        )
        return self._call(_native.event_log_configure, _one_info, timeout, *options)

    def _info(self, timeout: Duration | None) -> Call[EventLogInfo]:
        return self._call(_native.event_log_get, _one_info, timeout)

    def _trim(self, before: int, log_id: int | None, timeout: Duration | None) -> Call[EventLogInfo]:
        return self._call(_native.event_log_trim, _one_info, timeout, to_number(before, "before"), to_log_id(log_id))

    def _recover(self, timeout: Duration | None) -> Call[LogRecovery]:
        refuse_in_daemon()
        return self._call(_native.event_log_recover, _recovery, timeout)

    def _delete(self, timeout: Duration | None) -> Call[None]:
        return self._call(_native.event_log_delete, _nothing, timeout)

    def _last_sequence(self, producer: str, timeout: Duration | None) -> Call[int]:
        name = to_name(producer, "producer")
        return self._call(_native.event_log_producer, lambda op: _native.read_log_producer(op)[1], timeout, name)

    def _save_cursor(self, cursor: str, offset: int, log_id: int | None, timeout: Duration | None) -> Call[None]:
        arguments = to_name(cursor, "cursor"), to_number(offset, "offset"), to_log_id(log_id)
        return self._call(_native.event_log_cursor_save, _nothing, timeout, *arguments)

    def _cursors(self, timeout: Duration | None) -> Call[dict[str, int]]:
        return self._call(_native.event_log_cursors, lambda op: dict(_native.read_log_cursor_list(op)), timeout)

    def _delete_cursor(self, cursor: str, timeout: Duration | None) -> Call[None]:
        return self._call(_native.event_log_cursor_delete, _nothing, timeout, to_name(cursor, "cursor"))

    def _delete_checkpoint(self, checkpoint: str, timeout: Duration | None) -> Call[None]:
        return self._call(_native.fold_checkpoint_delete, _nothing, timeout, to_name(checkpoint, "checkpoint"))


class Listing(Pages[EventLogInfo]):
    _after = ""

    def __init__(self, node: NodeBase, timeout: Duration | None) -> None:
        self._node, self._timeout_ns = node, to_nanoseconds(timeout)

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.event_log_list(self._node._native, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[EventLogInfo]:
        page = list(map(_info, _native.read_log_info_list(op)))
        self._done, self._after = not page, page[-1].name if page else ""
        return page
