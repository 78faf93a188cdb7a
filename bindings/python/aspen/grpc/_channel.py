"""The channel of blocking stubs.

A plain unary call runs on its caller's thread. Futures and streams are tasks on one event loop per channel, whose
thread starts with the first of them. Their callbacks run on other threads, so they may wait.
"""

from __future__ import annotations

import asyncio
import contextvars
import threading
import weakref
from collections.abc import Callable, Iterator
from functools import partial, partialmethod
from typing import Any, Self

import grpc
from grpc import ChannelConnectivity, StatusCode

from .. import Node
from .._app._views import views_of
from .._base._dispatcher import log
from .._base._origin import parent
from .._base._pool import Pool
from .._rpc._rpc_metadata import ReplyMetadata, fill_from_error
from .._rpc._rpc_nested import Parent
from ..errors import AspenError
from ._call import Call, wait_on_loop
from ._mapping import OK, Failure, Pairs, Status, status_of
from ._method import Method, conclude
from ._options import Convert, Settings
from ._routes import READY_PERIOD_SECONDS, state_after
from ._rpc import Rpc, run_callback

_CALLBACK_THREADS_MAX = 4096
_CLOSED = Status(StatusCode.CANCELLED, "Channel closed!")


def _run_loop(loop: asyncio.AbstractEventLoop) -> None:
    loop.run_forever()
    if cancelled := asyncio.all_tasks(loop):
        loop.run_until_complete(asyncio.wait(cancelled))
    loop.close()


def _send_all(method: Method, rpc: Rpc, requests: Iterator[object]) -> None:
    try:
        for request in requests:
            if rpc.status is None:
                wait_on_loop(rpc, method.write(rpc, request))
            if rpc.status is not None:
                return
        assert rpc.loop is not None
        rpc.loop.call_soon_threadsafe(rpc.requests.close)
    except BaseException:
        if rpc.end(Status(StatusCode.UNKNOWN, "Exception iterating requests!")):
            log.exception("the requests of a call to %s failed", method.target)


class Channel(grpc.Channel):
    def __init__(self, node: Node, settings: Settings) -> None:
        self._node, self._settings = node, settings
        self._async_node = views_of(node).aio
        self._plain_calls = Parent(None)  # its end cancels them
        self._rpcs: set[Rpc] = set()
        self._callbacks = Pool("aspen grpc callbacks", _CALLBACK_THREADS_MAX)
        self._subscribers: dict[object, threading.Event] = {}  # each with the end of its subscription
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None

    def _method(
        self,
        streams_request: bool,
        streams_reply: bool,
        method: str,
        request_serializer: Convert = None,
        response_deserializer: Convert = None,
        _registered_method: bool = False,
    ) -> Any:
        shape = streams_request, streams_reply
        described = Method(self._settings, method, *shape, request_serializer, response_deserializer)
        return _CALLABLES[shape](self, described)

    unary_unary: Any = partialmethod(_method, False, False)
    unary_stream: Any = partialmethod(_method, False, True)
    stream_unary: Any = partialmethod(_method, True, False)
    stream_stream: Any = partialmethod(_method, True, True)

    def subscribe(self, callback: Callable[[ChannelConnectivity], None], try_to_connect: bool = False) -> None:
        """Reports the state of the target's servers. Without a target, a channel is ready while it is open."""
        if self._plain_calls.ended or not self._settings.routes.target:
            callback(ChannelConnectivity.SHUTDOWN if self._plain_calls.ended else ChannelConnectivity.READY)
            return
        ended = self._subscribers.setdefault(callback, threading.Event())
        threading.Thread(target=self._follow, args=[callback, ended], name="aspen grpc state", daemon=True).start()

    def _follow(self, callback: Callable[[ChannelConnectivity], None], ended: threading.Event) -> None:
        last = None
        while last is not ChannelConnectivity.SHUTDOWN and not self._plain_calls.ended and not ended.is_set():
            try:
                self._settings.routes.ask_ready(self._node)
                state = state_after(None)
            except AspenError as error:
                state = state_after(error)
            if state is not last and not ended.is_set():
                run_callback(partial(callback, last := state))
            ended.wait(READY_PERIOD_SECONDS)

    def unsubscribe(self, callback: Callable[[ChannelConnectivity], None]) -> None:
        if ended := self._subscribers.pop(callback, None):
            ended.set()

    def close(self) -> None:
        """Cancels the running calls. The node stays open."""
        with self._lock:
            self._plain_calls.end()
        for rpc in self._rpcs.copy():
            rpc.end(_CLOSED)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def _require_open(self) -> None:
        if self._plain_calls.ended:
            raise ValueError("Cannot invoke RPC on closed channel!")

    def _call(self, method: Method, request: object, options: dict[str, Any]) -> Any:
        self._require_open()
        outer = parent.set(self._plain_calls)
        try:
            if method.may_be_ambiguous:
                self._settings.routes.require_one_program(method.target, self._node.services())
            data = method.encode(request, options)
            return method.from_bytes(self._node.call(method.target, data, **options))
        except (AspenError, Failure) as error:
            metadata = options.get("metadata") or ReplyMetadata()
            fill_from_error(metadata, error)
            raise _ended(metadata, _CLOSED if self._plain_calls.ended else status_of(error)) from error
        finally:
            parent.reset(outer)

    def _start(self, method: Method, request: Any, timeout: float | None, options: dict[str, Any]) -> Call:
        self._node._refuse_inherited()
        with self._lock:
            self._require_open()
            loop = self._loop = self._loop or self._start_loop()
            rpc = Rpc(loop, timeout, has_streams=True)  # a future is an iterator too
            self._rpcs.add(rpc)
            rpc.add_callback(lambda: self._rpcs.discard(rpc))  # which also keeps the channel, and so its loop
        call = Call(rpc, self._callbacks, self)
        loop.call_soon_threadsafe(rpc.start, method.driver(self._async_node, rpc, request, options))
        if method.streams_request:
            arguments = _send_all, method, rpc, request
            threading.Thread(target=contextvars.copy_context().run, args=arguments, daemon=True).start()
        return call

    def _start_loop(self) -> asyncio.AbstractEventLoop:
        loop = asyncio.new_event_loop()
        threading.Thread(target=_run_loop, args=[loop], name="aspen grpc channel", daemon=True).start()
        weakref.finalize(self, loop.call_soon_threadsafe, loop.stop).atexit = False
        return loop


