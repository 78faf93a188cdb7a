"""What a running method can find out, and ask for."""

from __future__ import annotations

from contextvars import ContextVar
from dataclasses import dataclass, field

from .. import _native
from .._base._arguments import to_name
from .._base._durations import Duration, to_delay_ns, to_nanoseconds
from .._base._keys import to_bytes
from .._base._types import Bytes
from ..errors import InvalidArgument
from ._actor_class import Arguments, encode_arguments, kind_of

Effect = tuple[int, str, str, str, bytes, int, int]  # the arguments of actor_host_emit


@dataclass(slots=True)
class ActorContext:
    """The call that an actor is running: `aspen.current_actor()`.

    What its methods ask for is stored with the new state. It takes place once, and not at all if the method raises.
    """

    kind: str
    id: str
    timer: str | None
    """The name of the timer that made the call."""
    headers: dict[str, str]
    _node: object = field(repr=False)
    _work: int = field(repr=False)
    _effects: list[Effect] | None = field(repr=False)
    key: str = ""
    """The same whenever the method runs for this call. Make the idempotency keys of its own calls from it."""

    def tell(self, kind: type | str, id: str, method: str, arguments: Arguments = ()) -> None:
        """Calls a method of any actor later, without a reply. Calls to one actor arrive in order."""
        names = kind_of(kind), to_name(id, "actor id"), to_name(method, "method")
        self._emit((_native.ACTOR_EFFECT_TELL, *names, encode_arguments(arguments), 0, 0))

    def publish(self, channel: str, data: Bytes = b"") -> None:
        """Publishes a message on a channel."""
        self._emit((_native.ACTOR_EFFECT_PUBLISH, to_name(channel, "channel"), "", "", to_bytes(data, "data"), 0, 0))

    def send(self, daemon: str, data: Bytes = b"") -> None:
        """Sends an event to a daemon."""
        self._emit((_native.ACTOR_EFFECT_SEND, to_name(daemon, "daemon name"), "", "", to_bytes(data, "data"), 0, 0))

    def set_timer(
        self, method: str, delay: Duration, arguments: Arguments = (), *, every: Duration | None = None, name: str = ""
    ) -> None:
        """Calls `method` after `delay` seconds, and then `every` seconds. It replaces the timer of the same `name`,
        which is the method's by default. A time in the past is due now."""
        names = to_name(name, "timer name") if name else "", "", to_name(method, "method")
        times = to_delay_ns(delay, "delay"), to_nanoseconds(every, "every")
        self._emit((_native.ACTOR_EFFECT_SET_TIMER, *names, encode_arguments(arguments), *times))

    def cancel_timer(self, name: str) -> None:
        """Cancels a timer, if it is set."""
        self._emit((_native.ACTOR_EFFECT_CANCEL_TIMER, to_name(name, "timer name"), "", "", b"", 0, 0))

    def _emit(self, effect: Effect) -> None:
        if self._effects is None:
            raise InvalidArgument("a call can have effects only while its method runs")
        self._effects.append(effect)


in_actor: ContextVar[ActorContext | None] = ContextVar("aspen.in_actor", default=None)


def current_actor() -> ActorContext:
    """The call that this code runs in. Errors: InvalidArgument outside an actor's method."""
    if (context := in_actor.get()) is None:
        raise InvalidArgument("current_actor() works only in an actor's method; call that through node.actors")
    return context
