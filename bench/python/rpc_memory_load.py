"""One row of the benchmark. With LOAD and AMOUNT it is the caller, and starts itself again as the provider."""

import asyncio
import json
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

from aspen import aio

CHUNK = bytes(range(256)) * 4096  # 1 MiB
SHARDS = 4  # a node makes, and a service takes, at most 4,096 unary calls at once
WAVE = 100  # calls that start together
TIMEOUT = 900


def memory_mib(field: str) -> float:
    return int(Path("/proc/self/status").read_text().partition(f"{field}:")[2].split()[0]) / 1024


async def chunks(mib: int) -> AsyncIterator[bytes]:
    for _ in range(mib):
        yield CHUNK


async def count_intact(parts: AsyncIterator[bytes]) -> int:
    await asyncio.sleep(1)
    return sum([part == CHUNK async for part in parts])


async def provide() -> None:
    arrivals = asyncio.Semaphore(0)

    async def hold(_: object) -> None:
        arrivals.release()
        await asyncio.Event().wait()

    async def await_arrivals(count: int) -> None:
        for _ in range(count):
            await arrivals.acquire()

    async def echo(parts: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
        return parts

    handlers: list[Any] = [chunks, count_intact, echo, hold, await_arrivals, memory_mib]
    with tempfile.TemporaryDirectory() as directory:
        async with await aio.found(directory, "127.0.0.1:0") as node:
            for shard in range(SHARDS):
                await node.serve(f"s{shard}", {handler.__name__: handler for handler in handlers})
            print(await node.ticket(), flush=True)
            await asyncio.to_thread(sys.stdin.read)


async def stream(node: aio.Node, load: str, mib: int) -> object:
    if load == "upload":
        return await node.call("s0.count_intact", chunks(mib), timeout=TIMEOUT)
    if load == "download":
        return await count_intact(await node.call_stream("s0.chunks", mib, timeout=TIMEOUT))
    async with node.call_duplex("s0.echo", timeout=TIMEOUT) as call:
        reading = asyncio.create_task(count_intact(call))
        async for chunk in chunks(mib):
            await call.send(chunk)
        await call.finish()
        return await reading


async def open_calls(nodes: list[aio.Node], load: str, count: int) -> list[asyncio.Task[Any]]:
    calls = []
    for wave in range(count // WAVE):
        node, target = nodes[wave % SHARDS], f"s{wave % SHARDS}.hold"
        start = node.call if load == "unary" else node.call_duplex
        calls += [asyncio.create_task(start(target, timeout=TIMEOUT)) for _ in range(WAVE)]
        await node.call("s0.await_arrivals", WAVE, timeout=60)
    return calls


async def measure(ticket: str, load: str, amount: int) -> None:
    calls = []
    async with AsyncExitStack() as stack:
        nodes = [await stack.enter_async_context(await aio.connect(ticket)) for _ in range(SHARDS)]
        for node in nodes:
            provider_before = await node.call("s0.memory_mib", "VmRSS")
        caller_before = memory_mib("VmRSS")
        if load in ("unary", "duplex"):
            calls = await open_calls(nodes, load, amount)
        elif await stream(nodes[0], load, amount) != amount:
            raise SystemExit("the body arrived damaged")
        provider = await nodes[0].call("s0.memory_mib", "VmHWM") - provider_before
        print(json.dumps({"caller_mib": memory_mib("VmHWM") - caller_before, "provider_mib": provider}))
    await asyncio.gather(*calls, return_exceptions=True)


def main() -> None:
    if len(sys.argv) == 1:
        return asyncio.run(provide())
    with subprocess.Popen([sys.executable, __file__], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as provider:
        assert provider.stdout is not None
        asyncio.run(measure(provider.stdout.readline().decode().strip(), sys.argv[1], int(sys.argv[2])))


if __name__ == "__main__":
    main()
