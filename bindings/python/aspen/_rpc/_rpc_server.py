"""Runs the handlers of a service."""

from __future__ import annotations

import contextvars
import inspect
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator, Mapping
from contextlib import ExitStack
from functools import partial
from typing import Any

from .. import _native
from .._base import _run
from .._base._arguments import to_name
from .._base._callables import Bridge, awaited
from .._base._calls import Call, _nothing
from .._base._defaults import defaults_of
from .._base._dispatcher import Loop, check_function, describe, is_async, log
from .._base._durations import Duration, to_nanoseconds, to_wait_ns
from .._base._failure import FailureLog, stack_of
from .._base._intake import SharedDispatcher
from .._base._lazy import _aio_run, asyncio
from .._base._lifetime import NodeBase
from .._base._notebook import replacing
from .._base._origin import handler as running_handler
from .._base._origin import parent
from .._base._pool import Pool
from .._base._reader import Source
from .._base._values import to_count
from .._tracing import _deferred
from .._tracing._interceptors import Operation
from ..errors import BadRequest, Cancelled, Shutdown
from ._rpc import decode, encode, read_parts
from ._rpc_abandoned import StreamPlace
from ._rpc_context import CallContext, RetryElsewhere, StatusError, current
from ._rpc_nested import Parent
from ._rpc_requests import RequestType

Handlers = Mapping[str, Callable[[Any], object]]
Methods = dict[str, tuple[Callable[[Any], object], RequestType]]
Limits = tuple[int, int, int, bool]  # concurrency, queue, grace period in nanoseconds, `tells_address`

METHOD_THREADS_MAX = 256  # per method, so that one that hangs cannot starve the others
_PLAIN_REPLIES = frozenset((type(None), bool, int, float, str, bytes, list, dict))  # skip the slow isinstance checks


