"""What a job's handler knows about its attempt."""

from __future__ import annotations

import threading
from datetime import datetime

from .. import _native
from .._base._callables import Bridge, Loop
from .._base._durations import Duration, to_seconds
from .._base._process_pools import warn_if_cleared
from .._base._values import from_unix_ms
from ._job_calls import current

Request = tuple[
    int,
    bool,
    str,
    bytes,
    bool,
    int,
    bool,
    int,
    dict[str, str],
    bool,
    int,
    str,
    bool,
    bool,
    list[str],
    list[str],
    list[str],
    bool,
    bool,
]


class PermanentError(Exception):
    """Raise it in a job's handler to fail the job without further attempts."""


class Suspended(BaseException):
    """Unwinds a workflow that waits, is paused, was cancelled, or has replayed its steps to compensate them."""


class JobAttempt:
    """The attempt that a handler is running: `aspen.current_job()`."""

    _typed = False  # whether annotations give the types of steps
    _owner: object = None  # the native node
    _lifetime: _native.Lifetime | None = None  # if its operations end with it

    def __init__(self, handle: _native.JobsWorker, request: Request, loop: Loop) -> None:
        self._handle = handle
        self._bridge = Bridge(loop)  # for awaitables that come up on a thread
        (self._token, _, self.id, self._payload, self._json, self.attempt, _, self._tick_ms) = request[:8]
        #: Those that the job was submitted with.
        self.headers = request[8]
        self._number = request[10]
        self._cancelled = False
        self._running = threading.Lock()  # held until a cancellation; cheaper than an Event
        self._running.acquire()

    @property
    def tick(self) -> datetime | None:
        """The datetime for which a schedule submitted the job, or None."""
        return from_unix_ms(self._tick_ms) if self._tick_ms else None

    @property
    def cancelled(self) -> bool:
        """Whether the handler should stop: the job was cancelled, timed out or handed back, or its lease ended."""
        return self._cancelled

    def wait_cancelled(self, timeout: Duration | None = None) -> bool:
        """Blocks the thread until `cancelled` (True) or `timeout` seconds pass (False)."""
        seconds = -1 if timeout is None else max(0, to_seconds(timeout))
        if not self._cancelled and self._running.acquire(timeout=seconds):
            self._running.release()
        return self._cancelled

    def progress(self, percent: float, note: str = "") -> None:
        """Reports progress from 0 to 100, without waiting."""
        _native.jobs_worker_progress(self._handle, self._token, int(min(max(percent, 0), 100)), str(note))

    def log(self, text: object) -> None:
        """Appends lines to the job's log, without waiting."""
        _native.jobs_worker_log(self._handle, self._token, str(text))

    def _cancel(self) -> None:
        if not self._cancelled:
            self._cancelled = True
            self._running.release()
            if type(self) is JobAttempt:  # a workflow finishes its step
                self._bridge.cancel()
                self._end_lifetime()

    def _end_lifetime(self) -> None:
        if self._lifetime is not None:
            self._lifetime.end()


def current_job() -> JobAttempt:
    """The attempt that the running handler serves. Raises RuntimeError outside a job's handler."""
    attempt = current.get(None)
    if attempt is None:
        warn_if_cleared()
        raise RuntimeError("aspen.current_job() works only inside a job's handler")
    return attempt
