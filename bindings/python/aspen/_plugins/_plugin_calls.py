"""The operations of plug-ins, shared by the blocking and the asyncio API."""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any

from .. import _native
from .._base._arguments import to_headers, to_name
from .._base._calls import Call, _nothing
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase
from .._base._reader import Source
from .._rpc._rpc import decode, encode

Settings = Mapping[str, str] | None
PluginPath = str | os.PathLike[str]


@dataclass(frozen=True, slots=True)
class PluginInfo:
    """A loaded plug-in."""

    name: str
    """In targets: the alias, if it has one."""
    version: str
    summary: str
    path: str
    methods: list[str]


def _decode(data: bytes, json: bool) -> Any:
    return decode(data, _native.ENCODING_JSON) if json else data


def _request(target: str, request: object, load: bool) -> tuple[str, bytes, bool, bool]:
    data, encoding = encode(request, "request")
    return to_name(target, "target"), data, encoding == _native.ENCODING_JSON, bool(load)


def load(
    node: NodeBase, name: str, settings: Settings, version: str, path: PluginPath, alias: str, timeout: Duration | None
) -> Call[PluginInfo]:
    arguments = to_name(name, "name"), to_headers(settings), version, os.fspath(path), alias, to_nanoseconds(timeout)
    return Call(
        partial(_native.plugin_load, node._native, *arguments), lambda op: PluginInfo(*_native.read_plugin_info(op))
    )


def unload(node: NodeBase, name: str, timeout: Duration | None) -> Call[None]:
    return Call(partial(_native.plugin_unload, node._native, to_name(name, "name"), to_nanoseconds(timeout)), _nothing)


def call(node: NodeBase, target: str, request: object, load: bool, timeout: Duration | None) -> Call[Any]:
    submit = partial(_native.plugin_call, node._native, *_request(target, request, load), 0, to_nanoseconds(timeout))
    return Call(submit, lambda op: _decode(*_native.read_plugin_body(op)))


def call_stream(
    node: NodeBase, target: str, request: object, load: bool, timeout: Duration | None
) -> Call[Source[Any]]:
    def read(op: _native.Op) -> list[Any]:
        return [_decode(*part) for part in _native.read_plugin_body_list(op)]

    def opened(op: _native.Op) -> Source[Any]:
        handle = _native.take_plugin_stream(op)
        fetch = partial(_native.plugin_stream_next, handle)
        return Source(node, f"the stream from {target!r}", handle, fetch, read, finite=True)

    arguments = *_request(target, request, load), to_nanoseconds(timeout), to_nanoseconds(timeout)
    return Call(partial(_native.plugin_call_stream, node._native, *arguments), opened)
