"""The asyncio program of test_stream_endings.py."""

import asyncio
import contextlib
import random
import sys
from typing import Any

import aspen
import aspen.aio
from streams import TIMEOUTS, open_stream, value_of


class Reader:
    def __init__(self, node: Any, kind: str, name: str, stream: Any) -> None:
        self.node, self.kind, self.name, self.stream = node, kind, name, stream
        self.events: list[Any] = []
        self.acks: list[asyncio.Future[None]] = []

    async def read(self, limit: float | None = None) -> Any:
        if self.kind == "lock":
            async with self.node.lock(self.name, timeout=limit):
                return "1"
        if self.kind == "take":
            item = await self.node.queue(self.name).take(timeout=limit)
            self.acks.append(asyncio.ensure_future(item.ack()))  # out of the reach of a cancellation
            return value_of(item)
        if self.kind != "watch":
            return value_of(await self.stream.next(limit))
        if not self.events or limit == TIMEOUTS["negative"]:
            self.events += (await self.stream.next(timeout=limit)).events
        return value_of(self.events.pop(0))

    async def loop(self) -> Any:
        if self.stream is None:
            return await self.read()
        async for item in self.stream:
            return value_of(item)
        return "end"

    async def act(self, action: str) -> str:
        if action == "close":
            self.stream.close()
        else:
            await (self.node.close() if action == "close-node" else self.stream.drain())
        return "ok"

    async def during(self, action: str) -> Any:
        task = asyncio.create_task(self.loop())
        await asyncio.sleep(0.02)
        if action == "cancel":
            task.cancel()
        else:
            await self.act(action)
        return await task

    async def read_within(self, seconds: float) -> Any:
        async with asyncio.timeout(seconds):
            return await self.read()

    async def abandon(self, count: str, seed: str) -> str:
        choices = random.Random(seed)
        items: list[str] = []
        while len(items) < int(count):
            # Now and then long enough for a take, which needs a write.
            patience = 1e-6 + choices.random() * choices.choice([0.1, *[0.001] * 7])
            with contextlib.suppress(TimeoutError, aspen.DeadlineExceeded):
                items.append(await choices.choice([self.read, self.read_within])(patience))
        return " ".join(items)

    async def run(self, verb: str, *arguments: str) -> Any:
        try:
            if verb == "read":
                return await self.read(TIMEOUTS[arguments[0]])
            return await getattr(self, "act" if verb == "do" else verb)(*arguments)
        except EOFError:
            return "end"
        except asyncio.CancelledError:
            return "CANCELLED"
        except aspen.AspenError as error:
            return error.code
        finally:
            await asyncio.gather(*self.acks)


async def main() -> None:
    node: Any = None
    reader: Any = None
    print("ready", flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        verb, *arguments = line.split()
        if verb == "open":
            node = await aspen.aio.connect(defaults="0.5") if node is None or node.closed else node
            opening = open_stream(node, *arguments)
            reader = Reader(node, arguments[0], arguments[1], opening and await opening)
        print("ok" if verb == "open" else await reader.run(verb, *arguments), flush=True)


asyncio.run(main())
