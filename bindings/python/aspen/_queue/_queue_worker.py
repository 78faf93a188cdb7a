"""Runs a function over a queue's items. The engine bounds the concurrency and retries through outages."""

from __future__ import annotations

import inspect
from collections.abc import Awaitable, Callable
from concurrent.futures import Future
from contextvars import Context, copy_context
from functools import partial
from typing import Any, NamedTuple

from .. import _native
from .._base import _origin
from .._base._arguments import to_name
from .._base._callables import Bridge, awaited, require_run
from .._base._calls import Call
from .._base._dispatcher import Dispatcher, Loop, check_function, describe, is_async
from .._base._durations import Duration, to_nanoseconds, to_wait_ns
from .._base._failure import FailureLog
from .._base._lazy import asyncio
from .._base._notebook import replacing
from .._base._pool import Pool
from .._payload._codec import is_permanent
from .._tracing import _deferred
from ._queue_calls import ItemBase, QueueBase

Handler = Callable[[Any], Any]

EXIT_GRACE_SECONDS = 5.0
_OVERDUE_MAX = 64  # handlers that have timed out and whose slots the engine gives to others
_CANCEL_DELAY_SECONDS = 0.05  # so that the engine's reason is recorded


class WorkOptions(NamedTuple):
    concurrency: int
    visibility: Duration
    attempt_timeout: Duration | None
    retry_for: Duration | None
    dead_keys: str | None


class Runner(Dispatcher):
    def __init__(
        self, queue: QueueBase[Any], handler: Handler, options: WorkOptions, loop: Loop, op: _native.Op
    ) -> None:
        self._handle = _native.take_worker(op)
        super().__init__(queue._node, queue.name, self._handle, loop)
        self._queue = queue
        self._handler = handler
        self._on_loop = loop is not None and is_async(handler)
        self._timeout_ns = to_nanoseconds(options.attempt_timeout, "attempt_timeout")
        threads = (options.concurrency or 1) + (_OVERDUE_MAX if self._timeout_ns else 0)
        self._pool = Pool(f"aspen worker {queue.name}", threads)
        self._failures = FailureLog()
        self.ended: Future[None] = Future()
        self.ended.set_running_or_notify_cancel()  # so that a cancelled wait does not cancel it

    def _fetch(self) -> Call[bool]:
        return Call(partial(_native.worker_next, self._handle, 0), self._dispatch)

    def drain(self, grace_ns: int) -> Call[int]:
        submit = partial(_native.worker_drain, self._handle, grace_ns, 0)
        return Call(submit, lambda op: _native.read_queue_change(op)[1])

    def _dispatch(self, op: _native.Op) -> bool:
        items = self._queue._items(op)
        for item in items:
            if self._on_loop:
                copy_context().run(self._run, item)
            else:
                self._pool.submit(item.token, partial(Context().run, self._run, item))
        return bool(items)

    def _run(self, item: ItemBase) -> None:
        _origin.handler.set(item._handler)
        try:
            if self.node._interceptors:
                result = _deferred.handle(self.node, item._operation(), partial(self._handler, item))
            else:
                result = self._handler(item)
            if self._loop is not None and inspect.isawaitable(result):
                self._start_task(partial(self._await, item, result), partial(self._fail, item))
            else:
                if result is not None:
                    require_run(Bridge(None).resolve(result), "the handler")
                _native.worker_finish(self._handle, item.token)
        except BaseException as error:
            self._fail(item, error)

    async def _await(self, item: ItemBase, result: Awaitable[object]) -> None:
        if self._timeout_ns:
            result = asyncio.wait_for(awaited(result), self._timeout_ns / 1e9 + _CANCEL_DELAY_SECONDS)
        try:
            require_run(await awaited(result), "the handler")
        except BaseException as error:  # a cancellation too, which _start_task does not report
            self._settle(item, error)
            raise
        _native.worker_finish(self._handle, item.token)

    def _fail(self, item: ItemBase, error: BaseException) -> None:
        if not self.node.closed:
            self._failures.report(repr(item), error)
        self._settle(item, error)

    def _settle(self, item: ItemBase, error: BaseException) -> None:
        settle = _native.worker_reject if is_permanent(error) else _native.worker_fail
        settle(self._handle, item.token, describe(error))

    def _abandon(self) -> None:
        self._pool.close()
        for task in self._tasks:
            task.cancel()
        self.ended.set_result(None)


def work(
    queue: QueueBase[Any], handler: Handler, options: WorkOptions, loop: Loop, timeout: Duration | None
) -> Call[Runner]:
    check_function(handler, "the handler")
    if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        raise TypeError("the handler is a generator, whose body would never run; use a plain function")
    own = (
        to_nanoseconds(options.attempt_timeout, "attempt_timeout"),
        to_wait_ns(options.retry_for, "retry_for"),
        to_name(options.dead_keys or "", "dead_keys"),
    )
    submit = queue._taker(_native.queue_work, options.concurrency, "concurrency", options.visibility, timeout, *own)
    call = Call(submit, partial(Runner, queue, handler, options, loop))
    return replacing(call, queue._node, ("queue", queue.name), handler)
