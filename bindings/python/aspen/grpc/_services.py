"""What the blocking and the asyncio server share: the table of methods, admission, and the status of a failure."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Executor
from functools import partial
from typing import Any, NamedTuple, NoReturn

from grpc import StatusCode

from .. import _native
from .._base._dispatcher import describe
from .._base._failure import FailureLog
from .._rpc._rpc_context import RetryElsewhere, StatusError
from ..errors import Unsupported
from ._context import Exchange
from ._mapping import Failure, Metadatum, to_metadata
from ._options import Settings, refuse_credentials

_GRACE_SECONDS_MAX = 3600
_CALLS_MAX = _native.limits()["RPC_SERVICE_CALLS"]


class HandlerCallDetails(NamedTuple):
    method: str
    invocation_metadata: tuple[Metadatum, ...]


def behaviour_of(handler: Any) -> Any:
    if handler.request_streaming:
        return handler.stream_stream if handler.response_streaming else handler.stream_unary
    return handler.unary_stream if handler.response_streaming else handler.unary_unary


def to_grace(grace: float | None) -> float:
    return min(max(grace or 0, 0), _GRACE_SECONDS_MAX)


class Services:
    def __init__(
        self,
        node: Any,
        pool: Executor | None,
        handlers: Iterable[Any] | None,
        interceptors: Iterable[Any] | None,
        settings: Settings,
        calls_max: int | None,
    ) -> None:
        self._node, self._pool, self._settings = node, pool, settings
        self._interceptors = tuple(interceptors or ())
        self._places = None if calls_max is None else threading.Semaphore(calls_max)
        self._handlers: dict[str, Any] = {}  # by path
        self._served: list[Any] = []
        self._was_started = False
        self._failures = FailureLog()
        self.add_generic_rpc_handlers(handlers or ())

    def add_generic_rpc_handlers(self, generic_rpc_handlers: Iterable[Any]) -> None:
        for generic in generic_rpc_handlers:
            # grpcio has no public way to list them, and the mesh must announce every method.
            if not isinstance(by_path := getattr(generic, "_method_handlers", None), Mapping):
                remedy = "use grpc.method_handlers_generic_handler or add_registered_method_handlers"
                raise Unsupported(f"the handler {type(generic).__name__} does not list its methods; {remedy}")
            self._refuse_started()
            self._handlers = {**by_path, **self._handlers}

    def add_registered_method_handlers(self, service_name: str, method_handlers: Mapping[str, Any]) -> None:
        self._refuse_started()
        self._handlers |= {f"/{service_name}/{name}": handler for name, handler in method_handlers.items()}

    def add_insecure_port(self, address: str) -> NoReturn:
        raise Unsupported("add_insecure_port is not supported; remove the call, because the mesh finds the server")

    def add_secure_port(self, address: str, server_credentials: object) -> NoReturn:
        refuse_credentials(server_credentials, "add_secure_port and server")
        self.add_insecure_port(address)

    def _refuse_started(self) -> None:
        if self._was_started:
            raise ValueError("the server has been started; add its handlers first, and start it once")

    def _starts(self, handle: Callable[..., Any]) -> list[Callable[[], Any]]:
        """A call of `node.serve` for each service. `handle` gets a path and aspen's request."""
        self._refuse_started()
        self._was_started = True
        methods: dict[str, dict[str, Any]] = {}
        streaming = set()
        for path, handler in self._handlers.items():
            service, _, name = path.removeprefix("/").rpartition("/")
            methods.setdefault(service, {})[name] = partial(handle, path)
            if handler.response_streaming:
                streaming.add(service)
        serve = partial(self._node.serve, inherit_deadline=False, inherit_lifetime=False)
        # Streams last long, so each needs a thread of its own.
        limits = dict.fromkeys(streaming, _CALLS_MAX)
        return [partial(serve, name, each, concurrency_max=limits.get(name)) for name, each in methods.items()]

    def _chain(self, exchange: Exchange, path: str, find: Callable[[Any], Any]) -> Any:
        """The result of the interceptors, the last of which continues with `find`."""
        for interceptor in reversed(self._interceptors):
            find = partial(interceptor.intercept_service, find)
        return find(HandlerCallDetails(path, to_metadata(exchange.call.headers)))

    def _admit(self) -> None:
        if self._places is not None and not self._places.acquire(blocking=False):
            raise StatusError(StatusCode.RESOURCE_EXHAUSTED.value[0], "Concurrent RPC limit exceeded!")

    def _dismiss(self, exchange: Exchange) -> None:
        if self._places is not None:
            self._places.release()
        exchange.end()

    def _to_answer(self, exchange: Exchange, path: str, error: Exception) -> Exception:
        """What aspen's handler raises after the method has raised `error`."""
        if isinstance(error, (StatusError, RetryElsewhere)):
            return error
        if isinstance(error, Failure):
            return StatusError(error.status.code.value[0], error.status.details)
        if exchange.abort is None and not exchange.is_cancelled:
            self._failures.report(path, error)
        code = StatusCode.UNKNOWN if exchange.code in (None, StatusCode.OK) else exchange.code
        assert code is not None
        details = f"Exception calling application: {describe(error)}" if exchange.details is None else exchange.details
        return StatusError(code.value[0], details)


def require_handler(exchange: Exchange, handler: Any) -> None:
    if handler is None:
        raise Failure(StatusCode.UNIMPLEMENTED, "Method not found!")
    exchange.handler = handler
