"""Workflows for scripts/upgrade_test, which runs this with the packages of two releases.

usage: upgraded_workflows.py work TICKET           until SIGTERM
       upgraded_workflows.py submit TICKET         starts runs, and waits until most of them wait for their signal
       upgraded_workflows.py finish TICKET KIND... signals those runs, and checks their results and effects
"""

import asyncio
import signal
import sys
import time
from functools import partial
from typing import Any

import aspen
from aspen import aio

WAIT = 120
IS_NEW = hasattr(aspen, "StepPolicy")
ENDINGS = "succeeds", "fails", "is cancelled", "continues"

role, ticket, *kinds = sys.argv[1:]
node = aspen.connect(ticket)


def effect(name: str) -> str:
    node.counter(f"{aspen.current_job().id}:{name}").add(1, timeout=WAIT)
    return name


def order(ending: str, flow: aspen.Workflow) -> object:
    if ending == "continues":
        flow.sleep(0.01)
        flow.continue_as_new("succeeds")
    flow.step("reserve", effect, "reserve", compensate=lambda name: effect(f"undo-{name}"))
    booked = flow.parallel({name: partial(effect, name) for name in ("flight", "hotel")})
    child = flow.start("price", 7)
    flow.sleep(0.01)
    go = flow.wait("go", timeout=86400)
    if ending == "fails":
        raise aspen.PermanentError("no")
    return [*booked.values(), flow.join(child), go, flow.step("pay", effect, "pay")]


async def trip(_: str, flow: aio.Workflow) -> object:
    async def book(name: str) -> object:
        return await flow.step(name, asyncio.to_thread, effect, name)

    booked = await asyncio.gather(book("flight"), book("hotel"))
    await asyncio.sleep(0.001)
    return [*booked, await flow.child("price", 7), await flow.wait("go"), await book("pay")]


def grown(_: str, flow: aspen.Workflow) -> object:
    """The new release's code goes on with what older runs cannot store."""
    booked = [flow.step(name, effect, name) for name in ("flight", "hotel")]
    values = [*booked, flow.child("price", 7), flow.wait("go")]
    if IS_NEW:
        flow.select(never=flow.signal_of("never"), soon=flow.timer(0.01))
        values.append(flow.step("pay", effect, "pay", policy=aspen.StepPolicy()))
    return values


def modern(ending: str, flow: aspen.Workflow) -> object:
    """It waits for the cluster's upgrade."""
    flow.set("status", "begun")
    return grown(ending, flow)


def work() -> None:
    stopping = []
    signal.signal(signal.SIGTERM, lambda *_: stopping.append(True))
    functions: dict[str, Any] = {"order": order, "trip": trip, "grown": grown} | ({"modern": modern} if IS_NEW else {})
    workers = [node.jobs.workflow(kind, function, 2, strict=True) for kind, function in functions.items()]
    workers.append(node.jobs.worker("price", lambda price: price))
    print("{}", flush=True)
    while not stopping:
        time.sleep(0.05)
    for worker in workers:
        worker.drain(WAIT)


def submit() -> None:
    submitted = [("order", ending) for ending in ENDINGS * 2] + [("trip", ""), ("grown", "")] * 2
    jobs = [node.jobs.submit(kind, ending, attempts_max=20, backoff=0.05, timeout=WAIT) for kind, ending in submitted]
    node.jobs.submit("modern", "", timeout=WAIT)
    deadline = time.monotonic() + WAIT
    for job in jobs:
        while not any(event[2:4] == ("wait", "go") for event in job.history(timeout=WAIT)):
            assert time.monotonic() < deadline, job.info()
            time.sleep(0.02)


def finish() -> None:
    runs = [node.jobs.get(info.id) for kind in kinds for info in node.jobs.list(kind) if not info.finished]
    endings = {job.id: job.info().payload for job in runs}
    for job in runs:
        job.cancel() if endings[job.id] == "is cancelled" else job.signal("go", "gone")
    for job in runs:
        succeeds = endings[job.id] not in ("fails", "is cancelled")
        try:
            assert job.result(WAIT) == ["flight", "hotel", 7, "gone", "pay"], job.history()
        except (aspen.RemoteError, aspen.Cancelled):
            assert not succeeds, job.info()
        counts = [node.counter(f"{job.id}:{name}").get() for name in ("flight", "hotel", "pay", "undo-reserve")]
        assert counts == [1, 1, succeeds, not succeeds], (job.id, counts)
    print(len(runs))


with node:
    {"work": work, "submit": submit, "finish": finish}[role]()
