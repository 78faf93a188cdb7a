"""aspen for asyncio: the names of `aspen`, awaited.

    async with await aio.connect(ticket) as node:
        await node.kv.put("k", "v")
        async for entry in node.kv.range("k"): ...

A node may be used from several event loops and threads. Cancelling a task cancels its operation and waits for it to
end, which it does at once, before CancelledError goes on. A cancelled write may have been made, or still be.
"""

from __future__ import annotations

from ._aio_admin import Admin
from ._aio_blob_io import BlobReader
from ._aio_blobs import BlobFiles, Blobs, BlobWriter
from ._aio_blocking import *  # programs also reach records and AspenError as `aio.NAME`
from ._aio_blocking import Batch, KeyValue, Node, connect, found, join, open, verify
from ._aio_bus import Bus, BusSubscription
from ._aio_collections import (
    Cell,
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
from ._aio_group import Group
from ._aio_jobs import Job, Jobs
from ._aio_lease import Lease
from ._aio_messaging import DaemonHandle, Daemons, Mesh, MeshWatch, Registration
from ._aio_pubsub import Consumer, Producer, Subscription
from ._aio_queue import Queue, QueueItem, Worker
from ._aio_rpc_node import Duplex, Service, Stream
from ._aio_run import Items, Range
from ._aio_supervision import DaemonExits, DaemonGroup
from ._aio_transaction import Branch, Transaction
from ._aio_wasm import Wasm, WasmHost
from ._aio_watch import Watch
from ._job_attempt import AsyncWorkflow as Workflow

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
    Batch,
    KeyValue,
    Node,
    connect,
    found,
    join,
    open,
    verify,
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
