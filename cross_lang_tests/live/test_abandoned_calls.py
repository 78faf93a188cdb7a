"""Calls that wait behind a busy handler are not started once their callers have timed out or cancelled them."""

import asyncio
import threading
from pathlib import Path

import aspen
import pytest
from burst_settings import WAIT, Nodes, nodes_in
from burst_support import NAME, until

CALLS = 200
PATIENCE = 0.3


async def actor(nodes: Nodes, handle):
    @aspen.actor(NAME)
    class Actor:
        def run(self, label):
            handle(label)

    await nodes.peer.actors.register(Actor, timeout=WAIT)
    return lambda label, timeout: nodes.node.actors.call(NAME, "one", "run", [label], timeout=timeout)


async def service(nodes: Nodes, handle):
    await nodes.peer.serve(NAME, {"run": handle}, concurrency_max=1, queue_max=2 * CALLS, timeout=WAIT)
    return lambda label, timeout: nodes.node.call(f"{NAME}.run", label, timeout=timeout)


async def daemon(nodes: Nodes, handle):
    class Daemon(aspen.Daemon):
        def process(self, event):
            handle(event.data.decode())

        def snapshot(self):
            return b""

        def restore(self, state):
            pass

    await nodes.peer.daemons.register(NAME, Daemon, timeout=WAIT)
    return (await nodes.node.daemons.spawn(NAME, NAME, timeout=WAIT)).call


async def abandon(call, how: str) -> list[str]:
    """Makes calls and gives them up. Returns the labels of those whose error says that they are not applied."""
    timeout = PATIENCE if how == "timeout" else WAIT
    calls = [asyncio.create_task(call(str(n), timeout=timeout)) for n in range(CALLS)]
    if how == "cancel":
        await asyncio.sleep(PATIENCE)
        for each in calls:
            each.cancel()
    errors = await asyncio.gather(*calls, return_exceptions=True)
    assert set(map(type, errors)) == {aspen.DeadlineExceeded if how == "timeout" else asyncio.CancelledError}
    return [str(n) for n, error in enumerate(errors) if getattr(error, "applied", None) == "no"]


@pytest.mark.parametrize("setting", ["prefix_ticket", pytest.param("embedded", marks=pytest.mark.long)])
@pytest.mark.parametrize("how", ["timeout", "cancel"])
@pytest.mark.parametrize(
    ("host", "started_max"),
    [(actor, 0), (service, 0), (daemon, 20)],  # a daemon processes the window of calls that it has already logged
)
def test_abandoned_calls_are_not_started(host, started_max: int, how: str, setting: str, tmp_path: Path) -> None:
    started, allowed = [], threading.Semaphore(0)

    def handle(label):
        started.append(label)
        allowed.acquire(timeout=WAIT)

    async def run() -> None:
        async with nodes_in(setting, tmp_path) as nodes:
            call = await host(nodes, handle)
            await nodes.peer.serve(f"{NAME}-clock", {"sleep": asyncio.sleep}, timeout=WAIT)
            first = asyncio.create_task(call("first", timeout=WAIT))
            try:
                await until(lambda: started)
                # One more call starts in time and blocks, so the others may already be in a batch with it.
                asyncio.get_running_loop().call_later(PATIENCE / 2, allowed.release)
                not_applied = await abandon(call, how)
                # The host counts a deadline from the call's arrival, and a cancellation has to reach it too.
                await nodes.node.call(f"{NAME}-clock.sleep", PATIENCE, timeout=WAIT)
            finally:
                allowed.release(CALLS + 2)
            await first
            await call("last", timeout=WAIT)
            assert len(started) - 3 <= started_max
            assert not set(started) & set(not_applied)

    asyncio.run(run())
