"""The channel of asyncio stubs, with its interceptors."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial, partialmethod
from typing import Any, Self

from grpc import ChannelConnectivity, StatusCode, aio

from .._base._dispatcher import describe
from .._node._aio_node import Node
from ..errors import AspenError
from ._aio_call import CALLS, Call, ManyRequests, send_all
from ._mapping import OK, Pairs, Status
from ._method import Method
from ._options import Convert, Settings
from ._routes import READY_PERIOD_SECONDS, state_after
from ._rpc import Rpc

Intercept = Callable[..., Any]
_INTERCEPTORS = {
    (False, False): (aio.UnaryUnaryClientInterceptor, "intercept_unary_unary"),
    (False, True): (aio.UnaryStreamClientInterceptor, "intercept_unary_stream"),
    (True, False): (aio.StreamUnaryClientInterceptor, "intercept_stream_unary"),
    (True, True): (aio.StreamStreamClientInterceptor, "intercept_stream_stream"),
}


class Channel(aio.Channel):
    def __init__(self, node: Node, settings: Settings, interceptors: list[Any]) -> None:
        self._node, self._settings = node, settings
        self._rpcs: set[Rpc] = set()
        self._closed = asyncio.Event()
        self._state = ChannelConnectivity.IDLE if settings.routes.target else ChannelConnectivity.READY
        self._asking: asyncio.Task[None] | None = None
        self._intercepts: dict[tuple[bool, bool], list[Intercept]] = {shape: [] for shape in _INTERCEPTORS}
        for interceptor in interceptors:
            # As in grpcio, an interceptor of several kinds counts as the first.
            shape = next((shape for shape, (kind, _) in _INTERCEPTORS.items() if isinstance(interceptor, kind)), None)
            if shape is None:
                raise ValueError(f"{interceptor!r} is not one of grpc.aio's four kinds of client interceptor")
            self._intercepts[shape].append(getattr(interceptor, _INTERCEPTORS[shape][1]))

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
        return _Callable(self, described, method.encode(), self._intercepts[shape])

    unary_unary: Any = partialmethod(_method, False, False)
    unary_stream: Any = partialmethod(_method, False, True)
    stream_unary: Any = partialmethod(_method, True, False)
    stream_stream: Any = partialmethod(_method, True, True)

    def get_state(self, try_to_connect: bool = False) -> ChannelConnectivity:
        """The last known state of the target's servers. Without a target, a channel is ready while it is open."""
        if self._closed.is_set():
            return ChannelConnectivity.SHUTDOWN
        if self._settings.routes.target and (self._asking is None or self._asking.done()):
            self._asking = asyncio.create_task(self._ask())
        return self._state

    async def _ask(self) -> None:
        try:
            await self._settings.routes.ask_ready(self._node)
            self._state = state_after(None)
        except AspenError as error:
            self._state = state_after(error)

    async def wait_for_state_change(self, last_observed_state: ChannelConnectivity) -> None:
        while self.get_state() is last_observed_state:
            if self._asking is not None:
                await asyncio.wait([self._asking])
            if self._state is last_observed_state or self._closed.is_set():
                await asyncio.sleep(READY_PERIOD_SECONDS)

    async def channel_ready(self) -> None:
        if self._settings.routes.target:
            await self._ask()
        while (state := self.get_state()) is not ChannelConnectivity.READY:
            if state is ChannelConnectivity.SHUTDOWN:
                raise aio.UsageError("Channel is closed.")
            await self.wait_for_state_change(state)

    async def close(self, grace: float | None = None) -> None:
        """Cancels the calls that outlast `grace`. The node stays open."""
        self._closed.set()
        try:
            async with asyncio.timeout(grace or 0):
                for rpc in self._rpcs.copy():
                    await rpc.ended.wait()
        except TimeoutError:
            for rpc in self._rpcs.copy():
                rpc.cancel()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.close()

    def _require_open(self) -> None:
        if self._closed.is_set():
            raise aio.UsageError("Channel is closed.")


