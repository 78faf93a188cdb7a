"""The blocking API of collections and the service registry. A `local` read needs no quorum and may be stale.

scripts/gen_asyncio writes the asyncio version of this file.
"""

# asyncio module: copy docstrings
# asyncio module: return Items

from __future__ import annotations

from collections.abc import Mapping
from typing import AnyStr

from .. import _native
from .._base._durations import Duration
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._namespace import namespace
from .._base._reader import Reader
from .._base._run import Items, run
from .._base._types import Bytes
from ._collection_calls import (
    APPEND,
    CLEAR,
    INSERT,
    POP,
    PUT,
    REMOVE,
    CollectionChange,
    Endpoint,
    Listing,
    PriorityItem,
    RegistryCalls,
    View,
)


class CollectionWatch(Reader[CollectionChange]):
    """Yields every change in order. Raises Compacted if the reader falls behind the store's history."""


class RegistryWatch(Reader[Endpoint]):
    """Yields a service's current endpoints, and then each one that is added, changed or removed."""


class _Collection(View, Handle):
    def size(self, *, local: bool = False, timeout: Duration | None = None) -> int:
        """The number of items."""
        return run(self._size(local, timeout)).size

    def clear(self, *, timeout: Duration | None = None) -> int:
        """Deletes the collection and returns the number of its items. A large one takes several steps."""
        return run(self._write(CLEAR, [], [], timeout)).affected

    def watch(
        self, *, initial: bool = False, revision: int | None = None, timeout: Duration | None = None
    ) -> CollectionWatch:
        """Watches for changes, from `revision` on or from now.

        With `initial`, the current items come first. `timeout` limits only this call.
        """
        return CollectionWatch(run(self._watch(initial, revision, timeout)))


class ReplicatedMap(_Collection):
    """Keys with values, sorted by key: `node.map(name)`."""

    _KIND = _native.COLLECTION_KIND_MAP

    def get(self, key: Bytes, *, local: bool = False, timeout: Duration | None = None) -> bytes | None:
        """The value, or None."""
        return run(self._by_key(key, local, timeout)).value

    def put(self, key: Bytes, value: Bytes, *, timeout: Duration | None = None) -> None:
        """Stores a value."""
        run(self._write(PUT, [key], [value], timeout))

    def update(self, items: Mapping[AnyStr, Bytes], *, timeout: Duration | None = None) -> None:
        """Stores several values atomically."""
        run(self._write(PUT, items.keys(), items.values(), timeout))

    def remove(self, *keys: Bytes, timeout: Duration | None = None) -> int:
        """Removes keys and returns how many existed."""
        return run(self._write(REMOVE, keys, [], timeout)).affected

    def compare_and_set(
        self, key: Bytes, expected: Bytes | None, value: Bytes | None, *, timeout: Duration | None = None
    ) -> bool:
        """Replaces `expected` by `value`, and says whether it did. None means absent."""
        return run(self._swap([key], expected, value, timeout)).affected > 0

    def items(self, *, local: bool = False, timeout: Duration | None = None) -> Items[tuple[bytes, bytes]]:
        """The keys and values at one revision."""
        return Items(self, Listing(self, local, timeout, lambda item: (item.key, item.value)))


class ReplicatedSet(_Collection):
    """Distinct members, sorted: `node.set(name)`."""

    _KIND = _native.COLLECTION_KIND_SET

    def add(self, *members: Bytes, timeout: Duration | None = None) -> int:
        """Adds members and returns how many were new."""
        return run(self._write(PUT, members, [], timeout)).affected

    def remove(self, *members: Bytes, timeout: Duration | None = None) -> int:
        """Removes members and returns how many existed."""
        return run(self._write(REMOVE, members, [], timeout)).affected

    def contains(self, member: Bytes, *, local: bool = False, timeout: Duration | None = None) -> bool:
        """Whether it is a member."""
        return run(self._by_key(member, local, timeout)).affected > 0

    def items(self, *, local: bool = False, timeout: Duration | None = None) -> Items[bytes]:
        """The members at one revision."""
        return Items(self, Listing(self, local, timeout, lambda item: item.key))


