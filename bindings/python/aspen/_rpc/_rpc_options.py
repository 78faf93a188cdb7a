"""The options of an RPC call."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Literal, TypedDict

from .. import _api_gen as _api
from .._base._arguments import to_headers
from ._rpc_context import inherited_headers


class CallOptions(TypedDict, total=False):
    """The keyword arguments of `call`, `call_stream` and `call_duplex`. Times are seconds."""

    headers: Mapping[str, str] | None
    """Passed to the handler. Inside a handler, `traceparent` and `tracestate` default to those of its call."""
    routing: Literal["round_robin", "least_loaded", "nearest"]
    key: str | None
    """Calls with the same key go to the same provider."""
    provider: str | None
    """Use only the node with this id."""
    tags: Iterable[str] | None
    """Use only nodes that have all of these tags."""
    where: str | None
    """Use only nodes that match this predicate."""
    idempotency_key: str | None
    """Allows repeating a call that may have run."""
    attempts_max: int | None
    """Attempts, including the first."""
    attempt_timeout: float | None
    backoff: float | None
    """The longest wait before the first retry: 0.05 by default, then doubling."""
    hedge_after: float | None
    """When a second provider is asked. Needs `idempotency_key`."""
    breaker_failures: int | None
    """After this many failures in a row, calls raise Unavailable for `breaker_cooldown` (5 by default)."""
    breaker_cooldown: float | None


def _convert(options: CallOptions, inherited: dict[str, str]) -> _api.RpcCallOptions:
    if unknown := options.keys() - CallOptions.__optional_keys__:
        known = ", ".join(CallOptions.__annotations__)
        raise TypeError(f"unknown option {min(unknown)!r}; the options are timeout, {known}")
    if inherited and "traceparent" not in (headers := to_headers(options.get("headers"))):
        options = {**options, "headers": inherited | headers}
    return _api.rpc_call_options(**options)


_PLAIN = _convert({}, {})


def to_native(options: CallOptions) -> _api.RpcCallOptions:
    inherited = inherited_headers()
    return _convert(options, inherited) if options or inherited else _PLAIN
