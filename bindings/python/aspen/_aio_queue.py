"""The asyncio API of queues and workers. A `timeout` is in seconds, and 10 when None, except for a take."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Iterable
from typing import Self

from . import _native, _queue_calls, _queue_worker
from ._aio_run import Items, run
from ._dispatcher import AsyncServing, describe
from ._handles import AsyncHandle, opening
from ._job_worker import JobRunner
from ._lifetime import ExcType, NodeBase, Traceback
from ._queue_calls import DeadLetter, ItemBase, QueueBase, QueueInfo
from ._types import Bytes


class QueueItem(ItemBase):
    """As `aspen.QueueItem`, for asyncio."""

    async def ack(self, *, timeout: float | None = None) -> None:
        """As `aspen.QueueItem.ack`."""
        await run(self._ack(timeout))

    async def nack(self, delay: float | None = None, *, reason: str = "", timeout: float | None = None) -> None:
        """As `aspen.QueueItem.nack`."""
        await run(self._nack(_native.NACK_ACTION_RETRY, delay, reason, timeout))

    async def reject(self, reason: str = "", *, timeout: float | None = None) -> None:
        """As `aspen.QueueItem.reject`."""
        await run(self._nack(_native.NACK_ACTION_REJECT, None, reason, timeout))

    async def release(self, *, timeout: float | None = None) -> None:
        """As `aspen.QueueItem.release`."""
        await run(self._nack(_native.NACK_ACTION_RELEASE, None, "", timeout))

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, type: ExcType, error: BaseException | None, traceback: Traceback) -> None:
        if error is None and not self._settled:
            await self.ack()
        elif error is not None and not self._node.closed:  # no wait, so `error` is neither delayed nor replaced
            self._nack(_native.NACK_ACTION_RETRY, None, describe(error), None).submit(None, 0)


class Worker(AsyncServing):
    """As `aspen.Worker`, for asyncio."""

    _dispatcher: _queue_worker.Runner | JobRunner

    async def wait(self, timeout: float | None = None) -> bool:
        """As `aspen.Worker.wait`."""
        done, _ = await asyncio.wait([asyncio.wrap_future(self._dispatcher.ended)], timeout=timeout)
        return bool(done)

    async def __aexit__(self, *exception: object) -> None:
        self.close()
        if exception[0] is None:
            await self.wait(_queue_worker.EXIT_GRACE_SECONDS)


class Queue(QueueBase[QueueItem], AsyncHandle):
    """As `aspen.Queue`, for asyncio."""

    _item_type = QueueItem

    async def put(
        self,
        data: Bytes,
        delay: float = 0,
        key: Bytes | None = None,
        dedup_id: Bytes | None = None,
        *,
        timeout: float | None = None,
    ) -> int:
        """As `aspen.Queue.put`."""
        return (await run(self._put([data], delay, key, dedup_id, timeout)))[0]

    async def put_many(
        self,
        items: Iterable[Bytes],
        delay: float = 0,
        key: Bytes | None = None,
        dedup_id: Bytes | None = None,
        *,
        timeout: float | None = None,
    ) -> list[int]:
        """As `aspen.Queue.put_many`."""
        return await run(self._put(items, delay, key, dedup_id, timeout))

    async def take(self, visibility: float = 30, *, timeout: float | None = None) -> QueueItem:
        """As `aspen.Queue.take`."""
        with self._take(_native.queue_take, 1, visibility, timeout) as call:
            return (await run(call))[0]

    async def take_many(self, count: int, visibility: float = 30, *, timeout: float | None = None) -> list[QueueItem]:
        """As `aspen.Queue.take_many`."""
        with self._take(_native.queue_take, count, visibility, timeout) as call:
            return await run(call)

    async def try_take(self, visibility: float = 30, *, timeout: float | None = None) -> QueueItem | None:
        """As `aspen.Queue.try_take`."""
        with self._take(_native.queue_try_take, 1, visibility, timeout) as call:
            return next(iter(await run(call)), None)

    async def ack_many(self, items: Iterable[QueueItem], *, timeout: float | None = None) -> None:
        """As `aspen.Queue.ack_many`."""
        await run(_queue_calls.ack(self._node, self.name, items, timeout))

    @opening
    async def work(
        self,
        handler: Callable[[QueueItem], object],
        concurrency: int = 1,
        visibility: float = 30,
        *,
        timeout: float | None = None,
    ) -> Worker:
        """As `aspen.Queue.work`. An `async def` handler runs on this event loop, a plain one on threads."""
        loop = asyncio.get_running_loop()
        return Worker(await run(_queue_worker.work(self, handler, concurrency, visibility, loop, timeout)))

    def dead_letters(self, *, timeout: float | None = None) -> AsyncIterator[DeadLetter]:
        """As `aspen.Queue.dead_letters`."""
        return Items(self._node, _queue_calls.DeadLetters(self._node, self.name, timeout))

    async def redrive(self, id: int | None = None, *, timeout: float | None = None) -> int:
        """As `aspen.Queue.redrive`."""
        return await run(self._move_dead(_native.queue_redrive, id, timeout))

    async def discard(self, id: int | None = None, *, timeout: float | None = None) -> int:
        """As `aspen.Queue.discard`."""
        return await run(self._move_dead(_native.queue_discard, id, timeout))

    async def info(self, *, timeout: float | None = None) -> QueueInfo:
        """As `aspen.Queue.info`."""
        return await run(self._info(timeout))

    async def delete(self, *, timeout: float | None = None) -> None:
        """As `aspen.Queue.delete`."""
        await run(self._delete(timeout))


class Queues(NodeBase):
    """The queue methods of a node."""

    def queue(
        self,
        name: str,
        attempts_max: int | None = None,
        *,
        items_max: int | None = None,
        backoff: float | None = None,
        dedup_window: float | None = None,
    ) -> Queue:
        """As `aspen.Node.queue`."""
        return Queue(self, name, attempts_max, items_max, backoff, dedup_window)

    async def queues(self, *, timeout: float | None = None) -> list[QueueInfo]:
        """As `aspen.Node.queues`."""
        return [info async for info in Items(self, _queue_calls.Listing(self, timeout))]
