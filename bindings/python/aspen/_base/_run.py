"""How the blocking package waits. Every wait runs signal handlers, so Ctrl-C ends it."""

from __future__ import annotations

import inspect
import time
from collections.abc import Generator, Iterator
from concurrent import futures
from itertools import chain
from sys import modules
from typing import Any, Generic, Self, TypeVar

from . import _calls, _gevent, _lifetime
from ._gevent import GREENLET
from ._lazy import asyncio

T = TypeVar("T")


def run(call: _calls.Call[T]) -> T:
    op = call.submit(None, 0)
    try:
        if GREENLET in modules:
            _gevent.wait(op)
        op.wait(-1)
    except BaseException:  # a signal handler's, such as KeyboardInterrupt
        op.cancel()
        op.wait(-1)
        if closing := _lifetime.take_back(op):
            run(closing)
        raise
    return call.finish(op)


def walk(pages: _calls.Pages[T]) -> Iterator[T]:
    while (call := pages.call()) is not None:
        yield from run(call)


def _walk_after(first: list[T], pages: _calls.Pages[T]) -> Generator[T, None, None]:
    yield from first
    first.clear()
    while (call := pages.call()) is not None:
        yield from run(call)


# As a chain it takes no Python call for each item.
class Items(chain[T], Generic[T]):
    """An iterator over a list of one revision, which is read page by page."""

    __slots__ = ("__weakref__", "_first", "_keep", "_pages", "_walk")
    _first: list[T]
    _keep: object
    _pages: _calls.Pages[T]
    _walk: Generator[T, None, None]

    def __new__(cls, keep: object, pages: _calls.Pages[T]) -> Self:
        first: list[T] = []
        items = _walk_after(first, pages)
        self = super().__new__(cls, items)
        self._first, self._keep, self._pages, self._walk = first, keep, pages, items
        return self

    @property
    def revision(self) -> int:
        """The revision of the items; watch from the next one. Reads the first page if need be."""
        while not self._pages.revision and (call := self._pages.call()) is not None:
            self._first += run(call)
        return self._pages.known_revision()

    def close(self) -> None:
        """Ends the iteration early."""
        self._walk.close()
        self._pages.close()

    def send(self, value: None) -> T:
        """As of a generator."""
        return self._walk.send(value)

    def throw(self, *error: Any) -> T:
        """As of a generator."""
        return self._walk.throw(*error)


def handler_loop() -> asyncio.AbstractEventLoop | None:
    """Where a program's `async def` handlers run. The blocking API has only threads."""
    _gevent.refuse("running handlers")
    return None


def sleep(seconds: float) -> None:
    time.sleep(seconds)


def wait_for(future: futures.Future[Any], timeout: float | None) -> bool:
    return bool(futures.wait([future], timeout).done)


def result_of(result: T) -> T:
    """Checks what the function of a transaction, or a callback, returned."""
    if inspect.iscoroutine(result):
        result.close()
        raise TypeError("the function of a blocking call must not be async; use a plain function, or aspen.aio")
    return result
