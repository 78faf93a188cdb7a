"""The options of an RPC call."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Literal, TypedDict

from .. import _native
from .._base._arguments import to_headers, to_name, to_tags
from .._base._calls import to_nanoseconds
from ..errors import InvalidArgument
from ._rpc_context import inherited_headers

_ROUTINGS = {
    "round_robin": _native.ROUTING_ROUND_ROBIN,
    "least_loaded": _native.ROUTING_LEAST_LOADED,
    "nearest": _native.ROUTING_NEAREST,
}

NativeOptions = tuple[dict[str, str], int, str, str, list[str], str, int, int, int, int, int, int, str]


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


def to_count(value: int | None, what: str, least: int = 1) -> int:
    """None is 0, which means the default."""
    if value is None:
        return 0
    if not isinstance(value, int) or isinstance(value, bool):
        raise TypeError(f"{what} is {type(value).__name__}; it must be int")
    if not least <= value < 2**32:
        raise InvalidArgument(f"{what} is {value}; it must be at least {least} and fit 32 bits")
    return value


def _to_text(value: str | None, what: str) -> str:
    return "" if value is None else to_name(value, what)


def _convert(options: CallOptions, inherited: dict[str, str]) -> NativeOptions:
    if unknown := options.keys() - CallOptions.__optional_keys__:
        known = ", ".join(CallOptions.__annotations__)
        raise TypeError(f"unknown option {min(unknown)!r}; the options are timeout, {known}")
    routing = options.get("routing", "round_robin")
    if routing not in _ROUTINGS:
        raise InvalidArgument(f"routing is {routing!r}; it is one of {', '.join(_ROUTINGS)}")
    headers = to_headers(options.get("headers"))
    return (
        headers if "traceparent" in headers else inherited | headers,
        _ROUTINGS[routing],
        _to_text(options.get("key"), "key"),
        _to_text(options.get("provider"), "provider"),
        to_tags(options.get("tags")),
        _to_text(options.get("idempotency_key"), "idempotency_key"),
        to_count(options.get("attempts_max"), "attempts_max"),
        to_nanoseconds(options.get("attempt_timeout"), "attempt_timeout"),
        to_nanoseconds(options.get("backoff"), "backoff"),
        to_nanoseconds(options.get("hedge_after"), "hedge_after"),
        to_count(options.get("breaker_failures"), "breaker_failures"),
        to_nanoseconds(options.get("breaker_cooldown"), "breaker_cooldown"),
        _to_text(options.get("where"), "where"),
    )


_PLAIN = _convert({}, {})


def to_native(options: CallOptions) -> NativeOptions:
    inherited = inherited_headers()
    return _convert(options, inherited) if options or inherited else _PLAIN
