"""asyncio's own means inside a workflow, and what other tasks of its event loop see."""

import asyncio
import contextvars
import inspect
import time

import aspen
import pytest
from aspen import aio
from flow_support import events, run, wait_parked, wait_paused
from support import WAIT, wait_until


async def after(seconds, value, calls=None):
    if calls is not None:
        calls.append(value)
    await asyncio.sleep(seconds)
    if isinstance(value, Exception):
        raise value
    return value


def test_semaphores_queues_and_sets_of_tasks_replay_alike(host):
    seen = set()

    async def order(_, flow):
        gate, queue = asyncio.Semaphore(2), asyncio.Queue()

        async def fetch(number):
            async with gate:
                assert await flow.step("fetch", after, (5 - number) / 200, number) == number
                queue.put_nowait(number)
            return number

        done, _ = await asyncio.wait([asyncio.create_task(fetch(number)) for number in range(6)])
        calls = [flow.step("fetch", after, 0, number) for number in range(6)]
        completed = [await one for one in asyncio.as_completed(calls)]
        seen.add((*(task.result() for task in done), *(queue.get_nowait() for _ in range(6)), *completed))
        await flow.sleep(0.001)
        return sorted(completed)

    assert run(host, order) == list(range(6))
    assert len(seen) == 1


def test_timeouts_are_durable_and_a_strict_sleep_frees_the_worker(host):
    async def approve(_, flow):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(flow.wait("approval"), 0.01)
        async with asyncio.timeout(3600):
            approval = await flow.wait("approval")
        flow.set("approval", approval)
        await asyncio.sleep(3600)

    with host.jobs.workflow("approve", approve, strict=True):
        job = host.jobs.submit("approve", attempts_max=1)
        wait_until(lambda: len(events(job, "wait")) == 2)
        job.signal("approval", "yes")
        wait_parked(job, ("sleep", ""))
    assert job.get("approval") == "yes"


def test_a_failure_in_a_task_group_lets_a_running_step_finish_once(host):
    calls, failures = [], [ConnectionError()]

    async def order(_, flow):
        async with asyncio.TaskGroup() as group:
            group.create_task(flow.step("charge", after, 0.1, "charge", calls))
            group.create_task(flow.step("pack", lambda: after(0, failures.pop() if failures else 0)))

    run(host, order, attempts_max=2)
    assert (calls, failures) == (["charge"], [])


def test_a_step_that_succeeds_in_a_replay_leaves_other_branches_their_keys(host):
    failures, paid = [ConnectionError()], []

    async def payroll(_, flow):
        async def pay(person, look_up):
            await flow.step(person, look_up)
            return await flow.step("pay", after, 0, person, paid)

        results = await asyncio.gather(
            pay("ada", lambda: after(0, failures.pop() if failures else 0)),
            pay("bob", lambda: after(0.05, 0)),
            return_exceptions=True,
        )
        if isinstance(results[0], Exception):
            raise results[0]
        return results

    assert run(host, payroll, attempts_max=2) == ["ada", "bob"]
    assert sorted(paid) == ["ada", "bob"]


def test_a_timeout_around_a_hanging_step_stops_it_and_starts_again_in_the_next_attempt(embedded):
    calls = []

    async def ask(_, flow):
        return await asyncio.wait_for(flow.step("ask", lambda: after(0 if calls else 3600, "answer", calls)), 0.5)

    assert run(embedded, ask, attempts_max=2) == "answer"
    assert len(calls) == 2


def test_sequential_code_may_await_other_things(host):
    ends = []

    async def order(_, flow):
        values = []
        try:
            for number in range(3):
                await asyncio.wait_for(asyncio.to_thread(time.sleep, 0.001), WAIT)
                values += await asyncio.gather(*(flow.step("s", after, 0, n) for n in (number, -number)))
                await asyncio.sleep(0.001)
                await flow.sleep(0.001)
        except Exception as error:
            ends.append(error)
        return values

    assert run(host, order) == [0, 0, 1, -1, 2, -2]
    assert not ends


def line_of(function, text):
    lines, first = inspect.getsourcelines(function)
    return f"{__file__}:{first + next(number for number, line in enumerate(lines) if text in line)}"


def test_branches_that_await_a_thread_pause_the_run_and_stay_paused(embedded):
    paid = []

    async def payroll(_, flow):
        async def pay(person):
            await asyncio.to_thread(time.sleep, 0.01 if (person == "ada") == (flow.attempt == 1) else 0.1)
            await flow.step("pay", after, 0.5, person, paid)

        await asyncio.gather(pay("ada"), pay("bob"))

    with embedded.jobs.workflow("payroll", payroll, strict=True):
        job = embedded.jobs.submit("payroll")
        assert line_of(payroll, '"pay", after') in wait_paused(job)
        job.retry()
        assert "not the flow's" in wait_paused(job)
    assert paid == ["ada"]


def test_a_branch_that_is_left_behind_in_a_foreign_wait_is_named(embedded):
    async def approve(_, flow):
        async def remind():
            await asyncio.to_thread(time.sleep, 1)

        await asyncio.gather(flow.wait("approval"), remind())

    with embedded.jobs.workflow("approve", approve, strict=True):
        assert line_of(approve, "to_thread") in wait_paused(embedded.jobs.submit("approve"))


def test_as_completed_of_coroutines_with_one_name_is_refused(embedded):
    async def payroll(_, flow):
        async def pay(person):
            return await flow.child("pay", person)

        return [await one for one in asyncio.as_completed([pay("ada"), pay("bob")])]

    with embedded.jobs.workflow("payroll", payroll, strict=True):
        assert "as_completed starts in no fixed order" in wait_paused(embedded.jobs.submit("payroll"))
    assert not list(embedded.jobs.list("pay"))


