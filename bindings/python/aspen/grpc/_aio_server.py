"""The server of asyncio servicers. As in grpc.aio, a plain method runs on a thread."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import aclosing, suppress
from functools import partial
from typing import Any, NoReturn

import grpc
from grpc import StatusCode, aio

from .._base._aio_run import handler_loop, run
from .._base._callables import is_async
from .._rpc._aio_rpc_node import Service
from .._rpc._rpc import as_async
from .._rpc._rpc_context import current_call
from ..errors import AspenError, Cancelled, InvalidArgument
from ._context import BaseContext, Exchange
from ._mapping import Pairs, to_reply_headers
from ._routes import READY_METHOD
from ._rpc import EOF
from ._server import invoke
from ._services import Services, behaviour_of, require_handler, service_of, to_grace


class _NoParts(AsyncIterator[object]):
    async def __anext__(self) -> NoReturn:
        raise StopAsyncIteration


_NO_PARTS = _NoParts()


class Context(BaseContext, aio.ServicerContext[Any, Any]):
    def __init__(self, exchange: Exchange, parts: AsyncIterator[object]) -> None:
        super().__init__(exchange)
        self._parts = parts

    async def read(self) -> Any:
        try:
            data = await anext(self._parts, EOF)
        except AspenError as error:
            raise self._ended() from error
        return EOF if data is EOF else self._exchange.parse(data)

    async def write(self, message: object) -> None:
        try:
            if sending := self._exchange.send(message):
                await run(sending)
        except AspenError as error:
            raise self._ended() from error

    def _ended(self) -> BaseException:
        """The engine may report the call's end to a read or a write before it cancels the task."""
        self._exchange.stop(StatusCode.CANCELLED, "the call has ended")
        return asyncio.CancelledError()

    async def send_initial_metadata(self, initial_metadata: Pairs) -> None:
        try:
            self._exchange.call.send_headers(to_reply_headers(initial_metadata, self._exchange.call.method))
        except InvalidArgument:
            raise aio.UsageError("Send initial metadata failed: already sent") from None

    async def abort(self, code: StatusCode, details: str = "", trailing_metadata: Pairs = ()) -> NoReturn:
        if trailing_metadata:
            self.set_trailing_metadata(trailing_metadata)
        self._abort(code, details or self.details(), aio.AbortError("Locally aborted."))

    async def abort_with_status(self, status: grpc.Status) -> NoReturn:
        await self.abort(status.code, status.details, status.trailing_metadata)

    def details(self) -> str:
        return self._exchange.details or ""

    def trailing_metadata(self) -> Any:
        return self._exchange.trailers or ()

    def add_done_callback(self, callback: Any) -> None:
        if not self._exchange.add_callback(partial(callback, self)):
            callback(self)

    def cancelled(self) -> bool:
        return self.code() is StatusCode.CANCELLED if self._exchange.abort else self._exchange.is_cancelled

    def done(self) -> bool:
        return self._exchange.is_done


class _Requests(AsyncIterator[Any]):
    def __init__(self, context: Context) -> None:
        self._context = context

    async def __anext__(self) -> Any:
        if (request := await self._context.read()) is EOF:
            raise StopAsyncIteration
        return request


async def _invoke(exchange: Exchange, request: Any) -> Any:
    handler, is_streamed = exchange.handler, exchange.call._streams_request
    parts = request if is_streamed else as_async(iter([request])) if handler.request_streaming else _NO_PARTS
    context = Context(exchange, parts)
    if handler.request_streaming:
        argument = _Requests(context)
    elif is_streamed:
        argument = exchange.first_request(await anext(request, EOF))
    else:
        argument = exchange.parse(request)
    result = behaviour_of(handler)(argument, context)
    if not inspect.isasyncgen(result):
        return await result
    async with aclosing(result):
        async for reply in result:
            await context.write(reply)
    return None


def _for_thread(parts: AsyncIterator[object], loop: asyncio.AbstractEventLoop) -> Iterator[object]:
    async def read() -> object:
        return await anext(parts, EOF)

    return iter(lambda: asyncio.run_coroutine_threadsafe(read(), loop).result(), EOF)


def _cancel_from_another_task(handler: asyncio.Task[Any] | None) -> None:
    """The handler would go on waiting for a call that has ended."""
    with suppress(RuntimeError):  # on the thread of a plain method
        if handler is not None and asyncio.current_task() is not handler:
            handler.cancel()


class Server(Services, aio.Server):
    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._stopped = asyncio.Event()

    async def start(self) -> None:
        starts = self._starts(self._handle, handler_loop())
        try:
            for name, announce in starts:
                with self._tolerating(name):
                    self._served.append(Service(self._widen(await run(announce))))
        except BaseException:
            await self.stop(None)
            raise

    async def stop(self, grace: float | None) -> None:
        async def drain(start: Callable[..., Any]) -> None:
            with suppress(AspenError):  # the node has closed
                await start(grace=to_grace(grace))

        await asyncio.gather(*(drain(service.drain) for service in reversed(self._served)))
        self._stopped.set()

    async def wait_for_termination(self, timeout: float | None = None) -> bool:
        """True if the timeout has passed. It also returns once the node has closed."""
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout):
                while not self._stopped.is_set() and not self._node.closed:
                    with suppress(TimeoutError):
                        await asyncio.wait_for(self._stopped.wait(), 1)
        return not (self._stopped.is_set() or self._node.closed)

    async def _handle(self, path: str, request: Any) -> object:
        exchange = Exchange(current_call(), self._settings)
        if self._is_conditional(exchange):
            await self._require_serving(exchange, service_of(path))
        if exchange.call.method == READY_METHOD:
            return self._node.id.encode()
        exchange.on_abort = partial(_cancel_from_another_task, asyncio.current_task())
        self._admit()
        try:
            handler = await self._chain(exchange, path, self._find) if self._interceptors else self._handlers[path]
            require_handler(exchange, handler)
            return await self._run(exchange, request)
        except Exception as error:
            raise self._to_answer(exchange, path, error) from None
        except asyncio.CancelledError:
            if exchange.is_cancelled and not exchange.call.cancelled:  # the task itself was not cancelled
                raise Cancelled("the call has ended") from None
            raise
        finally:
            self._dismiss(exchange)

    async def _run(self, exchange: Exchange, request: Any) -> object:
        run_method = _invoke if is_async(behaviour_of(exchange.handler)) else self._invoke_on_thread
        return exchange.outcome(await run_method(exchange, request))

    async def _require_serving(self, exchange: Exchange, service: str) -> None:
        if checks := self._checks_due(exchange, service):
            answers = []
            for check, request in checks:
                with suppress(Exception):  # as for a name that it does not know
                    answers.append(await self._run(check, request))
            self._verdicts.note(service, answers)
        self._verdicts.require_serving(service)

    async def _invoke_on_thread(self, exchange: Exchange, request: Any) -> Any:
        loop = asyncio.get_running_loop()
        if exchange.call._streams_request:
            request = _for_thread(request, loop)
        reply = await loop.run_in_executor(self._pool, contextvars.copy_context().run, invoke, exchange, request)
        if exchange.handler.response_streaming and reply is not None:
            await asyncio.wrap_future(reply)
        return reply

    async def _find(self, details: Any) -> Any:
        return self._handlers.get(details.method)
