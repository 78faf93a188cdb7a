"""The hosts and callers of bench/daemons.

usage: daemon_load.py host VERSION | pause MIB | calls SECONDS | durable SECONDS | versioned SECONDS | idle COUNT
       daemon_load.py outputs SECONDS | drain COUNT
"""

import asyncio
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from statistics import median

import aspen
from aspen import aio

WAIT = 300
MIGRATIONS = 3
EVENT = bytes(32)
HOST = os.getpid().to_bytes(len(EVENT))

Figures = dict[str, float]


class Counter(aspen.Daemon):
    total = 0
    ballast = b""

    def process(self, event: aspen.DaemonEvent) -> bytes:
        self.total += 1
        return HOST

    def snapshot(self) -> bytes:
        return self.ballast

    def restore(self, state: bytes) -> None:
        self.ballast = state


class Publisher(Counter):
    def process(self, event: aspen.DaemonEvent) -> bytes:
        event.publish(event.daemon, event.data)
        return HOST


@contextmanager
def host(version: int = 0) -> Iterator[subprocess.Popen[bytes]]:
    command = [sys.executable, __file__, "host", str(version)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        try:
            process.stdout.readline()
            yield process
        finally:
            process.kill()


def milliseconds(function: Callable[..., object], *arguments: object) -> float:
    began = time.perf_counter()
    function(*arguments)
    return (time.perf_counter() - began) * 1000


def migrate_under_calls(daemon: aspen.DaemonHandle, pool: ThreadPoolExecutor) -> Figures:
    """The pause is the time of the first call that the new host answers; the cutover is the engine's part of it."""
    source = answered_by = daemon.call(EVENT)
    migration, latencies = pool.submit(daemon.migrate, timeout=WAIT), [0.0]
    while answered_by == source and not (migration.done() and migration.exception()):
        began = time.perf_counter()
        answered_by = daemon.call(EVENT)
        latencies.append((time.perf_counter() - began) * 1000)
    return {"pause_ms": latencies[-1], "cutover_ms": migration.result().pause * 1000, "slowest_call_ms": max(latencies)}


def pause(node: aspen.Node, large_mib: int) -> Figures:
    figures = {"large_mib": large_mib, "put_ms": median(milliseconds(node.kv.put, "k", EVENT) for _ in range(300))}
    with host(), host(), ThreadPoolExecutor() as pool:
        for name, mib, count in (("small", 1, 7 * MIGRATIONS), ("large", large_mib, MIGRATIONS)):
            daemon = node.daemons.spawn("counter", name, snapshot=os.urandom(mib << 20), timeout=WAIT)
            runs = [migrate_under_calls(daemon, pool) for _ in range(count)]
            figures |= {f"{name}_{figure}": median(run[figure] for run in runs) for figure in runs[0]}
    return figures


def calls(node: aspen.Node, part: str, seconds: float) -> Figures:
    async def pipelined() -> float:
        async with await aio.connect() as other:
            counter = await other.daemons.get("calls")
            await counter.call(EVENT)

            async def caller() -> int:
                count = 0
                while time.perf_counter() - began < seconds:
                    await counter.call(EVENT)
                    count += 1
                return count

            began = time.perf_counter()
            return sum(await asyncio.gather(*(caller() for _ in range(128)))) / (time.perf_counter() - began)

    with host(version=int(part == "versioned")):
        daemon = node.daemons.spawn("counter", "calls", volatile=part == "calls")
        daemon.call(EVENT)
        count, began = 0, time.perf_counter()
        while (elapsed := time.perf_counter() - began) < seconds:
            daemon.call(EVENT)
            count += 1
        return {f"{part}_per_s_1": count / elapsed, f"{part}_per_s_128": asyncio.run(pipelined())}


async def output_rate(daemon: aio.DaemonHandle, subscription: aio.Subscription, callers: int, seconds: float) -> float:
    """Per second, up to the arrival of the last output."""

    async def call() -> int:
        count = 0
        while time.perf_counter() - began < seconds:
            await daemon.call(EVENT)
            count += 1
        return count

    async def receive() -> int:
        count = 0
        while (await subscription.next()).data:
            count += 1
        return count

    began, receiving = time.perf_counter(), asyncio.create_task(receive())
    sent = sum(await asyncio.gather(*(call() for _ in range(callers))))
    await daemon.call(b"")
    received = await asyncio.wait_for(receiving, WAIT)
    assert received == sent, f"{received} outputs of {sent} events"
    return sent / (time.perf_counter() - began)


async def outputs(seconds: float) -> Figures:
    figures = {}
    async with await aio.connect() as node:
        for name, subscription in {
            "ordered": await node.subscribe("ordered"),
            "reliable": await node.subscribe("reliable", delivery="reliable"),
            "group": await node.subscribe("group", delivery="reliable", group="workers"),
        }.items():
            daemon = await node.daemons.spawn("publisher", name)
            await output_rate(daemon, subscription, 1, 0)  # connects
            for callers in 1, 128:
                figures[f"outputs_{name}_per_s_{callers}"] = await output_rate(daemon, subscription, callers, seconds)
    return figures


def drain(node: aspen.Node, count: int) -> Figures:
    """Both times count from the request to close. The close ends with the host's process."""

    def spawn(number: int) -> aspen.DaemonHandle:
        return node.daemons.spawn("counter", f"drain-{number}", snapshot=EVENT, timeout=WAIT)

    def answering_hosts() -> set[int]:
        return set(pool.map(lambda daemon: int.from_bytes(daemon.call(EVENT, timeout=WAIT)), daemons))

    with host(version=1) as first, ThreadPoolExecutor(32) as pool:
        daemons = list(pool.map(spawn, range(count)))
        assert answering_hosts() == {first.pid}
        with host(version=1) as second:
            began = time.perf_counter()
            first.communicate(timeout=WAIT)
            closed = time.perf_counter()
            assert (first.returncode, answering_hosts()) == (0, {second.pid})
            answered = time.perf_counter()
    return {"drain_daemons": count, "drain_close_s": closed - began, "drain_answer_s": answered - began}


def usage(pid: int) -> tuple[int, float]:
    """Anonymous memory in bytes, and CPU time in seconds."""
    kib = Path(f"/proc/{pid}/status").read_text().split("RssAnon:")[1].split()[0]
    fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
    return int(kib) << 10, (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def idle(node: aspen.Node, count: int) -> Figures:
    def start(number: int) -> None:
        node.daemons.spawn("counter", f"idle-{number}", timeout=WAIT).call(EVENT, timeout=WAIT)

    seconds = count / 1000
    with host() as process, ThreadPoolExecutor(32) as pool:
        empty, _ = usage(process.pid)
        list(pool.map(start, range(count)))
        time.sleep(seconds / 5)
        _, before = usage(process.pid)
        time.sleep(seconds)
        full, after = usage(process.pid)
    return {"daemons": count, "bytes_each": (full - empty) / count, "cpu_percent": 100 * (after - before) / seconds}


def main(part: str, size: str = "") -> None:
    with aspen.connect() as node:
        if part == "host":
            if int(size):
                node.daemons.register("counter", Counter, version=int(size))
            else:  # also with an earlier release's package
                node.daemons.register("counter", Counter)
            node.daemons.register("publisher", Publisher)
            print(flush=True)
            sys.stdin.read()
        elif part in ("calls", "durable", "versioned"):
            print(json.dumps(calls(node, part, float(size))))
        elif part == "outputs":
            with host():
                print(json.dumps(asyncio.run(outputs(float(size)))))
        else:
            print(json.dumps({"pause": pause, "drain": drain, "idle": idle}[part](node, int(size))))


if __name__ == "__main__":
    main(*sys.argv[1:])
