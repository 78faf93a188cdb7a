"""The records and operations of the task and memory models, shared by the blocking and the asyncio API."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any, ClassVar, Generic, Literal, NamedTuple, Self, TypedDict, TypeVar

from .. import _native
from .._base._arguments import require_list, to_name, to_tags
from .._base._calls import Call
from .._base._durations import Duration, to_nanoseconds
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase
from .._base._reader import Source
from .._base._types import Bytes
from .._queue._queue_calls import _positive
from ..errors import InvalidArgument
from ._event_log_calls import Time, require_known, to_microseconds
from ._fold_calls import Progress, to_position

Row = tuple[str, str, list[str], str, bool, int, int, bool]

_ORDERS = {"created": _native.MODEL_ORDER_CREATED, "updated": _native.MODEL_ORDER_UPDATED, "id": _native.MODEL_ORDER_ID}
_TIME_BOUNDS = "created_since", "created_before", "updated_since", "updated_before"


class Task(NamedTuple):
    """An item of the task model. Times are in seconds since 1970."""

    id: str
    title: str
    completed: bool
    tags: list[str]
    created: float
    updated: float


class Memory(NamedTuple):
    """An item of the memory model. Times are in seconds since 1970."""

    id: str
    content: str
    pinned: bool
    tags: list[str]
    source: str
    created: float
    updated: float


ItemT = TypeVar("ItemT")


@dataclass(frozen=True)
class ModelChange(Generic[ItemT]):
    """An item's latest state. `item` is None if it was deleted or no longer matches."""

    id: str
    item: ItemT | None


class ModelQuery(TypedDict, total=False):
    """The keyword arguments of a model's `query`, `count` and `watch`. An item must meet all that are given."""

    ids: Iterable[str]
    contains: str
    """In the title or content, ignoring ASCII case."""
    tags: Iterable[str]
    """All of these."""
    any_tags: Iterable[str]
    completed: bool
    pinned: bool
    source: str
    created_since: Time
    """Inclusive, while `created_before` is exclusive."""
    created_before: Time
    updated_since: Time
    updated_before: Time
    order: Literal["created", "updated", "id"]
    reverse: bool
    limit: int
    local: bool
    """Answer from what this node has folded, without asking for the end of the log."""
    offset: int
    """Wait only for the record at this offset."""


def _mark(value: bool | None) -> int:
    return _native.MODEL_MARK_ANY if value is None else _native.MODEL_MARK_YES if value else _native.MODEL_MARK_NO


def _one_of(texts: Iterable[str] | None, what: str) -> list[str]:
    """No item has an empty id or tag, so an empty list matches nothing."""
    if texts is None:
        return []
    require_list(texts, what)
    return [to_name(text, what) for text in texts] or [""]


