"""stalled_readers.py COUNT watch|get KEY: opens COUNT nodes that ask for KEY, and stops the process."""

import asyncio
import os
import signal
import sys

import aspen.aio

GETS = 8


async def main(count: int, how: str, key: str) -> None:
    nodes = [await aspen.aio.connect() for _ in range(count)]
    kept: list[object] = []
    for node in nodes:
        if how == "watch":
            kept += [await node.kv.watch(key=key, buffer=16 << 20) for _ in range(2)]
        else:
            await node.kv.get(key + "/absent")  # finds the leader
    if how == "get":
        kept += [
            asyncio.ensure_future(node.kv.get(key))
            for node in nodes
            for _ in range(GETS)
        ]
        await asyncio.wait(
            [task for task in kept if isinstance(task, asyncio.Future)],
            return_when="FIRST_COMPLETED",
        )
    os.kill(os.getpid(), signal.SIGSTOP)


asyncio.run(main(int(sys.argv[1]), sys.argv[2], sys.argv[3]))
