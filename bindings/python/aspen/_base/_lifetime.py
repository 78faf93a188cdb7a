"""When nodes end: closed by their user, forgotten, at interpreter exit, or left behind by a fork."""

from __future__ import annotations

import atexit
import os
import time
import warnings
import weakref
from types import TracebackType
from typing import TYPE_CHECKING, Any

from . import _calls
from .. import _native
from ..errors import InvalidArgument, Shutdown

if TYPE_CHECKING:
    from .._tracing._interceptors import Interceptor

# Long enough for a healthy node to hand leadership on and flush; a stuck one must not keep a process alive.
_EXIT_CLOSE_NS = 10 * 10**9
_BURST_SECONDS = 0.001

_open: weakref.WeakSet[NodeBase] = weakref.WeakSet()


class NodeBase:
    """What the blocking and the asyncio node share."""

    _store_name = ""

    def __init__(self, native: _native.Node, release: str = "") -> None:
        self._release = release  # whose defaults it has; empty if none was named
        self._handle: _native.Node | None = native
        self._closed = False
        self._hosts_daemons = False
        self._wasm_hosts: set[_native.WasmHost] = set()  # which the garbage collector would close
        self._inherited = False  # from the parent of a fork
        self._burst_end = 0.0
        self._interceptors: tuple[Interceptor, ...] = ()
        #: The node's id, 52 characters: its public key.
        self.id: str = native.id
        #: "host:port" that others reach it at; "" without a network.
        self.address: str = native.address
        # Threads or tasks, of the state machines that serve its groups.
        self._workers: weakref.WeakSet[Any] = weakref.WeakSet()
        self._store_handles: dict[int, _native.Node] = {}  # by serial
        self._stores: weakref.WeakValueDictionary[tuple[type, int], NodeBase] = weakref.WeakValueDictionary()
        _open.add(self)

    def __repr__(self) -> str:
        where = f" at {self.address}" if self.address else ""
        return f"<{type(self).__module__}.{type(self).__name__} {self.id[:8]}…{where}{' closed' * self._closed}>"

    @property
    def closed(self) -> bool:
        """Whether it is closed, or being closed."""
        return self._closed

    @property
    def _native(self) -> _native.Node:
        if self._handle is None:
            raise Shutdown("the node is closed", applied="no")
        return self._handle

    @property
    def _root(self) -> NodeBase:
        """The node itself, also of a named store."""
        return self

    def _refuse_inherited(self) -> None:
        """Call before taking a lock, which a thread of the parent may have held at the fork."""
        if self._inherited:
            raise RuntimeError("this node belongs to the process that was forked; open or connect again in this one")

    def _in_burst(self) -> bool:
        """Whether an asyncio call may complete without an iteration of the event loop.

        The first call of each millisecond may not, so that a busy task starves no other and can be cancelled.
        """
        if (now := time.monotonic()) < self._burst_end:
            return True
        self._burst_end = now + _BURST_SECONDS
        return False

    def _mark_closed(self) -> None:
        self._closed = True
        _open.discard(self)

    def __del__(self) -> None:
        if not getattr(self, "_closed", True):
            _warn(self)  # the engine's node is closed as its last reference goes

    def _close_at_exit(self) -> None:
        _warn(self)
        self._mark_closed()
        if self._handle is not None:
            closing = self._handle.close(None, 0)
            closing.cancel()  # skips moving daemons, whose threads have stopped
            closing.wait(_EXIT_CLOSE_NS)


def store_title(name: str) -> str:
    return f'the store "{name}"' if name else "the default store"


def check_store(store: str, what: str, owner: NodeBase) -> None:
    """Refuses `what`, which came from `owner`, in a call on another store."""
    if owner._store_name != store:
        its, this = store_title(owner._store_name), store_title(store)
        raise InvalidArgument(
            f"{what} belongs to {its}, but the call is on {this}; a transaction, fence or dependency stays in one store"
        )


def _warn(node: NodeBase) -> None:
    warnings.warn(f"{node!r} was not closed", ResourceWarning, stacklevel=2, source=node)


def take_back(op: _native.Op) -> _calls.Call[None] | None:
    """How to close the node that an interrupted open made all the same; None when it made none."""
    node = op.take_node()
    return None if node is None else _calls.close(node)


@atexit.register
def _end() -> None:
    _native.begin_exit()  # non-daemon threads have ended by now
    for node in list(_open):
        node._close_at_exit()


def _forget_after_fork() -> None:
    """The parent's nodes are not the child's to close; a call with one raises RuntimeError."""
    for node in list(_open):
        node._mark_closed()
        node._inherited = True
        node._workers.clear()


os.register_at_fork(after_in_child=_forget_after_fork)

ExcType = type[BaseException] | None
Traceback = TracebackType | None
