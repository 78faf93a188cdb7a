"""The options and the measuring loop of the Python loads. bench/measuring/harness.py describes what they print."""

import argparse
import asyncio
import json
import math
import os
import sys
import time
from bisect import bisect_right
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from itertools import accumulate

BODY = bytes(range(32)) * (int(os.environ.get("BODY_BYTES", "32")) // 32)
BUCKETS_PER_E = 100  # so a percentile is accurate to 1%


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser()
    parser.add_argument("work", choices=["serve", "call", "get"])
    parser.add_argument("--asyncio", action="store_true")
    parser.add_argument("--in-flight", type=int, default=1)
    parser.add_argument("--idle-streams", type=int, default=0, help="of an asyncio caller")
    parser.add_argument("--seconds", type=float, default=1)
    for name in "dir", "target", "certificate", "key":
        parser.add_argument(f"--{name}")
    return parser.parse_args()


def report(**line: object) -> None:
    print(json.dumps(line), flush=True)


class Window:
    """Counts the operations that end within `seconds`, after a fifth as long of warm-up."""

    def __init__(self, seconds: float) -> None:
        self.seconds, self.warm_up = seconds, seconds / 5
        self.start = time.monotonic_ns() + int(self.warm_up * 1e9)
        self.end = self.start + int(seconds * 1e9)
        self.buckets = [0] * 30 * BUCKETS_PER_E

    def record(self, began: int, result: object) -> bool:
        """False once the time is over."""
        now = time.monotonic_ns()
        if result != BODY:
            raise ValueError(f"the result is {result!r}")
        if self.start <= now < self.end:
            self.buckets[int(math.log(now - began + 1) * BUCKETS_PER_E)] += 1
        return now < self.end

    def finish(self) -> None:
        totals = list(accumulate(self.buckets))
        p50, p99 = (math.exp(bisect_right(totals, totals[-1] * share) / BUCKETS_PER_E) / 1e3 for share in (0.5, 0.99))
        report(operations=totals[-1], seconds=self.seconds, p50_us=p50, p99_us=p99)
        sys.stdin.read()


def measure(options: argparse.Namespace, operation: Callable[[], object]) -> None:
    def repeat() -> None:
        while window.record(time.monotonic_ns(), operation()):
            pass

    operation()  # connects
    window = Window(options.seconds)
    with ThreadPoolExecutor(options.in_flight) as pool:
        loops = [pool.submit(repeat) for _ in range(options.in_flight)]
        time.sleep(window.warm_up)
        report(measuring=True)
    for loop in loops:
        loop.result()
    window.finish()


async def measure_async(options: argparse.Namespace, operation: Callable[[], Awaitable[object]]) -> None:
    async def repeat() -> None:
        while window.record(time.monotonic_ns(), await operation()):
            pass

    await operation()
    window = Window(options.seconds)
    asyncio.get_running_loop().call_later(window.warm_up, lambda: report(measuring=True))
    await asyncio.gather(*(repeat() for _ in range(options.in_flight)))
    window.finish()
