"""The asyncio API of collections and the service registry. A `local` read needs no quorum and may be stale."""

from __future__ import annotations

from collections.abc import Mapping
from typing import AnyStr

from . import _native
from ._aio_run import Items, run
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
from ._handles import AsyncHandle, opening
from ._lifetime import NodeBase
from ._reader import AsyncReader
from ._types import Bytes


class CollectionWatch(AsyncReader[CollectionChange]):
    """As `aspen.CollectionWatch`, for asyncio."""


class RegistryWatch(AsyncReader[Endpoint]):
    """As `aspen.RegistryWatch`, for asyncio."""


class _Collection(View, AsyncHandle):
    async def size(self, *, local: bool = False, timeout: float | None = None) -> int:
        """The number of items."""
        return (await run(self._size(local, timeout))).size

    async def clear(self, *, timeout: float | None = None) -> int:
        """Deletes the collection and returns the number of its items. A large one takes several steps."""
        return (await run(self._write(CLEAR, [], [], timeout))).affected

    @opening
    async def watch(self, *, initial: bool = False, timeout: float | None = None) -> CollectionWatch:
        """Watches for changes. With `initial`, the current items come first. `timeout` limits only this call."""
        return CollectionWatch(await run(self._watch(initial, timeout)))


class ReplicatedMap(_Collection):
    """As `aspen.ReplicatedMap`, for asyncio."""

    _KIND = _native.COLLECTION_KIND_MAP

    async def get(self, key: Bytes, *, local: bool = False, timeout: float | None = None) -> bytes | None:
        """The value, or None."""
        return (await run(self._by_key(key, local, timeout))).value

    async def put(self, key: Bytes, value: Bytes, *, timeout: float | None = None) -> None:
        """Stores a value."""
        await run(self._write(PUT, [key], [value], timeout))

    async def update(self, items: Mapping[AnyStr, Bytes], *, timeout: float | None = None) -> None:
        """Stores several values atomically."""
        await run(self._write(PUT, items.keys(), items.values(), timeout))

    async def remove(self, *keys: Bytes, timeout: float | None = None) -> int:
        """Removes keys and returns how many existed."""
        return (await run(self._write(REMOVE, keys, [], timeout))).affected

    async def compare_and_set(
        self, key: Bytes, expected: Bytes | None, value: Bytes | None, *, timeout: float | None = None
    ) -> bool:
        """Replaces `expected` by `value`, and says whether it did. None means absent."""
        return (await run(self._swap([key], expected, value, timeout))).affected > 0

    def items(self, *, local: bool = False, timeout: float | None = None) -> Items[tuple[bytes, bytes]]:
        """The keys and values at one revision."""
        return Items(self, Listing(self, local, timeout, lambda item: (item.key, item.value)))


class ReplicatedSet(_Collection):
    """As `aspen.ReplicatedSet`, for asyncio."""

    _KIND = _native.COLLECTION_KIND_SET

    async def add(self, *members: Bytes, timeout: float | None = None) -> int:
        """Adds members and returns how many were new."""
        return (await run(self._write(PUT, members, [], timeout))).affected

    async def remove(self, *members: Bytes, timeout: float | None = None) -> int:
        """Removes members and returns how many existed."""
        return (await run(self._write(REMOVE, members, [], timeout))).affected

    async def contains(self, member: Bytes, *, local: bool = False, timeout: float | None = None) -> bool:
        """Whether it is a member."""
        return (await run(self._by_key(member, local, timeout))).affected > 0

    def items(self, *, local: bool = False, timeout: float | None = None) -> Items[bytes]:
        """The members at one revision."""
        return Items(self, Listing(self, local, timeout, lambda item: item.key))


class ReplicatedList(_Collection):
    """As `aspen.ReplicatedList`, for asyncio."""

    _KIND = _native.COLLECTION_KIND_LIST

    async def append(self, *values: Bytes, timeout: float | None = None) -> int:
        """Adds values at the end and returns the new size."""
        return (await run(self._write(APPEND, [], values, timeout))).size

    async def insert(self, index: int, *values: Bytes, timeout: float | None = None) -> int:
        """Adds values before `index` and returns the new size. Errors: NotFound (the index is out of range)."""
        return (await run(self._write(INSERT, [], values, timeout, index))).size

    async def get(self, index: int, *, local: bool = False, timeout: float | None = None) -> bytes | None:
        """The value, or None if the index is out of range."""
        return (await run(self._by_index(index, local, timeout))).value

    async def set(self, index: int, value: Bytes, *, timeout: float | None = None) -> None:
        """Replaces a value. Errors: NotFound (the index is out of range)."""
        await run(self._write(PUT, [], [value], timeout, index))

    async def pop(self, index: int = -1, *, timeout: float | None = None) -> bytes | None:
        """Removes and returns a value; None if the index is out of range."""
        return (await run(self._write(POP, [], [], timeout, index))).value

    def items(self, *, local: bool = False, timeout: float | None = None) -> Items[bytes]:
        """The values at one revision."""
        return Items(self, Listing(self, local, timeout, lambda item: item.value))


