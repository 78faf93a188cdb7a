"""The call object of a blocking stub."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable, Coroutine
from functools import partial
from types import TracebackType
from typing import Any, Self, TypeVar

import grpc

from .._base._pool import Pool
from ._mapping import Status
from ._rpc import EOF, Rpc, run_callback

T = TypeVar("T")


def wait_on_loop(rpc: Rpc, coroutine: Coroutine[Any, Any, T]) -> T:
    assert rpc.loop is not None
    future = asyncio.run_coroutine_threadsafe(coroutine, rpc.loop)
    try:
        return future.result()
    finally:
        future.cancel()  # after Ctrl-C, it must not take a reply


class Call(grpc.RpcError, grpc.Call, grpc.Future):  # type: ignore[type-arg]
    """As in grpcio, one object is the call, its future, the iterator of its replies and its error."""

    def __init__(self, rpc: Rpc, pool: Pool | None = None, channel: object = None) -> None:
        """`pool` runs its callbacks. A call that has ended needs none."""
        super().__init__()
        self._pool = pool
        self._callbacks: list[Callable[[], object]] = []
        self._rpc = rpc
        self._channel = channel  # keeps the loop running
        self._ended = threading.Event()
        if not rpc.add_callback(self._ended.set):
            self._ended.set()

    def __del__(self) -> None:
        self._rpc.cancel()

    def __str__(self) -> str:
        status = self._rpc.status
        return "a running gRPC call" if status is None else f"{status.code.name}: {status.details}"

    def __repr__(self) -> str:
        return f"<aspen.grpc call: {self}>"

    def _status(self, timeout: float | None = None) -> Status:
        if self._rpc.status is None:
            self._ended.wait(timeout)
        if self._rpc.status is None:
            raise grpc.FutureTimeoutError
        return self._rpc.status

    def is_active(self) -> bool:
        return self._rpc.status is None

    running = is_active

    def done(self) -> bool:
        return self._rpc.status is not None

    def time_remaining(self) -> Any:
        return self._rpc.time_remaining()

    def cancel(self) -> bool:
        return self._rpc.cancel()

    def cancelled(self) -> bool:
        return self._rpc.was_cancelled

    def add_callback(self, callback: Callable[[], None]) -> bool:
        return self._rpc.add_callback(partial(self._pass_on, callback))

    def _pass_on(self, callback: Callable[[], object]) -> None:
        """The event loop calls this for all callbacks in one turn. They then run in their order."""
        assert self._pool is not None and self._rpc.loop is not None
        if not self._callbacks:
            self._rpc.loop.call_soon(self._pool.submit, id(self), self._run_callbacks)
        self._callbacks.append(callback)

    def _run_callbacks(self) -> None:
        while self._callbacks:
            run_callback(self._callbacks.pop(0))

    def add_done_callback(self, fn: Callable[[Any], None]) -> None:
        if not self.add_callback(partial(fn, self)):
            run_callback(partial(fn, self))

    def initial_metadata(self) -> Any:
        if self._rpc.status is None:
            wait_on_loop(self._rpc, self._rpc.has_headers.wait())
        return self._rpc.headers

    def trailing_metadata(self) -> Any:
        self._status()
        return self._rpc.trailers

    def code(self) -> grpc.StatusCode:
        return self._status().code

    def details(self) -> str:
        return self._status().details

    debug_error_string = details

    def exception(self, timeout: float | None = None) -> Self | None:
        code = self._status(timeout).code
        if self.cancelled():
            raise grpc.FutureCancelledError
        return None if code is grpc.StatusCode.OK else self

    def result(self, timeout: float | None = None) -> Any:
        if self.exception(timeout):
            raise self
        return self._rpc.response

    def traceback(self, timeout: float | None = None) -> TracebackType | None:
        try:
            self.result(timeout)
        except Call as error:
            return error.__traceback__
        return None

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Any:
        if self._rpc.status is None and (reply := wait_on_loop(self._rpc, self._rpc.replies.get())) is not EOF:
            return reply
        raise StopIteration if self.code() is grpc.StatusCode.OK else self

    next = __next__
