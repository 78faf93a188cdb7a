"""Run by ../test_simulation.py, with the installed package."""

import asyncio
import dataclasses
import datetime
import os
import random
import socket
import threading
import time
import uuid
from time import monotonic

import aspen
import pytest
from aspen.simulation import SimulationFailed, run

pytestmark = pytest.mark.aspen(seeds="1:none")
DAY = 86_400


@aspen.actor("tally")
@dataclasses.dataclass
class Tally:
    total: int = 0

    async def add(self, count: int) -> int:
        await asyncio.sleep(random.random() / 100)
        self.total += count
        return self.total

    def remind(self) -> None:
        aspen.current_actor().set_timer("ring", DAY, [])

    def ring(self) -> None:
        aspen.current_actor().publish("rings", "")


app = aspen.App()
app.actor(Tally)


@app.method("words.count")
def count(text: str) -> int:
    time.sleep(0.01)
    with app.node.lock("words") as held:
        app.node.kv.put(f"texts/{uuid.uuid4()}", text, fence=held)
    return len(text.split())


@app.workflow("trip")
def trip(city, flow):
    booked = flow.parallel({"flight": lambda: app.node.kv.put("flight", city), "hotel": lambda: time.sleep(0.1)})
    flow.sleep(0.2)
    return sorted(booked)


@app.consumer("mail")
async def mail(item):
    await app.aio.publish("sent", item.data)


async def mixed(simulation):
    for _ in range(2):
        await simulation.start(app)
    client = await simulation.connect()
    job = await client.jobs.submit("trip", "Rome", attempts_max=100)
    with simulation.faults("all"):
        for number in range(3):
            tally = client.actors.get(Tally, "t")
            calls = client.call("words.count", "a b"), tally.add(1), client.queue("mail").put("x")
            results = await asyncio.gather(*calls, return_exceptions=True)
            simulation.note((number, [type(result).__name__ for result in results], datetime.datetime.now()))
    assert await job.result() == ["flight", "hotel"]
    return simulation.trace


def test_a_seed_gives_one_trace():
    traces = {}

    async def test(simulation):
        traces.setdefault(simulation.seed, set()).add(await mixed(simulation))

    run(test, seeds=os.environ.get("SEEDS", "1..2"))
    assert all(len(seen) == 1 for seen in traces.values()) and len(set.union(*traces.values())) == len(traces)
    print("traces", sorted(set.union(*traces.values())))


@pytest.mark.aspen(seeds="1:none", defaults="0.2")
async def test_its_nodes_get_the_defaults_of_the_simulation(simulation):
    async def count(_, flow):
        try:
            return await flow.wait("number", returns=int)
        except aspen.DecodeError:
            return "raised"

    client = await simulation.connect()
    async with await client.jobs.workflow("count", count):
        job = await client.jobs.submit("count")
        await job.signal("number", "one")
        assert await job.result(timeout=60) == "raised"


async def test_an_apps_daemon_survives_a_crash(simulation):
    tapes = aspen.App()

    @tapes.daemon("tape", version=1)
    class Tape(aspen.Daemon):
        text = b""

        async def process(self, event):
            self.text += event.data
            return self.text

        def snapshot(self):
            return self.text

        def restore(self, state):
            self.text = state

    host = await simulation.start(tapes)
    client = await simulation.connect()
    tape = await client.daemons.spawn("tape", "t", wait=True)
    await tape.call("a")
    simulation.crash(host)
    assert await tape.call("b", timeout=60) == b"ab"


async def test_a_workflow_sleeps_for_30_days(simulation):
    async def month(_, flow):
        await flow.sleep(30 * DAY)
        return time.time()

    async def main(node):
        await node.jobs.workflow("month", month)

    await simulation.start(main)
    client = await simulation.connect()
    began = time.time(), monotonic(), datetime.datetime.now(datetime.UTC)
    job = await client.jobs.submit("month", None)
    with pytest.raises(aspen.DeadlineExceeded):
        await job.result(timeout=DAY)
    assert DAY <= monotonic() - began[1] < DAY + 2
    assert 30 * DAY <= await job.result() - began[0] < 30 * DAY + 2
    assert (datetime.datetime.now(datetime.UTC) - began[2]).days == 30


