"""The blocking API of partitions. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

# asyncio module: return Items

from __future__ import annotations

import random
from collections.abc import Callable, Iterator
from typing import Any, TypeVar, overload

from .._actors._actors import ActorRegistration
from .._base import _calls
from .._base._durations import Duration
from .._base._handles import Handle
from .._base._run import run, walk
from .._base._types import Bytes, Entry
from .._queue._queue import Queue, QueueItem, Worker
from . import _store_calls
from ._merge import MergedScan
from ._store_calls import partition_of
from ._stores import Store, Stores

T = TypeVar("T")


class PartitionedWorker(Handle):
    """The `workers` of a queue, one in each partition."""

    def __init__(self) -> None:
        self.workers: list[Worker] = []

    def _close(self) -> None:
        for worker in self.workers:
            worker._close()

    def __exit__(self, *exception: object) -> None:
        self._close()
        for worker in self.workers:
            # asyncio: await worker.__aexit__(*exception)
            worker.__exit__(*exception)


class PartitionedHost(Handle):
    """The `hosts` of a kind of actors, one in each partition."""

    def __init__(self) -> None:
        self.hosts: list[ActorRegistration] = []

    def _close(self) -> None:
        for host in self.hosts:
            host._close()


class PartitionedQueue:
    """The `queues` of one name, one in each partition. Items with one key share a partition and keep their order."""

    def __init__(self, queues: list[Queue]) -> None:
        self.queues = queues

    def put(
        self, data: Bytes, delay: Duration = 0, key: Bytes | None = None, dedup_id: Bytes | None = None, **options: Any
    ) -> int:
        """`Queue.put` in the partition of `key`, or else of `dedup_id`, or else in any. The id counts within it."""
        chosen = key or dedup_id
        queue = self.queues[partition_of(chosen, len(self.queues))] if chosen else random.choice(self.queues)
        return queue.put(data, delay, key, dedup_id, **options)  # asyncio: await

    def work(
        self, handler: Callable[[QueueItem], object], concurrency: int = 1, visibility: Duration = 30, **options: Any
    ) -> PartitionedWorker:
        """`Queue.work` in every partition, with that `concurrency` in each. It starts all workers, or none."""
        started = PartitionedWorker()
        try:
            for queue in self.queues:
                worker = queue.work(handler, concurrency, visibility, **options)  # asyncio: await
                started.workers.append(worker)
        except BaseException:
            started._close()
            raise
        return started


class Partitions:
    """Spreads keys, a queue or actors over a fixed number of `stores` by hash: `node.partitions(name, count)`."""

    def __init__(self, node: Stores, name: str, count: int) -> None:
        self._node = node
        self.name = name
        self.stores = tuple([node.store(f"{name}-{number}") for number in range(count)])

    def of(self, key: Bytes) -> Store:
        """The store of a key, of an item's key or of an actor's id."""
        return self.stores[partition_of(key, len(self.stores))]

    def range(
        self,
        prefix: Bytes | None = None,
        *,
        start: Bytes | None = None,
        end: Bytes | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        timeout: Duration | None = None,
    ) -> Iterator[Entry]:
        """`KeyValue.range` over all partitions, in key order. It raises if one is unavailable, and is no snapshot."""
        wanted = prefix, start, end, limit, reverse, keys_only, None, False, None, False, timeout
        return walk(MergedScan([_calls.scan(store._native, *wanted) for store in self.stores], limit, reverse))

    def queue(self, name: str, **settings: Any) -> PartitionedQueue:
        """The queue with this name. The settings are those of `Node.queue`, and apply to each partition."""
        return PartitionedQueue([store.queue(name, **settings) for store in self.stores])

    def register_actors(self, cls: type, *, timeout: Duration | None = None) -> PartitionedHost:
        """`Actors.register` in every partition: in all, or in none."""
        started = PartitionedHost()
        try:
            for store in self.stores:
                host = store.actors._register(cls, timeout, partitions=len(self.stores))  # asyncio: await
                started.hosts.append(host)
        except BaseException:
            started._close()
            raise
        return started

    @overload
    # asyncio: def actor(self, kind: type[T], id: str, *, timeout: Duration | None = None) -> AsyncProxy: ...
    def actor(self, kind: type[T], id: str, *, timeout: Duration | None = None) -> T: ...
    @overload
    def actor(self, kind: str, id: str, *, timeout: Duration | None = None) -> Any: ...
    def actor(self, kind: Any, id: str, *, timeout: Duration | None = None) -> Any:
        """`Actors.get` in the partition of `id`."""
        return self.of(id).actors.get(kind, id, timeout=timeout)


class Partitioning(Stores):
    """The method of a node that opens partitions."""

    def partitions(
        self,
        name: str,
        count: int,
        *,
        create: bool = False,
        replicas: int | None = None,
        timeout: Duration | None = None,
    ) -> Partitions:
        """The stores NAME-0, NAME-1 and so on, `count` of them. With `create` it makes them if they are new.

        A creation that was cut short can be repeated. Errors: InvalidArgument (there is another count of them),
        NotFound, and those of `create_store`.
        """
        run(_store_calls.check_partitions(self, name, count, create, replicas, timeout))
        return Partitions(self, name, count)
