"""Compares the exhaustive search with plain enumeration on random programs. usage: orders.py FIRST LAST OPERATIONS"""

import asyncio
import random
import re
import sys
from functools import partial

from aspen import aio
from aspen.simulation import Simulation, run

VERBS = ("get", "get", "put", "put", "put", "delete", "range", "add", "count", "transact", "lock", "enqueue", "take")
Script = list[tuple[str, str]]


async def perform(node: aio.Node, verb: str, key: str, value: str) -> object:
    async def append(transaction: aio.Transaction) -> None:
        entry = await transaction.get(key)
        transaction.put(key, (entry.value if entry else b"") + b"+")

    match verb:
        case "get":
            return entry.value if (entry := await node.kv.get(key)) else None
        case "range":
            return [entry.value async for entry in node.kv.range(key[0])]
        case "add":
            return await node.counter(key[0]).add()
        case "count":
            return await node.counter(key[0]).get()
        case "take" if item := await node.queue("q").try_take():
            await item.ack()
            return item.data
        case "lock" if held := await node.try_lock("l"):
            await held.release()
            return True
        case "watch":  # this and the next two can block, so only test_search.py uses them
            async with await node.kv.watch(prefix=key[0], revision=1) as watch:
                return [(await anext(watch)).key for _ in range(2)]
        case "await":
            await (await node.queue("q").take()).ack()
            await node.kv.put("a2", value)
        case "hold":
            async with node.lock("l"):
                return await perform(node, "get", "a2", value)
        case "put":
            await node.kv.put(key, value)
        case "delete":
            await node.kv.delete(key)
        case "transact":
            return await node.kv.transact(append)
        case "enqueue":
            await node.queue("q").put(value)
    return None


def search(scripts: list[Script], seeds: str) -> tuple[set[str], int]:
    """The outcomes, and the number of runs."""
    outcomes = set()

    async def test(simulation: Simulation) -> None:
        ended = asyncio.Queue[tuple[int, list[object]]]()

        async def main(host: int, node: aio.Node) -> None:
            seen: list[object] = []
            for verb, key in scripts[host]:  # what it has seen decides what it writes, and where
                seen.append(await perform(node, verb, "a1" if any(seen) else key, f"{host} {seen}"))
            ended.put_nowait((host, seen))

        client = await simulation.connect()
        await asyncio.gather(*(simulation.start(partial(main, host)) for host in range(len(scripts))))
        results = sorted([await ended.get() for _ in scripts])
        outcomes.add(repr((results, [(entry.key, entry.value) async for entry in client.kv.range("")])))

    summary = run(test, seeds=seeds, members=1)
    finished = re.search(r"in (\d+) runs?; the search finished$", summary)
    assert finished, (summary, scripts)
    return outcomes, int(finished[1])


def compare(first: int, last: int, operations: int) -> None:
    outcomes = reduced_runs = plain_runs = 0
    for seed in range(first, last + 1):
        draw = random.Random(seed)
        steps = [(draw.choice(VERBS), draw.choice(("a1", "a2", "b1"))) for _ in range(operations)]
        hosts = draw.randint(2, 3)
        scripts = [steps[host::hosts] for host in range(hosts)]
        (reduced, fewer), (plain, more) = search(scripts, "exhaustive:10000"), search(scripts, "unreduced:10000")
        assert reduced == plain and fewer <= more, (seed, scripts, reduced ^ plain, fewer, more)
        outcomes, reduced_runs, plain_runs = outcomes + len(plain), reduced_runs + fewer, plain_runs + more
    print(f"{outcomes} outcomes in {reduced_runs} runs, in place of {plain_runs}")
    assert reduced_runs < plain_runs


if __name__ == "__main__":
    compare(*map(int, sys.argv[1:]))
