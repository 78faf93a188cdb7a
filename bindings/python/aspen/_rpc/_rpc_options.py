"""The options of an RPC call."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, Literal, TypedDict

from .. import _api_gen as _api
from .._base._arguments import to_headers
from .._base._durations import Duration
from ._rpc_context import inherited_headers
from ._rpc_metadata import ReplyMetadata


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
    attempt_timeout: Duration | None
    backoff: Duration | None
    """The longest wait before the first retry: 0.05 by default, then doubling."""
    hedge_after: Duration | None
    """When a second provider is asked. Needs `idempotency_key`."""
    breaker_failures: int | None
    """After this many failures in a row, calls raise Unavailable for `breaker_cooldown` (5 by default)."""
    breaker_cooldown: Duration | None
    fail_fast: bool
    """Raise Unavailable instead of waiting for a provider."""
    metadata: ReplyMetadata | None
    """Gets the reply's headers and trailers. The replies of `call_all` have their own."""
    source_thread: bool | None
    """Whether a blocking `call` reads its iterator on another thread, so that it can end while the iterator waits.

    True with the defaults of 0.4. Pass False for an iterator that belongs to its thread, such as an sqlite3 cursor.
    """


def _convert(options: CallOptions, inherited: dict[str, str]) -> _api.RpcCallOptions:
    if unknown := options.keys() - CallOptions.__optional_keys__:
        known = ", ".join(CallOptions.__annotations__)
        raise TypeError(f"unknown option {min(unknown)!r}; the options are timeout, {known}")
    if inherited and "traceparent" not in (headers := to_headers(options.get("headers"))):
        options = {**options, "headers": inherited | headers}
    for_engine: dict[str, Any] = {**options}
    for_engine.pop("metadata", None)
    for_engine.pop("source_thread", None)
    return _api.rpc_call_options(**for_engine)


_PLAIN = _convert({}, {})
_ONLY_FAIL_FAST: CallOptions = {"fail_fast": True}  # as in most calls of aspen.grpc
_FAIL_FAST = _convert(_ONLY_FAIL_FAST, {})


def emptied_metadata(options: CallOptions) -> ReplyMetadata | None:
    """The option `metadata`, without what an earlier call has left in it."""
    if (metadata := options.get("metadata")) is None:
        return None
    if not isinstance(metadata, ReplyMetadata):
        kind = type(metadata).__name__
        raise TypeError(f"metadata is {kind}; it must be an aspen.ReplyMetadata, and a request has `headers`")
    metadata.headers, metadata.trailers = {}, {}
    return metadata


def to_native(options: CallOptions) -> _api.RpcCallOptions:
    inherited = inherited_headers()
    if not options and not inherited:
        return _PLAIN
    return _FAIL_FAST if options == _ONLY_FAIL_FAST and not inherited else _convert(options, inherited)
