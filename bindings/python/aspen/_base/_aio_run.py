"""How asyncio waits.

Completions come through one queue per event loop, whose descriptor the loop watches while operations are in
flight; an idle loop holds nothing of aspen's.
"""

from __future__ import annotations

import asyncio
import inspect
import types
from collections.abc import Awaitable, Callable, Generator, Iterator
from concurrent import futures
from functools import partial
from typing import Any, Generic, Self, TypeVar

from .. import _native
from . import _calls, _lifetime
from ._types import Entry

T = TypeVar("T")

_IN_PLACE_NS = 200_000  # covers waking the engine, and is too short to delay other tasks noticeably


class Completions:
    """The operations in flight of one event loop. Used on that loop's thread only."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._queue = _native.Queue()
        self._waiting: dict[int, asyncio.Future[None]] = {}
        self._last_tag = 0
        loop.add_reader(self._queue.fd, self._drain)

    async def of(self, submit: Callable[[_native.Queue, int], _native.Op]) -> _native.Op:
        """Submits, and gives the completed operation."""
        self._last_tag = tag = self._last_tag + 1
        op = submit(self._queue, tag)
        try:
            await self._completion(tag)
        except asyncio.CancelledError:
            op.cancel()
            await self._ended(tag)
            if closing := _lifetime.take_back(op):
                await self.of(closing.submit)
            raise
        return op

    def _completion(self, tag: int) -> asyncio.Future[None]:
        self._waiting[tag] = future = self._loop.create_future()
        return future

    async def _ended(self, tag: int) -> None:
        """Waits, whatever happens, for the completion of an operation that was cancelled."""
        while tag in self._waiting:
            try:
                await self._completion(tag)
            except asyncio.CancelledError:
                continue  # the first one is on its way already

    def _drain(self) -> None:
        for tag in self._queue.poll():
            future = self._waiting.pop(tag)
            if not future.done():
                future.set_result(None)
        if not self._waiting:
            # After the tasks just woken: most of them go on with another operation.
            self._loop.call_soon(self._release_if_idle)

    def _release_if_idle(self) -> None:
        if not self._waiting and _completions.get(self._loop) is self:
            self._loop.remove_reader(self._queue.fd)
            del _completions[self._loop]


_completions: dict[asyncio.AbstractEventLoop, Completions] = {}


def completions_here() -> Completions:
    loop = asyncio.get_running_loop()
    found = _completions.get(loop)
    if found is None:
        for other in list(_completions):  # loops that were closed with operations in flight
            if other.is_closed():
                _completions.pop(other, None)
        found = _completions[loop] = Completions(loop)
    return found


async def run(call: _calls.Call[T]) -> T:
    return call.finish(await completions_here().of(call.submit))


@types.coroutine
def _next_iteration() -> Generator[None, None, None]:
    yield


async def run_read(call: _calls.Call[T]) -> T:
    """Like `run`, for a read that the engine may answer from memory.

    The engine works during one iteration of the loop, in which timers, I/O and other tasks have their turn. If it has
    finished by then, no thread had to be woken.
    """
    op = call.submit(None, 0)
    try:
        await _next_iteration()
    except asyncio.CancelledError:
        op.cancel()  # a read has no effect to wait for
        raise
    if not op.spin():
        await completions_here().of(partial(_calls.adopt, op))
    return call.finish(op)


async def completed_in_place(submit: Callable[[_native.Queue | None, int], _native.Op]) -> _native.Op:
    """Like `Completions.of`, but first holds up the loop for a moment, unless the task is being cancelled."""
    op, task = submit(None, 0), asyncio.current_task()
    if task is None or task.cancelling() or not op.wait(_IN_PLACE_NS):
        await completions_here().of(partial(_calls.adopt, op))
    return op


def handler_loop() -> asyncio.AbstractEventLoop:
    return asyncio.get_running_loop()


async def sleep(seconds: float) -> None:
    await asyncio.sleep(seconds)


async def wait_for(future: futures.Future[Any], timeout: float | None) -> bool:
    done, _ = await asyncio.wait([asyncio.wrap_future(future)], timeout=timeout)
    return bool(done)


async def result_of(result: Awaitable[T] | T) -> T:
    return await result if inspect.isawaitable(result) else result


class Items(Generic[T]):
    """Something read reply by reply, for `async for`."""

    __slots__ = ("_items", "_keep", "_pages")

    def __init__(self, keep: object, pages: _calls.Pages[T]) -> None:
        self._keep = keep
        self._pages = pages
        self._items: Iterator[T] = iter(())

    @property
    def revision(self) -> int:
        """Of a range, an index scan or a collection, once the iteration has begun; watch from the next one."""
        return self._pages.known_revision()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        while True:
            for item in self._items:
                return item
            call = self._pages.call()
            if call is None:
                raise StopAsyncIteration
            page = await run(call)
            self._items = iter(page)


class Range(Items[Entry]):
    """The entries of a range, fetched reply by reply, for `async for`."""

    __slots__ = ()
