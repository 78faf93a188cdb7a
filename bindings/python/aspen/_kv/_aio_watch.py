"""Watches, for asyncio."""

from __future__ import annotations

from typing import Self

from .._base._aio_run import run
from .._base._durations import Duration
from .._base._lifetime import ExcType, Traceback
from ..errors import AspenError
from . import _changes
from ._changes import Event, WatchBatch


class Watch(_changes.WatchBase):
    """As `aspen.Watch`, awaited: `async with await node.kv.watch("user/") as watch:`, `async for event in watch:`.

    Cancelling who waits for it loses nothing: the next one who waits is given it.
    """

    __slots__ = ()

    async def next(self, *, timeout: Duration | None = None) -> WatchBatch:
        """As `aspen.Watch.next`."""
        fetch = self._fetch(timeout)
        self._claim(object())
        try:
            return self._kept() or await run(fetch)
        finally:
            del self._reading["by"]

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Event:
        while not self._pending:
            try:
                self._pending.extend((await self.next()).events)
            except AspenError as error:
                if self._ends_iteration(error):
                    raise StopAsyncIteration from None
                raise
        return self._pending.popleft()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, type: ExcType, value: BaseException | None, traceback: Traceback) -> None:
        self.close()
