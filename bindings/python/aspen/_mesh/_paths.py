"""How a node reaches others: pings and its NAT status."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Literal

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase

PathKind = Literal["direct", "relayed", "local", "tcp"]
NatClass = Literal["unknown", "open", "cone", "symmetric"]

_PATHS: dict[int, PathKind] = {
    _native.PATH_KIND_DIRECT: "direct",
    _native.PATH_KIND_RELAYED: "relayed",
    _native.PATH_KIND_TCP: "tcp",
    _native.PATH_KIND_LOCAL: "local",
}
_CLASSES: dict[int, NatClass] = {
    _native.NAT_CLASS_UNKNOWN: "unknown",
    _native.NAT_CLASS_OPEN: "open",
    _native.NAT_CLASS_CONE: "cone",
    _native.NAT_CLASS_SYMMETRIC: "symmetric",
}


@dataclass(frozen=True, slots=True)
class Ping:
    """One round trip to a peer."""

    node: str
    round_trip: float
    """In seconds, without the time to connect."""
    path: PathKind
    address: str | None
    """The host:port of a direct path, or the URL at which this node reaches the first hop."""
    relays: list[str]
    """The node ids of a relayed path, the nearest first."""


@dataclass(frozen=True, slots=True)
class NatStatus:
    """How other nodes see this one. The counters start when the node opens."""

    nat: NatClass
    manual: bool
    """The class was set by the node's `nat` option."""
    local_addresses: list[str]
    observed_addresses: list[str]
    relays: list[str]
    """The home relays, through which any peer reaches this node."""
    port_mapping: str
    """One of off, searching, nat-pmp and upnp, or "failed: " and the cause."""
    mapped_address: str | None
    relayed_connections: int
    fallbacks: int
    """Moves of a connection to a relay, or to another one."""
    punch_attempts: int
    punch_successes: int
    forwarded_bytes: int
    dropped_packets: int
    """Over the relay's rate, or for a full queue."""


def _ping(op: _native.Op) -> Ping:
    node, round_trip_ns, path, address, relays = _native.read_ping(op)
    return Ping(node, round_trip_ns / 1e9, _PATHS[path], address or None, relays)


def _nat_status(op: _native.Op) -> NatStatus:
    row = _native.read_nat_status(op)
    return NatStatus(_CLASSES[row[0]], *row[1:6], row[6] or None, *row[7:])


def ping(node: NodeBase, peer: str, timeout: Duration | None) -> Call[Ping]:
    return Call(partial(_native.mesh_ping, node._native, to_name(peer, "node id"), to_nanoseconds(timeout)), _ping)


def nat(node: NodeBase, timeout: Duration | None) -> Call[NatStatus]:
    return Call(partial(_native.mesh_nat, node._native, to_nanoseconds(timeout)), _nat_status)
