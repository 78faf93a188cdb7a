"""What programs are doing and waiting for."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import Any, Literal

from .. import _native
from .._base._calls import Call, to_text
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase


@dataclass(frozen=True, slots=True)
class Activity:
    """A pending operation, a running handler or something that is held."""

    id: int
    """Counts the rows of its listing, from 1."""
    parent: int | None
    """The id of the handler that started it, or of what it is below in the engine."""
    kind: Literal["operation", "handler", "hold", "region", "task", "obligation", "unknown"]
    """An "unknown" row is a gap in the listing, and `awaits` has the reason."""
    name: str
    """Such as "lock_acquire" for an operation, "job" for a handler and "lock" for a hold."""
    object: str
    """Its name or key, or empty."""
    store: str
    """Empty for the default store."""
    age: float
    """In seconds."""
    time_left: float | None
    """Seconds until its deadline."""
    awaits: str
    """For people; the wording may change."""
    task: int | None
    """The program's thread or coroutine, if that is known."""
    caller: str | None
    """The node that called a handler."""
    node: str
    host: str
    program: str
    pid: int


def _activity(row: tuple[Any, ...]) -> Activity:
    id, parent, kind, name, object, store, age_ns, left_ns, awaits, task, caller, *process = row
    times = age_ns / 1e9, left_ns / 1e9 or None
    return Activity(
        id, parent or None, kind, name, object, store, *times, awaits, task or None, caller or None, *process
    )


def inspect(node: NodeBase, of: str, engine: bool, timeout: Duration | None) -> Call[list[Activity]]:
    submit = partial(_native.inspect, node._native, to_text(of, "of"), bool(engine), to_nanoseconds(timeout))
    return Call(submit, lambda op: list(map(_activity, _native.read_activity_list(op))))
