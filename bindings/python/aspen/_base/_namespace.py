"""A node's namespaces, such as `node.kv`, in a form that `mock.patch.object` can change.

A namespace keeps its node open. If the node kept the namespace too, a forgotten node would stay open until the next
garbage collection. So each access makes a new object, and all of them share one set of attributes.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from ._lifetime import NodeBase

__all__ = ["Namespace", "namespace"]


class Namespace:
    __slots__ = ("__dict__", "__weakref__", "_app_release", "_node")

    def __init__(self, node: NodeBase) -> None:
        self._node = node
        self._app_release = ""  # the `defaults` of the App that starts a handler through this object
        self.__dict__ = node._namespaces[type(self)]


if TYPE_CHECKING:
    from builtins import property as namespace
else:
    from functools import wraps

    def namespace(make):
        """A property that can be replaced on one node or app."""
        name = make.__name__

        @wraps(make)
        def get(node):
            own = node.__dict__
            return own[name] if name in own else make(node)

        return property(get, lambda node, value: vars(node).update({name: value}), lambda node: vars(node).pop(name))
