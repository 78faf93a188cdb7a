"""The asyncio API of RPC."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import suppress
from typing import Any, Unpack

from . import _rpc, _rpc_server
from ._aio_run import run
from ._dispatcher import AsyncServing
from ._handles import opening
from ._lifetime import NodeBase
from ._reader import AsyncReader
from ._rpc import ServiceInfo, as_async
from ._rpc_options import CallOptions
from ._rpc_server import Handlers
from .errors import AspenError, Cancelled


class Stream(AsyncReader[Any]):
    """As `aspen.Stream`, for asyncio."""


class Duplex(Stream):
    """As `aspen.Duplex`, for asyncio."""

    async def send(self, part: object, *, timeout: float | None = None) -> None:
        """As `aspen.Duplex.send`."""
        await run(_rpc.send(self._source, part, timeout))

    async def finish(self, *, timeout: float | None = None) -> None:
        """As `aspen.Duplex.finish`."""
        await run(_rpc.finish(self._source, timeout))


async def _upload(call: Duplex, parts: Iterator[object] | AsyncIterator[object]) -> Any:
    async def send_all() -> None:
        async for part in parts if isinstance(parts, AsyncIterator) else as_async(_rpc.in_parts(parts)):
            try:
                await call.send(part)
            except Cancelled:  # the handler has answered early
                break
        await call.finish()

    # Two tasks, so that the call ends on time even if `parts` stalls.
    sending, reply = asyncio.create_task(send_all()), asyncio.create_task(call.next())
    try:
        await asyncio.wait([sending, reply], return_when=asyncio.FIRST_COMPLETED)
        if not reply.done():
            sending.result()
        return await reply
    finally:
        call.close()
        sending.cancel()
        await asyncio.gather(sending, reply, return_exceptions=True)


class Service(AsyncServing):
    """As `aspen.Service`, for asyncio."""

    _dispatcher: _rpc_server.Server

    async def drain(self, *, timeout: float | None = None) -> None:
        """As `aspen.Service.drain`."""
        await run(self._dispatcher.drain(timeout))


class RpcMethods(NodeBase):
    _has_served = False

    @opening
    async def serve(
        self,
        name: str,
        handlers: Handlers,
        *,
        concurrency_max: int | None = None,
        queue_max: int = 0,
        grace: float | None = None,
        timeout: float | None = None,
    ) -> Service:
        """As `aspen.Node.serve`.

        An `async def` handler runs as a task on this event loop, is cancelled with its call, and reads a streamed
        request with `async for`. A plain function runs on a thread. The service closes when the loop cancels its tasks.
        """
        self._has_served = True
        limits = _rpc_server.to_limits(concurrency_max, queue_max, grace)
        return Service(await run(_rpc_server.serve(self, name, handlers, asyncio.get_running_loop(), limits, timeout)))

    async def call(
        self, target: str, request: object = None, *, timeout: float | None = None, **options: Unpack[CallOptions]
    ) -> Any:
        """As `aspen.Node.call`. An async iterator is sent in parts too."""
        if isinstance(request, (Iterator, AsyncIterator)):
            call = Duplex(await run(_rpc.open_call(self, target, timeout, options, duplex=False)))
            return await _upload(call, request)
        return await run(_rpc.call(self, target, request, timeout, options))

    @opening
    async def call_stream(
        self, target: str, request: object = None, *, timeout: float | None = None, **options: Unpack[CallOptions]
    ) -> Stream:
        """As `aspen.Node.call_stream`."""
        return Stream(await run(_rpc.call_stream(self, target, request, timeout, options)))

    @opening
    async def call_duplex(self, target: str, *, timeout: float | None = None, **options: Unpack[CallOptions]) -> Duplex:
        """As `aspen.Node.call_duplex`."""
        return Duplex(await run(_rpc.open_call(self, target, timeout, options, duplex=True)))

    async def services(self, *, timeout: float | None = None) -> list[ServiceInfo]:
        """As `aspen.Node.services`."""
        return await run(_rpc.services(self, timeout))

    async def _drain_services(self) -> None:
        if self._has_served and not self.closed:
            with suppress(AspenError):
                await run(_rpc_server.drain_all(self))
