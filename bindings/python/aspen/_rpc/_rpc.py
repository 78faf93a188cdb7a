"""The encoding of RPC bodies, and the caller's operations."""

from __future__ import annotations

import io
import json
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any, cast

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call, _nothing, to_nanoseconds
from .._base._lifetime import NodeBase
from .._base._reader import Source
from .._base._schema import to_plain
from ..errors import InvalidArgument, LimitExceeded
from ._rpc_options import CallOptions, to_native

_FILE_CHUNK_BYTES = 256 << 10
_JSON = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"), default=to_plain)


@dataclass(frozen=True, slots=True)
class ServiceInfo:
    """A service of the mesh."""

    name: str
    methods: list[str]
    providers: list[str]
    """The ids of the live nodes that serve it."""


def encode(value: object, what: str) -> tuple[bytes, int]:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value), _native.ENCODING_RAW
    try:
        return _JSON.encode(value).encode(), _native.ENCODING_JSON
    except TypeError as error:
        raise TypeError(f"the {what} must be bytes or a JSON value: {error}") from None
    except ValueError as error:
        raise InvalidArgument(f"the {what} cannot be encoded as JSON: {error}") from None
    except RecursionError:
        raise LimitExceeded(f"the {what} is nested too deeply for JSON") from None


def decode(data: bytes, encoding: int) -> Any:
    return json.loads(data.decode()) if encoding == _native.ENCODING_JSON else data


def in_parts(request: Iterator[object]) -> Iterator[object]:
    """A binary file is read in chunks, because its lines can have any size."""
    if isinstance(request, (io.BufferedIOBase, io.RawIOBase)):
        return iter(partial(request.read, _FILE_CHUNK_BYTES), b"")
    return request


async def as_async(parts: Iterator[object]) -> AsyncIterator[object]:
    for part in parts:
        yield part


def read_parts(op: _native.Op) -> list[Any]:
    return [decode(*body) for body in _native.read_rpc_body_list(op)]


def _read_reply(op: _native.Op) -> Any:
    return decode(*_native.read_rpc_body(op))


def _reply_parts(node: NodeBase, target: str, op: _native.Op) -> Source[Any]:
    handle = _native.take_rpc_stream(op)
    fetch = partial(_native.rpc_stream_next, handle)
    return Source(node, f"the stream from {target!r}", handle, fetch, read_parts, finite=True)


def call(node: NodeBase, target: str, request: object, timeout: float | None, options: CallOptions) -> Call[Any]:
    arguments = to_name(target, "target"), *encode(request, "request"), 0, *to_native(options), to_nanoseconds(timeout)
    return Call(partial(_native.rpc_call, node._native, *arguments), _read_reply)


def call_stream(
    node: NodeBase, target: str, request: object, timeout: float | None, options: CallOptions
) -> Call[Source[Any]]:
    if isinstance(request, (Iterator, AsyncIterator)):
        raise TypeError("the request is an iterator; use call_duplex to stream in both directions")
    limit_ns = to_nanoseconds(timeout)
    arguments = to_name(target, "target"), *encode(request, "request"), limit_ns, *to_native(options), limit_ns
    return Call(partial(_native.rpc_call_stream, node._native, *arguments), partial(_reply_parts, node, target))


def open_call(
    node: NodeBase, target: str, timeout: float | None, options: CallOptions, *, duplex: bool
) -> Call[Source[Any]]:
    limit_ns = to_nanoseconds(timeout)
    arguments = to_name(target, "target"), duplex, limit_ns, *to_native(options), limit_ns
    return Call(partial(_native.rpc_open, node._native, *arguments), partial(_reply_parts, node, target))


def send(call: Source[Any], part: object, timeout: float | None) -> Call[None]:
    handle = cast("_native.RpcStream", call.handle)
    return Call(partial(_native.rpc_stream_send, handle, *encode(part, "part"), to_nanoseconds(timeout)), _nothing)


def finish(call: Source[Any], timeout: float | None) -> Call[None]:
    handle = cast("_native.RpcStream", call.handle)
    return Call(partial(_native.rpc_stream_finish, handle, to_nanoseconds(timeout)), _nothing)


def services(node: NodeBase, timeout: float | None) -> Call[list[ServiceInfo]]:
    return Call(
        partial(_native.rpc_services, node._native, to_nanoseconds(timeout)),
        lambda op: [ServiceInfo(*row) for row in _native.read_service_info_list(op)],
    )
