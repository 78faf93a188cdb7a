"""Larger batches for a subscription whose reader is fast.

A fetch costs as much as reading dozens of messages. The engine keeps its default batches small, because it takes a
reader that does not fetch for a frozen one. This source acknowledges while its reader works through a batch instead.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from time import monotonic
from typing import TypeVar, cast

from .. import _native
from .._base._calls import Call
from .._base._reader import Source

T = TypeVar("T")

PACED_BATCHES = 0  # as count_max: the engine sizes each batch to the reader's pace
_LARGE_BATCHES = 1024
_STREAK_MIN = 1024  # messages read at a fast pace, before batches become large
_FAST_SECONDS = 100e-6  # for each message
_SLACK_SECONDS = 0.005  # for each batch
_PROGRESS_SECONDS = 0.1


@dataclass
class FastSource(Source[T]):
    """Not for queue groups, where an acknowledgement gives up the redelivery."""

    _streak: int = 0
    _count: int = 0  # of the batch that the reader works on
    _began: float = 0.0
    _progress: _native.Op | None = None  # nobody waits for it, but freeing it would cancel it

    def ready(self) -> bool:
        used_up = not self.items
        if not super().ready():
            return False
        now = monotonic()
        if used_up:
            self._count, self._began, self.due = len(self.items), now, now + _PROGRESS_SECONDS
        elif now >= self.due:
            self._progress = _native.subscription_ack(cast(_native.Subscription, self.handle), 0, None, 0)
            self.due = now + _PROGRESS_SECONDS
        return True

    def fetch(self, deadline_ns: int | None) -> Call[None]:
        if self._count:
            fast = monotonic() - self._began < _SLACK_SECONDS + self._count * _FAST_SECONDS
            self._streak, self._count = self._streak + self._count if fast else 0, 0
            count_max = _LARGE_BATCHES if self._streak >= _STREAK_MIN else PACED_BATCHES
            self.submit = partial(_native.subscription_next, cast(_native.Subscription, self.handle), count_max)
        return super().fetch(deadline_ns)
