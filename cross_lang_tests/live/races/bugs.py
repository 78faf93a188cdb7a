"""Small programs with a bug each, and their corrections. Each returns whether its run was right.

usage: bugs.py count|find buggy|fixed SEEDS [NAME...]; `count` prints the seeds that went wrong, and `find` fails.
"""

import asyncio
import json
import sys
import threading
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import aspen
from aspen import aio
from aspen.simulation import Simulation, run

Program = Callable[[Simulation, bool], Awaitable[bool]]
PROGRAMS: dict[str, Program] = {}


def program(function: Program) -> Program:
    return PROGRAMS.setdefault(function.__name__, function)


def number(entry: aspen.Entry | None) -> int:
    return int(entry.value) if entry else 0


async def run_job(simulation: Simulation, app: aspen.App, kind: str) -> None:
    await simulation.start(app)
    client = await simulation.connect()
    job = await client.jobs.submit(kind, "order-1", attempts_max=100)
    with simulation.faults("all"):
        await job.result()


@program
async def lost_update(simulation: Simulation, fixed: bool) -> bool:
    lock, total = threading.Lock(), 0

    def add() -> None:
        nonlocal total
        with lock:
            seen = total
        with lock:
            total = (total if fixed else seen) + 1

    threads = [threading.Thread(target=add) for _ in range(3)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return total == 3


@program
async def lock_order(simulation: Simulation, fixed: bool) -> bool:
    locks = {"a": threading.Lock(), "b": threading.Lock()}

    def transfer(*accounts: str) -> bool:
        first, second = sorted(accounts) if fixed else accounts
        with locks[first]:
            if taken := locks[second].acquire(timeout=2):
                locks[second].release()
        return taken

    return all(await asyncio.gather(asyncio.to_thread(transfer, "a", "b"), asyncio.to_thread(transfer, "b", "a")))


@program
async def seat_sold_twice(simulation: Simulation, fixed: bool) -> bool:
    app, owners = aspen.App(), dict[str, str]()

    @app.method("seats.book")
    def book(customer: str) -> bool:
        if fixed:
            return owners.setdefault("1A", customer) == customer
        if "1A" in owners:
            return False
        owners["1A"] = customer
        return True

    await simulation.start(app)
    clients = {name: await simulation.connect() for name in ("ann", "bob")}
    return sum(await asyncio.gather(*(client.call("seats.book", name) for name, client in clients.items()))) == 1


@program
async def stale_cache(simulation: Simulation, fixed: bool) -> bool:
    client, cache = await simulation.connect(), dict[str, int]()

    async def read() -> None:
        price = number(await client.kv.get("price"))
        cache["price"] = cache.get("price", price) if fixed else price

    async def write() -> None:
        await client.kv.put("price", "2")
        cache["price"] = 2

    await client.kv.put("price", "1")
    await asyncio.gather(read(), write())
    return cache["price"] == 2


@program
async def double_charge(simulation: Simulation, fixed: bool) -> bool:
    app, charges = aspen.App(), list[str]()

    @app.job("pay")
    async def pay(order: str) -> None:
        if await app.aio_store.kv.get(f"paid/{order}") is None:
            if not (fixed and order in charges):  # the gateway knows idempotency keys
                charges.append(order)
            await app.aio_store.kv.put(f"paid/{order}", "yes")

    await run_job(simulation, app, "pay")
    return len(charges) == 1


@program
async def lost_email(simulation: Simulation, fixed: bool) -> bool:
    app, sent = aspen.App(), set[str]()

    @app.job("mail")
    async def mail(order: str) -> None:
        if await app.aio_store.kv.get(f"mailed/{order}") is None:
            if fixed:
                sent.add(order)
            await app.aio_store.kv.put(f"mailed/{order}", "yes")
            sent.add(order)

    await run_job(simulation, app, "mail")
    return bool(sent)


@program
async def step_without_key(simulation: Simulation, fixed: bool) -> bool:
    app, parcels = aspen.App(), set[object]()

    async def nothing() -> None:
        pass

    async def ship() -> None:
        parcels.add(aspen.current_step().key if fixed else len(parcels))

    @app.workflow("order")
    async def order(_: str, flow: Any) -> None:
        await flow.step("reserve", nothing)
        await flow.step("pack", nothing)
        await flow.step("ship", ship)

    await run_job(simulation, app, "order")
    return len(parcels) == 1


@program
async def write_without_fence(simulation: Simulation, fixed: bool) -> bool:
    async def main(node: aio.Node) -> None:
        await asyncio.sleep(0.5)
        async with node.lock("numbering") as held:
            count = number(await node.kv.get("count")) + 1
            await node.kv.put("count", str(count), fence=held if fixed else None)
            issued.put_nowait(count)

    issued = asyncio.Queue[int]()
    for _ in range(2):
        await simulation.start(main)
    with simulation.faults("all"):
        return await issued.get() != await issued.get()


@program
async def slot_leaked_by_cancellation(simulation: Simulation, fixed: bool) -> bool:
    busy = {"slots": 0}

    async def main(node: aio.Node) -> None:
        async def export(name: str) -> None:
            busy["slots"] += 1
            with suppress(BaseException if fixed else Exception):
                await node.kv.put(f"exports/{name}", "done")
            busy["slots"] -= 1

        busy["slots"] = 0
        await node.serve("reports", {"export": export})

    await simulation.start(main)
    client = await simulation.connect()
    with simulation.faults("all"), suppress(aspen.AspenError):
        await client.call("reports.export", "may")
    await asyncio.sleep(12)
    return busy["slots"] == 0


@program
async def blind_retry(simulation: Simulation, fixed: bool) -> bool:
    app = aspen.App()

    @app.method("points.award")
    async def award(request: str) -> None:
        async def add(transaction: aio.Transaction) -> None:
            if not fixed or await transaction.get(request) is None:
                transaction.put(request, "")
                transaction.put("points", str(number(await transaction.get("points")) + 1))

        return await app.aio_store.kv.transact(add)

    await simulation.start(app)
    client = await simulation.connect()
    with simulation.faults("all"):
        while True:
            with suppress(aspen.AspenError):
                await client.call("points.award", "request-1")
                break
            await asyncio.sleep(1)
    return number(await client.kv.get("points")) == 1


def wrong_seeds(name: str, mode: str, version: str, seeds: str) -> list[int]:
    wrong = set()

    async def test(simulation: Simulation) -> None:
        if not await PROGRAMS[name](simulation, version == "fixed"):
            assert mode == "count", f"{name} went wrong"
            wrong.add(simulation.seed)

    run(test, seeds=seeds, name=name)
    return sorted(wrong)


if __name__ == "__main__":
    print(json.dumps({name: wrong_seeds(name, *sys.argv[1:4]) for name in sys.argv[4:] or PROGRAMS}))
