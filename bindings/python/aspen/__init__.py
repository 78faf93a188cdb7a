"""aspen: a distributed system in a library.

    import aspen

    with aspen.open("/var/lib/app") as node:            # one durable store, no network
        node.kv.put("greeting", "hello")
        print(node.kv.get("greeting").value)            # b'hello'

    with aspen.found("/var/lib/a", "10.0.0.1:7000") as node:    # the first member of a network
        print(node.ticket())
    with aspen.join("/var/lib/b", "10.0.0.2:7000", ticket) as node: ...   # a further one
    with aspen.connect(ticket) as node: ...                     # a client, which stores nothing

Every node also has `mesh`, channels (`publish`, `subscribe`), RPC (`serve`, `call`), `actors` and `daemons`.
`aspen.aio` has the same for asyncio, `aspen.errors` the errors, `aspen.tuple` keys of typed values. Durations are
seconds or timedeltas. Keys and values are bytes; `str` is taken as UTF-8.
"""

from __future__ import annotations

import sys as _sys
from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Literal

from . import _library  # noqa: F401  (first: it chooses the engine that `_native` binds to)
from . import _native

for _name, _module in _native.modules.copy().items():  # a second import shares the first one's modules
    _sys.modules.setdefault(_name, _module)

from ._base import _exit, _loading  # noqa: F401
from .errors import (
    AlreadyExists,
    AspenError,
    Backpressure,
    BadRequest,
    BarrierBroken,
    Cancelled,
    Compacted,
    Conflict,
    ConnectionLost,
    Corrupt,
    DeadlineExceeded,
    Fenced,
    GrantExpired,
    Internal,
    InUse,
    InvalidArgument,
    Io,
    LimitExceeded,
    NotAMember,
    NotFound,
    NotLeader,
    Overloaded,
    PermissionDenied,
    Protocol,
    QuotaExceeded,
    RemoteError,
    SessionExpired,
    Shutdown,
    TicketInvalid,
    Unavailable,
    Unsupported,
    WrongKind,
    WrongNode,
    WrongPeer,
)

