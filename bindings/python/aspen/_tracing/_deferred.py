"""Interceptions that end later than the function that began them, on any thread or task.

A context variable can be reset only in the context where it was set, so each of these has a context of its own.
"""

from __future__ import annotations

import contextvars
import inspect
import threading
import weakref
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterator
from typing import TYPE_CHECKING, Any, Self, TypeVar

from .._base._arguments import to_headers
from .._base._callables import awaited
from .._base._lifetime import ExcType, NodeBase, Traceback
from .._base._reader import Source
from ..errors import Cancelled
from ._interceptors import Interception, Operation

if TYPE_CHECKING:
    from .._rpc._rpc_options import CallOptions

S = TypeVar("S", bound=Source[Any])

_END = object()


class _Deferred:
    def __init__(self, node: NodeBase, operation: Operation) -> None:
        self.context = contextvars.copy_context()
        self._interception = Interception(node, operation)
        self._ended = threading.Lock()
        self.context.run(self._interception.__enter__)

    def end(self, error: BaseException | None = None) -> None:
        """Only the first call counts."""
        if self._ended.acquire(blocking=False):
            stopped = isinstance(error, GeneratorExit)
            self.context.run(self._interception.end, Cancelled("the call ended first") if stopped else error)

    def __enter__(self) -> None:
        """The block ends the interception only if it raises."""

    def __exit__(self, kind: ExcType, error: BaseException | None, traceback: Traceback) -> None:
        if error is not None:
            self.end(error)

    def adopt(self) -> None:
        """Gives the running task, which is the handler's own, the variables that the interceptors have set."""
        for variable, value in self.context.items():
            variable.set(value)


class Streaming:
    """An outgoing streaming call, whose `options` it changes. Open it in a `with` block, and `watch` its source."""

    def __init__(self, node: NodeBase, target: str, options: CallOptions) -> None:
        self._run: _Deferred | None = None
        if node._interceptors:
            options["headers"] = headers = to_headers(options.get("headers"))
            self._run = _Deferred(node, Operation("call_stream", target, headers))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, kind: ExcType, error: BaseException | None, traceback: Traceback) -> None:
        if self._run is not None and error is not None:
            self._run.end(error)

    def watch(self, source: S) -> S:
        if self._run is not None:
            source.on_end = self._run.end
            weakref.finalize(source, self._run.end)
        return source


def handle(node: NodeBase, operation: Operation, handler: Callable[[], object], streams: bool = False) -> object:
    """Calls `handler` under the interceptors. They end with the awaitable that it returns, or its streamed reply."""
    run = _Deferred(node, operation)
    with run:
        result = run.context.run(handler)
    return _awaiting(run, result, streams) if inspect.isawaitable(result) else _conclude(run, result, streams)


async def _awaiting(run: _Deferred, pending: Awaitable[object], streams: bool) -> object:
    run.adopt()
    with run:
        result = await awaited(pending)
    return _conclude(run, result, streams)


def _conclude(run: _Deferred, result: object, streams: bool) -> object:
    if streams and isinstance(result, AsyncIterator):
        return _async_parts(run, result)
    if streams and isinstance(result, Iterator):
        return _parts(run, result)
    run.end()
    return result


def _close(parts: object) -> None:
    if close := getattr(parts, "close", None):
        close()


def _parts(run: _Deferred, parts: Iterator[object]) -> Iterator[object]:
    with run:
        try:
            while (part := run.context.run(next, parts, _END)) is not _END:
                yield part
        finally:
            run.context.run(_close, parts)
    run.end()


async def _async_parts(run: _Deferred, parts: AsyncIterator[object]) -> AsyncIterator[object]:
    run.adopt()
    with run:
        try:
            async for part in parts:
                yield part
        finally:
            if isinstance(parts, AsyncGenerator):
                await parts.aclose()
            _close(parts)
    run.end()
