"""Runs the daemons of one kind that this node hosts."""

from __future__ import annotations

import inspect
import io
import sys
import threading
from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Awaitable, Callable, Iterable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from contextvars import Context, copy_context
from dataclasses import dataclass, field
from functools import partial
from typing import Any, BinaryIO, NamedTuple

from .. import _native
from .._base import _origin
from .._base._arguments import to_name, to_prefixes
from .._base._callables import Bridge, awaited
from .._base._calls import Call
from .._base._dispatcher import Loop, check_function, describe
from .._base._durations import Duration, to_nanoseconds
from .._base._failure import FailureLog
from .._base._intake import SharedDispatcher
from .._base._keys import to_bytes
from .._base._lazy import asyncio
from .._base._lifetime import NodeBase
from .._base._notebook import replacing
from .._base._pool import Pool
from .._base._run import run
from .._base._types import Bytes
from .._base._values import to_integer
from .._tracing import _deferred
from .._tracing._interceptors import Operation
from ..errors import AspenError, Cancelled
from ._daemon_event import (
    EVENT_KINDS,
    PART_BYTES,
    DaemonEvent,
    Effect,
    RestoredVersion,
    Running,
    StateReader,
    StateWriter,
    in_daemon,
)

KIND_THREADS_MAX = 1024  # a daemon holds a thread only while it has work
_THREADS_KEPT = int(sys.version_info[:2] == (3, 12))  # which starts no thread at exit, when snapshots need one


class Daemon(ABC):
    """The base class of a daemon kind: `node.daemons.register("counter", Counter)`.

    A kind defines `process`, `snapshot` or `snapshot_to`, and `restore` or `restore_from`. An instance runs one method
    at a time, not always on the same thread. Any of them may be `async def`. Events are
    replayed after a crash and during a migration, so `process` must be deterministic, and its side effects can repeat.
    """

    restored_version = RestoredVersion()

    @abstractmethod
    def process(self, event: DaemonEvent) -> Bytes | None | Awaitable[Bytes | None]:
        """Handles a message or a timer and returns the reply.

        If it raises, the caller gets RemoteError and the daemon keeps running. Changes made before that stay.
        """

    def snapshot(self) -> Bytes | Awaitable[Bytes]:
        """Returns the whole state, in a format that every host of the kind can restore."""
        raise NotImplementedError

    def restore(self, state: bytes) -> None | Awaitable[None]:
        """Loads a snapshot into a new instance. `self.restored_version` is the version of the code that took it."""
        raise NotImplementedError

    def snapshot_to(self, file: BinaryIO) -> None | Awaitable[None]:
        """Replaces `snapshot` for a large state: writes it to a file that streams to the store."""
        raise NotImplementedError

    def restore_from(self, file: BinaryIO) -> None | Awaitable[None]:
        """Replaces `restore` for a large state: reads it from a file that streams from the store."""
        raise NotImplementedError

    def on_exit(self, event: DaemonEvent) -> None | Awaitable[None]:
        """The daemon `event.source` exited with the reason in `event.data`. Replayed like `process`.

        `event.kind` is "exit" for a trapped link and "down" for a monitor.
        """
        return None

    def on_control(self, event: DaemonEvent) -> None | Awaitable[None]:
        """A notice from the host. It is not replayed, so it must not change the state.

        `event.kind` is "drain", "shutdown", "backpressure_on" or "backpressure_off".
        """
        return None


Factory = Callable[[], Daemon]


class _Work(NamedTuple):
    id: int
    kind: int
    instance: int
    name: str
    data: bytes
    channel: str
    position: int
    missed: int
    event: int
    source: str
    cause: bytes
    time_ns: int
    size: int
    replaying: bool
    version: int
    headers: dict[str, str]
    handler: int


@dataclass(slots=True)
class _Instance(Running):
    daemon: Daemon | None = None
    queue: deque[_Work] = field(default_factory=deque)
    controls: int = 0  # at the front of the queue
    scheduled: bool = False  # a job in the pool will empty the queue
    destroyed: bool = False
    task: Future[None] | None = None

    def end_event(self) -> list[Effect]:
        event, self.event = self.event, None
        if event is None:
            return []
        effects, event._effects = event._effects, None
        return effects or []


def _defines(daemon: object, method: str) -> bool:
    function = getattr(daemon, method, None)
    return function is not None and getattr(function, "__func__", function) is not getattr(Daemon, method)


def _check_methods(daemon: object, name: str) -> None:
    for choices in (["process"], ["snapshot", "snapshot_to"], ["restore", "restore_from"]):
        if not any(_defines(daemon, method) for method in choices):
            raise TypeError(f"{name} has no {choices[0]}(); a daemon needs process, snapshot and restore")
    for method in ("process", "snapshot", "restore", "on_exit", "on_control"):
        if _defines(daemon, method):
            check_function(getattr(daemon, method), f"{name}.{method}")


