"""The state of a streamed reply, which must not look complete when it was cut short.

A close ends an iteration quietly only for the thread or task that closed the stream between two of its reads.
"""

from __future__ import annotations

import threading
from dataclasses import dataclass
from typing import Any, cast

from .. import _native
from .._base._calls import Call
from .._base._defaults import defaults_of, warn_of_conflict
from .._base._lazy import asyncio
from .._base._origin import _asyncio_task
from .._base._reader import Source, fetch_timeout_ns
from ._rpc_metadata import ReplyMetadata, fill_from_error


@dataclass
class ReplySource(Source[Any]):
    metadata: ReplyMetadata | None = None
    for_tasks: bool = False  # its readers are asyncio's
    _has_headers: bool = False
    _has_trailers: bool = False
    _read_to_end: bool = False
    _closer: object = None  # the thread or task that may leave quietly

    def ready(self) -> bool:
        if self._read_to_end:
            raise EOFError(f"{self.description} has ended")
        try:
            return super().ready()
        except EOFError:
            if self.metadata is not None and not self._has_trailers:
                return False
            self._read_to_end = True
            raise

    def fetch(self, deadline_ns: int | None) -> Call[None]:
        if self.metadata is not None and (self._finished or not self._has_headers):
            return self.fetch_metadata(deadline_ns)
        return super().fetch(deadline_ns)

    def fetch_metadata(self, deadline_ns: int | None) -> Call[None]:
        """Waits for the headers, or after the last part for the trailers. Requires: `metadata`."""
        metadata, at_end = cast(ReplyMetadata, self.metadata), self._finished
        handle = cast("_native.RpcStream", self.handle)

        def submit(queue: _native.Queue | None, tag: int) -> _native.Op:
            return _native.rpc_stream_metadata(handle, at_end, fetch_timeout_ns(deadline_ns), queue, tag)

        def fill(op: _native.Op) -> None:
            _, _, metadata.headers, metadata.trailers = _native.read_rpc_response(op)
            self._has_headers, self._has_trailers = True, at_end

        return Call(submit, fill)

    def close(self) -> None:
        if not self.closed and (self._op is None or self._op.done()):  # else a signal handler may be closing it
            self._closer = self._running()
        super().close()

    def ends_iteration(self, error: Exception) -> bool:
        if isinstance(error, EOFError) or not self.closed:
            return isinstance(error, EOFError)
        release = self.node._release
        if self._closer is not None and self._closer in (self._running(), threading.current_thread()):
            return True
        if not release:
            warn_of_conflict("closed_stream", "a loop fails because another thread or task closed the stream", "0.3")
        return defaults_of(release).closed_stream == "end"

    def report_end(self, error: Exception | None) -> None:
        if self.metadata is not None:
            fill_from_error(self.metadata, error)
        super().report_end(error)

    def _running(self) -> object:
        """The thread or task. None in a callback of the event loop, such as a timer's."""
        loop = asyncio._get_running_loop() if self.for_tasks else None
        return threading.current_thread() if loop is None else _asyncio_task(loop)
