"""aspen for asyncio: the names of `aspen`, awaited.

    async with await aio.connect(ticket) as node:
        await node.kv.put("k", "v")
        async for entry in node.kv.range("k"): ...

A node may be used from several event loops and threads. Cancelling a task cancels its operation and waits for it to
end, which it does at once, before CancelledError goes on. A cancelled write may have been made, or still be.
"""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable, Collection, Iterable
from contextlib import suppress
from typing import Self, TypeVar, Unpack
from typing import Any

from . import _batch, _calls, _keeping, _lifetime, _native
from . import _directory, _index
from . import _leases
from ._aio_admin import Admin
from ._aio_blobs import BlobFiles, BlobReader, Blobs, BlobWriter
from ._aio_bus import Bus, BusSubscription
from ._aio_collections import (
    Cell,
    Collections,
    CollectionWatch,
    OnceCell,
    PriorityQueue,
    Registry,
    RegistryWatch,
    ReplicatedList,
    ReplicatedMap,
    ReplicatedSet,
)
from ._aio_coord import (
    Barrier,
    Coordination,
    Counter,
    Election,
    Held,
    LeaderWatch,
    Leadership,
    RateLimiter,
    Semaphore,
    Sequence,
)
from ._aio_event_log import EventLog, LogReader
from ._aio_fold import Fold, FoldWatch, Memories, ModelWatch, Tasks
from ._aio_group import Group, ended, open_group
from ._aio_jobs import Job, Jobs
from ._aio_lease import Lease
from ._aio_messaging import DaemonHandle, Daemons, Mesh, MeshWatch, Messaging, Registration
from ._aio_pubsub import Consumer, Producer, Subscription
from ._aio_queue import Queue, QueueItem, Worker
from ._aio_rpc_node import Duplex, Service, Stream
from ._aio_run import Items, Range, run, run_read
from ._aio_supervision import DaemonExits, DaemonGroup, hand_over
from ._aio_transaction import Branch, Transaction, open_branch, transact
from ._aio_wasm import Wasm, WasmHost
from ._aio_watch import Watch
from ._changes import watch_call
from ._calls import NodeOptions
from ._network import Capabilities, NetworkOptions
from ._directory import Directory, Path
from ._draft import ATTEMPTS, fenced
from ._fence import Fence
from ._index import IndexEntry, IndexInfo
from ._job_attempt import AsyncWorkflow as Workflow
from ._keeping import Quota
from ._keeping import Verification
from ._leases import LeaseInfo
from ._machine import StateMachine
from ._types import BatchResult, Bytes, CasResult, DeleteResult, Entry, Expectation, PutResult, Role, Status
from .errors import AspenError
from .tuple import Item

T = TypeVar("T")


class Batch(_batch.BatchBuilder):
    __doc__ = _batch.BatchBuilder.__doc__
    __slots__ = ()

    async def apply(self, *, fence: Fence | None = None, timeout: float | None = None) -> BatchResult:
        """As `aspen.Batch.apply`."""
        return await run(self._call(timeout, fence))


