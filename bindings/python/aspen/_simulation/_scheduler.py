"""Runs the threads of a simulated program one at a time, and lets virtual time pass when all of them wait.

Each is a real thread, here called a fiber, that runs only while it holds the baton. One that has to wait parks with a
condition, and gives the baton to the first parked fiber whose condition holds. An event loop is a fiber that parks
in its selector. The fibers of a paused host are passed over, and those of a crashed one never run again: as in a real
crash, no `finally` block runs. They are unwound after the run.
"""

from __future__ import annotations

import _thread
import contextvars
import gc
import itertools
import math
import random
import sys
import threading
import time
import traceback
import weakref
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, NoReturn

from ._switches import Switches
from ._world import World, to_c

BLOCKED_SECONDS_MAX = 10  # of real time, for a fiber that neither parks nor computes
COMPUTING_SECONDS_MAX = 60
_TURNS_PER_COLLECTION = 20_000
_UNWINDING_WAITS_MAX = 1000
_SECONDS_MAX = 4e9  # longer than a run can last

_fibers: dict[int, Fiber] = {}  # by thread
_start_thread = threading.Thread.start
_join_thread = threading.Thread.join


class NotReplayable(RuntimeError):
    """The program did something that a seed cannot replay, such as opening a socket."""


class Ended(SystemExit):
    """Unwinds a fiber after its run."""


def current() -> Fiber | None:
    """None on a thread that is not simulated."""
    return _fibers.get(_thread.get_ident())


@contextmanager
def _outside() -> Iterator[None]:
    """For a wait in real time."""
    me = _fibers.pop(_thread.get_ident(), None)
    try:
        yield
    finally:
        if me is not None:
            _fibers[me.thread] = me


@dataclass(eq=False)
class Process:
    """One start of a host."""

    host: int
    runs: bool = True
    crashed: bool = False
    kept: dict[object, Any] = field(default_factory=dict)  # its node, and its part of shared objects


class Fiber:
    def __init__(self, scheduler: Scheduler, process: Process) -> None:
        self.scheduler = scheduler
        self.process = process
        self.thread = 0
        self.done = False
        self.baton = _thread.allocate_lock()
        self.baton.acquire()
        self.ready: Callable[[], object] = lambda: True
        self.deadline = math.inf
        self.was_ready = False
        self.rank = 0.0  # the lowest runs first; this and the next three belong to Switches
        self.is_main = True  # of its process
        self.traced = False
        self.switched = False  # it is parked at a change point
        self._unwinding_waits = 0

    def park(self, ready: Callable[[], object], seconds: float | None = None) -> bool:
        """Waits until `ready()` is true, or for `seconds` (False). `ready` is called on any fiber."""
        scheduler = self.scheduler
        if not scheduler.ended:
            limited = seconds is not None and seconds < _SECONDS_MAX
            self.ready = ready
            self.deadline = scheduler.world.now() + math.ceil((seconds or 0) * 1e9) if limited else math.inf
            scheduler.parked.append(self)
            scheduler.pass_baton()
            self.baton.acquire()
            scheduler.join_ended()
            self.ready = bool  # lets go of what the condition refers to
        if scheduler.ended:
            self.unwind()
        return self.was_ready

    def unwind(self) -> NoReturn:
        self._unwinding_waits += 1
        if self._unwinding_waits > _UNWINDING_WAITS_MAX:  # the program catches everything, for ever
            self.scheduler.supervisor.release()
            self.baton.acquire()
        raise Ended

    def run(self, function: Callable[[], object]) -> None:
        scheduler = self.scheduler
        self.baton.acquire()
        scheduler.join_ended()
        self.thread = _thread.get_ident()
        _fibers[self.thread] = self
        scheduler.world.enter(self.process.host)
        try:
            if not scheduler.ended:
                if not self.is_main:
                    scheduler.switches.trace(self)
                contextvars.Context().run(function)
        except SystemExit:
            pass
        except BaseException as error:
            scheduler.fail(error)
        finally:
            self.done = True
            scheduler.ending = threading.current_thread()
            scheduler.pass_baton()
            del _fibers[self.thread]


