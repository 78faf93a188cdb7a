"""Daemon records, and the operations that any node can run on a daemon."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from . import _native
from ._arguments import to_name
from ._calls import Call, Pages, _nothing, to_nanoseconds
from ._keys import to_bytes
from ._lifetime import NodeBase
from ._types import Bytes
from .errors import InvalidArgument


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
    """One of "running" and "recovering", or the phase of a migration."""
    subscriptions: list[str]


@dataclass(frozen=True, slots=True)
class Migration:
    """A completed migration."""

    host: str
    epoch: int
    pause: float
    """Seconds during which neither host took events."""


def _info(op: _native.Op) -> DaemonInfo:
    return DaemonInfo(*_native.read_daemon_info(op))


def _migration(op: _native.Op) -> Migration:
    host, epoch, pause_ns = _native.read_migration(op)
    return Migration(host, epoch, pause_ns / 1e9)


def _to_host(id: str | None, what: str) -> str:
    if id == "":
        raise InvalidArgument(f"{what} is empty; pass a node id, or None for any host")
    return "" if id is None else to_name(id, what)


def spawn(node: NodeBase, kind: str, name: str, on: str | None, timeout: float | None) -> Call[DaemonInfo]:
    arguments = to_name(kind, "kind"), to_name(name, "daemon name"), _to_host(on, "`on`"), to_nanoseconds(timeout)
    return Call(partial(_native.daemon_spawn, node._native, *arguments), _info)


def info(node: NodeBase, name: str, timeout: float | None) -> Call[DaemonInfo]:
    return Call(partial(_native.daemon_get, node._native, to_name(name, "daemon name"), to_nanoseconds(timeout)), _info)


def call(node: NodeBase, name: str, data: Bytes, timeout: float | None) -> Call[bytes]:
    arguments = name, to_bytes(data, "event"), to_nanoseconds(timeout)
    return Call(partial(_native.daemon_call, node._native, *arguments), _native.Op.reply)


def send(node: NodeBase, name: str, data: Bytes, timeout: float | None) -> Call[None]:
    arguments = name, to_bytes(data, "event"), to_nanoseconds(timeout)
    return Call(partial(_native.daemon_send, node._native, *arguments), _nothing)


def subscribe(node: NodeBase, name: str, pattern: str, timeout: float | None) -> Call[None]:
    arguments = name, to_name(pattern, "pattern"), to_nanoseconds(timeout)
    return Call(partial(_native.daemon_subscribe, node._native, *arguments), _nothing)


def migrate(node: NodeBase, name: str, to: str | None, timeout: float | None) -> Call[Migration]:
    arguments = name, _to_host(to, "`to`"), to_nanoseconds(timeout)
    return Call(partial(_native.daemon_migrate, node._native, *arguments), _migration)


def stop(node: NodeBase, name: str, timeout: float | None) -> Call[None]:
    return Call(partial(_native.daemon_stop, node._native, name, to_nanoseconds(timeout)), _nothing)


class Listing(Pages[DaemonInfo]):
    def __init__(self, node: NodeBase, timeout: float | None) -> None:
        self._node = node
        self._timeout_ns = to_nanoseconds(timeout)
        self._after = ""

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.daemon_list(self._node._native, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[DaemonInfo]:
        page = [DaemonInfo(*row) for row in _native.read_daemon_info_list(op)]
        self._done = not page
        if page:
            self._after = page[-1].name
        return page


class Reference:
    """The state of a blocking or asyncio daemon handle."""

    def __init__(self, node: NodeBase, info: DaemonInfo) -> None:
        self._node = node
        self.name = info.name
        self.kind = info.kind

    def __repr__(self) -> str:
        return f"<daemon {self.name!r} of kind {self.kind!r}>"

    def _close(self) -> None:
        """A reference holds only a name, so there is nothing to release."""