class ModelBase(Progress, Generic[ItemT]):
    _KIND: ClassVar[int]
    _MARK: ClassVar[str]
    _FOREIGN: ClassVar[set[str]]  # the conditions of the other model
    _item: Callable[[Row], ItemT]

    def __init__(self, node: NodeBase, name: str, op: _native.Op) -> None:
        self._node = node
        self._handle = _native.take_fold(op)
        self.name = name

    def __repr__(self) -> str:
        return f"<{type(self).__name__} of log {self.name!r}>"

    @classmethod
    def _open(cls, node: NodeBase, name: str, timeout: Duration | None) -> Call[Self]:
        submit = partial(
            _native.model_open, node._native, cls._KIND, to_name(name, "log name"), to_nanoseconds(timeout)
        )
        return Call(submit, lambda op: cls(node, name, op))

    def _close(self) -> None:
        self._handle.close()

    def _items(self, op: _native.Op) -> list[ItemT]:
        return [self._item(row) for row in _native.read_model_item_list(op)]

    def _write(
        self,
        action: int,
        id: str | None,
        timeout: Duration | None,
        text: str | None = None,
        mark: bool | None = None,
        tags: Iterable[str] | None = None,
        source: str | None = None,
    ) -> Call[ItemT]:
        submit = partial(
            _native.model_write,
            self._handle,
            action,
            "" if id is None else to_name(id, "id"),
            text is not None,
            "" if text is None else to_name(text, "the text"),
            tags is not None,
            to_tags(tags),
            source is not None,
            "" if source is None else to_name(source, "source"),
            _mark(mark),
            to_nanoseconds(timeout),
        )
        return Call(submit, lambda op: self._item(_native.read_model_item(op)))

    def _select(
        self, function: Callable[..., _native.Op], query: ModelQuery, timeout: Duration | None
    ) -> Callable[[_native.Queue | None, int], _native.Op]:
        require_known(query, [name for name in ModelQuery.__annotations__ if name not in self._FOREIGN])
        given: dict[str, Any] = {name: value for name, value in query.items() if value is not None}
        if (order := given.get("order", "created")) not in _ORDERS:
            raise InvalidArgument(f"order is {order!r}; it is one of {', '.join(_ORDERS)}")
        return partial(
            function,
            self._handle,
            _one_of(given.get("ids"), "ids"),
            to_name(given.get("contains", ""), "contains"),
            to_tags(given.get("tags")),
            _one_of(given.get("any_tags"), "any_tags"),
            to_name(given.get("source", ""), "source"),
            _mark(given.get(self._MARK)),
            *(max(to_microseconds(given[name], name), 1) if name in given else 0 for name in _TIME_BOUNDS),
            _ORDERS[order],
            bool(given.get("reverse")),
            _positive(given.get("limit"), "limit"),
            to_position(given.get("offset")),
            bool(given.get("local")),
            to_nanoseconds(timeout),
        )

    def _query(self, query: ModelQuery, timeout: Duration | None) -> Call[list[ItemT]]:
        return Call(self._select(_native.model_query, query, timeout), self._items)

    def _count(self, query: ModelQuery, timeout: Duration | None) -> Call[int]:
        return Call(self._select(_native.model_query_count, query, timeout), lambda op: _native.read_model_count(op)[0])

    def _watch(self, query: ModelQuery, timeout: Duration | None) -> Call[Call[Opened[ItemT]]]:
        def changes(op: _native.Op) -> list[ModelChange[ItemT]]:
            rows = _native.read_model_item_list(op)
            return [ModelChange(row[0], None if row[-1] else self._item(row)) for row in rows]

        def opened(op: _native.Op) -> Call[Opened[ItemT]]:
            watch = _native.take_model_watch(op)
            source = Source(self._node, "the watch", watch, partial(_native.model_watch_next, watch), changes)
            submit = partial(_native.model_watch_snapshot, watch, to_nanoseconds(timeout))
            return Call(submit, lambda op: (source, self._items(op)))

        return Call(self._select(_native.model_watch_open, query, timeout), opened)

    def _export(self, timeout: Duration | None) -> Call[bytes]:
        return Call(partial(_native.model_export, self._handle, to_nanoseconds(timeout)), _native.Op.reply)

    def _import(self, lines: Bytes, timeout: Duration | None) -> Call[int]:
        submit = partial(_native.model_import, self._handle, to_bytes(lines, "lines"), to_nanoseconds(timeout))
        return Call(submit, lambda op: _native.read_model_count(op)[0])


Opened = tuple[Source[ModelChange[ItemT]], list[ItemT]]


class TasksBase(ModelBase[Task]):
    _KIND, _MARK, _FOREIGN = _native.MODEL_KIND_TASKS, "completed", {"pinned", "source"}

    @staticmethod
    def _item(row: Row) -> Task:
        id, title, tags, _, completed, created_us, updated_us, _ = row
        return Task(id, title, completed, tags, created_us / 1e6, updated_us / 1e6)


class MemoriesBase(ModelBase[Memory]):
    _KIND, _MARK, _FOREIGN = _native.MODEL_KIND_MEMORIES, "pinned", {"completed"}

    @staticmethod
    def _item(row: Row) -> Memory:
        id, content, tags, source, pinned, created_us, updated_us, _ = row
        return Memory(id, content, pinned, tags, source, created_us / 1e6, updated_us / 1e6)
