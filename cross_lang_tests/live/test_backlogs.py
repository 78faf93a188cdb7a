"""What has piled up for one receiver, or was used earlier, stops no other work."""

import asyncio
from pathlib import Path

import aspen
import pytest
from burst_settings import PREFIX, WAIT, nodes_in
from burst_support import in_turns, name_of, until

ORDER, MAILER = PREFIX + "order", PREFIX + "mailer"


@aspen.actor(ORDER)
class Order:
    def __init__(self) -> None:
        self.rings = 0

    def place(self):
        aspen.current_actor().tell(MAILER, aspen.current_actor().id, "send")

    def remind(self):
        aspen.current_actor().set_timer("ring", 0.1)

    def notify(self, other):
        aspen.current_actor().tell(ORDER, other, "ring")

    def ring(self):
        self.rings += 1

    def count(self):
        return self.rings


@pytest.mark.parametrize("orders", [600, pytest.param(17_000, marks=pytest.mark.long)])
def test_timers_and_tells_pass_tells_that_wait_for_a_host(orders: int, tmp_path: Path) -> None:
    reached = set()

    @aspen.actor(MAILER)
    class Mailer:
        def __init__(self) -> None:
            self.sent = 0  # counted in the state, because a method may also run without counting

        def send(self):
            self.sent += 1
            reached.add(aspen.current_actor().id)

        def count(self):
            return self.sent

    async def run() -> None:
        async with nodes_in("prefix_ticket", tmp_path) as nodes:

            def call(kind: str, id: object, method: str, *arguments: object):
                return nodes.node.actors.call(kind, str(id), method, arguments, timeout=WAIT)

            async def counts_one(kind: str, id: object) -> None:
                async with asyncio.timeout(WAIT):
                    while not (count := await call(kind, id, "count")):
                        await asyncio.sleep(0.05)
                assert count == 1, f"{kind}/{id}"

            await nodes.peer.actors.register(Order, timeout=WAIT)
            await in_turns(lambda n: call(ORDER, n, "place"), orders, 256)
            for id in ("told-nothing", 0, orders // 2, orders - 1):
                await call(ORDER, id, "remind")
                await counts_one(ORDER, id)
                await call(ORDER, id, "notify", f"told-by-{id}")
                await counts_one(ORDER, f"told-by-{id}")
            await nodes.node.actors.register(Mailer, timeout=WAIT)
            await until(lambda: len(reached) == orders)
            await in_turns(lambda n: counts_one(MAILER, n), orders, 256)

    asyncio.run(run())


@pytest.mark.long
def test_a_node_uses_and_deletes_10000_queues(tmp_path: Path) -> None:
    async def run() -> None:
        async with nodes_in("prefix_ticket", tmp_path) as nodes:

            async def use(n: int) -> None:
                queue = nodes.node.queue(name_of(n))
                await queue.put(str(n), timeout=WAIT)
                item = await queue.take(timeout=WAIT)
                assert int(item.data) == n
                await item.ack(timeout=WAIT)
                await queue.delete(timeout=WAIT)

            await in_turns(use, 10_000, 64)
            assert await nodes.node.queues(timeout=WAIT) == []

    asyncio.run(run())
