"""The blocking API of queues and workers. A `timeout` is in seconds, and 10 when None, except for a take.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Literal, Self

from .. import _native
from .._base._dispatcher import Serving, describe
from .._base._durations import Duration, to_nanoseconds, to_optional_seconds
from .._base._handles import Handle
from .._base._lifetime import ExcType, NodeBase, Traceback
from .._base._run import handler_loop, run, wait_for, walk
from .._base._types import Bytes
from .._payload._codec import is_permanent
from .._tracing._interceptors import Sending
from . import _queue_calls, _queue_worker
from ._queue_calls import DeadLetter, Headers, ItemBase, PeekedItem, QueueBase, QueueInfo

if TYPE_CHECKING:
    from .._jobs import _job_worker


class QueueItem(ItemBase):
    """A delivery: `id`, `data`, `headers`, `key`, `attempt` (from 1), a rising `token`, the last failure's `reason`.

    `with item:` acknowledges it at the end of the block, nacks it after an exception, and releases it after Ctrl-C.
    Every method raises Fenced if the delivery has ended: by an earlier ack or nack, or because the node was silent for
    the visibility timeout.
    """

    def ack(self, *, timeout: Duration | None = None) -> None:
        """Removes the item from the queue."""
        run(self._ack(timeout))

    def nack(self, delay: Duration | None = None, *, reason: str = "", timeout: Duration | None = None) -> None:
        """Retries the item after `delay` or the queue's back-off. After its last attempt it becomes a dead letter."""
        run(self._nack(_native.NACK_ACTION_RETRY, delay, reason, timeout))

    def reject(self, reason: str = "", *, timeout: Duration | None = None) -> None:
        """Makes the item a dead letter without further attempts."""
        run(self._nack(_native.NACK_ACTION_REJECT, None, reason, timeout))

    def release(self, *, timeout: Duration | None = None) -> None:
        """Returns the item to the front of the queue. The attempt does not count."""
        run(self._nack(_native.NACK_ACTION_RELEASE, None, "", timeout))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, type: ExcType, error: BaseException | None, traceback: Traceback) -> None:
        if self._node._inherited:
            return
        if error is None and not self._settled:
            self.ack()
        elif error is not None and not self._node.closed:  # no wait, so `error` is neither delayed nor replaced
            action = _native.NACK_ACTION_REJECT if is_permanent(error) else _native.NACK_ACTION_RETRY
            if isinstance(error, KeyboardInterrupt):
                action = _native.NACK_ACTION_RELEASE
            self._nack(action, None, describe(error), None).submit(None, 0)


class Worker(Serving):
    """Takes items or jobs until it or its node is closed. The end of a `with` block waits up to 5 s for handlers."""

    if TYPE_CHECKING:
        _dispatcher: _queue_worker.Runner | _job_worker.JobRunner

    def wait(self, timeout: Duration | None = None) -> bool:
        """Waits until the worker is closed and its handlers have returned, or the node closes. False on timeout."""
        return wait_for(self._dispatcher.ended, to_optional_seconds(timeout))

    def drain(self, grace: Duration = 30) -> int:
        """Closes the worker and waits up to `grace` seconds for its handlers. Returns how many did not finish.

        Their work is handed back with no attempt used, and their tasks are cancelled. A second call can cut the
        wait short.
        """
        return run(self._dispatcher.drain(to_nanoseconds(grace or None, "grace")))

    def __exit__(self, *exception: object) -> None:
        if self._dispatcher.node._inherited:
            return
        self.close()
        if not isinstance(exception[1], Exception):  # Ctrl-C and sys.exit are orderly stops too
            self.wait(_queue_worker.EXIT_GRACE_SECONDS)


