"""aspen for asyncio: the names of `aspen`, awaited.

    async with await aio.connect(ticket) as node:
        await node.kv.put("k", "v")
        async for entry in node.kv.range("k"): ...

A node may be used from several event loops and threads. Cancelling a task cancels its operation and waits for it to
end, which it does at once, before CancelledError goes on. A cancelled write may have been made, or still be.
"""

from __future__ import annotations

from ._admin._aio_admin import Admin
from ._blobs._aio_blob_io import BlobReader
from ._blobs._aio_blobs import BlobFiles, Blobs, BlobWriter
from ._node._aio_node import *  # programs also reach records and AspenError as `aio.NAME`
from ._kv._aio_key_value import *
from ._kv._aio_key_value import Batch, KeyValue
from ._node._aio_node import Node, connect, found, join, open, verify
from ._bus._aio_bus import Bus, BusSubscription
from ._collections._aio_collections import (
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
from ._coord._aio_coord import (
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
from ._event_log._aio_event_log import EventLog, LogReader
from ._event_log._aio_fold import Fold, FoldWatch, Memories, ModelWatch, Tasks
from ._groups._aio_group import Group
from ._jobs._aio_jobs import Job, Jobs
from ._kv._aio_lease import Lease
from ._actors._aio_actors import ActorRegistration, Actors
from ._daemons._aio_daemon_node import DaemonHandle, Daemons, Registration
from ._mesh._aio_mesh_node import ConnectionWatch, Mesh, MeshWatch
from ._channels._aio_pubsub import Consumer, Producer, Subscription
from ._plugins._aio_docs import Docs, Document, DocumentWatch
from ._plugins._aio_plugins import Plugins, PluginStream
from ._plugins._aio_secrets import Secrets
from ._plugins._aio_sql import SqlRows
from ._queue._aio_queue import Queue, QueueItem, Worker
from ._rpc._aio_rpc_node import Duplex, Service, Stream
from ._scope._aio_scope import Scope
from ._stores._aio_partitions import PartitionedHost, PartitionedQueue, PartitionedWorker, Partitions
from ._stores._aio_stores import Store
from ._base._aio_run import Items, Range
from ._base._loading import publish_loaded as _publish_loaded
from ._base._public import publish as _publish
from ._daemons._aio_supervision import DaemonExits, DaemonGroup
from ._kv._aio_transaction import Branch, Transaction
from ._wasm._aio_wasm import Wasm, WasmHost
from ._kv._aio_watch import Watch
from ._jobs._flow_async import AsyncFlowHandle as FlowHandle
from ._jobs._flow_async import AsyncWorkflow as Workflow

__all__ = [
    "ActorRegistration",
    "Actors",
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
    "ConnectionWatch",
    "Consumer",
    "Counter",
    "DaemonExits",
    "DaemonGroup",
    "DaemonHandle",
    "Daemons",
    "Docs",
    "Document",
    "DocumentWatch",
    "Duplex",
    "Election",
    "EventLog",
    "FlowHandle",
    "Fold",
    "FoldWatch",
    "LogReader",
    "Memories",
    "ModelWatch",
    "Secrets",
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
    "PluginStream",
    "Plugins",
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
    "Scope",
    "PartitionedHost",
    "PartitionedQueue",
    "PartitionedWorker",
    "Partitions",
    "Store",
    "Semaphore",
    "Sequence",
    "Service",
    "SqlRows",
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

_publish_loaded()
for _class in map(globals().get, __all__):
    _publish(_class, __name__)