class KeyValue:
    """The store of a node, as `aspen.KeyValue`: the same calls, results, limits and errors."""

    __slots__ = ("_node",)

    def __init__(self, node: Node) -> None:
        self._node = node  # keeps it open while only its store is in use

    async def get(
        self,
        key: Bytes,
        *,
        revision: int | None = None,
        stale: bool = False,
        staleness: float | None = None,
        lease_read: bool = False,
        timeout: float | None = None,
    ) -> Entry | None:
        """As `aspen.KeyValue.get`."""
        return await run_read(_calls.get(self._node._native, key, revision, stale, staleness, lease_read, timeout))

    async def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        lease: int | None = None,
        ttl: float | None = None,
        previous: bool = False,
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> PutResult:
        """As `aspen.KeyValue.put`."""
        if ttl is None:
            return await run(_calls.put(self._node._native, key, value, lease, previous, timeout, fence))
        granted = (await run(_leases.grant_for_put(self._node, key, value, lease, ttl, timeout))).lease
        try:
            return await self.put(key, value, lease=granted, previous=previous, fence=fence, timeout=timeout)
        except AspenError as error:
            if error.applied == "no":
                with suppress(AspenError):  # it expires anyway
                    await run(_leases.revoke(self._node, granted, timeout))
            raise

    async def delete(
        self, key: Bytes, *, previous: bool = False, fence: Fence | None = None, timeout: float | None = None
    ) -> DeleteResult:
        """As `aspen.KeyValue.delete`."""
        return await run(_calls.delete(self._node._native, key, previous, timeout, fence))

    async def delete_range(
        self,
        prefix: Bytes | None = None,
        *,
        start: Bytes | None = None,
        end: Bytes | None = None,
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> int:
        """As `aspen.KeyValue.delete_range`."""
        return await run(_calls.delete_range(self._node._native, prefix, start, end, timeout, fence))

    async def attach(self, key: Bytes, lease: int | None, *, timeout: float | None = None) -> bool:
        """As `aspen.KeyValue.attach`."""
        return await run(_leases.attach(self._node, key, lease, timeout))

    async def cas(
        self,
        key: Bytes,
        value: Bytes,
        *,
        expect: Expectation,
        lease: int | None = None,
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> CasResult:
        """As `aspen.KeyValue.cas`."""
        return await run(_calls.cas(self._node._native, key, value, expect, lease, timeout, fence))

    def range(
        self,
        prefix: Bytes | None = None,
        *,
        start: Bytes | None = None,
        end: Bytes | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        revision: int | None = None,
        stale: bool = False,
        staleness: float | None = None,
        lease_read: bool = False,
        timeout: float | None = None,
    ) -> Range:
        """As `aspen.KeyValue.range`, for `async for`."""
        node = self._node._native
        scan = _calls.scan(
            node, prefix, start, end, limit, reverse, keys_only, revision, stale, staleness, lease_read, timeout
        )
        return Range(self._node, scan)

    def batch(self) -> Batch:
        """As `aspen.KeyValue.batch`; `await` its `apply`."""
        return Batch(self._node._native)

    async def transact(
        self,
        fn: Callable[[Transaction], Awaitable[T] | T],
        *,
        attempts: int = ATTEMPTS,
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> T:
        """As `aspen.KeyValue.transact`; `fn` is an `async def`, or a function if it has nothing to await."""
        return await transact(self._node, fenced(fn, fence), attempts, timeout)

    async def branch(self, prefix: Bytes, *, timeout: float | None = None) -> Branch:
        """As `aspen.KeyValue.branch`: `async with await node.kv.branch("app/") as branch:`."""
        return await open_branch(self._node, None, prefix, timeout)

    async def watch(
        self,
        prefix: Bytes | None = None,
        *,
        key: Bytes | None = None,
        start: Bytes | None = None,
        end: Bytes | None = None,
        revision: int | None = None,
        previous: bool = False,
        puts: bool = True,
        deletes: bool = True,
        progress: float | None = None,
        buffer: int | None = None,
        timeout: float | None = None,
    ) -> Watch:
        """As `aspen.KeyValue.watch`: `async with await node.kv.watch("user/") as watch:`."""
        call = watch_call(
            self._node, prefix, key, start, end, revision, previous, puts, deletes, progress, buffer, timeout
        )
        return Watch(self._node, *await run(call))

    async def grant(self, ttl: float, *, timeout: float | None = None) -> Lease:
        """As `aspen.KeyValue.grant`: `async with await node.kv.grant(10) as lease:`."""
        return Lease(self._node, (await run(_leases.grant(self._node, ttl, timeout))).lease)

    def lease(self, number: int) -> Lease:
        """As `aspen.KeyValue.lease`."""
        return Lease(self._node, number)

    def leases(self, *, timeout: float | None = None) -> Items[LeaseInfo]:
        """As `aspen.KeyValue.leases`, for `async for`."""
        return Items(self._node, _leases.Leases(self._node, timeout))

    async def compact(self, revision: int, *, timeout: float | None = None) -> int:
        """As `aspen.KeyValue.compact`."""
        return await run(_keeping.compact(self._node, revision, timeout))

    async def set_quota(
        self,
        prefix: Bytes,
        *,
        bytes_max: int | None = None,
        keys_max: int | None = None,
        timeout: float | None = None,
    ) -> None:
        """As `aspen.KeyValue.set_quota`."""
        await run(_keeping.set_quota(self._node, prefix, bytes_max, keys_max, timeout))

    async def quotas(self, *, timeout: float | None = None) -> tuple[Quota, ...]:
        """As `aspen.KeyValue.quotas`."""
        return await run(_keeping.quotas(self._node, timeout))

    async def create_index(self, name: str, prefix: Bytes, extractor: str, *, timeout: float | None = None) -> None:
        """As `aspen.KeyValue.create_index`."""
        await run(_index.create(self._node, name, prefix, extractor, timeout))

    async def drop_index(self, name: str, *, timeout: float | None = None) -> None:
        """As `aspen.KeyValue.drop_index`."""
        await run(_index.drop(self._node, name, timeout))

    async def indexes(self, *, timeout: float | None = None) -> tuple[IndexInfo, ...]:
        """As `aspen.KeyValue.indexes`."""
        return await run(_index.indexes(self._node, timeout))

    def scan_index(
        self,
        name: str,
        value: Item | _index.All = _index.ALL,
        *,
        start: Item | _index.All = _index.ALL,
        end: Item | _index.All = _index.ALL,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        timeout: float | None = None,
    ) -> Items[IndexEntry]:
        """As `aspen.KeyValue.scan_index`."""
        scan = _index.IndexScan(self._node, name, value, start, end, limit, reverse, keys_only, timeout)
        return Items(self._node, scan)

    async def directory(
        self,
        path: Path,
        *,
        create: bool = True,
        exist_ok: bool = True,
        layer: Bytes = b"",
        timeout: float | None = None,
    ) -> Directory:
        """As `aspen.KeyValue.directory`."""
        return await run(_directory.open_directory(self._node, path, create, exist_ok, layer, timeout))

    def directories(self, path: Path = (), *, timeout: float | None = None) -> Items[Directory]:
        """As `aspen.KeyValue.directories`."""
        return Items(self._node, _directory.Directories(self._node, path, timeout))

    async def move_directory(self, source: Path, target: Path, *, timeout: float | None = None) -> Directory:
        """As `aspen.KeyValue.move_directory`."""
        return await run(_directory.move(self._node, source, target, timeout))

    async def remove_directory(self, path: Path, *, timeout: float | None = None) -> bool:
        """As `aspen.KeyValue.remove_directory`."""
        return await run(_directory.remove(self._node, path, timeout))


class Node(Collections, Coordination, Messaging):
    """As `aspen.Node`, awaited. Closed by `async with` or `close`."""

    @property
    def kv(self) -> KeyValue:
        """The replicated key-value store."""
        return KeyValue(self)

    async def status(self, *, timeout: float | None = None) -> Status:
        """As `aspen.Node.status`."""
        return await run(_calls.status(self._native, timeout))

    async def ticket(
        self,
        valid: float | None = None,
        *,
        roles: Role | Collection[Role] | None = None,
        prefix: Bytes | None = None,
        allow: Collection[str] | None = None,
        tags: Iterable[str] | None = None,
        timeout: float | None = None,
    ) -> str:
        """As `aspen.Node.ticket`."""
        return await run(_calls.ticket(self._native, valid, roles, prefix, allow, tags, timeout))

    async def remove_member(self, node_id: str, *, force: bool = False, timeout: float | None = None) -> bool:
        """As `aspen.Node.remove_member`."""
        return await run(_keeping.remove_member(self, node_id, force, timeout))

    async def forget_group(self, number: int, *, timeout: float | None = None) -> None:
        """As `aspen.Node.forget_group`."""
        await run(_keeping.forget_group(self, number, timeout))

    async def transfer_leadership(self, to: str | None = None, *, timeout: float | None = None) -> str:
        """As `aspen.Node.transfer_leadership`."""
        return await run(_keeping.transfer_leadership(self, to, timeout))

    async def backup(
        self, target: str | os.PathLike[str] | int, *, stale: bool = False, timeout: float | None = None
    ) -> dict[str, Any]:
        """As `aspen.Node.backup`."""
        return await run(_keeping.backup(self, target, stale, timeout))

    async def open_group(
        self, number: int, machine: StateMachine, *, found: bool = False, timeout: float | None = None
    ) -> Group:
        """As `aspen.Node.open_group`; the machine's methods are ordinary functions, called on this event loop."""
        return await open_group(self, number, machine, found, timeout)

    async def close(self) -> None:
        """As `aspen.Node.close`."""
        try:
            await self._drain_services()
            await hand_over(self)
        finally:
            if not self._closed:
                self._mark_closed()
                await run(_calls.close(self._native))
                self._handle = None  # its thread and descriptors go too, not only when this object does
        for worker in list(self._workers):
            await ended(worker)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, type: _lifetime.ExcType, value: BaseException | None, traceback: _lifetime.Traceback
    ) -> None:
        await self.close()


async def open(
    dir: str | os.PathLike[str],
    *,
    restore_from: str | os.PathLike[str] | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    timeout: float | None = None,
) -> Node:
    """As `aspen.open`."""
    call = _calls.open_node(
        _native.MODE_EMBEDDED,
        dir=dir,
        restore_from=restore_from,
        tags=tags,
        capabilities=capabilities,
        options=options,
        timeout=timeout,
    )
    return Node(await run(call))


async def found(
    dir: str | os.PathLike[str],
    listen: str,
    *,
    advertise: str | None = None,
    heartbeat: float | None = None,
    election: float | None = None,
    restore_from: str | os.PathLike[str] | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    timeout: float | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """As `aspen.found`."""
    call = _calls.open_node(
        _native.MODE_FOUND,
        dir=dir,
        listen=listen,
        advertise=advertise,
        heartbeat=heartbeat,
        election=election,
        restore_from=restore_from,
        tags=tags,
        capabilities=capabilities,
        options=options,
        network=network,
        timeout=timeout,
    )
    return Node(await run(call))


async def join(
    dir: str | os.PathLike[str],
    listen: str,
    ticket: str,
    *,
    advertise: str | None = None,
    heartbeat: float | None = None,
    election: float | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    timeout: float | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """As `aspen.join`."""
    call = _calls.open_node(
        _native.MODE_JOIN,
        dir=dir,
        listen=listen,
        ticket=ticket,
        advertise=advertise,
        heartbeat=heartbeat,
        election=election,
        tags=tags,
        capabilities=capabilities,
        options=options,
        network=network,
        timeout=timeout,
    )
    return Node(await run(call))


async def connect(
    ticket: str | None = None,
    *,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    listen: str | None = None,
    advertise: str | None = None,
    key_file: str | os.PathLike[str] | None = None,
    timeout: float | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """As `aspen.connect`."""
    return Node(await run(_calls.connect(ticket, tags, listen, advertise, key_file, timeout, capabilities, network)))


async def verify(dir: str | os.PathLike[str]) -> Verification:
    """As `aspen.verify`."""
    return await run(_keeping.Verify(dir))


__all__ = [
    "Admin",
    "Barrier",
    "Batch",
    "BlobFiles",
    "BlobReader",
    "BlobWriter",
    "Blobs",
    "Branch",
    "Bus",
    "BusSubscription",
    "Cell",
    "CollectionWatch",
    "Consumer",
    "Counter",
    "DaemonExits",
    "DaemonGroup",
    "DaemonHandle",
    "Daemons",
    "Duplex",
    "Election",
    "EventLog",
    "Fold",
    "FoldWatch",
    "LogReader",
    "Memories",
    "ModelWatch",
    "Tasks",
    "Group",
    "Held",
    "Items",
    "Job",
    "Jobs",
    "KeyValue",
    "LeaderWatch",
    "Leadership",
    "Lease",
    "Mesh",
    "MeshWatch",
    "Node",
    "OnceCell",
    "PriorityQueue",
    "Producer",
    "Queue",
    "QueueItem",
    "Range",
    "RateLimiter",
    "Registration",
    "Registry",
    "RegistryWatch",
    "ReplicatedList",
    "ReplicatedMap",
    "ReplicatedSet",
    "Semaphore",
    "Sequence",
    "Service",
    "Stream",
    "Subscription",
    "Transaction",
    "Wasm",
    "WasmHost",
    "Watch",
    "Worker",
    "connect",
    "found",
    "join",
    "open",
    "verify",
    "Workflow",
]

for _class in (
    Admin,
    Barrier,
    BlobFiles,
    BlobReader,
    BlobWriter,
    Blobs,
    Branch,
    Bus,
    BusSubscription,
    DaemonExits,
    DaemonGroup,
    Counter,
    Election,
    EventLog,
    Fold,
    FoldWatch,
    LogReader,
    Memories,
    ModelWatch,
    Tasks,
    Group,
    Cell,
    CollectionWatch,
    OnceCell,
    PriorityQueue,
    Registry,
    RegistryWatch,
    ReplicatedList,
    ReplicatedMap,
    ReplicatedSet,
    Held,
    Items,
    Job,
    Jobs,
    Workflow,
    LeaderWatch,
    Leadership,
    Lease,
    Range,
    RateLimiter,
    Semaphore,
    Sequence,
    Transaction,
    Wasm,
    WasmHost,
    Watch,
    DaemonHandle,
    Daemons,
    Mesh,
    MeshWatch,
    Registration,
    Duplex,
    Service,
    Stream,
    Consumer,
    Producer,
    Subscription,
):
    _class.__module__ = __name__  # where users find them
