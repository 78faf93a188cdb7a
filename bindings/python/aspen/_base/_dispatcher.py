"""Takes inbound work from the engine and hands it to the program's code, for services and daemon hosts.

One thread (blocking) or task (asyncio) per dispatcher fetches the work. It never runs the program's code, and it keeps
the dispatcher and its node alive. Plain functions run in a Pool, and coroutines as tasks.
"""

from __future__ import annotations

import logging
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from typing import Any

from ..errors import AspenError, Overloaded, Shutdown
from . import _run
from ._callables import Loop as Loop
from ._callables import is_async as is_async
from ._calls import Call
from ._handles import AsyncHandle, Closable, Handle
from ._lazy import _aio_run, asyncio
from ._lifetime import NodeBase
from ._origin import detached
from ._pool import Pool

log = logging.getLogger("aspen")

_POLL_SECONDS = 0.02
_CLEANUP_SECONDS = 1.0  # how long closing a node waits for a dispatcher, and for its cancelled tasks

_fetchers: set[asyncio.Task[None]] = set()  # an event loop holds its tasks only weakly


def describe(error: BaseException) -> str:
    try:
        message = str(error)
    except Exception:
        message = ""
    return f"{type(error).__name__}: {message}" if message else type(error).__name__


def check_function(function: object, what: str) -> None:
    if not callable(function):
        raise TypeError(f"{what} is {type(function).__name__}; it must be callable")


class Dispatcher(ABC):
    inherit_lifetime = False  # for services, jobs and actors; set it before it runs
    _pool: Pool  # only where work must not fail for lack of a thread

    def __init__(self, node: NodeBase, name: str, handle: Closable, loop: Loop) -> None:
        self.node = node
        self.name = name
        self._close_handle = handle.close
        self._is_closed = False
        self._loop = loop
        self._tasks: set[asyncio.Task[Any]] = set()

    @abstractmethod
    def _fetch(self) -> Call[bool]:
        """Dispatches one batch. The result is false once the handle is closed."""

    @abstractmethod
    def _abandon(self) -> None:
        """Drops waiting work and cancels running work."""

    def close(self) -> None:
        self._is_closed = True
        self._close_handle()

    def _report(self, error: AspenError) -> None:
        """After closing it, the program may delete the store before the last fetch has ended."""
        if not self._is_closed:
            log.error("%s stopped: %s", self.name, error)

    async def _contained(self, job: Callable[[], Awaitable[None]], fail: Callable[[BaseException], None]) -> None:
        """The body of a task that runs `job`. `fail` gets what it raises, unless the task is cancelled."""
        task = asyncio.current_task()
        assert task is not None
        self._tasks.add(task)
        try:
            await job()
        except (KeyboardInterrupt, GeneratorExit):
            raise
        except BaseException as error:
            if isinstance(error, asyncio.CancelledError) and task.cancelling():
                raise
            fail(error)
        finally:
            self._tasks.discard(task)

    def _start_task(self, job: Callable[[], Awaitable[None]], fail: Callable[[BaseException], None]) -> Future[None]:
        """Runs `_contained` on the event loop, from any thread. Requires: an asyncio node."""
        assert self._loop is not None
        return asyncio.run_coroutine_threadsafe(self._contained(job, fail), self._loop)

    def _is_starved(self) -> bool:
        return hasattr(self, "_pool") and self._pool.is_starved() and not self.node.closed

    def _fetch_blocking(self) -> bool:
        return _run.run(self._fetch())

    async def _fetch_async(self) -> bool:
        return await _aio_run.run(self._fetch())

    def run(self) -> None:
        try:
            more = True
            while more:
                try:
                    more = self._fetch_blocking()
                except Overloaded:  # the program has too many operations in flight
                    time.sleep(_POLL_SECONDS)
                while more and self._is_starved():
                    time.sleep(_POLL_SECONDS)
        except Shutdown:
            pass
        except AspenError as error:
            self._report(error)
        finally:
            self.close()
            self._abandon()

    async def run_async(self) -> None:
        try:
            more = True
            while more:
                try:
                    more = await self._fetch_async()
                except Overloaded:
                    await asyncio.sleep(_POLL_SECONDS)
                while more and self._is_starved():
                    await asyncio.sleep(_POLL_SECONDS)
        except Shutdown:
            pass
        except AspenError as error:
            self._report(error)
        finally:
            self.close()
            self._abandon()
        if self._tasks:
            await asyncio.wait(self._tasks, timeout=_CLEANUP_SECONDS)


class _Fetcher(threading.Thread):
    def ended(self) -> None:
        """Node.close calls this on each of its workers."""
        self.join(_CLEANUP_SECONDS)


class Serving(Handle):
    def __init__(self, dispatcher: Dispatcher) -> None:
        self._dispatcher = dispatcher
        self.name = dispatcher.name
        thread = _Fetcher(target=dispatcher.run, name=f"aspen {self.name}", daemon=True)
        try:
            with detached():
                thread.start()
        except RuntimeError:  # or the engine would take work that nobody fetches
            dispatcher.close()
            raise
        dispatcher.node._workers.add(thread)

    def _close(self) -> None:
        self._dispatcher.close()


class AsyncServing(AsyncHandle):
    def __init__(self, dispatcher: Dispatcher) -> None:
        self._dispatcher = dispatcher
        self.name = dispatcher.name
        with detached():
            self._fetcher = task = asyncio.create_task(dispatcher.run_async(), name=f"aspen {self.name}")
        _fetchers.add(task)
        task.add_done_callback(_fetchers.discard)
        dispatcher.node._workers.add(task)

    def _close(self) -> None:
        self._dispatcher.close()
