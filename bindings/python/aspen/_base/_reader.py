"""Reads the engine's batches one item at a time, for subscriptions, mesh watches and streaming calls.

A batch is fetched only when the previous one is used up, because the engine paces senders by these fetches.
"""

from __future__ import annotations

import math
import threading
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from time import monotonic
from typing import TYPE_CHECKING, Generic, Self, TypeVar

from .. import _native
from .._native import forks
from ..errors import Applied, Cancelled, DeadlineExceeded, Shutdown
from . import _run
from ._calls import Call, _nothing, submit_and_keep
from ._defaults import defaults_of
from ._durations import Duration, to_nanoseconds, to_optional_seconds, to_seconds
from ._handles import AsyncHandle, Closable, Handle
from ._lazy import _aio_run, asyncio
from ._lifetime import NodeBase

T = TypeVar("T")

_FETCH_NS_MIN = 1_000_000  # lets a very short timeout poll


@dataclass
class Source(Generic[T]):
    """The state of a reader. Except for `close` and taking from `items`, use it under the reader's lock."""

    node: NodeBase
    description: str
    handle: Closable
    submit: Callable[[int, _native.Queue | None, int], _native.Op]
    read: Callable[[_native.Op], list[T] | _native.MessageBatch]
    finite: bool = False  # it has an end of its own, so the node's shutdown truncates it
    fetch_ns: int = 0  # the timeout of a fetch if the read has none
    closed: bool = False
    draining: bool = False  # its end closes it
    items: deque[T] | _native.MessageBatch = field(default_factory=deque)
    due: float = math.inf  # from this monotonic time on, call `ready` before taking an item
    on_end: Callable[[BaseException | None], None] | None = None  # for interceptors; may be called repeatedly
    _finished: bool = False
    _op: _native.Op | None = None

    def ready(self) -> bool:
        """Whether `items` has an item. Raises if no more will come."""
        if self.closed:
            raise Cancelled(f"{self.description} is closed")
        # Ctrl-C or a task's cancellation can come after the engine has given out a batch, so it is collected here.
        if self._op is not None and not self._op.done():
            self._op.cancel()
        elif self._op is not None and self._op.status() == 0:
            batch = self.read(self._op)
            items = deque(batch) if isinstance(batch, list) else batch
            # No call between the assignments, where Ctrl-C would leave the batch to be collected twice.
            self.items, self._finished, self._op = items, not items, None
        self._op = None
        if self._finished and self.draining:
            self.close()
            raise Cancelled(f"{self.description} is drained")
        if self._finished:
            raise EOFError(f"{self.description} has ended") if self.finite else Shutdown("the node is closed")
        return bool(self.items)

    def holds_unread(self) -> bool:
        """Whether an item was fetched and not yet returned, as after a cancelled read. Needs no lock."""
        op = self._op
        return not self.closed and (bool(self.items) or (op is not None and op.status() == 0))

    def fetch(self, deadline_ns: int | None) -> Call[None]:
        def submit(queue: _native.Queue | None, tag: int) -> _native.Op:
            return submit_and_keep(self, self.submit, fetch_timeout_ns(deadline_ns) or self.fetch_ns, queue, tag)

        return Call(submit, _nothing)

    def ends_iteration(self, error: Exception) -> bool:
        return self.closed or isinstance(error, EOFError) or (isinstance(error, Shutdown) and not self.finite)

    def failure(self, error: Exception, timeout: Duration | None, deadline_ns: int | None) -> Exception:
        """What `next` raises for the error of a read."""
        if isinstance(error, DeadlineExceeded) and _has_passed(deadline_ns):  # not that of a streaming call
            return self.timed_out(timeout)
        self.report_end(error)
        if isinstance(error, Cancelled | Shutdown) and has_uniform_endings(self.node) and self.ends_iteration(error):
            return EOFError(str(error))
        return error

    def timed_out(self, timeout: Duration | None) -> DeadlineExceeded:
        applied: Applied = "maybe" if self.finite else "no"  # a streaming call's handler is running
        seconds = to_optional_seconds(timeout)
        return DeadlineExceeded(f"{self.description} delivered nothing within {seconds} s", applied=applied)

    def close(self) -> None:
        self.closed = True
        self.handle.close()
        self.report_end(None)

    def report_end(self, error: Exception | None) -> None:
        if self.on_end is not None:
            self.on_end(None if self.closed or isinstance(error, EOFError) else error)


def fetch_timeout_ns(deadline_ns: int | None) -> int:
    return 0 if deadline_ns is None else max(deadline_ns - time.monotonic_ns(), _FETCH_NS_MIN)


