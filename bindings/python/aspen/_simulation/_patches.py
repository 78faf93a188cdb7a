"""Gives fibers virtual clocks, seeded randomness, and locks, threads and event loops that wait in virtual time.

Each replacement does the real thing on any other thread, so the test runner is not affected, and objects may outlive
the simulation.
"""

from __future__ import annotations

import _thread
import asyncio
import functools
import gc
import importlib
import re
import select
import selectors
import sys
import threading
from collections import defaultdict
from concurrent import futures
from contextlib import ExitStack, suppress
from types import ModuleType, SimpleNamespace
from typing import Any

from .. import _native
from .._app._app import App
from .._base import _intake
from .._base._lifetime import NodeBase
from . import _locks, _sources
from ._loop import VirtualLoop
from ._patching import Function, PerProcess, on_fibers, put, wrap
from ._scheduler import Fiber, NotReplayable, current

_FORBIDDEN = {
    **dict.fromkeys(("socket.bind", "socket.connect", "socket.sendto", "socket.getaddrinfo"), "uses a real socket"),
    **dict.fromkeys(("subprocess.Popen", "os.system", "os.posix_spawn", "os.fork"), "starts a process"),
    **dict.fromkeys(("_thread.start_new_thread", "_thread.start_joinable_thread"), "starts a thread with _thread"),
}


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


class _OwnNode(PerProcess):
    def __set__(self, instance: object, value: Any) -> None:
        super().__set__(instance, value)
        if value is not None and (fiber := current()):  # an App closes its own node when the process exits
            fiber.scheduler.world.adopt(value.blocking.id.encode())


def _start(fiber: Fiber, thread: threading.Thread) -> None:
    if thread.ident is not None:
        raise RuntimeError("threads can only be started once")
    vars(thread)["_aspen_fiber"] = fiber.scheduler.start(fiber.process, thread)


def _join(fiber: Fiber, thread: threading.Thread, timeout: float | None = None) -> None:
    fiber.park(lambda: not thread.is_alive(), timeout)


def _is_alive(real: Function, fiber: Fiber, thread: threading.Thread) -> bool:
    return not own.done if (own := vars(thread).get("_aspen_fiber")) else bool(real(thread))


def _select(real: Function, fiber: Fiber, selector: selectors.BaseSelector, timeout: float | None = None) -> Any:
    if timeout == 0 or (fiber.scheduler.allow_io and selector.get_map()):
        return real(selector, timeout)
    fiber.park(lambda: real(selector, 0), timeout)
    return real(selector, 0)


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


def _keep_handle(real: Function, fiber: Fiber, op: _native.Op) -> object:
    """A handle that the test drops would be closed by the garbage collector, which would hide the leak."""
    handle = real(op)
    if fiber.process.host == 0:
        fiber.scheduler.kept[handle] = None
    return handle


def _keep_node(real: Function, fiber: Fiber, node: NodeBase, *arguments: Any) -> None:
    real(node, *arguments)
    if fiber.process.host == 0:
        fiber.scheduler.kept[node] = None


def _hash_by_serial(undo: ExitStack, cls: type) -> None:
    """Gives sets of its new objects the same order in every run."""
    serials: dict[int, int] = {}  # by address

    def construct(real: Function, fiber: Fiber, instance: object, /, *arguments: Any, **options: Any) -> None:
        serials[id(instance)] = next(fiber.scheduler.serials)
        real(instance, *arguments, **options)

    wrap(undo, cls, "__init__", construct)
    put(undo, cls, "__hash__", lambda instance: serials.get(id(instance), object.__hash__(instance)))


@functools.cache
def _replacements() -> dict[int, object]:
    """By the id of what they replace."""
    sys.addaudithook(_audit)
    return {
        id(asyncio.new_event_loop): on_fibers(asyncio.new_event_loop, lambda fiber: VirtualLoop(fiber.scheduler)),
        **dict.fromkeys((id(threading.Lock), id(_thread.allocate_lock)), _locks.Lock),
    }


def install(undo: ExitStack) -> None:
    objects: dict[type, list[Any]] = defaultdict(list)
    for one in gc.get_objects():
        if type(type(one)) is type:  # another metaclass may make its classes unhashable
            objects[type(one)].append(one)
    _sources.install(undo, objects)
    _locks.install(undo, objects)
    replacements = _replacements()
    for module_name, module in list(sys.modules.items()):  # also where `from threading import Lock` has put them
        if type(module) is ModuleType and module_name != "_thread":
            for name in [name for name, value in list(vars(module).items()) if id(value) in replacements]:
                put(undo, module, name, replacements[id(vars(module)[name])])
    put(undo, _intake, "select", SimpleNamespace(**{**vars(select), "epoll": _Poller}))
    for selector in (selectors.EpollSelector, selectors.PollSelector):
        wrap(undo, selector, "select", _select)

    put(undo, threading.Thread, "start", on_fibers(threading.Thread.start, _start))
    put(undo, threading.Thread, "join", on_fibers(threading.Thread.join, _join))
    wrap(undo, threading.Thread, "is_alive", _is_alive)
    for cls in (threading.Thread, futures.Future, vars(asyncio.tasks)["_GatheringFuture"]):
        _hash_by_serial(undo, cls)
    if "anyio" in sys.modules:  # it cancels nested scopes in the order of a set
        with suppress(ImportError, AttributeError):
            _hash_by_serial(undo, importlib.import_module("anyio._backends._asyncio").CancelScope)

    put(undo, _native.Op, "wait", on_fibers(_native.Op.wait, _wait))
    for owner in (_native, _native.Op):
        for name in [name for name in vars(owner) if re.fullmatch("take_.*(subscription|watch)", name)]:
            wrap(undo, owner, name, _keep_handle)
    wrap(undo, NodeBase, "__init__", _keep_node)
    for name in ("_given", "_running"):  # so that one App can run on several hosts
        put(undo, App, name, PerProcess(name, lambda _: None))
    put(undo, App, "_own", _OwnNode("_own", lambda _: None))
    put(undo, App, "_lock", PerProcess("_lock", lambda _: threading.RLock()))
