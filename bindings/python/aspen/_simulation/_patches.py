"""Gives fibers virtual clocks, seeded randomness, and locks, threads and event loops that wait in virtual time.

Each replacement does the real thing on any other thread, so the test runner is not affected, and objects may outlive
the simulation.
"""

from __future__ import annotations

import _thread
import asyncio
import ctypes
import functools
import gc
import os
import queue
import select
import sys
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack
from datetime import UTC, datetime, tzinfo
from types import ModuleType, SimpleNamespace
from typing import Any

from .. import _native
from .._app._app import App
from .._base import _intake
from ._loop import VirtualLoop
from ._scheduler import Fiber, NotReplayable, current

_UPTIME_NS = 1000 * 10**9  # code takes a monotonic time of zero for "never"
_ABSENT = object()
_FORBIDDEN = {
    **dict.fromkeys(("socket.bind", "socket.connect", "socket.sendto", "socket.getaddrinfo"), "uses a real socket"),
    **dict.fromkeys(("subprocess.Popen", "os.system", "os.posix_spawn", "os.fork"), "starts a process"),
    **dict.fromkeys(("_thread.start_new_thread", "_thread.start_joinable_thread"), "starts a thread with _thread"),
}


def _on_fibers(real: Callable[..., Any], simulated: Callable[..., Any]) -> Callable[..., Any]:
    """`simulated` gets the fiber, and then the arguments."""

    @functools.wraps(real)
    def either(*arguments: Any, **options: Any) -> Any:
        fiber = current()
        return real(*arguments, **options) if fiber is None else simulated(fiber, *arguments, **options)

    return either


class _Lock:
    def __init__(self) -> None:
        self._lock = lock = _thread.allocate_lock()
        self.release, self.locked = lock.release, lock.locked

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        fiber = current()
        if fiber is None or not blocking:
            return self._lock.acquire(blocking, timeout)
        take = functools.partial(self._lock.acquire, False)
        return take() or fiber.park(take, None if timeout < 0 else timeout)

    __enter__ = acquire

    def __exit__(self, *exception: object) -> None:
        self._lock.release()

    def _at_fork_reinit(self) -> None:
        self._lock._at_fork_reinit()  # type: ignore[attr-defined]


class _Poller:
    """The part of `select.epoll` that the blocking API's hosts use."""

    def __init__(self) -> None:
        self._epoll = select.epoll()
        self.register = self._epoll.register

    def poll(self, timeout: float | None, count: int) -> object:
        fiber = current()
        if fiber is None:
            return self._epoll.poll(timeout, count)
        return fiber.park(functools.partial(self._epoll.poll, 0, count), timeout)


class _PerProcess:
    """An attribute of App that each start of a host has for itself, so that one App can run on several."""

    def __init__(self, name: str, initial: Callable[[], object]) -> None:
        self._name = name
        self._initial = initial

    def __get__(self, app: App, owner: type) -> object:
        fiber = current()
        if fiber is None:
            return vars(app)[self._name]
        return fiber.process.kept.setdefault((app, self._name), self._initial())

    def __set__(self, app: App, value: Any) -> None:
        fiber = current()
        if fiber is None:
            vars(app)[self._name] = value
            return
        vars(app).setdefault(self._name, self._initial())
        fiber.process.kept[app, self._name] = value
        if self._name == "_own" and value is not None:  # an App closes its own node when the process exits
            fiber.scheduler.world.adopt(value.blocking.id.encode())


def _monotonic_ns(fiber: Fiber) -> int:
    return _UPTIME_NS + int(fiber.scheduler.world.now())


def _time_ns(fiber: Fiber) -> int:
    return fiber.scheduler.epoch_ns + int(fiber.scheduler.world.now())


