"""One node under both APIs, because an App's plain handlers need the blocking one and its async handlers the other."""

from __future__ import annotations

import weakref
from typing import NamedTuple

from .._base._lifetime import NodeBase
from .._node._aio_node import Node as AsyncNode
from .._node._node import Node
from .._stores._aio_stores import Stored


class _View(NodeBase):
    """Shares the attributes of the node that the program opened, and keeps that one alive."""

    # A node's close waits for its workers, which are threads under one API and tasks under the other.
    __slots__ = ("_owner", "_workers")

    def __init__(self, owner: NodeBase) -> None:
        self.__dict__ = owner.__dict__
        self._owner = owner
        self._workers = weakref.WeakSet()

    def __repr__(self) -> str:
        return f"<view of {self._owner!r}>"

    def __del__(self) -> None:
        """Only the owner warns that it was not closed."""

    def _mark_closed(self) -> None:
        self._owner._mark_closed()


class _BlockingView(_View, Node):
    pass


class _AsyncView(_View, AsyncNode):
    pass


class Views(NamedTuple):
    blocking: Node
    aio: AsyncNode
    store: str = ""
    release: str = ""
    """The app's `defaults`, or empty."""

    @property
    def stored(self) -> Stored:
        """The store of the app's jobs, queues, actors and daemons."""
        return self.aio.store(self.store) if self.store else self.aio


def views_of(node: Node | AsyncNode) -> Views:
    if isinstance(node, Node):
        return Views(node, _AsyncView(node))
    if isinstance(node, AsyncNode):
        return Views(_BlockingView(node), node)
    raise TypeError(f"node is {type(node).__name__}; it must be an aspen.Node, or an awaited aspen.aio.Node")
