"""Interceptors: context managers of the program around a node's outgoing operations and handler runs."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sized
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Literal, Protocol, Self, TypedDict, get_args

from .._base._arguments import to_headers
from .._base._lifetime import ExcType, NodeBase, Traceback

OutgoingKind = Literal[
    "call",
    "call_stream",
    "call_all",
    "publish",
    "queue_put",
    "job_submit",
    "daemon_send",
    "daemon_call",
    "actor_call",
]
HandlerKind = Literal["method", "subscriber", "queue_item", "job_attempt", "daemon_event", "actor_method"]

_OUTGOING = frozenset(get_args(OutgoingKind))


@dataclass(frozen=True, slots=True)
class Operation:
    """What an interceptor wraps: an outgoing operation, or one run of a handler."""

    kind: OutgoingKind | HandlerKind
    name: str
    """The "service.method", channel, queue, job kind or daemon."""
    headers: dict[str, str]
    """Changes made on entering are sent, or reach the handler."""
    peer: str = ""
    """The node id of a method's caller or of a message's publisher."""
    id: str = ""
    """Of the job or queue item that is handled, or the position of a daemon's event."""
    attempt: int = 0
    """Of a job or queue item, from 1."""
    count: int = 0
    """The length of an outgoing batch, if it is a list of several."""
    replaying: bool = False
    """Whether a daemon's event has been processed before. Refuse it again if you refused it then."""

    @property
    def outgoing(self) -> bool:
        """False for a handler's run."""
        return self.kind in _OUTGOING


class Interceptor(Protocol):
    """Returns a context manager for one operation; write it with `contextlib.contextmanager`.

    Raising on entry refuses the operation. On exit it gets the operation's error, which it can replace but not hide.
    It must not block for long, because under asyncio it runs on the event loop.
    """

    def __call__(self, operation: Operation, /) -> AbstractContextManager[object]: ...


class Interception:
    """Enters a node's interceptors for one operation, and leaves them in reverse order."""

    __slots__ = ("_entered", "_node", "operation")

    def __init__(self, node: NodeBase, operation: Operation) -> None:
        self._node = node
        self.operation = operation
        self._entered: list[AbstractContextManager[object]] = []

    def __enter__(self) -> None:
        try:
            for interceptor in self._node._interceptors:
                manager = interceptor(self.operation)
                if not isinstance(manager, AbstractContextManager):
                    raise TypeError(
                        f"the interceptor {interceptor!r} returned {type(manager).__name__}; "
                        "it must return a context manager, as a function with @contextlib.contextmanager does"
                    )
                manager.__enter__()
                self._entered.append(manager)
        except BaseException as error:
            self.end(error)
            raise

    def __exit__(self, kind: ExcType, error: BaseException | None, traceback: Traceback) -> None:
        self.end(error)

    def end(self, error: BaseException | None) -> None:
        """Raises only if an interceptor has replaced the outcome."""
        outcome = error
        while self._entered:
            manager = self._entered.pop()
            try:
                if outcome is None:
                    manager.__exit__(None, None, None)
                else:
                    manager.__exit__(type(outcome), outcome, outcome.__traceback__)
            except BaseException as replacement:
                outcome = replacement
        if outcome is not None and outcome is not error:
            raise outcome


class HeaderOptions(TypedDict):
    headers: Mapping[str, str] | None
    headers_optional: bool


class Sending:
    """`with Sending(...) as sent:` runs an outgoing operation, which has to take `sent.headers`."""

    __slots__ = ("headers", "interception", "optional")

    def __init__(
        self,
        node: NodeBase,
        kind: OutgoingKind,
        name: str,
        headers: Mapping[str, str] | None,
        batch: Iterable[object] = (),
    ) -> None:
        self.headers = headers
        #: Only interceptors gave headers, so a cluster that cannot store them leaves them out.
        self.optional = not headers
        self.interception: Interception | None = None
        if node._interceptors:
            self.headers = copied = to_headers(headers)
            count = len(batch) if isinstance(batch, Sized) and len(batch) > 1 else 0
            self.interception = Interception(node, Operation(kind, name, copied, count=count))

    def __enter__(self) -> Self:
        if self.interception is not None:
            self.interception.__enter__()
        return self

    def __exit__(self, kind: ExcType, error: BaseException | None, traceback: Traceback) -> None:
        if self.interception is not None:
            self.interception.end(error)

    def options(self) -> tuple[dict[str, str], bool]:
        """The engine's `headers` and `headers_optional`."""
        return to_headers(self.headers), self.optional

    def named(self) -> HeaderOptions:
        """The same for a function of _api_gen.py."""
        return {"headers": self.headers, "headers_optional": self.optional}
