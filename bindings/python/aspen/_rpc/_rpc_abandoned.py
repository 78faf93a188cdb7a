"""Frees the place of a streaming handler whose caller has gone.

A generator is closed at its next `yield`, which may never come. A thread cannot be interrupted, so it stops counting.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Callable
from contextlib import suppress

from .._base._pool import Pool

IDLE_SECONDS = 5.0
_BUSY_SHARE_MIN = 0.01  # of one processor; polling takes less


class StreamPlace:
    """The place of the generator that this thread runs in the `with` block. `free` gives it back to the engine.

    With `limited`, the program has chosen how many handlers may run. Then the generator keeps its place until it has
    been idle for IDLE_SECONDS.
    """

    def __init__(self, pool: Pool, free: Callable[[], object], limited: bool) -> None:
        self._pool = pool
        self._free = free
        self._limited = limited
        self._clock = time.pthread_getcpuclockid(threading.get_ident())
        self._lock = threading.Lock()
        self._timer: threading.Timer | None = None
        self._held = True
        self._left = False

    def __enter__(self) -> StreamPlace:
        return self

    def __exit__(self, *exception: object) -> None:
        with self._lock:
            self._left = True
            if self._timer is not None:
                self._timer.cancel()
            if not self._held:
                self._pool.resize(-1)

    def abandon(self) -> None:
        """Safe to call again, and from any thread."""
        self._review(None)

    def _review(self, used_before: float | None) -> None:
        with self._lock:
            if self._left or not self._held:
                return
            used = time.clock_gettime(self._clock)
            is_idle = used_before is not None and used - used_before < IDLE_SECONDS * _BUSY_SHARE_MIN
            if is_idle or not self._limited:
                self._held = False
                self._pool.resize(+1)
                self._free()
                return
            self._timer = threading.Timer(IDLE_SECONDS, self._review, [used])
            self._timer.daemon = True
            with suppress(RuntimeError):  # the process is out of threads, so the place stays taken
                self._timer.start()
