"""Lets several threads wait for the same inbound work, and wakes only one of them.

Handing work from a fetching thread to a worker costs a second wake-up and a turn at the GIL. So a worker that has run
out of work waits here beside the fetcher. epoll wakes the thread that began to wait last, which is that worker.
"""

from __future__ import annotations

import select
import threading
import weakref
from abc import abstractmethod
from collections.abc import Callable
from contextlib import suppress

from .. import _native
from ..errors import AspenError
from ._calls import Call
from ._dispatcher import Dispatcher, Loop
from ._handles import Closable
from ._lifetime import NodeBase

Submit = Callable[[_native.Queue | None, int], _native.Op]

_LINGER_SECONDS = 0.05  # that a worker without work waits for the next batch itself
_OPTIONAL_INTAKES_MAX = 32  # of a node, since each takes two file descriptors


class Intake:
    """Keeps one operation in flight. Thread-safe."""

    def __init__(self, submit: Submit) -> None:
        self._submit = submit
        self._queue = _native.Queue()
        self._poller = select.epoll()
        self._poller.register(self._queue.fd, select.EPOLLIN | select.EPOLLET)
        self._lock = threading.Lock()  # keeps batches in order
        self._op = submit(self._queue, 0)

    def take(self, read: Callable[[_native.Op], bool], timeout: float | None) -> bool | None:
        """What `read` makes of the next completed operation, or its error. None if this thread gets none."""
        self._poller.poll(timeout, 1)
        with self._lock:
            if not self._queue.poll():
                return None
            op, self._op = self._op, self._submit(self._queue, 0)
            return Call(self._submit, read).finish(op)


_intakes: weakref.WeakKeyDictionary[NodeBase, weakref.WeakSet[Intake]] = weakref.WeakKeyDictionary()


class SharedDispatcher(Dispatcher):
    """A dispatcher whose idle workers fetch too. Give its pools `_linger` as their `fetch`."""

    _is_intake_optional = False  # for a sort of which a node may have very many

    def __init__(self, node: NodeBase, name: str, handle: Closable, loop: Loop, submit: Submit) -> None:
        super().__init__(node, name, handle, loop)
        self._next = submit
        self._intake: Intake | None = None

    @abstractmethod
    def _dispatch(self, op: _native.Op) -> bool:
        """Submits a batch to the pools. The result is false once the handle is closed."""

    def _fetch(self) -> Call[bool]:
        return Call(self._next, self._dispatch)

    def run(self) -> None:
        intakes = _intakes.setdefault(self.node._root, weakref.WeakSet())
        if not self._is_intake_optional or len(intakes) < _OPTIONAL_INTAKES_MAX:
            with suppress(AspenError, OSError):  # without descriptors, the fetcher does it all
                self._intake = Intake(self._next)
                if self._is_intake_optional:
                    intakes.add(self._intake)
        try:
            super().run()
        finally:
            self._intake = None

    def _fetch_blocking(self) -> bool:
        if self._intake is None:
            return super()._fetch_blocking()
        return self._intake.take(self._dispatch, None) is not False

    def _linger(self) -> None:
        if intake := self._intake:
            with suppress(AspenError):  # the next operation fails too, and the fetcher gets that one
                intake.take(self._dispatch, _LINGER_SECONDS)
