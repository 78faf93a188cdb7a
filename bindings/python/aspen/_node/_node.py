"""The blocking node.

scripts/gen_asyncio writes the asyncio version of this file.
"""

# asyncio module: return Items

from __future__ import annotations

import os
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from typing import Self, TypeVar, Unpack
from typing import Any

from .._kv import _batch
from .._base import _calls, _lifetime
from . import _keeping
from .. import _native
from .._kv import _directory, _index
from .._kv import _leases
from .._kv._changes import watch_call
from .._base._calls import NodeOptions
from .._base._network import Capabilities, NetworkOptions
from .._collections._collections import Collections
from .._coord._coord import Coordination
from .._kv._directory import Directory, Path
from .._kv._draft import ATTEMPTS, fenced
from .._base._fence import Fence
from .._groups._group import Group, open_group
from .._groups._group_worker import ended
from .._kv._lease import Lease
from .._kv._index import IndexEntry, IndexInfo
from ._keeping import Quota
from ._keeping import Verification
from .._kv._leases import LeaseInfo
from .._groups._machine import StateMachine
from ._messaging import Messaging
from .._base._run import run, walk
from .._daemons._supervision import hand_over
from .._kv._transaction import Branch, Transaction, open_branch, transact
from .._base._types import BatchResult, Bytes, CasResult, DeleteResult, Entry, Expectation, PutResult, Role, Status
from .._kv._watch import Watch
from ..errors import AspenError
from ..tuple import Item

T = TypeVar("T")


class Batch(_batch.BatchBuilder):
    __doc__ = _batch.BatchBuilder.__doc__
    __slots__ = ()

    def apply(self, *, fence: Fence | None = None, timeout: float | None = None) -> BatchResult:
        """Checks, and runs the branch that is due; true when all checks held.

        Errors: LimitExceeded, InvalidArgument (an empty key), NotFound (a lease), QuotaExceeded, Compacted.
        """
        return run(self._call(timeout, fence))


