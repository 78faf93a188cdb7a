"""What the blocking and the asyncio scope share: how long a scope's handle lives.

A handle that is freed ends the scope's work. So an inner scope keeps its outer one, the outer one keeps the handles of
its inner ones, and the node keeps a scope until its deadline.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call
from .._base._durations import Duration, to_nanoseconds
from .._base._lifetime import NodeBase


def opening_call(
    operation: Callable[..., _native.Op], lease: Duration | None, name: str, deadline: Duration | None
) -> Call[_native.Scope]:
    options = to_nanoseconds(lease, "lease"), to_name(name, "scope name"), to_nanoseconds(deadline, "deadline")
    return Call(partial(operation, *options, 0), _native.take_scope)


class _Open:
    """The handle of a scope and those inside it. It does not refer to the outer scope, so there is no cycle."""

    def __init__(self, handle: _native.Scope) -> None:
        self.handle = handle
        self.inner: set[_Open] = set()
        self.closed = False

    def close(self) -> None:
        self.closed = True
        self.handle.close()
        for inner in list(self.inner):
            inner.close()
        self.inner.clear()


class ScopeBase:
    def __init__(
        self, node: NodeBase, handle: _native.Scope, deadline: Duration | None, outer: ScopeBase | None = None
    ) -> None:
        self._node = node
        self._handle = handle
        self._outer = outer
        self._open = _Open(handle)
        self._deadline_ns = time.monotonic_ns() + to_nanoseconds(deadline, "deadline")
        if outer is not None:
            outer._open.inner.add(self._open)
        if deadline is not None:
            self._release_ended()
            node._keep_serving(self)

    def _release_ended(self) -> None:
        """Keeps scopes that nobody closes from adding up to the node's limit."""
        now = time.monotonic_ns()
        for kept in list(self._node._root._served):
            if isinstance(kept, ScopeBase) and (kept._closed or kept._deadline_ns < now):
                kept._release()

    def _release(self) -> None:
        self._node._stop_serving(self)
        if self._outer is not None:
            self._outer._open.inner.discard(self._open)

    @property
    def _closed(self) -> bool:
        return self._open.closed

    def _close(self) -> None:
        self._open.close()
        self._release()
