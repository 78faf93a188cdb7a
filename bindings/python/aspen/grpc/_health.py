"""What a server's own health service says of its services."""

from __future__ import annotations

import copy
import time

from .._rpc._rpc_context import CallContext, RetryElsewhere

CHECK_PATH = "/grpc.health.v1.Health/Check"
NOT_SERVING = b"\x08\x02"  # a HealthCheckResponse

_KEPT_SECONDS = 0.2
_SERVICE_TAG = b"\x0a"


def questions(service: str) -> tuple[bytes, bytes]:
    """The HealthCheckRequests for the service, and for the whole server."""
    name = service.encode()
    length = [len(name)] if len(name) < 0x80 else [len(name) & 0x7F | 0x80, len(name) >> 7]
    return _SERVICE_TAG + bytes(length) + name, b""


def without_effect(call: CallContext) -> CallContext:
    """For a check on behalf of `call`. The engine ignores its answers."""
    check = copy.copy(call)
    check._id, check._streams_request, check._streams_reply = 0, False, False
    return check


class Verdicts:
    def __init__(self) -> None:
        self._kept: dict[str, tuple[float, bool]] = {}

    def is_due(self, service: str) -> bool:
        return service not in self._kept or time.monotonic() > self._kept[service][0]

    def note(self, service: str, answers: list[object]) -> None:
        self._kept[service] = time.monotonic() + _KEPT_SECONDS, NOT_SERVING not in answers

    def require_serving(self, service: str) -> None:
        if not self._kept[service][1]:
            raise RetryElsewhere(f"the server of {service} is not serving")
