"""Threads for the program's handlers.

ThreadPoolExecutor does not fit: it joins its threads at exit, so one hung handler would keep the process alive, and it
keeps idle threads and cancelled jobs.
"""

from __future__ import annotations

import os
import threading
from collections import OrderedDict
from collections.abc import Callable

_IDLE_SECONDS = 5.0


class Pool:
    """Starts jobs in order, on threads that are created on demand and end when idle. Thread-safe."""

    def __init__(self, name: str, threads_max: int) -> None:
        self._name = name
        self._threads_max = threads_max
        self._changed = threading.Condition()
        self._jobs: OrderedDict[int, Callable[[], None]] = OrderedDict()
        self._threads = 0
        self._idle = 0
        self._closed = False

    def submit(self, key: int, job: Callable[[], None]) -> None:
        """Requires: `job` does not raise, and no waiting job has `key`. Raises RuntimeError if no thread can run it."""
        with self._changed:
            self._jobs[key] = job
            self._changed.notify()
            if len(self._jobs) <= self._idle or self._threads == self._threads_max:
                return
            self._threads += 1
        try:
            threading.Thread(target=self._work, name=self._name, daemon=True).start()
        except RuntimeError:  # the process is out of threads; the job waits for a running one
            with self._changed:
                self._threads -= 1
                if self._threads == 0:
                    self._jobs.pop(key, None)
                    raise

    def discard(self, key: int) -> bool:
        """Drops a job. False if it has started."""
        with self._changed:
            return self._jobs.pop(key, None) is not None

    def close(self) -> None:
        """Drops the waiting jobs. Does not wait for running ones."""
        with self._changed:
            self._closed = True
            self._jobs.clear()
            self._changed.notify_all()

    def _work(self) -> None:
        pid = os.getpid()
        while job := self._take():
            try:
                job()
            finally:
                if os.getpid() != pid:  # the handler forked, and this is the child: the other jobs are the parent's
                    raise SystemExit
            del job  # an idle thread must not keep a request alive

    def _take(self) -> Callable[[], None] | None:
        with self._changed:
            self._idle += 1
            self._changed.wait_for(lambda: self._jobs or self._closed, _IDLE_SECONDS)
            self._idle -= 1
            if self._jobs:
                return self._jobs.popitem(last=False)[1]
            self._threads -= 1
            return None
