"""The records and operations of forced actions, operators' signatures and the audit log."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import partial
from typing import Literal, TypedDict

from .. import _native
from .._base._arguments import require_list, to_name
from .._base._calls import Call, Pages
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase
from .._base._listing import Listing
from .._base._values import to_integer
from .._daemons._daemon_event import refuse_in_daemon

Action = Literal["evict", "restart", "cutover", "abort", "accept", "quarantine", "freeze", "thaw", "operators"]


class ForceOptions(TypedDict, total=False):
    """The keyword arguments of `Admin.force`."""

    to: str
    """evict: the new host; by default the best one."""
    duration: Duration
    """freeze: from 1 s to a day; by default 600."""
    required: int
    """operators: how many must sign; 0 removes the requirement."""
    keys: Iterable[str]
    """operators: at most 16 public keys."""
    lifetime: Duration
    """Until the request expires: at most 7 days; by default 3,600."""
    dry_run: bool
    timeout: Duration | None


@dataclass(frozen=True, slots=True)
class ForcedAction:
    """A request and, from `effect` on, the leader's answer."""

    request: str
    """What operators sign."""
    network: str
    action: str
    target: str
    arguments: str
    """The other signed arguments, for people."""
    expires: float
    """Unix time in seconds."""
    effect: str
    daemons: list[str]
    """The first 1,000 daemons that it affects."""
    daemons_total: int
    required: int
    """The signatures that it needs."""
    signers: list[str]
    applied: bool


@dataclass(frozen=True, slots=True)
class Operators:
    """`required` of these public keys must sign each forced action."""

    required: int
    keys: list[str]


@dataclass(frozen=True, slots=True)
class OperatorKey:
    """An operator's public and secret key."""

    key: str
    secret: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class AuditEntry:
    """An administrative action that was carried out."""

    revision: int
    time: float
    """Unix time in seconds."""
    by: str
    """The node that asked for it."""
    ticket: str
    """The id of that node's ticket; empty for the founder."""
    action: str
    target: str
    detail: str
    signers: list[str]


@dataclass(frozen=True, slots=True)
class ObjectInfo:
    """A queue, a collection, a job kind, a service of the registry, or a lock or another coordination object."""

    kind: str
    """Such as lock, queue, map, service or job-kind."""
    name: str
    stored_bytes: int
    claims: int
    """Its holders, waiters, workers or endpoints."""


def _forced(op: _native.Op) -> ForcedAction:
    row = _native.read_forced_action(op)
    request, network, action, target, arguments, expires_ms = row[:6]
    return ForcedAction(request, network, action, target, arguments, expires_ms / 1000, *row[6:])


def _audit_entries(op: _native.Op) -> list[AuditEntry]:
    return [AuditEntry(row[0], row[1] / 1000, *row[2:]) for row in _native.read_audit_entry_list(op)]


def _texts(items: Iterable[str], what: str) -> list[str]:
    require_list(items, what)
    return [to_name(item, f"one of the {what}") for item in items]


def _submit(
    operation: Callable[..., _native.Op], node: NodeBase, timeout: Duration | None, *arguments: object
) -> Callable[..., _native.Op]:
    return partial(operation, node._native, *arguments, to_nanoseconds(timeout))


def force(node: NodeBase, action: str, target: str, options: ForceOptions) -> Call[ForcedAction]:
    refuse_in_daemon()
    if unknown := options.keys() - ForceOptions.__annotations__.keys():
        raise TypeError(f"force() got an unexpected keyword argument {min(unknown)!r}")
    arguments = (
        to_name(action, "action"),
        to_name(target, "target"),
        to_name(options.get("to", ""), "to"),
        to_nanoseconds(options.get("duration"), "duration"),
        to_integer(options.get("required", 0), "required", low=0),
        _texts(options.get("keys", ()), "keys"),
        to_nanoseconds(options.get("lifetime"), "lifetime"),
        bool(options.get("dry_run")),
    )
    return Call(_submit(_native.force, node, options.get("timeout"), *arguments), _forced)


def submit(
    node: NodeBase, request: str, signatures: Iterable[str], dry_run: bool, timeout: Duration | None
) -> Call[ForcedAction]:
    refuse_in_daemon()
    arguments = to_name(request, "request"), _texts(signatures, "signatures"), bool(dry_run)
    return Call(_submit(_native.force_submit, node, timeout, *arguments), _forced)


def inspect(node: NodeBase, request: str, timeout: Duration | None) -> Call[ForcedAction]:
    return Call(_submit(_native.force_inspect, node, timeout, to_name(request, "request")), _forced)


def sign(node: NodeBase, request: str, secret: str, timeout: Duration | None) -> Call[str]:
    if not isinstance(secret, str) or "\0" in secret:  # to_name's error would show it
        raise TypeError("secret must be a str without NUL characters")
    start = _submit(_native.force_sign, node, timeout, to_name(request, "request"), secret)
    return Call(start, lambda op: _native.read_operator_signature(op)[1])


def generate_key(node: NodeBase, timeout: Duration | None) -> Call[OperatorKey]:
    return Call(_submit(_native.operator_keygen, node, timeout), lambda op: OperatorKey(*_native.read_operator_key(op)))


def operators(node: NodeBase, timeout: Duration | None) -> Call[Operators]:
    return Call(_submit(_native.operator_list, node, timeout), lambda op: Operators(*_native.read_operators(op)))


def audit(node: NodeBase, timeout: Duration | None) -> Call[list[AuditEntry]]:
    return Call(_submit(_native.audit_list, node, timeout), _audit_entries)


def objects(node: NodeBase, prefix: str, timeout: Duration | None) -> Pages[ObjectInfo]:
    def fetch(last: ObjectInfo | None) -> Call[list[ObjectInfo]]:
        after = (last.kind, last.name) if last else ("", "")
        start = _submit(_native.object_list, node, timeout, to_name(prefix, "prefix"), *after)
        return Call(start, lambda op: [ObjectInfo(*row) for row in _native.read_object_info_list(op)])

    return Listing(fetch)


def remove_object(node: NodeBase, kind: str, name: str, timeout: Duration | None) -> Call[None]:
    refuse_in_daemon()
    submit = _submit(_native.object_remove, node, timeout, to_name(kind, "kind"), to_name(name, "name"))
    return Call(submit, lambda op: None)


def protect(node: NodeBase, prefix: str, lock: str | None, timeout: Duration | None) -> Call[None]:
    refuse_in_daemon()
    submit = _submit(_native.kv_protect, node, timeout, to_name(prefix, "prefix"), to_name(lock or "", "lock"))
    return Call(submit, lambda op: None)
