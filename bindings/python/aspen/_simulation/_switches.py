"""Varies the order of a program's threads with the seed.

Each thread has a random priority, and at a few change points the running one gets the lowest (Burckhardt et al., "A
randomized scheduler with probabilistic guarantees of finding bugs", 2010). The length of a run is not known in advance,
so the change points are lines of the user's code, not step numbers. Each line is one in a few of every ten seeds.

Computing takes no virtual time, so two handlers would never overlap. In half of the seeds, a change point therefore
also takes a moment. The library numbers all of this among the faults, and shrinks it with them.
"""

from __future__ import annotations

import functools
import linecache
import os
import random
import sys
import traceback
import zlib
from collections import Counter
from contextlib import suppress
from types import CodeType, FrameType
from typing import TYPE_CHECKING, Any

from ._world import to_c

if TYPE_CHECKING:
    from ._scheduler import Fiber, Scheduler

SWITCHES_MAX = 200
STALLED_SECONDS_MAX = 0.25  # of a run
_STALL_SECONDS = (0.004, 0.016)
_FULL_VISITS = 4  # of a line; after them, the chance falls with the visits
_VISITS_MAX = 1000  # of a line; its function then runs untraced
_FIRST_NUMBER = 1_000_000
_PACKAGE = os.path.dirname(os.path.dirname(__file__)) + os.sep
_NOT_USERS = (_PACKAGE, os.path.dirname(random.__file__) + os.sep, "<")


@functools.cache
def _is_users(path: str) -> bool:
    return not path.startswith(_NOT_USERS) and "/site-packages/" not in path and "/dist-packages/" not in path


def _is_aspens(path: str) -> bool:
    return path.startswith(_PACKAGE) and os.path.dirname(path) != os.path.dirname(__file__)


@functools.lru_cache(4096)
def _stall_at(site: str, seed: int) -> float | None:
    """None unless the site is a change point. A site has three odd seeds of every ten, which stall, and two even."""
    block, seat = divmod(seed - 1, 10)
    dealer = random.Random(f"{block} {site}")
    seats = dealer.sample(range(0, 10, 2), 3) + dealer.sample(range(1, 10, 2), 2)
    if seat not in seats or (seat >= 8 and dealer.random() < 0.8):  # two sparse seeds reach further into a long run
        return None
    return 0 if seat % 2 else dealer.uniform(*_STALL_SECONDS)


