"""Runs the generated actor classes, and workflows that it composes of traits. Each case prints one line of JSON."""

import asyncio
import inspect
import json
import logging
import random
import sys
import threading
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from typing import Any

import aspen

WAIT_SECONDS = 60
NUMBERS = (1, 2, 3)

visits: Counter[tuple[str, str]] = Counter()


def visit(flow: Any, place: str) -> int:
    """How often this run has come here, in all its replays."""
    visits[flow.id, place] += 1
    return visits[flow.id, place]


def slowly(number: int) -> int:
    time.sleep(0.02 * number)
    return number


def step_values(flow: Any) -> object:
    values = (1, 2), datetime(2030, 1, 1, tzinfo=UTC), None, b"raw", 2**70
    return [repr(flow.step("value", lambda one: one, value)) for value in values]


def unordered_loop(flow: Any) -> object:
    first = visit(flow, "loop") % 3
    return sum(flow.step(f"loop-{n}", int, n) for n in NUMBERS[first:] + NUMBERS[:first])


def bad_signal(flow: Any) -> object:
    try:
        return flow.wait("number", returns=int)
    except aspen.DecodeError:
        return "refused"


def parallel_steps(flow: Any) -> object:
    return flow.parallel({f"parallel-{n}": partial(slowly, n) for n in NUMBERS})


def thread_pool(flow: Any) -> object:
    with ThreadPoolExecutor(3) as threads:
        return list(threads.map(lambda n: flow.step(f"pool-{n}", slowly, n), NUMBERS))


def thread_local(flow: Any) -> object:
    own = threading.local()

    def pay(number: int) -> object:
        own.number = number
        return flow.step(f"local-{number}", lambda: slowly(own.number))

    with ThreadPoolExecutor(3) as threads:
        return list(threads.map(pay, NUMBERS))


def child(flow: Any) -> object:
    return flow.child("length", "tea")


def changing_payload(flow: Any) -> object:
    return flow.child("length", [visit(flow, "payload")])


async def gathered(flow: Any) -> object:
    return await asyncio.gather(*(flow.step(f"gather-{n}", asyncio.sleep, 0.01, n) for n in NUMBERS))


async def tasks(flow: Any) -> object:
    started = [asyncio.create_task(flow.step(f"task-{n}", int, n)) for n in NUMBERS]
    return [await task for task in started]


async def branches_await_threads(flow: Any) -> object:
    async def pay(number: int) -> object:
        await asyncio.to_thread(slowly, (number + visit(flow, f"branch-{number}")) % 3)
        return await asyncio.create_task(flow.step(f"branch-{number}", asyncio.sleep, 0.05, number))

    return await asyncio.gather(*map(pay, NUMBERS))


async def introspection(flow: Any) -> object:
    call = flow.step("inspected", int)
    return [inspect.iscoroutinefunction(flow.step), inspect.iscoroutine(call), await call]


async def long_sleep(flow: Any) -> object:
    await asyncio.sleep(1)
    return await flow.step("slept", int)


async def polling(flow: Any) -> object:
    while visit(flow, "poll") < 2:
        await asyncio.sleep(1)
    return await flow.step("polled", int)


async def retry_loop(flow: Any) -> object:
    while True:
        try:
            return await flow.step("flaky", lambda: 1 // (visit(flow, "flaky") > 1))
        except ZeroDivisionError:
            await asyncio.sleep(1)


async def heartbeat(flow: Any) -> object:
    async def beat() -> None:
        while True:
            await asyncio.sleep(0.02)
            flow.progress(50)

    beating = asyncio.create_task(beat())
    try:
        return await flow.step("long", asyncio.sleep, 0.1, 1)
    finally:
        beating.cancel()


Traits = list[Callable[[Any], Any]]
BLOCKING: Traits = [step_values, unordered_loop, parallel_steps, thread_pool, thread_local, child, changing_payload]
BLOCKING += [bad_signal]
ASYNC: Traits = [gathered, tasks, branches_await_threads, introspection, long_sleep, polling, retry_loop, heartbeat]


def run_workflow(kind: str, traits: Traits, strict: bool, node: aspen.Node) -> object:
    def blocking(_: object, flow: Any) -> object:
        values = [trait(flow) for trait in traits]
        flow.sleep(0.3)  # so that it is replayed
        return values

    async def awaiting(_: object, flow: Any) -> object:
        values = [await trait(flow) for trait in traits]
        await flow.sleep(0.3)
        return values

    with node.jobs.workflow(kind, awaiting if traits[0] in ASYNC else blocking, strict=strict):
        job = node.jobs.submit(kind, attempts_max=1)
        for value in ("one", 2) if bad_signal in traits else ():
            with suppress(aspen.InvalidArgument):  # the run may have ended
                job.signal("number", value)
        end = time.monotonic() + WAIT_SECONDS
        while (info := job.info()).state != "succeeded":
            if info.error or time.monotonic() > end:
                raise RuntimeError(info.error or info.state)
            time.sleep(0.1)
        return job.result()


def run_actor(cls: type, node: aspen.Node) -> object:
    with node.actors.register(aspen.actor(cls.__name__)(cls)):
        ada, bob = (node.actors.get(cls.__name__, name, timeout=WAIT_SECONDS) for name in ("ada", "bob"))
        for number in NUMBERS:
            ada.add(number)
        bob.add(4)
        return [ada.read(), ada.read(), bob.read()]


def main(actors: dict[type, list[str]], seed: int, workflow_count: int) -> None:
    logging.getLogger("aspen").disabled = True
    chance = random.Random(seed)
    workflows = [([trait], strict) for trait in ASYNC + BLOCKING for strict in (False, True)]
    for traits in chance.choices([BLOCKING, ASYNC], k=workflow_count):
        workflows.append((chance.sample(traits, 2), chance.random() < 0.7))
    with aspen.open(sys.argv[1]) as node, node.jobs.worker("length", len, 8), ThreadPoolExecutor(48) as threads:
        cases = {}
        for number, (traits, strict) in enumerate(workflows):
            kind = f"{'strict' if strict else 'lenient'}{number}"
            names = [trait.__name__.replace("_", " ") for trait in traits]
            cases[kind] = names, threads.submit(run_workflow, kind, traits, strict, node)
        for cls, names in actors.items():
            cases[cls.__name__] = names, threads.submit(run_actor, cls, node)
        for case, (names, running) in cases.items():
            outcome = {"error": str(error)} if (error := running.exception()) else {"result": running.result()}
            print(json.dumps({"case": case, "traits": names, **outcome}))