class _Cell(_Collection):
    async def get(self, *, local: bool = False, timeout: float | None = None) -> bytes | None:
        """The value, or None."""
        return (await run(self._by_key(b"", local, timeout))).value

    async def wait(self, *, timeout: float | None = None) -> bytes:
        """Waits until there is a value, by default without a time limit."""
        return await run(self._wait(timeout))


class Cell(_Cell):
    """As `aspen.Cell`, for asyncio."""

    _KIND = _native.COLLECTION_KIND_CELL

    async def set(self, value: Bytes, *, timeout: float | None = None) -> None:
        """Stores the value."""
        await run(self._write(PUT, [], [value], timeout))

    async def compare_and_set(
        self, expected: Bytes | None, value: Bytes | None, *, timeout: float | None = None
    ) -> bool:
        """Replaces `expected` by `value`, and says whether it did. None means empty."""
        return (await run(self._swap([], expected, value, timeout))).affected > 0


class OnceCell(_Cell):
    """As `aspen.OnceCell`, for asyncio."""

    _KIND = _native.COLLECTION_KIND_ONCE

    async def set(self, value: Bytes, *, timeout: float | None = None) -> bool:
        """Stores the value if the cell is empty, and says whether it did."""
        return (await run(self._write(PUT, [], [value], timeout))).affected > 0


class PriorityQueue(_Collection):
    """As `aspen.PriorityQueue`, for asyncio."""

    _KIND = _native.COLLECTION_KIND_PRIORITY_QUEUE

    async def push(self, key: Bytes, priority: int, value: Bytes = b"", *, timeout: float | None = None) -> None:
        """Adds an item, or replaces the one with this key."""
        await run(self._write(PUT, [key], [value], timeout, priority))

    async def get(self, key: Bytes, *, local: bool = False, timeout: float | None = None) -> PriorityItem | None:
        """The item with this key, or None."""
        return (await run(self._by_key(key, local, timeout))).item

    async def remove(self, *keys: Bytes, timeout: float | None = None) -> int:
        """Removes keys and returns how many existed."""
        return (await run(self._write(REMOVE, keys, [], timeout))).affected

    async def min(self, *, local: bool = False, timeout: float | None = None) -> PriorityItem | None:
        """The first item, or None."""
        return (await run(self._by_index(0, local, timeout))).item

    async def max(self, *, local: bool = False, timeout: float | None = None) -> PriorityItem | None:
        """The last item, or None."""
        return (await run(self._by_index(-1, local, timeout))).item

    async def pop_min(self, *, timeout: float | None = None) -> PriorityItem | None:
        """Removes and returns the first item; None if the queue is empty."""
        return (await run(self._write(POP, [], [], timeout, 0))).item

    async def pop_max(self, *, timeout: float | None = None) -> PriorityItem | None:
        """Removes and returns the last item; None if the queue is empty."""
        return (await run(self._write(POP, [], [], timeout, -1))).item

    def items(self, *, local: bool = False, timeout: float | None = None) -> Items[PriorityItem]:
        """The items at one revision, in order."""
        listing = Listing(self, local, timeout, lambda item: PriorityItem(item.key, item.priority, item.value))
        return Items(self, listing)


class Registry(RegistryCalls):
    """As `aspen.Registry`, for asyncio."""

    async def register(
        self,
        service: str,
        address: str,
        metadata: Mapping[str, str] | None = None,
        *,
        healthy: bool = True,
        ttl: float | None = None,
        timeout: float | None = None,
    ) -> None:
        """Adds or replaces an endpoint. It goes when this node closes, or `ttl` (10 s) after the node dies."""
        await run(self._register(service, address, metadata, healthy, ttl, timeout))

    async def deregister(self, service: str, address: str, *, timeout: float | None = None) -> None:
        """Removes an endpoint. Errors: NotFound (this node did not register it)."""
        await run(self._deregister(service, address, timeout))

    async def lookup(
        self, service: str, *, include_unhealthy: bool = False, local: bool = False, timeout: float | None = None
    ) -> list[Endpoint]:
        """The healthy endpoints, sorted by address."""
        return await run(self._lookup(service, include_unhealthy, local, timeout))

    @opening
    async def watch(self, service: str, *, timeout: float | None = None) -> RegistryWatch:
        """Watches a service, starting with its current endpoints. `timeout` limits only this call."""
        return RegistryWatch(await run(self._watch(service, timeout)))


class Collections(NodeBase):
    """The methods of a node that name collections. One exists while it has items, so none of these waits."""

    @property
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
