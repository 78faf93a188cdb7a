"""What a daemon's methods receive: events, and the files through which a large state streams."""

from __future__ import annotations

import io
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call, _nothing
from .._base._durations import Duration, to_delay_ns, to_nanoseconds
from .._base._keys import to_bytes
from .._base._run import run
from .._base._types import Bytes
from ..errors import InvalidArgument, PermissionDenied

EVENT_KINDS = ("message", "timer", "exit", "down", "drain", "shutdown", "backpressure_on", "backpressure_off")
PART_BYTES = 1 << 20

Effect = tuple[int, str, bytes, int, int]  # the arguments of daemon_host_emit


@dataclass(slots=True)
class Running:
    """What code that runs inside a daemon's methods can find out about it."""

    event: DaemonEvent | None = None  # that is being processed
    restored_version: int | None = None


in_daemon: ContextVar[Running | None] = ContextVar("aspen.in_daemon", default=None)


class RestoredVersion:
    """The version of the code that took the snapshot that this daemon restored, or None. Read it in `restore`."""

    # Not a field, which snapshots would include; not a property, which would refuse a class's own field of this name.
    def __get__(self, daemon: object, owner: type | None = None) -> int | None:
        running = in_daemon.get()
        return None if running is None else running.restored_version


def replayer() -> str:
    """The name of the daemon whose replayed event is running this code, or empty."""
    running = in_daemon.get()
    event = None if running is None else running.event
    return event.daemon if event is not None and event.replaying else ""


def refuse_in_daemon() -> None:
    """Guards operator commands, which every replay would issue again."""
    if in_daemon.get():
        raise PermissionDenied("a daemon cannot issue operator commands; publish a request to an operator's program")


@dataclass(slots=True)
class DaemonEvent:
    """An input of a daemon.

    What its methods ask for takes place when the handler returns: once, however often the event is replayed, and not
    at all if the handler raises.
    """

    data: bytes
    channel: str | None
    """None unless the event came from a subscription."""
    position: int
    """Counts the daemon's events, from 1."""
    missed: int
    """How many channel messages were lost just before this event."""
    daemon: str
    """The daemon's name."""
    kind: str = "message"
    """Either "message" or "timer"; see also `Daemon.on_exit` and `Daemon.on_control`."""
    source: str | None = None
    """The name of the timer, or of the daemon that sent the event or exited."""
    cause: bytes = b""
    """For `Daemons.verify`. Empty unless the event is a daemon's output."""
    time: float = 0.0
    """When the host took the event, in seconds since 1970. The same in a replay."""
    _effects: list[Effect] | None = field(default_factory=list, repr=False, compare=False)
    replaying: bool = False
    """Whether the event has been processed before. The reply, the state and the effects must not depend on it."""
    headers: dict[str, str] = field(default_factory=dict)
    """From the sender or the publisher. The same in a replay."""

    def publish(self, channel: str, data: Bytes = b"") -> None:
        """Publishes an output on a channel."""
        self._emit(_native.EFFECT_PUBLISH, to_name(channel, "channel"), data)

    def send(self, daemon: str, data: Bytes = b"") -> None:
        """Sends an output to the daemon of that name."""
        self._emit(_native.EFFECT_SEND, to_name(daemon, "daemon name"), data)

    def set_timer(self, name: str, delay: Duration, data: Bytes = b"", *, every: Duration | None = None) -> None:
        """Sets or replaces a timer. It is due `delay` seconds after this event's `time`, and then `every` seconds.

        A negative delay counts as 0.
        """
        times = to_delay_ns(delay or 0, "delay"), to_nanoseconds(every, "every")
        self._emit(_native.EFFECT_SET_TIMER, to_name(name, "timer name"), data, *times)

    def cancel_timer(self, name: str) -> None:
        """Cancels a timer, if it is set."""
        self._emit(_native.EFFECT_CANCEL_TIMER, to_name(name, "timer name"))

    def exit(self, reason: str = "") -> None:
        """Ends the daemon after this event and keeps its state. With a reason, the exit is a failure."""
        self._emit(_native.EFFECT_EXIT, to_name(reason, "reason"))

    def _emit(self, effect: int, name: str, data: Bytes = b"", delay_ns: int = 0, period_ns: int = 0) -> None:
        if self._effects is None:
            raise InvalidArgument("an event can have effects only while process() or on_exit() handles it")
        self._effects.append((effect, name, to_bytes(data, "data"), delay_ns, period_ns))


class StateWriter(io.RawIOBase):
    def __init__(self, host: _native.DaemonHost, work: int) -> None:
        self._write = partial(_native.daemon_host_write, host, work)

    def writable(self) -> bool:
        return True

    def write(self, data: Any) -> int:
        part = bytes(memoryview(data)[:PART_BYTES])
        run(Call(partial(self._write, part, 0), _nothing))
        return len(part)


class StateReader(io.RawIOBase):
    def __init__(self, host: _native.DaemonHost, work: int, first: bytes, size: int) -> None:
        self._read = Call(partial(_native.daemon_host_read, host, work, 0), _native.Op.reply)
        self._part = io.BytesIO(first)
        self._left = size

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        count = self._part.readinto(buffer)
        if count == 0 and self._left > 0:
            self._part = io.BytesIO(run(self._read))
            count = self._part.readinto(buffer)
        self._left -= count
        return count