def has_uniform_endings(node: NodeBase) -> bool:
    return defaults_of(node._release).uniform_endings


def read_timeout_ns(node: NodeBase, timeout: Duration) -> int:
    """With uniform endings, a timeout of 0 gives what has arrived, and a negative one has passed."""
    seconds = to_seconds(timeout)
    if not seconds <= 0 or not has_uniform_endings(node):
        return to_nanoseconds(seconds, "timeout")
    if seconds < 0:
        raise DeadlineExceeded(f"the timeout is {seconds} s, so it has passed already", applied="no")
    return 1


def _deadline_ns(node: NodeBase, timeout: Duration | None) -> int | None:
    return None if timeout is None else time.monotonic_ns() + read_timeout_ns(node, timeout)


def _has_passed(deadline_ns: int | None) -> bool:
    return deadline_ns is not None and time.monotonic_ns() >= deadline_ns


class Reader(Handle, _native.ItemIterator, Generic[T]):
    def __init__(self, source: Source[T]) -> None:
        self._source = source
        self._lock = threading.RLock()  # Ctrl-C may come between its acquisition and the `try`

    def _close(self) -> None:
        self._source.close()

    def next(self, timeout: Duration | None = None) -> T:
        """Waits for the next item, by default without a time limit. Concurrent readers get different items.

        Errors: DeadlineExceeded (nothing is lost), EOFError (the stream has ended or is closed). With defaults before
        0.5, a close gives Cancelled, and that of the node Shutdown.
        """
        source, deadline_ns = self._source, _deadline_ns(self._source.node, timeout)
        source.node._refuse_inherited()
        if source.items and not source.closed and monotonic() < source.due:
            try:
                return source.items.popleft()  # atomic, so it needs no lock
            except IndexError:  # another thread took it
                pass
        if not self._lock.acquire(timeout=-1 if timeout is None else min(to_seconds(timeout), threading.TIMEOUT_MAX)):
            raise source.timed_out(timeout)
        try:
            while True:
                while not source.ready():
                    _run.run(source.fetch(deadline_ns))
                try:
                    return source.items.popleft()
                except IndexError:
                    continue
        except Exception as error:
            if (failure := source.failure(error, timeout, deadline_ns)) is error:
                raise
            raise failure from None
        finally:
            self._lock.release()

    def __iter__(self) -> Self:
        return self

    if TYPE_CHECKING:

        def __next__(self) -> T: ...

    def _next_or_stop(self) -> T:
        try:
            item = self.next()
        except (Cancelled, Shutdown, EOFError) as error:
            if self._source.ends_iteration(error):
                raise StopIteration from None
            raise
        self._offer(self._source.items, self._source.due)
        return item


class AsyncReader(AsyncHandle, Generic[T]):
    def __init__(self, source: Source[T]) -> None:
        self._source = source
        self._lock = asyncio.Lock()
        self._readers = 0  # that hold the lock or wait for it; later ones do not overtake them

    def _close(self) -> None:
        self._source.close()

    async def next(self, timeout: Duration | None = None) -> T:
        """As `aspen.Subscription.next`. Cancelling the task loses nothing."""
        source, deadline_ns = self._source, _deadline_ns(self._source.node, timeout)
        source.node._refuse_inherited()
        if source.items and not source.closed and not self._readers and monotonic() < source.due:
            return source.items.popleft()
        if not self._readers:  # a lock belongs to one event loop, and this may be a later one
            self._lock = asyncio.Lock()
        self._readers += 1
        try:
            return await self._next_in_turn(timeout, deadline_ns)
        finally:
            self._readers -= 1

    async def _next_in_turn(self, timeout: Duration | None, deadline_ns: int | None) -> T:
        source = self._source
        try:
            async with asyncio.timeout(to_optional_seconds(timeout)):
                await self._lock.acquire()
        except TimeoutError:
            raise source.timed_out(timeout) from None
        try:
            while not source.ready():
                await _aio_run.run(source.fetch(deadline_ns))
            return source.items.popleft()
        except Exception as error:
            if (failure := source.failure(error, timeout, deadline_ns)) is error:
                raise
            raise failure from None
        finally:
            self._lock.release()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        source = self._source
        is_own = source.node._forks == forks[0]
        if source.items and is_own and not (source.closed or self._readers) and monotonic() < source.due:
            return source.items.popleft()
        try:
            return await self.next()
        except (Cancelled, Shutdown, EOFError) as error:
            if self._source.ends_iteration(error):
                raise StopAsyncIteration from None
            raise