async def test_the_cluster_s_time_follows_a_short_skip_at_once(simulation):
    client = await simulation.connect()
    for _ in range(3):
        await asyncio.sleep(25)
        job = await client.jobs.submit("unserved", None)
        assert (await job.info()).submitted.timestamp() == pytest.approx(time.time(), abs=0.2)


async def test_skipped_time_keeps_locks_expires_leases_and_fires_timers(simulation):
    await simulation.start(app)
    client = await simulation.connect()
    await client.kv.put("brief", "", ttl=100)
    async with client.lock("kept") as held, client.subscribe("rings") as rings:
        await client.actors.get(Tally, "t").remind()
        await asyncio.sleep(200)
        assert await client.kv.get("brief") is None
        await rings.next()
        assert DAY <= simulation.now < DAY + 5
        await client.kv.put("fenced", "", fence=held)


async def test_a_crash_runs_no_more_code_and_a_pause_holds_it(simulation):
    seen = []

    async def main(node):
        try:
            while True:
                seen.append("tick")
                await asyncio.sleep(1)
        finally:
            seen.append("finally")

    host = await simulation.start(main)
    simulation.pause(host, 10)
    await asyncio.sleep(9)
    assert seen == ["tick"]
    await asyncio.sleep(1.5)
    simulation.crash(host, None)
    await asyncio.sleep(10)
    assert seen == ["tick"] * 2
    simulation.restart(host)
    await asyncio.sleep(0.5)
    assert seen == ["tick"] * 3 and host.starts == 2


async def test_a_blocking_program_with_threads(simulation):
    def main(node):
        node.actors.register(Tally)
        thread = threading.Timer(5, node.kv.put, ("late", "yes"))
        thread.start()
        thread.join()
        node.serve("echo", {"it": lambda text: text})

    await simulation.start(main)
    client = await simulation.connect()
    assert await client.actors.get(Tally, "t").add(2) == 2
    assert await client.kv.get("late") is None
    await asyncio.to_thread(time.sleep, 6)
    assert await client.call("echo.it", "hi") == "hi"


async def test_partitions_full_disks_and_named_stores(simulation):
    client = await simulation.connect()
    await client.kv.put("large", bytes(1 << 20))
    simulation.partition(client, simulation.members)
    with pytest.raises(aspen.AspenError):
        await client.kv.put("k", "v", timeout=2)
    simulation.heal()
    await client.kv.put("k", "v", timeout=30)
    for member in simulation.members:
        simulation.fill_disk(member)
    with pytest.raises(aspen.AspenError, match="full"):
        await client.kv.put("k", "w")
    for member in simulation.members:
        simulation.free_disk(member)
    await asyncio.sleep(5)
    await client.create_store("orders")
    orders = client.store("orders")
    await orders.queue("q").put("later", delay=DAY)
    await (await orders.queue("q").take()).ack()
    assert DAY <= simulation.now < DAY + 60


@pytest.mark.aspen(seeds="1")
async def test_a_ticket_expires_in_skipped_time(simulation):
    admin = await simulation.connect()
    client = await simulation.connect(await admin.ticket(allow=["kv-write"], valid=DAY))
    await client.kv.put("k", "v")
    await asyncio.sleep(2 * DAY)
    with pytest.raises(aspen.GrantExpired):
        await client.kv.put("k", "w")


async def test_a_bus_stays_in_the_simulation(simulation, tmp_path):
    async def main(node):
        bus = await node.bus("b", url="log://", nonce_file=str(tmp_path / "nonce"))
        await bus.emit({}, sequence=1)
        await bus.flush()
        await asyncio.Event().wait()

    hosts = [await simulation.start(main), await simulation.start(main)]
    simulation.crash(hosts[0])
    await asyncio.sleep(5)
    client = await simulation.connect()
    async with await client.bus("b", url="log://") as bus:
        assert len((await bus.poll()).events) == 2 and not any(tmp_path.iterdir())
    for scheme in ("redis", "nats"):
        with pytest.raises(aspen.Unsupported, match="simulation"):
            await client.bus("b", url=f"{scheme}://127.0.0.1:1")