class Switches:
    """Of one run."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._seed: int = scheduler.world.seed()
        self._random = random.Random(self._seed)
        self._ranked: bool | None = None  # None until a program has a second thread
        self._second = 0
        self._visits: Counter[str] = Counter()
        self._hot: set[CodeType] = set()
        self._count = 0
        self._stalled = 0.0
        self._finishing = 0

    def add(self, parent: Fiber, child: Fiber) -> None:
        """The running fiber starts a thread."""
        if self._ranked is None:
            self._ranked = bool(self._scheduler.world.reorder(_FIRST_NUMBER, b"threads have random priorities"))
        child.is_main = False
        child.rank = self._new_rank()
        self.trace(parent)

    def sort(self, fibers: list[Fiber], now_ns: int) -> None:
        """By priority. Priorities last a second, so that no thread starves at a lock."""
        if self._ranked is None:
            return
        if self._second != now_ns // 10**9:
            self._second = now_ns // 10**9
            for fiber in fibers:
                fiber.rank = self._new_rank()
        fibers.sort(key=lambda fiber: (fiber.process.runs, fiber.rank))

    def finish(self, me: Fiber) -> None:
        """Lets the threads at change points run on until they wait, before the test injects a fault."""
        parked = self._scheduler.parked
        if any(fiber.switched for fiber in parked):
            self._finishing += 1
            me.park(lambda: not any(fiber.switched for fiber in parked))
            self._finishing -= 1

    def trace(self, fiber: Fiber) -> None:
        """On the fiber's thread. A debugger or a coverage tool may own the line events; calls then stand in."""
        if fiber.traced:
            return
        fiber.traced = True
        last: dict[CodeType, int] = {}

        def on_line(frame: FrameType, event: str, _: object) -> Any:
            if event == "line":
                self._visit(fiber, frame)
            return on_line

        def on_call(frame: FrameType, event: str, _: object) -> Any:
            if not fiber.process.runs and _is_aspens(frame.f_code.co_filename) and self._runs(fiber):
                fiber.park(lambda: True)  # its host went down at a change point
            return on_line if self._follows(frame) else None

        def on_profile(frame: FrameType, event: str, _: object) -> None:
            if event == "call" and on_call(frame, event, None):
                last.pop(frame.f_code, None)
            caller = frame.f_back if event == "call" else frame if event == "c_call" else None
            if caller is not None and self._follows(caller) and last.get(caller.f_code) != caller.f_lineno:
                last[caller.f_code] = caller.f_lineno
                self._visit(fiber, caller)

        if sys.gettrace() is None:
            for frame, _ in traceback.walk_stack(sys._getframe()):
                frame.f_trace = on_line if self._follows(frame) else None
            sys.settrace(on_call)
        elif sys.getprofile() is None:
            sys.setprofile(on_profile)

    def _new_rank(self) -> float:
        return self._random.uniform(-1, 1) if self._ranked else 0

    def _follows(self, frame: FrameType) -> bool:
        return _is_users(frame.f_code.co_filename) and frame.f_code not in self._hot

    def _runs(self, fiber: Fiber) -> bool:
        scheduler = self._scheduler
        return scheduler._holder is fiber and not (fiber.done or scheduler.stopping or fiber in scheduler.parked)

    def _visit(self, fiber: Fiber, frame: FrameType) -> None:
        code, line = frame.f_code, frame.f_lineno or 0
        # By its text, so that a replay survives an added print.
        site = f"{code.co_qualname} {linecache.getline(code.co_filename, line).strip() or line}"
        self._visits[site] = visits = self._visits[site] + 1
        if visits >= _VISITS_MAX:
            self._hot.add(code)
            frame.f_trace_lines = False
        if (stall := _stall_at(site, self._seed)) is None or self._count == SWITCHES_MAX or self._finishing:
            return
        name = f"{self._seed} {visits} {site}"
        if random.Random(name).random() >= min(0.9, _FULL_VISITS / visits) or not self._may_switch(fiber, frame):
            return
        if fiber.is_main or self._stalled + stall > STALLED_SECONDS_MAX:
            stall = 0
        number = _FIRST_NUMBER + 1 + zlib.crc32(to_c(name)) % (8 * _FIRST_NUMBER)
        how = f"stops for {stall * 1000:.0f} ms" if stall else "yields"
        text = f"a thread {how} before {os.path.basename(code.co_filename)}:{line} in {code.co_name}"
        if self._scheduler.world.reorder(number, to_c(text)):
            self._switch(fiber, stall)

    def _may_switch(self, fiber: Fiber, frame: FrameType) -> bool:
        if not (self._runs(fiber) and fiber.process.runs):
            return False
        # An import holds a real lock.
        imports = any(one.f_code.co_filename.startswith("<frozen importlib") for one, _ in traceback.walk_stack(frame))
        return not imports and any(other.process is fiber.process for other in self._scheduler.parked)

    def _switch(self, fiber: Fiber, stall: float) -> None:
        """If its host crashes meanwhile, the thread still runs on to its next call of aspen or its next wait.

        It may be inside a test's fake, which stands for a system that the crash does not reach. Nor is it unwound from
        here, which could skip the end of a `with` block.
        """
        self._count += 1
        self._stalled += stall
        fiber.rank, fiber.switched = self._count, True
        with suppress(SystemExit):
            fiber.park(lambda: self._finishing or not fiber.process.runs, stall)
        fiber.switched = False
