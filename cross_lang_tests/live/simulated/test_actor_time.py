"""What happens to actors after hours and days: expiry, and the end of timers' attempts and of idempotency keys."""

import asyncio
import dataclasses

import aspen
import pytest

HOUR = 3600
DAY = 24 * HOUR


def session_class(**options):
    @aspen.actor("session", **options)
    @dataclasses.dataclass
    class Session:
        count: int = 0

        def add(self) -> int:
            self.count += 1
            return self.count

        def read(self) -> int:
            return self.count

        def fail(self) -> None:
            raise ValueError("always")

        def later(self, method: str, delay: float) -> None:
            aspen.current_actor().set_timer(method, delay)

        def forward(self, *, to: str, methods: list[str]) -> None:
            for method in methods:
                aspen.current_actor().tell("session", to, method)

    return Session


async def ids(node):
    return [one.id async for one in node.actors.list()]


async def test_only_idle_actors_expire(simulation):
    node = await simulation.connect()
    Session = session_class()
    async with await node.actors.register(Session):
        await node.actors.get(Session, "from-before").add()
    await asyncio.sleep(2 * HOUR)

    Session = session_class(idle_expiry=HOUR)
    async with await node.actors.register(Session):
        await node.actors.get(Session, "idle").forward(to="with-letter", methods=["add", "fail"])
        await node.actors.get(Session, "with-timer").later("add", DAY)
        await node.actors.get(Session, "reader").add()
        for quarter in range(1, 9):
            await asyncio.sleep(HOUR / 4 - 10)
            assert await node.actors.get(Session, "reader").read() == 1
            if quarter == 4:
                assert {"idle", "from-before"} <= set(await ids(node))
        assert await ids(node) == ["reader", "with-letter", "with-timer"]

    await asyncio.sleep(2 * HOUR)
    async with await node.actors.register(Session):
        assert await node.actors.get(Session, "reader").read() == 0


async def test_a_timer_that_keeps_failing_becomes_a_dead_letter(simulation):
    node = await simulation.connect()
    Session = session_class()
    async with await node.actors.register(Session):
        await node.actors.get(Session, "a").later("fail", 0)
        await asyncio.sleep(100)
        assert [one async for one in node.actors.dead_letters()] == []
        await asyncio.sleep(100)
        assert [(one.id, one.timer) async for one in node.actors.dead_letters()] == [("a", "fail")]


@pytest.mark.parametrize(("hours", "count"), [(23, 1), (25, 2)])
async def test_an_idempotency_key_lasts_for_a_day(simulation, hours, count):
    node = await simulation.connect()
    Session = session_class()
    async with await node.actors.register(Session):
        once = node.actors.get(Session, "a", idempotency_key="k")
        await once.add()
        await asyncio.sleep(hours * HOUR)
        for _ in range(3):  # in which no time is skipped, so that a sweep comes by
            await asyncio.sleep(15)
            await ids(node)
        assert await once.add() == count