class KeyValue:
    # asyncio doc: The store of a node, as `aspen.KeyValue`: the same calls, results, limits and errors.
    """The store of a node: `node.kv`.

    Keys are 1 to `aspen.LIMITS["KEY_BYTES"]` bytes, values up to `aspen.LIMITS["VALUE_BYTES"]`; `str` is taken as
    UTF-8 and everything comes back as `bytes`. Every write has a revision, and revisions only grow. A write is
    durable on a majority when it returns, and is applied once however often it was sent. `timeout` is in seconds
    (10 when None). Errors common to all: LimitExceeded, DeadlineExceeded, Unavailable, Overloaded, Shutdown.
    """

    __slots__ = ("_node",)

    def __init__(self, node: Node) -> None:
        self._node = node  # keeps it open while only its store is in use

    def get(
        self,
        key: Bytes,
        *,
        revision: int | None = None,
        stale: bool = False,
        staleness: float | None = None,
        lease_read: bool = False,
        timeout: float | None = None,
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
        ttl: float | None = None,
        previous: bool = False,
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> PutResult:
        """Writes, and gives the write's revision.

        The key goes when its `lease` does; without one it leaves the one it had. With `previous` the result tells
        what was there. Errors: NotFound (the lease), QuotaExceeded.

        `ttl` deletes the key after that many seconds, using a new lease. `timeout` then applies to the grant and
        to the write.

        With a held lock as `fence`, this and the other writes raise Fenced once that lock is released or lost.
        """
        if ttl is None:
            return run(_calls.put(self._node._native, key, value, lease, previous, timeout, fence))
        granted = run(_leases.grant_for_put(self._node, key, value, lease, ttl, timeout)).lease
        try:
            return self.put(key, value, lease=granted, previous=previous, fence=fence, timeout=timeout)
        except AspenError as error:
            if error.applied == "no":
                with suppress(AspenError):  # it expires anyway
                    run(_leases.revoke(self._node, granted, timeout))
            raise

    def delete(
        self, key: Bytes, *, previous: bool = False, fence: Fence | None = None, timeout: float | None = None
    ) -> DeleteResult:
        """Deletes. The result is true when the key existed; with `previous` it tells what was there."""
        return run(_calls.delete(self._node._native, key, previous, timeout, fence))

    def delete_range(
        self,
        prefix: Bytes | None = None,
        *,
        start: Bytes | None = None,
        end: Bytes | None = None,
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> int:
        """Deletes the keys with `prefix`, or from `start` to `end`, however many, and tells how many.

        All keys have the prefix b"". It takes as many steps as it needs, so others see a part of them gone; that of a
        batch is one step. When it fails, the message says how many are deleted; call again to go on.
        """
        return run(_calls.delete_range(self._node._native, prefix, start, end, timeout, fence))

    def attach(self, key: Bytes, lease: int | None, *, timeout: float | None = None) -> bool:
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
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> CasResult:
        """Writes if the key is as expected: ABSENT, PRESENT, a value (bytes or str), or a Revision.

        A comparison that does not hold is no error: the result is false, and tells what the key has. `lease` and
        errors as of `put`.
        """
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
        staleness: float | None = None,
        lease_read: bool = False,
        timeout: float | None = None,
    # asyncio: ) -> Range:
    ) -> Iterator[Entry]:
        # asyncio doc: As `aspen.KeyValue.range`, for `async for`.
        """The entries with `prefix`, or from `start` (inclusive) to `end` (exclusive), in key order.

        At most `limit` of them. Fetched reply by reply as the iterator advances: each reply is consistent in
        itself, has its own `timeout`, and sees what was written before it was asked for. With a `revision` all of
        them are of that one, and the errors as of `get`.
        """
        node = self._node._native
        scan = _calls.scan(
            node, prefix, start, end, limit, reverse, keys_only, revision, stale, staleness, lease_read, timeout
        )
        # asyncio: return Range(self._node, scan)
        return walk(scan)

    def batch(self) -> Batch:
        # asyncio doc: As `aspen.KeyValue.batch`; `await` its `apply`.
        """An empty transaction: `node.kv.batch().check(k, ABSENT).put(k, v).delete(j).apply()`."""
        return Batch(self._node._native)

    def transact(
        self,
        # asyncio: fn: Callable[[Transaction], Awaitable[T] | T],
        fn: Callable[[Transaction], T],
        *,
        attempts: int = ATTEMPTS,
        fence: Fence | None = None,
        timeout: float | None = None,
    ) -> T:
        # asyncio doc: As `aspen.KeyValue.transact`; `fn` is an `async def`, or a function if it has nothing to await.
        """Calls `fn` with a Transaction, commits what it did, and gives what it gave.

        When others have meanwhile changed what it read, or the revision it reads at is forgotten, `fn` is called again
        with a new Transaction, after a pause that grows; so it must have no other effects. When it raises anything but
        Compacted, that is raised, and nothing is changed. `timeout` is that of each read and of the commit. Errors:
        Conflict after so many `attempts`, or Compacted when `fn` takes longer than old revisions are kept;
        LimitExceeded, NotFound (a lease), QuotaExceeded. A commit that fails with `applied` "maybe" is not made again.
        """
        return transact(self._node, fenced(fn, fence), attempts, timeout)

    def branch(self, prefix: Bytes, *, timeout: float | None = None) -> Branch:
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
        progress: float | None = None,
        buffer: int | None = None,
        timeout: float | None = None,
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

    def grant(self, ttl: float, *, timeout: float | None = None) -> Lease:
        # asyncio doc: As `aspen.KeyValue.grant`: `async with await node.kv.grant(10) as lease:`.
        """A new lease of `ttl` seconds, for the `lease` of puts: `with node.kv.grant(10) as lease:`.

        Errors: InvalidArgument (the ttl), LimitExceeded (too many leases).
        """
        return Lease(self._node, run(_leases.grant(self._node, ttl, timeout)).lease)

    def lease(self, number: int) -> Lease:
        """The lease with this number, such as that of an entry; nobody is asked."""
        return Lease(self._node, number)

    def leases(self, *, timeout: float | None = None) -> Iterator[LeaseInfo]:
        # asyncio doc: As `aspen.KeyValue.leases`, for `async for`.
        """All leases, by number."""
        return walk(_leases.Leases(self._node, timeout))

    def compact(self, revision: int, *, timeout: float | None = None) -> int:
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
        covers: str = "keys",
        timeout: float | None = None,
    ) -> None:
        """Bounds what all keys with `prefix` may come to: bytes of keys and values, and keys. With neither: no more.

        Writes that would exceed it raise QuotaExceeded; it can be set below what there is, and what shrinks is always
        allowed. Many keys that are there already are counted in the background; until then it refuses nothing, and
        `quotas` says so. Errors: LimitExceeded (too many quotas), PermissionDenied.

        With `covers="all"`, `bytes_max` also limits the prefix's queues, collections, jobs, daemons, logs and blobs.
        """
        run(_keeping.set_quota(self._node, prefix, bytes_max, keys_max, covers, timeout))

    def quotas(self, *, timeout: float | None = None) -> tuple[Quota, ...]:
        """All quotas, by prefix."""
        return run(_keeping.quotas(self._node, timeout))

    def create_index(self, name: str, prefix: Bytes, extractor: str, *, timeout: float | None = None) -> None:
        """Has the keys with `prefix` found by what is in their values: `scan_index(name, value)`.

        The extractor is "json:/user/email" (a place in a JSON value), "number:/price" (the same, numbers only, all as
        floats), "tuple:0" (an item of a packed tuple) or "value" (all of it, as bytes). It is kept in the same step as
        every write; keys that are there already are entered in the background, which `indexes` tells. Errors:
        AlreadyExists, InvalidArgument, LimitExceeded, PermissionDenied.
        """
        run(_index.create(self._node, name, prefix, extractor, timeout))

    def drop_index(self, name: str, *, timeout: float | None = None) -> None:
        """Its name is free at once. Errors: NotFound, PermissionDenied."""
        run(_index.drop(self._node, name, timeout))

    def indexes(self, *, timeout: float | None = None) -> tuple[IndexInfo, ...]:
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
        timeout: float | None = None,
    ) -> Iterator[IndexEntry]:
        """The entries of one value, or of those from `start` to `end` (exclusive), by value and then by key.

        It sees what a read of the keys would. A key with several values comes once for each. Errors: NotFound. It waits
        while the index is being built.
        """
        scan = _index.IndexScan(self._node, name, value, start, end, limit, reverse, keys_only, timeout)
        return walk(scan)

    def directory(
        self,
        path: Path,
        *,
        create: bool = True,
        exist_ok: bool = True,
        layer: Bytes = b"",
        timeout: float | None = None,
    ) -> Directory:
        """The prefix that a path of names stands for; it is created, with its parents, when it is not there.

        A `layer` says what kind of directory it is: a new one gets it, and one that exists must have it. Errors:
        NotFound without `create`, AlreadyExists without `exist_ok`, InvalidArgument (another layer).
        """
        return run(_directory.open_directory(self._node, path, create, exist_ok, layer, timeout))

    def directories(self, path: Path = (), *, timeout: float | None = None) -> Iterator[Directory]:
        """The directories in one, by name; without a path, the outermost. Errors: NotFound."""
        return walk(_directory.Directories(self._node, path, timeout))

    def move_directory(self, source: Path, target: Path, *, timeout: float | None = None) -> Directory:
        """Gives a directory, with all that is in it, another path; its prefix stays the same.

        Errors: NotFound (also of the new place's parent), AlreadyExists, InvalidArgument (a place inside itself).
        """
        return run(_directory.move(self._node, source, target, timeout))

    def remove_directory(self, path: Path, *, timeout: float | None = None) -> bool:
        """Removes it with all directories and keys in it; whether it was there.

        Errors: LimitExceeded when that is more than one step may change: delete keys under its prefix first.
        """
        return run(_directory.remove(self._node, path, timeout))


