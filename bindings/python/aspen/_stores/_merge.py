"""One range over several stores."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from .. import _native
from .._base._calls import Pages, Scan
from .._base._types import Entry


class MergedScan(Pages[Entry]):
    """Gives an entry only when every scan has ended or has a later one, so a failed scan hides no key."""

    def __init__(self, scans: Iterable[Scan], limit: int | None, reverse: bool) -> None:
        self._fetched: dict[Scan, deque[Entry]] = {scan: deque() for scan in scans}
        self._left = limit
        self._first = max if reverse else min
        self._done = limit == 0

    def _due(self) -> Scan | None:
        return next((scan for scan, entries in self._fetched.items() if not entries and not scan._done), None)

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        scan = self._due()
        assert scan is not None
        return scan._submit(queue, tag)

    def _take(self, op: _native.Op) -> list[Entry]:
        scan = self._due()
        assert scan is not None
        self._fetched[scan].extend(scan._take(op))
        merged: list[Entry] = []
        while not self._done and self._due() is None:
            if heads := [entries for entries in self._fetched.values() if entries]:
                merged.append(self._first(heads, key=lambda entries: entries[0].key).popleft())
            self._done = not heads or len(merged) == self._left
        if self._left is not None:
            self._left -= len(merged)
        return merged
