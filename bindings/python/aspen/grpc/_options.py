"""Which of gRPC's options are honoured, ignored and refused."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from functools import wraps
from typing import Any, TypeVar

from grpc import StatusCode

from .. import _native
from ..errors import InvalidArgument, Unsupported
from ._mapping import Failure
from ._routes import Routes

T = TypeVar("T")
Options = Iterable[tuple[str, Any]] | None
Convert = Callable[[Any], Any] | None  # None leaves bytes as they are

_MESSAGE_BYTES_MAX = _native.limits()["RPC_BODY_BYTES"]
_SEND_LIMIT, _RECEIVE_LIMIT = "grpc.max_send_message_length", "grpc.max_receive_message_length"
# The prefixes of options that tune a transport which is not used.
_HINTS = (
    "grpc.default_compression_",
    "grpc.enable_http_proxy",
    "grpc.enable_retries",
    "grpc.http2.",
    "grpc.initial_reconnect_backoff_ms",
    "grpc.keepalive_",
    "grpc.max_connection_",
    "grpc.max_reconnect_backoff_ms",
    "grpc.min_reconnect_backoff_ms",
    "grpc.optimization_target",
    "grpc.so_reuseport",
    "grpc.use_local_subchannel_pool",
)
_OWN_CALL_OPTIONS = {"headers": "metadata", "metadata": "with_call", "fail_fast": "wait_for_ready"}


def require_node(node: object, kind: type[T]) -> T:
    if not isinstance(node, kind):
        raise TypeError(f"node is {node!r}; aspen.grpc takes an aspen.Node, and aspen.grpc.aio an aspen.aio.Node")
    return node


def takes_target(function: Callable[..., T]) -> Callable[..., T]:
    """Lets a text follow the node, as the argument `target`. The options stand there too."""

    @wraps(function)
    def shifted(node: object, *arguments: Any, **named: Any) -> T:
        if arguments and isinstance(arguments[0], str):
            return function(node, *arguments[1:], target=arguments[0], **named)
        return function(node, *arguments, **named)

    return shifted


def refuse_credentials(credentials: object, of: str) -> None:
    if credentials is not None:
        raise Unsupported(
            f"{of} credentials are not supported; aspen encrypts every call, and the node's ticket says what it may"
            " serve and call; send a user's token as metadata",
            applied="no",
        )


class Settings:
    """Of a channel or a server. Errors: Unsupported."""

    def __init__(
        self, options: Options, call_options: Mapping[str, Any] | None = None, target: str | None = None
    ) -> None:
        self.call_options: dict[str, Any] = dict(call_options or {})
        self.routes = Routes(target, self.call_options)
        self._limits = dict.fromkeys((_SEND_LIMIT, _RECEIVE_LIMIT), _MESSAGE_BYTES_MAX)
        for name, value in options or ():
            self._apply(name, value)
        if target is not None and not all(map(str.isidentifier, target.split("."))):
            raise InvalidArgument(f"the target is {target!r}; name a service, as in 'shop.Stock'", applied="no")
        for name in self.call_options.keys() & _OWN_CALL_OPTIONS.keys():
            raise TypeError(f"a channel has no option {name!r}; use the stub's {_OWN_CALL_OPTIONS[name]}")

    def _apply(self, name: str, value: Any) -> None:
        if name in self._limits and 0 <= value <= _MESSAGE_BYTES_MAX:
            self._limits[name] = value
        elif name in self._limits:
            remedy = f"a message has at most {_MESSAGE_BYTES_MAX} bytes, so stream larger ones in parts"
            raise Unsupported(f"the option {name} is {value}; {remedy}", applied="no")
        elif not name.startswith(_HINTS) and (name, value) != ("grpc.lb_policy_name", "round_robin"):
            remedy = "remove it; a channel takes aspen.CallOptions for routing and retries, and a ticket replaces TLS"
            raise Unsupported(f"the option {name} is not supported; {remedy}", applied="no")

    def serialize(self, message: object, convert: Convert, what: str) -> bytes:
        """Errors: Failure."""
        try:
            data = message if convert is None else convert(message)
        except Exception as error:
            raise Failure(StatusCode.INTERNAL, f"the {what} cannot be serialized: {error}") from error
        return self._checked(data, _SEND_LIMIT, what)

    def deserialize(self, data: object, convert: Convert, what: str) -> Any:
        """Errors: Failure."""
        checked = self._checked(data, _RECEIVE_LIMIT, what)
        try:
            return checked if convert is None else convert(checked)
        except Exception as error:
            raise Failure(StatusCode.INTERNAL, f"the {what} cannot be deserialized: {error}") from error

    def _checked(self, data: object, limit: str, what: str) -> bytes:
        if not isinstance(data, bytes):
            raise Failure(StatusCode.INTERNAL, f"the {what} is {type(data).__name__}; it must be bytes of protobuf")
        if len(data) > self._limits[limit]:
            details = f"the {what} is {len(data)} bytes; {limit} is {self._limits[limit]}"
            raise Failure(StatusCode.RESOURCE_EXHAUSTED, details)
        return data
