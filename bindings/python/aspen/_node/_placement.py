"""Where the replicas and leaders of named stores and event logs are."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import NamedTuple

from .. import _native
from .._base._calls import Call, Pages, to_nanoseconds, to_text
from .._base._lifetime import NodeBase
from .._daemons._daemon_event import refuse_in_daemon


class Placement(NamedTuple):
    """Where a store or a log is. Nodes are given by their ids."""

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


class Listing(Pages[Placement]):
    _after = ""

    def __init__(self, node: NodeBase, kind: str, timeout: float | None) -> None:
        self._node, self._kind, self._timeout_ns = node, to_text(kind, "kind"), to_nanoseconds(timeout)

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.placement_list(self._node._native, self._kind, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[Placement]:
        page = [
            Placement(name, count, tuple(nodes), leader or None, tuple(new), tuple(old), tuple(pins), pin or None)
            for name, count, nodes, leader, new, old, pins, pin in _native.read_placement_list(op)
        ]
        self._done, self._after = not page, page[-1].name if page else ""
        return page


def move(
    node: NodeBase, kind: str, name: str, to: Iterable[str], leader: str | None, unpin: bool, timeout: float | None
) -> Call[None]:
    refuse_in_daemon()
    nodes = [to] if isinstance(to, str) else [to_text(one, "to") for one in to]
    pins = nodes, "" if leader is None else to_text(leader, "leader"), bool(unpin)
    arguments = node._native, to_text(kind, "kind"), to_text(name, "name"), *pins, to_nanoseconds(timeout)
    return Call(partial(_native.placement_move, *arguments), lambda _: None)
