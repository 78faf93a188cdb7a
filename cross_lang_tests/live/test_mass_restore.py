"""A host with many large daemons and actors is killed. Restoring them is a burst that aspen makes itself."""

import asyncio
import zlib
from pathlib import Path

import pytest
from aspen import aio
from burst_settings import WAIT, members
from burst_support import MIB, bystanders, in_turns, value_of
from conftest import Programs

DAEMON_BYTES, ACTOR_BYTES = 4 * MIB, 100_000


async def fail_over(node: aio.Node, programs: Programs, daemon_count: int, actor_count: int) -> None:
    daemons = {}

    async def spawn(n: int) -> None:
        """Half of the states begin in a checkpoint, and half in the log."""
        if n % 2:
            daemons[n] = await node.daemons.spawn("keeper", str(n), snapshot=value_of(n, DAEMON_BYTES), timeout=WAIT)
        else:
            daemons[n] = await node.daemons.spawn("keeper", str(n), timeout=WAIT)
            await daemons[n].call(value_of(n, DAEMON_BYTES), timeout=WAIT)

    def call_actor(n: int, data: bytes = b""):
        return node.actors.call("holder", str(n), "keep", [data.decode()], timeout=3 * WAIT)

    first = programs.start("python", "state_host")
    assert first.stdout.readline() == "ready\n"
    await in_turns(spawn, daemon_count, 4)
    await in_turns(lambda n: call_actor(n, value_of(n, ACTOR_BYTES)), actor_count, 32)
    first.kill()
    first.wait()
    programs.start("python", "state_host")  # only now, or half of the actors would have moved to it
    async with bystanders(node):
        of_daemons, of_actors = await asyncio.gather(
            asyncio.gather(*(daemons[n].call(timeout=3 * WAIT) for n in range(daemon_count))),
            asyncio.gather(*map(call_actor, range(actor_count))),
        )
    assert list(map(int, of_daemons)) == [zlib.crc32(value_of(n, DAEMON_BYTES)) for n in range(daemon_count)]
    assert of_actors == [zlib.crc32(value_of(n, ACTOR_BYTES)) for n in range(actor_count)]


@pytest.mark.parametrize(
    ("member_count", "daemons", "actors"), [(1, 24, 200), pytest.param(3, 200, 2000, marks=pytest.mark.long)]
)
def test_all_answer_again_with_their_state(member_count: int, daemons: int, actors: int, tmp_path: Path) -> None:
    async def run() -> None:
        async with await aio.connect(ticket) as node:
            await fail_over(node, programs, daemons, actors)

    with members(tmp_path, member_count) as ticket:
        programs = Programs(ticket)
        try:
            asyncio.run(run())
        finally:
            for process in programs.started:
                process.kill()
                process.communicate()
