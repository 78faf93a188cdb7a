"""An echo service, its callers, and gets from an embedded node, with threads or asyncio."""

import argparse
import asyncio
import sys
from collections.abc import AsyncIterator

import aspen
from aspen import aio
from closed_loop import BODY, measure, measure_async, parse_options, report


def with_threads(options: argparse.Namespace) -> None:
    if options.work == "serve":
        with aspen.found(options.dir, "127.0.0.1:0") as node:
            node.serve("bench", {"echo": lambda request: request})
            report(target=node.ticket())
            sys.stdin.read()
    elif options.work == "call":
        with aspen.connect(options.target) as node:
            measure(options, lambda: node.call("bench.echo", BODY))
    else:
        with aspen.open(options.dir) as node:
            node.kv.put(b"key", BODY)
            measure(options, lambda: (entry := node.kv.get(b"key")) and entry.value)


async def with_asyncio(options: argparse.Namespace) -> None:
    async def echo(request: object) -> object:
        return request

    async def idle(request: object) -> AsyncIterator[object]:
        yield request
        await asyncio.Event().wait()

    async def open_idle_stream() -> asyncio.Future[object]:
        stream = await node.call_stream("bench.idle", b"")
        await anext(stream)
        return asyncio.ensure_future(anext(stream))

    async def get() -> object:
        return (entry := await node.kv.get(b"key")) and entry.value

    if options.work == "serve":
        async with await aio.found(options.dir, "127.0.0.1:0") as node:
            await node.serve("bench", {"echo": echo, "idle": idle})
            report(target=await node.ticket())
            await asyncio.to_thread(sys.stdin.read)
    elif options.work == "call":
        async with await aio.connect(options.target) as node:
            reads = [await open_idle_stream() for _ in range(options.idle_streams)]
            await measure_async(options, lambda: node.call("bench.echo", BODY))
            assert not any(read.done() for read in reads), "an idle stream has ended"
    else:
        async with await aio.open(options.dir) as node:
            await node.kv.put(b"key", BODY)
            await measure_async(options, get)


if __name__ == "__main__":
    given = parse_options()
    if given.asyncio:
        asyncio.run(with_asyncio(given))
    else:
        with_threads(given)