class Queue(QueueBase[QueueItem], Handle):
    """A durable work queue with at-least-once delivery. Closing the handle only cancels its takes."""

    _item_type = QueueItem

    def put(
        self,
        data: Bytes,
        delay: Duration = 0,
        key: Bytes | None = None,
        dedup_id: Bytes | None = None,
        *,
        headers: Headers = None,
        timeout: Duration | None = None,
    ) -> int:
        """Appends an item of up to 1 MiB, and returns its id once it is durable.

        Items with the same `key` are delivered one at a time, in order. A repeated `dedup_id` adds nothing and returns
        the original id. `headers` are delivered with the item.

        Errors: LimitExceeded (the queue is full), WrongKind, PermissionDenied.
        """
        with Sending(self._node, "queue_put", self.name, headers) as sent:
            return run(self._put([data], delay, key, dedup_id, sent, timeout))[0]

    def put_many(
        self,
        items: Iterable[Bytes],
        delay: Duration = 0,
        key: Bytes | None = None,
        dedup_id: Bytes | None = None,
        *,
        headers: Headers = None,
        timeout: Duration | None = None,
    ) -> list[int]:
        """Appends up to 1,000 items of 1 MiB in total: all of them, or none. `dedup_id` stands for the whole batch."""
        with Sending(self._node, "queue_put", self.name, headers, items) as sent:
            return run(self._put(items, delay, key, dedup_id, sent, timeout))

    def take(self, visibility: Duration = 30, *, timeout: Duration | None = None) -> QueueItem:
        """Waits for an item, by default without a time limit. Errors: DeadlineExceeded (nothing is lost).

        The node holds the item until its ack or nack. If the node dies, it is redelivered after `visibility` seconds.
        """
        with self._take(_native.queue_take, 1, visibility, timeout) as call:
            return run(call)[0]

    def take_many(self, count: int, visibility: Duration = 30, *, timeout: Duration | None = None) -> list[QueueItem]:
        """Like `take`, for 1 to `count` items. Does not wait for the batch to fill."""
        with self._take(_native.queue_take, count, visibility, timeout) as call:
            return run(call)

    def try_take(self, visibility: Duration = 30, *, timeout: Duration | None = None) -> QueueItem | None:
        """Like `take`, but returns None if no item is ready."""
        with self._take(_native.queue_try_take, 1, visibility, timeout) as call:
            return next(iter(run(call)), None)

    def ack_many(self, items: Iterable[QueueItem], *, timeout: Duration | None = None) -> None:
        """Acknowledges up to 1,000 items: all of them, or after Fenced none."""
        run(_queue_calls.ack(self._node, self.name, items, timeout))

    def work(
        self,
        handler: Callable[[QueueItem], object],
        concurrency: int = 1,
        visibility: Duration = 30,
        *,
        attempt_timeout: Duration | None = None,
        retry_for: Duration | None = None,
        dead_keys: Literal["pass", "hold"] | None = None,
        timeout: Duration | None = None,
    ) -> Worker:
        # asyncio doc: {} An `async def` handler runs on this event loop, a plain one on threads.
        """Starts calling `handler` on up to `concurrency` threads. A return acks the item and an exception nacks it.

        After `attempt_timeout`, the item is taken from its handler and nacked. The other two are stored with the queue.
        Without `attempts_max`, items are retried for `retry_for` seconds. With `dead_keys="hold"`, the later items
        with a dead letter's key wait for it.
        """
        options = _queue_worker.WorkOptions(concurrency, visibility, attempt_timeout, retry_for, dead_keys)
        return Worker(run(_queue_worker.work(self, handler, options, handler_loop(), timeout)))

    def peek(self, limit: int = 10, *, after: int = 0, timeout: Duration | None = None) -> list[PeekedItem]:
        """Up to 1,000 items with ids above `after`, without taking them. The list ends once it has 16 MiB of data."""
        return run(self._peek(limit, after, timeout))

    def dead_letters(self, *, timeout: Duration | None = None) -> Iterator[DeadLetter]:
        """The items that used up their attempts or were rejected, by id."""
        return walk(_queue_calls.DeadLetters(self._node, self.name, timeout))

    def redrive(self, id: int | None = None, *, timeout: Duration | None = None) -> int:
        """Appends one dead letter, or all, to the queue again with no attempts counted. Returns how many."""
        return run(self._move_dead(_native.queue_redrive, id, timeout))

    def discard(self, id: int | None = None, *, timeout: Duration | None = None) -> int:
        """Deletes one dead letter, or all. Returns how many."""
        return run(self._move_dead(_native.queue_discard, id, timeout))

    def info(self, *, timeout: Duration | None = None) -> QueueInfo:
        """The queue's counts and settings."""
        return run(self._info(timeout))

    def delete(self, *, timeout: Duration | None = None) -> None:
        """Deletes the queue with its items and settings. Errors: NotFound."""
        run(self._delete(timeout))


class Queues(NodeBase):
    """The queue methods of a node."""

    def queue(
        self,
        name: str,
        attempts_max: int | None = None,
        *,
        items_max: int | None = None,
        backoff: Duration | None = None,
        dedup_window: Duration | None = None,
    ) -> Queue:
        """A handle to a queue, which its first put or take creates.

        Each put and take stores the given settings for all the queue's users. A new queue has 5 attempts, space for
        10 million items, a back-off that doubles from 0.1 s, and a deduplication window of 300 s.
        """
        return Queue(self, name, attempts_max, items_max, backoff, dedup_window)

    def queues(self, *, timeout: Duration | None = None) -> list[QueueInfo]:
        """All queues, sorted by name."""
        return list(walk(_queue_calls.Listing(self, timeout)))
