"""Signed daemons' certificates, and the check of their histories."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from ._daemons import CausalLink, Output


@dataclass(frozen=True, slots=True)
class SignedLink(CausalLink):
    """Where an output of a verified history came from."""

    identity: str
    """The daemon's identity."""
    store: str
    """The daemon's store; empty for the default store."""
    host: str
    """The node that signed the output."""
    epoch: int
    """The epoch in which that node was the host."""
    forked_from: str
    """The identity of the daemon whose state it began with, or empty."""
    forked_at: int
    """That daemon's last event in that state."""


def certificate(node: NodeBase, name: str, life: int, timeout: Duration | None) -> Call[bytes]:
    submit = partial(_native.daemon_certificate, node._native, name, life, to_nanoseconds(timeout))
    return Call(submit, _native.Op.reply)


def _cause_and_data(output: Any) -> tuple[bytes, bytes]:
    """A message may be a tuple too."""
    cause, data = (output.cause, output.data) if hasattr(output, "cause") else output
    return to_bytes(cause, "cause"), to_bytes(data, "data")


def verify_history(
    node: NodeBase,
    outputs: Iterable[Output | tuple[bytes, bytes]],
    certificates: Iterable[bytes],
    network: str | Iterable[str],
    is_partial: bool,
    timeout: Duration | None,
) -> Call[list[SignedLink]]:
    if isinstance(certificates, bytes | bytearray | str):
        raise TypeError("certificates must be a list, also if there is only one")
    pairs = [_cause_and_data(one) for one in outputs]
    arguments = (
        [to_name(one, "network") for one in ([network] if isinstance(network, str) else network)],
        [to_bytes(one, "certificate") for one in certificates],
        [cause for cause, _ in pairs],
        [data for _, data in pairs],
        bool(is_partial),
        to_nanoseconds(timeout),
    )
    return Call(
        partial(_native.daemon_verify_history, node._native, *arguments),
        lambda op: [SignedLink(*row) for row in _native.read_signed_link_list(op)],
    )
