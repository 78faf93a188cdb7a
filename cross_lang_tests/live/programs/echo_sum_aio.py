"""The asyncio program of test_matrix.py."""

import asyncio
import json
import sys
from collections.abc import AsyncIterator
from typing import Any

import aspen
import echo_sum as blocking
from aspen import aio
from echo_sum import SERVICE, Reply, Request


async def echo_sum(request: Request) -> Reply:
    return blocking.echo_sum(request)


async def running(request: Request) -> AsyncIterator[Reply]:
    for reply in blocking.running(request):
        yield reply


async def each(requests: AsyncIterator[Request]) -> AsyncIterator[Reply]:
    async for request in requests:
        yield blocking.echo_sum(request)


async def total(requests: AsyncIterator[Request]) -> Reply:
    return blocking.total(iter([request async for request in requests]))


async def hang(report: bool) -> None:
    if report:
        print("started", flush=True)
    try:
        await asyncio.Event().wait()
    finally:
        if report:
            print("cancelled", flush=True)


async def fail(status: int) -> None:
    blocking.fail(status)


async def context(request: object) -> list[object]:
    return blocking.context(request)


async def parse(texts: tuple[str, ...]) -> AsyncIterator[object]:
    for text in texts:
        yield json.loads(text)


async def call(node: aio.Node, shape: str, provider: str, method: str, timeout_ms: str, *texts: str) -> None:
    target, options, bodies = f"{SERVICE}.{method}", blocking.call_options(provider, timeout_ms), parse(texts)
    if shape == "stream":
        async for part in node.call_stream(target, await anext(bodies), **options):
            print(json.dumps(part))
    elif shape == "duplex":
        async with node.call_duplex(target, **options) as duplex:
            async for body in bodies:
                await duplex.send(body)
                print(json.dumps(await duplex.next()))
            await duplex.finish()
            async for part in duplex:
                print(json.dumps(part))
    else:
        task = asyncio.create_task(node.call(target, bodies if shape == "upload" else await anext(bodies), **options))
        if shape == "cancel":
            await asyncio.to_thread(sys.stdin.readline)
            task.cancel()
        try:
            print(json.dumps(await task))
        except asyncio.CancelledError:
            raise aspen.Cancelled from None


async def main() -> None:
    handlers: list[Any] = [echo_sum, running, each, total, hang, fail, context]
    async with await aio.connect() as node, node.subscribe(f"matrix/{node.id}") as messages:
        await node.serve(SERVICE, {handler.__name__: handler for handler in handlers})
        print(node.id, flush=True)
        while line := await asyncio.to_thread(sys.stdin.readline):
            verb, *fields = line.rstrip("\n").split("\t")
            try:
                if verb == "publish":
                    await node.publish(fields[0], bytes.fromhex(fields[1]))
                elif verb == "receive":
                    message = await messages.next()
                    print(json.dumps([message.publisher, message.data.hex()]))
                else:
                    await call(node, verb, *fields)
                print("= OK", flush=True)
            except aspen.AspenError as error:
                print(blocking.describe(error), flush=True)


asyncio.run(main())
