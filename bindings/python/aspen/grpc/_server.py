"""The server of blocking servicers."""

from __future__ import annotations

import contextvars
import math
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from functools import partial
from typing import Any, NamedTuple, NoReturn

import grpc
from grpc import StatusCode

from .._base._origin import detached
from .._base._run import handler_loop, run
from .._rpc._rpc_context import current_call
from .._rpc._rpc_node import Service
from ..errors import AspenError, InvalidArgument
from ._context import BaseContext, Exchange
from ._mapping import Failure, Pairs, status_of, to_reply_headers
from ._routes import READY_METHOD
from ._rpc import EOF
from ._services import Services, behaviour_of, require_handler, service_of, to_grace

_FOREVER_SECONDS = 2.0**63  # what grpcio's blocking context reports without a deadline
_CALLBACKS_SECONDS = 1.0  # how long a stop waits for callbacks, since one of them may wait for the stop


class _State(NamedTuple):
    client: str
    code: StatusCode | None
    details: bytes | None
    aborted: bool


class Context(BaseContext, grpc.ServicerContext):
    @property
    def _state(self) -> _State:
        """What interceptors for metrics and tracing read of grpcio's private state."""
        client = "cancelled" if self._exchange.is_cancelled else "open"
        return _State(client, self.code(), self.details(), self._exchange.abort is not None)

    def is_active(self) -> bool:
        return not (self._exchange.is_cancelled or self._exchange.is_done)

    def time_remaining(self) -> Any:
        left = super().time_remaining()
        return _FOREVER_SECONDS if left is None else left

    def cancel(self) -> Any:
        self._exchange.stop(StatusCode.CANCELLED, "Cancelled on the server side")
        self._end_soon()

    def add_callback(self, callback: Callable[[], object]) -> bool:
        if added := self._exchange.add_callback(callback):
            self._exchange.call._when_cancelled(self._end_soon)
        return added

    def _end_soon(self) -> None:
        """A callback may wait, which the thread that takes the service's requests must not."""
        with suppress(RuntimeError):  # the process is out of threads, so they run when the handler ends
            threading.Thread(target=self._exchange.end, name="aspen grpc callbacks", daemon=True).start()

    def send_initial_metadata(self, initial_metadata: Pairs) -> None:
        try:
            self._exchange.call.send_headers(to_reply_headers(initial_metadata, self._exchange.call.method))
        except InvalidArgument:
            raise ValueError("Initial metadata no longer allowed!") from None

    def details(self) -> Any:
        """Bytes, as in grpcio."""
        return None if self._exchange.details is None else self._exchange.details.encode()

    def abort(self, code: StatusCode, details: str) -> NoReturn:
        self._abort(code, details, Exception())

    def abort_with_status(self, status: grpc.Status) -> NoReturn:
        self.set_trailing_metadata(status.trailing_metadata)
        self.abort(status.code, status.details)


def _requests(exchange: Exchange, parts: Iterator[object]) -> Iterator[Any]:
    """Not a generator, which would look complete after an error."""
    end = object()

    def read() -> Any:
        try:
            return end if (data := next(parts, end)) is end else exchange.parse(data)
        except (AspenError, Failure) as error:
            exchange.abort = failure = grpc.RpcError(f"the call has ended: {error}")
            raise failure from error

    return iter(read, end)


def _send(exchange: Exchange, reply: object) -> bool:
    """False if the call has ended."""
    try:
        if sending := exchange.send(reply):
            run(sending)
    except AspenError as error:
        exchange.stop(*status_of(error))
        return False
    return True


def _stream_by_callback(exchange: Exchange, start: Callable[[Callable[[object], None]], object]) -> Future[None]:
    """For a method with grpcio's mark `experimental_non_blocking`, as in the health service. None ends its replies."""
    ended: Future[None] = Future()

    def end() -> None:
        with suppress(InvalidStateError):
            ended.set_result(None)

    def send(reply: object) -> None:
        try:
            if reply is None or not _send(exchange, reply):
                end()
        except Failure as failure:
            exchange.stop(*failure.status)
            end()

    exchange.call._when_cancelled(end)
    exchange.add_callback(end)
    start(send)
    return ended


