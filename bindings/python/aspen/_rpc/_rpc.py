"""The encoding of RPC bodies, and the caller's operations."""

from __future__ import annotations

import io
from collections.abc import AsyncIterator, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Any, cast

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call, _nothing
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase
from .._payload._codec import BodyReader, parse, reply_reader
from .._payload._encoder import to_json
from .._payload._faults import DecodeError
from ._rpc_metadata import ReplyMetadata, filling
from ._rpc_nested import Submit, tied, tied_stream, time_limit_ns
from ._rpc_options import CallOptions, emptied_metadata, to_native
from ._rpc_reply_source import ReplySource

_FILE_CHUNK_BYTES = 256 << 10


@dataclass(frozen=True, slots=True)
class ServiceInfo:
    """A service of the mesh."""

    name: str
    methods: list[str]
    providers: list[str]
    """The ids of the live nodes that serve it."""


def encode(value: object, what: str, declared: bool = False) -> tuple[bytes, int]:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value), _native.ENCODING_RAW
    return to_json(value, what, declared), _native.ENCODING_JSON


def decode(data: bytes, encoding: int) -> Any:
    return parse(data) if encoding == _native.ENCODING_JSON else data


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


def _read_typed_reply(read: BodyReader, op: _native.Op) -> Any:
    data, encoding = _native.read_rpc_body(op)
    return read(data, encoding == _native.ENCODING_JSON)


def _read_response(read: BodyReader, metadata: ReplyMetadata, op: _native.Op) -> Any:
    data, encoding, metadata.headers, metadata.trailers = _native.read_rpc_response(op)
    return read(data, encoding == _native.ENCODING_JSON)


class _ReplyParts:
    """Reads a streamed reply. A part of the wrong type fails it after the parts before that one."""

    def __init__(self, handle: _native.RpcStream, read: BodyReader) -> None:
        self._handle = handle
        self._read = read
        self._error: DecodeError | None = None

    def fetch(self, timeout_ns: int, queue: _native.Queue | None, tag: int) -> _native.Op:
        if self._error:
            raise self._error
        return _native.rpc_stream_next(self._handle, timeout_ns, queue, tag)

    def read(self, op: _native.Op) -> list[Any]:
        parts = []
        try:
            for data, encoding in _native.read_rpc_body_list(op):
                parts.append(self._read(data, encoding == _native.ENCODING_JSON))
        except DecodeError as error:
            self._error = error
            if not parts:
                raise
        return parts


def _open(node: NodeBase, target: str, submit: Submit, options: CallOptions, returns: Any) -> Call[ReplySource]:
    read, metadata = reply_reader(returns), emptied_metadata(options)

    def take(op: _native.Op) -> ReplySource:
        handle = _native.take_rpc_stream(op)
        parts = _ReplyParts(handle, read)
        read_batch = tied_stream(target, handle, parts.read)
        description = f"the stream from {target!r}"
        return ReplySource(node, description, handle, parts.fetch, read_batch, finite=True, metadata=metadata)

    return filling(Call(tied(submit), take), metadata)


def call(
    node: NodeBase, target: str, request: object, timeout: Duration | None, options: CallOptions, returns: Any = Any
) -> Call[Any]:
    read = _read_reply if returns is Any else partial(_read_typed_reply, reply_reader(returns))
    limit_ns = time_limit_ns(target, timeout)
    arguments = to_name(target, "target"), *encode(request, "request"), 0, *to_native(options), limit_ns
    if options and (metadata := emptied_metadata(options)) is not None:
        submit = tied(partial(_native.rpc_call_with_metadata, node._native, *arguments))
        return filling(Call(submit, partial(_read_response, reply_reader(returns), metadata)), metadata)
    return Call(tied(partial(_native.rpc_call, node._native, *arguments)), read)


def call_stream(
    node: NodeBase, target: str, request: object, timeout: Duration | None, options: CallOptions, returns: Any = Any
) -> Call[ReplySource]:
    if isinstance(request, (Iterator, AsyncIterator)):
        raise TypeError("the request is an iterator; use call_duplex to stream in both directions")
    limit_ns = time_limit_ns(target, timeout)
    arguments = to_name(target, "target"), *encode(request, "request"), limit_ns, *to_native(options), limit_ns
    return _open(node, target, partial(_native.rpc_call_stream, node._native, *arguments), options, returns)


def open_call(
    node: NodeBase, target: str, timeout: Duration | None, options: CallOptions, returns: Any = Any, *, duplex: bool
) -> Call[ReplySource]:
    limit_ns = time_limit_ns(target, timeout)
    arguments = to_name(target, "target"), duplex, limit_ns, *to_native(options), limit_ns
    return _open(node, target, partial(_native.rpc_open, node._native, *arguments), options, returns)


def send(call: ReplySource, part: object, timeout: Duration | None) -> Call[None]:
    handle = cast("_native.RpcStream", call.handle)
    submit = partial(_native.rpc_stream_send, handle, *encode(part, "part"), to_nanoseconds(timeout))
    return filling(Call(submit, _nothing), call.metadata)


def finish(call: ReplySource, timeout: Duration | None) -> Call[None]:
    handle = cast("_native.RpcStream", call.handle)
    return filling(Call(partial(_native.rpc_stream_finish, handle, to_nanoseconds(timeout)), _nothing), call.metadata)


def services(node: NodeBase, timeout: Duration | None) -> Call[list[ServiceInfo]]:
    return Call(
        partial(_native.rpc_services, node._native, to_nanoseconds(timeout)),
        lambda op: [ServiceInfo(*row) for row in _native.read_service_info_list(op)],
    )
