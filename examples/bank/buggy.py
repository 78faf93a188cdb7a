"""A small bank with three bugs that ordinary tests miss. fixed.py has the corrections."""

import asyncio

import aspen
from aspen import aio

app = aspen.App(defaults="0.5")


def number(entry: aspen.Entry | None) -> int:
    return int(entry.value) if entry else 0


@app.method("bank.deposit")
async def deposit(amount: int) -> None:
    # A lost update: another host can write between the get and the put.
    balance = number(await app.aio_store.kv.get("balance"))
    await app.aio_store.kv.put("balance", str(balance + amount))


@app.job("refund")
async def refund(amount: int) -> None:
    # Not idempotent: if the host dies after the commit, the job runs again.
    async def credit(transaction: aio.Transaction) -> None:
        transaction.put("refunded", str(number(await transaction.get("refunded")) + amount))

    return await app.aio_store.kv.transact(credit)


async def write_invoices(node: aio.Node) -> None:
    """Turns orders into numbered invoices. Every host runs this, and the one with the lock does the work."""
    while True:
        async with node.lock("invoicing") as held:
            while not held.lost:
                async for order in node.kv.range("orders/", limit=1):
                    count = number(await node.kv.get("invoiced")) + 1
                    batch = node.kv.batch().put(f"invoices/{count}", order.value).put("invoiced", str(count))
                    # No fence: the lock may have passed to another host since it was checked.
                    await batch.delete(order.key).apply()
                await asyncio.sleep(1)
