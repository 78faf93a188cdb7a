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
    """Starts jobs in order, on threads that are created on demand and end when idle. Thread-safe.

    One thread is woken at a time, and it wakes the next if jobs remain. So a job that blocks delays no other, while a
    burst of short jobs runs on one thread instead of passing the GIL around.
    """

    def __init__(self, name: str, threads_max: int) -> None:
        self._name = name
        self._threads_max = threads_max
        self._lock = threading.Lock()
        self._changed = threading.Condition(self._lock)
        self._jobs: OrderedDict[int, Callable[[], None]] = OrderedDict()
        self._threads = 0
        self._idle = 0
        self._waking = False  # a thread was notified or started, and has not looked at the jobs yet
        self._closed = False

    def submit(self, key: int, job: Callable[[], None]) -> None:
        """Requires: `job` does not raise, and no waiting job has `key`. Raises RuntimeError if no thread can run it."""
        with self._lock:
            self._jobs[key] = job
            try:
                self._wake_one()
            except RuntimeError:
                del self._jobs[key]
                raise

    def discard(self, key: int) -> bool:
        """Drops a job. False if it has started."""
        with self._lock:
            return self._jobs.pop(key, None) is not None

    def close(self) -> None:
        """Drops the waiting jobs. Does not wait for running ones."""
        with self._lock:
            self._closed = True
            self._jobs.clear()
            self._changed.notify_all()

    def _wake_one(self) -> None:
        """Requires: the lock."""
        if self._waking:
            return
        if self._idle:
            self._changed.notify()
            self._waking = True
        elif self._threads < self._threads_max:
            try:
                threading.Thread(target=self._work, name=self._name, daemon=True).start()
            except RuntimeError:  # the process is out of threads; the jobs wait for a running one
                if self._threads == 0:
                    raise
            else:
                self._threads += 1
                self._waking = True

    def _work(self) -> None:
        pid = os.getpid()
        with self._lock:
            self._waking = False
        while job := self._take():
            try:
                job()
            finally:
                if os.getpid() != pid:  # the handler forked, and this is the child: the other jobs are the parent's
                    raise SystemExit
            del job  # an idle thread must not keep a request alive

    def _take(self) -> Callable[[], None] | None:
        with self._lock:
            notified = True
            while notified and not self._jobs and not self._closed:
                self._idle += 1
                notified = self._changed.wait(_IDLE_SECONDS)
                self._idle -= 1
                self._waking = False
            if not self._jobs:
                self._threads -= 1
                return None
            job = self._jobs.popitem(last=False)[1]
            if self._jobs:
                self._wake_one()
            return job
