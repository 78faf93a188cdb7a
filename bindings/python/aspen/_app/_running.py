"""One run of an App, from its start hooks to its stop hooks.

A single task does all of it, on the caller's event loop or on a thread of its own. Cancelling it asks for a stop.
"""

from __future__ import annotations

import asyncio
import os
import threading
import weakref
from collections.abc import Callable, Generator, Mapping, Sequence
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, NamedTuple, Self

from .. import _native
from .._base._callables import awaited
from .._base._dispatcher import log
from .._base._durations import Duration, to_nanoseconds, to_optional_seconds
from .._base._origin import detached
from ..errors import AspenError, DeadlineExceeded, Shutdown, Unavailable
from ._handlers import Start, Started
from ._views import Views

_ACCESS_SECONDS = 0.5  # for a revoked node to learn that it is
_CLEANUP_SECONDS = 1.0  # for the `finally` blocks of cancelled handlers, before the stop hooks close what they use


class _Outcome(Future[BaseException | None]):
    """A signal handler may raise at any step of the main thread's wait, so that wait holds no lock."""

    def __init__(self) -> None:
        super().__init__()
        self.set_running_or_notify_cancel()  # so that a cancelled wait does not cancel it
        self._error: BaseException | None = None
        self._is_done = False
        self._done_fd: int | None = None  # of the main thread's waits

    def done(self) -> bool:
        return self._is_done

    def set_result(self, result: BaseException | None) -> None:
        self._error, self._is_done = result, True
        if self._done_fd is not None:
            os.eventfd_write(self._done_fd, 1)
        super().set_result(result)

    def wait(self, timeout: float | None) -> BaseException | None:
        """As `result`. Any thread may receive a signal, and its handler runs only when the main thread wakes."""
        if not self._is_done and threading.current_thread() is not threading.main_thread():
            return self.result(timeout)
        if not self._is_done and (timeout is None or timeout > 0):
            if self._done_fd is None:
                self._done_fd = os.eventfd(0)
                weakref.finalize(self, os.close, self._done_fd).atexit = False
            if not self._is_done:
                _native.wait_readable(self._done_fd, to_nanoseconds(timeout, "timeout") or -1)
        if not self._is_done:
            raise TimeoutError
        return self._error


class Plan(NamedTuple):
    node: Views
    closes_node: bool
    grace: float
    handlers: Mapping[str, Start]  # by title, such as "job resize"
    on_start: list[Callable[[], object]]
    on_stop: list[Callable[[], object]]
    after: Sequence[Future[BaseException | None]]  # the ends of the runs that it replaces