@dataclass(frozen=True)
class _Callable:
    channel: Channel
    method: Method
    path: bytes
    intercepts: list[Intercept]

    def __call__(
        self,
        request: Any = None,
        timeout: float | None = None,
        metadata: Pairs | None = None,
        credentials: Any = None,
        wait_for_ready: bool | None = None,
        compression: object = None,
        *,
        request_iterator: Any = None,
    ) -> Call:
        self.channel._require_open()
        request = request_iterator if request is None else request
        if not self.intercepts:
            return self._start(request, timeout, self.method.options(timeout, metadata, credentials, wait_for_ready))
        given = metadata if isinstance(metadata, aio.Metadata) else aio.Metadata(*metadata or ())
        fields: tuple[Any, ...] = self.path, timeout, given, credentials, wait_for_ready
        return self._continue(aio.ClientCallDetails(*fields), request)

    def _new_call(self, timeout: float | None) -> tuple[Rpc, Call]:
        rpc, running = Rpc(asyncio.get_running_loop(), timeout, self.method.has_streams), self.channel._rpcs
        running.add(rpc)
        rpc.add_callback(partial(running.discard, rpc))
        return rpc, CALLS[self.method.streams_request, self.method.streams_reply](rpc)

    def _start(self, request: Any, timeout: float | None, options: dict[str, Any]) -> Call:
        rpc, call = self._new_call(timeout)
        rpc.start(self.method.driver(self.channel._node, rpc, request, options))
        if isinstance(call, ManyRequests) and request is None:
            call._write = partial(self.method.write, rpc)
        elif isinstance(call, ManyRequests):
            sender = asyncio.create_task(send_all(rpc, self.method, request))
            rpc.add_callback(sender.cancel)
        return call

    def _continue(self, details: Any, request: Any) -> Call:
        """Starts the call as `details` describe it, through the interceptors that are left."""
        if not self.intercepts:
            timeout = details.timeout
            options = self.method.options(timeout, details.metadata, details.credentials, details.wait_for_ready)
            redirected = replace(self, method=replace(self.method, path=details.method))
            return redirected._start(request, timeout, options)
        rpc, call = self._new_call(None)  # an interceptor may retry after the timeout
        if isinstance(call, ManyRequests) and request is None:
            call._write, request = rpc.requests.put, rpc.requests
        rpc.start(partial(self._intercept, rpc, details, request))
        return call

    async def _intercept(self, rpc: Rpc, details: Any, request: Any) -> None:
        """Drives `rpc` by what the first interceptor returns: a call, a response or an iterator of responses."""
        rest, started = replace(self, intercepts=self.intercepts[1:]), []

        async def continuation(details: Any, request: Any) -> Call:
            started.append(rest._continue(details, request))
            return started[-1]

        try:
            result = await self.intercepts[0](continuation, details, request)
            await _forward(rpc, result, result if isinstance(result, aio.Call) else (None, *started)[-1], self.method)
        except aio.AioRpcError as error:
            rpc.headers, rpc.trailers = tuple(error.initial_metadata() or ()), tuple(error.trailing_metadata() or ())
            rpc.end(Status(error.code(), error.details() or ""))
        except Exception as error:
            rpc.error = error
            rpc.end(Status(StatusCode.UNKNOWN, describe(error)))
        else:
            rpc.end(OK)
        finally:
            for call in started if rpc.status != OK else ():
                call.cancel()


async def _forward(rpc: Rpc, result: Any, call: Any, method: Method) -> None:
    rpc.accepted.set()
    if call is not None and (method.streams_reply or call is result or call.done()):
        rpc.headers = tuple(await call.initial_metadata())
    rpc.has_headers.set()
    if method.streams_reply:
        await rpc.deliver(result)
    else:
        rpc.response = await result if call is result is not None else result
    if call is not None and call.done():
        rpc.trailers = tuple(await call.trailing_metadata())
