"""What a servicer's method knows about its call, and how the call's outcome follows from what the method did."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from typing import Any, NoReturn
from urllib.parse import quote

import grpc
from grpc import StatusCode

from .. import _native
from .._base._calls import Call
from .._base._loading import LazyModule
from .._rpc._rpc_context import CallContext, StatusError
from ._mapping import CALLER_ADDRESS, Failure, Metadatum, Pairs, to_metadata, to_reply_headers
from ._options import Settings
from ._rpc import EOF, run_callback

_peer = LazyModule("aspen.grpc.legacy._peer")

_NO_DEADLINE_SECONDS = 1e9  # the callers' "no deadline" is a timeout of centuries
_IDENTITY_KEY = "aspen_node_id"


class Exchange:
    """One incoming call. Its blocking and its asyncio context share it."""

    handler: Any = None  # a grpc.RpcMethodHandler
    code: StatusCode | None = None
    details: str | None = None
    trailers: Pairs | None = None
    abort: Exception | None = None  # what was raised to end the handler
    on_abort: Callable[[], object] | None = None  # in grpc.aio, which sends the status at once
    is_done = False
    _stopped = False

    def __init__(self, call: CallContext, settings: Settings) -> None:
        self.call = call
        self._settings = settings
        self._replies: list[bytes] = []  # for a caller that takes one reply
        self._callbacks: list[Callable[[], object]] = []
        self._lock = threading.Lock()
        self._running_callbacks = threading.RLock()

    @property
    def is_cancelled(self) -> bool:
        return self._stopped or self.call.cancelled

    def parse(self, data: object) -> Any:
        try:
            return self._settings.deserialize(data, self.handler.request_deserializer, "request")
        except Failure as failure:
            self.stop(*failure.status)  # whatever the handler makes of the error
            raise

    def first_request(self, data: object) -> Any:
        """As in grpcio, a method of one request ignores later ones. An interceptor may refuse any call with it."""
        if data is EOF:
            raise Failure(StatusCode.UNIMPLEMENTED, f"{self.call.method} takes exactly one request")
        return self.parse(data)

    def send(self, reply: object) -> Call[None] | None:
        """The operation that sends it, unless it travels with the call's end."""
        data = self._settings.serialize(reply, self.handler.response_serializer, "response")
        if self.call._streams_reply:
            return self.call._send(data, _native.ENCODING_RAW)
        if self._replies:
            raise Failure(StatusCode.INTERNAL, f"{self.call.method} streams its reply; use call_stream or call_duplex")
        self._replies.append(data)
        return None

    def outcome(self, reply: object) -> object:
        """What aspen's handler returns after the method has returned."""
        if self.code is not None and self.code is not StatusCode.OK:
            raise StatusError(self.code.value[0], self.details or "")
        if not self.handler.response_streaming:
            return self._settings.serialize(reply, self.handler.response_serializer, "response")
        if self.call._streams_reply:
            return iter(())
        if not self._replies:
            raise Failure(StatusCode.INTERNAL, f"{self.call.method} sent no response")
        return self._replies[0]

    def stop(self, code: StatusCode, details: str) -> None:
        """Ends the call while its handler still runs."""
        self._stopped = True
        _native.service_fail_with_status(self.call._service, self.call._id, code.value[0], details)

    def add_callback(self, callback: Callable[[], object]) -> bool:
        with self._lock:
            if not self.is_done:
                self._callbacks.append(callback)
            return not self.is_done

    def end(self) -> None:
        """Runs the callbacks once, or waits for the thread that runs them."""
        with self._running_callbacks:
            with self._lock:
                callbacks, self._callbacks, self.is_done = self._callbacks, [], True
            for callback in callbacks:
                run_callback(callback)


class BaseContext:
    def __init__(self, exchange: Exchange) -> None:
        self._exchange = exchange

    def invocation_metadata(self) -> Any:
        return to_metadata(self._exchange.call.headers)

    def peer(self) -> str:
        if address := self._exchange.call.headers.get(CALLER_ADDRESS):
            return "ipv6:" + quote(address, safe=":") if address.startswith("[") else f"ipv4:{address}"
        peer: str = _peer.NodePeer(f"aspen:{self._exchange.call.caller}")
        return peer

    def peer_identities(self) -> Iterable[bytes]:
        return [self._exchange.call.caller.encode()]

    def peer_identity_key(self) -> str:
        return _IDENTITY_KEY

    def auth_context(self) -> dict[str, Any]:
        return {"transport_security_type": [b"aspen"], _IDENTITY_KEY: self.peer_identities()}

    def time_remaining(self) -> Any:
        left = self._exchange.call.time_left
        return None if left is None or left > _NO_DEADLINE_SECONDS else left

    def set_trailing_metadata(self, trailing_metadata: Pairs) -> None:
        pairs = tuple(Metadatum(*pair) for pair in trailing_metadata or ())
        self._exchange.call.set_trailers(to_reply_headers(pairs, self._exchange.call.method))
        self._exchange.trailers = pairs

    def trailing_metadata(self) -> Any:
        return self._exchange.trailers

    def set_code(self, code: StatusCode) -> None:
        self._exchange.code = code

    def code(self) -> Any:
        return self._exchange.code

    def set_details(self, details: str | bytes) -> None:
        self._exchange.details = details.decode(errors="replace") if isinstance(details, bytes) else details

    def set_compression(self, compression: grpc.Compression) -> None:
        """A hint, which aspen ignores."""

    def disable_next_message_compression(self) -> None:
        """A hint, which aspen ignores."""

    def _abort(self, code: StatusCode, details: str, error: Exception) -> NoReturn:
        is_ok = code is StatusCode.OK
        self.set_code(StatusCode.UNKNOWN if is_ok else code)
        self.set_details("" if is_ok else details)
        self._exchange.abort = error
        if self._exchange.on_abort is not None and not self._exchange.is_cancelled:
            self._exchange.stop(self.code(), self._exchange.details or "")
            self._exchange.on_abort()
        raise error