def invoke(exchange: Exchange, request: Any) -> Any:
    """Runs the method with aspen's request, and returns its single reply.

    It sends streamed replies itself, and returns a future if more of them may follow.
    """
    handler, context = exchange.handler, Context(exchange)
    if exchange.is_cancelled:  # while it waited for a thread
        raise Failure(StatusCode.CANCELLED, "the call has ended")
    parts = request if exchange.call._streams_request else iter([request])
    argument = _requests(exchange, parts) if handler.request_streaming else exchange.first_request(next(parts, EOF))
    behaviour = behaviour_of(handler)
    if not handler.response_streaming:
        return behaviour(argument, context)
    if getattr(behaviour, "experimental_non_blocking", False):
        return _stream_by_callback(exchange, partial(behaviour, argument, context))
    for reply in behaviour(argument, context):
        if reply is None or not _send(exchange, reply):
            break
    return None


class Server(Services, grpc.Server):
    def __init__(self, *arguments: Any) -> None:
        super().__init__(*arguments)
        self._stopped = threading.Event()
        self._open: set[Exchange] = set()

    def start(self) -> None:
        starts = self._starts(self._handle, handler_loop())
        try:
            for name, announce in starts:
                with self._tolerating(name):
                    self._served.append(Service(self._widen(run(announce))))
        except BaseException:
            self.stop(None)
            raise

    def stop(self, grace: float | None) -> threading.Event:
        drains = [service._dispatcher.drain(to_grace(grace), None) for service in reversed(self._served)]
        running = [drain.submit(None, 0) for drain in drains]  # at once, so that no later call is accepted

        def wait() -> None:
            for op in running:
                op.wait()
            ending = threading.Thread(target=self._end_open_calls, name="aspen grpc callbacks", daemon=True)
            with suppress(RuntimeError):  # the process is out of threads, or it exits
                ending.start()
                ending.join(_CALLBACKS_SECONDS)
            self._stopped.set()

        if grace is None:
            wait()
        else:
            threading.Thread(target=wait, name="aspen grpc stop", daemon=True).start()
        return self._stopped

    def wait_for_termination(self, timeout: float | None = None) -> bool:
        """True if the timeout has passed. It also returns once the node has closed."""
        end = time.monotonic() + (math.inf if timeout is None else timeout)
        while not self._stopped.wait(min(end - time.monotonic(), 1)) and not self._node.closed:
            if time.monotonic() >= end:
                return True
        return False

    def _end_open_calls(self) -> None:
        for exchange in self._open.copy():
            exchange.end()

    def _handle(self, path: str, request: Any) -> object:
        exchange = Exchange(current_call(), self._settings)
        if self._is_conditional(exchange):
            self._require_serving(exchange, service_of(path))
        if exchange.call.method == READY_METHOD:
            return self._node.id.encode()
        if not exchange.call._streams_reply:
            return self._answer(exchange, path, request)
        return self._stream(exchange, path, request)

    def _require_serving(self, exchange: Exchange, service: str) -> None:
        if checks := self._checks_due(exchange, service):
            answers = []
            for check, request in checks:
                with suppress(Exception):  # as for a name that it does not know
                    answers.append(check.outcome(invoke(check, request)))
            self._verdicts.note(service, answers)
        self._verdicts.require_serving(service)

    def _stream(self, exchange: Exchange, path: str, request: Any) -> Iterator[object]:
        """A generator, so that aspen frees its place if the caller leaves."""
        with detached():
            answer = self._answer(exchange, path, request)
        if isinstance(answer, bytes):
            yield answer

    def _answer(self, exchange: Exchange, path: str, request: Any) -> object:
        self._admit()
        self._open.add(exchange)
        try:
            handler = self._chain(exchange, path, self._find) if self._interceptors else self._handlers[path]
            require_handler(exchange, handler)
            if pool := getattr(behaviour_of(handler), "experimental_thread_pool", None) or self._pool:
                reply = pool.submit(contextvars.copy_context().run, invoke, exchange, request).result()
            else:
                reply = invoke(exchange, request)
            if handler.response_streaming and reply is not None:
                reply.result()  # outside the pool, whose threads such a method does not hold
            return exchange.outcome(reply)
        except Exception as error:
            raise self._to_answer(exchange, path, error) from None
        finally:
            self._dismiss(exchange)
            self._open.discard(exchange)

    def _find(self, details: Any) -> Any:
        return self._handlers.get(details.method)
