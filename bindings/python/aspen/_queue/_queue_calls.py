"""Queue records and operations, shared by the blocking and the asyncio API."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from types import MappingProxyType
from typing import Any, Generic, Literal, NamedTuple, TypeVar, cast

from .. import _native
from .._base._arguments import require_list, to_name
from .._base._calls import Call, Pages, _nothing, to_number
from .._base._durations import Duration, to_nanoseconds, to_wait_ns
from .._base._keys import to_bytes
from .._base._lifetime import NodeBase, check_store
from .._base._types import Bytes
from .._tracing._interceptors import Operation, Sending
from ..errors import Cancelled, InvalidArgument

Row = tuple[int, bytes, str, int, int, str, str, dict[str, str], str, int]
Headers = Mapping[str, str] | None
ItemState = Literal["waiting", "delayed", "in_flight"]


class _DeadLetterFields(NamedTuple):
    id: int
    data: bytes
    key: str | None
    attempt: int
    """How often it was delivered."""
    reason: str
    """Why the last attempt failed."""


class DeadLetter(_DeadLetterFields):
    """An item that used up its attempts or was rejected."""

    headers: Mapping[str, str] = MappingProxyType({})  # not a field, because programs unpack five


@dataclass(frozen=True, slots=True)
class PeekedItem:
    """An item that is in its queue."""

    id: int
    data: bytes
    key: str | None
    attempt: int
    """How often it was delivered."""
    reason: str
    """Why the last attempt failed."""
    headers: dict[str, str]
    state: ItemState


class QueueInfo(NamedTuple):
    """A queue's counts and settings."""

    name: str
    ready: int
    delayed: int
    blocked: int
    """Items behind an earlier one with the same key."""
    in_flight: int
    dead: int
    bytes: int
    takers: int
    """Waiting takes."""
    put: int
    """Items put since the queue was created."""
    acked: int
    attempts_max: int
    items_max: int


def _positive(value: int | None, what: str, bits: int = 32) -> int:
    """None is 0, which means the default."""
    if value is not None and not 0 < to_number(value, what) < 2**bits:
        raise InvalidArgument(f"{what} is {value}; it must be 1 to 2^{bits}-1")
    return value or 0


def _optional_text(value: Bytes | None, what: str) -> str:
    return "" if value is None else to_name(to_bytes(value, what).decode(errors="surrogateescape"), what)


class ItemBase:
    def __init__(self, node: NodeBase, queue: str, row: Row) -> None:
        self._node = node
        self._queue = queue
        self._settled = False
        self.id, self.data, key, self.attempt, self.token, self._receipt, self.reason, self.headers = row[:8]
        self._handler = row[9]
        self.key = key or None

    def __repr__(self) -> str:
        return f"<item {self.id} of queue {self._queue!r}, attempt {self.attempt}, {len(self.data)} bytes>"

    def _operation(self) -> Operation:
        return Operation("queue_item", self._queue, self.headers, id=str(self.id), attempt=self.attempt)

    def _ack(self, timeout: Duration | None) -> Call[None]:
        return ack(self._node, self._queue, [self], timeout)

    def _nack(self, action: int, delay: Duration | None, reason: str, timeout: Duration | None) -> Call[None]:
        delay_ns = to_wait_ns(delay, "delay")
        arguments = self._queue, [self._receipt], action, str(reason), delay_ns, to_nanoseconds(timeout)
        self._settled = True
        return Call(partial(_native.queue_nack, self._node._native, *arguments), _nothing)


def ack(node: NodeBase, queue: str, items: Iterable[ItemBase], timeout: Duration | None) -> Call[None]:
    require_list(items, "items")
    receipts = []
    for item in items:
        if not isinstance(item, ItemBase):
            raise TypeError(f"an item is {type(item).__name__}; it must come from take()")
        check_store(node._store_name, "the item", item._node)
        item._settled = True
        receipts.append(item._receipt)
    return Call(partial(_native.queue_ack, node._native, queue, receipts, to_nanoseconds(timeout)), _nothing)


ItemT = TypeVar("ItemT", bound=ItemBase)


