"""The encoding of RPC bodies, and the caller's operations."""

from __future__ import annotations

import json
from dataclasses import dataclass
from functools import partial
from typing import Any

from . import _native
from ._arguments import to_name
from ._calls import Call, to_nanoseconds
from ._lifetime import NodeBase
from ._reader import Source
from .errors import InvalidArgument, LimitExceeded

_JSON = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))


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


def _parts(op: _native.Op) -> list[Any]:
    return [decode(*body) for body in _native.read_rpc_body_list(op)]


def call(node: NodeBase, target: str, request: object, timeout: float | None) -> Call[Any]:
    arguments = to_name(target, "target"), *encode(request, "request"), to_nanoseconds(timeout)
    return Call(partial(_native.rpc_call, node._native, *arguments), lambda op: decode(*_native.read_rpc_body(op)))


def call_stream(node: NodeBase, target: str, request: object, timeout: float | None) -> Call[Source[Any]]:
    def opened(op: _native.Op) -> Source[Any]:
        handle = _native.take_rpc_stream(op)
        fetch = partial(_native.rpc_stream_next, handle)
        return Source(node, f"the stream from {target!r}", handle, fetch, _parts, finite=True)

    duration_max_ns = timeout_ns = to_nanoseconds(timeout)
    arguments = to_name(target, "target"), *encode(request, "request"), duration_max_ns, timeout_ns
    return Call(partial(_native.rpc_call_stream, node._native, *arguments), opened)


def services(node: NodeBase, timeout: float | None) -> Call[list[ServiceInfo]]:
    return Call(
        partial(_native.rpc_services, node._native, to_nanoseconds(timeout)),
        lambda op: [ServiceInfo(*row) for row in _native.read_service_info_list(op)],
    )
