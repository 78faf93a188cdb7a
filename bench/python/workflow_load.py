"""The worker and the client of bench/workflows, for aspen, Temporal and Restate."""

import argparse
import asyncio
import importlib
import sys
import time
import uuid
from collections import Counter
from collections.abc import Awaitable, Callable
from datetime import timedelta
from typing import Any

from job_load import report

Execute = Callable[[int], Awaitable[int]]  # starts a workflow, and waits for its result

STEPS = 3
SLOTS = 128
WARM_UP_SECONDS = 1
CONNECT_SECONDS = 60


async def increment(number: int) -> int:
    return number + 1


async def with_aspen(target: str, works: bool, children: bool) -> Execute:
    jobs = (await importlib.import_module("aspen.aio").connect(target)).jobs

    async def count(number: int, flow: Any) -> int:
        for _ in range(STEPS):
            number = await (flow.child("increment", number) if children else flow.step("increment", increment, number))
        return number

    async def execute(number: int) -> Any:
        return await (await jobs.submit("count", number)).result()

    if works:
        async with jobs.worker("increment", increment, SLOTS), jobs.workflow("count", count, SLOTS, strict=True):
            report(ready=True)
            await asyncio.Future()
    return execute


async def with_fan_out(target: str, works: bool, children: int) -> Execute:
    jobs = (await importlib.import_module("aspen.aio").connect(target)).jobs

    async def spread(number: int, flow: Any) -> int:
        results = await asyncio.gather(*(flow.child("increment", part) for part in range(children)))
        return number + STEPS * (results == [part + 1 for part in range(children)])

    async def execute(number: int) -> Any:
        return await (await jobs.submit("spread", number)).result()

    if works:
        async with jobs.worker("increment", increment, SLOTS), jobs.workflow("spread", spread, SLOTS, strict=True):
            report(ready=True)
            await asyncio.Future()
    return execute


def counting(add: Callable[[str], Awaitable[int]]) -> Execute:
    """Gives each caller an actor of its own, and checks the total that `add` returns."""
    totals: Counter[int] = Counter()

    async def execute(number: int) -> int:
        totals[number] += 1
        return number + STEPS * (await add(str(number)) == totals[number])

    return execute


async def with_actors(target: str, works: bool) -> Execute:
    actors = (await importlib.import_module("aspen.aio").connect(target)).actors
    tally = importlib.import_module("actor_load").Tally
    if works:
        await actors.register(tally)
        report(ready=True)
        await asyncio.Future()
    return counting(lambda key: actors.call(tally, key, "add", [1]))


async def with_restate(target: str, works: bool, actors: bool) -> Execute:
    import restate_load

    ingress, admin = map(restate_load.client, target.split(","))
    if works:
        await restate_load.serve(restate_load.application(increment, STEPS), ingress, admin)
    if actors:
        return counting(lambda key: ingress(f"/tally/{key}/add", 1))
    return lambda number: ingress(f"/count/{uuid.uuid4()}/run", number)


async def connect_to_temporal(target: str) -> Any:
    end = time.monotonic() + CONNECT_SECONDS
    while True:
        try:
            client = await importlib.import_module("temporalio.client").Client.connect(target)
            await client.count_workflows()  # fails until the namespace exists
            return client
        except Exception:
            if time.monotonic() > end:
                raise
            await asyncio.sleep(0.2)


class Count:
    async def run(self, number: int, local: bool) -> int:
        workflow = sys.modules["temporalio.workflow"]
        execute = workflow.execute_local_activity if local else workflow.execute_activity
        for _ in range(STEPS):
            number = await execute("increment", number, start_to_close_timeout=timedelta(minutes=1))
        return number


async def with_temporal(target: str, works: bool, local: bool) -> Execute:
    client = await connect_to_temporal(target)

    async def execute(number: int) -> Any:
        return await client.execute_workflow("Count", args=[number, local], id=str(uuid.uuid4()), task_queue="count")

    if works:
        activity, worker, workflow = (
            importlib.import_module(f"temporalio.{name}") for name in ("activity", "worker", "workflow")
        )
        workflow.run(Count.run)
        async with worker.Worker(
            client,
            task_queue="count",
            workflows=[workflow.defn(Count, sandboxed=False)],
            activities=[activity.defn(increment)],
        ):
            report(ready=True)
            await asyncio.Future()
    return execute


async def run_for(seconds: float, execute: Execute, window: int) -> list[float]:
    """Returns the latency of each workflow, once all have finished."""
    latencies: list[float] = []
    end = time.monotonic() + seconds

    async def repeat(number: int) -> None:
        while (start := time.monotonic()) < end:
            if await execute(number) != number + STEPS:
                raise SystemExit(f"workflow {number} has a wrong result")
            latencies.append(time.monotonic() - start)

    await asyncio.gather(*map(repeat, range(window)))
    return sorted(latencies)


async def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    ours = ["steps", "children", "fan-out-100", "fan-out-1000", "actors"]
    parser.add_argument("system", choices=[*ours, "activities", "local", "restate-steps", "restate-actors"])
    parser.add_argument("role", choices=["work", "start"])
    parser.add_argument("--target", required=True)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--window", type=int, default=1)
    arguments = parser.parse_args()
    system, works = arguments.system, arguments.role == "work"
    if system.startswith("fan-out-"):
        execute = await with_fan_out(arguments.target, works, int(system.removeprefix("fan-out-")))
    elif system.startswith("restate-"):
        execute = await with_restate(arguments.target, works, system == "restate-actors")
    elif system == "actors":
        execute = await with_actors(arguments.target, works)
    else:
        connect = with_aspen if system in ("steps", "children") else with_temporal
        execute = await connect(arguments.target, works, system in ("children", "local"))
    await run_for(WARM_UP_SECONDS, execute, arguments.window)
    report(measuring=True)
    start = time.monotonic()
    latencies = await run_for(arguments.seconds, execute, arguments.window)
    p50, p99 = (latencies[len(latencies) * percent // 100] * 1e6 for percent in (50, 99))
    report(operations=len(latencies), seconds=time.monotonic() - start, p50_us=p50, p99_us=p99)
    await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    asyncio.run(main())
