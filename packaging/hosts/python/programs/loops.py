"""Event loops and the libraries that change them."""

import asyncio

import anyio
import nest_asyncio
import uvloop
from aspen import aio


async def gathering(_, flow):
    await flow.sleep(0.1)
    return sum(await asyncio.gather(flow.step("a", lambda: 1), flow.step("b", lambda: 2)))


async def run_workflow(function):
    async with await aio.connect() as node, node.jobs.workflow("flow", function):
        assert await (await node.jobs.submit("flow", attempts_max=1)).result(30) == 3


def check_uvloop():
    uvloop.run(run_workflow(gathering))


def check_anyio():
    async def grouping(_, flow):
        async def add(number):
            values.append(await flow.step(str(number), lambda: number))

        values = []
        async with anyio.create_task_group() as group:
            group.start_soon(add, 1)
            group.start_soon(add, 2)
        return sum(values)

    async def main():
        async with await aio.connect() as node, node.subscribe("quiet") as quiet:
            with anyio.move_on_after(0.1) as scope:
                await quiet.next()
            assert scope.cancelled_caught
        await run_workflow(grouping)

    anyio.run(main)


def check_nest_asyncio():
    async def main():
        async with await aio.connect() as node:
            asyncio.run(node.kv.put("key", "value"))
            assert await node.kv.get("key")

    nest_asyncio.apply()
    asyncio.run(main())


def check_200_loops():
    async def exchange():
        return await asyncio.gather(news.next(20), news.next(20), node.publish_many("news", ["a", "b"]))

    node = asyncio.run(aio.connect())
    news = asyncio.run(node.subscribe("news"))
    for _ in range(200):
        assert asyncio.run(exchange())[1].data == b"b"
