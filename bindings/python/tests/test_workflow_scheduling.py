"""asyncio's means take the same iterations of the loop in every Python, so that a run can move between versions."""

import asyncio
import sys
from asyncio import gather, wait_for
from contextlib import suppress
from typing import Any

import pytest
from flow_support import run


async def brief() -> None:
    await asyncio.sleep(0)


async def fail() -> None:
    raise KeyError


def ended(error: Exception | None = None) -> asyncio.Future[int]:
    future = asyncio.get_running_loop().create_future()
    future.set_exception(error) if error else future.set_result(1)
    return future


async def group(*coroutines: Any) -> None:
    async with asyncio.TaskGroup() as tasks:
        for coroutine in coroutines:
            tasks.create_task(coroutine)


async def completed(*awaitables: Any) -> None:
    for one in asyncio.as_completed(list(map(asyncio.ensure_future, awaitables))):
        await one


async def contend(gate: Any) -> None:
    async def hold() -> None:
        async with gate:
            await brief()

    await gather(*(hold() for _ in range(5)))


async def cancel(awaitable: Any) -> None:
    task = asyncio.ensure_future(awaitable)
    await brief()
    task.cancel()
    await task


async def limited(seconds: float) -> None:
    async with asyncio.timeout(seconds):
        await brief()


async def hand_over() -> None:
    queue: asyncio.Queue[int] = asyncio.Queue(1)
    await gather(queue.get(), queue.put(1), queue.put(2), queue.get())


MEANS = {
    "wait_for": (lambda: wait_for(brief(), 60), 1),
    "wait_for a task": (lambda: wait_for(asyncio.create_task(brief()), 60), 3),
    "wait_for what is done": (lambda: wait_for(ended(), 60), 0),
    "wait_for no time": (lambda: wait_for(brief(), 0), 3),
    "wait_for cancelled": (lambda: cancel(wait_for(asyncio.Event().wait(), 60)), 3),
    "timeout": (lambda: limited(60), 1),
    "timeout of no time": (lambda: limited(0), 1),
    "gather": (lambda: gather(brief(), ended()), 4),
    "gather what is done": (lambda: gather(ended(), ended(KeyError()), return_exceptions=True), 0),
    "gather what has failed": (lambda: gather(brief(), ended(KeyError())), 0),
    "gather cancelled": (lambda: cancel(gather(asyncio.Event().wait())), 4),
    "wait": (lambda: asyncio.wait([asyncio.create_task(brief())]), 4),
    "wait for what is done": (lambda: asyncio.wait([ended()]), 2),
    "as_completed": (lambda: completed(brief(), ended(), brief()), 4),
    "shield": (lambda: asyncio.shield(brief()), 4),
    "TaskGroup": (lambda: group(brief(), brief()), 4),
    "TaskGroup that fails": (lambda: group(asyncio.Event().wait(), fail()), 5),
    "Lock": (lambda: contend(asyncio.Lock()), 12),
    "Semaphore": (lambda: contend(asyncio.Semaphore(2)), 8),
    "Queue": (hand_over, 5),
}


async def iterations(means: Any) -> int:
    async def use() -> None:
        with suppress(KeyError, TimeoutError, ExceptionGroup, asyncio.CancelledError):
            await means()

    task, count = asyncio.create_task(use()), -1
    while not task.done():
        await brief()
        count += 1
    return count


def test_iterations_are_those_of_recorded_runs(embedded):
    async def measure(_, flow):
        assert await gather(ended(), ended()) == [1, 1]
        return {name: await iterations(means) for name, (means, _) in MEANS.items()}

    assert run(embedded, measure) == {name: count for name, (_, count) in MEANS.items()}


def test_a_step_keeps_the_behaviour_of_its_python(embedded):
    async def own_task():
        return asyncio.current_task()

    async def starts_a_task():
        return await wait_for(own_task(), 60) is not asyncio.current_task()

    async def order(_, flow):
        return await flow.step("look", starts_a_task)

    assert run(embedded, order) == (sys.version_info < (3, 12))


if sys.version_info >= (3, 14):

    @pytest.mark.parametrize("eager", [(True, True), (True, False), (False, True)])
    def test_eager_tasks_keep_their_values(host, eager):
        async def branch(flow, number):
            return [await flow.step("s", asyncio.sleep, 0.01 / number, number) for _ in range(2)]

        async def order(_, flow):
            tasks = [asyncio.create_task(branch(flow, n), eager_start=how) for n, how in enumerate(eager, 1)]
            return [await branch(flow, 3), *await gather(*tasks)]

        assert run(host, order) == [[3, 3], [1, 1], [2, 2]]
