"""Mesh records and operations."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal, TypedDict

from .. import _native
from .._base._arguments import require_list, to_name, to_tags
from .._base._calls import Call, _nothing
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._network import Capabilities, to_capabilities
from .._base._reader import Source
from .._base._types import Bytes
from .._channels._channels import Options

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
    """Each is host:port, or the URL of its TCP listener."""
    capabilities: dict[str, Any]
    """By dotted names, such as "gpu.count"."""
    round_trip: float | None
    """In seconds. None without a connection, for this node, and from a watch."""
    host: str = ""
    """Like `program` and `pid`, as the peer states it. Older releases state none."""
    program: str = ""
    pid: int = 0
    path: str = field(default="", compare=False)
    """From this node: "direct", "tcp", "relayed" or "local". Empty if it is not connected, and in a watch."""


@dataclass(frozen=True, slots=True)
class ConnectionEvent:
    """The node has lost the cluster, or has it back."""

    connected: bool
    reason: str


@dataclass(frozen=True, slots=True)
class PeerVerdict:
    """Whether a peer matches a query."""

    id: str
    matches: bool
    reason: str
    """Why not; otherwise empty."""


class FindOptions(TypedDict, total=False):
    """The keyword arguments of `Mesh.find`, `best` and `explain`."""

    where: str | None
    """A predicate, such as "gpu and memory_gib >= 16"."""
    tenant: str | None
    """Leaves out the peers of other tenants; those without a tag tenant=NAME serve all."""
    region: str | None
    """Likewise for the tag region=NAME."""
    ranked: bool
    """Lists the best first, by load and round-trip time; otherwise by id."""
    limit: int | None
    cached: bool
    """Answers from the local catalog, without asking the members first."""


def _peers(op: _native.Op) -> list[MeshPeer]:
    return [
        MeshPeer(id, _STATES[state], tags, addresses, json.loads(facts), rtt / 1e9 or None, host, program, pid, path)
        for id, state, addresses, tags, facts, rtt, host, program, pid, path in _native.read_peer_list(op)
    ]


def peers(node: NodeBase, timeout: Duration | None) -> Call[list[MeshPeer]]:
    return Call(partial(_native.mesh_peers, node._native, to_nanoseconds(timeout)), _peers)


def _query(
    submit: Callable[..., _native.Op],
    node: NodeBase,
    tags: Iterable[str] | None,
    options: FindOptions,
    timeout: Duration | None,
) -> Callable[..., _native.Op]:
    given = Options(options, FindOptions)
    texts = given.text("where"), given.text("tenant"), given.text("region")
    rest = bool(options.get("ranked")), given.count("limit"), bool(options.get("cached"))
    return partial(submit, node._native, to_tags(tags), *texts, *rest, to_nanoseconds(timeout))


def find(
    node: NodeBase, tags: Iterable[str] | None, options: FindOptions, timeout: Duration | None
) -> Call[list[MeshPeer]]:
    return Call(_query(_native.mesh_find, node, tags, options, timeout), _peers)


def best(
    node: NodeBase, tags: Iterable[str] | None, options: FindOptions, timeout: Duration | None
) -> Call[MeshPeer | None]:
    submit = _query(_native.mesh_find, node, tags, {**options, "ranked": True, "limit": 1}, timeout)
    return Call(submit, lambda op: next(iter(_peers(op)), None))


def explain(
    node: NodeBase, tags: Iterable[str] | None, options: FindOptions, timeout: Duration | None
) -> Call[list[PeerVerdict]]:
    submit = _query(_native.mesh_explain, node, tags, options, timeout)
    return Call(submit, lambda op: [PeerVerdict(*row) for row in _native.read_peer_verdict_list(op)])


def sign(node: NodeBase, purpose: str, data: Bytes, timeout: Duration | None) -> Call[bytes]:
    arguments = to_name(purpose, "purpose"), to_bytes(data, "data"), to_nanoseconds(timeout)
    return Call(partial(_native.sign, node._native, *arguments), lambda op: op.reply())


def verify_signature(node_id: str, purpose: str, data: Bytes, signature: Bytes) -> bool:
    """Whether `Node.sign` on that node made `signature` for this purpose and data. False for a malformed id too."""
    names = to_name(node_id, "node_id"), to_name(purpose, "purpose")
    return _native.verify_signature(*names, to_bytes(data, "data"), to_bytes(signature, "signature"))


def set_capabilities(node: NodeBase, changes: Capabilities, timeout: Duration | None) -> Call[None]:
    arguments = to_capabilities(changes), to_nanoseconds(timeout)
    return Call(partial(_native.mesh_set_capabilities, node._native, *arguments), _nothing)


def set_subnet_rules(node: NodeBase, rules: Iterable[str], timeout: Duration | None) -> Call[None]:
    require_list(rules, "rules")
    arguments = [to_name(rule, "rule") for rule in rules], to_nanoseconds(timeout)
    return Call(partial(_native.subnet_set_rules, node._native, *arguments), _nothing)


def subnet_rules(node: NodeBase, timeout: Duration | None) -> Call[list[str]]:
    submit = partial(_native.subnet_get_rules, node._native, to_nanoseconds(timeout))
    return Call(submit, lambda op: _native.read_subnet_rules(op)[0])


def subnets(node: NodeBase, timeout: Duration | None) -> Call[dict[str, str]]:
    submit = partial(_native.subnet_nodes, node._native, to_nanoseconds(timeout))
    return Call(submit, lambda op: dict(_native.read_subnet_node_list(op)))


def watch(node: NodeBase, timeout: Duration | None) -> Call[Source[MeshPeer]]:
    def opened(op: _native.Op) -> Source[MeshPeer]:
        handle = _native.take_mesh_watch(op)
        return Source(node, "the mesh watch", handle, partial(_native.mesh_watch_next, handle), _peers)

    return Call(partial(_native.mesh_watch_open, node._native, to_nanoseconds(timeout)), opened)


def watch_connection(node: NodeBase, timeout: Duration | None) -> Call[Source[ConnectionEvent]]:
    def events(op: _native.Op) -> list[ConnectionEvent]:
        return [ConnectionEvent(*row) for row in _native.read_connection_event_list(op)]

    def opened(op: _native.Op) -> Source[ConnectionEvent]:
        handle = _native.take_connection_watch(op)
        return Source(node, "the connection watch", handle, partial(_native.connection_watch_next, handle), events)

    return Call(partial(_native.connection_watch_open, node._native, to_nanoseconds(timeout)), opened)
