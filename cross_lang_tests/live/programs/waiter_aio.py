"""As waiter.py, with asyncio."""

import asyncio
import contextlib
import sys

import aspen.aio

NAME = sys.argv[1]


async def main() -> None:
    node = await aspen.aio.connect()
    store = node.store(sys.argv[2])
    kept: list[object] = []

    async def follow(plan: str) -> None:
        while " " in plan:
            verb, name, plan = plan.split(" ", 2)
            if verb == "lock":
                kept.append(await store.lock(name))
            elif verb == "permit":
                kept.append(await store.semaphore(name, 1).acquire())
            elif verb == "meet":
                await (await store.barrier(name, 2)).wait()
            elif verb == "call":
                await node.call(f"{name}.follow", plan, timeout=600)
            elif verb == "job":
                await (await store.jobs.submit(name, plan)).result()
            elif verb == "actor":
                kind, id = name.split("/")
                await store.actors.call(kind, id, "follow", [plan], timeout=600)
            elif verb == "daemon":
                await (await store.daemons.get(name)).call(plan, timeout=600)
            else:
                with aspen.detached() if verb == "detach" else contextlib.nullcontext():
                    kept.append(asyncio.create_task(follow(plan)))
                break
        await asyncio.sleep(600)

    async def in_step(plan: str, flow: aspen.aio.Workflow) -> None:
        await flow.step("follow", follow, plan)

    async def take(item: aspen.aio.QueueItem) -> None:
        await follow(item.data.decode())

    @aspen.actor(NAME)
    class Actor:
        async def follow(self, plan: str) -> None:
            await follow(plan)

    class Daemon(aspen.Daemon):
        async def process(self, event: aspen.DaemonEvent) -> None:
            await follow(event.data.decode())

        def snapshot(self) -> bytes:
            return b""

        def restore(self, state: bytes) -> None:
            pass

    await node.serve(NAME, {"follow": follow})
    await store.jobs.worker(NAME, follow, 32)
    await store.jobs.worker(f"{NAME}-one", follow)
    await store.jobs.workflow(f"{NAME}-flow", in_step)
    await store.queue(NAME).work(take, 32)
    await store.actors.register(Actor)
    await store.daemons.register(NAME, Daemon)
    print(node.id, flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        kept.append(asyncio.create_task(follow(line.strip())))


asyncio.run(main())
