"""Records and operations of the event bus."""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, Literal, TypedDict, get_args
from weakref import WeakValueDictionary

from .. import _native
from .._base._arguments import require_list, to_name
from .._base._calls import Call, _nothing, to_optional_number
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase
from .._base._reader import Source
from .._channels._channels import Options, to_count
from .._payload._codec import parse
from .._rpc._rpc import encode
from ..errors import InvalidArgument

Overflow = Literal["block", "fail", "drop_oldest", "drop_newest"]  # by their numbers in aspen.h
Filter = Mapping[str, Any] | str | None


class BusOptions(TypedDict, total=False):
    shards: int | None
    events_max: int | None
    overflow: Overflow
    buffer_bytes: int | None
    nonce_file: str | os.PathLike[str] | None


@dataclass(frozen=True, slots=True)
class BusEvent:
    """An event that was read from a bus."""

    data: bytes
    """Its JSON text."""
    shard: int
    offset: int
    """Counts the shard's events, from 0."""
    time: float
    """Unix time at which the back end stored it."""
    cursor: str
    """Resumes after this event."""

    @property
    def value(self) -> Any:
        """`data`, parsed."""
        return parse(self.data)


@dataclass(frozen=True, slots=True)
class BusPage:
    """The result of a poll. Iterating yields its events."""

    events: list[BusEvent]
    cursor: str
    """For the next poll."""
    more: bool
    """The poll stopped before the end, so poll again at once."""

    def __iter__(self) -> Iterator[BusEvent]:
        return iter(self.events)


@dataclass(frozen=True, slots=True)
class BusStatistics:
    """The counters of one handle. `emitted` is `stored + duplicates + dropped + buffered`."""

    shards: int
    emitted: int
    stored: int
    duplicates: int
    dropped: int
    buffered: int
    buffered_bytes: int
    retries: int
    delivered: int
    missed: int
    error: str
    """Why storing fails now; otherwise empty."""


def _text(value: str | None, what: str) -> str:
    return "" if value is None else to_name(value, what)


def _to_event(data: bytes, shard: int, offset: int, time_ms: int, cursor: str, _more: bool) -> BusEvent:
    return BusEvent(data, shard, offset, time_ms / 1000, cursor)


def _read_options(cursor: str | None, filter: Filter, limit: int | None, skip: bool) -> tuple[str, str, int, bool]:
    if not (filter is None or isinstance(filter, str)):
        filter = encode(filter, "filter")[0].decode()
    if limit == 0:
        raise InvalidArgument("limit is 0; it must be at least 1")
    return _text(cursor, "cursor"), _text(filter, "filter"), to_count(limit, "limit"), bool(skip)


def _read_page(op: _native.Op) -> BusPage:
    *rows, end = _native.read_bus_event_list(op)
    return BusPage([_to_event(*row) for row in rows], *end[4:])


class BusBase:
    def __init__(self, node: NodeBase, name: str, handle: _native.Bus) -> None:
        self.name = name
        self._node = node
        self._handle = handle
        self._closed = False
        self._sources: WeakValueDictionary[int, Source[BusEvent]] = WeakValueDictionary()

    def _close(self) -> None:
        self._closed = True
        for source in list(self._sources.values()):
            source.close()
        self._handle.close()

    def _emit(
        self, events: Iterable[object], key: str | None, sequence: int | None, wait: Duration | None
    ) -> Call[None]:
        require_list(events, "events")
        if isinstance(events, Mapping):
            raise TypeError("events is a dict; it must be a list")
        if sequence == 0:
            raise InvalidArgument("sequence is 0; sequence numbers start at 1")
        texts = [encode(event, "event")[0] for event in events]
        options = _text(key, "key"), to_optional_number(sequence, "sequence"), to_nanoseconds(wait, "wait")
        return Call(partial(_native.bus_emit, self._handle, texts, *options), _nothing)

    def _flush(self, timeout: Duration | None) -> Call[None]:
        return Call(partial(_native.bus_flush, self._handle, to_nanoseconds(timeout)), _nothing)

    def _poll(self, timeout: Duration | None, *options: Any) -> Call[BusPage]:
        arguments = *_read_options(*options), to_nanoseconds(timeout)
        return Call(partial(_native.bus_poll, self._handle, *arguments), _read_page)

    def _subscribe(self, timeout: Duration | None, *options: Any) -> Call[Source[BusEvent]]:
        def read(op: _native.Op) -> list[BusEvent]:
            return [_to_event(*row) for row in _native.read_bus_event_list(op)]

        def opened(op: _native.Op) -> Source[BusEvent]:
            handle = _native.take_bus_subscription(op)
            fetch = partial(_native.bus_subscription_next, handle)
            source = Source(self._node, f"the subscription to the bus {self.name}", handle, fetch, read)
            self._sources[id(source)] = source
            return source

        arguments = *_read_options(*options), to_nanoseconds(timeout)
        return Call(partial(_native.bus_subscribe, self._handle, *arguments), opened)

    def _statistics(self, timeout: Duration | None) -> Call[BusStatistics]:
        return Call(
            partial(_native.bus_statistics, self._handle, to_nanoseconds(timeout)),
            lambda op: BusStatistics(*_native.read_bus_counters(op)),
        )


def open_bus(
    node: NodeBase, name: str, url: str | None, options: BusOptions, timeout: Duration | None
) -> Call[_native.Bus]:
    given = Options({"overflow": "block", **options}, BusOptions)
    events_max = to_optional_number(options.get("events_max"), "events_max")
    buffer = given.choice("overflow", get_args(Overflow)), given.count("buffer_bytes")
    path = to_name(os.fspath(options.get("nonce_file") or ""), "nonce_file")
    arguments = to_name(name, "name"), _text(url, "url"), given.count("shards"), events_max, *buffer, path
    return Call(partial(_native.bus_open, node._native, *arguments, to_nanoseconds(timeout)), _native.take_bus)
