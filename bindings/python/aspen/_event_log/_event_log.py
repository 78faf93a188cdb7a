"""The blocking API of event logs. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Literal, TypeVar, Unpack, overload

from .._base._durations import Duration
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._reader import Reader
from .._base._run import handler_loop, run, walk
from .._base._types import Bytes
from . import _event_log_calls, _fold_calls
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
from ._fold import Fold, Memories, Tasks
from ._fold_calls import FoldOptions

S = TypeVar("S")


class LogReader(Reader[EventRecord]):
    """The records of a log, in order. At the end of a read that does not follow, `next` raises EOFError."""


class EventLog(EventLogBase, Handle):
    """A named, append-only log of records, with offsets from 0.

    A log that is deleted and created again has a new id. A call with a `log_id` raises NotFound unless the log has it.
    """

    @overload
    def append(
        self,
        data: Bytes,
        *,
        expected_offset: int | None = None,
        log_id: int | None = None,
        timeout: Duration | None = None,
    ) -> int: ...

    @overload
    def append(
        self,
        data: Bytes,
        *,
        expected_offset: int | None = None,
        producer: str | None,
        sequence: int | None,
        changed_resend: Literal["skip", "refuse"] | None = None,
        log_id: int | None = None,
        timeout: Duration | None = None,
    ) -> int | None: ...

    def append(
        self,
        data: Bytes,
        *,
        expected_offset: int | None = None,
        producer: str | None = None,
        sequence: int | None = None,
        changed_resend: Literal["skip", "refuse"] | None = None,
        log_id: int | None = None,
        timeout: Duration | None = None,
    ) -> int | None:
        """Appends a record of up to 4 MiB, and returns its offset once it is durable.

        Raises Fenced unless the record would get `expected_offset`. With a `producer`, the record is skipped if the
        log has that producer's `sequence` or a higher one, so that a retry after a restart is stored once. The result
        is then the original's offset, or None if the log has not kept it.
        A skipped record that differs from its original is reported; `changed_resend="refuse"` raises AlreadyExists.
        """
        return run(self._append([data], expected_offset, producer, sequence, changed_resend, log_id, timeout)).offset

    def append_many(
        self,
        records: Iterable[Bytes],
        *,
        expected_offset: int | None = None,
        producer: str | None = None,
        sequence: int | None = None,
        changed_resend: Literal["skip", "refuse"] | None = None,
        log_id: int | None = None,
        timeout: Duration | None = None,
    ) -> Appended:
        """Appends up to 16,384 records of 4 MiB in total: all of them, or none. `sequence` numbers the first."""
        return run(self._append(records, expected_offset, producer, sequence, changed_resend, log_id, timeout))

    def read(
        self,
        start: Start = None,
        follow: bool = False,
        *,
        since: Time | None = None,
        cursor: str | None = None,
        log_id: int | None = None,
        timeout: Duration | None = None,
    ) -> LogReader:
        """Reads from an offset or "end", from a time, from a saved cursor, or by default from the oldest record.

        Unless it follows the log, it ends where the log ends now, and `timeout` also applies to each batch.
        Errors: Compacted, whose `first` is the oldest offset that retention has kept.
        """
        return LogReader(run(self._read(start, follow, since, cursor, log_id, timeout)))

    def fold(
        self,
        function: Callable[[S, EventRecord], S | None],
        initial: S,
        *,
        timeout: Duration | None = None,
        **options: Unpack[FoldOptions],
    ) -> Fold[S]:
        # asyncio doc: {} The function is a plain one, and runs on this event loop.
        """Starts calling `function(state, record)` for each record, in order, on a thread of its own.

        The function must be deterministic. It returns the new state, or changes the state and returns None.
        """
        return Fold(run(_fold_calls.open_fold(self, function, initial, options, handler_loop(), timeout)))

    def configure(self, *, timeout: Duration | None = None, **settings: Unpack[EventLogSettings]) -> EventLogInfo:
        """Creates the log, or changes the given settings. Its durability cannot be changed."""
        return run(self._configure(settings, timeout))

    def info(self, *, timeout: Duration | None = None) -> EventLogInfo:
        """The log's id, extent, settings and replicas. Errors: NotFound."""
        return run(self._info(timeout))

    def trim(self, before: int, *, log_id: int | None = None, timeout: Duration | None = None) -> EventLogInfo:
        """Removes the records below the offset `before`. Errors: NotFound."""
        return run(self._trim(before, log_id, timeout))

    def recover(self, *, timeout: Duration | None = None) -> LogRecovery:
        """Restarts a log that has lost its majority for good, from its newest surviving replica.

        Records that only the lost replicas had are missing, and their offsets are used again. It needs the admin
        permission. Errors: NotFound, InvalidArgument (the majority is not lost), Corrupt (no replica is left).
        """
        return run(self._recover(timeout))

    def delete(self, *, timeout: Duration | None = None) -> None:
        """Deletes the log with its records, cursors, producers and checkpoints. Errors: NotFound."""
        run(self._delete(timeout))

    def last_sequence(self, producer: str, *, timeout: Duration | None = None) -> int:
        """The highest sequence number that the producer has stored, or 0."""
        return run(self._last_sequence(producer, timeout))

    def save_cursor(
        self, cursor: str, offset: int, *, log_id: int | None = None, timeout: Duration | None = None
    ) -> None:
        """Saves the offset of the next record that a consumer will read.

        Raises NotFound if the log was deleted since this node last began to read at the cursor.
        """
        run(self._save_cursor(cursor, offset, log_id, timeout))

    def cursors(self, *, timeout: Duration | None = None) -> dict[str, int]:
        """The saved offsets, by name."""
        return run(self._cursors(timeout))

    def delete_cursor(self, cursor: str, *, timeout: Duration | None = None) -> None:
        """Deletes a cursor, if it exists."""
        run(self._delete_cursor(cursor, timeout))

    def delete_checkpoint(self, checkpoint: str, *, timeout: Duration | None = None) -> None:
        """Deletes a fold's checkpoint, if it exists."""
        run(self._delete_checkpoint(checkpoint, timeout))


class EventLogs(NodeBase):
    """The event log methods of a node."""

    def event_log(self, name: str) -> EventLog:
        """A handle to a log, which its first append creates."""
        return EventLog(self, name)

    def event_logs(self, *, timeout: Duration | None = None) -> list[EventLogInfo]:
        """The logs that this node may read, sorted by name."""
        return list(walk(_event_log_calls.Listing(self, timeout)))

    def tasks(self, name: str = "tasks", *, timeout: Duration | None = None) -> Tasks:
        """Opens the task model of the log `name`."""
        return run(Tasks._open(self, name, timeout))

    def memories(self, name: str = "memories", *, timeout: Duration | None = None) -> Memories:
        """Opens the memory model of the log `name`."""
        return run(Memories._open(self, name, timeout))
