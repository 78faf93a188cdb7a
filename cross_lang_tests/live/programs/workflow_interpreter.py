"""Runs the programs of random_workflows.py and random_failures.py as workflows. Arguments: TICKET KIND [asyncio]."""

import asyncio
import os
import sys
import time
from contextlib import suppress
from typing import Any

import aspen
from aspen import aio

TWICE = aspen.StepPolicy(attempts_max=2, backoff=0.001)


def effect(label: str, failures: int = 0) -> str:
    step = aspen.current_step()
    os.write(1, f"effect {aspen.current_job().id} {label} {step.key} {step.attempt}\n".encode())
    if step.attempt <= failures:
        raise ConnectionError(label)
    return label


def work(label: str, ms: int) -> str:
    effect(label)
    time.sleep(ms / 1000)
    return label


async def work_async(label: str, ms: int) -> str:
    effect(label)
    await asyncio.sleep(ms / 1000)
    return label


def undo(label: str) -> None:
    effect(f"undo-{label}")


def bug() -> None:
    if os.environ.get("RELEASE") == "broken":
        raise KeyError("region")


def run_failing(flow: aspen.Workflow, node: list[Any]) -> Any:
    match node:
        case ["fails" | "bare" as kind, label, failures]:
            return flow.step("s", effect, label, failures, policy=TWICE if kind == "fails" else None)
        case ["undo", label]:
            return flow.step("s", effect, label, compensate=undo)
        case ["try", body, handler, raises, cleanup]:
            try:
                return run(flow, body)
            except (aspen.StepError, aspen.RemoteError):
                value = run(flow, handler)
                if raises:
                    raise
                return ["caught", value]
            finally:
                run(flow, cleanup)
        case ["drain", closes]:
            if closes:
                flow.close_signals()
            late = []
            with suppress(aspen.DeadlineExceeded):
                while True:
                    late.append(flow.wait("late", 0))
            return late
    return bug()


async def run_failing_async(flow: aio.Workflow, node: list[Any]) -> Any:
    match node:
        case ["fails" | "bare" as kind, label, failures]:
            return await flow.step("s", effect, label, failures, policy=TWICE if kind == "fails" else None)
        case ["undo", label]:
            return await flow.step("s", effect, label, compensate=undo)
        case ["try", body, handler, raises, cleanup]:
            try:
                return await run_async(flow, body)
            except (aspen.StepError, aspen.RemoteError):
                value = await run_async(flow, handler)
                if raises:
                    raise
                return ["caught", value]
            finally:
                await run_async(flow, cleanup)
        case ["drain", closes]:
            if closes:
                await flow.close_signals()
            late = []
            with suppress(aspen.DeadlineExceeded):
                while True:
                    late.append(await flow.wait("late", 0))
            return late
    return bug()


def run_explicit(flow: aspen.Workflow, node: list[Any]) -> Any:
    match node:
        case ["handler", label, count]:
            items: list[int] = []

            def handle(item: int) -> int:
                flow.step("s", work, f"{label}#{item}", 1)
                items.append(item)
                return len(items)

            flow.on(label, handle)
            flow.condition(lambda: len(items) >= count)
            return items
        case ["remind", label, ms]:
            slow = flow.step_of("s", work, label, ms)
            first = flow.select(step=slow, timer=flow.timer(0.001))
            flow.step("s", work, f"{label}={first.name}", 0)
            return slow.result()
        case ["until", ms]:
            return flow.condition(lambda: False, ms / 1000)
        case ["faulty", label, is_awaited]:
            branch = flow.spawn(lambda _: {}[label])
            flow.step("s", work, label, 0)
            with suppress(KeyError):
                if is_awaited:
                    branch.result()
            return label
    return run_failing(flow, node)


async def run_explicit_async(flow: aio.Workflow, node: list[Any]) -> Any:
    match node:
        case ["handler", label, count]:
            items: list[int] = []

            async def handle(item: int) -> int:
                await flow.step("s", work_async, f"{label}#{item}", 1)
                items.append(item)
                return len(items)

            flow.on(label, handle)
            await flow.condition(lambda: len(items) >= count)
            return items
        case ["remind", label, ms]:
            slow = flow.step_of("s", work_async, label, ms)
            first = await flow.select(step=slow, timer=flow.timer(0.001))
            await flow.step("s", work_async, f"{label}={first.name}", 0)
            return await slow
        case ["until", ms]:
            return await flow.condition(lambda: False, ms / 1000)
        case ["faulty", label, is_awaited]:

            async def fail() -> None:
                raise KeyError(label)

            branch = asyncio.create_task(fail())
            await flow.step("s", work_async, label, 0)
            with suppress(KeyError):
                if is_awaited:
                    await branch
            return label
    return await run_failing_async(flow, node)


