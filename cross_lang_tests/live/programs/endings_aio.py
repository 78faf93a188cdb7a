"""The asyncio program of test_call_endings.py."""

import asyncio
import sys
from collections.abc import AsyncIterator, Callable

import aspen
from aspen import aio
from endings import Command, SourceError, begin, hangs, reported_wait, say


async def next_line() -> str:
    return await asyncio.to_thread(sys.stdin.readline)


class Handlers:
    def __init__(self, node: aio.Node) -> None:
        self._node = node

    async def _after_request(self) -> int:
        if hangs():
            async with self._node.subscribe("endings/quiet") as quiet:
                with reported_wait():
                    await anext(quiet, None)
        return 2

    async def _after_first_part(self, parts: AsyncIterator[int]) -> int:
        if hangs():
            with reported_wait():
                await anext(parts, None)
        async for _ in parts:
            pass
        return 2

    async def unary(self, request: int) -> int:
        begin()
        return await self._after_request()

    async def stream(self, request: int) -> AsyncIterator[int]:
        begin()
        yield 1
        yield await self._after_request()

    async def upload(self, parts: AsyncIterator[int]) -> int:
        begin()
        await anext(parts)
        return await self._after_first_part(parts)

    async def duplex(self, parts: AsyncIterator[int]) -> AsyncIterator[int]:
        begin()
        await anext(parts)
        yield 1
        yield await self._after_first_part(parts)


async def source(command: Command) -> AsyncIterator[int]:
    yield 1
    if command.ending == "source":
        await next_line()
        raise SourceError
    if command.plan == "hang":
        await asyncio.Event().wait()


async def cancel_on_request(command: Command, cancel: Callable[[], object]) -> None:
    if command.ending == "cancel":
        await next_line()
        cancel()


async def read_reply(command: Command, stream: aio.Stream) -> None:
    canceller = asyncio.create_task(cancel_on_request(command, stream.close))
    async for part in stream:
        command.parts.append(part)
        if command.ending == "leave":
            await next_line()
            stream.close()
    await canceller


async def run(node: aio.Node, command: Command) -> None:
    if command.shape == "stream":
        async with node.call_stream(command.target, 1, **command.options) as stream:
            await read_reply(command, stream)
    elif command.shape == "duplex":
        async with node.call_duplex(command.target, **command.options) as duplex:
            await duplex.send(1)
            if command.plan != "hang":
                await duplex.finish()
            await read_reply(command, duplex)
    else:
        request = source(command) if command.shape == "upload" else 1
        call = asyncio.create_task(node.call(command.target, request, **command.options))
        await cancel_on_request(command, call.cancel)
        try:
            command.parts.append(await call)
        except asyncio.CancelledError:
            raise aspen.Cancelled from None


async def main() -> None:
    async with await aio.connect(defaults="0.4") as node:
        handlers = Handlers(node)
        await node.serve("endings", {name: getattr(handlers, name) for name in ("unary", "stream", "upload", "duplex")})
        say(node.id)
        while line := await next_line():
            command = Command.parse(line)
            try:
                await run(node, command)
                command.report(None)
            except (aspen.AspenError, SourceError) as error:
                command.report(error)


asyncio.run(main())
