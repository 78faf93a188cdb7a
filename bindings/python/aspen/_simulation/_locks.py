"""Locks, queues and thread pools that wait in virtual time, also those that a module has made before the test.

Hosts share a module's variables, so they share the lock that guards them, and a crash frees it. A module's pools,
semaphores and asyncio locks exist once for each start of a host, as they would in its process.
"""

from __future__ import annotations

import _thread
import asyncio
import copy
import functools
import queue
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from types import BuiltinFunctionType
from typing import Any

from ._patching import Function, PerProcess, on_fibers, put, put_on_builtin, wrap
from ._scheduler import Fiber, Process, current

_acquire, _release = _thread.LockType.acquire, _thread.LockType.release


class Lock:
    def __init__(self) -> None:
        self._lock = _thread.allocate_lock()
        self._holder: Process | None = None

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        fiber = current()
        if fiber is None:
            return _acquire(self._lock, blocking, timeout)
        take = functools.partial(self._take, fiber.process)
        return take() or (bool(blocking) and fiber.park(take, None if timeout < 0 else timeout))

    __enter__ = acquire

    def _take(self, process: Process) -> bool:
        holder = self._holder
        if taken := _acquire(self._lock, False) or (holder is not None and holder is not process and holder.crashed):
            self._holder = process
        return taken

    def release(self, *exception: object) -> None:
        self._holder = None
        _release(self._lock)

    __exit__ = release

    def locked(self) -> bool:
        return self._lock.locked()

    def _at_fork_reinit(self) -> None:
        self._lock._at_fork_reinit()  # type: ignore[attr-defined]


_TWINS: dict[type, type] = {_thread.LockType: Lock, vars(_thread)["RLock"]: vars(threading)["_PyRLock"]}
_PER_PROCESS: dict[type, tuple[str, ...]] = {
    asyncio.Lock: ("_loop", "_waiters", "_locked"),
    asyncio.Condition: ("_loop", "_waiters"),
    **dict.fromkeys((asyncio.Semaphore, asyncio.BoundedSemaphore), ("_loop", "_waiters", "_value")),
    **dict.fromkeys((asyncio.Event, asyncio.Queue, asyncio.LifoQueue, asyncio.PriorityQueue), ("_loop",)),
    **dict.fromkeys((threading.Semaphore, threading.BoundedSemaphore), ("_cond", "_value")),
}
_POOL_STATE = ("_work_queue", "_idle_semaphore", "_threads", "_shutdown_lock", "_shutdown")


def _on_twin(old: set[object], real: Function, name: str) -> Function:
    """A method of a real lock. For an `old` one, fibers use a twin that lasts for the run."""

    def method(lock: object, *arguments: Any, **options: Any) -> Any:
        if lock not in old or (fiber := current()) is None:
            return real(lock, *arguments, **options)
        if lock not in fiber.scheduler.kept:
            fiber.scheduler.kept[lock] = _TWINS[type(lock)]()
        return getattr(fiber.scheduler.kept[lock], name)(*arguments, **options)

    return method


def _get(fiber: Fiber, items: queue.SimpleQueue[Any], block: bool = True, timeout: float | None = None) -> Any:
    if block and items.empty():
        fiber.park(items.qsize, timeout)
    return items.get_nowait()


@functools.cache
def _per_process(cls: type) -> type:
    initial: dict[str, Function] = {"_loop": lambda _: None, "_cond": lambda _: threading.Condition()}
    attributes = {name: PerProcess(name, initial.get(name, copy.copy)) for name in _PER_PROCESS[cls]}
    return type(cls.__name__, (cls,), attributes)


def _make_pool(real: Function, fiber: Fiber, pool: ThreadPoolExecutor, *arguments: Any, **options: Any) -> None:
    real(pool, *arguments, **options)
    vars(pool)["_aspen_maker"] = fiber.process.kept.setdefault("pools", object())


def _use_pool(real: Function, fiber: Fiber, pool: ThreadPoolExecutor, /, *arguments: Any, **options: Any) -> Any:
    kept = fiber.process.kept
    if pool not in kept and vars(pool).get("_aspen_maker", False) is not kept.get("pools"):
        kept[pool], fresh = copy.copy(pool), vars(ThreadPoolExecutor())
        vars(kept[pool]).update({name: fresh[name] for name in _POOL_STATE})
    return real(kept.get(pool, pool), *arguments, **options)


def install(undo: ExitStack, objects: dict[type, list[Any]]) -> None:
    """`objects` are those that exist, by their class."""
    put(undo, threading, "_CRLock", None)  # RLock is then made of a Lock
    # A lock that is held stands for something outside the simulation, such as a running thread.
    old = {lock for cls in _TWINS for lock in objects[cls] if repr(lock).startswith("<unlocked")}
    for cls, twin in _TWINS.items():
        names = (
            "acquire",
            "release",
            "locked",
            "__enter__",
            "__exit__",
            "_is_owned",
            "_release_save",
            "_acquire_restore",
        )
        for name in names:
            if name in vars(cls) and name in vars(twin):
                put_on_builtin(undo, cls, name, _on_twin(old, vars(cls)[name], name))
    for condition in objects[threading.Condition]:
        for name, bound in list(vars(condition).items()):
            if type(bound) is BuiltinFunctionType:
                put(undo, condition, name, getattr(bound.__self__, name))
    put_on_builtin(undo, queue.SimpleQueue, "get", on_fibers(queue.SimpleQueue.get, _get))
    for cls in _PER_PROCESS:
        for one in objects[cls]:
            one.__class__ = _per_process(cls)
            undo.callback(setattr, one, "__class__", cls)
    wrap(undo, ThreadPoolExecutor, "__init__", _make_pool)
    for name in ("submit", "shutdown"):
        wrap(undo, ThreadPoolExecutor, name, _use_pool)
