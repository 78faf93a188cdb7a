"""What an RPC handler knows about its call, and how it reports a status."""

from __future__ import annotations

import contextvars
import threading
import time
from collections.abc import Callable, Mapping
from concurrent.futures import Future
from functools import partial

from .. import _native
from .._base._arguments import to_headers, to_name
from .._base._callables import Bridge
from .._base._calls import Call, _nothing
from .._base._durations import Duration, to_seconds
from .._base._keys import to_bytes
from .._base._lazy import asyncio
from .._base._process_pools import warn_if_cleared
from .._base._run import run
from .._base._types import Bytes
from ..errors import InvalidArgument
from ._rpc_nested import Parent

_STATUS_MAX = 65535
_TRACE_HEADERS = ("traceparent", "tracestate")


class StatusError(Exception):
    """Raise it in a handler: the caller gets a RemoteError with this `status`, 1 to 65535."""

    def __init__(self, status: int, message: str = "") -> None:
        if not isinstance(status, int) or not 1 <= status <= _STATUS_MAX:
            raise ValueError(f"status is {status!r}; it must be 1 to {_STATUS_MAX}")
        super().__init__(status, message)
        self.status = status
        self.message = str(message)

    def __str__(self) -> str:
        return self.message


class RetryElsewhere(Exception):
    """Raise it in a handler that has had no effect: the call moves to another provider.

    The caller gets Unavailable if none takes it, if its request is streamed, or if its streamed reply has begun.
    """


class CallContext:
    """The call that a handler is serving: `aspen.current_call()`."""

    _reply_has_begun = False
    _on_cancel: tuple[Callable[[], None], ...] = ()

    def __init__(
        self, request: tuple[int, int, str, bytes, int, str, int, dict[str, str], str, int], service: _native.Service
    ) -> None:
        self._service = service
        self._id, kind, method, _, _, caller, timeout_ns, headers, idempotency_key, handler = request
        self._origin: int | _native.Lifetime = handler
        self.method = method
        #: The caller's node id, proven by the connection's handshake.
        self.caller = caller
        self.headers = headers
        #: The same in every attempt of a call; None if the caller gave none.
        self.idempotency_key = idempotency_key or None
        self._streams_request = kind in (_native.REQUEST_KIND_CLIENT_STREAM, _native.REQUEST_KIND_DUPLEX)
        self._streams_reply = kind in (_native.REQUEST_KIND_STREAM, _native.REQUEST_KIND_DUPLEX)
        self._started = False
        self._deadline = time.monotonic() + timeout_ns / 1e9 if timeout_ns else None
        self._as_parent: Parent | None = None  # if its handler's calls inherit its deadline
        self._cancelled = False
        self._running = threading.Lock()  # held until a cancellation; an Event costs as much as the rest of a call
        self._running.acquire()
        self._task: Future[None] | asyncio.Task[None] | Bridge | None = None

    @property
    def time_left(self) -> float | None:
        """Seconds until the caller's deadline; None if it has none."""
        return None if self._deadline is None else max(0.0, self._deadline - time.monotonic())

    @property
    def cancelled(self) -> bool:
        """Whether the caller has stopped waiting, or this node has closed."""
        return self._cancelled

    def wait_cancelled(self, timeout: Duration | None = None) -> bool:
        """Blocks the thread until the call is cancelled (True) or `timeout` seconds pass (False)."""
        seconds = -1 if timeout is None else max(0, to_seconds(timeout))
        if not self._cancelled and self._running.acquire(timeout=seconds):
            self._running.release()
        return self._cancelled

    def send_headers(self, headers: Mapping[str, str]) -> None:
        """Gives the reply its headers: once, and before its first part. Otherwise it raises InvalidArgument.

        A streaming call gets them at once, and a unary call with its answer. It does not wait.
        """
        checked = to_headers(headers)
        if self._reply_has_begun:
            raise InvalidArgument("a reply has headers once, before its first part; send the later ones as trailers")
        self._reply_has_begun = True
        _native.service_send_headers(self._service, self._id, checked)

    def set_trailers(self, trailers: Mapping[str, str]) -> None:
        """Replaces the trailers, which the caller gets with the reply's end or the error. It does not wait."""
        _native.service_set_trailers(self._service, self._id, to_headers(trailers))

    def prefixes(self, permission: str) -> list[bytes]:
        """The prefixes on which the caller's ticket has a permission, such as "kv-read".

        A permission for exactly one name ends with a zero byte.
        It uses no network, so async handlers call it without `await`. Raises Cancelled once the call has ended.
        """
        submit = partial(_native.service_caller_prefixes, self._service, self._id, to_name(permission, "permission"), 0)
        return [prefix for (prefix,) in run(Call(submit, _native.read_allowed_prefix_list))]

    def allows(self, permission: str, name: Bytes) -> bool:
        """Whether one of `prefixes(permission)` covers `name`."""
        prefixes = tuple(self.prefixes(permission))
        end = b"" if permission.startswith("kv-") else b"\0"
        return (to_bytes(name, "name") + end).startswith(prefixes)

    def _send(self, data: bytes, encoding: int) -> Call[None]:
        self._reply_has_begun = True
        return Call(partial(_native.service_send, self._service, self._id, data, encoding, 0), _nothing)

    def _when_cancelled(self, callback: Callable[[], None]) -> None:
        """Requires: `callback` does not wait, and may run twice."""
        self._on_cancel += (callback,)
        if self._cancelled:
            callback()

    def _cancel(self) -> None:
        """Requires: called once."""
        self._cancelled = True
        self._running.release()
        if self._as_parent is not None:
            self._as_parent.end()
        for callback in self._on_cancel:
            callback()


current: contextvars.ContextVar[CallContext] = contextvars.ContextVar("aspen.current_call")


def current_call() -> CallContext:
    """The call that the running RPC handler is serving. Raises RuntimeError outside a handler."""
    call = current.get(None)
    if call is None:
        warn_if_cleared()
        raise RuntimeError("aspen.current_call() works only inside an RPC handler")
    return call


def inherited_headers() -> dict[str, str]:
    """The trace context that the running handler's own calls pass on."""
    call = current.get(None)
    if call is None or "traceparent" not in call.headers:
        return {}
    return {name: call.headers[name] for name in _TRACE_HEADERS if name in call.headers}
