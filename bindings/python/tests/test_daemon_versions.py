"""Versions of a daemon kind and checked replays, on an embedded node."""

import asyncio
import dataclasses
import json
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from aspen import aio
from support import WAIT, Counter, wait_until


def test_a_replay_that_differs_waits_for_accept(node):
    fee, replaying = 0, []

    class Charging(Counter):
        def process(self, event):
            replaying.append(event.replaying)
            self.total -= fee
            return super().process(event)

    node.daemons.register("account", Charging, version=2**32 - 1)
    account = node.daemons.spawn("account", "a")
    assert (account.call("10"), account.info().version, account.info().problem) == (b"10", 2**32 - 1, "")
    fee = 1
    node.admin.force("restart", "a")
    wait_until(lambda: account.info().phase == "diverged")
    assert "event 1" in account.info().problem and replaying[:2] == [False, True]
    node.admin.force("accept", "a")
    wait_until(lambda: account.info().phase == "running")
    assert (account.call("10"), replaying[-1]) == (b"18", False)


def test_compatible_takes_versions(node):
    node.daemons.register("account", Counter, version=2, compatible=iter([0, 1, 2**32 - 1]))
    for wrong in (1, "1", b"1", [1.0], [-1], [2**32]):
        with pytest.raises((TypeError, aspen.InvalidArgument), match="compatible"):
            node.daemons.register("other", Counter, version=2, compatible=wrong)


class Fields(aspen.Daemon):
    def process(self, event):
        return json.dumps([self.restored_version, self.__dict__])

    def snapshot(self):
        return json.dumps(self.__dict__)

    def restore(self, state):
        self.__dict__ = json.loads(state)
        self.seen = self.restored_version


@dataclasses.dataclass(frozen=True, slots=True)
class FrozenDuck:
    fields: dict = dataclasses.field(default_factory=dict)

    def process(self, event):
        return json.dumps([getattr(self, "restored_version", None), self.fields])

    def snapshot(self):
        return b""

    def restore_from(self, file):
        self.fields["seen"] = self.restored_version


@pytest.mark.parametrize("kind", [Fields, FrozenDuck])
def test_the_restored_version_is_not_a_field(node, kind):
    with node.daemons.register("k", kind, version=1):
        daemon = node.daemons.spawn("k", "d")
        assert json.loads(daemon.call()) == [None, {}]
    node.daemons.register("k", kind, version=2)
    assert json.loads(daemon.call(timeout=WAIT)) == [1, {"seen": 1}]


def test_a_version_is_a_32_bit_number(node):
    for version in (-1, 2**32, "2", 1.0, True, None):
        with pytest.raises((TypeError, aspen.InvalidArgument), match="version is"):
            node.daemons.register("k", Counter, version=version)


def test_a_spawn_can_wait_for_a_host(embedded):
    with pytest.raises(aspen.DeadlineExceeded, match="late"):
        embedded.daemons.spawn("late", "d", wait=True, timeout=0.1)
    with ThreadPoolExecutor() as pool:
        spawning = pool.submit(embedded.daemons.spawn, "late", "d", wait=True, timeout=WAIT)
        embedded.daemons.register("late", Counter)
        assert spawning.result().call("1") == b"1"


def test_async_replays_that_call_each_other_both_end(tmp_path):
    async def main():
        async with await aio.open(tmp_path) as node:
            both = asyncio.Barrier(2)

            class Asking(Counter):
                async def process(self, event):
                    if event.data:
                        if event.replaying:
                            await both.wait()
                        await (await node.daemons.get(event.data.decode())).call(timeout=3600)

            await node.daemons.register("asking", Asking)
            a, b = [await node.daemons.spawn("asking", name) for name in "ab"]
            await a.call("b")
            await b.call("a")
            for name in "ab":
                await node.admin.force("restart", name)
            assert [await daemon.call(timeout=WAIT) for daemon in (a, b)] == [b"", b""]

    asyncio.run(main())
