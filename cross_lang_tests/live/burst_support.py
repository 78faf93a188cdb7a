"""What a row of the table of bursts is, and what every burst must satisfy. test_bursts.py runs the table.

    @row("queue_put queue_take", size_max=MIB)
    async def queue_items(burst):
        queue = burst.node.queue(NAME)
        await burst.run(lambda n: queue.put(burst.value(n), timeout=WAIT))
        burst.expect_once(item.data for item in await burst.run(lambda _: queue.take(timeout=WAIT)))
"""

import asyncio
import base64
import contextlib
import random
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import Any, NamedTuple

import aspen
from aspen import aio
from burst_settings import PREFIX, WAIT, Nodes

KIB, MIB = 1 << 10, 1 << 20
NAME = PREFIX + "burst"
SHAPES = ["few_large", "many_medium", "very_many_small"]
CALLS_MAX = 3000  # leaves some of a node's 4,096 operations to handlers and to the small writes
LOCK_TTL = 3
DIGITS = 8
FILLER = base64.b64encode(random.Random(0).randbytes(3 * MIB))  # also valid as text and in JSON
# The bytes of the large values, the bytes of the medium ones, and the count of the small ones. A stream buffers 32 MiB
# and a service 64 MiB. To save time, medium values exceed a stream's buffer only where the limits are tightest.
VOLUMES = {
    "embedded": (72 * MIB, 8 * MIB, CALLS_MAX),
    "three_members": (36 * MIB, 8 * MIB, CALLS_MAX),
    "prefix_ticket": (72 * MIB, 36 * MIB, CALLS_MAX),
    "slow_link": (4 * MIB, 2 * MIB, 1000),
}
HEAVY_VOLUMES = dict.fromkeys(VOLUMES, (288 * MIB, 72 * MIB, CALLS_MAX))
HEAVY_VOLUMES["slow_link"] = (40 * MIB, 2 * MIB, 1000)  # 40 MiB outlast the lock's TTL
Call = Callable[[int], Awaitable[Any]]


class Row(NamedTuple):
    run: Callable[["Burst"], Awaitable[None]]
    operations: list[str]  # of capi/api
    size_max: int = 4 * MIB
    count_max: int = CALLS_MAX
    heavy: bool = False  # uses HEAVY_VOLUMES

    def dimensions(self, shape: str, setting: str) -> tuple[int, int]:
        """The count and size of the values."""
        large, medium, calls = (HEAVY_VOLUMES if self.heavy else VOLUMES)[setting]
        total, size = {
            "few_large": (large, min(large // 4, self.size_max)),
            "many_medium": (medium, min(medium // 128, 64 * KIB, self.size_max // 4)),
            "very_many_small": (calls * 32, 32),
        }[shape]
        return min(total // size, calls, self.count_max), size


ROWS: dict[str, Row] = {}


def row(operations: str = "", **limits: Any) -> Callable[[Any], Any]:
    """Adds a function to the table. The store's operations are not in capi/api, so its rows name none."""

    def add(function: Any) -> Any:
        assert function.__name__ not in ROWS
        ROWS[function.__name__] = Row(function, operations.split(), **limits)
        return function

    return add


def value_of(number: int, size: int) -> bytes:
    return b"%0*d" % (DIGITS, number) + FILLER[: size - DIGITS]


def name_of(number: int) -> str:
    return f"{NAME}/{number:0{DIGITS}}"


async def collect(items: AsyncIterator[Any], count: int | None = None) -> list[Any]:
    """The next `count` items, or all."""
    return [item async for item in items] if count is None else [await anext(items) for _ in range(count)]


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(WAIT):
        while not condition():
            await asyncio.sleep(0.01)


async def in_turns(call: Call, count: int, width: int) -> None:
    """Makes `count` calls, `width` at a time."""
    numbers = iter(range(count))

    async def work() -> None:
        for number in numbers:
            await call(number)

    await asyncio.gather(*(work() for _ in range(width)))


class Burst:
    """Numbered values of one size, and the nodes between which a row moves them."""

    def __init__(self, nodes: Nodes, count: int, size: int) -> None:
        self.node, self.peer, self.admin = nodes.node, nodes.peer, nodes.admin
        self.numbers = list(range(count))  # without those whose call was refused
        self.size = size

    def value(self, number: int) -> bytes:
        return value_of(number, self.size)

    def text(self, number: int) -> str:
        return self.value(number).decode()

    def number(self, value: bytes | str) -> int:
        """The number of a value, which must be intact."""
        value = value.encode() if isinstance(value, str) else value
        number = int(value[:DIGITS])
        assert value == self.value(number), f"value {number} is damaged; it has {len(value)} of {self.size} bytes"
        return number

    def expect_once(self, values: Iterable[bytes | str]) -> None:
        """These are the values of the accepted calls, each once, and none of a refused call."""
        found = sorted(map(self.number, values))
        differing = sorted(set(found) ^ set(self.numbers))
        assert found == self.numbers, f"{len(found)} values for {len(self.numbers)} calls; see {differing[:10]}"

    async def run(self, call: Call, *, limit: int | None = None) -> list[Any]:
        """Calls `call` with all numbers at once, and returns the results of the accepted calls.

        Only the calls beyond a documented `limit` may be refused. "At once" is judged by order and not by a clock:
        a refusal must come before the accepted calls have all ended.
        """
        results: dict[int, Any] = {}
        errors: list[aspen.AspenError] = []
        ended_before_refusal = 0

        async def attempt(number: int) -> None:
            nonlocal ended_before_refusal
            try:
                results[number] = await call(number)
            except aspen.AspenError as error:
                errors.append(error)
                ended_before_refusal = len(results)

        await asyncio.gather(*map(attempt, self.numbers))
        for error in errors:
            said = f"{len(errors)} of {len(self.numbers)} calls failed; {error.code}, applied {error.applied}: {error}"
            assert isinstance(error, aspen.Overloaded) and error.applied == "no", said
            assert limit is not None and len(results) >= limit, f"within the documented limits, {said}"
            assert ended_before_refusal < len(results), f"after waiting for all others, {said}"
        self.numbers = sorted(results)
        return [results[number] for number in self.numbers]

    async def read(
        self, call: Call, pick: Callable[[Any], Any] = lambda result: result, *, only: int | None = None, **options: Any
    ) -> None:
        """As `run`, and each call must return the value of its own number, or of the number `only`."""

        async def checked(number: int) -> None:
            found = self.number(pick(await call(number)))
            assert found == (number if only is None else only), f"call {number} returned value {found}"

        await self.run(checked, **options)


@contextlib.asynccontextmanager
async def bystanders(node: aio.Node) -> AsyncIterator[None]:
    """Throughout the block the node must keep a lock, and small writes that the lock fences must succeed."""
    held = await node.lock(PREFIX + "lock", ttl=LOCK_TTL, timeout=WAIT)
    ended = False

    async def write() -> None:
        assert not held.lost, "the lock beside the burst is lost"
        await node.kv.put(PREFIX + "small", "x", fence=held, timeout=WAIT)

    async def keep_writing() -> None:
        while not ended:
            await write()
            await asyncio.sleep(0.05)

    writer = asyncio.create_task(keep_writing())
    try:
        yield
        ended = True
        await writer
    finally:
        writer.cancel()
    await write()
    await held.release(timeout=WAIT)
