"""The hosts and callers of the parts `actors` and `million` of bench/daemons.

usage: actor_load.py host | actors SECONDS | million COUNT
"""

import asyncio
import json
import statistics
import subprocess
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aspen
from aspen import aio
from daemon_load import EVENT, WAIT, Counter, Figures

ROUNDS = 25


@aspen.actor("tally")
@dataclass
class Tally:
    total: int = 0

    def add(self, count: int) -> int:
        self.total += count
        return self.total


@contextmanager
def host() -> Iterator[int]:
    """Yields its process id."""
    with subprocess.Popen([sys.executable, __file__, "host"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        process.stdout.readline()
        yield process.pid


async def rate(call: Callable[[], Awaitable[object]], in_flight: int, seconds: float) -> float:
    async def caller() -> int:
        count = 0
        while time.perf_counter() - began < seconds:
            await call()
            count += 1
        return count

    began = time.perf_counter()
    return sum(await asyncio.gather(*(caller() for _ in range(in_flight)))) / (time.perf_counter() - began)


async def actors(node: aio.Node, seconds: float) -> Figures:
    """The medians of alternating rounds, because the disk's speed drifts."""
    rates: dict[str, list[float]] = {}
    with host():
        daemon = await node.daemons.spawn("counter", "calls")
        tally: Any = node.actors.get(Tally, "calls")
        calls: dict[str, Callable[[], Awaitable[object]]] = {
            "daemon": lambda: daemon.call(EVENT),
            "actor": lambda: tally.add(1),
            "actor_read": lambda: tally.add(0),
        }
        for in_flight in (1, 128) * ROUNDS:
            for name, call in calls.items():
                rates.setdefault(f"{name}_per_s_{in_flight}", []).append(await rate(call, in_flight, seconds / ROUNDS))
    return {name: statistics.median(measured) for name, measured in rates.items()}


async def million(node: aio.Node, count: int) -> Figures:
    async def caller(numbers: Iterator[int], expected: int) -> None:
        for number in numbers:
            if await node.actors.call(Tally, str(number), "add", [1], timeout=WAIT) != expected:
                raise SystemExit(f"actor {number} has a wrong total")

    figures: Figures = {"actors": count}
    with host() as pid:
        for expected, name in enumerate(("created_per_s", "called_again_per_s"), 1):
            numbers, began = iter(range(count)), time.perf_counter()
            await asyncio.gather(*(caller(numbers, expected) for _ in range(256)))
            figures[name] = count / (time.perf_counter() - began)
        figures["host_peak_mib"] = int(Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024
    return figures


async def measure(part: str, size: str) -> Figures:
    async with await aio.connect() as node:
        return await (actors(node, float(size)) if part == "actors" else million(node, int(size)))


def main(part: str, size: str = "") -> None:
    if part != "host":
        print(json.dumps(asyncio.run(measure(part, size))))
        return
    with aspen.connect() as node:
        node.daemons.register("counter", Counter)
        node.actors.register(Tally)
        print(flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    main(*sys.argv[1:])
