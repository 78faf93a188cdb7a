"""Threads for the program's handlers.

ThreadPoolExecutor does not fit: it joins its threads at exit, so one hung handler would keep the process alive, and it
keeps idle threads and cancelled jobs.
"""

from __future__ import annotations

import os
import threading
import time
from collections import OrderedDict
from collections.abc import Callable, Iterator
from contextlib import suppress

from ._defaults import warn_once

_IDLE_SECONDS = 5.0
RETRY_SECONDS = 0.02
_START_TRIES_MAX = 1500


def _warn_of_no_thread() -> None:
    warn_once("threads", "work waits because the process cannot start a thread; raise `ulimit -u` or its limit of pids")


def failed_starts(start: Callable[[], None]) -> Iterator[None]:
    """Calls what starts a thread until it succeeds, for 30 s at most. Wait RETRY_SECONDS after each item."""
    for _ in range(_START_TRIES_MAX):
        with suppress(RuntimeError):
            return start()
        _warn_of_no_thread()
        yield
    return start()


def start_patiently(start: Callable[[], None]) -> None:
    for _ in failed_starts(start):
        time.sleep(RETRY_SECONDS)


class Pool:
    """Starts jobs in order, on threads that are created on demand and end when idle. Thread-safe.

    One thread is woken at a time, and it wakes the next if jobs remain. So a job that blocks delays no other, while a
    burst of short jobs runs on one thread instead of passing the GIL around.

    One thread at a time calls `fetch` before it sleeps. That thread runs what `fetch` submits, so none is woken.
    """

    def __init__(
        self, name: str, threads_max: int, threads_kept: int = 0, fetch: Callable[[], None] | None = None
    ) -> None:
        self._name = name
        self._threads_max = threads_max
        self._threads_kept = threads_kept  # however long they are idle
        self._lock = threading.Lock()
        self._changed = threading.Condition(self._lock)
        self._jobs: OrderedDict[int, Callable[[], None]] = OrderedDict()
        self._threads = 0
        self._idle = 0
        self._waking = False  # a thread was notified or started, and has not looked at the jobs yet
        self._closed = False
        self._fetch = fetch
        self._fetcher: int | None = None  # the thread that is in `fetch`

    def submit(self, key: int, job: Callable[[], None]) -> None:
        """Requires: `job` does not raise, and no waiting job has `key`. Then ask `is_starved` until it is false."""
        with self._lock:
            self._jobs[key] = job
            if self._fetcher != threading.get_ident():
                self._wake_one()

    def submit_or_raise(self, key: int, job: Callable[[], None]) -> None:
        """As `submit`, but raises RuntimeError if no thread can run the job."""
        self.submit(key, job)
        if not self._threads and self.discard(key):
            raise RuntimeError("can't start new thread; raise `ulimit -u` or the process's limit of pids")

    def is_starved(self) -> bool:
        """Whether jobs wait with no thread to run them. Each call tries to start one."""
        if self._threads or not self._jobs:
            return False
        _warn_of_no_thread()
        with self._lock:
            self._wake_one()
            return not self._threads

    def discard(self, key: int) -> bool:
        """Drops a job. False if it has started."""
        with self._lock:
            return self._jobs.pop(key, None) is not None

    def resize(self, change: int) -> None:
        """Changes the limit of threads."""
        with self._lock:
            self._threads_max += change
            if self._jobs:
                self._wake_one()

    def close(self) -> None:
        """Drops the waiting jobs. Does not wait for running ones."""
        with self._lock:
            self._closed = True
            self._fetch = None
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
            with suppress(RuntimeError):  # the process is out of threads, so the jobs wait
                threading.Thread(target=self._work, name=self._name, daemon=True).start()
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
            if self._fetch and not self._jobs:
                self._fetch_jobs()

    def _fetch_jobs(self) -> None:
        with self._lock:
            if self._fetcher is not None or not (fetch := self._fetch):
                return
            self._fetcher = threading.get_ident()
        try:
            fetch()
        finally:
            self._fetcher = None

    def _take(self) -> Callable[[], None] | None:
        with self._lock:
            notified = True
            while notified and not self._jobs and not self._closed:
                self._idle += 1
                notified = self._changed.wait(_IDLE_SECONDS) or self._threads <= self._threads_kept
                self._idle -= 1
                self._waking = False
            if not self._jobs:
                self._threads -= 1
                return None
            job = self._jobs.popitem(last=False)[1]
            if self._jobs:
                self._wake_one()
            return job