def _ended(metadata: ReplyMetadata, status: Status, response: object = None) -> Call:
    rpc = Rpc(None, None, has_streams=False)
    rpc.response = response
    conclude(rpc, metadata, status)
    return Call(rpc)


class _Callable:
    def __init__(self, channel: Channel, method: Method) -> None:
        self._channel, self._method = channel, method

    def _begin(
        self,
        request: Any = None,
        timeout: float | None = None,
        metadata: Pairs | None = None,
        credentials: object = None,
        wait_for_ready: bool | None = None,
        compression: object = None,
        *,
        request_iterator: Any = None,
    ) -> Any:
        options = self._method.options(timeout, metadata, credentials, wait_for_ready)
        return self._channel._start(self._method, request_iterator if request is None else request, timeout, options)


class _UnaryUnary(_Callable, grpc.UnaryUnaryMultiCallable):  # type: ignore[type-arg]
    future = _Callable._begin

    def __call__(
        self,
        request: Any,
        timeout: float | None = None,
        metadata: Pairs | None = None,
        credentials: object = None,
        wait_for_ready: bool | None = None,
        compression: object = None,
    ) -> Any:
        options = self._method.options(timeout, metadata, credentials, wait_for_ready)
        return self._channel._call(self._method, request, options)

    def with_call(
        self,
        request: Any,
        timeout: float | None = None,
        metadata: Pairs | None = None,
        credentials: object = None,
        wait_for_ready: bool | None = None,
        compression: object = None,
    ) -> tuple[Any, Call]:
        options = self._method.options(timeout, metadata, credentials, wait_for_ready)
        received = options["metadata"] = ReplyMetadata()
        call = _ended(received, OK, self._channel._call(self._method, request, options))
        return call.result(), call


class _UnaryStream(_Callable, grpc.UnaryStreamMultiCallable):  # type: ignore[type-arg]
    __call__ = _Callable._begin


class _StreamUnary(_Callable, grpc.StreamUnaryMultiCallable):  # type: ignore[type-arg]
    future: Any = _Callable._begin

    def __call__(self, *arguments: Any, **named: Any) -> Any:
        return self.with_call(*arguments, **named)[0]

    def with_call(self, *arguments: Any, **named: Any) -> tuple[Any, Call]:
        call = self._begin(*arguments, **named)
        try:
            return call.result(), call
        finally:
            call.cancel()  # after Ctrl-C


class _StreamStream(_Callable, grpc.StreamStreamMultiCallable):  # type: ignore[type-arg]
    __call__: Any = _Callable._begin


_CALLABLES: dict[tuple[bool, bool], type[_Callable]] = {
    (False, False): _UnaryUnary,
    (False, True): _UnaryStream,
    (True, False): _StreamUnary,
    (True, True): _StreamStream,
}
