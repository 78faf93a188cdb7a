"""Frees the place of a streaming handler whose caller has gone.

A generator is closed at its next `yield`, which may never come. A thread cannot be interrupted, so it stops counting.
"""

from __future__ import annotations

import threading

from .._base._pool import Pool


class StreamPlace:
    """The place in its pool of the generator that this thread runs in the `with` block."""

    def __init__(self, pool: Pool) -> None:
        self._pool = pool
        self._lock = threading.Lock()
        self._held = True

    def __enter__(self) -> StreamPlace:
        return self

    def __exit__(self, *exception: object) -> None:
        with self._lock:
            if not self._held:
                self._pool.resize(-1)
            self._held = False

    def abandon(self) -> None:
        """Safe to call again, and from any thread."""
        with self._lock:
            if self._held:
                self._pool.resize(+1)
            self._held = False
