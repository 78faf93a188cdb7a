"""Carries the calls of one stub method over a node."""

from __future__ import annotations

import asyncio
import math
from collections.abc import AsyncIterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from grpc import StatusCode

from .. import aio
from .._base._aio_run import run
from .._base._dispatcher import describe
from .._rpc._rpc import open_call
from .._rpc._rpc_metadata import ReplyMetadata
from .._tracing._deferred import Streaming
from ..errors import AspenError, ConnectionLost, NotFound, Unavailable
from ._mapping import OK, Failure, Pairs, Status, status_of, to_headers, to_reply_metadata
from ._options import Convert, Settings, refuse_credentials
from ._rpc import Driver, Rpc


def _to_timeout(seconds: float | None) -> float:
    return math.inf if seconds is None else max(seconds, 1e-9)


def conclude(rpc: Rpc, metadata: ReplyMetadata, status: Status) -> None:
    rpc.headers, rpc.trailers = to_reply_metadata(metadata.headers), to_reply_metadata(metadata.trailers)
    rpc.end(status)


@dataclass
class Method:
    settings: Settings
    path: str | bytes
    streams_request: bool
    streams_reply: bool
    serializer: Convert
    deserializer: Convert
    target: str = field(init=False)
    needs_serving: bool = field(init=False)
    has_streams: bool = field(init=False)
    may_be_ambiguous: bool = field(init=False)

    def __post_init__(self) -> None:
        self.has_streams = self.streams_request or self.streams_reply
        self.target = self.settings.routes.resolve(self.path)
        self.needs_serving = self.settings.routes.needs_serving(self.path)
        self.may_be_ambiguous = self.settings.routes.may_be_ambiguous(self.target)

    def options(
        self, timeout: float | None, metadata: Pairs | None, credentials: object, wait_for_ready: bool | None
    ) -> dict[str, Any]:
        """The keyword arguments of aspen's call, which `encode` completes."""
        refuse_credentials(credentials, "call")
        self.settings.routes.called.add(self.target)
        return {
            **self.settings.call_options,
            "timeout": _to_timeout(timeout),
            "headers": metadata,
            "fail_fast": not wait_for_ready,
        }

    def to_bytes(self, request: object) -> bytes:
        return self.settings.serialize(request, self.serializer, "request")

    def from_bytes(self, reply: object) -> Any:
        return self.settings.deserialize(reply, self.deserializer, "response")

    def encode(self, request: object, options: dict[str, Any]) -> bytes:
        """Converts the metadata in `options`, and serializes a single request. Errors: Failure."""
        if metadata := options.pop("headers"):
            options["headers"] = to_headers(metadata)
        if self.needs_serving and not self.streams_request:
            options |= self.settings.routes.only_if_serving(options)
        return b"" if self.streams_request else self.to_bytes(request)

    def driver(self, node: aio.Node, rpc: Rpc, request: object, options: dict[str, Any]) -> Driver:
        """Encodes the request before the stub returns, because its owner may change it afterwards."""
        data = b""
        try:
            data = self.encode(request, options)
        except Failure as failure:
            rpc.end(failure.status)
        return partial(self._drive, node, rpc, data, options)

    async def _drive(self, node: aio.Node, rpc: Rpc, request: bytes, options: dict[str, Any]) -> None:
        metadata = options["metadata"] = ReplyMetadata()
        status = OK
        try:
            if self.may_be_ambiguous:
                self.settings.routes.require_one_program(self.target, await node.services())
            if self.streams_request:
                await self._drive_upload(node, rpc, options)
            elif self.streams_reply:
                if self.needs_serving and not options["fail_fast"]:  # a declined stream is not repeated
                    await self._find_serving(node, rpc, options)
                    options["timeout"] = _to_timeout(rpc.time_remaining())
                async with node.call_stream(self.target, request, **options) as stream:
                    await self._receive(stream, rpc, metadata)
            else:
                rpc.response = self.from_bytes(await node.call(self.target, request, **options))
        except (AspenError, Failure) as error:
            status = status_of(error)
        except Exception as error:  # such as a bad option of the channel
            status = Status(StatusCode.INTERNAL, describe(error))
        conclude(rpc, metadata, status)

    async def _drive_upload(self, node: aio.Node, rpc: Rpc, options: Any) -> None:
        del options["timeout"]
        with Streaming(node, self.target, options) as intercepted:
            opened = await self._open(node, rpc, options)
        async with aio.Duplex(intercepted.watch(opened)) as call:
            sending = asyncio.create_task(self._send(call, rpc))
            try:
                await self._receive(call, rpc, options["metadata"])
            finally:
                sending.cancel()

    async def _open(self, node: aio.Node, rpc: Rpc, options: Any) -> Any:
        """A streamed request cannot be declined, so it first asks which server is serving."""

        def start(**more: object) -> Any:
            timeout = _to_timeout(rpc.time_remaining())
            return run(open_call(node, self.target, timeout, options | more, duplex=self.streams_reply))

        if self.needs_serving and (provider := await self._find_serving(node, rpc, options)):
            with suppress(Unavailable):  # it has just stopped
                return await start(provider=provider, fail_fast=True)
        return await start()

    async def _find_serving(self, node: aio.Node, rpc: Rpc, options: Any) -> str | None:
        """A server's id, unless it is of an earlier release."""
        while True:
            asking = {"timeout": _to_timeout(rpc.time_remaining()), "fail_fast": options["fail_fast"]}
            try:
                reply = await self.settings.routes.ask_ready(node, self.target.rpartition(".")[0], **asking)
                return str(reply, "ascii")
            except ConnectionLost:  # the question has no effect, and the next one avoids that server
                continue
            except NotFound:
                return None

    async def _send(self, call: aio.Duplex, rpc: Rpc) -> None:
        with suppress(AspenError):  # the call has ended, and its reader learns why
            async for data in rpc.requests:
                await call.send(data)
            await call.finish()

    async def _receive(self, stream: aio.Stream, rpc: Rpc, metadata: ReplyMetadata) -> None:
        if self.streams_request:  # its handler may send nothing before it has a request
            rpc.accepted.set()
        with suppress(AspenError):  # the read below raises it again
            await run(stream._source.fetch_metadata(None))
            rpc.accepted.set()
        rpc.headers = to_reply_metadata(metadata.headers)
        rpc.has_headers.set()
        if self.streams_reply:
            await rpc.deliver(_Replies(self, stream))
            return
        replies = [reply async for reply in stream]
        if len(replies) != 1:
            raise Failure(StatusCode.INTERNAL, f"{self.target} sent {len(replies)} responses instead of one")
        rpc.response = self.from_bytes(replies[0])

    async def write(self, rpc: Rpc, request: object) -> None:
        try:
            await rpc.requests.put(self.to_bytes(request))
        except Failure as failure:
            rpc.end(failure.status)


@dataclass
class _Replies(AsyncIterator[Any]):
    method: Method
    stream: aio.Stream

    async def __anext__(self) -> Any:
        return self.method.from_bytes(await anext(self.stream))