class RunningApp:
    """What `App.start` returns. `await` waits for the start. The end of `with` or `async with` stops the app."""

    def __init__(self, plan: Plan, loop: asyncio.AbstractEventLoop | None) -> None:
        self._plan = plan
        self._loop = loop or asyncio.new_event_loop()
        self._started, self._ended = _Outcome(), _Outcome()  # each with its error, if any
        self._observed = loop is None  # someone will hear of a failed start
        self._stopping = False  # used on the loop only
        with detached():
            self._task = self._loop.create_task(self._run(), name="aspen app")
        self._task.add_done_callback(self._on_done)
        if loop is None:
            self._start_thread()

    def _start_thread(self) -> None:
        try:
            threading.Thread(target=self._run_loop, name="aspen app", daemon=True).start()
        except RuntimeError:
            if asyncio._get_running_loop() is None:  # ends the task before its first step, and closes the loop
                self._interrupt()
                self._run_loop()
            raise

    def __await__(self) -> Generator[Any, None, Self]:
        return self.__aenter__().__await__()

    async def __aenter__(self) -> Self:
        self._observed = True
        try:
            _raise(await asyncio.wrap_future(self._started))
        except BaseException:
            await self._stop_async()
            raise
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self._stop_async()

    def __enter__(self) -> Self:
        try:
            self._refuse_own_loop("use `async with`")
            _raise(self._started.wait(None))
        except BaseException:
            self._request_stop()
            raise
        return self

    def __exit__(self, *exception: object) -> None:
        self._stop()

    def _stop(self) -> None:
        if not self._ended.done() and not self._plan.node.blocking._inherited:
            self._refuse_own_loop("use `await app.stop_async()`")
            self._request_stop()
            if not self._loop.is_closed():
                self._ended.wait(None)

    async def _stop_async(self) -> None:
        self._request_stop()
        await asyncio.wrap_future(self._ended)

    def _wait(self, timeout: Duration | None) -> bool:
        self._refuse_own_loop("wait on another thread")
        try:
            error = self._ended.wait(to_optional_seconds(timeout))
        except TimeoutError:
            return False
        _raise(error)
        return True

    def _refuse_own_loop(self, remedy: str) -> None:
        try:
            here = asyncio.get_running_loop()
        except RuntimeError:
            return
        if here is self._loop:
            raise RuntimeError(f"the app runs on this event loop, which a blocking wait would stop; {remedy}")

    def _request_stop(self) -> None:
        with suppress(RuntimeError):  # the loop has closed
            self._loop.call_soon_threadsafe(self._interrupt)

    def _interrupt(self) -> None:
        if not self._stopping:
            self._stopping = True
            self._task.cancel()

    def _run_loop(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(asyncio.wait([self._task]))

    def _on_done(self, task: asyncio.Task[BaseException | None]) -> None:
        error = None if task.cancelled() else task.exception() or task.result()
        if not self._started.done():
            if error is not None and not self._observed:
                log.error("the app did not start", exc_info=error)
            self._started.set_result(error or Shutdown("the app was stopped while it started"))
        elif error is not None:
            log.error("the app has stopped: %s", error)
        self._ended.set_result(error)

    async def _run(self) -> BaseException | None:
        started: dict[str, Started] = {}
        on_stop: list[Callable[[], object]] = []
        error = None
        try:
            await asyncio.sleep(0)  # an eager task factory would run the hooks before the App knows of this object
            for ended in self._plan.after:
                await asyncio.wrap_future(ended)
            for hook in self._plan.on_start:
                await awaited(hook())
            on_stop = self._plan.on_stop
            for title, start in self._plan.handlers.items():
                try:
                    started[title] = await start(self._plan.node, self._plan.grace)
                except Exception as failure:
                    failure.add_note(f"while starting {title}")
                    raise
            self._started.set_result(None)
            if not self._stopping:  # a hook may have swallowed the cancellation
                await self._watch(started)
        except asyncio.CancelledError:
            self._task.uncancel()
        except (Exception, SystemExit) as failure:
            error = failure
        self._stopping = True
        await self._shut_down(started, on_stop)
        return error

    async def _watch(self, started: Mapping[str, Started]) -> None:
        """Ends when a handler stops by itself: serving the others would hide that from whoever restarts the process."""
        titles: dict[asyncio.Future[None], str] = {one.task: title for title, one in started.items()}
        done, _ = await asyncio.wait([*titles, self._loop.create_future()], return_when=asyncio.FIRST_COMPLETED)
        task = done.pop()
        if not task.cancelled() and not self._plan.node.aio.closed:
            cause = task.exception() or await self._lost_access() or "its node has lost its store or its cluster"
            raise Unavailable(f"{titles[task]} takes no more work: {cause}")

    async def _lost_access(self) -> AspenError | None:
        try:
            await self._plan.node.aio.wait_revoked(timeout=_ACCESS_SECONDS)
        except AspenError as error:
            return None if isinstance(error, DeadlineExceeded) else error
        return None

    async def _shut_down(self, started: Mapping[str, Started], on_stop: list[Callable[[], object]]) -> None:
        node = self._plan.node.aio
        outcomes = await asyncio.gather(*(one.drain() for one in started.values()), return_exceptions=True)
        for title, outcome in zip(started, outcomes, strict=True):
            if isinstance(outcome, Exception) and not node.closed:
                log.warning("%s did not stop in order: %s", title, outcome)
        if started:
            await asyncio.wait([one.task for one in started.values()], timeout=_CLEANUP_SECONDS)
        for hook in reversed(on_stop):
            try:
                await awaited(hook())
            except Exception:
                log.exception("a stop hook of the app failed")
        if self._plan.closes_node:
            with suppress(AspenError):
                await node.close()


def _raise(error: BaseException | None) -> None:
    if error is not None:
        raise error
