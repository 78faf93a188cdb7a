"""The bank of buggy.py, corrected."""

import asyncio

import aspen
from aspen import aio

app = aspen.App(defaults="0.5")


def number(entry: aspen.Entry | None) -> int:
    return int(entry.value) if entry else 0


@app.method("bank.deposit")
async def deposit(amount: int) -> None:
    # The transaction runs again if the balance has changed since it was read.
    async def add(transaction: aio.Transaction) -> None:
        transaction.put("balance", str(number(await transaction.get("balance")) + amount))

    return await app.aio_store.kv.transact(add)


@app.job("refund")
async def refund(amount: int) -> None:
    # The job's id is written together with its effect, so a second attempt changes nothing.
    done = f"refunds/{aspen.current_job().id}"

    async def credit(transaction: aio.Transaction) -> None:
        if await transaction.get(done) is None:
            transaction.put(done, "")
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
                    # Without the lock this fails with Fenced, which ends the program. It is then restarted.
                    await batch.delete(order.key).apply(fence=held)
                await asyncio.sleep(1)
