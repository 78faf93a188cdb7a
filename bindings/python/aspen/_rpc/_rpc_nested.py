"""Ties the calls that a handler makes to the call that it is serving."""

from __future__ import annotations

import time
import weakref
from collections.abc import Callable
from typing import TypeVar

from .. import _native
from .._base._durations import Duration, to_nanoseconds
from .._base._origin import parent
from ..errors import Cancelled, DeadlineExceeded

T = TypeVar("T")
Submit = Callable[[_native.Queue | None, int], _native.Op]
Read = Callable[[_native.Op], list[T]]

_LAST_MOMENT_SECONDS = 0.05


class Parent:
    """A call whose handler's own calls inherit its deadline and end with it. Thread-safe."""

    __slots__ = ("_children", "deadline", "ended", "lifetime")

    def __init__(self, deadline: float | None) -> None:
        self.deadline = deadline
        self.ended = False
        self.lifetime: _native.Lifetime | None = None  # if all other operations inherit too
        self._children: dict[weakref.ref[_native.Op | _native.RpcStream], None] = {}  # ordered, for replays

    def adopt(self, child: _native.Op | _native.RpcStream) -> None:
        self._children[weakref.ref(child, self._children.pop)] = None
        if self.ended:
            self.end()

    def end(self) -> None:
        self.ended = True
        if self.lifetime is not None:
            self.lifetime.end()
        if not self._children:
            return
        if self.deadline is not None and self.deadline - time.monotonic() < _LAST_MOMENT_SECONDS:
            return  # they time out by themselves, with an error that says what they were waiting for
        for reference in self._children.copy():
            child = reference()
            if isinstance(child, _native.Op):
                child.cancel()
            elif child is not None:
                child.close()


def time_limit_ns(target: str, timeout: Duration | None) -> int:
    """The timeout of a call that starts now. Raises if its parent has ended."""
    limit_ns, above = to_nanoseconds(timeout), parent.get()
    if above is None:
        return limit_ns
    left = None if above.deadline is None else above.deadline - time.monotonic()
    expired = left is not None and left <= 0
    if expired or above.ended:
        raise (DeadlineExceeded if expired else Cancelled)(
            f"the call to {target} was not sent: the call that this handler serves has "
            f"{'timed out' if expired else 'ended'}; use aspen.detached() for work that must outlive it",
            applied="no",
        )
    left_ns = to_nanoseconds(left)
    return min(limit_ns, left_ns) if limit_ns and left_ns else limit_ns or left_ns


def tied(submit: Submit) -> Submit:
    """Makes the end of the parent cancel the operation."""
    above = parent.get()
    if above is None:
        return submit

    def submit_child(queue: _native.Queue | None, tag: int) -> _native.Op:
        op = submit(queue, tag)
        above.adopt(op)
        return op

    return submit_child


def tied_stream(target: str, stream: _native.RpcStream, read: Read[T]) -> Read[T]:
    """Makes the end of the parent close the stream, which then must not look complete."""
    above = parent.get()
    if above is None:
        return read
    above.adopt(stream)

    def read_child(op: _native.Op) -> list[T]:
        parts = read(op)
        if above.ended and not parts:
            raise Cancelled(f"the call to {target} ended with the call that this handler serves", applied="maybe")
        return parts

    return read_child
