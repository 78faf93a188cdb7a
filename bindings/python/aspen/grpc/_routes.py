"""Which servers a channel's calls go to. The adapters of all languages agree on it (docs/guides/grpc.md)."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from grpc import ChannelConnectivity, StatusCode

from ..errors import AspenError, NotFound, Shutdown
from ._mapping import IF_SERVING, Failure

READY_METHOD = "grpc-ready"  # replies with the server's node id
READY_PERIOD_SECONDS = 0.5
_READY_SECONDS_MAX = 5
_ATTEMPTS_MAX = 100


def is_standard(service: str) -> bool:
    """Such a service describes the program that serves it."""
    return service.startswith(("grpc.health.", "grpc.reflection.", "grpc.channelz."))


def to_alias(service: str, method: str) -> str:
    """The name of a standard service's method in each of the server's own services."""
    return f"{service}.{method}".replace(".", "-")


def state_after(error: AspenError | None) -> ChannelConnectivity:
    if error is None or isinstance(error, NotFound):  # a server of an earlier release
        return ChannelConnectivity.READY
    return ChannelConnectivity.SHUTDOWN if isinstance(error, Shutdown) else ChannelConnectivity.TRANSIENT_FAILURE


class Routes:
    def __init__(self, target: str | None, call_options: dict[str, Any]) -> None:
        self.target = target
        self._call_options = call_options
        self._is_chosen = any(call_options.get(name) for name in ("provider", "tags", "where"))
        self.called: set[str] = set()  # aspen's targets

    def resolve(self, path: str | bytes) -> str:
        """aspen's target for a stub's method."""
        text = path.decode() if isinstance(path, bytes) else path
        service, _, method = text.removeprefix("/").rpartition("/")
        if self.target and is_standard(service):
            return f"{self.target}.{to_alias(service, method)}"
        return text.removeprefix("/").replace("/", ".")

    def needs_serving(self, path: str | bytes) -> bool:
        text = path.decode() if isinstance(path, bytes) else path
        return bool(self.target) and not is_standard(text.removeprefix("/"))

    def may_be_ambiguous(self, target: str) -> bool:
        return is_standard(target) and not self._is_chosen

    def require_one_program(self, target: str, services: Iterable[Any]) -> None:
        """`services` are those of the mesh. Errors: Failure."""
        providers = {service.name: service.providers for service in services}
        programs = {
            frozenset(name for name, nodes in providers.items() if node in nodes and not is_standard(name))
            for node in providers.get(target.rpartition(".")[0], ())
        }
        called = {name.rpartition(".")[0] for name in self.called.copy() if not is_standard(name)}
        if len(programs) > 1 or any(called and called.isdisjoint(served) for served in programs):
            details = f"another program could answer {target}; give the channel a service's name as its target"
            raise Failure(StatusCode.FAILED_PRECONDITION, details)

    def only_if_serving(self, options: dict[str, Any]) -> dict[str, Any]:
        """A server that is not serving declines a call with these options."""
        attempts = {} if options["fail_fast"] else {"attempts_max": _ATTEMPTS_MAX}
        return {**attempts, **options, "headers": {**options.get("headers", {}), IF_SERVING: ""}}

    def ask_ready(self, node: Any, service: str | None = None, **options: Any) -> Any:
        """The result of `node.call`."""
        usual = {**self._call_options, "timeout": _READY_SECONDS_MAX, "fail_fast": True}
        return node.call(f"{service or self.target}.{READY_METHOD}", b"", **self.only_if_serving(usual | options))