class Scheduler:
    """Of one run."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.epoch_ns: int = world.epoch()
        self.entropy = random.Random(world.random())
        self.serials = itertools.count()
        self.parked: list[Fiber] = []
        self.switches = Switches(self)
        self.tasks: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()  # by serial
        self.kept: dict[object, Any] = {}  # by the patches, until the run is over
        self.ending: threading.Thread | None = None  # of the fiber that has just ended
        self.after_advance: Callable[[], None] = lambda: None
        self.allow_io = False
        self.error: BaseException | None = None
        self.stopping = False
        self.ended = False
        self.supervisor = _thread.allocate_lock()  # released when no fiber has the baton
        self.supervisor.acquire()
        self._holder: Fiber | None = None  # None while the world runs
        self._turns = 0

    def start(self, process: Process, thread: threading.Thread) -> Fiber:
        fiber, function = Fiber(self, process), thread.run

        def run() -> None:
            del thread.run
            fiber.run(function)

        thread.run = run  # type: ignore[method-assign]
        thread.daemon = True
        with _outside():
            _start_thread(thread)
        if (me := current()) is not None and me.process is process:
            self.switches.add(me, fiber)
        self.parked.append(fiber)
        return fiber

    def join_ended(self) -> None:
        """A thread frees its objects after it has passed the baton, which may close handles. Nothing may run beside."""
        if (thread := self.ending) is not None:
            self.ending = None
            with _outside():
                _join_thread(thread, BLOCKED_SECONDS_MAX)

    def fail(self, error: BaseException) -> None:
        """The run ends when the running fiber parks."""
        if self.stopping:
            return
        self.error, self.stopping = error, True
        frames = [frame for frame in traceback.extract_tb(error.__traceback__) if "/aspen/_" not in frame.filename]
        place = f"\n  at {frames[-1].filename}:{frames[-1].lineno}" if frames else ""
        self.world.fail(to_c("".join(traceback.format_exception_only(error)).rstrip() + place))

    def pass_baton(self) -> None:
        holder, self._holder = self._holder, None
        try:
            self._holder = None if self.stopping else self._choose()
        except BaseException as error:
            self.fail(error)
        if self._holder is not None:
            self._holder.baton.release()
        elif holder is current():  # otherwise the supervisor has given up on this fiber
            self.supervisor.release()

    def _choose(self) -> Fiber | None:
        self._turns += 1
        if self._turns % _TURNS_PER_COLLECTION == 0:
            gc.collect(0)  # at fixed points, because collecting a handle closes it
        while not self.stopping:
            now, until = self.world.now(), math.inf
            self.switches.sort(self.parked, now)
            for index, fiber in enumerate(self.parked):
                if fiber.process.runs or fiber.switched:
                    fiber.was_ready = bool(fiber.ready())
                    if fiber.was_ready or fiber.deadline <= now:
                        return self.parked.pop(index)
                    until = min(until, fiber.deadline)
            if self.world.advance(-1 if until == math.inf else until) != 0:
                self.stopping = True
            else:
                self.after_advance()
        return None

    def supervise(self) -> None:
        """On the caller's thread: runs the fibers until the run is over, or one of them hangs."""
        self._holder = self.parked.pop(0)
        self._holder.baton.release()
        turns, blocked, computing, used = -1, 0, 0, time.process_time()
        while not self.supervisor.acquire(timeout=1):
            before, used = used, time.process_time()
            frame = sys._current_frames().get(self._holder.thread) if self._holder is not None else None
            stack = "".join(traceback.format_stack(frame)) if frame is not None else ""
            if turns != self._turns or not stack or "bdb.py" in stack or "pydevd" in stack:  # debuggers may wait
                turns, blocked, computing = self._turns, 0, 0
            elif used - before < 0.02:
                blocked += 1
            else:
                computing += 1
            if blocked == BLOCKED_SECONDS_MAX or computing == COMPUTING_SECONDS_MAX:
                self._holder = None
                what = "blocks outside the simulation" if blocked == BLOCKED_SECONDS_MAX else "computes without waiting"
                advice = "replace that wait or I/O with a fake"
                self.fail(NotReplayable(f"a thread {what}, so virtual time cannot pass; {advice}\n{stack[-2000:]}"))
                return

    def unwind(self) -> None:
        """Ends the parked fibers, one at a time. Requires: the world has ended."""
        self.stopping = self.ended = True
        while self.parked:
            self._holder = self.parked.pop()
            self._holder.baton.release()
            self.supervisor.acquire(timeout=BLOCKED_SECONDS_MAX)
            self.join_ended()
        self.kept.clear()
        self._holder = None
