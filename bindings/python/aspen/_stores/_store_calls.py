"""The operations on named stores, and what ties a store's object to its node."""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Self

from .. import _native
from .._base._arguments import to_name
from .._base._calls import Call, _nothing, to_number
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._types import Bytes
from ..errors import InvalidArgument

_OF_THE_NODE = frozenset(
    {"_was_closed", "_forks", "_interceptors", "_release", "_stores", "_store_handles", "_workers"}
)


@dataclass(frozen=True, slots=True)
class StoreInfo:
    """A named store."""

    name: str
    id: int
    """Differs for a later store of the same name."""
    replicas: int
    """That it has when there are enough members."""
    nodes: list[str]
    """The ids of the members that are to hold it."""


class StoreBase(NodeBase):
    """Stands in for a node in the calls of one store. It keeps that node alive, and shares its state."""

    def __init__(self, node: NodeBase, name: str, serial: int) -> None:
        self._node = node
        self._serial = serial
        self._hosts_daemons = False
        self._store_name = name
        self._namespaces = node._store_namespaces.setdefault(name, defaultdict(dict))

    @property
    def name(self) -> str:
        """The store's name; "" is the default store."""
        return self._store_name

    @classmethod
    def _of(cls, node: NodeBase, name: str) -> Self:
        handle = node._native.store(to_name(name, "store name"))
        serial = handle.store_serial
        node._store_handles.setdefault(serial, handle if serial else node._native)
        found = node._stores.setdefault((cls, serial), cls(node, name, serial))
        assert isinstance(found, cls)
        return found

    def __repr__(self) -> str:
        return f"<store {self.name!r} of {self._node!r}>"

    def __del__(self) -> None:
        """Only the node warns that it was not closed."""

    if not TYPE_CHECKING:

        def __getattr__(self, name):
            if name not in _OF_THE_NODE:
                raise AttributeError(f"a store has no {name!r}; channels, calls, logs and blobs are the node's")
            return getattr(self._node, name)

    @property
    def _root(self) -> NodeBase:
        return self._node

    @property
    def _native(self) -> _native.Node:
        return self._store_handles.get(self._serial) or self._node._native  # which raises once it is closed


def _count(value: int, what: str) -> int:
    if not 0 < to_number(value, what) < 2**32:
        raise InvalidArgument(f"{what} is {value}; it must be 1 to 2^32-1")
    return value


def _replicas(replicas: int | None) -> int:
    return 0 if replicas is None else _count(replicas, "replicas")


def partition_of(key: Bytes, count: int) -> int:
    """Which of `count` partitions has the key, from 0. It is the same in every language."""
    return _native.partition_of(to_bytes(key, "key"), _count(count, "count"))


def create(node: NodeBase, name: str, replicas: int | None, timeout: Duration | None) -> Call[None]:
    arguments = to_name(name, "store name"), _replicas(replicas), to_nanoseconds(timeout)
    return Call(partial(_native.store_create, node._native, *arguments), _nothing)


def set_replicas(node: NodeBase, name: str, replicas: int, timeout: Duration | None) -> Call[None]:
    arguments = to_name(name, "store name"), _count(replicas, "replicas"), to_nanoseconds(timeout)
    return Call(partial(_native.store_set_replicas, node._native, *arguments), _nothing)


def delete(node: NodeBase, name: str, timeout: Duration | None) -> Call[None]:
    arguments = to_name(name, "store name"), to_nanoseconds(timeout)
    return Call(partial(_native.store_delete, node._native, *arguments), _nothing)


def listing(node: NodeBase, timeout: Duration | None) -> Call[list[StoreInfo]]:
    start = partial(_native.store_list, node._native, to_nanoseconds(timeout))
    return Call(start, lambda op: [StoreInfo(*row) for row in _native.read_store_info_list(op)])


def check_partitions(
    node: NodeBase, name: str, count: int, creating: bool, replicas: int | None, timeout: Duration | None
) -> Call[None]:
    wanted = to_name(name, "store name"), _count(count, "count"), bool(creating), _replicas(replicas)
    return Call(partial(_native.store_partitions, node._native, *wanted, to_nanoseconds(timeout)), _nothing)