def _sleep(fiber: Fiber, seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    fiber.park(bool, max(seconds, 1e-6))


def _start(fiber: Fiber, thread: threading.Thread) -> None:
    if thread.ident is not None:
        raise RuntimeError("threads can only be started once")
    vars(thread)["_aspen_fiber"] = fiber.scheduler.start(fiber.process, thread)


def _join(fiber: Fiber, thread: threading.Thread, timeout: float | None = None) -> None:
    fiber.park(lambda: not thread.is_alive(), timeout)


def _now(fiber: Fiber, cls: type[datetime], tz: tzinfo | None = None) -> datetime:
    return cls.fromtimestamp(_time_ns(fiber) / 1e9, tz)


def _wait(fiber: Fiber, op: _native.Op, timeout_ns: int = -1) -> bool:
    return op.done() or fiber.park(op.done, None if timeout_ns < 0 else timeout_ns / 1e9)


def _audit(event: str, arguments: tuple[Any, ...]) -> None:
    if event in _FORBIDDEN and (fiber := current()) is not None and not fiber.scheduler.allow_io:
        error = NotReplayable(
            f"the program {_FORBIDDEN[event]} ({event}), which a seed cannot replay; "
            "replace that part with a fake, or pass allow_io=True if it blocks and always answers alike"
        )
        fiber.scheduler.fail(error)  # also if the program catches it
        raise error


@functools.cache
def _replacements() -> dict[int, object]:
    """By the id of what they replace."""
    sys.addaudithook(_audit)
    functions: dict[Callable[..., Any], Callable[..., Any]] = {
        time.time_ns: _time_ns,
        time.time: lambda fiber: _time_ns(fiber) / 1e9,
        **dict.fromkeys((time.monotonic_ns, time.perf_counter_ns), _monotonic_ns),
        **dict.fromkeys((time.monotonic, time.perf_counter), lambda fiber: _monotonic_ns(fiber) / 1e9),
        time.sleep: _sleep,
        os.urandom: lambda fiber, size: fiber.scheduler.entropy.randbytes(size),
        asyncio.new_event_loop: lambda fiber: VirtualLoop(fiber.scheduler),
    }
    return {
        **{id(real): _on_fibers(real, simulated) for real, simulated in functions.items()},
        **dict.fromkeys((id(threading.Lock), id(_thread.allocate_lock)), _Lock),
        id(queue.SimpleQueue): vars(queue)["_PySimpleQueue"],
    }


def _set(undo: ExitStack, target: Any, name: str, value: object) -> None:
    before = vars(target).get(name, _ABSENT)
    setattr(target, name, value)
    if before is _ABSENT:
        undo.callback(delattr, target, name)
    else:
        undo.callback(setattr, target, name, before)


def _set_on_datetime(name: str, value: object) -> None:
    """The class is immutable, and a subclass in its place would not be the class of existing values."""
    gc.get_referents(vars(datetime))[0][name] = value
    ctypes.pythonapi.PyType_Modified(ctypes.py_object(datetime))


def install(undo: ExitStack) -> None:
    replacements = _replacements()
    for module_name, module in list(sys.modules.items()):  # also where `from time import time` has put them
        if type(module) is ModuleType and module_name not in ("_thread", "_queue"):
            for name in [name for name, value in list(vars(module).items()) if id(value) in replacements]:
                _set(undo, module, name, replacements[id(vars(module)[name])])
    _set(undo, threading, "_CRLock", None)  # RLock is then made of a Lock
    _set(undo, _intake, "select", SimpleNamespace(**{**vars(select), "epoll": _Poller}))

    is_alive = threading.Thread.is_alive

    def lives(fiber: Fiber, thread: threading.Thread) -> bool:
        return not own.done if (own := vars(thread).get("_aspen_fiber")) else is_alive(thread)

    methods: dict[str, Callable[..., Any]] = {"start": _start, "join": _join, "is_alive": lives}
    for name, simulated in methods.items():
        _set(undo, threading.Thread, name, _on_fibers(getattr(threading.Thread, name), simulated))
    _set(undo, _native.Op, "wait", _on_fibers(_native.Op.wait, _wait))
    for name in ("_given", "_own", "_running"):
        _set(undo, App, name, _PerProcess(name, lambda: None))
    _set(undo, App, "_lock", _PerProcess("_lock", threading.RLock))
    methods = {"now": _now, "utcnow": lambda fiber, cls: _now(fiber, cls, UTC).replace(tzinfo=None)}
    for name, simulated in methods.items():
        real = vars(datetime)[name]
        undo.callback(_set_on_datetime, name, real)
        _set_on_datetime(name, classmethod(_on_fibers(real, simulated)))
