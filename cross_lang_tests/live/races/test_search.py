"""Run by ../test_races.py, with the installed package."""

import asyncio
import logging
import re
import sys
import threading
import time
from collections.abc import Awaitable, Callable
from functools import partial

import aspen
import bugs
import orders
import pytest
from aspen import aio
from aspen.simulation import Simulation, SimulationFailed, run

MODULE_LOCK = threading.Lock()


def failure_of(test: Callable[[Simulation], Awaitable[None]], seeds: str) -> str:
    with pytest.raises(SimulationFailed) as failure:
        run(test, seeds=seeds, members=1, command="{seeds}")
    return str(failure.value)


async def increment(node: aio.Node) -> None:
    await node.kv.put("n", str(bugs.number(await node.kv.get("n")) + 1))


@pytest.mark.aspen(seeds="exhaustive", members=1)
async def test_a_lock_protects_in_every_order(simulation: Simulation) -> None:
    async def locked() -> None:
        async with client.lock("n"):
            await increment(client)

    client = await simulation.connect()
    await asyncio.gather(locked(), locked())
    assert bugs.number(await client.kv.get("n")) == 2


def test_a_failing_order_replays() -> None:
    async def test(simulation: Simulation) -> None:
        async def later() -> None:
            for _ in range(2):
                await client.kv.get("other")
            await increment(client)

        client = await simulation.connect()
        await asyncio.gather(increment(client), later())
        assert bugs.number(await client.kv.get("n")) == 2, "lost"

    report = failure_of(test, "exhaustive")
    (seeds,) = re.findall(r"replay: (order:\d.*)", report)
    steps = [re.findall(r"  test: .*", one) for one in (report, failure_of(test, seeds))]
    assert steps[0] == steps[1] and steps[0][-3:-1] == ['  test: write "n"'] * 2


@pytest.mark.parametrize("seeds", ["exhaustive", "1..10"])
def test_promised_orders_are_kept(seeds: str) -> None:
    async def test(simulation: Simulation) -> None:
        queue = (await simulation.connect()).queue("q")
        ids = await asyncio.gather(*(queue.put(text) for text in "abcd"))
        assert ids == sorted(ids)

    run(test, seeds=seeds, members=1)


def test_the_summary_names_what_was_left_out() -> None:
    async def test(simulation: Simulation) -> None:
        client = await simulation.connect()
        with simulation.faults("all"):
            await asyncio.gather(increment(client), increment(client))

    assert re.match("2 distinct .* NOT finish: .* limit .* no random faults", run(test, seeds="exhaustive:2"))
    for seeds in ("exhaustive:0", "exhaustive:100001", "exhaustively", "order:", "order:1", "order:1.1,"):
        with pytest.raises(aspen.InvalidArgument, match="the seeds are"):
            run(test, seeds=seeds)


def search(program: Callable[[Simulation], Awaitable[object]], seeds: str = "exhaustive") -> tuple[set[object], str]:
    """The program's results, and the summary."""
    results = set()

    async def test(simulation: Simulation) -> None:
        results.add(await program(simulation))

    return results, run(test, seeds=seeds, members=1)


async def receive(node: aio.Node, kind: str, got: list[object]) -> None:
    async def handle(news: object) -> None:
        got.append(news)

    match kind:
        case "call":
            await node.serve("k", {"handle": handle})
        case "job":
            await node.jobs.worker("k", handle)
        case "item":
            got.append(item := await node.queue("k").take())
            await item.ack()
        case "event":
            got.append(await (await node.kv.watch("k")).next())
        case _:
            async for message in await node.subscribe("k", group="g" if kind == "group" else None):
                await handle(message)
    await asyncio.Event().wait()


def send(node: aio.Node, kind: str) -> Awaitable[object]:
    match kind:
        case "call":
            return node.call("k.handle", 1)
        case "job":
            return node.jobs.submit("k", 1)
        case "item":
            return node.queue("k").put("v")
        case "event":
            return node.kv.put("k", "v")
    return node.publish("k", "v")


@pytest.mark.parametrize("kind", ["job", "item", "event", "message"])
def test_a_call_can_overtake_a_delivery(kind: str) -> None:
    async def program(simulation: Simulation) -> object:
        async def count(_: object) -> int:
            return len(got)

        async def main(node: aio.Node) -> None:
            await node.serve("s", {"count": count})
            await receive(node, kind, got)

        got: list[object] = []
        await simulation.start(main)
        client = await simulation.connect()
        await send(client, kind)
        return await client.call("s.count", 1)

    for seeds in ("exhaustive", "unreduced"):
        results, summary = search(program, seeds)
        assert results == {0, 1} and summary.endswith("the search finished")


@pytest.mark.parametrize("verbs", ["watch put put", "await enqueue get", "hold hold"])
def test_the_reduction_keeps_the_outcomes_of_deliveries(verbs: str) -> None:
    scripts = [[(verb, f"a{host}")] for host, verb in enumerate(verbs.split())]
    assert orders.search(scripts, "exhaustive")[0] == orders.search(scripts, "unreduced")[0]


@pytest.mark.parametrize("kind", ["call", "job", "item", "group", "message"])
def test_the_summary_names_a_choice_of_receivers(kind: str) -> None:
    async def program(simulation: Simulation) -> None:
        for _ in range(2):
            await simulation.start(partial(receive, kind=kind, got=[]))
        await send(await simulation.connect(), kind)
        await asyncio.sleep(1)

    expected = "the search finished" if kind == "message" else "NOT finish: aspen chose one of several receivers"
    assert expected in search(program)[1]


@pytest.mark.parametrize(("seconds", "count", "end"), [(0.01, 2, "finished"), (0.03, 1, "NOT finish: a sleep")])
def test_a_sleep_races_or_is_named(seconds: float, count: int, end: str) -> None:
    async def program(simulation: Simulation) -> int:
        async def late() -> None:
            await asyncio.sleep(seconds)
            await client.kv.put("n", "2")

        client = await simulation.connect()
        await asyncio.gather(client.kv.put("n", "1"), late())
        return bugs.number(await client.kv.get("n"))

    results, summary = search(program)
    assert len(results) == count and end in summary


@pytest.mark.aspen(seeds="exhaustive:2", members=1)
async def test_steps_leave_time_for_timeouts(simulation: Simulation) -> None:
    client = await simulation.connect()
    for _ in range(50):
        await increment(client)
    await asyncio.gather(*(client.kv.get(f"k{index}") for index in range(450)))
    assert simulation.now < 0.2


def test_threads_switch_under_another_tracer() -> None:
    async def test(simulation: Simulation) -> None:
        assert await bugs.lost_update(simulation, False)

    threading.settrace(lambda *_: None)
    try:
        assert "a thread " in failure_of(test, "1..50")
    finally:
        threading.settrace(sys.gettrace())


@pytest.mark.aspen(members=1)
async def test_a_switch_leaves_no_shared_lock_taken(simulation: Simulation) -> None:
    class Shown:
        def __str__(self) -> str:  # runs under the lock of pytest's handler
            return "shown"

    def work() -> None:
        while True:
            with MODULE_LOCK:
                ticks.append(None)
            logging.warning("%s", Shown())
            time.sleep(0.01)

    def main(node: aspen.Node) -> None:
        for _ in range(2):
            threading.Thread(target=work).start()
        for _ in range(10):
            node.kv.put("k", "v")

    ticks: list[None] = []
    with simulation.faults("crash"):
        host = await simulation.start(main)
    simulation.crash(host, None)
    count = len(ticks)
    await asyncio.sleep(0.1)
    assert len(ticks) == count and not MODULE_LOCK.locked()
