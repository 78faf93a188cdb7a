"""Lets several threads wait for the same inbound work, and wakes only one of them.

Handing work from a fetching thread to a worker costs a second wake-up and a turn at the GIL. So a worker that has run
out of work waits here beside the fetcher. epoll wakes the thread that began to wait last, which is that worker.
"""

from __future__ import annotations

import select
import threading
from collections.abc import Callable
from typing import TypeVar

from .. import _native
from ._calls import Call

T = TypeVar("T")


class Intake:
    """Keeps one operation in flight. Thread-safe."""

    def __init__(self, submit: Callable[[_native.Queue | None, int], _native.Op]) -> None:
        self._submit = submit
        self._queue = _native.Queue()
        self._poller = select.epoll()
        self._poller.register(self._queue.fd, select.EPOLLIN | select.EPOLLET)
        self._lock = threading.Lock()  # keeps batches in order
        self._op = submit(self._queue, 0)

    def take(self, read: Callable[[_native.Op], T], timeout: float | None) -> T | None:
        """What `read` makes of the next completed operation, or its error. None if this thread gets none."""
        self._poller.poll(timeout, 1)
        with self._lock:
            if not self._queue.poll():
                return None
            op, self._op = self._op, self._submit(self._queue, 0)
            return Call(self._submit, read).finish(op)
