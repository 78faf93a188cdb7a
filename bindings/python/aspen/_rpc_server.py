"""Runs the handlers of a service."""

from __future__ import annotations

import contextvars
import inspect
import threading
import time
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator, Mapping
from concurrent.futures import Future
from functools import partial
from typing import Any

from . import _aio_run, _native, _run
from ._arguments import to_name
from ._calls import Call, _nothing, to_nanoseconds
from ._dispatcher import Dispatcher, Loop, check_function, describe, is_async, log
from ._lifetime import NodeBase
from ._pool import Pool
from ._rpc import decode, encode

Handlers = Mapping[str, Callable[[Any], object]]

METHOD_THREADS_MAX = 256  # per method, so that one that hangs cannot starve the others
_CLOSE_GRACE_SECONDS = 5.0  # the engine accepts a closed service's answers for this long
_NO_TIMEOUT = 2**63 - 1


class CallContext:
    """The call that a handler is serving: `aspen.current_call()`."""

    def __init__(self, id: int, streaming: bool, method: str, caller: str, timeout_ns: int) -> None:
        self.method = method
        #: The caller's node id.
        self.caller = caller
        self._id = id
        self._streaming = streaming
        self._deadline = time.monotonic() + timeout_ns / 1e9 if timeout_ns else None
        self._cancelled = threading.Event()
        self._task: Future[None] | None = None

    @property
    def time_left(self) -> float | None:
        """Seconds until the caller's deadline; None if it has none."""
        return None if self._deadline is None else max(0.0, self._deadline - time.monotonic())

    @property
    def cancelled(self) -> bool:
        """Whether the caller has stopped waiting, or this node has closed."""
        return self._cancelled.is_set()

    def wait_cancelled(self, timeout: float | None = None) -> bool:
        """Blocks the thread until the call is cancelled (True) or `timeout` seconds pass (False)."""
        return self._cancelled.wait(timeout)


_current: contextvars.ContextVar[CallContext] = contextvars.ContextVar("aspen.current_call")


def current_call() -> CallContext:
    """The call that the running RPC handler is serving. Raises RuntimeError outside a handler."""
    call = _current.get(None)
    if call is None:
        raise RuntimeError("aspen.current_call() works only inside an RPC handler")
    return call


class Server(Dispatcher):
    def __init__(self, node: NodeBase, name: str, handle: _native.Service, handlers: Handlers, loop: Loop) -> None:
        super().__init__(node, name, handle, loop)
        self._handle = handle
        self._handlers = handlers
        self._pools = {
            method: Pool(f"aspen {name}.{method}", METHOD_THREADS_MAX)
            for method, handler in handlers.items()
            if not is_async(handler)
        }
        self._calls: dict[int, CallContext] = {}  # neither answered nor cancelled
        self._grace_end = 0.0

    def _fetch(self) -> Call[bool]:
        return Call(partial(_native.service_next, self._handle, 0), self._dispatch)

    def _dispatch(self, op: _native.Op) -> bool:
        requests = _native.read_rpc_request_list(op)
        for id, kind, method, data, encoding, caller, timeout_ns in requests:
            if kind == _native.REQUEST_KIND_CANCEL:
                self._cancel(id)
                continue
            call = self._calls[id] = CallContext(id, kind == _native.REQUEST_KIND_STREAM, method, caller, timeout_ns)
            invoke = partial(self._invoke, call, data, encoding)
            if pool := self._pools.get(method):
                try:
                    pool.submit(id, partial(contextvars.copy_context().run, self._answer, call, invoke))
                except RuntimeError as error:
                    self._fail(call, error)
            else:
                self._move_to_loop(call, invoke)
        if not requests:
            self._grace_end = time.monotonic() + _CLOSE_GRACE_SECONDS
        return bool(requests)

    def _draining(self) -> bool:
        return bool(self._calls) and not self.node.closed and time.monotonic() < self._grace_end

    def _abandon(self) -> None:
        for pool in self._pools.values():
            pool.close()
        for id in list(self._calls):
            self._cancel(id)

    def _cancel(self, id: int) -> None:
        if call := self._calls.pop(id, None):
            call._cancelled.set()
            if pool := self._pools.get(call.method):
                pool.discard(id)
            if call._task is not None:
                call._task.cancel()

    def _invoke(self, call: CallContext, data: bytes, encoding: int) -> object:
        _current.set(call)
        return self._handlers[call.method](decode(data, encoding))

    def _answer(self, call: CallContext, invoke: Callable[[], object]) -> None:
        try:
            result = invoke()
            if inspect.isawaitable(result) or isinstance(result, AsyncIterator):
                self._move_to_loop(call, lambda: result)
            elif isinstance(result, Iterator):
                try:
                    _require_streaming(call)
                    for part in result:
                        _run.run(self._send(call, part))
                finally:
                    _close_iterator(result)
                self._finish(call)
            else:
                self._reply(call, result)
        except BaseException as error:
            self._fail(call, error)

    def _move_to_loop(self, call: CallContext, invoke: Callable[[], object]) -> None:
        call._task = self._start_task(partial(self._answer_async, call, invoke), partial(self._fail, call))
        if call.cancelled:  # before _cancel could see the task
            call._task.cancel()

    async def _answer_async(self, call: CallContext, invoke: Callable[[], object]) -> None:
        result = invoke()
        if inspect.isawaitable(result):
            result = await result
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
        return Call(partial(_native.service_send, self._handle, call._id, *encode(part, "part"), _NO_TIMEOUT), _nothing)

    def _reply(self, call: CallContext, reply: object) -> None:
        _native.service_reply(self._handle, call._id, *encode(reply, "reply"))
        self._calls.pop(call._id, None)

    def _finish(self, call: CallContext) -> None:
        _native.service_finish(self._handle, call._id)
        self._calls.pop(call._id, None)

    def _fail(self, call: CallContext, error: BaseException) -> None:
        log.debug("%s.%s failed", self.name, call.method, exc_info=error)
        _native.service_fail(self._handle, call._id, describe(error))
        self._calls.pop(call._id, None)


def _require_streaming(call: CallContext) -> None:
    if not call._streaming:
        raise TypeError("this method streams its reply; use call_stream")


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


def serve(node: NodeBase, name: str, handlers: Handlers, loop: Loop, timeout: float | None) -> Call[Server]:
    if not isinstance(handlers, Mapping):
        raise TypeError(f"handlers is {type(handlers).__name__}; it must be a dict of method names and functions")
    handlers = {to_name(method, "method name"): handler for method, handler in handlers.items()}
    for method, handler in handlers.items():
        check_function(handler, f"the handler of {method!r}", loop)
    arguments = to_name(name, "service name"), list(handlers), to_nanoseconds(timeout)
    return Call(
        partial(_native.rpc_serve, node._native, *arguments),
        lambda op: Server(node, name, _native.take_service(op), handlers, loop),
    )
