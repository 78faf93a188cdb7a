"""Lists whose pages each start after the last item of the page before."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from .. import _native
from ._calls import Call, Pages

T = TypeVar("T")


class Listing(Pages[T]):
    """`fetch` gets the last item of the previous page, or None. An empty page is the end."""

    def __init__(self, fetch: Callable[[T | None], Call[list[T]]]) -> None:
        self._fetch = fetch
        self._last: T | None = None
        self._read = fetch(None)._result  # this also checks the arguments before the first page is asked for

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return self._fetch(self._last).submit(queue, tag)

    def _take(self, op: _native.Op) -> list[T]:
        page = self._read(op)
        self._done, self._last = not page, page[-1] if page else None
        return page