def run(flow: aspen.Workflow, node: list[Any]) -> Any:
    match node:
        case ["step", label, ms]:
            return flow.step("s", work, label, ms)
        case ["flaky", label, failures]:
            try:
                return flow.step("s", effect, label, failures, policy=TWICE)
            except aspen.StepError:
                return "failed"
        case ["sleep", ms]:
            flow.sleep(ms / 1000)
            return "slept"
        case ["child", label]:
            return flow.child("echo", label)
        case ["signal", label]:
            return flow.wait(label)
        case ["call", label]:
            return flow.actor("ledger", flow.id).add(label)
        case ["seq", *parts]:
            return [run(flow, part) for part in parts]
        case ["all", *parts]:
            return [branch.result() for branch in [flow.spawn(run, part) for part in parts]]
        case ["race", label, *parts]:
            first = flow.select(**{str(index): flow.spawn(run, part) for index, part in enumerate(parts)})
            flow.step("s", work, f"{label}={first.name}", 0)
            return [int(first.name), first.value]
        case ["select", label, ms]:
            first = flow.select(signal=flow.signal_of(label), timer=flow.timer(ms / 1000))
            flow.step("s", work, f"{label}={first.name}", 0)
            return first.name
    return run_explicit(flow, node)


async def run_async(flow: aio.Workflow, node: list[Any]) -> Any:
    """Equal nodes use different means of asyncio, by their size."""
    match node:
        case ["step", label, ms] if ms % 2:
            return await asyncio.wait_for(flow.step("s", work_async, label, ms), 3600)
        case ["step", label, ms]:
            return await flow.step("s", work_async, label, ms)
        case ["flaky", label, failures]:
            try:
                return await flow.step("s", effect, label, failures, policy=TWICE)
            except aspen.StepError:
                return "failed"
        case ["sleep", ms]:
            await (asyncio.sleep if ms % 2 else flow.sleep)(ms / 1000)
            return "slept"
        case ["child", label]:
            return await flow.child("echo", label)
        case ["signal", label]:
            return await flow.wait(label)
        case ["call", label]:
            return await flow.actor("ledger", flow.id).add(label)
        case ["seq", *parts]:
            return [await run_async(flow, part) for part in parts]
        case ["all", *parts] if len(parts) % 2:
            async with asyncio.TaskGroup() as group:
                tasks = [group.create_task(run_async(flow, part)) for part in parts]
            return [task.result() for task in tasks]
        case ["all", *parts]:
            return await asyncio.gather(*(run_async(flow, part) for part in parts))
        case ["race", label, *parts]:
            tasks = [asyncio.create_task(run_async(flow, part)) for part in parts]
            done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
            index = tasks.index(done.pop())
            await flow.step("s", work_async, f"{label}={index}", 0)
            return [index, tasks[index].result()]
        case ["select", label, ms] if ms % 2:
            try:
                async with asyncio.timeout(ms / 1000):
                    await flow.wait(label)
                name = "signal"
            except TimeoutError:
                name = "timer"
            await flow.step("s", work_async, f"{label}={name}", 0)
            return name
        case ["select", label, ms]:
            first = await flow.select(signal=flow.signal_of(label), timer=flow.timer(ms / 1000))
            await flow.step("s", work_async, f"{label}={first.name}", 0)
            return first.name
    return await run_explicit_async(flow, node)


async def serve_async(ticket: str, kind: str) -> None:
    async def program(node: list[Any], flow: aio.Workflow) -> Any:
        return await run_async(flow, node)

    async with await aio.connect(ticket) as node, node.jobs.workflow(kind, program, 32, lease=2, strict=True):
        print("ready", flush=True)
        await asyncio.to_thread(sys.stdin.read)


def serve(ticket: str, kind: str) -> None:
    with aspen.connect(ticket) as node:
        with node.jobs.workflow(kind, lambda program, flow: run(flow, program), 32, lease=2, strict=True):
            print("ready", flush=True)
            sys.stdin.read()


if sys.argv[3:]:
    asyncio.run(serve_async(*sys.argv[1:3]))
else:
    serve(*sys.argv[1:3])
