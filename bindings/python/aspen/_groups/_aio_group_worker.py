"""Runs a group's state machine as a task."""

from __future__ import annotations

import asyncio

from .. import _native
from .._base._aio_run import completions_here
from .._base._durations import Duration, to_optional_seconds
from .._base._origin import detached
from . import _machine
from ._machine import StateMachine

Worker = asyncio.Task[None]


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


async def ended(worker: asyncio.Task[None], timeout: Duration | None = None) -> None:
    """Waits until it has; one of another event loop ends there. Errors: DeadlineExceeded."""
    if worker.get_loop() is asyncio.get_running_loop():
        done, _ = await asyncio.wait([worker], timeout=to_optional_seconds(timeout))
        if not done:
            raise _machine.still_at_work()


def start(machine: StateMachine, jobs: _native.Machine) -> Worker:
    with detached():
        return asyncio.create_task(_work_until_closed(machine, jobs))


async def stop(worker: Worker) -> None:
    worker.cancel()
    await ended(worker)
