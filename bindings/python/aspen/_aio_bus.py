"""The asyncio API of the event bus."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Unpack

from ._aio_run import run
from ._bus_calls import BusBase, BusEvent, BusOptions, BusPage, BusStatistics, Filter, open_bus
from ._handles import AsyncHandle, opening
from ._lifetime import NodeBase
from ._reader import AsyncReader, Source


class BusSubscription(AsyncReader[BusEvent]):
    """As `aspen.BusSubscription`, for asyncio."""

    def __init__(self, bus: Bus, source: Source[BusEvent]) -> None:
        super().__init__(source)
        self._bus = bus  # or the garbage collector would close it


class Bus(BusBase, AsyncHandle):
    """As `aspen.Bus`, for asyncio."""

    async def emit(
        self, event: object, key: str | None = None, *, sequence: int | None = None, timeout: float | None = None
    ) -> None:
        """As `aspen.Bus.emit`."""
        await run(self._emit([event], key, sequence, timeout))

    async def emit_batch(
        self,
        events: Iterable[object],
        key: str | None = None,
        *,
        sequence: int | None = None,
        timeout: float | None = None,
    ) -> None:
        """As `aspen.Bus.emit_batch`."""
        await run(self._emit(events, key, sequence, timeout))

    async def flush(self, *, timeout: float | None = None) -> None:
        """As `aspen.Bus.flush`."""
        await run(self._flush(timeout))

    async def poll(
        self,
        cursor: str | None = None,
        filter: Filter = None,
        limit: int = 100,
        *,
        skip_removed: bool = False,
        timeout: float | None = None,
    ) -> BusPage:
        """As `aspen.Bus.poll`."""
        return await run(self._poll(timeout, cursor, filter, limit, skip_removed))

    @opening
    async def subscribe(
        self,
        cursor: str | None = None,
        filter: Filter = None,
        *,
        skip_removed: bool = False,
        timeout: float | None = None,
    ) -> BusSubscription:
        """As `aspen.Bus.subscribe`."""
        return BusSubscription(self, await run(self._subscribe(timeout, cursor, filter, None, skip_removed)))

    async def statistics(self, *, timeout: float | None = None) -> BusStatistics:
        """As `aspen.Bus.statistics`."""
        return await run(self._statistics(timeout))

    async def __aexit__(self, *exception: object) -> None:
        try:
            if exception[0] is None and not self._closed and not self._node.closed:
                await self.flush()
        finally:
            self._close()


class Buses(NodeBase):
    """The event bus methods of `aspen.aio.Node`."""

    @opening
    async def bus(
        self, name: str, url: str | None = None, *, timeout: float | None = None, **options: Unpack[BusOptions]
    ) -> Bus:
        """As `aspen.Node.bus`."""
        return Bus(self, name, await run(open_bus(self, name, url, options, timeout)))
