"""Virtual clocks and seeded randomness."""

from __future__ import annotations

import _random
import os
import random
import select
import signal
import sys
import tempfile
import time
import uuid
from contextlib import ExitStack
from datetime import UTC, date, datetime, tzinfo
from functools import partial
from types import BuiltinFunctionType
from typing import Any

from ._patching import Function, copy_builtin, on_fibers, put, put_on_builtin, redirect, wrap
from ._scheduler import Fiber, NotReplayable, Scheduler

_UPTIME_NS = 1000 * 10**9  # code takes a monotonic time of zero for "never"
_UUID_NODE = 1 << 40  # with the multicast bit, which no network card has


def _monotonic_ns(fiber: Fiber) -> int:
    return _UPTIME_NS + int(fiber.scheduler.world.now())


def _time_ns(fiber: Fiber) -> int:
    return fiber.scheduler.epoch_ns + int(fiber.scheduler.world.now())


def _clock_ns(fiber: Fiber, clock: int) -> int:
    return _time_ns(fiber) if clock == time.CLOCK_REALTIME else _monotonic_ns(fiber)


def _sleep(fiber: Fiber, seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    fiber.park(bool, max(seconds, 1e-6))


def _select(real: Function, fiber: Fiber, read: Any, write: Any, urgent: Any, timeout: float | None = None) -> Any:
    if fiber.scheduler.allow_io and (read or write or urgent):
        return real(read, write, urgent, timeout)
    if timeout != 0:
        fiber.park(lambda: any(real(read, write, urgent, 0)), timeout)
    return real(read, write, urgent, 0)


def _now(fiber: Fiber, cls: type[datetime], tz: tzinfo | None = None) -> datetime:
    return cls.fromtimestamp(_time_ns(fiber) / 1e9, tz)


def _at_now(real: Function) -> Function:
    """For a function whose argument is a Unix time, by default the present."""
    return lambda fiber, seconds=None: real(_time_ns(fiber) / 1e9 if seconds is None else seconds)


def _bytes(fiber: Fiber, size: int, flags: int = 0) -> bytes:
    return fiber.scheduler.entropy.randbytes(size)


def _alarm(fiber: Fiber, seconds: float, interval: float = 0) -> int:
    if seconds == 0:
        return 0
    error = NotReplayable("the program sets a real timer with `signal`; use asyncio.timeout or threading.Timer")
    fiber.scheduler.fail(error)
    raise error


def _functions() -> list[tuple[Function, Function]]:
    strftime, asctime = copy_builtin(time.strftime), copy_builtin(time.asctime)
    functions: dict[Function, Function] = {
        **{real: _at_now(copy_builtin(real)) for real in (time.gmtime, time.localtime, time.ctime)},
        time.strftime: lambda fiber, format, when=None: strftime(format, when or time.localtime()),
        time.asctime: lambda fiber, when=None: asctime(when or time.localtime()),
        time.time_ns: _time_ns,
        time.time: lambda fiber: _time_ns(fiber) / 1e9,
        **dict.fromkeys((time.monotonic_ns, time.perf_counter_ns), _monotonic_ns),
        **dict.fromkeys((time.monotonic, time.perf_counter), lambda fiber: _monotonic_ns(fiber) / 1e9),
        **dict.fromkeys((time.process_time_ns, time.thread_time_ns), lambda fiber: 0),  # computing takes no time
        **dict.fromkeys((time.process_time, time.thread_time), lambda fiber: 0.0),
        os.times: lambda fiber: os.times_result((0.0, 0.0, 0.0, 0.0, _monotonic_ns(fiber) / 1e9)),
        time.clock_gettime_ns: _clock_ns,
        time.clock_gettime: lambda fiber, clock: _clock_ns(fiber, clock) / 1e9,
        time.sleep: _sleep,
        select.select: partial(_select, copy_builtin(select.select)),
        **dict.fromkeys((os.urandom, getattr(os, "getrandom", os.urandom)), _bytes),
        signal.alarm: _alarm,
        signal.setitimer: lambda fiber, which, *times: (_alarm(fiber, *times), 0.0),
    }
    if ssl := sys.modules.get("ssl"):  # asyncio has imported it, if this Python has it
        functions[ssl.RAND_bytes] = _bytes
    return list(functions.items())


_FUNCTIONS = _functions()


def _seed(real: Function, fiber: Fiber, generator: random.Random, number: object = None) -> None:
    real(generator, fiber.scheduler.entropy.getrandbits(128) if number is None else number)
    fiber.scheduler.kept[id(generator)] = "seeded"


def _draw(generator: random.Random, real: Function, fiber: Fiber, *arguments: object) -> Any:
    """From a generator that is older than the run."""
    if id(generator) not in fiber.scheduler.kept:
        generator.seed()
    return real(*arguments)


def _import(real: Function, fiber: Fiber, name: str, *rest: object) -> Any:
    """Only the first run imports a module, so what that does must not affect the run."""
    if name in sys.modules:
        return real(name, *rest)
    scheduler = fiber.scheduler
    with ExitStack() as undo:
        undo.callback(random.setstate, random.getstate())
        put(undo, scheduler, "entropy", random.Random(int.from_bytes(name.encode())))
        put(undo, scheduler, "allow_io", True)
        random.seed()
        return real(name, *rest)


def begin_run(undo: ExitStack, scheduler: Scheduler) -> None:
    # A UUID with a time is always later than the last one, which another run has made.
    for name in [name for name in vars(uuid) if name.startswith("_last_timestamp")]:
        put(undo, uuid, name, None)
    put(undo, uuid, "_generate_time_safe", None)  # libuuid reads the real clock
    put(undo, uuid, "_node", _UUID_NODE)
    seed = scheduler.entropy.getrandbits(32)
    if numpy := sys.modules.get("numpy"):
        legacy = numpy.random
        undo.callback(legacy.set_state, legacy.get_state())
        legacy.seed(seed)


def install(undo: ExitStack, objects: dict[type, list[Any]]) -> None:
    """`objects` are those that exist, by their class."""
    clocks: dict[str, tuple[type, Function]] = {
        "now": (datetime, _now),
        "utcnow": (datetime, lambda fiber, cls: _now(fiber, cls, UTC).replace(tzinfo=None)),
        "today": (date, lambda fiber, cls: cls.fromtimestamp(_time_ns(fiber) / 1e9)),
    }
    for name, (owner, simulated) in clocks.items():
        put_on_builtin(undo, owner, name, classmethod(on_fibers(vars(owner)[name], simulated)))
    for bound in objects[BuiltinFunctionType]:
        if bound.__name__ in clocks and isinstance(bound.__self__, type) and issubclass(bound.__self__, date):
            redirect(undo, bound, vars(clocks[bound.__name__][0])[bound.__name__].__get__(None, bound.__self__))
    for builtin, simulated in _FUNCTIONS:
        if type(builtin) is BuiltinFunctionType:  # otherwise the program has its own fake
            redirect(undo, builtin, on_fibers(copy_builtin(builtin), simulated))

    seed = _random.Random.seed
    put_on_builtin(undo, _random.Random, "seed", on_fibers(seed, partial(_seed, seed)))
    tempfile.gettempdir()
    names = vars(tempfile)["_get_candidate_names"]().rng  # stay real, because files outlast a run
    for generator in objects[random.Random]:
        if generator is not names and generator is not vars(random)["_inst"]:
            undo.callback(generator.setstate, generator.getstate())
            for name in ("random", "getrandbits"):
                wrap(undo, generator, name, partial(_draw, generator))
    wrap(undo, sys.modules["_frozen_importlib"], "_find_and_load", _import)
