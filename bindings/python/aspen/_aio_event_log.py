"""The asyncio API of event logs. A `timeout` is in seconds, and 10 when None."""

from __future__ import annotations

from asyncio import get_running_loop
from collections.abc import Callable, Iterable
from typing import TypeVar, Unpack, overload

from . import _event_log_calls, _fold_calls
from ._aio_fold import Fold, Memories, Tasks
from ._aio_run import Items, run
from ._event_log_calls import (
    Appended,
    EventLogBase,
    EventLogInfo,
    EventLogSettings,
    EventRecord,
    LogRecovery,
    Start,
    Time,
)
from ._fold_calls import FoldOptions
from ._handles import AsyncHandle, opening
from ._lifetime import NodeBase
from ._reader import AsyncReader
from ._types import Bytes

S = TypeVar("S")


class LogReader(AsyncReader[EventRecord]):
    """As `aspen.LogReader`, for asyncio."""


class EventLog(EventLogBase, AsyncHandle):
    """As `aspen.EventLog`, for asyncio."""

    @overload
    async def append(
        self,
        data: Bytes,
        *,
        expected_offset: int | None = None,
        log_id: int | None = None,
        timeout: float | None = None,
    ) -> int: ...

    @overload
    async def append(
        self,
        data: Bytes,
        *,
        expected_offset: int | None = None,
        producer: str | None,
        sequence: int | None,
        log_id: int | None = None,
        timeout: float | None = None,
    ) -> int | None: ...

    async def append(
        self,
        data: Bytes,
        *,
        expected_offset: int | None = None,
        producer: str | None = None,
        sequence: int | None = None,
        log_id: int | None = None,
        timeout: float | None = None,
    ) -> int | None:
        """As `aspen.EventLog.append`."""
        return (await run(self._append([data], expected_offset, producer, sequence, log_id, timeout))).offset

    async def append_many(
        self,
        records: Iterable[Bytes],
        *,
        expected_offset: int | None = None,
        producer: str | None = None,
        sequence: int | None = None,
        log_id: int | None = None,
        timeout: float | None = None,
    ) -> Appended:
        """As `aspen.EventLog.append_many`."""
        return await run(self._append(records, expected_offset, producer, sequence, log_id, timeout))

    @opening
    async def read(
        self,
        start: Start = None,
        follow: bool = False,
        *,
        since: Time | None = None,
        cursor: str | None = None,
        log_id: int | None = None,
        timeout: float | None = None,
    ) -> LogReader:
        """As `aspen.EventLog.read`."""
        return LogReader(await run(self._read(start, follow, since, cursor, log_id, timeout)))

    @opening
    async def fold(
        self,
        function: Callable[[S, EventRecord], S | None],
        initial: S,
        *,
        timeout: float | None = None,
        **options: Unpack[FoldOptions],
    ) -> Fold[S]:
        """As `aspen.EventLog.fold`. The function is a plain one, and runs on this event loop."""
        return Fold(await run(_fold_calls.open_fold(self, function, initial, options, get_running_loop(), timeout)))

    async def configure(self, *, timeout: float | None = None, **settings: Unpack[EventLogSettings]) -> EventLogInfo:
        """As `aspen.EventLog.configure`."""
        return await run(self._configure(settings, timeout))

    async def info(self, *, timeout: float | None = None) -> EventLogInfo:
        """As `aspen.EventLog.info`."""
        return await run(self._info(timeout))

    async def trim(self, before: int, *, log_id: int | None = None, timeout: float | None = None) -> EventLogInfo:
        """As `aspen.EventLog.trim`."""
        return await run(self._trim(before, log_id, timeout))

    async def recover(self, *, timeout: float | None = None) -> LogRecovery:
        """As `aspen.EventLog.recover`."""
        return await run(self._recover(timeout))

    async def delete(self, *, timeout: float | None = None) -> None:
        """As `aspen.EventLog.delete`."""
        await run(self._delete(timeout))

    async def last_sequence(self, producer: str, *, timeout: float | None = None) -> int:
        """As `aspen.EventLog.last_sequence`."""
        return await run(self._last_sequence(producer, timeout))

    async def save_cursor(
        self, cursor: str, offset: int, *, log_id: int | None = None, timeout: float | None = None
    ) -> None:
        """As `aspen.EventLog.save_cursor`."""
        await run(self._save_cursor(cursor, offset, log_id, timeout))

    async def cursors(self, *, timeout: float | None = None) -> dict[str, int]:
        """As `aspen.EventLog.cursors`."""
        return await run(self._cursors(timeout))

    async def delete_cursor(self, cursor: str, *, timeout: float | None = None) -> None:
        """As `aspen.EventLog.delete_cursor`."""
        await run(self._delete_cursor(cursor, timeout))

    async def delete_checkpoint(self, checkpoint: str, *, timeout: float | None = None) -> None:
        """As `aspen.EventLog.delete_checkpoint`."""
        await run(self._delete_checkpoint(checkpoint, timeout))


class EventLogs(NodeBase):
    """The event log methods of a node."""

    def event_log(self, name: str) -> EventLog:
        """As `aspen.Node.event_log`."""
        return EventLog(self, name)

    async def event_logs(self, *, timeout: float | None = None) -> list[EventLogInfo]:
        """As `aspen.Node.event_logs`."""
        return [info async for info in Items(self, _event_log_calls.Listing(self, timeout))]

    @opening
    async def tasks(self, name: str = "tasks", *, timeout: float | None = None) -> Tasks:
        """As `aspen.Node.tasks`."""
        return await run(Tasks._open(self, name, timeout))

    @opening
    async def memories(self, name: str = "memories", *, timeout: float | None = None) -> Memories:
        """As `aspen.Node.memories`."""
        return await run(Memories._open(self, name, timeout))