class Server(SharedDispatcher):
    # Set them before it runs.
    inherit_deadline = False
    send_stacks = False
    _is_intake_optional = True
    _context: contextvars.Context  # of the fetching thread, whichever thread dispatches

    def __init__(
        self, node: NodeBase, name: str, handle: _native.Service, handlers: Methods, loop: Loop, concurrency_max: int
    ) -> None:
        super().__init__(node, name, handle, loop, partial(_native.service_next, handle, 0))
        self._handle = handle
        self._handlers = handlers
        self._pools = {
            method: Pool(f"aspen {name}.{method}", max(METHOD_THREADS_MAX, concurrency_max), fetch=self._linger)
            for method, (handler, _) in handlers.items()
            if loop is None or not is_async(handler)
        }
        self._calls: dict[int, CallContext] = {}  # neither answered nor cancelled
        self._failures = FailureLog()
        self._stops_abandoned = defaults_of(node._release).abandoned_streams == "release"

    def drain(self, grace: Duration | None, timeout: Duration | None) -> Call[None]:
        grace_ns = to_wait_ns(grace, "grace")
        return Call(partial(_native.service_drain_within, self._handle, grace_ns, to_nanoseconds(timeout)), _nothing)

    def run(self) -> None:
        self._context = contextvars.copy_context()
        super().run()

    def _dispatch(self, op: _native.Op) -> bool:
        requests = _native.read_rpc_request_list(op)
        for request in requests:
            id, kind, method, data, encoding = request[:5]
            if kind == _native.REQUEST_KIND_CANCEL:
                self._cancel(id)
                continue
            call = self._calls[id] = CallContext(request, self._handle)
            if self.inherit_deadline:
                call._as_parent = Parent(call._deadline)
                if self.inherit_lifetime:
                    call._origin = call._as_parent.lifetime = _native.Lifetime(request[9], request[6])
            invoke = partial(self._intercept if self.node._interceptors else self._invoke, call, data, encoding)
            if pool := self._pools.get(method):
                context = contextvars.copy_context() if self._loop else self._context.copy()
                try:
                    pool.submit_or_raise(id, partial(context.run, self._answer, call, invoke))
                except RuntimeError as error:
                    self._fail(call, error)
            else:  # only an asyncio node has such handlers, and it dispatches on its event loop
                job = self._contained(partial(self._answer_async, call, invoke), partial(self._fail, call))
                call._task = asyncio.create_task(job)
        return bool(requests)

    def _abandon(self) -> None:
        for pool in self._pools.values():
            pool.close()
        for id in list(self._calls):
            self._cancel(id)

    def _cancel(self, id: int) -> None:
        if call := self._calls.pop(id, None):
            call._cancel()
            pool = self._pools.get(call.method)
            if (pool is not None and pool.discard(id)) or call._task is not None:
                self._give_up(call)

    def _give_up(self, call: CallContext) -> None:
        """Answers for a handler that will not, which frees its place under the concurrency limit."""
        if call._task is not None:
            call._task.cancel()
        _native.service_fail(self._handle, call._id, "CancelledError")

    def _intercept(self, call: CallContext, data: bytes, encoding: int) -> object:
        current.set(call)
        running_handler.set(call._origin)
        parent.set(call._as_parent)
        operation = Operation("method", f"{self.name}.{call.method}", call.headers, call.caller)
        return _deferred.handle(self.node, operation, partial(self._invoke, call, data, encoding), call._streams_reply)

    def _invoke(self, call: CallContext, data: bytes, encoding: int) -> object:
        current.set(call)
        running_handler.set(call._origin)
        if call._as_parent is not None:
            parent.set(call._as_parent)
        handler, takes = self._handlers[call.method]
        if call._streams_request:
            fetch = partial(_native.service_receive, self._handle, call._id)
            request = takes.from_parts(Source(self.node, "the request", ExitStack(), fetch, read_parts, finite=True))
        else:
            request = takes.from_value(decode(data, encoding))
        call._started = True
        return handler(request)

    def _answer(self, call: CallContext, invoke: Callable[[], object]) -> None:
        try:
            if call._streams_reply and isinstance(call._origin, int) and self._stops_abandoned:
                call._origin = reads = _native.Lifetime.for_reads(call._origin)
                call._when_cancelled(reads.end)
            result = invoke()
            if type(result) in _PLAIN_REPLIES:
                self._reply(call, result)
            elif inspect.isawaitable(result) or isinstance(result, AsyncIterator):
                self._move_to_loop(call, lambda: result)
            elif isinstance(result, Iterator):
                self._stream(call, result)
            else:
                self._reply(call, result)
        except BaseException as error:
            self._fail(call, error)

    def _stream(self, call: CallContext, parts: Iterator[object]) -> None:
        with StreamPlace(self._pools[call.method]) as place:
            try:
                _require_streaming(call)
                call._when_cancelled(place.abandon)
                for part in parts:
                    _run.run(self._send(call, part))
            finally:
                _close_iterator(parts)
        self._finish(call)

    def _move_to_loop(self, call: CallContext, invoke: Callable[[], object]) -> None:
        if self._loop is None:
            return self._answer_on_thread(call, invoke)
        call._task = self._start_task(partial(self._answer_async, call, invoke), partial(self._fail, call))
        if call.cancelled:  # before _cancel could see the task
            self._give_up(call)

    def _answer_on_thread(self, call: CallContext, invoke: Callable[[], object]) -> None:
        call._task = bridge = Bridge(None)
        if call.cancelled:  # before _cancel could see the bridge
            self._give_up(call)
        try:
            bridge.resolve(self._answer_async(call, invoke))
        except asyncio.CancelledError:
            if not call.cancelled:
                raise

    async def _answer_async(self, call: CallContext, invoke: Callable[[], object]) -> None:
        result = await awaited(invoke())
        if type(result) in _PLAIN_REPLIES:
            return self._reply(call, result)
        if isinstance(result, Iterator):
            result = _as_async(result)
        if isinstance(result, AsyncIterator):
            try:
                _require_streaming(call)
                async for part in result:
                    await _aio_run.run(self._send(call, part))
            finally:
                if isinstance(result, AsyncGenerator):
                    await result.aclose()
                _close_iterator(result)
            self._finish(call)
        else:
            self._reply(call, result)

    def _send(self, call: CallContext, part: object) -> Call[None]:
        return call._send(*encode(part, "part", self._handlers[call.method][1].returns_containers))

    def _reply(self, call: CallContext, reply: object) -> None:
        body = encode(reply, "reply", self._handlers[call.method][1].returns_containers)
        _native.service_reply(self._handle, call._id, *body)
        self._forget(call)

    def _finish(self, call: CallContext) -> None:
        _native.service_finish(self._handle, call._id)
        self._forget(call)

    def _fail(self, call: CallContext, error: BaseException) -> None:
        rejects = isinstance(error, BadRequest) and not error._of_own_call
        expected = rejects or isinstance(error, (StatusError, RetryElsewhere, Cancelled, Shutdown))
        expected |= self.node._inherited  # a child that a handler has forked leaves through here when it exits
        if expected:
            log.debug("%s.%s failed", self.name, call.method, exc_info=error)
        else:
            self._failures.report(f"{self.name}.{call.method}", error)
        if isinstance(error, StatusError):
            _native.service_fail_with_status(self._handle, call._id, error.status, error.message)
        elif isinstance(error, RetryElsewhere):
            _native.service_decline(self._handle, call._id, str(error))
        elif isinstance(error, BadRequest) and rejects:
            _native.service_reject(self._handle, call._id, str(error.message), call._started)
        else:
            stack = stack_of(error) if self.send_stacks and not expected else ""
            _native.service_fail_with_stack(self._handle, call._id, describe(error), stack)
        self._forget(call)

    def _forget(self, call: CallContext) -> None:
        self._calls.pop(call._id, None)
        if call._as_parent is not None:
            call._as_parent.end()


