"""Runs the calls of one kind of actors. Each call gets a new object, made from the state that came with it."""

from __future__ import annotations

import inspect
from contextvars import Context, copy_context
from functools import partial
from typing import Any, NamedTuple, Protocol

from .. import _native
from .._base import _origin
from .._base._callables import Bridge, awaited
from .._base._calls import Call
from .._base._dispatcher import Loop, describe
from .._base._durations import Duration, to_nanoseconds
from .._base._failure import FailureLog
from .._base._intake import SharedDispatcher
from .._base._lazy import asyncio
from .._base._lifetime import NodeBase
from .._base._notebook import replacing
from .._base._pool import Pool
from .._payload._encoder import to_json
from .._payload._handlers import annotation_error
from .._tracing import _deferred
from .._tracing._interceptors import Operation
from ._actor_class import ActorClass, actor_class, has_declared_state
from ._actor_context import ActorContext, Effect, in_actor
from ._lazy import _legacy_formats
from ._state import DeclaredFormat, SnapshotFormat

_THREADS_MAX = 1024
_STATE_BYTES_MAX: int = _native.limits()["ACTOR_STATE_BYTES"]
_NOT_AWAITABLE = frozenset((type(None), bool, int, float, str, list, dict))


class StateFormat(Protocol):
    def load(self, state: bytes | None, version: int) -> Any:
        """The result has the object as `instance`. The state of a new actor is None."""

    def save(self, loaded: Any) -> bytes: ...


class _Work(NamedTuple):
    id: int
    actor: str
    method: str
    params: bytes
    state: bytes
    is_new: bool
    version: int
    follows: bool
    timer: str
    headers: dict[str, str]
    timeout_ns: int
    handler: int
    key: str


class Host(SharedDispatcher):
    def __init__(
        self, node: NodeBase, cls: ActorClass, state: StateFormat, handle: _native.ActorHost, loop: Loop
    ) -> None:
        super().__init__(node, cls.kind, handle, loop, partial(_native.actor_host_next, handle, 0))
        node._hosts_daemons = True
        self._class = cls
        self._state = state
        self._handle = handle
        self._pool = Pool(f"aspen actor {cls.kind}", _THREADS_MAX, fetch=self._linger)
        self._failures = FailureLog()
        self._bridges: dict[Bridge, None] = {}  # ordered, for replays

    def _dispatch(self, op: _native.Op) -> bool:
        batches: list[list[_Work]] = []
        for work in map(_Work._make, [] if self.node.closed else _native.read_actor_work_list(op)):
            if not work.follows:
                batches.append([])
            batches[-1].append(work)
        for batch in batches:
            # A context of its own, so that an idle thread keeps nothing alive.
            self._pool.submit(batch[0].id, partial(Context().run, self._work_off, batch))
        return bool(batches)

    def _abandon(self) -> None:
        self._pool.close()
        for bridge in list(self._bridges):
            bridge.cancel()

    def _work_off(self, batch: list[_Work]) -> None:
        state, version = None if batch[0].is_new else batch[0].state, batch[0].version
        for work in batch:
            effects: list[Effect] = []
            context = ActorContext(
                self.name, work.actor, work.timer or None, work.headers, self.node._native, work.id, effects, work.key
            )
            lifetime = _native.Lifetime(work.handler, work.timeout_ns) if self.inherit_lifetime else None
            in_actor.set(context)
            _origin.handler.set(lifetime or work.handler)
            try:
                reply, after = copy_context().run(self._run, work, state, version)
                for effect in effects:
                    _native.actor_host_emit(self._handle, work.id, *effect)
                _native.actor_host_answer(self._handle, work.id, reply, after)
                if len(after) <= _STATE_BYTES_MAX:
                    state, version = after, self._class.version
            except BaseException as error:
                if self.node.closed:
                    return
                _native.actor_host_fail(self._handle, work.id, describe(error))
                self._failures.report(f"{work.method!r} of the actor {self.name + '/' + work.actor!r}", error)
            finally:
                context._effects = None
                if lifetime is not None:
                    lifetime.end()

    def _run(self, work: _Work, state: bytes | None, version: int) -> tuple[bytes, bytes]:
        method = self._class.method(work.method)
        loaded = self._state.load(state, version)
        if self.node._interceptors:
            operation = Operation("actor_method", f"{self.name}.{work.method}", work.headers, id=work.actor)
            result = _deferred.handle(self.node, operation, partial(method.call, loaded.instance, work.params))
        else:
            result = method.call(loaded.instance, work.params)
        if type(result) not in _NOT_AWAITABLE:
            if work.timeout_ns and inspect.isawaitable(result):
                result = asyncio.wait_for(awaited(result), work.timeout_ns / 1e9)
            self._bridges[bridge := Bridge(self._loop)] = None
            try:
                result = bridge.resolve(result)
            finally:
                del self._bridges[bridge]
        return to_json(result, "result", method.returns_containers), self._state.save(loaded)


def _state_format(cls: type, actor: ActorClass, release: str) -> StateFormat:
    """Errors: TypeError, for a class whose state cannot be stored."""
    try:
        if not has_declared_state(cls, release):
            return _legacy_formats.state_format(cls, actor, release)
        return (SnapshotFormat if actor.has_format else DeclaredFormat)(cls, actor.version)
    except (NameError, TypeError) as error:
        raise annotation_error(f"the state of {cls.__name__}", error) from None


def register(
    node: NodeBase,
    cls: type,
    release: str,
    partitions: int,
    retry_for: Duration | None,
    loop: Loop,
    timeout: Duration | None,
) -> Call[Host]:
    """`retry_for` applies if the class states none."""
    declared = actor_class(cls, has_declared_state(cls, release))
    state = _state_format(cls, declared, release)
    declared.check_constructor()
    kind, version, method_timeout_ns, method_timeouts, idle_expiry_ns = declared.declared[:5]
    options = version, True, list(declared.methods), method_timeout_ns, method_timeouts, idle_expiry_ns
    if (retry_for_ns := declared.declared.retry_for_ns) is None:
        retry_for_ns = to_nanoseconds(retry_for, "retry_for")
    told = retry_for_ns, partitions, declared.declared.stray_calls
    call = Call(
        partial(
            _native.actor_register, node._native, kind, *options, _THREADS_MAX // 2, *told, to_nanoseconds(timeout)
        ),
        lambda op: Host(node, declared, state, _native.take_actor_host(op), loop),
    )
    return replacing(call, node, ("actors", kind), cls, only_one=True)
