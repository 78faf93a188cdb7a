"""What ends or keeps work succeeds on a node that refuses new work because it has 4,096 operations in flight.

Each row starts something, ends it inside `async with full(nodes)`, and checks the effect.
"""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path

import aspen
import pytest
from burst_settings import WAIT, Nodes, nodes_in
from burst_support import LOCK_TTL, NAME, collect, until

OPERATIONS_MAX = 4096


@contextlib.asynccontextmanager
async def full(nodes: Nodes) -> AsyncIterator[None]:
    """Fills the node with calls that wait for a provider, and cancels them after the block."""
    node = nodes.node
    calls = [asyncio.create_task(node.call(f"{NAME}-absent.wait", timeout=WAIT)) for _ in range(OPERATIONS_MAX + 16)]
    try:
        await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
        with pytest.raises(aspen.Overloaded, match="in flight") as refusal:
            await node.kv.put(f"{NAME}-refused", "", timeout=WAIT)
        assert refusal.value.applied == "no"
        assert sum(call.done() for call in calls) < 32, "only the excess is refused"
        yield
    finally:
        for call in calls:
            call.cancel()
        await asyncio.gather(*calls, return_exceptions=True)
    assert await node.kv.get(f"{NAME}-refused", timeout=WAIT) is None


async def release(nodes: Nodes, acquire) -> None:
    held = await acquire(nodes.node)
    async with full(nodes):
        assert not held.lost
        await held.release(timeout=WAIT)
    await acquire(nodes.peer)


async def answer(nodes: Nodes, how, counted_as: str) -> None:
    queue = nodes.node.queue(NAME)
    await queue.put("item", timeout=WAIT)
    item = await queue.take(timeout=WAIT)
    async with full(nodes):
        await how(item)
    assert getattr(await queue.info(timeout=WAIT), counted_as) == 1


async def renew_and_revoke(nodes: Nodes) -> None:
    lease = await nodes.node.kv.grant(WAIT, timeout=WAIT)
    await nodes.node.kv.put(NAME, "", lease=lease, timeout=WAIT)
    async with full(nodes):
        assert await lease.keep_alive(timeout=WAIT) > 0
        assert await lease.revoke(timeout=WAIT) == 1


async def outlast_ttl(nodes: Nodes) -> None:
    held = await nodes.node.lock(NAME, ttl=LOCK_TTL, timeout=WAIT)
    async with await nodes.node.kv.grant(LOCK_TTL, timeout=WAIT) as lease:
        async with full(nodes):
            await asyncio.sleep(LOCK_TTL + 0.5)
            assert not held.lost and not lease.lost
        await nodes.node.kv.put(NAME, "", lease=lease, fence=held, timeout=WAIT)


async def cancel_job(nodes: Nodes) -> None:
    job = await nodes.node.jobs.submit(NAME, timeout=WAIT)
    async with full(nodes):
        assert await job.cancel(timeout=WAIT)
    assert (await job.info(timeout=WAIT)).state == "cancelled"


class Handler:
    """Returns once it is allowed to."""

    def __init__(self) -> None:
        self.started, self.allowed = asyncio.Event(), asyncio.Event()

    async def handle(self, _):
        self.started.set()
        await self.allowed.wait()
        return "done"

    async def finish_during(self, nodes: Nodes, drain) -> None:
        await until(self.started.is_set)
        async with full(nodes):
            asyncio.get_running_loop().call_soon(self.allowed.set)  # not before the drain: it may free a place
            await drain(grace=WAIT)


async def drain_queue_worker(nodes: Nodes) -> None:
    handler, queue = Handler(), nodes.node.queue(NAME)
    worker = await queue.work(handler.handle, timeout=WAIT)
    await queue.put("item", timeout=WAIT)
    await handler.finish_during(nodes, worker.drain)
    assert (await queue.info(timeout=WAIT)).acked == 1


async def drain_job_worker(nodes: Nodes) -> None:
    handler = Handler()
    worker = await nodes.node.jobs.worker(NAME, handler.handle, timeout=WAIT)
    job = await nodes.node.jobs.submit(NAME, timeout=WAIT)
    await handler.finish_during(nodes, worker.drain)
    assert await job.result(WAIT) == "done"


async def drain_service(nodes: Nodes) -> None:
    handler = Handler()
    service = await nodes.node.serve(NAME, {"handle": handler.handle}, timeout=WAIT)
    call = asyncio.create_task(nodes.peer.call(f"{NAME}.handle", timeout=WAIT))
    await handler.finish_during(nodes, service.drain)
    assert await call == "done"


async def ack_and_drain_subscription(nodes: Nodes) -> None:
    subscription = await nodes.node.subscribe(NAME, "workers", delivery="reliable", timeout=WAIT)
    await nodes.peer.publish(NAME, "message", timeout=WAIT)
    await anext(subscription)
    async with full(nodes):
        await subscription.ack(timeout=WAIT)
        await subscription.drain(timeout=WAIT)
    await nodes.peer.flush(handled=True, timeout=WAIT)
    assert await collect(subscription) == []


ROWS = {
    "release_lock": partial(release, acquire=lambda node: node.lock(NAME, timeout=WAIT)),
    "release_permit": partial(release, acquire=lambda node: node.semaphore(NAME, 1).acquire(timeout=WAIT)),
    "resign": partial(release, acquire=lambda node: node.election(NAME).campaign(timeout=WAIT)),
    "ack": partial(answer, how=lambda item: item.ack(timeout=WAIT), counted_as="acked"),
    "nack": partial(answer, how=lambda item: item.nack(3600, timeout=WAIT), counted_as="delayed"),
    "reject": partial(answer, how=lambda item: item.reject(timeout=WAIT), counted_as="dead"),
    "release_item": partial(answer, how=lambda item: item.release(timeout=WAIT), counted_as="ready"),
    "renew_and_revoke": renew_and_revoke,
    "outlast_ttl": outlast_ttl,
    "cancel_job": cancel_job,
    "drain_queue_worker": drain_queue_worker,
    "drain_job_worker": drain_job_worker,
    "drain_service": drain_service,
    "ack_and_drain_subscription": ack_and_drain_subscription,
}
QUICK = {"release_lock", "ack", "nack", "renew_and_revoke", "cancel_job", "drain_queue_worker"}


@pytest.mark.parametrize("setting", ["prefix_ticket", pytest.param("embedded", marks=pytest.mark.long)])
@pytest.mark.parametrize("name", [pytest.param(name, marks=[] if name in QUICK else pytest.mark.long) for name in ROWS])
def test_a_full_node_ends_and_keeps_work(name: str, setting: str, tmp_path: Path) -> None:
    async def run() -> None:
        async with nodes_in(setting, tmp_path) as nodes, asyncio.timeout(2 * WAIT):
            await ROWS[name](nodes)

    asyncio.run(run())
