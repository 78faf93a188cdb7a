"""Daemon records, and the operations that any node can run on a daemon."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Protocol, TypedDict

from .. import _native
from .._base._arguments import to_name, to_tags
from .._base._calls import Call, Pages, _nothing, to_number
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._party import Party
from .._base._types import Bytes
from .._blobs._blob_calls import put_options
from .._tracing._interceptors import Sending
from ..errors import InvalidArgument
from ._daemon_event import EVENT_KINDS, replayer


@dataclass(frozen=True, slots=True)
class DaemonInfo:
    """A daemon and where it runs."""

    name: str
    kind: str
    host: str
    """A node id; empty while the daemon waits for a host."""
    epoch: int
    """Rises with every migration and restart."""
    phase: str
    """One of "running", "recovering", "exited", "stuck", "diverged" and "failing", or the phase of a migration."""
    subscriptions: list[str]
    target: str = ""
    """The node that it is migrating to."""
    volatile: bool = False
    group: str = ""
    """Its supervisor or group."""
    exit_reason: str = ""
    """Why it last exited or crashed."""
    parent: str = ""
    """The daemon whose state it began with."""
    parent_position: int = 0
    """The parent's last event in that state."""
    version: int = 0
    """Of the code that ran it last."""
    problem: str = ""
    """What is wrong with it and what to do, or empty."""
    identity: str = ""
    """Of a signed daemon, for its whole life; otherwise empty."""


class SpawnOptions(TypedDict, total=False):
    """The keyword arguments of `Daemons.spawn`."""

    volatile: bool
    """Events are not logged, so a crash returns to the last checkpoint."""
    mailbox: int | None
    """Unprocessed events at which senders wait: up to 4,096, the default."""
    reject_when_full: bool
    """Senders get Backpressure instead of waiting."""
    restart_on_error: bool
    """An exception crashes the daemon, which undoes the event's changes."""
    attempts_max: int | None
    """Crashes until an event is quarantined. The default is 1 exception or 4 deaths of the host."""
    checkpoint_interval: Duration | None
    """Seconds from an event to the next checkpoint. The default is 5 for a volatile daemon."""
    snapshot: Bytes | None
    """The initial state."""
    parent: str | None
    """A running daemon whose state is the initial state."""
    tags: Iterable[str] | None
    """Tags that its host must have."""
    spread: str | None
    """KEY: spreads the kind over the values of the hosts' tags KEY=VALUE."""
    where: str | None
    """A predicate that its host must match."""
    wait: bool
    """Waits until the timeout for a host that fits, instead of raising NotFound."""


@dataclass(frozen=True, slots=True)
class DaemonStatistics:
    """What a daemon's host reports. Running totals start again with each epoch."""

    position: int
    """The last event processed."""
    mailbox: int
    """Unprocessed events."""
    mailbox_bytes: int
    processed: int
    failed: int
    """Events on which the program raised."""
    refused: int
    """How often a sender had to wait or was rejected."""
    busy: float
    """Seconds spent processing."""
    outputs: int
    """Delivered outputs."""
    outputs_pending: int
    outputs_dropped: int
    """Outputs with no such receiver, or without permission."""
    timers: int
    log_bytes: int
    """The log since the checkpoint."""
    checkpoint_position: int
    state_bytes: int
    """The size of the last snapshot."""
    quarantined: int
    """Events set aside since the spawn."""
    snapshot_error: str
    """Empty unless the last snapshot failed."""


@dataclass(frozen=True, slots=True)
class QuarantinedEvent:
    """An event that failed, or an output that was refused."""

    id: int
    position: int
    kind: str
    source: str | None
    channel: str | None
    data: bytes
    time: float
    attempts: int
    reason: str
    target: str | None = None
    """The daemon or channel of an output; None for an event."""


@dataclass(frozen=True, slots=True)
class CausalLink:
    """Where a verified output came from."""

    daemon: str
    """The daemon that made the output."""
    position: int
    """The event that it was processing."""
    index: int
    """Counts that event's outputs, from 0."""
    target: str
    """A channel or a daemon."""
    hash: str
    previous: str
    """The hash of its previous output to that target, or empty."""
    parent: str
    """The hash of the output that caused this one, or empty."""


class Output(Protocol):
    """A Message or a DaemonEvent."""

    @property
    def cause(self) -> bytes: ...
    @property
    def data(self) -> bytes: ...


@dataclass(frozen=True, slots=True)
class Migration:
    """A completed migration."""

    host: str
    epoch: int
    pause: float
    """Seconds during which neither host took events."""


def _info(op: _native.Op) -> DaemonInfo:
    return DaemonInfo(*_native.read_daemon_info(op)[:-1])


