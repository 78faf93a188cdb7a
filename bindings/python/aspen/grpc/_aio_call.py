"""The call objects of asyncio stubs."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterable, AsyncIterator, Awaitable, Callable, Generator
from functools import partial
from typing import Any

import grpc
from grpc import aio

from .._base._dispatcher import log
from .._rpc._rpc import as_async
from ._mapping import Status
from ._method import Method
from ._rpc import EOF, Rpc


async def send_all(rpc: Rpc, method: Method, requests: Any) -> None:
    try:
        async for request in requests if isinstance(requests, AsyncIterable) else as_async(requests):
            await method.write(rpc, request)
            if rpc.status is not None:
                return
        rpc.requests.close()
    except asyncio.CancelledError:
        rpc.cancel()
    except Exception:
        rpc.cancel()
        log.exception("the requests of a call to %s failed", method.target)


class Call(aio.Call):
    def __init__(self, rpc: Rpc) -> None:
        self._rpc = rpc

    def cancelled(self) -> bool:
        return self._rpc.status is not None and self._rpc.status.code is grpc.StatusCode.CANCELLED

    def done(self) -> bool:
        return self._rpc.status is not None

    def time_remaining(self) -> float | None:
        return self._rpc.time_remaining()

    def cancel(self) -> bool:
        return self._rpc.cancel()

    def add_done_callback(self, callback: Callable[[Any], None]) -> None:
        if not self._rpc.add_callback(partial(callback, self)):
            callback(self)

    async def _status(self) -> Status:
        while self._rpc.status is None:
            await self._rpc.ended.wait()
        return self._rpc.status

    async def initial_metadata(self) -> aio.Metadata:
        await self._rpc.has_headers.wait()
        return aio.Metadata(*self._rpc.headers)

    async def trailing_metadata(self) -> aio.Metadata:
        await self._status()
        return aio.Metadata(*self._rpc.trailers)

    async def code(self) -> grpc.StatusCode:
        return (await self._status()).code

    async def details(self) -> str:
        return (await self._status()).details

    debug_error_string = details

    async def wait_for_connection(self) -> None:
        await self._rpc.accepted.wait()
        self._raise_failure()

    def _raise_failure(self) -> None:
        rpc = self._rpc
        if rpc.was_cancelled:
            raise asyncio.CancelledError
        if rpc.error is not None:
            raise rpc.error
        if rpc.status is not None and rpc.status.code is not grpc.StatusCode.OK:
            code, details = rpc.status
            raise aio.AioRpcError(code, aio.Metadata(*rpc.headers), aio.Metadata(*rpc.trailers), details, details)

    async def _or_cancel(self, waiting: Awaitable[Any]) -> Any:
        """A task that is cancelled while it waits for the call cancels the call."""
        try:
            return await waiting
        except asyncio.CancelledError:
            self.cancel()
            raise


class _OneReply(Call):
    def __await__(self) -> Generator[Any, None, Any]:
        yield from self._or_cancel(self._status()).__await__()
        self._raise_failure()
        return self._rpc.response


class _ManyReplies(Call):
    def __del__(self) -> None:
        self._rpc.cancel()

    async def read(self) -> Any:
        reply = EOF if self.done() else await self._or_cancel(self._rpc.replies.get())
        if reply is EOF:
            self._raise_failure()
        return reply

    def __aiter__(self) -> AsyncIterator[Any]:
        return self

    async def __anext__(self) -> Any:
        if (reply := await self.read()) is EOF:
            raise StopAsyncIteration
        return reply


class ManyRequests(Call):
    _write: Callable[[object], Awaitable[None]] | None = None  # None if the call has a request iterator

    def _require_writer(self) -> Callable[[object], Awaitable[None]]:
        if self._write is None:
            raise aio.UsageError("the call has a request iterator, so it takes no write or done_writing")
        return self._write

    async def write(self, request: object) -> None:
        write = self._require_writer()
        if self.done() or self._rpc.requests.is_closed:
            raise asyncio.InvalidStateError("the call or its requests have ended")
        await self._or_cancel(write(request))
        self._raise_failure()

    async def done_writing(self) -> None:
        self._require_writer()
        self._rpc.requests.close()


class _UnaryUnary(_OneReply, aio.UnaryUnaryCall[Any, Any]):
    pass


class _UnaryStream(_ManyReplies, aio.UnaryStreamCall[Any, Any]):
    pass


class _StreamUnary(ManyRequests, _OneReply, aio.StreamUnaryCall[Any, Any]):
    pass


class _StreamStream(ManyRequests, _ManyReplies, aio.StreamStreamCall[Any, Any]):
    pass


CALLS: dict[tuple[bool, bool], type[Call]] = {
    (False, False): _UnaryUnary,
    (False, True): _UnaryStream,
    (True, False): _StreamUnary,
    (True, True): _StreamStream,
}
