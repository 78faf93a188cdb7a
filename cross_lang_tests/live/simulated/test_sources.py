"""Every clock and random source follows the seed or is reported, and modules' locks and pools work."""

import asyncio
import concurrent.futures
import functools
import importlib
import logging
import os
import queue
import random
import secrets
import select
import selectors
import signal
import ssl
import sys
import tempfile
import threading
import time
import uuid
from datetime import UTC, date, datetime

import aspen
import pydantic
import pytest
from aspen.simulation import SimulationFailed, run

pytestmark = pytest.mark.aspen(seeds="1")


class Stamped(pydantic.BaseModel):
    moment: datetime = pydantic.Field(default_factory=datetime.now)
    day: date = pydantic.Field(default_factory=date.today)
    seconds: float = pydantic.Field(default_factory=time.time)
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)


class Cache:
    clock = time.monotonic


generator = random.Random()
aware_now = functools.partial(datetime.now, UTC)

# In seconds. Each has captured its function before the simulation.
CLOCKS = {
    "time": time.time,
    "perf_counter": time.perf_counter,
    "clock_gettime": functools.partial(time.clock_gettime, time.CLOCK_BOOTTIME),
    "os.times": lambda: os.times().elapsed,
    "an attribute": lambda: Cache().clock(),
    "a partial": lambda: aware_now().timestamp(),
    "pydantic's now": lambda: Stamped().moment.timestamp(),
    "pydantic's today": lambda: Stamped().day.toordinal() * 86_400,
    "pydantic's time": lambda: Stamped().seconds,
    "logging": lambda: logging.makeLogRecord({}).created,
}
RANDOM = {
    "random": random.random,
    "random.seed": lambda: random.seed() or random.random(),
    "a module's generator": lambda: generator.randrange(2**64),
    "SystemRandom": random.SystemRandom().random,
    "secrets": secrets.token_hex,
    "urandom": functools.partial(os.urandom, 8),
    "getrandom": functools.partial(getattr(os, "getrandom", os.urandom), 8),
    "ssl": functools.partial(ssl.RAND_bytes, 8),
    "pydantic": lambda: Stamped().id,
}


def wait_in_selector(seconds):
    with selectors.DefaultSelector() as selector:
        selector.select(seconds)


async def test_clocks(simulation):
    for sleep in (time.sleep, functools.partial(select.select, [], [], []), wait_in_selector):
        before = {name: read() for name, read in CLOCKS.items()}
        sleep(86_400)
        assert [name for name, read in CLOCKS.items() if round(read() - before[name]) != 86_400] == []
        simulation.note((before, time.process_time(), time.thread_time_ns()))


def test_random_sources():
    runs = []

    async def draw(simulation):
        runs.append({name: read() for name, read in RANDOM.items()})

    run(draw, seeds="1..2")
    assert [name for name in RANDOM if not runs[0][name] == runs[1][name] != runs[2][name]] == []
    assert abs(Stamped().moment.timestamp() - os.stat("/proc/self").st_mtime) < 86_400, "the clock is real again"


async def test_a_first_use_draws_nothing_from_the_run(simulation, tmp_path, monkeypatch):
    (tmp_path / "drawing.py").write_text("import os, random\nos.urandom(9), random.random()")
    monkeypatch.setattr(sys, "path", [*sys.path, str(tmp_path)])
    importlib.import_module("drawing")
    tempfile.mkdtemp(dir=tmp_path)
    simulation.note((random.random(), uuid.uuid4()))


LOCKS = (threading.Lock(), threading.RLock(), threading.Condition(), threading.BoundedSemaphore())
ASYNC_LOCKS = asyncio.Lock(), asyncio.Semaphore(), asyncio.Condition()
QUEUES = queue.Queue(), queue.SimpleQueue()
async_queue = asyncio.Queue()
pool = concurrent.futures.ThreadPoolExecutor(8)


@pytest.mark.parametrize("lock", LOCKS + ASYNC_LOCKS, ids=lambda lock: type(lock).__name__)
async def test_a_modules_lock_excludes_and_a_crash_frees_it(simulation, lock):
    def block(seconds):
        with lock:
            time.sleep(seconds)

    async def hold(seconds):
        if lock in LOCKS:
            return await asyncio.get_running_loop().run_in_executor(pool, block, seconds)
        async with lock:
            await asyncio.sleep(seconds)

    async def main(node):
        await hold(1000)

    simulation.crash(await simulation.start(main), None)
    began = simulation.now
    await asyncio.gather(hold(1), hold(1), hold(1))
    assert round(simulation.now - began) == 3


async def test_a_modules_queues_and_pool(simulation):
    for one in QUEUES:
        taken = pool.submit(one.get)
        await asyncio.sleep(1)
        one.put("item")
        assert taken.result() == "item"
    asyncio.get_running_loop().call_later(1, async_queue.put_nowait, "item")
    assert await async_queue.get() == "item"
    done, _ = concurrent.futures.wait([pool.submit(int, number) for number in range(20)])
    simulation.note([future.result() for future in done])


async def set_alarm(client):
    signal.alarm(1000)


@pytest.mark.parametrize(
    ("body", "text"),
    [
        (set_alarm, "sets a real timer"),
        (lambda client: client.subscribe("dropped"), r"leaked handles: subscription \(1\)"),
        (lambda client: client.kv.watch("dropped"), r"leaked handles: watch \(1\)"),
        (lambda client: aspen.aio.connect(), r"leaked handles: node \(1\)"),
    ],
)
def test_reported(body, text):
    async def test(simulation):
        await body(await simulation.connect())

    with pytest.raises(SimulationFailed, match=text):
        run(test, seeds="1:none")


@pytest.mark.parametrize("code", [None, "2+1"])
async def test_a_backup_is_verified_and_restored(simulation, tmp_path, code):
    client = await simulation.connect()
    await client.kv.put("k", "v")
    await client.backup(tmp_path / "backup", code=code)
    assert (await aspen.aio.verify(tmp_path / "backup")).ok
    async with await aspen.aio.open(tmp_path / "data", restore_from=tmp_path / "backup") as restored:
        assert (await restored.kv.get("k")).value == b"v"
    with pytest.raises(aspen.NotFound, match="no backup"):
        await aspen.aio.open(tmp_path / "other", restore_from=tmp_path / "missing")
    assert not any(tmp_path.iterdir())
