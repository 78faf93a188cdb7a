"""The blocking key-value API.

scripts/gen_asyncio writes the asyncio version of this file.
"""

# asyncio module: return Items

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TypeVar

from .._base import _calls
from .._base._durations import Duration
from .._base._fence import UNFENCED, Fence, given_fence
from .._base._namespace import Namespace
from .._base._run import Items, run, walk
from .._base._types import BatchResult, Bytes, CasResult, DeleteResult, Entry, Expectation, PutResult
from ..tuple import Item
from . import _batch, _directory, _index, _keeping, _leases
from ._changes import watch_call
from ._directory import Directory, Path
from ._draft import ATTEMPTS, fenced
from ._index import IndexEntry, IndexInfo
from ._keeping import Quota
from ._lease import Lease
from ._leases import LeaseInfo
from ._transaction import Branch, Transaction, open_branch, transact
from ._watch import Watch

T = TypeVar("T")


class Batch(_batch.BatchBuilder):
    __doc__ = _batch.BatchBuilder.__doc__
    __slots__ = ()

    def apply(self, *, fence: Fence | None = UNFENCED, timeout: Duration | None = None) -> BatchResult:
        """Checks, and runs the branch that is due; true when all checks held.

        Errors: LimitExceeded, InvalidArgument (an empty key), NotFound (a lease), QuotaExceeded, Compacted.
        """
        return run(self._call(timeout, given_fence(self._release, fence)))


