"""aspen: a distributed system in a library.

    import aspen

    with aspen.open("/var/lib/app") as node:            # one durable store, no network
        node.kv.put("greeting", "hello")
        print(node.kv.get("greeting").value)            # b'hello'

    with aspen.found("/var/lib/a", "10.0.0.1:7000") as node:    # the first member of a network
        print(node.ticket())
    with aspen.join("/var/lib/b", "10.0.0.2:7000", ticket) as node: ...   # a further one
    with aspen.connect(ticket) as node: ...                     # a client, which stores nothing

Every node also has `mesh`, channels (`publish`, `subscribe`), RPC (`serve`, `call`) and `daemons`.
`aspen.aio` has the same for asyncio, `aspen.errors` the errors, `aspen.tuple` keys of typed values. Durations are
seconds. Keys and values are bytes; `str` is taken as UTF-8.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from types import MappingProxyType
from typing import Literal

from . import _native, aio
from . import tuple as tuple
from ._admin import Admin
from ._admin_calls import AuditEntry, ForcedAction, ForceOptions, OperatorKey, Operators
from ._batch import NestedBatch
from ._blob_calls import BlobInfo, BlobsCollected
from ._blob_io import BlobReader
from ._blobs import BlobFiles, Blobs, BlobWriter
from ._blocking import Batch, KeyValue, Node, connect, found, join, open
from ._blocking import verify
from ._calls import NodeOptions, inspect_ticket
from ._changes import Event, WatchBatch
from ._bus import Bus, BusSubscription
from ._bus_calls import BusEvent, BusPage, BusStatistics
from ._channels import ChannelPolicy, Message, PublishReport, SubscriptionStatistics
from ._collection_calls import CollectionChange, Endpoint, PriorityItem
from ._collections import (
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
from ._coord import Barrier, Counter, Election, Held, LeaderWatch, Leadership, RateLimiter, Semaphore, Sequence
from ._coord_calls import Leader
from ._daemon_event import DaemonEvent
from ._daemon_host import Daemon
from ._daemons import CausalLink, DaemonInfo, DaemonStatistics, Migration, QuarantinedEvent, SpawnOptions
from ._directory import Directory
from ._event_log import EventLog, LogReader
from ._event_log_calls import Appended, EventLogInfo, EventLogSettings, EventRecord, LogRecovery
from ._fence import Fence
from ._fleet import Child, DaemonExit, DaemonGroupInfo, DaemonMember, HostInfo
from ._fold import Fold, FoldWatch, Memories, ModelWatch, Tasks
from ._fold_calls import FoldInfo, FoldOptions, FoldUpdate
from ._group import Group
from ._index import IndexEntry, IndexInfo
from ._job_attempt import JobAttempt, PermanentError, Workflow, current_job
from ._job_calls import HookInfo, JobInfo, JobKindInfo, JobLogLine, JobOptions, ScheduleInfo
from ._jobs import Job, Jobs
from ._keeping import Quota
from ._keeping import Problem, Verification
from ._keys import KeyRange
from ._lease import Lease
from ._leases import LeaseInfo
from ._log import log_to_logging
from ._machine import Command, GroupLeader, StateMachine
from ._mesh import FindOptions, MeshPeer, PeerVerdict
from ._messaging import DaemonHandle, Daemons, Mesh, MeshWatch, Registration
from ._network import NetworkOptions
from ._model_calls import Memory, ModelChange, ModelQuery, Task
from ._monitor import Finding, Health
from ._paths import NatStatus, Ping
from ._pubsub import Consumer, Producer, Subscription
from ._queue import Queue, QueueItem, Worker
from ._queue_calls import DeadLetter, QueueInfo
from ._revocation import Revocation, RevokedMember
from ._rpc import ServiceInfo
from ._rpc_context import CallContext, StatusError, current_call
from ._rpc_node import Duplex, Service, Stream
from ._rpc_options import CallOptions
from ._schema import DecodeError
from ._supervision import DaemonExits, DaemonGroup
from ._transaction import Branch, Transaction
from ._typed_streams import ConsumerInfo, TypedMessage
from ._types import (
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
from ._wasm import Wasm, WasmHost
from ._wasm_calls import WasmDeployment, WasmGrant, WasmResult
from ._watch import Watch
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
from .tuple import Subspace

__version__: str = _native.version()

#: The engine's limits by name: KEY_BYTES, VALUE_BYTES, TRANSACTION_OPS, TRANSACTION_BYTES, TRANSACTION_DEPTH,
#: BRANCH_DEPTH, RANGE_ENTRIES, RANGE_BYTES, FRAME_BYTES, OPS_IN_FLIGHT, TUPLE_BYTES, TUPLE_DEPTH, WATCHES,
#: WATCH_BUFFER_BYTES, WATCH_REVISION_BYTES, QUOTAS, ...
LIMITS: Mapping[str, int] = MappingProxyType(_native.limits())

ABSENT = Expect.ABSENT
PRESENT = Expect.PRESENT

_WRITES: Collection[type] = (Batch, BatchResult, CasResult, Change, DeleteRangeResult, DeleteResult, PutResult)
_READS: Collection[type] = (Entry, Expect, KeyRange, KeyValue, NestedBatch, NestedResult, RangeResult, Revision)
_LONG_LIVED: Collection[type] = (
    Branch,
    Command,
    Event,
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
    CollectionChange,
    Endpoint,
    PriorityItem,
    GroupLeader,
    Lease,
    LeaseInfo,
    StateMachine,
    Transaction,
    Watch,
    WatchBatch,
)
_KEEPING: Collection[type] = (
    Directory,
    GroupStatus,
    IndexEntry,
    IndexInfo,
    NodeOptions,
    Problem,
    Verification,
    Quota,
)
_MESSAGING: Collection[type] = (
    Admin,
    AuditEntry,
    ForcedAction,
    OperatorKey,
    Operators,
    Barrier,
    BlobFiles,
    BlobInfo,
    BlobReader,
    BlobWriter,
    Blobs,
    BlobsCollected,
    Wasm,
    WasmDeployment,
    WasmGrant,
    WasmHost,
    WasmResult,
    Bus,
    BusEvent,
    BusPage,
    BusStatistics,
    BusSubscription,
    CallContext,
    CallOptions,
    Duplex,
    StatusError,
    Child,
    Counter,
    Daemon,
    DaemonEvent,
    DaemonExit,
    DaemonExits,
    DaemonGroup,
    DaemonGroupInfo,
    DaemonHandle,
    DaemonInfo,
    DaemonStatistics,
    CausalLink,
    QuarantinedEvent,
    Daemons,
    Finding,
    Health,
    DaemonMember,
    HostInfo,
    Election,
    Fence,
    Held,
    HookInfo,
    Job,
    JobAttempt,
    JobInfo,
    JobKindInfo,
    JobLogLine,
    JobOptions,
    Jobs,
    PermanentError,
    ScheduleInfo,
    Workflow,
    Leader,
    LeaderWatch,
    Leadership,
    Mesh,
    MeshPeer,
    PeerVerdict,
    RateLimiter,
    Revocation,
    RevokedMember,
    MeshWatch,
    Message,
    Migration,
    NatStatus,
    Ping,
    EventLog,
    Fold,
    FoldWatch,
    LogReader,
    LogRecovery,
    Memories,
    ModelWatch,
    Tasks,
    Appended,
    EventLogInfo,
    FoldInfo,
    FoldUpdate,
    EventRecord,
    Memory,
    ModelChange,
    Task,
    DeadLetter,
    Queue,
    QueueInfo,
    QueueItem,
    Worker,
    Registration,
    Semaphore,
    Sequence,
    Service,
    ServiceInfo,
    Stream,
    Consumer,
    Producer,
    ChannelPolicy,
    ConsumerInfo,
    DecodeError,
    PublishReport,
    SubscriptionStatistics,
    TypedMessage,
    Subscription,
)
for _class in (*_WRITES, *_READS, *_LONG_LIVED, *_KEEPING, *_MESSAGING, Member, Node, Peer, Status, Subspace, TicketInfo):
    _class.__module__ = __name__  # where users find them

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
    "AspenError",
    "AuditEntry",
    "Backpressure",
    "BadRequest",
    "Barrier",
    "BarrierBroken",
    "Batch",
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
    "Change",
    "ChannelPolicy",
    "CollectionChange",
    "CollectionWatch",
    "Child",
    "Command",
    "Compacted",
    "Conflict",
    "ConnectionLost",
    "Consumer",
    "ConsumerInfo",
    "Corrupt",
    "Counter",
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
    "HookInfo",
    "Job",
    "JobAttempt",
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
    "SpawnOptions",
    "DaemonMember",
    "Daemons",
    "DeadLetter",
    "DeadlineExceeded",
    "DeleteRangeResult",
    "DeleteResult",
    "Directory",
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
    "OperatorKey",
    "Operators",
    "OperationResult",
    "Overloaded",
    "Peer",
    "PermissionDenied",
    "Ping",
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
    "ReplicatedList",
    "ReplicatedMap",
    "ReplicatedSet",
    "Revocation",
    "RevokedMember",
    "Revision",
    "Semaphore",
    "Sequence",
    "Service",
    "ServiceInfo",
    "SessionExpired",
    "Shutdown",
    "StateMachine",
    "Status",
    "StatusError",
    "Stream",
    "Subscription",
    "SubscriptionStatistics",
    "Subspace",
    "TicketInfo",
    "TicketInvalid",
    "Transaction",
    "TypedMessage",
    "Unavailable",
    "Unsupported",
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
    "current_job",
    "format_node_id",
    "found",
    "inspect_ticket",
    "join",
    "log_to_logging",
    "log_to_stderr",
    "open",
    "parse_node_id",
    "verify",
]
