"""The host and the caller of bench/daemons' part `signed`. A round ends when its last output has arrived.

usage: signed_daemon_load.py host | signed SECONDS
"""

import asyncio
import json
import subprocess
import sys
import time
from statistics import median

import aspen
from aspen import aio

KINDS = ("signed", "unsigned")
IN_FLIGHT = 128
CALLS_EACH = 40
ROUNDS_PER_SECOND = 8


class Publisher(aspen.Daemon):
    def process(self, event: aspen.DaemonEvent) -> None:
        event.publish("outputs", event.data)

    def snapshot(self) -> bytes:
        return b""

    def restore(self, state: bytes) -> None:
        pass


async def rate(daemon: aio.DaemonHandle, outputs: aio.Subscription) -> float:
    async def call() -> None:
        for _ in range(CALLS_EACH):
            await daemon.call(bytes(32))

    async def receive() -> None:
        for _ in range(IN_FLIGHT * CALLS_EACH):
            await anext(outputs)

    began = time.perf_counter()
    await asyncio.gather(receive(), *(call() for _ in range(IN_FLIGHT)))
    return IN_FLIGHT * CALLS_EACH / (time.perf_counter() - began)


async def compare(count: int) -> dict[str, float]:
    async with await aio.connect() as node, node.subscribe("outputs", delivery="reliable") as outputs:
        daemons = [await node.daemons.spawn(kind, kind, wait=True) for kind in KINDS]
        rounds = []
        for _ in range(count):
            rounds.append([await rate(daemon, outputs) for daemon in daemons])
    return {
        "signed_per_s_128": median(signed for signed, _ in rounds),
        "unsigned_per_s_128": median(unsigned for _, unsigned in rounds),
        "signed_ratio": median(signed / unsigned for signed, unsigned in rounds),
    }


def main(part: str, seconds: str = "") -> None:
    if part == "host":
        with aspen.connect() as node:
            for kind in KINDS:
                node.daemons.register(kind, Publisher, signed=kind == "signed")
            sys.stdin.read()
    else:
        with subprocess.Popen([sys.executable, __file__, "host"], stdin=subprocess.PIPE):
            print(json.dumps(asyncio.run(compare(round(float(seconds) * ROUNDS_PER_SECOND)))))


if __name__ == "__main__":
    main(*sys.argv[1:])