kept = []


async def leak_lock(simulation, client):
    await client.lock("forgotten")


async def leak_task(simulation, client):
    kept.append(asyncio.create_task(asyncio.sleep(1000)))


async def leak_item(simulation, client):
    await client.queue("q").put("x")
    await client.queue("q").take()


async def leak_job(simulation, client):
    async def main(node):
        await node.jobs.worker("hang", lambda _: threading.Event().wait())

    await simulation.start(main)
    await client.jobs.submit("hang", None)


async def leak_actor_call(simulation, client):
    @aspen.actor("hang")
    class Hang:
        async def wait(self):
            await asyncio.Event().wait()

    async def main(node):
        await node.actors.register(Hang)

    await simulation.start(main)
    with pytest.raises(aspen.AspenError):
        await client.actors.get(Hang, "a").wait()


async def use_socket(simulation, client):
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))


async def use_state(simulation, client):
    kept.append(None)
    simulation.note(len(kept))


async def raise_in_main(simulation, client):
    await simulation.start(lambda node: 1 / 0)


async def exit_in_main(simulation, client):
    async def main(node):
        raise SystemExit(3)

    await simulation.start(main)


async def keep_failed_task(simulation, client):
    async def main(node):
        task = asyncio.ensure_future(node.kv.put("", None))
        await asyncio.Event().wait()
        await task

    await simulation.start(main)


async def lose_exception(simulation, client):
    asyncio.ensure_future(client.kv.put("", None))  # noqa: RUF006


@dataclasses.dataclass
class Stamped:
    seconds: float = dataclasses.field(default_factory=time.time)
    moment: datetime.datetime = dataclasses.field(default_factory=datetime.datetime.now)


@pytest.mark.aspen(seeds="1")
async def test_captured_clocks_and_new_generators_follow_the_seed(simulation, clock=time.time):
    assert Stamped() == Stamped(time.time(), datetime.datetime.now()) and clock() == time.time()
    assert time.strftime("%Y") == str(time.gmtime().tm_year) == "2023"
    simulation.note(random.Random().random())


@pytest.mark.aspen(seeds="1")
async def test_dates_and_all_uuids_follow_the_seed(simulation, today=datetime.date.today):
    assert today() == datetime.date.today() == datetime.datetime.today().date() == datetime.datetime.now().date()
    assert time.clock_gettime(time.CLOCK_REALTIME) == time.time()
    assert time.clock_gettime(time.CLOCK_MONOTONIC) == monotonic()
    for name in ("uuid1", "uuid4", "uuid6", "uuid7", "uuid8"):
        simulation.note(getattr(uuid, name, uuid.uuid4)())


@pytest.mark.parametrize(
    ("body", "text"),
    [
        (leak_lock, r"leaked handles: lock or permit \(1\)"),
        (leak_task, "leaked tasks: sleep"),
        (leak_item, 'unanswered items of the queue "q": 1'),
        (leak_job, "unanswered jobs on main-1"),
        (leak_actor_call, "unanswered calls of actors on main-1"),
        (use_socket, "uses a real socket"),
        (use_state, "does not replay"),
        (raise_in_main, "ZeroDivisionError"),
        (exit_in_main, "SystemExit: 3"),
        (keep_failed_task, "TypeError"),
        (lose_exception, "TypeError"),
        (lambda *_: asyncio.Event().wait(), "stuck"),
    ],
)
def test_failures(body, text):
    async def test(simulation):
        await body(simulation, await simulation.connect())

    with pytest.raises(SimulationFailed, match=text):
        run(test, seeds=1)


def test_real_nodes_work_outside_a_simulation(tmp_path):
    with aspen.open(tmp_path / "data") as node:
        node.kv.put("k", "v")
        with pytest.raises(SimulationFailed, match="1 real nodes are open"):
            run(mixed)
    assert any((tmp_path / "data").iterdir()) and threading.active_count() < 3
