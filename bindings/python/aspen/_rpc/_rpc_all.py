"""Calls to all providers of a method."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Literal

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call
from .._base._durations import Duration
from .._base._lifetime import NodeBase
from .._base._values import to_count
from .._payload._codec import reply_reader
from ..errors import AspenError, Cancelled, InvalidArgument, RemoteError, add_reply, make
from ._rpc import encode
from ._rpc_nested import tied, time_limit_ns
from ._rpc_options import CallOptions, to_native

Need = int | Literal["all"]


@dataclass(frozen=True, slots=True)
class Reply:
    """What one provider answered to `call_all`."""

    node: str
    value: Any = None
    error: AspenError | None = None
    """What `call` would have raised."""
    maybe_incomplete: bool = field(default=False, repr=False, compare=False)
    """The members did not answer in time, so the list may lack new providers."""
    headers: dict[str, str] = field(default_factory=dict, repr=False, compare=False)
    trailers: dict[str, str] = field(default_factory=dict, repr=False, compare=False)
    remote_message: str = field(default="", repr=False, compare=False)
    """The exact message of a handler that failed or declined the call."""


def _read_replies(read: Callable[[bytes, bool], Any], op: _native.Op) -> list[Reply]:
    replies = []
    rows = _native.read_rpc_reply_list(op)
    for row in rows:
        node, data, encoding, code, message, maybe_applied, retryable, status, incomplete = row[:9]
        headers, trailers, remote_message = row[9:]
        value, error = None, None
        if code:
            error = make(code, message, "maybe" if maybe_applied else "no", retryable)
            if isinstance(error, Cancelled):  # the whole call was
                raise Cancelled(error.message, applied="maybe")
            if isinstance(error, RemoteError):
                error.status = status
        else:
            try:
                value = read(data, encoding == _native.ENCODING_JSON)
            except AspenError as undecodable:
                error = undecodable
        if error is not None:
            add_reply(error, remote_message, headers, trailers)
        replies.append(Reply(node, value, error, incomplete, headers, trailers, remote_message))
    return replies


def call_all(
    node: NodeBase,
    target: str,
    request: object,
    need: Need,
    returns: Any,
    timeout: Duration | None,
    options: CallOptions,
) -> Call[list[Reply]]:
    if isinstance(need, str) and need != "all":
        raise InvalidArgument(f'need is {need!r}; it is "all" or a number of replies')
    if options.get("metadata") is not None:
        raise TypeError("call_all takes no metadata; read the headers and trailers of each reply")
    count = 0 if isinstance(need, str) else to_count(need, "need")
    body = encode(request, "request")
    arguments = to_name(target, "target"), *body, count, 0, *to_native(options), time_limit_ns(target, timeout)
    submit = tied(partial(_native.rpc_call_all, node._native, *arguments))
    return Call(submit, partial(_read_replies, reply_reader(returns)))