class Node(Collections, Coordination, Messaging):
    # asyncio doc: As `aspen.Node`, awaited. Closed by `async with` or `close`.
    """A node of this process: `aspen.open`, `found`, `join` or `connect`. Closed by `with` or `close`.

    Any thread may use it. It does not survive a fork: open or connect again in the child.
    """

    @property
    def kv(self) -> KeyValue:
        """The replicated key-value store."""
        return KeyValue(self)

    def status(self, *, timeout: float | None = None) -> Status:
        """How the node sees itself and its network."""
        return run(_calls.status(self._native, timeout))

    def ticket(
        self,
        valid: float | None = None,
        *,
        roles: Role | Collection[Role] | None = None,
        prefix: Bytes | None = None,
        allow: Collection[str] | None = None,
        tags: Iterable[str] | None = None,
        timeout: float | None = None,
    ) -> str:
        """A new ticket with which others can `join` or `connect`, for `valid` seconds (None: as long as can be).

        Whoever holds it can: treat it like a password. It allows what `roles` say, "client" (use the store) or "member"
        (hold its data, vote, and change who the members are), and never more than this node's own ticket; None is all
        that can be. With a `prefix`, of at most 255 bytes, it is for clients, and only for the keys that begin with it.
        With `allow`, such as ["kv-read:app/", "subscribe:news/"], it is for clients and has only those permissions.
        With `tags` its holders may claim only those; "role=*" allows a prefix, and they always have a "+tenant=acme".
        It names the members there are now; one of them has to be there when it is used. Any node but an embedded one
        can make tickets, a client too. `timeout` is in seconds (10 when None). Errors: Unsupported on an embedded node,
        PermissionDenied (more than this node may itself), InvalidArgument (also when its own ticket was handed on twice
        before), LimitExceeded (the prefix).
        """
        return run(_calls.ticket(self._native, valid, roles, prefix, allow, tags, timeout))

    def remove_member(self, node_id: str, *, force: bool = False, timeout: float | None = None) -> bool:
        """Moves a member's logs and blobs to the others, takes it out of every Raft group, and removes it.

        True when it was one, False when it had been removed before. It stops, serves what it is asked through the
        others, and does not come back by itself; with an empty directory and a ticket the machine can join anew. A
        leader hands over first. `force` accepts the loss of an only copy or of a quorum, and is audited. `timeout` is
        in seconds (600 when None); a call that was cut short can be repeated. Errors: InvalidArgument (not a node id,
        the only voter, or such a loss, which it names), Unavailable (copies stopped moving), NotFound (no member, nor
        removed lately), PermissionDenied (this node was not opened with a ticket that lets nodes be members, with all
        keys), DeadlineExceeded (for 10 s another change of members was under way, or of the voters that would stay no
        majority answered; the message says which).
        """
        return run(_keeping.remove_member(self, node_id, force, timeout))

    def forget_group(self, number: int, *, timeout: float | None = None) -> None:
        """Stops reporting a program's Raft group as lost. It needs the admin permission.

        Errors: NotFound, InvalidArgument (a member still has a part in it).
        """
        run(_keeping.forget_group(self, number, timeout))

    def transfer_leadership(self, to: str | None = None, *, timeout: float | None = None) -> str:
        """Has the voter with this node id lead, or with None any other than who leads now.

        Gives the node id of who leads then; writes wait meanwhile. `timeout` is in seconds (10 when None). Errors:
        InvalidArgument (not a node id), NotFound (not a voter, or with None: no other one is in contact),
        PermissionDenied (as `remove_member`), DeadlineExceeded (it could not take over).
        """
        return run(_keeping.transfer_leadership(self, to, timeout))

    def backup(
        self,
        target: str | os.PathLike[str] | int,
        *,
        stale: bool = False,
        code: str | None = None,
        timeout: float | None = None,
    ) -> dict[str, Any]:
        """Writes the store, as it is at one revision, into a new directory, or as a tar archive to a descriptor.

        It holds what was acknowledged before the call; with `stale`, what the nearest member has. Any node can be
        asked, while the network goes on. Gives the backup's manifest. `open` and `found` begin with a backup
        (`restore_from`). Errors: AlreadyExists (something is in the directory), Io, Corrupt, Overloaded,
        PermissionDenied. With an erasure `code` such as "4+2", each file is written as shards.
        """
        return run(_keeping.backup(self, target, stale, code, timeout))

    def open_group(
        self, number: int, machine: StateMachine, *, found: bool = False, timeout: float | None = None
    ) -> Group:
        # asyncio doc: As `aspen.Node.open_group`; the machine's methods are ordinary functions, called on this event loop.
        """Takes part in the group `number`, whose members carry out the same commands with a `machine` each.

        The number is the program's choice, from 2 to 2^62-1. `found` is True on one node, once: that begins the group,
        and the others join it. A node that had a part before goes on from what is on its disk, whatever `found` says.
        Returns when this node is a voter of the group. `timeout` is in seconds (10 when None). Errors: InvalidArgument
        (the number, or a machine that has served before), AlreadyExists (it is open here), Unsupported (a client),
        DeadlineExceeded (nobody has founded it yet, or no majority is there).
        """
        return open_group(self, number, machine, found, timeout)

    def close(self) -> None:
        """Leaves: hands leadership on, ends all operations with Shutdown, flushes. Safe to call again."""
        try:
            self._drain_services()  # asyncio: await
            hand_over(self)
        finally:
            if not self._closed:
                self._mark_closed()
                run(_calls.close(self._native))
                self._handle = None  # its thread and descriptors go too, not only when this object does
        for worker in list(self._workers):
            ended(worker)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, type: _lifetime.ExcType, value: BaseException | None, traceback: _lifetime.Traceback
    ) -> None:
        self.close()