def _require_streaming(call: CallContext) -> None:
    if not call._streams_reply:
        raise TypeError("this method streams its reply; use call_stream or call_duplex")


def _close_iterator(parts: object) -> None:
    """Releases a generator, file or stream that a handler returned."""
    if close := getattr(parts, "close", None):
        close()


async def _as_async(parts: Iterator[object]) -> AsyncIterator[object]:
    try:
        for part in parts:
            yield part
    finally:
        _close_iterator(parts)


def serve(
    node: NodeBase, name: str, handlers: Handlers, loop: Loop, limits: Limits, timeout: Duration | None, typed: bool
) -> Call[Server]:
    if not isinstance(handlers, Mapping):
        raise TypeError(f"handlers is {type(handlers).__name__}; it must be a dict of method names and functions")
    methods: Methods = {}
    for method, handler in handlers.items():
        check_function(handler, f"the handler of {method!r}")
        methods[to_name(method, "method name")] = handler, RequestType(method, handler, typed)
    arguments = to_name(name, "service name"), list(methods), *limits, to_nanoseconds(timeout)
    call = Call(
        partial(_native.rpc_serve, node._native, *arguments),
        lambda op: Server(node, name, _native.take_service(op), methods, loop, limits[0]),
    )
    return replacing(call, node, ("service", name), next(iter(handlers.values()), None), only_one=True)


def inherits_lifetime(release: str, inherit_lifetime: bool | None, inherit_deadline: bool | None) -> bool:
    """A handler whose calls must not inherit its deadline inherits nothing by default."""
    if inherit_lifetime is not None:
        return inherit_lifetime
    return defaults_of(release).inherit_lifetime and (inherit_deadline is None or inherit_deadline)


def to_limits(concurrency_max: int | None, queue_max: int, grace: Duration | None) -> Limits:
    return (
        to_count(concurrency_max, "concurrency_max"),
        to_count(queue_max, "queue_max", 0),
        to_nanoseconds(grace, "grace"),
        False,
    )


def drain_all(node: NodeBase) -> Call[None]:
    return Call(partial(_native.rpc_drain, node._native, 0), _nothing)
