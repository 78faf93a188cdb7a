"""Sends a request in parts, for asyncio."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from typing import TYPE_CHECKING, Any

from ..errors import Cancelled
from . import _rpc
from ._rpc import as_async

if TYPE_CHECKING:
    from ._aio_rpc_node import Duplex


async def upload(call: Duplex, parts: Iterator[object] | AsyncIterator[object]) -> Any:
    async def send_all() -> None:
        async for part in parts if isinstance(parts, AsyncIterator) else as_async(_rpc.in_parts(parts)):
            try:
                await call.send(part)
            except Cancelled:  # the handler has answered early
                return
        await call.finish()

    async def read_reply() -> Any:
        reply = await call.next()
        if call._source.metadata is not None:
            await anext(call, None)  # the trailers come with the end
        return reply

    # Two tasks, so that the call ends on time even if `parts` stalls.
    sending, reply = asyncio.create_task(send_all()), asyncio.create_task(read_reply())
    try:
        await asyncio.wait([sending, reply], return_when=asyncio.FIRST_COMPLETED)
        if not reply.done():
            sending.result()
        return await reply
    finally:
        call.close()
        sending.cancel()
        await asyncio.gather(sending, reply, return_exceptions=True)