def open(
    dir: str | os.PathLike[str],
    *,
    restore_from: str | os.PathLike[str] | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    timeout: float | None = None,
) -> Node:
    """A node by itself: a durable store in the directory `dir`, no network.

    `dir` is created when absent (its parent must exist) and reopened when it holds an embedded node.
    A new one begins with the backup in the directory `restore_from`, all of which is checked first (errors: NotFound,
    Corrupt, AlreadyExists when `dir` is not new).
    `timeout` is in seconds (30 when None). Errors: InUse (open in another node or process), WrongNode (it holds
    a member of a network), Corrupt, Unsupported (a later format), Io.
    """
    call = _calls.open_node(
        _native.MODE_EMBEDDED,
        dir=dir,
        restore_from=restore_from,
        tags=tags,
        capabilities=capabilities,
        options=options,
        timeout=timeout,
    )
    return Node(run(call))


def found(
    dir: str | os.PathLike[str],
    listen: str,
    *,
    advertise: str | None = None,
    heartbeat: float | None = None,
    election: float | None = None,
    restore_from: str | os.PathLike[str] | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    timeout: float | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """The first member of a new network; `node.ticket()` admits the others.

    A directory that already holds a member is reopened as that member. `listen` is "host:port" (port 0: any),
    `advertise` the one that others dial when it differs. `heartbeat` (0.05) and `election` (0.3, at least four
    heartbeats) are seconds, the same on all members. Errors: as `open`; InUse also for the address.
    """
    call = _calls.open_node(
        _native.MODE_FOUND,
        dir=dir,
        listen=listen,
        advertise=advertise,
        heartbeat=heartbeat,
        election=election,
        restore_from=restore_from,
        tags=tags,
        capabilities=capabilities,
        options=options,
        network=network,
        timeout=timeout,
    )
    return Node(run(call))


def join(
    dir: str | os.PathLike[str],
    listen: str,
    ticket: str,
    *,
    advertise: str | None = None,
    heartbeat: float | None = None,
    election: float | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    timeout: float | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """A further member of the network that `ticket` is for; returns when it is one and has caught up.

    A directory that already holds a member of that network is reopened as that member. Otherwise as `found`.
    Errors: as `found`, and TicketInvalid, GrantExpired, Unavailable or DeadlineExceeded (no member answered).
    """
    call = _calls.open_node(
        _native.MODE_JOIN,
        dir=dir,
        listen=listen,
        ticket=ticket,
        advertise=advertise,
        heartbeat=heartbeat,
        election=election,
        tags=tags,
        capabilities=capabilities,
        options=options,
        network=network,
        timeout=timeout,
    )
    return Node(run(call))


def connect(
    ticket: str | None = None,
    *,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    listen: str | None = None,
    advertise: str | None = None,
    key_file: str | os.PathLike[str] | None = None,
    timeout: float | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """A client: uses the network that `ticket` is for, stores nothing. `timeout` is in seconds (30 when None).

    Without a ticket it reads $ASPEN_TICKET. Peers can find the node by its `tags`. `listen` is the "host:port" to bind,
    and `advertise` the one that peers dial. `key_file` keeps the node's id across restarts and is created if absent.
    `capabilities` are typed facts for `mesh.find`; the other keyword arguments are those of `NetworkOptions`.
    Errors: TicketInvalid, GrantExpired, Unavailable or DeadlineExceeded (no member answered).
    """
    return Node(run(_calls.connect(ticket, tags, listen, advertise, key_file, timeout, capabilities, network)))



def verify(dir: str | os.PathLike[str]) -> Verification:
    """Looks at all of a node's or a backup's directory that no node is using, and changes nothing.

    What is damaged is in the result, which is then false. Errors: NotFound (it is neither), InUse.
    """
    return run(_keeping.Verify(dir))
