"""Revocation records and operations."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial

from .. import _native
from .._base._calls import Call, to_text
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase
from .._daemons._daemon_event import refuse_in_daemon


@dataclass(frozen=True, slots=True)
class Revocation:
    """A revoked ticket or node."""

    id: str
    """A ticket id (ticket-...) or a node id."""
    by: str
    """The node that asked for it."""
    time: float
    """Unix time in seconds."""


@dataclass(frozen=True, slots=True)
class RevokedMember:
    """What was revoked with a removed member."""

    revoked: list[str]
    """The node's id, then its ticket's if that was revoked."""
    warning: str
    """Why its ticket was not revoked; otherwise empty."""


@dataclass(frozen=True, slots=True)
class Belonging:
    """Something that a ticket has left in the cluster, and that acts without its node."""

    kind: str
    """Such as schedule, hook or job."""
    name: str
    """Of a schedule or a hook: the job kind, a space and its own name."""
    fate: str
    """What a revocation does to it: stopped, cancelled or kept."""


def _revocation(id: str, by: str, time_ms: int) -> Revocation:
    return Revocation(id, by, time_ms / 1000)


def revoke(node: NodeBase, target: str, keep_work: bool, timeout: Duration | None) -> Call[Revocation]:
    refuse_in_daemon()
    submit = partial(_native.revoke, node._native, to_text(target, "target"), bool(keep_work), to_nanoseconds(timeout))
    return Call(submit, lambda op: _revocation(*_native.read_revocation(op)))


def revoke_member(node: NodeBase, node_id: str, timeout: Duration | None) -> Call[RevokedMember]:
    refuse_in_daemon()
    submit = partial(_native.revoke_member, node._native, to_text(node_id, "node_id"), to_nanoseconds(timeout))
    return Call(submit, lambda op: RevokedMember(*_native.read_revoked_member(op)))


def revocations(node: NodeBase, timeout: Duration | None) -> Call[list[Revocation]]:
    submit = partial(_native.revocations, node._native, to_nanoseconds(timeout))
    return Call(submit, lambda op: [_revocation(*row) for row in _native.read_revocation_list(op)])


def belongings(node: NodeBase, target: str, timeout: Duration | None) -> Call[list[Belonging]]:
    submit = partial(_native.belongings, node._native, to_text(target, "target"), to_nanoseconds(timeout))
    return Call(submit, lambda op: [Belonging(*row) for row in _native.read_belonging_list(op)])


def wait_revoked(node: NodeBase, timeout: Duration | None) -> Call[None]:
    return Call(partial(_native.wait_revoked, node._native, to_nanoseconds(timeout)), lambda op: None)
