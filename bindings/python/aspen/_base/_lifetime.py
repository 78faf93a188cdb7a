"""When nodes end: closed by their user, forgotten, at interpreter exit, or left behind by a fork."""

from __future__ import annotations

import time
import warnings
import weakref
from collections import defaultdict
from types import TracebackType
from typing import TYPE_CHECKING, Any

from . import _calls, _exit
from .. import _native
from .._native import forks
from ..errors import InvalidArgument, Shutdown
from ._defaults import defaults_of

if TYPE_CHECKING:
    from .._daemons._daemon_host import Host
    from .._tracing._interceptors import Interceptor

# Long enough for a healthy node to hand leadership on and flush; a stuck one must not keep a process alive.
_EXIT_CLOSE_NS = 10 * 10**9
_EXIT_HAND_OVER_NS = 25 * 10**9  # Kubernetes kills a process after 30 s
_BURST_SECONDS = 0.001

_open: weakref.WeakSet[NodeBase] = weakref.WeakSet()
# Others depend on these, so they need no reference from the program. By the id of `_served`, which views share.
_serving: dict[int, NodeBase] = {}


class NodeBase:
    """What the blocking and the asyncio node share."""

    _store_name = ""

    def __init__(self, native: _native.Node, release: str = "") -> None:
        self._release = release  # whose defaults it has; empty if none was named
        self._handle: _native.Node | None = native
        self._was_closed = False
        self._embedded = False
        self._closes_early = False  # at exit
        self._hosts_daemons = False
        self._daemon_stores: set[_native.Node] = set()  # in which it has registered a kind of daemon
        self._daemon_hosts: weakref.WeakSet[Host] = weakref.WeakSet()
        self._served: set[object] = set()
        self._forks = forks[0]
        self._namespaces: dict[type, dict[str, Any]] = defaultdict(dict)  # the attributes of each
        self._store_namespaces = {"": self._namespaces}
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
        _exit.watch_child_exit()

    def __repr__(self) -> str:
        where = f" at {self.address}" if self.address else ""
        return f"<{type(self).__module__}.{type(self).__name__} {self.id[:8]}…{where}{' closed' * self.closed}>"

    @property
    def closed(self) -> bool:
        """Whether it is closed, or being closed."""
        return self._was_closed or self._forks != forks[0]

    @property
    def _inherited(self) -> bool:
        """Whether it is of the parent of a fork. It is then not this process's to close."""
        return self._forks != forks[0]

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
        if self._forks != forks[0]:
            raise RuntimeError("this node belongs to the process that was forked; open or connect again in this one")

    def _in_burst(self) -> bool:
        """Whether an asyncio call may complete without an iteration of the event loop.

        The first call of each millisecond may not, so that a busy task starves no other and can be cancelled.
        """
        if (now := time.monotonic()) < self._burst_end:
            return True
        self._burst_end = now + _BURST_SECONDS
        return False

    def _keep_serving(self, what: object) -> None:
        """Keeps `what` from the garbage collector, and the node too if others can reach it."""
        root = self._root
        root._served.add(what)
        if not root._embedded and not root.closed and defaults_of(root._release).dropped_nodes == "keep":
            _serving[id(root._served)] = root

    def _stop_serving(self, what: object) -> None:
        root = self._root
        root._served.discard(what)
        if not root._served:
            _serving.pop(id(root._served), None)

    def _mark_closed(self) -> None:
        self._was_closed = True
        self._daemon_stores.clear()
        _serving.pop(id(self._served), None)
        _open.discard(self)

    def __del__(self) -> None:
        if not getattr(self, "closed", True):
            _warn(self)  # the engine's node is closed as its last reference goes

    def _close_now(self) -> None:
        """Flushes and closes without waiting for any handler."""
        if not self.closed and self._handle is not None:
            self._mark_closed()
            closing = self._handle.close(None, 0)
            closing.cancel()  # skips the hand-over, which needs the program's threads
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


def _hand_over(nodes: list[NodeBase]) -> None:
    """Saves and moves the daemons of those that are open. Requires: the program's threads still run."""
    nodes = [node for node in nodes if not node.closed]
    for host in [host for node in nodes for host in node._daemon_hosts]:
        host.close_if_loop_stopped()
    stores = [store for node in nodes for store in node._daemon_stores]
    for op in [_native.daemon_hand_over(store, _EXIT_HAND_OVER_NS, None, 0) for store in stores]:
        op.wait(_EXIT_HAND_OVER_NS)


def _end() -> None:
    try:
        _hand_over(list(_open))
        for node in list(_open):  # now, because a stopped thread may hold the lock of a log handler
            if not node.closed:
                _warn(node)
    finally:
        _native.begin_exit()  # non-daemon threads have ended by now
        for node in list(_open):
            node._close_now()


def _close_early() -> None:
    _hand_over([node for node in _open if node._closes_early])
    for node in list(_open):
        if node._closes_early and not node.closed:
            _warn(node)
            node._close_now()


_exit.stoppers.insert(0, _close_early)  # so it runs after the others
_exit.closers.append(_end)

ExcType = type[BaseException] | None
Traceback = TracebackType | None
