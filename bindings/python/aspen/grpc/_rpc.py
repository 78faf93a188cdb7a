"""The state of one outgoing call, which the blocking and the asyncio call objects share."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import AsyncIterator, Callable, Coroutine
from typing import Any

import grpc
from grpc import StatusCode

from .._base._dispatcher import log
from ._mapping import Status

Driver = Callable[[], Coroutine[Any, Any, None]]

EOF: Any = vars(grpc.aio)["EOF"]
_CANCELLED = Status(StatusCode.CANCELLED, "Locally cancelled by application!")
_EXPIRED = Status(StatusCode.DEADLINE_EXCEEDED, "Deadline Exceeded")

_drivers: set[asyncio.Task[None]] = set()  # an event loop holds its tasks only weakly


def run_callback(callback: Callable[[], object]) -> None:
    try:
        callback()
    except Exception:
        log.exception("the callback of a gRPC call failed")


class Pipe(AsyncIterator[Any]):
    """Hands messages from one task to another. A writer waits until its message is taken."""

    def __init__(self) -> None:
        self._messages: list[Any] = []
        self._changed = asyncio.Event()
        self._is_broken = False
        self.is_closed = False

    async def put(self, message: object) -> None:
        if not self.is_closed:
            self._messages.append(message)
            self._notify()
        while self._messages:
            await self._changed.wait()

    async def get(self) -> Any:
        """EOF once it is closed or broken."""
        while not self._messages and not self.is_closed:
            await self._changed.wait()
        self._notify()
        return self._messages.pop(0) if self._messages else EOF

    async def __anext__(self) -> Any:
        if (message := await self.get()) is not EOF:
            return message
        raise asyncio.CancelledError if self._is_broken else StopAsyncIteration

    def close(self) -> None:
        self.is_closed = True
        self._notify()

    def break_off(self) -> None:
        self._is_broken = True
        self._messages.clear()
        self.close()

    def _notify(self) -> None:
        self._changed.set()
        self._changed.clear()


class Rpc:
    """A task drives it on an event loop. `end`, `cancel` and `add_callback` are thread-safe."""

    status: Status | None = None
    was_cancelled = False
    response: Any = None
    headers: tuple[Any, ...] = ()
    trailers: tuple[Any, ...] = ()
    error: Exception | None = None  # an interceptor's own
    _task: asyncio.Task[None] | None = None

    def __init__(self, loop: asyncio.AbstractEventLoop | None, timeout: float | None, has_streams: bool) -> None:
        """Without a loop, it only records a call that has ended."""
        self.loop = loop
        self._deadline = None if timeout is None else time.monotonic() + timeout
        self._lock = threading.RLock()  # the collector may cancel the call on any thread
        self._callbacks: list[Callable[[], object]] = []
        self._has_streams = has_streams
        if has_streams:
            self.requests, self.replies = Pipe(), Pipe()
        self.accepted, self.has_headers, self.ended = asyncio.Event(), asyncio.Event(), asyncio.Event()

    def time_remaining(self) -> float | None:
        return None if self._deadline is None else max(0.0, self._deadline - time.monotonic())

    def start(self, drive: Driver) -> None:
        """Requires: it runs on the loop."""
        if self.status is None:
            self._task = asyncio.create_task(drive())
            _drivers.add(self._task)
            self._task.add_done_callback(self._driver_ended)

    def _driver_ended(self, task: asyncio.Task[None]) -> None:
        _drivers.discard(task)
        self.cancel()  # it has a status, unless the loop has cancelled its tasks

    async def deliver(self, replies: Any) -> None:
        """The deadline also ends a call whose reader has stopped reading."""
        left = self.time_remaining()
        timer = None if left is None else asyncio.get_running_loop().call_later(left, self.end, _EXPIRED)
        try:
            async for reply in replies:
                await self.replies.put(reply)
        finally:
            if timer is not None:
                timer.cancel()

    def add_callback(self, callback: Callable[[], object]) -> bool:
        """False if the call has ended."""
        with self._lock:
            if self.status is None:
                self._callbacks.append(callback)
            return self.status is None

    def cancel(self) -> bool:
        return self.end(_CANCELLED)

    def end(self, status: Status) -> bool:
        """False if the call has ended before."""
        with self._lock:
            if self.status is not None:
                return False
            self.was_cancelled, self.status = status is _CANCELLED, status
        if self.loop is None or self.loop.is_closed():
            return True
        if asyncio._get_running_loop() is self.loop and asyncio.current_task() is self._task is not None:
            self._wake()
        else:
            self.loop.call_soon_threadsafe(self._stop)
        return True

    def _stop(self) -> None:
        if self._task is not None:
            self._task.cancel()
        self._wake()

    def _wake(self) -> None:
        if self._has_streams:
            self.requests.break_off()
            self.replies.break_off()
        for event in self.accepted, self.has_headers, self.ended:
            event.set()
        while self._callbacks:
            run_callback(self._callbacks.pop(0))
