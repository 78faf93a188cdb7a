"""Where the replicas and leaders of named stores and event logs are, and recovering them."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call, Pages, to_number, to_text
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase
from .._daemons._daemon_event import refuse_in_daemon


class Placement(NamedTuple):
    """Where a store, a log or a Raft group is. Nodes are given by their ids."""

    name: str
    replicas: int
    """That it should have."""
    nodes: tuple[str, ...]
    """That should hold a replica."""
    leader: str | None
    """None: no member says that it leads."""
    adding: tuple[str, ...]
    """Of `nodes`, those whose replica is being copied."""
    removing: tuple[str, ...]
    """That hold a replica until the move ends."""
    pinned_nodes: tuple[str, ...]
    pinned_leader: str | None

    # Not fields, so that a placement still unpacks into eight values.
    @property
    def bytes(self) -> int:
        """About the disk space of one replica; 0 without a leader."""
        return getattr(self, "_bytes", 0)

    @property
    def lag(self) -> int:
        """The Raft log entries that its slowest replica lacks; 0 without a leader."""
        return getattr(self, "_lag", 0)


class _Measured(Placement):
    _bytes: int
    _lag: int

    def __repr__(self) -> str:
        return f"{Placement(*self)!r}"[:-1] + f", bytes={self.bytes}, lag={self.lag})"


@dataclass(frozen=True, slots=True)
class Recovery:
    """What survived of a named store or a program's Raft group."""

    source: str
    """The member whose replica was used."""
    time: float | None
    """Of the last write that survived, in seconds since 1970."""
    survivors: int
    """Of its voters."""
    voters: int
    warning: str
    """What may be missing, for people."""


class Listing(Pages[Placement]):
    _after = ""

    def __init__(self, node: NodeBase, kind: str, timeout: Duration | None) -> None:
        self._node, self._kind, self._timeout_ns = node, to_text(kind, "kind"), to_nanoseconds(timeout)

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.placement_list(self._node._native, self._kind, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[Placement]:
        page: list[Placement] = []
        for name, count, nodes, leader, new, old, pins, pin, size, lag in _native.read_placement_list(op):
            one = _Measured(name, count, tuple(nodes), leader or None, tuple(new), tuple(old), tuple(pins), pin or None)
            one._bytes, one._lag = size, lag
            page.append(one)
        self._done, self._after = not page, page[-1].name if page else ""
        return page


def move(
    node: NodeBase, kind: str, name: str, to: Iterable[str], leader: str | None, unpin: bool, timeout: Duration | None
) -> Call[None]:
    refuse_in_daemon()
    nodes = [to] if isinstance(to, str) else [to_text(one, "to") for one in to]
    pins = nodes, "" if leader is None else to_text(leader, "leader"), bool(unpin)
    arguments = node._native, to_text(kind, "kind"), to_text(name, "name"), *pins, to_nanoseconds(timeout)
    return Call(partial(_native.placement_move, *arguments), lambda _: None)


def recover_store(node: NodeBase, name: str, timeout: Duration | None) -> Call[Recovery]:
    refuse_in_daemon()
    arguments = node._native, to_name(name, "store name"), to_nanoseconds(timeout)
    return Call(partial(_native.store_recover, *arguments), _recovery)


def recover_group(node: NodeBase, number: int, timeout: Duration | None) -> Call[Recovery]:
    refuse_in_daemon()
    arguments = node._native, to_number(number, "number"), to_nanoseconds(timeout)
    return Call(partial(_native.group_recover, *arguments), _recovery)


def _recovery(op: _native.Op) -> Recovery:
    source, time_ns, survivors, voters, warning = _native.read_recovery(op)
    return Recovery(source, time_ns // 1000 / 1e6 or None, survivors, voters, warning)
