"""Watches, blocking."""

from __future__ import annotations

from threading import get_ident
from typing import Self

from .._base import _gevent
from .._base._durations import Duration, to_optional_seconds
from .._base._lifetime import ExcType, Traceback
from .._base._run import run
from ..errors import AspenError, DeadlineExceeded
from . import _changes
from ._changes import Event, WatchBatch


class Watch(_changes.WatchBase):
    """What changes in some keys, as it happens: `with node.kv.watch("user/") as watch:`.

        for event in watch:                     # waits for the next change, for ever
            print(event.kind, event.key, event.revision)

    Every change is told once, in the order of the revisions. When the member that serves it is lost, it goes on at
    another one where it stood. A reader that is slow loses nothing; only when compaction has overtaken it does the
    watch end, with Compacted, whose `first` is the first revision that can still be watched. To go on with the state
    as it is: read the range, and watch from the revision after that. It never goes on with a gap. One that is closed
    ends its iteration. One thread reads it at a time.
    """

    __slots__ = ()

    def next(self, *, timeout: Duration | None = None) -> WatchBatch:
        """All events of one or more whole revisions, or a mark without any; waits for it.

        Errors: DeadlineExceeded after `timeout` seconds (nothing is lost by that), Compacted, LimitExceeded (one
        revision that is too large), PermissionDenied, Shutdown, Cancelled when it is closed meanwhile.
        """
        self._claim(_gevent.current() or get_ident())
        try:
            return self._next_batch(timeout)
        finally:
            del self._reading["by"]

    def _next_batch(self, timeout: Duration | None) -> WatchBatch:
        fetch = self._fetch(timeout)
        try:
            return self._kept() or run(fetch)
        except DeadlineExceeded:
            raise DeadlineExceeded(f"no change within {to_optional_seconds(timeout)} s", applied="no") from None

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> Event:
        self._claim(_gevent.current() or get_ident())
        try:
            while not self._pending:
                self._pending.extend(self._next_batch(None).events)
            return self._pending.popleft()
        except AspenError as error:
            if self._ends_iteration(error):
                raise StopIteration from None
            raise
        finally:
            del self._reading["by"]

    def __enter__(self) -> Self:
        return self

    def __exit__(self, type: ExcType, value: BaseException | None, traceback: Traceback) -> None:
        self.close()
