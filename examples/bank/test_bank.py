"""Ordinary tests, which both banks pass, and simulated ones, which only the fixed bank passes."""

import asyncio
from contextlib import suppress

import aspen
import buggy
import fixed
import pytest


@pytest.fixture(params=[buggy, fixed], ids=["buggy", "fixed"])
def bank(request):
    return request.param


async def invoices(node):
    """The orders that have an invoice, once none waits for one."""
    while [order async for order in node.kv.range("orders/")]:
        await asyncio.sleep(0.2)
    return sorted([int(invoice.value) async for invoice in node.kv.range("invoices/")])


def test_ordinary(bank, tmp_path):
    async def main():
        async with await aspen.aio.open(tmp_path / "data", defaults="0.5") as node, bank.app.start(node):
            for amount in (10, 20):
                await node.call("bank.deposit", amount)
                await (await node.jobs.submit("refund", amount)).result()
                await node.kv.put(f"orders/{amount}", str(amount))
            assert bank.number(await node.kv.get("balance")) == 30
            assert bank.number(await node.kv.get("refunded")) == 30
            writer = asyncio.create_task(bank.write_invoices(node))
            assert await invoices(node) == [10, 20]
            writer.cancel()
            await asyncio.wait([writer])

    asyncio.run(main())


async def test_every_deposit_counts(bank, simulation):
    for _ in range(2):
        await simulation.start(bank.app)
    client = await simulation.connect()
    confirmed = []

    async def customer():
        for _ in range(3):
            await asyncio.sleep(simulation.random.uniform(0, 1))
            with suppress(aspen.AspenError):  # then it may count or not
                confirmed.append(await client.call("bank.deposit", 1))

    with simulation.faults("all"):
        await asyncio.gather(customer(), customer())
    assert len(confirmed) <= bank.number(await client.kv.get("balance")) <= 6


@pytest.mark.aspen(seeds="exhaustive", members=1)
async def test_two_deposits_count_in_every_order(bank, simulation):
    await simulation.start(bank.app)
    client = await simulation.connect()
    await asyncio.gather(client.call("bank.deposit", 1), client.call("bank.deposit", 2))
    assert bank.number(await client.kv.get("balance")) == 3


async def test_a_refund_is_paid_once(bank, simulation):
    for _ in range(2):
        await simulation.start(bank.app)
    client = await simulation.connect()
    jobs = [await client.jobs.submit("refund", 10, delay=0.2 * turn, attempts_max=100) for turn in range(1, 6)]
    with simulation.faults("all"):
        for job in jobs:
            await job.result()
    assert bank.number(await client.kv.get("refunded")) == 50


async def test_every_order_has_one_invoice(bank, simulation):
    for _ in range(2):
        await simulation.start(bank.write_invoices)
    client = await simulation.connect()
    for order in range(6):
        await client.kv.put(f"orders/{order}", str(order))
    with simulation.faults("all"):
        await invoices(client)
    await asyncio.sleep(1)
    await client.kv.put("orders/6", "6")
    assert await invoices(client) == list(range(7))
