"""The records and operations of collections and the service registry."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import ClassVar, Literal, NamedTuple, TypeVar

from .. import _native
from .._base._arguments import to_headers, to_name
from .._base._calls import Call, Pages, _nothing, to_optional_number
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._namespace import Namespace
from .._base._reader import Source
from .._base._types import Bytes
from ..errors import InvalidArgument

T = TypeVar("T")
ChangeKind = Literal["put", "insert", "remove"]

PUT = _native.COLLECTION_ACTION_PUT
REMOVE = _native.COLLECTION_ACTION_REMOVE
APPEND = _native.COLLECTION_ACTION_APPEND
INSERT = _native.COLLECTION_ACTION_INSERT
POP = _native.COLLECTION_ACTION_POP
CLEAR = _native.COLLECTION_ACTION_CLEAR

_CHANGES: dict[int, ChangeKind] = {
    _native.COLLECTION_CHANGE_PUT: "put",
    _native.COLLECTION_CHANGE_INSERT: "insert",
    _native.COLLECTION_CHANGE_REMOVE: "remove",
}


@dataclass(frozen=True, slots=True)
class CollectionChange:
    """A change of one item. Only lists have "insert" and `index`; a "remove" has no value."""

    kind: ChangeKind
    key: bytes
    value: bytes
    index: int
    priority: int
    revision: int


@dataclass(frozen=True, slots=True)
class PriorityItem:
    """An item of a priority queue."""

    key: bytes
    priority: int
    value: bytes


@dataclass(frozen=True, slots=True)
class Endpoint:
    """One instance of a service."""

    address: str
    metadata: dict[str, str]
    healthy: bool
    removed: bool
    """In a watch: it was deregistered, or its lease expired."""
    service: str = ""
    """Set in a lookup or a watch by prefix."""


class Outcome(NamedTuple):
    affected: int
    size: int
    key: bytes
    data: bytes
    priority: int

    @property
    def value(self) -> bytes | None:
        return self.data if self.affected else None

    @property
    def item(self) -> PriorityItem | None:
        return PriorityItem(self.key, self.priority, self.data) if self.affected else None


def _outcome(op: _native.Op) -> Outcome:
    return Outcome(*_native.read_collection_result(op))


def _changes(op: _native.Op) -> list[CollectionChange]:
    return [CollectionChange(_CHANGES[row[0]], *row[1:]) for row in _native.read_collection_item_list(op)]


def _endpoints(op: _native.Op) -> list[Endpoint]:
    return [Endpoint(*row) for row in _native.read_endpoint_list(op)]


def _to_signed(number: int) -> int:
    if not isinstance(number, int):
        raise TypeError(f"the index or priority is {type(number).__name__}; it must be int")
    if not -(2**63) <= number < 2**63:
        raise InvalidArgument(f"the index or priority is {number}; it must be -2^63 to 2^63-1")
    return number


class View:
    """The state of a blocking or asyncio collection handle, and its calls."""

    _KIND: ClassVar[int]

    def __init__(self, node: NodeBase, name: str) -> None:
        self._node = node
        self.name = to_name(name, "collection name")

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name!r}>"

    def _close(self) -> None:
        """A view holds only a name, so there is nothing to release."""

    def _call(self, function: Callable[..., _native.Op], read: Callable[[_native.Op], T], *rest: object) -> Call[T]:
        return Call(partial(function, self._node._native, self._KIND, self.name, *rest), read)

    def _write(
        self, action: int, keys: Iterable[Bytes], values: Iterable[Bytes], timeout: Duration | None, number: int = 0
    ) -> Call[Outcome]:
        items = [to_bytes(key, "key") for key in keys], [to_bytes(value, "value") for value in values]
        arguments = action, *items, _to_signed(number), (), to_nanoseconds(timeout)
        return self._call(_native.collection_write, _outcome, *arguments)

    def _swap(self, keys: list[Bytes], old: Bytes | None, new: Bytes | None, timeout: Duration | None) -> Call[Outcome]:
        expected, values = ([] if each is None else [to_bytes(each, "value")] for each in (old, new))
        arguments = [to_bytes(key, "key") for key in keys], values, 0, expected, to_nanoseconds(timeout)
        return self._call(_native.collection_write, _outcome, _native.COLLECTION_ACTION_SWAP, *arguments)

    def _read(self, query: int, key: bytes, index: int, local: bool, timeout: Duration | None) -> Call[Outcome]:
        return self._call(_native.collection_read, _outcome, query, key, index, local, to_nanoseconds(timeout))

    def _size(self, local: bool, timeout: Duration | None) -> Call[Outcome]:
        return self._read(_native.COLLECTION_QUERY_SIZE, b"", 0, local, timeout)

    def _by_key(self, key: Bytes, local: bool, timeout: Duration | None) -> Call[Outcome]:
        return self._read(_native.COLLECTION_QUERY_KEY, to_bytes(key, "key"), 0, local, timeout)

    def _by_index(self, index: int, local: bool, timeout: Duration | None) -> Call[Outcome]:
        return self._read(_native.COLLECTION_QUERY_INDEX, b"", _to_signed(index), local, timeout)

    def _wait(self, timeout: Duration | None) -> Call[bytes]:
        return self._call(_native.collection_wait, _native.Op.reply, to_nanoseconds(timeout))

    def _watch(self, initial: bool, revision: int | None, timeout: Duration | None) -> Call[Source[CollectionChange]]:
        def opened(op: _native.Op) -> Source[CollectionChange]:
            feed = _native.take_collection_feed(op)
            return Source(self._node, "the watch", feed, partial(_native.collection_feed_next, feed), _changes)

        first = to_optional_number(revision, "revision")
        return self._call(_native.collection_feed_open, opened, initial, True, False, first, to_nanoseconds(timeout))


class Listing(Pages[T]):
    """The items of a collection. The first call opens a feed, which is closed when the listing ends or is dropped."""

    def __init__(
        self, view: View, local: bool, timeout: Duration | None, pick: Callable[[CollectionChange], T]
    ) -> None:
        self._view = view  # keeps the node open
        self._timeout_ns = to_nanoseconds(10 if timeout is None else timeout)
        self._open = view._call(_native.collection_feed_open, _nothing, True, False, local, 0, self._timeout_ns)
        self._feed: _native.CollectionFeed | None = None
        self._described = False
        self._pick = pick

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        if self._feed is None:
            return self._open.submit(queue, tag)
        if not self._described:
            return _native.collection_feed_describe(self._feed, self._timeout_ns, queue, tag)
        return _native.collection_feed_next(self._feed, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[T]:
        if self._feed is None:
            self._feed = _native.take_collection_feed(op)
            return []
        if not self._described:
            (self.revision,) = _native.read_collection_feed_info(op)
            self._described = True
            return []
        page = [self._pick(item) for item in _changes(op)]
        if not page:
            self.close()
        return page

    def close(self) -> None:
        super().close()
        if self._feed is not None:
            self._feed.close()


class RegistryCalls(Namespace):
    def _register(
        self,
        service: str,
        address: str,
        metadata: Mapping[str, str] | None,
        healthy: bool,
        ttl: Duration | None,
        probe: str,
        interval: Duration | None,
        timeout: Duration | None,
    ) -> Call[None]:
        names = to_name(service, "service"), to_name(address, "address")
        options = to_headers(metadata), not healthy, to_nanoseconds(ttl, "ttl")
        probing = to_name(probe, "probe"), to_nanoseconds(interval, "probe_interval")
        arguments = *names, *options, *probing, to_nanoseconds(timeout)
        return Call(partial(_native.registry_register, self._node._native, *arguments), _nothing)

    def _deregister(self, service: str, address: str, timeout: Duration | None) -> Call[None]:
        arguments = to_name(service, "service"), to_name(address, "address"), to_nanoseconds(timeout)
        return Call(partial(_native.registry_deregister, self._node._native, *arguments), _nothing)

    def _lookup(
        self, lookup: Callable[..., _native.Op], service: str, unhealthy: bool, local: bool, timeout: Duration | None
    ) -> Call[list[Endpoint]]:
        arguments = to_name(service, "service"), unhealthy, local, to_nanoseconds(timeout)
        return Call(partial(lookup, self._node._native, *arguments), _endpoints)

    def _watch(
        self, start: Callable[..., _native.Op], service: str, timeout: Duration | None
    ) -> Call[Source[Endpoint]]:
        def opened(op: _native.Op) -> Source[Endpoint]:
            watch = _native.take_registry_watch(op)
            return Source(self._node, "the watch", watch, partial(_native.registry_watch_next, watch), _endpoints)

        arguments = to_name(service, "service"), to_nanoseconds(timeout)
        return Call(partial(start, self._node._native, *arguments), opened)