class QueueBase(Generic[ItemT]):
    _item_type: type[ItemT]

    def __init__(
        self,
        node: NodeBase,
        name: str,
        attempts_max: int | None,
        items_max: int | None,
        backoff: Duration | None,
        dedup_window: Duration | None,
    ) -> None:
        self._node = node
        self.name = to_name(name, "queue name")
        self._settings = (
            _positive(attempts_max, "attempts_max"),
            _positive(items_max, "items_max", 64),
            to_wait_ns(backoff, "backoff"),
            to_nanoseconds(dedup_window, "dedup_window"),
        )
        self._closed = False
        self._takes: list[_native.Op] = []

    def __repr__(self) -> str:
        return f"<queue {self.name!r}>"

    def _close(self) -> None:
        self._closed = True
        for op in self._takes.copy():
            op.cancel()

    def _items(self, op: _native.Op) -> list[ItemT]:
        return [self._item_type(self._node, self.name, row) for row in _native.read_queue_item_list(op)]

    def _put(
        self,
        items: Iterable[Bytes],
        delay: Duration,
        key: Bytes | None,
        dedup_id: Bytes | None,
        sent: Sending,
        timeout: Duration | None,
    ) -> Call[list[int]]:
        require_list(items, "items")
        payloads = [to_bytes(data, "item") for data in items]

        def ids(op: _native.Op) -> list[int]:
            first, _ = _native.read_queue_change(op)
            return list(range(first, first + len(payloads)))

        extras = *sent.options(), to_nanoseconds(timeout)
        arguments = *put_options(delay, key, dedup_id), *self._settings, *extras
        return Call(partial(_native.queue_put, self._node._native, self.name, payloads, *arguments), ids)

    def _taker(
        self,
        function: Callable[..., _native.Op],
        count: int,
        what: str,
        visibility: Duration,
        timeout: Duration | None,
        *of_worker: object,
    ) -> Callable[[_native.Queue | None, int], _native.Op]:
        if self._closed:
            raise Cancelled(f"the handle of queue {self.name!r} is closed")
        options = _positive(count, what), to_nanoseconds(visibility, "visibility"), *self._settings, *of_worker
        return partial(function, self._node._native, self.name, *options, to_nanoseconds(timeout))

    @contextmanager
    def _take(
        self, function: Callable[..., _native.Op], count: int, visibility: Duration, timeout: Duration | None
    ) -> Iterator[Call[list[ItemT]]]:
        """An interrupted take can still succeed. Its items are then released, because nobody could acknowledge them."""
        start = self._taker(function, count, "count", visibility, timeout)
        op: _native.Op | None = None

        def submit(queue: _native.Queue | None, tag: int) -> _native.Op:
            nonlocal op
            self._takes.append(op := start(queue, tag))
            if self._closed:
                op.cancel()
            return op

        try:
            yield Call(submit, self._items)
        except BaseException:
            if op is not None and op.status() == 0 and not self._node.closed:
                receipts = [item._receipt for item in self._items(op)]
                release = _native.NACK_ACTION_RELEASE
                _native.queue_nack(self._node._native, self.name, receipts, release, "", 0, 0, None, 0)
            raise
        finally:
            if op is not None and op in self._takes:
                self._takes.remove(op)

    def _peek(self, limit: int, after: int, timeout: Duration | None) -> Call[list[PeekedItem]]:
        def items(op: _native.Op) -> list[PeekedItem]:
            return [
                PeekedItem(id, data, key or None, attempt, reason, headers, cast(ItemState, state))
                for id, data, key, attempt, _, _, reason, headers, state, _ in _native.read_queue_item_list(op)
            ]

        arguments = self.name, to_number(after, "after"), _positive(limit, "limit"), to_nanoseconds(timeout)
        return Call(partial(_native.queue_peek, self._node._native, *arguments), items)

    def _move_dead(self, function: Callable[..., _native.Op], id: int | None, timeout: Duration | None) -> Call[int]:
        submit = partial(function, self._node._native, self.name, _positive(id, "id", 64), to_nanoseconds(timeout))
        return Call(submit, lambda op: _native.read_queue_change(op)[1])

    def _info(self, timeout: Duration | None) -> Call[QueueInfo]:
        submit = partial(_native.queue_get, self._node._native, self.name, to_nanoseconds(timeout))
        return Call(submit, lambda op: QueueInfo(*_native.read_queue_info(op)))

    def _delete(self, timeout: Duration | None) -> Call[None]:
        return Call(partial(_native.queue_delete, self._node._native, self.name, to_nanoseconds(timeout)), _nothing)


AnyQueue = QueueBase[Any] | str


def put_options(delay: Duration, key: Bytes | None, dedup_id: Bytes | None) -> tuple[int, str, str]:
    return to_nanoseconds(delay or None, "delay"), _optional_text(key, "key"), _optional_text(dedup_id, "dedup_id")


def enqueue_step(
    store: str, queue: AnyQueue, data: Bytes, delay: Duration, key: Bytes | None, dedup_id: Bytes | None
) -> tuple[str, bytes, int, str, str]:
    if isinstance(queue, QueueBase):
        check_store(store, f'the queue "{queue.name}"', queue._node)
    name = queue.name if isinstance(queue, QueueBase) else to_name(queue, "queue name")
    return name, to_bytes(data, "data"), *put_options(delay, key, dedup_id)


def ack_step(store: str, item: ItemBase) -> tuple[str, str]:
    if not isinstance(item, ItemBase):
        raise TypeError(f"an item is {type(item).__name__}; it must come from take()")
    check_store(store, "the item", item._node)
    item._settled = True
    return item._queue, item._receipt


def _dead_letter(row: Row) -> DeadLetter:
    id, data, key, attempt, _, _, reason, headers, _, _ = row
    letter = DeadLetter(id, data, key or None, attempt, reason)
    letter.headers = headers
    return letter


class DeadLetters(Pages[DeadLetter]):
    def __init__(self, node: NodeBase, name: str, timeout: Duration | None) -> None:
        self._node = node
        self._name = name
        self._timeout_ns = to_nanoseconds(timeout)
        self._after = 0

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.queue_dead_letters(self._node._native, self._name, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[DeadLetter]:
        rows = _native.read_queue_item_list(op)
        self._done, self._after = not rows, rows[-1][0] if rows else 0
        return list(map(_dead_letter, rows))


class Listing(Pages[QueueInfo]):
    _after = ""

    def __init__(self, node: NodeBase, timeout: Duration | None) -> None:
        self._node, self._timeout_ns = node, to_nanoseconds(timeout)

    def _submit(self, queue: _native.Queue | None, tag: int) -> _native.Op:
        return _native.queue_list(self._node._native, self._after, self._timeout_ns, queue, tag)

    def _take(self, op: _native.Op) -> list[QueueInfo]:
        page = list(map(QueueInfo._make, _native.read_queue_info_list(op)))
        self._done, self._after = not page, page[-1].name if page else ""
        return page
