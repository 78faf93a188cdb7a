"""Groups with a state machine of the program's own, for asyncio."""

from __future__ import annotations

import asyncio
from typing import Self

from . import _machine, _native
from ._aio_run import completions_here, run
from ._lifetime import ExcType, NodeBase, Traceback
from ._machine import GroupLeader, StateMachine
from ._types import Bytes


async def _work_until_closed(machine: StateMachine, jobs: _native.Machine) -> None:
    try:
        while await _work(machine, jobs):
            pass
    except asyncio.CancelledError:
        pass  # kept by the task, it would keep `jobs`, and the engine would wait for answers


async def _work(machine: StateMachine, jobs: _native.Machine) -> bool:
    op = await completions_here().of(jobs.next)
    if op.status() != 0:
        return False
    _machine.carry_out(machine, op)
    return True


async def ended(worker: asyncio.Task[None], timeout: float | None = None) -> None:
    """Waits until it has; one of another event loop ends there. Errors: DeadlineExceeded."""
    if worker.get_loop() is asyncio.get_running_loop():
        done, _ = await asyncio.wait([worker], timeout=timeout)
        if not done:
            raise _machine.still_at_work()


class Group(_machine.GroupBase[asyncio.Task[None]]):
    """As `aspen.Group`, awaited: `async with await node.open_group(7, Sum(), found=True) as group:`.

    The machine works on the event loop that opened it, many commands at a time, and stops when that ends.
    """

    __slots__ = ()

    async def propose(self, command: Bytes, *, timeout: float | None = None) -> bytes:
        """As `aspen.Group.propose`."""
        return await run(_machine.propose(self._node, self.number, command, timeout))

    async def query(self, question: Bytes = b"", *, local: bool = False, timeout: float | None = None) -> bytes:
        """As `aspen.Group.query`."""
        ask = _machine.query_local if local else _machine.query
        return await run(ask(self._node, self.number, question, timeout))

    async def wait_online(self, *, timeout: float | None = None) -> GroupLeader:
        """As `aspen.Group.wait_online`."""
        return await run(_machine.wait(self, _native.GROUP_CONDITION_ONLINE, timeout))

    async def wait_is_leader(self, *, timeout: float | None = None) -> GroupLeader:
        """As `aspen.Group.wait_is_leader`."""
        return await run(_machine.wait(self, _native.GROUP_CONDITION_LEADER, timeout))

    async def wait_leader_changed(self, known: str | None = None, *, timeout: float | None = None) -> GroupLeader:
        """As `aspen.Group.wait_leader_changed`."""
        return await run(_machine.wait(self, _native.GROUP_CONDITION_LEADER_CHANGED, timeout, known))

    async def close(self, *, timeout: float | None = None) -> None:
        """As `aspen.Group.close`."""
        if not (self._closed or self._node.closed):
            await run(_machine.close(self._node, self.number, timeout))
            self._closed = True
        if not self._node._inherited:
            await ended(self._worker, timeout)

    async def leave(self, *, timeout: float | None = None) -> None:
        """As `aspen.Group.leave`."""
        await run(_machine.leave(self._node, self.number, timeout))
        self._closed = True
        await ended(self._worker, timeout)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, type: ExcType, value: BaseException | None, traceback: Traceback) -> None:
        await self.close()


async def open_group(
    node: NodeBase, number: int, machine: StateMachine, found: bool, timeout: float | None
) -> Group:
    opening = _machine.Opening(node, number, machine, found, timeout)
    worker = asyncio.create_task(_work_until_closed(machine, opening.jobs))
    node._workers.add(worker)
    try:
        await run(opening)
    except BaseException:
        if opening.has_opened():
            await run(_machine.close(node, number, None))
        worker.cancel()
        await ended(worker)
        raise
    return Group(node, number, worker)
