"""What transactions and branches share, whichever way they wait.

A draft of the engine is kept while it can be used: ended, it is gone, and calls raise InvalidArgument.
"""

from __future__ import annotations

import random
from collections.abc import Callable
from typing import TypeVar

from .. import _native
from .._base._calls import Call, Scan, first_entry, to_optional_number
from .._base._durations import Duration, to_nanoseconds
from .._base._fence import Fence, to_fence
from .._base._keys import KeyRange, to_bytes, to_deleted
from .._base._lifetime import NodeBase
from .._base._types import Bytes, Entry
from .._blobs._blob_calls import to_pin
from .._queue._queue_calls import AnyQueue, ItemBase, ack_step, enqueue_step
from ..errors import Conflict, InvalidArgument, make
from ._changes import Event, events_of

T = TypeVar("T")
D = TypeVar("D", bound="Draft")

#: How often `transact` calls its function at most.
ATTEMPTS = 32

_PAUSE_FIRST = 0.001
_PAUSE_MAX = 0.25
_CONFLICTS_SHOWN = 3


def pause(attempt: int) -> float:
    """Seconds to wait after attempt 0, 1, ...: any time up to a bound that doubles, so that rivals part."""
    return random.uniform(0, min(_PAUSE_MAX, _PAUSE_FIRST * 2**attempt))


def check_attempts(attempts: int) -> None:
    if attempts < 1:
        raise InvalidArgument(f"attempts is {attempts}; it must be at least 1")


def too_many_conflicts(attempts: int) -> Conflict:
    return Conflict(f"others changed what the transaction read, in each of {attempts} attempts", retryable=True)


def fenced(fn: Callable[[D], T], fence: Fence | None) -> Callable[[D], T]:
    def with_fence(draft: D) -> T:
        if fence is not None:
            draft.fence(fence)
        return fn(draft)

    return with_fence


class Draft:
    """Changes that are kept until the commit, and what was read."""

    __slots__ = ("_native", "_node", "_timeout")

    _noun = "transaction"

    def __init__(self, node: NodeBase, native: _native.Txn, timeout: Duration | None) -> None:
        self._node = node  # keeps it open
        self._native: _native.Txn | None = native
        self._timeout = timeout  # of what has none of its own

    def put(self, key: Bytes, value: Bytes, *, lease: int | None = None) -> None:
        """Writes, when it is committed. The key goes when its `lease` does."""
        k, v, id = to_bytes(key, "key"), to_bytes(value, "value"), to_optional_number(lease, "lease")
        self._changed(self._draft.put(k, v, id))

    def delete(self, key: Bytes) -> None:
        """Deletes, when it is committed."""
        self._changed(self._draft.delete(to_bytes(key, "key")))

    def delete_range(
        self, prefix: Bytes | None = None, *, start: Bytes | None = None, end: Bytes | None = None
    ) -> None:
        """Deletes the keys with `prefix`, or from `start` to `end`, when it is committed.

        The defaults of 0.5 refuse an empty prefix.
        """
        self._changed(self._draft.delete_range(*to_deleted(prefix, start, end)))

    def enqueue(
        self,
        queue: AnyQueue,
        data: Bytes,
        *,
        delay: Duration = 0,
        key: Bytes | None = None,
        dedup_id: Bytes | None = None,
    ) -> None:
        """Appends an item to a queue, atomically with the writes. The options are those of `Queue.put`."""
        step = enqueue_step(self._node._store_name, queue, data, delay, key, dedup_id)
        self._changed(self._draft.enqueue(*step))

    def ack(self, item: ItemBase) -> None:
        """Acknowledges a queue's item, atomically with the writes. If it is no longer held, all fail with Fenced."""
        step = ack_step(self._node._store_name, item)
        self._changed(self._draft.ack(*step))

    def pin(self, digest: str, name: str | None = None, *, ttl: Duration | None = None) -> None:
        """As `Blobs.pin`, as part of the commit. If the blob is missing, the commit raises NotFound."""
        self._changed(self._draft.pin(*to_pin(digest, name), to_nanoseconds(ttl, "ttl")))

    def unpin(self, digest: str, name: str | None = None) -> None:
        """As `Blobs.unpin`, as part of the commit."""
        self._changed(self._draft.unpin(*to_pin(digest, name)))

    def fence(self, fence: Fence) -> None:
        """Makes the commit raise Fenced unless `fence` still holds its lock."""
        self._changed(self._draft.fence(*to_fence(fence)))

    @property
    def _draft(self) -> _native.Txn:
        if self._native is None:
            raise InvalidArgument(f"the {self._noun} is over; make another")
        return self._native

    def _end(self) -> None:
        self._native = None

    def _changed(self, refused: tuple[int, str] | None) -> None:
        if refused is not None:
            raise make(*refused, "no", False)

    def _timeout_ns(self, timeout: Duration | None) -> int:
        return to_nanoseconds(self._timeout if timeout is None else timeout)

    def _get_call(self, key: Bytes, timeout: Duration | None) -> Call[Entry | None]:
        draft, k, timeout_ns = self._draft, to_bytes(key, "key"), self._timeout_ns(timeout)
        return Call(lambda queue, tag: draft.get(k, timeout_ns, queue, tag), first_entry)

    def _scan(
        self,
        prefix: Bytes | None,
        start: Bytes | None,
        end: Bytes | None,
        limit: int | None,
        reverse: bool,
        keys_only: bool,
        timeout: Duration | None,
    ) -> Scan:
        def submit(*arguments: object) -> _native.Op:
            return self._draft.range(*arguments)  # type: ignore[arg-type]

        return Scan(submit, prefix, start, end, limit, reverse, keys_only, self._timeout_ns(timeout))

    def _diff_call(self, timeout: Duration | None) -> Call[tuple[Event, ...]]:
        draft, timeout_ns = self._draft, self._timeout_ns(timeout)
        return Call(lambda queue, tag: draft.diff(timeout_ns, queue, tag), events_of)

    def _commit_call(self, timeout: Duration | None) -> Call[tuple[bool, int, tuple[KeyRange, ...]]]:
        """Whether it succeeded, its revision, and, of a branch, where it did not."""
        draft, timeout_ns = self._draft, self._timeout_ns(timeout)
        return Call(lambda queue, tag: draft.commit(timeout_ns, queue, tag), _committed)


def _committed(op: _native.Op) -> tuple[bool, int, tuple[KeyRange, ...]]:
    return op.succeeded(), op.revision(), tuple(map(KeyRange._make, op.conflicts()))


def branch_call(node: NodeBase, parent: Draft | None, prefix: Bytes, timeout: Duration | None) -> Call[_native.Txn]:
    p, timeout_ns = to_bytes(prefix, "prefix"), to_nanoseconds(timeout)
    native, outer = node._native, None if parent is None else parent._draft
    return Call(lambda queue, tag: native.branch(outer, p, timeout_ns, queue, tag), _taken)


def _taken(op: _native.Op) -> _native.Txn:
    txn = op.take_txn()
    assert txn is not None  # a successful branch has one
    return txn


def conflict(conflicts: tuple[KeyRange, ...]) -> Conflict:
    shown = ", ".join(repr(keys.start) for keys in conflicts[:_CONFLICTS_SHOWN])
    error = Conflict(
        f"others changed what the branch read or changed, in {len(conflicts)} places: {shown}"
        f"{', ...' * (len(conflicts) > _CONFLICTS_SHOWN)}; make another branch"
    )
    error.conflicts = conflicts
    return error
