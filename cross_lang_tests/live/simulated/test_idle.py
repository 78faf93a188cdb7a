"""Each duration that a program can ask for lasts as long when time is skipped, within the default busy hour."""

import asyncio
import itertools
import time

import aspen
import pytest

HOUR = 3600
DAY = 24 * HOUR


async def test_a_days_ttl(simulation):
    client = await simulation.connect()
    await client.kv.put("session", "", ttl=DAY)
    await asyncio.sleep(DAY - 1)
    assert await client.kv.get("session")
    await asyncio.sleep(2)
    assert await client.kv.get("session") is None


async def test_a_ttl_in_a_named_store_wakes_its_watch(simulation):
    client = await simulation.connect()
    await client.create_store("sessions")
    kv = client.store("sessions").kv
    await kv.put("session", "", ttl=DAY)
    began = simulation.now
    async with await kv.watch("session") as watch:
        await anext(watch)
    assert simulation.now - began == pytest.approx(DAY, abs=1)


async def test_a_ttl_keeps_its_age_under_a_new_leader(simulation):
    client = await simulation.connect()
    await client.kv.put("session", "", ttl=DAY)
    await asyncio.sleep(DAY - HOUR)
    simulation.crash(simulation.leader)
    await asyncio.sleep(HOUR - 1)
    assert await client.kv.get("session")
    await asyncio.sleep(60)
    assert await client.kv.get("session") is None


async def test_a_lease_lasts_while_the_program_renews_it(simulation):
    client = await simulation.connect()
    lease = await client.kv.grant(DAY)
    await client.kv.put("session", "", lease=lease)
    for _ in range(10):
        await asyncio.sleep(DAY - 10)
        await lease.keep_alive()
    await asyncio.sleep(DAY + 1)
    assert await client.kv.get("session") is None


@pytest.mark.parametrize("fault", ["crash", "pause", "isolate"])
@pytest.mark.parametrize("ttl", [10, DAY])
async def test_what_a_node_keeps_outlasts_it_by_the_ttl(simulation, fault, ttl):
    lost = []

    async def main(node):
        lease = await node.kv.grant(ttl)
        lease.keep()
        await node.kv.put("alive", "", lease=lease)
        lost.append(await (await node.lock("kept", ttl=ttl)).wait_lost())

    host = await simulation.start(main)
    client = await simulation.connect()
    await asyncio.sleep(30 * DAY)
    getattr(simulation, fault)(host, None)
    await asyncio.sleep(ttl * 0.6)
    assert await client.kv.get("alive") and not await client.try_lock("kept") and not lost
    await asyncio.sleep(ttl * 0.4 + 1)
    async with await client.try_lock("kept"):
        assert not await client.kv.get("alive") and bool(lost) == (fault == "isolate")


async def by_sleep(node, ring):
    while True:
        await asyncio.sleep(DAY)
        async with node.lock("report"):
            await node.kv.put("report", "")
        ring()


async def by_schedule(node, ring):
    async def work(_):
        ring()

    await node.jobs.worker("daily", work)
    await node.jobs.schedule("daily", cron="0 3 * * *")


async def by_workflow(node, ring):
    async def work():
        ring()

    async def daily(_, flow):
        await flow.sleep(DAY)
        await flow.step("ring", work)
        await flow.step("again", again)

    async def again():
        await node.jobs.submit("daily", None)

    await node.jobs.workflow("daily", daily)
    await again()


async def by_actor(node, ring):
    @aspen.actor("daily")
    class Daily:
        async def begin(self):
            aspen.current_actor().set_timer("ring", DAY, every=DAY)

        async def ring(self):
            ring()

    await node.actors.register(Daily)
    await node.actors.get(Daily, "a").begin()


class Stateless(aspen.Daemon):
    def snapshot(self):
        return b""

    def restore(self, state):
        pass


async def by_daemon(node, ring):
    class Daily(Stateless):
        def process(self, event):
            if event.data:
                event.set_timer("ring", DAY, every=DAY)
            else:
                ring()

    await node.daemons.register("daily", Daily)
    await (await node.daemons.spawn("daily", "a")).call("begin")


async def by_rate_limiter(node, ring):
    limiter = node.rate_limiter("daily", 1 / DAY, burst=1)
    await limiter.acquire()
    while True:
        await limiter.acquire(timeout=2 * DAY)
        ring()


@pytest.mark.parametrize("timer", [by_sleep, by_schedule, by_workflow, by_actor, by_daemon, by_rate_limiter])
async def test_a_daily_timer_over_a_year(simulation, timer):
    times = []

    async def main(node):
        await timer(node, lambda: times.append(time.time()))

    await simulation.start(main)
    await asyncio.sleep(365 * DAY + HOUR)
    assert len(times) == 365
    assert max(abs(later - earlier - DAY) for earlier, later in itertools.pairwise(times)) < 1


async def test_a_daily_timer_keeps_its_time_among_faults(simulation):
    times = []

    async def main(node):
        await by_schedule(node, lambda: times.append(time.time()))

    await simulation.start(main)
    with simulation.faults("all"):
        await asyncio.sleep(30 * DAY)
    assert len({one // DAY for one in times}) == 30 and max(one % DAY for one in times) < 3 * HOUR + 120


async def test_a_supervisor_counts_skipped_time(simulation):
    class Failing(Stateless):
        def process(self, event):
            if event.data:
                event.exit("it fails")

    async def main(node):
        await node.daemons.register("failing", Failing)

    await simulation.start(main)
    client = await simulation.connect()
    children = [aspen.Child("failing", "a")]
    await client.daemons.supervise("tree", children, restarts_max=1, period=HOUR, backoff=600, backoff_max=600)
    for _ in range(6):
        await (await client.daemons.get("tree/a")).send("fail")
        await asyncio.sleep(DAY)
    await (await client.daemons.get("tree/a")).call("")


async def test_a_methods_timeout_and_a_timer_without_a_host(simulation):
    @aspen.actor("slow", method_timeout=2 * HOUR)
    class Slow:
        async def wait(self):
            await asyncio.sleep(DAY)

        async def later(self):
            aspen.current_actor().set_timer("wait", HOUR)

    async def main(node):
        await node.actors.register(Slow)

    host = await simulation.start(main)
    slow = (await simulation.connect()).actors.get(Slow, "a", timeout=2 * DAY)
    with pytest.raises(aspen.DeadlineExceeded):
        await slow.wait()
    assert simulation.now == pytest.approx(2 * HOUR, abs=5)
    await slow.later()
    simulation.crash(host, None)
    await asyncio.sleep(30 * DAY)
