"""Runs a test for each seed. The library chooses the runs, shrinks a failure and writes the report."""

from __future__ import annotations

import asyncio
import gc
import itertools
import logging
import os
import random
import shlex
import sys
import threading
from collections.abc import Awaitable, Callable
from contextlib import ExitStack
from unittest import SkipTest, mock

from .._base import _lifetime
from .._base._defaults import stated_release
from .._base._durations import Duration, to_nanoseconds
from ..errors import InvalidArgument
from . import _patches, _sources
from ._scheduler import Process, Scheduler
from ._simulation import Simulation
from ._world import World

Test = Callable[[Simulation], Awaitable[object]]

_SETTLE_SECONDS = 0.1
_RUNS_PER_COLLECTION = 20
_PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep

_runs = itertools.count(1)  # of all tests


class SimulationFailed(AssertionError):
    """Its text has the seed, the faults, the command that replays the run, and the timeline's path."""


def run(
    test: Test,
    *,
    seeds: int | range | str = "1..10",
    members: int = 3,
    busy_max: Duration | None = None,
    allow_io: bool = False,
    defaults: str | None = None,
    name: str | None = None,
    command: str | None = None,
) -> str:
    """Awaits `test(simulation)` once for each seed, and more often to shrink a failure. Raises SimulationFailed.

    A run fails after `busy_max` virtual seconds that could not be skipped, by default an hour. `allow_io` permits
    real sockets and processes. `command` replays the test, with {seeds} in place of the seeds.
    `defaults` acts as $ASPEN_DEFAULTS during the test.

    The seeds "exhaustive" try the orders of the program's operations. The result then says how many schedules there
    were and whether the search finished; otherwise it is empty.
    """
    __tracebackhide__ = True
    if type(members) is not int or not 0 < members < 2**32:
        raise InvalidArgument(f"members is {members!r}; 1 to 9")
    if isinstance(seeds, range) and seeds.step == 1:
        seeds = f"{seeds.start}..{seeds.stop - 1}"
    command = command or f"ASPEN_SIMULATION=1 ASPEN_SIM_SEEDS={{seeds}} {shlex.join(sys.orig_argv)}"
    name = name or getattr(test, "__name__", "test")
    release = stated_release(defaults)
    world = World(members, str(name), str(seeds), command, to_nanoseconds(busy_max, "busy_max"), release)
    error = None
    with ExitStack() as undo:
        undo.callback(world.free)
        undo.callback(random.setstate, random.getstate())
        if defaults:
            undo.enter_context(mock.patch.dict(os.environ, ASPEN_DEFAULTS=release))
        _patches.install(undo)
        if gc.isenabled():
            gc.disable()
            undo.callback(gc.enable)
        while world.next():
            error = _run_once(world, test, members, allow_io)
            if isinstance(error, KeyboardInterrupt | SkipTest) or type(error).__name__ in ("Skipped", "XFailed"):
                raise error  # type: ignore[misc]
            if next(_runs) % _RUNS_PER_COLLECTION == 0:
                gc.collect()  # the garbage of runs holds file descriptors
        report = world.report().decode(errors="replace")
        summary: str = world.summary().decode()
    if report:
        raise SimulationFailed(report.rstrip()) from error
    return summary


def _run_once(world: World, test: Test, members: int, allow_io: bool) -> BaseException | None:
    gc.collect(0)
    scheduler = Scheduler(world)
    scheduler.allow_io = allow_io
    simulation = Simulation(scheduler, members)
    random.seed(world.random())
    with mock.patch.dict(os.environ, ASPEN_TICKET=simulation.ticket, ASPEN_STORE=""), ExitStack() as undo:
        _sources.begin_run(undo, scheduler)
        thread = threading.Thread(target=lambda: asyncio.run(_main(scheduler, simulation, test)), name="test")
        scheduler.start(Process(0), thread)
        try:
            scheduler.supervise()
        except BaseException as interrupt:
            scheduler.fail(interrupt)
            scheduler.supervisor.acquire(timeout=1)
            raise
        finally:
            _end(scheduler)
    return scheduler.error


def _end(scheduler: Scheduler) -> None:
    scheduler.stopping = True
    scheduler.join_ended()
    scheduler.world.end()
    for node in list(_lifetime._open):
        node._mark_closed()
    level = logging.root.manager.disable
    logging.disable()  # every handler is about to fail
    try:
        scheduler.unwind()
    finally:
        logging.disable(level)


async def _main(scheduler: Scheduler, simulation: Simulation, test: Test) -> None:
    try:
        await test(simulation)
        await asyncio.sleep(_SETTLE_SECONDS)
        _check_tasks()
        gc.collect(0)
        while not scheduler.world.settle():
            simulation._follow_hosts()
            await asyncio.sleep(_SETTLE_SECONDS)
        for task in list(scheduler.tasks.values()):  # asyncio reports only those that nobody refers to
            if task._log_traceback:
                task.result()
    except BaseException as error:
        scheduler.fail(error)
    scheduler.stopping = True


def _check_tasks() -> None:
    left = []
    for task in asyncio.all_tasks():
        code = getattr(task.get_coro(), "cr_code", None)
        if code is not None and not code.co_filename.startswith(_PACKAGE) and not task.cancelling():
            left.append(code.co_qualname)
    if left:
        raise AssertionError(f"the test has leaked tasks: {', '.join(sorted(left))}; await or cancel each one")