class Host(SharedDispatcher):
    def __init__(self, node: NodeBase, kind: str, handle: _native.DaemonHost, factory: Factory, loop: Loop) -> None:
        super().__init__(node, kind, handle, loop, partial(_native.daemon_host_next, handle, 0))
        node._hosts_daemons = True
        self._failures = FailureLog()
        self._handle = handle
        self._factory = factory
        self._pool = Pool(f"aspen daemon {kind}", KIND_THREADS_MAX, _THREADS_KEPT, self._linger)
        self._instances: dict[int, _Instance] = {}
        self._lock = threading.Lock()  # guards each instance's `queue` and `scheduled`
        self._fetching: _native.Op | None = None  # of the event loop, until it is dispatched
        node._root._daemon_stores.add(node._native)
        node._root._daemon_hosts.add(self)

    def _fetch(self) -> Call[bool]:
        return Call(self._begin_fetch, self._dispatch)

    def _begin_fetch(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        self._fetching = self._next(queue, tag)
        return self._fetching

    def _finish_fetch(self) -> None:
        """Dispatches the batch that an interrupted fetch may have got: its daemons wait for those answers."""
        if (op := self._fetching) is not None:
            op.cancel()
            op.wait(-1)
            with suppress(Cancelled):
                self._fetch().finish(op)

    async def _fetch_async(self) -> bool:
        """`asyncio.run` cancels this task and waits for it. So the first cancellation begins a hand-over."""
        try:
            return await super()._fetch_async()
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if self.node.closed or task is None or task.cancelling() != 1:
                raise
        self.close()
        self._finish_fetch()
        return True

    def close_if_loop_stopped(self) -> None:
        """At exit, hands the daemons over as a blocking host. Running the loop would resume the program's tasks."""
        if self._loop is None or self._loop.is_running():
            return
        self._loop = None
        self.close()
        with suppress(AspenError):
            self._finish_fetch()
            while run(self._fetch()):
                pass

    def _dispatch(self, op: _native.Op) -> bool:
        self._fetching = None
        batch = [] if self.node.closed else _native.read_daemon_work_list(op)
        for work in map(_Work._make, batch):
            if work.kind == _native.WORK_KIND_DESTROY:
                self._destroy(work.instance)
                continue
            if work.instance not in self._instances:
                self._instances[work.instance] = _Instance()
            instance = self._instances[work.instance]
            with self._lock:
                if work.kind == _native.WORK_KIND_CONTROL:
                    instance.queue.insert(instance.controls, work)
                    instance.controls += 1
                else:
                    instance.queue.append(work)
                scheduled, instance.scheduled = instance.scheduled, True
            if not scheduled:
                self._pool.submit(work.instance, partial(Context().run, self._work, instance))
        return bool(batch)

    def _work(self, instance: _Instance) -> None:
        """Requires: a context of its own, so that an idle thread keeps nothing alive."""
        in_daemon.set(instance)
        self._work_off(instance)

    def _abandon(self) -> None:
        self._pool.close()
        for id in list(self._instances):
            self._destroy(id)

    def _destroy(self, id: int) -> None:
        """Skips the queue: the engine no longer wants those answers, and the instance may be hung."""
        if instance := self._instances.pop(id, None):
            instance.destroyed = True
            with self._lock:
                instance.queue.clear()
            self._pool.discard(id)
            if instance.task is not None:
                instance.task.cancel()

    def _work_off(self, instance: _Instance) -> None:
        while True:
            with self._lock:
                if instance.destroyed or not instance.queue:
                    instance.scheduled = False
                    return
                work = instance.queue.popleft()
                instance.controls -= work.kind == _native.WORK_KIND_CONTROL
            copy_context().run(self._carry_out, instance, work)

    def _carry_out(self, instance: _Instance, work: _Work) -> None:
        _origin.handler.set(work.handler)
        try:
            result = self._invoke(instance, work)
            if result is not None and not isinstance(result, (bytes, str)) and inspect.isawaitable(result):
                self._answer_from_loop(instance, work, result)
            else:
                self._answer(instance, work, result)
        except BaseException as error:
            self._fail(instance, work, error)

    def _invoke(self, instance: _Instance, work: _Work) -> object:
        if work.kind == _native.WORK_KIND_CREATE:
            return self._factory()
        if instance.daemon is None:
            raise RuntimeError("the daemon's constructor failed")
        if work.kind == _native.WORK_KIND_RESTORE:
            instance.restored_version = work.version
            return self._restore(instance.daemon, work)
        if work.kind == _native.WORK_KIND_SNAPSHOT:
            return self._snapshot(instance.daemon, work)
        details = EVENT_KINDS[work.event], work.source or None, work.cause, work.time_ns / 1e9
        source = work.data, work.channel or None, work.position, work.missed, work.name
        event = DaemonEvent(*source, *details, [], work.replaying, work.headers)
        if work.kind == _native.WORK_KIND_CONTROL:
            event._effects = None
            return instance.daemon.on_control(event) if _defines(instance.daemon, "on_control") else None
        instance.event = event
        if work.event <= _native.DAEMON_EVENT_TIMER:
            method = instance.daemon.process
        elif _defines(instance.daemon, "on_exit"):
            method = instance.daemon.on_exit
        else:
            return None
        if not self.node._interceptors:
            return method(event)
        operation = Operation("daemon_event", work.name, work.headers, id=str(work.position), replaying=work.replaying)
        return _deferred.handle(self.node, operation, partial(method, event))

    def _restore(self, daemon: Daemon, work: _Work) -> object:
        if not hasattr(type(daemon), "restored_version"):  # it is not derived from Daemon
            with suppress(TypeError, AttributeError):  # an immutable class
                type(daemon).restored_version = RestoredVersion()
        with io.BufferedReader(StateReader(self._handle, work.id, work.data, work.size)) as file:
            if not _defines(daemon, "restore_from"):
                return daemon.restore(file.read(work.size))
            Bridge(None).resolve(daemon.restore_from(file))  # the file blocks, so not on a shared loop
        return None

    def _snapshot(self, daemon: Daemon, work: _Work) -> object:
        if not _defines(daemon, "snapshot_to"):
            return daemon.snapshot()
        with io.BufferedWriter(StateWriter(self._handle, work.id), PART_BYTES) as file:
            Bridge(None).resolve(daemon.snapshot_to(file))
        return b""

    def _answer_from_loop(self, instance: _Instance, work: _Work, result: Awaitable[object]) -> None:
        if self._loop is None:
            return self._answer(instance, work, Bridge(None).resolve(result))

        began = False

        async def answer() -> None:
            nonlocal began
            began = True
            self._answer(instance, work, await awaited(result))

        instance.task = self._start_task(answer, partial(self._fail, instance, work))
        if instance.destroyed:  # before _destroy could see the task
            instance.task.cancel()
        try:
            instance.task.result()
        except (CancelledError, KeyboardInterrupt):
            if instance.destroyed:
                return
            if not began:  # the loop has cancelled all its tasks, and now waits for the hand-over
                return self._answer_from_loop(instance, work, result)
            # The event is half applied, so this state must never be used again. Another host replays the event.
            instance.destroyed = True
            self.close()

    def _answer(self, instance: _Instance, work: _Work, result: Any) -> None:
        answer = b""
        if work.kind == _native.WORK_KIND_CREATE:
            _check_methods(result, type(result).__name__)
            instance.daemon = result
        elif work.kind == _native.WORK_KIND_SNAPSHOT:
            answer = to_bytes(result, "the result of snapshot()")
        elif work.kind == _native.WORK_KIND_PROCESS and result is not None:
            answer = to_bytes(result, "the result of process()")
        for effect in instance.end_event():
            _native.daemon_host_emit(self._handle, work.id, *effect)
        _native.daemon_host_answer(self._handle, work.id, answer)

    def _fail(self, instance: _Instance, work: _Work, error: BaseException) -> None:
        # The engine discards them, but keeps a failed call that had any.
        for effect in instance.end_event():
            with suppress(Exception):
                _native.daemon_host_emit(self._handle, work.id, *effect)
        message = describe(error)
        if not work.replaying and not self.node.closed:
            self._failures.report(f"daemon {work.name!r}", error)
        _native.daemon_host_fail(self._handle, work.id, message)


def register(
    node: NodeBase,
    kind: str,
    factory: Factory,
    version: int,
    compatible: Iterable[int],
    names: Iterable[str],
    event_timeout: Duration | None,
    signed: bool,
    loop: Loop,
    timeout: Duration | None,
) -> Call[Host]:
    if isinstance(factory, Daemon):
        raise TypeError(f"register the class {type(factory).__name__}, not an instance of it")
    check_function(factory, "the daemon factory")
    if isinstance(factory, type):
        _check_methods(factory, factory.__name__)
    arguments = to_name(kind, "kind"), True, to_integer(version, "version", low=0), to_prefixes(names)
    if isinstance(compatible, (str, bytes)) or not isinstance(compatible, Iterable):
        raise TypeError(f"compatible is {type(compatible).__name__}; it must be a list of versions")
    versions = [to_integer(each, "a version in compatible", low=0) for each in compatible]
    options = to_nanoseconds(event_timeout, "event_timeout"), bool(signed), versions, to_nanoseconds(timeout)
    call = Call(
        partial(_native.daemon_register, node._native, *arguments, *options),
        lambda op: Host(node, kind, _native.take_daemon_host(op), factory, loop),
    )
    return replacing(call, node, ("daemons", kind), factory, only_one=True)