class ReplicatedList(_Collection):
    """Values by index, where a negative index counts from the end: `node.list(name)`."""

    _KIND = _native.COLLECTION_KIND_LIST

    def append(self, *values: Bytes, timeout: Duration | None = None) -> int:
        """Adds values at the end and returns the new size."""
        return run(self._write(APPEND, [], values, timeout)).size

    def insert(self, index: int, *values: Bytes, timeout: Duration | None = None) -> int:
        """Adds values before `index` and returns the new size. Errors: NotFound (the index is out of range)."""
        return run(self._write(INSERT, [], values, timeout, index)).size

    def get(self, index: int, *, local: bool = False, timeout: Duration | None = None) -> bytes | None:
        """The value, or None if the index is out of range."""
        return run(self._by_index(index, local, timeout)).value

    def set(self, index: int, value: Bytes, *, timeout: Duration | None = None) -> None:
        """Replaces a value. Errors: NotFound (the index is out of range)."""
        run(self._write(PUT, [], [value], timeout, index))

    def pop(self, index: int = -1, *, timeout: Duration | None = None) -> bytes | None:
        """Removes and returns a value; None if the index is out of range."""
        return run(self._write(POP, [], [], timeout, index)).value

    def items(self, *, local: bool = False, timeout: Duration | None = None) -> Items[bytes]:
        """The values at one revision."""
        return Items(self, Listing(self, local, timeout, lambda item: item.value))


class _Cell(_Collection):
    def get(self, *, local: bool = False, timeout: Duration | None = None) -> bytes | None:
        """The value, or None."""
        return run(self._by_key(b"", local, timeout)).value

    def wait(self, *, timeout: Duration | None = None) -> bytes:
        """Waits until there is a value, by default without a time limit."""
        return run(self._wait(timeout))


class Cell(_Cell):
    """At most one value: `node.cell(name)`."""

    _KIND = _native.COLLECTION_KIND_CELL

    def set(self, value: Bytes, *, timeout: Duration | None = None) -> None:
        """Stores the value."""
        run(self._write(PUT, [], [value], timeout))

    def compare_and_set(self, expected: Bytes | None, value: Bytes | None, *, timeout: Duration | None = None) -> bool:
        """Replaces `expected` by `value`, and says whether it did. None means empty."""
        return run(self._swap([], expected, value, timeout)).affected > 0


class OnceCell(_Cell):
    """A cell that keeps its first value: `node.once(name)`."""

    _KIND = _native.COLLECTION_KIND_ONCE

    def set(self, value: Bytes, *, timeout: Duration | None = None) -> bool:
        """Stores the value if the cell is empty, and says whether it did."""
        return run(self._write(PUT, [], [value], timeout)).affected > 0


class PriorityQueue(_Collection):
    """Distinct keys with values, sorted by priority and then by age: `node.priority_queue(name)`."""

    _KIND = _native.COLLECTION_KIND_PRIORITY_QUEUE

    def push(self, key: Bytes, priority: int, value: Bytes = b"", *, timeout: Duration | None = None) -> None:
        """Adds an item, or replaces the one with this key."""
        run(self._write(PUT, [key], [value], timeout, priority))

    def get(self, key: Bytes, *, local: bool = False, timeout: Duration | None = None) -> PriorityItem | None:
        """The item with this key, or None."""
        return run(self._by_key(key, local, timeout)).item

    def remove(self, *keys: Bytes, timeout: Duration | None = None) -> int:
        """Removes keys and returns how many existed."""
        return run(self._write(REMOVE, keys, [], timeout)).affected

    def min(self, *, local: bool = False, timeout: Duration | None = None) -> PriorityItem | None:
        """The first item, or None."""
        return run(self._by_index(0, local, timeout)).item

    def max(self, *, local: bool = False, timeout: Duration | None = None) -> PriorityItem | None:
        """The last item, or None."""
        return run(self._by_index(-1, local, timeout)).item

    def pop_min(self, *, timeout: Duration | None = None) -> PriorityItem | None:
        """Removes and returns the first item; None if the queue is empty."""
        return run(self._write(POP, [], [], timeout, 0)).item

    def pop_max(self, *, timeout: Duration | None = None) -> PriorityItem | None:
        """Removes and returns the last item; None if the queue is empty."""
        return run(self._write(POP, [], [], timeout, -1)).item

    def items(self, *, local: bool = False, timeout: Duration | None = None) -> Items[PriorityItem]:
        """The items at one revision, in order."""
        return Items(self, Listing(self, local, timeout, lambda one: PriorityItem(one.key, one.priority, one.value)))