# Each of these is loaded on first use. Run scripts/gen_asyncio after a change.
if TYPE_CHECKING:
    from . import aio
    from . import tuple as tuple
    from ._admin._admin import Admin
    from ._admin._admin_calls import AuditEntry, ForcedAction, ForceOptions, ObjectInfo, OperatorKey, Operators
    from ._api_gen import (
        DaemonExit,
        DaemonGroupInfo,
        DaemonMember,
        HookInfo,
        HostInfo,
        JobEvent,
        JobFailure,
        JobInfo,
        JobKindInfo,
        JobLogLine,
        JobWait,
        Restored,
        ScheduleInfo,
        UpgradeState,
    )
    from ._app._app import App
    from ._app._running import RunningApp
    from ._kv._batch import NestedBatch
    from ._blobs._blob_calls import BlobInfo, BlobsCollected
    from ._blobs._blob_io import BlobReader
    from ._blobs._blobs import BlobFiles, Blobs, BlobWriter
    from ._kv._key_value import Batch, KeyValue
    from ._node._node import Node, connect, found, join, open
    from ._node._node import verify
    from ._base._calls import NodeOptions, inspect_ticket
    from ._kv._changes import Event, WatchBatch
    from ._bus._bus import Bus, BusSubscription
    from ._bus._bus_calls import BusEvent, BusPage, BusStatistics
    from ._channels._channels import ChannelPolicy, Message, PublishReport, SubscriptionStatistics
    from ._collections._collection_calls import CollectionChange, Endpoint, PriorityItem
    from ._collections._collections import (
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
    from ._coord._coord import Barrier, Counter, Election, Held, LeaderWatch, Leadership
    from ._coord._coord import RateLimiter, Semaphore, Sequence
    from ._coord._coord_calls import Leader
    from ._coord._lock_listing import LockClaim
    from ._actors._actor_calls import ActorDeadLetter, ActorInfo
    from ._actors._actor_class import actor
    from ._actors._actor_context import ActorContext, current_actor
    from ._actors._actors import ActorRegistration, Actors
    from ._actors._transient import transient
    from ._daemons._daemon_event import DaemonEvent
    from ._daemons._daemon_host import Daemon
    from ._daemons._daemons import CausalLink, DaemonInfo, DaemonStatistics, Migration, QuarantinedEvent, SpawnOptions
    from ._kv._directory import Directory
    from ._event_log._event_log import EventLog, LogReader
    from ._event_log._event_log_calls import Appended, EventLogInfo, EventLogSettings, EventRecord, LogRecovery
    from ._base._fence import Fence
    from ._daemons._fleet import Child, JobChild, Supervisor
    from ._event_log._fold import Fold, FoldWatch, Memories, ModelWatch, Tasks
    from ._event_log._fold_calls import FoldInfo, FoldOptions, FoldUpdate
    from ._groups._group import Group
    from ._kv._index import IndexEntry, IndexInfo
    from ._jobs._flow import FlowHandle, Workflow
    from ._jobs._flow_base import Selected
    from ._jobs._flow_steps import StepAttempt, StepError, StepPolicy, current_step
    from ._jobs._job_attempt import JobAttempt, PermanentError, current_job
    from ._jobs._job_calls import JobOptions
    from ._jobs._jobs import Job, Jobs
    from ._kv._keeping import Quota
    from ._kv._keeping import Problem, Verification
    from ._node._placement import Placement, Recovery
    from ._base._keys import KeyRange
    from ._base._run import Items
    from ._kv._lease import Lease
    from ._kv._leases import LeaseInfo
    from ._monitor._inspector import Activity
    from ._monitor._log import log_to_logging
    from ._groups._machine import Command, GroupLeader, StateMachine
    from ._mesh._mesh import ConnectionEvent, FindOptions, MeshPeer, PeerVerdict, verify_signature
    from ._daemons._daemon_node import DaemonHandle, Daemons, Registration
    from ._mesh._mesh_node import ConnectionWatch, Mesh, MeshWatch
    from ._base._network import NetworkOptions
    from ._event_log._model_calls import Memory, ModelChange, ModelQuery, Task
    from ._monitor._monitor import Finding, Health
    from ._mesh._paths import NatStatus, Ping
    from ._channels._pubsub import Consumer, Producer, Subscription
    from ._plugins._doc_values import DocumentInfo, DocumentUpdate
    from ._plugins._docs import Docs, Document, DocumentWatch
    from ._plugins._plugin_calls import PluginInfo
    from ._plugins._plugins import Plugins, PluginStream
    from ._plugins._secret_values import Certificate
    from ._plugins._secrets import Secrets
    from ._plugins._sql import SqlRows
    from ._plugins._sql_calls import SqlSummary
    from ._queue._queue import Queue, QueueItem, Worker
    from ._queue._queue_calls import DeadLetter, PeekedItem, QueueInfo
    from ._mesh._revocation import Belonging, Revocation, RevokedMember
    from ._rpc._rpc import ServiceInfo
    from ._rpc._rpc_all import Reply
    from ._rpc._rpc_context import CallContext, RetryElsewhere, StatusError, current_call
    from ._rpc._rpc_metadata import ReplyMetadata
    from ._rpc._rpc_node import Duplex, Service, Stream
    from ._rpc._rpc_options import CallOptions
    from ._scope._scope import Scope
    from ._stores._partitions import PartitionedHost, PartitionedQueue, PartitionedWorker, Partitions
    from ._stores._store_calls import StoreInfo, partition_of
    from ._stores._stores import Store
    from ._payload._codec import decode, encode
    from ._payload._faults import DecodeError, EncodeError
    from ._daemons._signing import SignedLink
    from ._daemons._supervision import DaemonExits, DaemonGroup
    from ._kv._transaction import Branch, Transaction
    from ._channels._typed_streams import ConsumerInfo, TypedMessage
    from ._base._origin import detached
    from ._base._types import (
        ABSENT,
        PRESENT,
        BatchResult,
        Bytes,
        CasResult,
        Change,
        DeleteRangeResult,
        DeleteResult,
        Entry,
        Expect,
        Expectation,
        GroupStatus,
        Member,
        NestedResult,
        OperationResult,
        Peer,
        PutResult,
        RangeResult,
        Revision,
        Status,
        TicketInfo,
    )
    from ._tracing._interceptors import Interceptor, Operation
    from ._wasm._wasm import Wasm, WasmHost
    from ._wasm._wasm_calls import WasmDeployment, WasmGrant, WasmResult
    from ._kv._watch import Watch
    from .tuple import Subspace
else:

    def __getattr__(name):
        value = globals()[name] = _loading.public_value(name)
        return value

    def __dir__():
        return sorted({*globals(), *__all__, "errors", "tuple"})


__version__: str = _native.version()

#: The engine's limits by name: KEY_BYTES, VALUE_BYTES, TRANSACTION_OPS, TRANSACTION_BYTES, TRANSACTION_DEPTH,
#: BRANCH_DEPTH, RANGE_ENTRIES, RANGE_BYTES, FRAME_BYTES, OPS_IN_FLIGHT, TUPLE_BYTES, TUPLE_DEPTH, WATCHES,
#: WATCH_BUFFER_BYTES, WATCH_REVISION_BYTES, QUOTAS, ...
LIMITS: Mapping[str, int] = MappingProxyType(_native.limits())

_LEVELS = {"debug": 0, "info": 1, "warn": 2, "error": 3}


def log_to_stderr(level: Literal["debug", "info", "warn", "error", "off"] = "info") -> None:
    """Writes the engine's log lines of at least `level` to standard error; it is silent until asked.

    Lines go straight to the descriptor: they do not pass through `logging` or `sys.stderr`.
    """
    if level == "off":
        _native.log_to_fd(-1, 0)
    elif level in _LEVELS:
        _native.log_to_fd(2, _LEVELS[level])
    else:
        raise InvalidArgument(f"log level is {level!r}; it is one of {', '.join(_LEVELS)}, off")


def format_node_id(id: bytes) -> str:
    """The text form, 52 characters, of a 32-byte node id."""
    if len(id) != 32:
        raise InvalidArgument(f"node id is {len(id)} bytes; it must be 32")
    return _native.node_id_format(id)


def parse_node_id(text: str) -> bytes:
    """The 32 bytes of a node id's text form. Errors: InvalidArgument when it is not in canonical form."""
    id = _native.node_id_parse(text) if "\0" not in text else None
    if id is None:
        raise InvalidArgument(f"{text!r} is not a node id")
    return id


__all__ = [
    "ABSENT",
    "LIMITS",
    "PRESENT",
    "Admin",
    "AlreadyExists",
    "App",
    "AspenError",
    "AuditEntry",
    "Backpressure",
    "BadRequest",
    "Barrier",
    "BarrierBroken",
    "Batch",
    "Belonging",
    "BatchResult",
    "BlobFiles",
    "BlobInfo",
    "BlobReader",
    "BlobWriter",
    "Blobs",
    "BlobsCollected",
    "Branch",
    "Bytes",
    "Bus",
    "BusEvent",
    "BusPage",
    "BusStatistics",
    "BusSubscription",
    "CallContext",
    "CallOptions",
    "Cancelled",
    "CasResult",
    "Cell",
    "Certificate",
    "Change",
    "ChannelPolicy",
    "CollectionChange",
    "CollectionWatch",
    "Child",
    "Command",
    "Compacted",
    "Conflict",
    "ConnectionEvent",
    "ConnectionLost",
    "ConnectionWatch",
    "Consumer",
    "ConsumerInfo",
    "Corrupt",
    "Counter",
    "Activity",
    "ActorContext",
    "ActorDeadLetter",
    "ActorInfo",
    "ActorRegistration",
    "Actors",
    "FlowHandle",
    "Items",
    "JobWait",
    "Secrets",
    "actor",
    "current_actor",
    "transient",
    "Daemon",
    "DaemonEvent",
    "DaemonExit",
    "DaemonExits",
    "DaemonGroup",
    "DaemonGroupInfo",
    "DaemonHandle",
    "DaemonInfo",
    "DaemonStatistics",
    "CausalLink",
    "DecodeError",
    "EncodeError",
    "HookInfo",
    "Job",
    "JobAttempt",
    "JobChild",
    "JobEvent",
    "JobFailure",
    "JobInfo",
    "JobKindInfo",
    "JobLogLine",
    "JobOptions",
    "Jobs",
    "PermanentError",
    "Producer",
    "PublishReport",
    "QuarantinedEvent",
    "ScheduleInfo",
    "Selected",
    "SpawnOptions",
    "DaemonMember",
    "Daemons",
    "DeadLetter",
    "DeadlineExceeded",
    "DeleteRangeResult",
    "DeleteResult",
    "Directory",
    "Docs",
    "Document",
    "DocumentInfo",
    "DocumentUpdate",
    "DocumentWatch",
    "Duplex",
    "Election",
    "Endpoint",
    "Entry",
    "Event",
    "Appended",
    "EventLog",
    "EventLogInfo",
    "EventLogSettings",
    "Fold",
    "FoldInfo",
    "FoldOptions",
    "FoldUpdate",
    "FoldWatch",
    "LogReader",
    "LogRecovery",
    "EventRecord",
    "Memories",
    "Memory",
    "ModelChange",
    "ModelQuery",
    "ModelWatch",
    "StepAttempt",
    "StepError",
    "StepPolicy",
    "Task",
    "Tasks",
    "Expect",
    "Expectation",
    "Fence",
    "Fenced",
    "GrantExpired",
    "Finding",
    "ForceOptions",
    "ForcedAction",
    "Group",
    "GroupLeader",
    "GroupStatus",
    "Health",
    "Held",
    "HostInfo",
    "InUse",
    "IndexEntry",
    "IndexInfo",
    "Internal",
    "Interceptor",
    "InvalidArgument",
    "Io",
    "KeyRange",
    "KeyValue",
    "Leader",
    "LeaderWatch",
    "Leadership",
    "Lease",
    "LeaseInfo",
    "LimitExceeded",
    "Member",
    "LockClaim",
    "Mesh",
    "MeshPeer",
    "FindOptions",
    "PeerVerdict",
    "MeshWatch",
    "NetworkOptions",
    "Message",
    "Migration",
    "NatStatus",
    "NestedBatch",
    "NestedResult",
    "Node",
    "NodeOptions",
    "NotAMember",
    "NotFound",
    "NotLeader",
    "OnceCell",
    "ObjectInfo",
    "OperatorKey",
    "Operation",
    "Operators",
    "OperationResult",
    "Overloaded",
    "PeekedItem",
    "Peer",
    "PermissionDenied",
    "Ping",
    "Placement",
    "Recovery",
    "PluginInfo",
    "PluginStream",
    "Plugins",
    "PriorityItem",
    "PriorityQueue",
    "Problem",
    "Protocol",
    "PutResult",
    "Queue",
    "QueueInfo",
    "QueueItem",
    "Quota",
    "QuotaExceeded",
    "RangeResult",
    "RateLimiter",
    "Registration",
    "Registry",
    "RegistryWatch",
    "RemoteError",
    "Reply",
    "ReplyMetadata",
    "RetryElsewhere",
    "ReplicatedList",
    "ReplicatedMap",
    "ReplicatedSet",
    "Revocation",
    "RevokedMember",
    "Restored",
    "Revision",
    "RunningApp",
    "Scope",
    "PartitionedHost",
    "PartitionedQueue",
    "PartitionedWorker",
    "Partitions",
    "Store",
    "StoreInfo",
    "current_step",
    "partition_of",
    "Semaphore",
    "Sequence",
    "Service",
    "ServiceInfo",
    "SessionExpired",
    "Shutdown",
    "SignedLink",
    "SqlRows",
    "SqlSummary",
    "StateMachine",
    "Status",
    "StatusError",
    "Stream",
    "Subscription",
    "SubscriptionStatistics",
    "Subspace",
    "Supervisor",
    "TicketInfo",
    "TicketInvalid",
    "Transaction",
    "TypedMessage",
    "Unavailable",
    "Unsupported",
    "UpgradeState",
    "Verification",
    "Wasm",
    "WasmDeployment",
    "WasmGrant",
    "WasmHost",
    "WasmResult",
    "Watch",
    "WatchBatch",
    "Worker",
    "Workflow",
    "WrongKind",
    "WrongNode",
    "WrongPeer",
    "__version__",
    "aio",
    "connect",
    "current_call",
    "detached",
    "current_job",
    "decode",
    "encode",
    "format_node_id",
    "found",
    "inspect_ticket",
    "join",
    "log_to_logging",
    "log_to_stderr",
    "open",
    "parse_node_id",
    "verify",
    "verify_signature",
]

_loading.share_modules()
if "_aspen_pytest" in _sys.modules or "unittest.mock" in _sys.modules:
    _loading.load_all()
