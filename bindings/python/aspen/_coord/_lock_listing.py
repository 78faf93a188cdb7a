"""The holders of locks, semaphores and leaderships, and their waiters."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import UTC, datetime

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Pages
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase


@dataclass(frozen=True, slots=True)
class LockClaim:
    """A holder or a waiter. What is unknown is empty, 0 or None: older releases do not say who they are."""

    name: str
    kind: str
    """One of lock, semaphore and election."""
    waiting: bool
    shared: bool
    permits: int
    """Of a semaphore."""
    token: int
    since: datetime | None
    """When it began to hold, or to wait."""
    node: str
    host: str
    program: str
    pid: int
    holders: int
    """All of this name. Up to 64 are listed, and as many waiters."""
    waiters: int


class LockClaims(Pages[LockClaim]):
    _after = ""

    def __init__(self, node: NodeBase, prefix: str, timeout: Duration | None) -> None:
        self._node, self._prefix, self._timeout_ns = node, to_name(prefix, "prefix"), to_nanoseconds(timeout)

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.lock_list(self._node._native, self._prefix, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[LockClaim]:
        page = [
            LockClaim(*row[:6], datetime.fromtimestamp(row[6] / 1e3, UTC) if row[6] else None, *row[7:])
            for row in _native.read_lock_claim_list(op)
        ]
        self._done, self._after = not page, page[-1].name if page else ""
        return page