class Registry(RegistryCalls):
    """The addresses of services outside the mesh: `node.registry`."""

    def register(
        self,
        service: str,
        address: str,
        metadata: Mapping[str, str] | None = None,
        *,
        healthy: bool = True,
        ttl: Duration | None = None,
        probe: str = "",
        probe_interval: Duration | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Adds or replaces an endpoint. It goes when this node closes, or `ttl` (10 s) after the node dies.

        With `probe` ("tcp", "http", or a URL), this node checks its health every `probe_interval` (5 s).
        """
        run(self._register(service, address, metadata, healthy, ttl, probe, probe_interval, timeout))

    def deregister(self, service: str, address: str, *, timeout: Duration | None = None) -> None:
        """Removes an endpoint. Errors: NotFound (this node did not register it)."""
        run(self._deregister(service, address, timeout))

    def lookup(
        self, service: str, *, include_unhealthy: bool = False, local: bool = False, timeout: Duration | None = None
    ) -> list[Endpoint]:
        """The healthy endpoints, sorted by address."""
        return run(self._lookup(_native.registry_lookup, service, include_unhealthy, local, timeout))

    def watch(self, service: str, *, timeout: Duration | None = None) -> RegistryWatch:
        """Watches a service, starting with its current endpoints. `timeout` limits only this call."""
        return RegistryWatch(run(self._watch(_native.registry_watch_open, service, timeout)))

    def lookup_prefix(
        self, prefix: str = "", *, include_unhealthy: bool = False, local: bool = False, timeout: Duration | None = None
    ) -> list[Endpoint]:
        """The healthy endpoints of all services whose names start with `prefix`, sorted by service and address."""
        return run(self._lookup(_native.registry_lookup_prefix, prefix, include_unhealthy, local, timeout))

    def watch_prefix(self, prefix: str = "", *, timeout: Duration | None = None) -> RegistryWatch:
        """Watches all services whose names start with `prefix`, including later ones."""
        return RegistryWatch(run(self._watch(_native.registry_watch_prefix, prefix, timeout)))


class Collections(NodeBase):
    """The methods of a node that name collections. One exists while it has items, so none of these waits."""

    @namespace
    def registry(self) -> Registry:
        """The addresses of services outside the mesh."""
        return Registry(self)

    def map(self, name: str) -> ReplicatedMap:
        """The replicated map with this name."""
        return ReplicatedMap(self, name)

    def set(self, name: str) -> ReplicatedSet:
        """The replicated set with this name."""
        return ReplicatedSet(self, name)

    def list(self, name: str) -> ReplicatedList:
        """The replicated list with this name."""
        return ReplicatedList(self, name)

    def cell(self, name: str) -> Cell:
        """The replicated cell with this name."""
        return Cell(self, name)

    def once(self, name: str) -> OnceCell:
        """The replicated write-once cell with this name."""
        return OnceCell(self, name)

    def priority_queue(self, name: str) -> PriorityQueue:
        """The replicated priority queue with this name."""
        return PriorityQueue(self, name)