async def completed(awaitables):
    return [await one for one in asyncio.as_completed(awaitables)]


async def in_a_group(coroutines):
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(one) for one in coroutines]
    return [task.result() for task in tasks]


async def in_a_set(coroutines):
    done, _ = await asyncio.wait({asyncio.create_task(one) for one in coroutines})
    return [task.result() for task in done]


async def one_by_one(coroutines):
    tasks = []
    for one in coroutines:
        tasks.append(asyncio.create_task(one))
        await asyncio.sleep(0)
    return await completed(tasks)


async def nested(call):
    return (await completed([call]))[0]


# `ask` returns the flow's own call, and `bare` a coroutine of the program.
STARTS = {
    "coroutines": (True, lambda ask, bare: completed([bare(1), bare(2)])),
    "a coroutine beside a call": (True, lambda ask, bare: completed([ask(1), bare(2)])),
    "calls inside coroutines": (True, lambda ask, bare: completed([nested(ask(1)), nested(ask(2))])),
    "calls": (False, lambda ask, bare: completed([ask(1), ask(2)])),
    "tasks": (False, lambda ask, bare: completed([asyncio.create_task(bare(n)) for n in (1, 2)])),
    "running tasks": (False, lambda ask, bare: one_by_one([bare(1), bare(2)])),
    "gather": (False, lambda ask, bare: asyncio.gather(bare(1), bare(2))),
    "TaskGroup": (False, lambda ask, bare: in_a_group([bare(1), bare(2)])),
    "a set of tasks": (False, lambda ask, bare: in_a_set([bare(1), bare(2)])),
}


@pytest.mark.parametrize("start", STARTS)
def test_steps_with_one_name_pause_only_if_they_start_in_no_fixed_order(tmp_path, start):
    is_refused, run = STARTS[start]

    async def survey(_, flow):
        def ask(number):
            return flow.step("ask", lambda: number)

        async def bare(number):
            return await ask(number)

        return sorted(await run(ask, bare))

    with aspen.open(tmp_path, defaults="0.5") as node, node.jobs.workflow("survey", survey):
        job = node.jobs.submit("survey")
        if is_refused:
            assert "as_completed starts in no fixed order" in wait_paused(job)
        else:
            assert job.result(WAIT) == [1, 2]


def test_other_tasks_see_an_ordinary_loop_and_no_task_is_left(tmp_path):
    async def main():
        loop, inside, leave = (asyncio.get_running_loop(), asyncio.Event(), asyncio.Event())
        before = dict(vars(loop)).keys()

        async def hold():
            inside.set()
            await leave.wait()

        async def order(_, flow):
            await asyncio.gather(flow.step("hold", hold), flow.wait("never"), asyncio.Event().wait())

        async with await aio.open(tmp_path) as host, host.jobs.workflow("order", order, strict=True):
            job, tasks = await host.jobs.submit("order"), asyncio.all_tasks()
            await inside.wait()
            timer, task, start = (loop.call_later(9, int), asyncio.create_task(asyncio.sleep(0.01)), loop.time())
            await task
            assert (type(timer), type(task), loop.time() > start) == (asyncio.TimerHandle, asyncio.Task, True)
            leave.set()
            async with asyncio.timeout(WAIT):
                while (await job.info()).state != "delayed" or not asyncio.all_tasks() <= tasks:
                    await asyncio.sleep(0.01)
            assert vars(loop).keys() == before

    asyncio.run(main())


def test_a_step_that_exits_does_not_end_the_process(embedded):
    def leave():
        raise SystemExit(3)

    async def order(_, flow):
        await asyncio.gather(flow.step("exit", leave), flow.sleep(0.001))

    with pytest.raises(aspen.RemoteError, match="SystemExit"):
        run(embedded, order)


def test_the_cancelled_loser_of_a_race_is_stopped_in_the_end(embedded):
    async def pick_first(_, flow):
        tasks = [asyncio.create_task(flow.step("ask", after, seconds, seconds)) for seconds in (3600, 0.01)]
        done, pending = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
        pending.pop().cancel()
        return done.pop().result()

    assert run(embedded, pick_first) == 0.01


def test_a_new_run_needs_no_await(host):
    async def count(number, flow):
        if number == 2:
            return "done"
        await flow.step("count", int)
        if number:
            await flow.continue_as_new(2)
        flow.continue_as_new(1)

    assert run(host, count, 0) == "done"


def test_a_call_without_a_host_gives_way_to_a_timeout_and_to_compensation(host):
    undone = []

    async def order(_, flow):
        await flow.step("reserve", int, compensate=undone.append)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(flow.actor("unhosted", "a").add(1), 0.05)
        await flow.actor("unhosted", "b").add(1)

    with host.jobs.workflow("order", order, strict=True):
        job = host.jobs.submit("order")
        wait_until(lambda: [wait.name[:10] for wait in job.waits()] == ["unhosted/b"])
        job.cancel()
        with pytest.raises(aspen.Cancelled, match="was cancelled$"):
            job.result(WAIT)
    assert undone == [0]
    assert ["has no effect" in text for _, text in events(job, "error")] == [True, True]


def test_a_replay_lets_other_callbacks_run(host):
    async def count(_, flow):
        ran = []
        asyncio.get_running_loop().call_soon(ran.append, True, context=contextvars.Context())
        for number in range(3):
            await flow.step("count", int, number)
        assert ran
        await flow.sleep(0.05)

    run(host, count)


def test_a_pending_cancellation_is_raised_in_the_function_and_not_in_its_step(host):
    async def quit_early(_, flow):
        function, callers = asyncio.current_task(), []
        function.cancel()
        with pytest.raises(asyncio.CancelledError):
            await flow.step("work", lambda: callers.append(asyncio.current_task()))
        assert function not in callers

    run(host, quit_early)
