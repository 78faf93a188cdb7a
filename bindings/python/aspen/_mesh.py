"""Mesh records and operations."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from typing import Literal

from . import _native
from ._arguments import to_tags
from ._calls import Call, to_nanoseconds
from ._lifetime import NodeBase
from ._reader import Source

PeerState = Literal["alive", "suspect", "failed", "left"]

_STATES: dict[int, PeerState] = {
    _native.PEER_STATE_ALIVE: "alive",
    _native.PEER_STATE_SUSPECT: "suspect",
    _native.PEER_STATE_FAILED: "failed",
    _native.PEER_STATE_LEFT: "left",
}


@dataclass(frozen=True, slots=True)
class MeshPeer:
    """A node of the mesh."""

    id: str
    state: PeerState
    tags: list[str]
    addresses: list[str]
    """Each is host:port."""


def _peers(op: _native.Op) -> list[MeshPeer]:
    return [MeshPeer(id, _STATES[state], tags, addresses) for id, state, addresses, tags in _native.read_peer_list(op)]


def peers(node: NodeBase, timeout: float | None) -> Call[list[MeshPeer]]:
    return Call(partial(_native.mesh_peers, node._native, to_nanoseconds(timeout)), _peers)


def find(node: NodeBase, tags: Iterable[str] | None, timeout: float | None) -> Call[list[MeshPeer]]:
    return Call(partial(_native.mesh_find, node._native, to_tags(tags), to_nanoseconds(timeout)), _peers)


def watch(node: NodeBase, timeout: float | None) -> Call[Source[MeshPeer]]:
    def opened(op: _native.Op) -> Source[MeshPeer]:
        handle = _native.take_mesh_watch(op)
        return Source(node, "the mesh watch", handle, partial(_native.mesh_watch_next, handle), _peers)

    return Call(partial(_native.mesh_watch_open, node._native, to_nanoseconds(timeout)), opened)