class KeyValue(Namespace):
    # asyncio doc: The store of a node, as `aspen.KeyValue`: the same calls, results, limits and errors.
    """The store of a node: `node.kv`.

    Keys are 1 to `aspen.LIMITS["KEY_BYTES"]` bytes, values up to `aspen.LIMITS["VALUE_BYTES"]`; `str` is taken as
    UTF-8 and everything comes back as `bytes`. Every write has a revision, and revisions only grow. A write is
    durable on a majority when it returns, and is applied once however often it was sent. `timeout` is in seconds
    (10 when None). Errors common to all: LimitExceeded, DeadlineExceeded, Unavailable, Overloaded, Shutdown.
    """

    def get(
        self,
        key: Bytes,
        *,
        revision: int | None = None,
        stale: bool = False,
        staleness: Duration | None = None,
        lease_read: bool = False,
        timeout: Duration | None = None,
    ) -> Entry | None:
        """The key's entry; None when it does not exist.

        Sees every write that completed before; with `stale`, what the nearest member has, which may be old; with
        `staleness`, that, but every write that completed so many seconds before. With `lease_read` it sees as much as
        without, as long as clocks keep to `NodeOptions.clock_drift_ppm`, and asks no other member while the leader has
        a lease (`NodeOptions.lease_reads`). With a `revision`: as the store was right after it. Errors: Compacted when
        that is forgotten, InvalidArgument when it has not happened yet.
        """
        # asyncio: return run_read(_calls.get(self._node._native, key, revision, stale, staleness, lease_read, timeout))
        return run(_calls.get(self._node._native, key, revision, stale, staleness, lease_read, timeout))

    def put(
        self,
        key: Bytes,
        value: Bytes,
        *,
        lease: int | None = None,
        ttl: Duration | None = None,
        previous: bool = False,
        fence: Fence | None = UNFENCED,
        timeout: Duration | None = None,
    ) -> PutResult:
        """Writes, and gives the write's revision.

        The key goes when its `lease` does; without one it leaves the one it had. With `previous` the result tells
        what was there. Errors: NotFound (the lease), QuotaExceeded.

        `ttl` deletes the key after that many seconds, using a new lease.

        With a held lock as `fence`, this and the other writes raise Fenced once that lock is released or lost.
        """
        fence = given_fence(self._node._release, fence)
        return run(_calls.put(self._node._native, key, value, lease, previous, timeout, fence, ttl))

    def delete(
        self, key: Bytes, *, previous: bool = False, fence: Fence | None = UNFENCED, timeout: Duration | None = None
    ) -> DeleteResult:
        """Deletes. The result is true when the key existed; with `previous` it tells what was there."""
        fence = given_fence(self._node._release, fence)
        return run(_calls.delete(self._node._native, key, previous, timeout, fence))

    def delete_range(
        self,
        prefix: Bytes | None = None,
        *,
        start: Bytes | None = None,
        end: Bytes | None = None,
        fence: Fence | None = UNFENCED,
        timeout: Duration | None = None,
    ) -> int:
        """Deletes the keys with `prefix`, or from `start` to `end`, however many, and tells how many.

        The defaults of 0.5 refuse an empty prefix. It takes as many steps as it needs, so others see a part of them
        gone; that of a batch is one step. When it fails, the message says how many are deleted; call again to go on.
        """
        fence = given_fence(self._node._release, fence)
        return run(_calls.delete_range(self._node._native, prefix, start, end, timeout, fence))

    def attach(self, key: Bytes, lease: int | None, *, timeout: Duration | None = None) -> bool:
        """Has a key go when the `lease` does, or with None no more with any, and leaves its value.

        False when there is no such key; then nothing has happened. Errors: NotFound (the lease), LimitExceeded.
        """
        return run(_leases.attach(self._node, key, lease, timeout))

    def cas(
        self,
        key: Bytes,
        value: Bytes,
        *,
        expect: Expectation,
        lease: int | None = None,
        fence: Fence | None = UNFENCED,
        timeout: Duration | None = None,
    ) -> CasResult:
        """Writes if the key is as expected: ABSENT, PRESENT, a value (bytes or str), or a Revision.

        A comparison that does not hold is no error: the result is false, and tells what the key has. `lease` and
        errors as of `put`.
        """
        fence = given_fence(self._node._release, fence)
        return run(_calls.cas(self._node._native, key, value, expect, lease, timeout, fence))

    def range(
        self,
        prefix: Bytes | None = None,
        *,
        start: Bytes | None = None,
        end: Bytes | None = None,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        revision: int | None = None,
        stale: bool = False,
        staleness: Duration | None = None,
        lease_read: bool = False,
        timeout: Duration | None = None,
        # asyncio: ) -> Range:
    ) -> Items[Entry]:
        # asyncio doc: As `aspen.KeyValue.range`, for `async for`.
        """The entries with `prefix`, or from `start` (inclusive) to `end` (exclusive), in key order.

        At most `limit` of them. Pages are fetched as the iterator advances, each with its own `timeout`. All are of
        the iterator's `.revision`; watch from the next one. If that is compacted although the node holds it, the
        list resumes at the newest revision with a warning. With an explicit `revision` it raises Compacted.
        """
        node = self._node._native
        scan = _calls.scan(
            node, prefix, start, end, limit, reverse, keys_only, revision, stale, staleness, lease_read, timeout
        )
        # asyncio: return Range(self._node, scan)
        return Items(self._node, scan)

    def batch(self) -> Batch:
        # asyncio doc: As `aspen.KeyValue.batch`; `await` its `apply`.
        """An empty transaction: `node.kv.batch().check(k, ABSENT).put(k, v).delete(j).apply()`."""
        return Batch(self._node._native, self._node._release)

    def transact(
        self,
        # asyncio: fn: Callable[[Transaction], Awaitable[T] | T],
        fn: Callable[[Transaction], T],
        *,
        attempts: int = ATTEMPTS,
        fence: Fence | None = UNFENCED,
        timeout: Duration | None = None,
    ) -> T:
        # asyncio doc: As `aspen.KeyValue.transact`; `fn` is an `async def`, or a function if it has nothing to await.
        """Calls `fn` with a Transaction, commits what it did, and gives what it gave.

        When others have meanwhile changed what it read, or the revision it reads at is forgotten, `fn` is called again
        with a new Transaction, after a pause that grows; so it must have no other effects. When it raises anything but
        Compacted, that is raised, and nothing is changed. `timeout` is that of each read and of the commit. Errors:
        Conflict after so many `attempts`, or Compacted when `fn` takes longer than old revisions are kept;
        LimitExceeded, NotFound (a lease), QuotaExceeded. A commit that fails with `applied` "maybe" is not made again.
        """
        fence = given_fence(self._node._release, fence)
        return transact(self._node, fenced(fn, fence), attempts, timeout)

    def branch(self, prefix: Bytes, *, timeout: Duration | None = None) -> Branch:
        # asyncio doc: As `aspen.KeyValue.branch`: `async with await node.kv.branch("app/") as branch:`.
        """A copy of the keys with `prefix`, as they are now, to be read and changed and then committed."""
        return open_branch(self._node, None, prefix, timeout)

    def watch(
        self,
        prefix: Bytes | None = None,
        *,
        key: Bytes | None = None,
        start: Bytes | None = None,
        end: Bytes | None = None,
        revision: int | None = None,
        previous: bool = False,
        puts: bool = True,
        deletes: bool = True,
        progress: Duration | None = None,
        buffer: int | None = None,
        timeout: Duration | None = None,
    ) -> Watch:
        # asyncio doc: As `aspen.KeyValue.watch`: `async with await node.kv.watch("user/") as watch:`.
        """Tells what changes in the keys with `prefix`, from `start` to `end`, or in one `key`, from now on.

        With a `revision`: from this one on, past or to come. With `previous`, events tell what was there before; with
        `puts` or `deletes` False, only the others are told. `progress`: a mark about so often in seconds (at least
        0.1), when nothing changes. `buffer`: bytes that the node keeps of what was not asked for yet (1 MiB when
        None). Errors: Compacted (the first `next` of a forgotten revision), LimitExceeded, PermissionDenied.
        """
        call = watch_call(
            self._node, prefix, key, start, end, revision, previous, puts, deletes, progress, buffer, timeout
        )
        return Watch(self._node, *run(call))

    def grant(self, ttl: Duration, *, timeout: Duration | None = None) -> Lease:
        # asyncio doc: As `aspen.KeyValue.grant`: `async with await node.kv.grant(10) as lease:`.
        """A new lease of `ttl` seconds, for the `lease` of puts: `with node.kv.grant(10) as lease:`.

        Errors: InvalidArgument (the ttl), LimitExceeded (too many leases).
        """
        return Lease(self._node, run(_leases.grant(self._node, ttl, timeout)).lease)

    def lease(self, number: int) -> Lease:
        """The lease with this number, such as that of an entry; nobody is asked."""
        return Lease(self._node, number)

    def leases(self, *, timeout: Duration | None = None) -> Iterator[LeaseInfo]:
        # asyncio doc: As `aspen.KeyValue.leases`, for `async for`.
        """All leases, by number."""
        return walk(_leases.Leases(self._node, timeout))

    def compact(self, revision: int, *, timeout: Duration | None = None) -> int:
        """Forgets what the keys were before `revision`: reads at earlier ones raise Compacted.

        Gives the oldest revision that can still be read. Errors: InvalidArgument (one to come), PermissionDenied.
        """
        return run(_keeping.compact(self._node, revision, timeout))

    def set_quota(
        self,
        prefix: Bytes,
        *,
        bytes_max: int | None = None,
        keys_max: int | None = None,
        covers: str | None = None,
        timeout: Duration | None = None,
    ) -> None:
        """Bounds what all keys with `prefix` may come to: bytes of keys and values, and keys. With neither: no more.

        Writes that would exceed it raise QuotaExceeded; it can be set below what there is, and what shrinks is always
        allowed. Many keys that are there already are counted in the background; until then it refuses nothing, and
        `quotas` says so. Errors: LimitExceeded (too many quotas), PermissionDenied.

        With `covers="all"`, `bytes_max` also limits the prefix's queues, collections, jobs, daemons, logs and blobs.
        Without `covers` it counts only keys. With the 0.4 defaults, a changed quota counts what it did before.
        """
        run(_keeping.set_quota(self._node, prefix, bytes_max, keys_max, covers, timeout))

    def quotas(self, *, timeout: Duration | None = None) -> tuple[Quota, ...]:
        """All quotas, by prefix."""
        return run(_keeping.quotas(self._node, timeout))

    def create_index(self, name: str, prefix: Bytes, extractor: str, *, timeout: Duration | None = None) -> None:
        """Has the keys with `prefix` found by what is in their values: `scan_index(name, value)`.

        The extractor is "json:/user/email" (a place in a JSON value), "number:/price" (the same, numbers only, all as
        floats), "tuple:0" (an item of a packed tuple) or "value" (all of it, as bytes). It is kept in the same step as
        every write; keys that are there already are entered in the background, which `indexes` tells. Errors:
        AlreadyExists, InvalidArgument, LimitExceeded, PermissionDenied.
        """
        run(_index.create(self._node, name, prefix, extractor, timeout))

    def drop_index(self, name: str, *, timeout: Duration | None = None) -> None:
        """Its name is free at once. Errors: NotFound, PermissionDenied."""
        run(_index.drop(self._node, name, timeout))

    def indexes(self, *, timeout: Duration | None = None) -> tuple[IndexInfo, ...]:
        """All indexes, by age."""
        return run(_index.indexes(self._node, timeout))

    def scan_index(
        self,
        name: str,
        value: Item | _index.All = _index.ALL,
        *,
        start: Item | _index.All = _index.ALL,
        end: Item | _index.All = _index.ALL,
        limit: int | None = None,
        reverse: bool = False,
        keys_only: bool = False,
        timeout: Duration | None = None,
    ) -> Items[IndexEntry]:
        """The entries of one value, or of those from `start` to `end` (exclusive), by value and then by key.

        All are of one `.revision`, as in `range`. A key with several values comes once for each. Errors: NotFound. It
        waits while the index is being built. Among equal numbers, those written as integers come first.
        """
        scan = _index.IndexScan(self._node, name, value, start, end, limit, reverse, keys_only, timeout)
        return Items(self._node, scan)

    def directory(
        self,
        path: Path,
        *,
        create: bool = True,
        exist_ok: bool = True,
        layer: Bytes = b"",
        timeout: Duration | None = None,
    ) -> Directory:
        """The prefix that a path of names stands for; it is created, with its parents, when it is not there.

        A `layer` says what kind of directory it is: a new one gets it, and one that exists must have it. Errors:
        NotFound without `create`, AlreadyExists without `exist_ok`, InvalidArgument (another layer).
        """
        return run(_directory.open_directory(self._node, path, create, exist_ok, layer, timeout))

    def directories(self, path: Path = (), *, timeout: Duration | None = None) -> Iterator[Directory]:
        """The directories in one, by name; without a path, the outermost. Errors: NotFound."""
        return walk(_directory.Directories(self._node, path, timeout))

    def move_directory(self, source: Path, target: Path, *, timeout: Duration | None = None) -> Directory:
        """Gives a directory, with all that is in it, another path; its prefix stays the same.

        Errors: NotFound (also of the new place's parent), AlreadyExists, InvalidArgument (a place inside itself).
        """
        return run(_directory.move(self._node, source, target, timeout))

    def remove_directory(self, path: Path, *, timeout: Duration | None = None) -> bool:
        """Removes it with all directories and keys in it; whether it was there.

        Errors: LimitExceeded when that is more than one step may change: delete keys under its prefix first.
        """
        return run(_directory.remove(self._node, path, timeout))