def _info_and_life(op: _native.Op) -> tuple[DaemonInfo, int]:
    return _info(op), _native.read_daemon_info(op)[-1]


def _migration(op: _native.Op) -> Migration:
    host, epoch, pause_ns = _native.read_migration(op)
    return Migration(host, epoch, pause_ns / 1e9)


def _to_host(id: str | None, what: str) -> str:
    if id == "":
        raise InvalidArgument(f"{what} is empty; pass a node id, or None for any host")
    return "" if id is None else to_name(id, what)


def _to_count(value: int | None, what: str) -> int:
    if value is not None and not 0 < to_number(value, what) < 2**32:
        raise InvalidArgument(f"{what} is {value}; it must be 1 to 2^32-1")
    return value or 0


def spawn_arguments(
    kind: str, name: str, on: str | None, options: SpawnOptions, timeout: Duration | None
) -> tuple[Any, ...]:
    if unknown := options.keys() - SpawnOptions.__annotations__.keys():
        raise TypeError(f"unknown option {min(unknown)!r}; the options are {', '.join(SpawnOptions.__annotations__)}")
    state = options.get("snapshot")
    return (
        to_name(kind, "kind"),
        to_name(name, "daemon name"),
        _to_host(on, "`on`"),
        bool(options.get("volatile")),
        _to_count(options.get("mailbox"), "mailbox"),
        bool(options.get("reject_when_full")),
        bool(options.get("restart_on_error")),
        _to_count(options.get("attempts_max"), "attempts_max"),
        to_nanoseconds(options.get("checkpoint_interval"), "checkpoint_interval"),
        [] if state is None else [to_bytes(state, "snapshot")],
        to_name(options.get("parent") or "", "parent"),
        to_tags(options.get("tags")),
        to_name(options.get("spread") or "", "spread"),
        to_name(options.get("where") or "", "where"),
        bool(options.get("wait")),
        to_nanoseconds(timeout),
    )


def spawn(
    node: NodeBase, kind: str, name: str, on: str | None, options: SpawnOptions, timeout: Duration | None
) -> Call[tuple[DaemonInfo, int]]:
    arguments = spawn_arguments(kind, name, on, options, timeout)
    return Call(partial(_native.daemon_spawn, node._native, *arguments), _info_and_life)


def info(node: NodeBase, name: str, life: int, timeout: Duration | None) -> Call[DaemonInfo]:
    arguments = to_name(name, "daemon name"), life, to_nanoseconds(timeout)
    return Call(partial(_native.daemon_get, node._native, *arguments), _info)


def info_and_life(node: NodeBase, name: str, timeout: Duration | None) -> Call[tuple[DaemonInfo, int]]:
    return Call(partial(_native.daemon_get, node._native, name, 0, to_nanoseconds(timeout)), _info_and_life)


def call(node: NodeBase, name: str, life: int, data: Bytes, sent: Sending, timeout: Duration | None) -> Call[bytes]:
    arguments = name, to_bytes(data, "event"), replayer(), *sent.options(), life, to_nanoseconds(timeout)
    return Call(partial(_native.daemon_call, node._native, *arguments), _native.Op.reply)


def send(node: NodeBase, name: str, life: int, data: Bytes, sent: Sending, timeout: Duration | None) -> Call[None]:
    arguments = name, to_bytes(data, "event"), replayer(), *sent.options(), life, to_nanoseconds(timeout)
    return Call(partial(_native.daemon_send, node._native, *arguments), _nothing)


def subscribe(node: NodeBase, name: str, life: int, pattern: str, timeout: Duration | None) -> Call[None]:
    arguments = name, to_name(pattern, "pattern"), life, to_nanoseconds(timeout)
    return Call(partial(_native.daemon_subscribe, node._native, *arguments), _nothing)


def follow(node: NodeBase, name: str, life: int, log: str, start: int, timeout: Duration | None) -> Call[None]:
    arguments = name, to_name(log, "log name"), to_number(start, "start"), life, to_nanoseconds(timeout)
    return Call(partial(_native.daemon_follow, node._native, *arguments), _nothing)


def migrate(node: NodeBase, name: str, life: int, to: str | None, timeout: Duration | None) -> Call[Migration]:
    arguments = name, _to_host(to, "`to`"), life, to_nanoseconds(timeout)
    return Call(partial(_native.daemon_migrate, node._native, *arguments), _migration)


def stop(node: NodeBase, name: str, life: int, timeout: Duration | None) -> Call[None]:
    return Call(partial(_native.daemon_stop, node._native, name, life, to_nanoseconds(timeout)), _nothing)


