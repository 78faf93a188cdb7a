"""What the blocking and the asyncio server share: the table of methods, admission, and the status of a failure."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Mapping
from concurrent.futures import Executor
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from typing import Any, NamedTuple, NoReturn

from grpc import StatusCode

from .._base._calls import Call
from .._base._dispatcher import Loop, describe
from .._base._failure import FailureLog
from .._rpc import _rpc_server
from .._rpc._rpc_context import RetryElsewhere, StatusError
from ..errors import PermissionDenied, Unsupported
from ._context import Exchange
from ._health import CHECK_PATH, Verdicts, questions, without_effect
from ._mapping import IF_SERVING, Failure, Metadatum, to_metadata
from ._options import Settings, refuse_credentials
from ._routes import READY_METHOD, is_standard, to_alias

_GRACE_SECONDS_MAX = 3600
_METHODS_MAX = 256
_THREADS_MAX = 40_960


class HandlerCallDetails(NamedTuple):
    method: str
    invocation_metadata: tuple[Metadatum, ...]


def behaviour_of(handler: Any) -> Any:
    if handler.request_streaming:
        return handler.stream_stream if handler.response_streaming else handler.stream_unary
    return handler.unary_stream if handler.response_streaming else handler.unary_unary


def service_of(path: str) -> str:
    return path.removeprefix("/").rpartition("/")[0]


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
        self._verdicts = Verdicts()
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

    def _starts(self, handle: Callable[..., Any], loop: Loop) -> list[tuple[str, Call[_rpc_server.Server]]]:
        """Each service, with the call that announces it. `handle` gets a path and aspen's request.

        The standard services come last, so that the mesh never shows them without the others.
        """
        self._refuse_started()
        self._was_started = self._node._has_served = True
        services: dict[str, dict[str, Any]] = {}
        shared = {}
        for path in self._handlers:
            service, _, name = path.removeprefix("/").rpartition("/")
            services.setdefault(service, {})[name] = partial(handle, path)
            if is_standard(service):
                shared[to_alias(service, name)] = services[service][name]
        for service, methods in services.items():
            if not is_standard(service) and len(methods) + len(shared) < _METHODS_MAX:
                methods |= {**shared, READY_METHOD: partial(handle, f"/{service}/{READY_METHOD}")}
        return [
            (name, _rpc_server.serve(self._node, name, services[name], loop, (0, 0, 0, True), None, False))
            for name in sorted(services, key=is_standard)
        ]

    def _tolerating(self, service: str) -> AbstractContextManager[None]:
        """A channel with a target reaches a standard service without its own permission."""
        return suppress(PermissionDenied) if is_standard(service) and self._served else nullcontext()

    def _widen(self, server: _rpc_server.Server) -> _rpc_server.Server:
        """Only the engine and the program's pool limit the calls that run at once."""
        for pool in server._pools.values():
            pool.resize(_THREADS_MAX)
        return server

    def _checks_due(self, exchange: Exchange, service: str) -> list[tuple[Exchange, bytes]]:
        """The health checks that must run before the call."""
        checks = []
        for request in questions(service) if self._verdicts.is_due(service) else ():
            check = Exchange(without_effect(exchange.call), self._settings)
            check.handler = self._handlers[CHECK_PATH]
            checks.append((check, request))
        return checks

    def _is_conditional(self, exchange: Exchange) -> bool:
        return IF_SERVING in exchange.call.headers and CHECK_PATH in self._handlers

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
