"""Optimistic transactions and branches, blocking.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Self, TypeVar

from .._base._durations import Duration
from .._base._keys import to_bytes
from .._base._lifetime import ExcType, NodeBase, Traceback
from .._base._run import result_of, run, sleep, walk
from .._base._types import Bytes, Entry
from ..errors import Compacted
from . import _draft
from ._changes import Event

T = TypeVar("T")


class _Reads(_draft.Draft):
    __slots__ = ()

    def get(self, key: Bytes, *, timeout: Duration | None = None) -> Entry | None:
        """The key's entry; None when it does not exist. One that was put here has revisions of 0."""
        return run(self._get_call(key, timeout))

    def range(
        self,
        prefix: Bytes | None = None,
        *,
        start: Bytes | None = None,
        end: Bytes | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        timeout: Duration | None = None,
        # asyncio: ) -> Range:
    ) -> Iterator[Entry]:
        # asyncio doc: As `aspen.Transaction.range`, for `async for`.
        """As `KeyValue.range`. What counts as read is as far as the replies went."""
        # asyncio: return Range(self, self._scan(prefix, start, end, limit, reverse, keys_only, timeout))
        return walk(self._scan(prefix, start, end, limit, reverse, keys_only, timeout))


class Transaction(_Reads):
    # asyncio doc: As `aspen.Transaction`, its reads awaited.
    """A transaction that reads before it knows what to write: what `KeyValue.transact` calls its function with.

    All its reads see the store at one revision, with its own changes over it. It is carried out only if nothing
    that it read has changed since, absent keys and the gaps of ranges included. What is read and changed may come to
    `aspen.LIMITS["TRANSACTION_OPS"]` and `aspen.LIMITS["TRANSACTION_BYTES"]`: errors LimitExceeded. It can be used
    until the function returns.
    """

    __slots__ = ()


def transact(
    node: NodeBase,
    # asyncio: fn: Callable[[Transaction], Awaitable[T] | T],
    fn: Callable[[Transaction], T],
    attempts: int,
    timeout: Duration | None,
) -> T:
    _draft.check_attempts(attempts)
    for attempt in range(attempts):
        if attempt > 0:
            sleep(_draft.pause(attempt - 1))
        transaction = Transaction(node, node._native.transaction(), timeout)
        try:
            result = result_of(fn(transaction))
            if run(transaction._commit_call(None))[0]:
                return result
        except Compacted:
            if attempt == attempts - 1:
                raise
        finally:
            transaction._end()
    raise _draft.too_many_conflicts(attempts)


class Branch(_Reads):
    # asyncio doc: As `aspen.Branch`, its reads and commit awaited.
    """A copy of the keys with a prefix, which costs nothing: `with node.kv.branch("app/") as branch:`.

    It sees them as they were when it was made, with its own changes over them. Leaving the block commits it, as one
    step; leaving it by an exception discards it. The commit is refused, with a Conflict that names all the keys, when
    others have meanwhile changed what it read or changed.

    A branch may have branches, which read through it and are committed into it, at most
    `aspen.LIMITS["BRANCH_DEPTH"]` deep. It changes at most 10,000 keys. It holds back compaction for an hour, unless a
    disk is nearly full. Once its revision is compacted, reads and the commit raise Compacted.
    """

    __slots__ = {"prefix": "What its keys begin with."}

    _noun = "branch"
    prefix: bytes

    def branch(self, prefix: Bytes | None = None, *, timeout: Duration | None = None) -> Branch:
        """A branch of this one; of all its keys, or of those with a longer `prefix`."""
        return open_branch(self._node, self, self.prefix if prefix is None else prefix, timeout)

    def diff(self, *, timeout: Duration | None = None) -> tuple[Event, ...]:
        """One event for each key that differs from the snapshot, or from the parent branch, in key order.

        `previous` is the entry before and `entry` the one after; None means absent. `revision` is 0.
        """
        return run(self._diff_call(timeout))

    def commit(self, *, timeout: Duration | None = None) -> int:
        """Makes the changes, and gives their revision; of a branch of a branch, in that. The branch is then over.

        Errors: Conflict (nothing is changed, and the branch can still be read), LimitExceeded, QuotaExceeded,
        Compacted.
        """
        succeeded, revision, conflicts = run(self._commit_call(timeout))
        if not succeeded:
            raise _draft.conflict(conflicts)
        self._end()
        return revision

    def discard(self) -> None:
        # asyncio doc: Forgets the changes. Safe to call again.
        """Forgets the changes. Safe to call again."""
        self._end()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, type: ExcType, value: BaseException | None, traceback: Traceback) -> None:
        try:
            if type is None and self._native is not None and not self._node._inherited:
                self.commit()
        finally:
            self._end()


def open_branch(node: NodeBase, parent: Branch | None, prefix: Bytes, timeout: Duration | None) -> Branch:
    native = run(_draft.branch_call(node, parent, prefix, timeout))
    branch = Branch(node, native, timeout)
    branch.prefix = to_bytes(prefix, "prefix")
    return branch