def statistics(node: NodeBase, name: str, life: int, timeout: Duration | None) -> Call[DaemonStatistics]:
    def result(op: _native.Op) -> DaemonStatistics:
        raw = DaemonStatistics(*_native.read_daemon_stats(op))
        return replace(raw, busy=raw.busy / 1e9)

    return Call(partial(_native.daemon_statistics, node._native, name, life, to_nanoseconds(timeout)), result)


def snapshot_to_blob(
    node: NodeBase,
    name: str,
    life: int,
    replicas: int | None,
    code: str | None,
    pin: str | None,
    ttl: Duration | None,
    timeout: Duration | None,
) -> Call[str]:
    copies, pin_name, ttl_ns, _, code_text = put_options(replicas, pin, ttl, None, code)
    arguments = name, copies, pin_name, ttl_ns, code_text, life, to_nanoseconds(timeout)
    submit = partial(_native.daemon_snapshot_to_blob, node._native, *arguments)
    return Call(submit, lambda op: _native.read_snapshot_blob(op)[0])


def discard(node: NodeBase, name: str, life: int, id: int, timeout: Duration | None) -> Call[None]:
    arguments = name, to_number(id, "id"), life, to_nanoseconds(timeout)
    return Call(partial(_native.daemon_discard, node._native, *arguments), _nothing)


def retry(node: NodeBase, name: str, life: int, id: int, timeout: Duration | None) -> Call[None]:
    arguments = name, to_number(id, "id"), life, to_nanoseconds(timeout)
    return Call(partial(_native.daemon_retry, node._native, *arguments), _nothing)


def verify(node: NodeBase, outputs: Iterable[Output], timeout: Duration | None) -> Call[list[CausalLink]]:
    given = list(outputs)
    causes, data = [to_bytes(one.cause, "cause") for one in given], [to_bytes(one.data, "data") for one in given]
    return Call(
        partial(_native.daemon_verify, node._native, causes, data, to_nanoseconds(timeout)),
        lambda op: [CausalLink(*row) for row in _native.read_causal_link_list(op)],
    )


class SnapshotParts(Pages[bytes]):
    """The first operation takes the snapshot, and the others read it."""

    def __init__(self, node: NodeBase, name: str, life: int, timeout: Duration | None) -> None:
        self._node = node
        self._name = name
        self._life = life
        self._timeout_ns = to_nanoseconds(timeout)
        self._id = b""
        self._offset = self._size = 0

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        if not self._id:
            return _native.daemon_snapshot(self._node._native, self._name, self._life, self._timeout_ns, queue, tag)
        return _native.daemon_snapshot_read(self._node._native, self._id, self._offset, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[bytes]:
        if not self._id:
            self._id, _, self._size = _native.read_saved_snapshot(op)
            return []
        part = op.reply()
        self._offset += len(part)
        self._done = self._offset >= self._size
        return [part]


class Quarantine(Pages[QuarantinedEvent]):
    def __init__(self, node: NodeBase, name: str, life: int, timeout: Duration | None) -> None:
        self._node = node
        self._name = name
        self._life = life
        self._timeout_ns = to_nanoseconds(timeout)
        self._after = 0

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        arguments = self._name, self._after, self._life, self._timeout_ns
        return _native.daemon_quarantined(self._node._native, *arguments, queue, tag)

    def _take(self, op: _native.Op) -> list[QuarantinedEvent]:
        page = []
        for row in _native.read_quarantined_event_list(op):
            self._after, position, kind, source, channel, data, time_ns, attempts, reason, target = row
            event = position, EVENT_KINDS[kind], source or None, channel or None, data, time_ns / 1e9
            page.append(QuarantinedEvent(self._after, *event, attempts, reason, target or None))
        self._done = not page
        return page


class Listing(Pages[DaemonInfo]):
    def __init__(self, node: NodeBase, timeout: Duration | None) -> None:
        self._node = node
        self._timeout_ns = to_nanoseconds(timeout)
        self._after = ""

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.daemon_list(self._node._native, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[DaemonInfo]:
        page = [DaemonInfo(*row[:-1]) for row in _native.read_daemon_info_list(op)]
        self._done = not page
        if page:
            self._after = page[-1].name
        return page


class Reference(Party):
    """The state of a blocking or asyncio daemon handle."""

    def __init__(self, node: NodeBase, info: DaemonInfo, life: int = 0) -> None:
        self._node = node
        self._life = life  # 0: whichever daemon has the name
        self.name = info.name
        self.kind = info.kind

    def __repr__(self) -> str:
        return f"<daemon {self.name!r} of kind {self.kind!r}>"

    def _party(self) -> tuple[str, int]:
        return self.name, self._life

    def _close(self) -> None:
        """A reference holds only a name, so there is nothing to release."""
