"""The blocking node.

scripts/gen_asyncio writes the asyncio version of this file.
"""

# asyncio module: return Items

from __future__ import annotations

import os
from collections.abc import Collection, Iterable, Iterator
from typing import Any, Self, Unpack

from .. import _native
from .._base import _calls, _lifetime
from .._base._calls import NodeOptions
from .._base._defaults import stated_release
from .._base._durations import Duration
from .._base._network import Capabilities, NetworkOptions
from .._base._run import run, walk
from .._base._types import Bytes, Role, Status
from .._daemons._supervision import hand_over
from .._groups._group import Group, open_group
from .._groups._group_worker import ended
from .._groups._machine import StateMachine
from .._stores._partitions import Partitioning
from .._kv import _keeping
from . import _placement
from .._kv._keeping import Verification
from ._maintenance import Maintenance
from ._messaging import Messaging
from ._opening import as_node, relays
from ._placement import Placement, Recovery


class Node(Maintenance, Partitioning, Messaging):
    # asyncio doc: As `aspen.Node`, awaited. Closed by `async with` or `close`.
    """A node of this process: `aspen.open`, `found`, `join` or `connect`. Closed by `with` or `close`.

    Any thread may use it. It does not survive a fork: open or connect again in the child.
    """

    def status(self, *, timeout: Duration | None = None) -> Status:
        """How the node sees itself and its network."""
        return run(_calls.status(self._native, timeout, self._release))

    def ticket(
        self,
        valid: Duration | None = None,
        *,
        roles: Role | Collection[Role] | None = None,
        prefix: Bytes | None = None,
        allow: Collection[str] | None = None,
        tags: Iterable[str] | None = None,
        timeout: Duration | None = None,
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

    def remove_member(self, node_id: str, *, force: bool = False, timeout: Duration | None = None) -> bool:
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

    def forget_group(self, number: int, *, timeout: Duration | None = None) -> None:
        """Stops reporting a program's Raft group as lost. It needs the admin permission.

        Errors: NotFound, InvalidArgument (a member still has a part in it).
        """
        run(_keeping.forget_group(self, number, timeout))

    def recover_store(self, name: str, *, timeout: Duration | None = None) -> Recovery:
        """Restarts a named store that has lost its majority for good, from its newest surviving replica.

        Writes that only the lost replicas had are missing. It needs the admin permission. Errors: NotFound,
        InvalidArgument (the majority is not lost), Corrupt (no replica is left).
        """
        return run(_placement.recover_store(self, name, timeout))

    def recover_group(self, number: int, *, timeout: Duration | None = None) -> Recovery:
        """As `recover_store`, for a program's Raft group.

        The member with the newest replica must have the group open, and becomes its only member.
        """
        return run(_placement.recover_group(self, number, timeout))

    def placements(self, *, kind: str = "store", timeout: Duration | None = None) -> Iterator[Placement]:
        """Where the named stores are that this node may use, by name. Other kinds are "log" and "group"."""
        return walk(_placement.Listing(self, kind, timeout))

    def move_replicas(
        self,
        name: str,
        *,
        kind: str = "store",
        to: Iterable[str] = (),
        leader: str | None = None,
        unpin: bool = False,
        timeout: Duration | None = None,
    ) -> None:
        """Pins the replicas or the leader of a store or a log to members. It needs the admin permission.

        `to` replaces the pinned nodes and `leader` the pinned leader; `unpin` first removes all pins. It returns when
        the pins are stored, and the moves follow. Errors: NotFound, InvalidArgument (a node is no member, or there are
        more nodes than replicas).
        """
        run(_placement.move(self, kind, name, to, leader, unpin, timeout))

    def transfer_leadership(self, to: str | None = None, *, timeout: Duration | None = None) -> str:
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
        omit_stores: Iterable[str] | None = None,
        timeout: Duration | None = None,
    ) -> dict[str, Any]:
        """Writes the store, as it is at one revision, into a new directory, or as a tar archive to a descriptor.

        It holds what was acknowledged before the call; with `stale`, what the nearest member has. Any node can be
        asked, while the network goes on. Gives the backup's manifest. `open` and `found` begin with a backup
        (`restore_from`). Errors: AlreadyExists (something is in the directory), Io, Corrupt, Overloaded,
        PermissionDenied. With an erasure `code` such as "4+2", each file is written as shards.
        `omit_stores` leaves out those named stores and their logs.
        """
        return run(_keeping.backup(self, target, stale, code, omit_stores, timeout))

    def open_group(
        self,
        number: int | str,
        machine: StateMachine,
        *,
        key: Bytes | None = None,
        found: bool = False,
        timeout: Duration | None = None,
    ) -> Group:
        # asyncio doc: As `aspen.Node.open_group`; the machine's methods are ordinary functions, called on this event loop.
        """Takes part in the group `number`, whose members carry out the same commands with a `machine` each.

        The number is the program's choice, from 2 to 2^62-1. `found` is True on one node, once: that begins the group,
        and the others join it. A node that had a part before goes on from what is on its disk, whatever `found` says.
        Returns when this node is a voter of the group. `timeout` is in seconds (10 when None). Errors: InvalidArgument
        (the number, or a machine that has served before), AlreadyExists (it is open here), Unsupported (a client),
        DeadlineExceeded (nobody has founded it yet, or no majority is there).

        With a name instead of the number, and a shared `key` of 16 to 1,024 bytes, any node takes part; a client needs
        a `key_file`. A wrong key raises PermissionDenied.
        """
        return open_group(self, number, key, machine, found, timeout)

    def close(self) -> None:
        """Leaves: hands leadership on, ends all operations with Shutdown, flushes. Safe to call again."""
        if self._inherited:
            return
        try:
            self._drain_services()  # asyncio: await
            for store in list(self._stores.values()):
                hand_over(store)
            hand_over(self)
        finally:
            if not self.closed:
                self._mark_closed()
                run(_calls.close(self._native))
                self._store_handles.clear()
                self._handle = None  # its thread and descriptors go too, not only when this object does
        for worker in list(self._workers):
            ended(worker)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, type: _lifetime.ExcType, value: BaseException | None, traceback: _lifetime.Traceback) -> None:
        self.close()


def open(
    dir: str | os.PathLike[str],
    *,
    restore_from: str | os.PathLike[str] | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    defaults: str | None = None,
    timeout: Duration | None = None,
) -> Node:
    """A node by itself: a durable store in the directory `dir`, no network.

    `dir` is created when absent (its parent must exist) and reopened when it holds an embedded node.
    A new one begins with the backup in the directory `restore_from`, all of which is checked first (errors: NotFound,
    Corrupt, AlreadyExists when `dir` is not new).
    `defaults` is the release that the program was written for, such as "0.4"; by default $ASPEN_DEFAULTS, or none.
    `timeout` is in seconds (30 when None). Errors: InUse (open in another node or process), WrongNode (it holds
    a member of a network), Corrupt, Unsupported (a later format), Io.
    """
    release = stated_release(defaults)
    call = _calls.open_node(
        _native.MODE_EMBEDDED,
        dir=dir,
        restore_from=restore_from,
        tags=tags,
        capabilities=capabilities,
        options=options,
        release=release,
        timeout=timeout,
    )
    return run(as_node(Node, call, release, dir, serves=False, embedded=True))


def found(
    dir: str | os.PathLike[str],
    listen: str,
    *,
    advertise: str | None = None,
    heartbeat: Duration | None = None,
    election: Duration | None = None,
    restore_from: str | os.PathLike[str] | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    defaults: str | None = None,
    timeout: Duration | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """The first member of a new network; `node.ticket()` admits the others.

    A directory that already holds a member is reopened as that member. `listen` is "host:port" (port 0: any),
    `advertise` the one that others dial when it differs. `heartbeat` (0.05) and `election` (0.3, at least four
    heartbeats) are seconds, the same on all members. Errors: as `open`; InUse also for the address.
    """
    release = stated_release(defaults)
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
        release=release,
        network=network,
        timeout=timeout,
    )
    return run(as_node(Node, call, release, dir, serves=True))


def join(
    dir: str | os.PathLike[str],
    listen: str,
    ticket: str | None = None,
    *,
    data_only: bool = False,
    secret_file: str | os.PathLike[str] | None = None,
    expect: int | None = None,
    peers: Iterable[str] | None = None,
    advertise: str | None = None,
    heartbeat: Duration | None = None,
    election: Duration | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    options: NodeOptions | None = None,
    defaults: str | None = None,
    timeout: Duration | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """A further member of the network that `ticket` is for; returns when it is one and has caught up.

    A directory that already holds a member of that network is reopened as that member. Otherwise as `found`.
    With `data_only` it holds logs, blobs and named stores, but not the default store. A `secret_file` replaces the
    ticket: the members that share it form one cluster once `expect` of them have met at `peers` ("host:port").
    Errors: as `found`, and TicketInvalid, GrantExpired, Unavailable or DeadlineExceeded (no member answered).
    """
    release = stated_release(defaults)
    call = _calls.open_node(
        _native.MODE_JOIN,
        dir=dir,
        listen=listen,
        ticket=ticket,
        data_only=data_only,
        secret_file=secret_file,
        expect=expect,
        peers=peers,
        advertise=advertise,
        heartbeat=heartbeat,
        election=election,
        tags=tags,
        capabilities=capabilities,
        options=options,
        release=release,
        network=network,
        timeout=timeout,
    )
    return run(as_node(Node, call, release, dir, serves=True))


def connect(
    ticket: str | None = None,
    *,
    secret_file: str | os.PathLike[str] | None = None,
    peers: Iterable[str] | None = None,
    tags: Iterable[str] | None = None,
    capabilities: Capabilities | None = None,
    listen: str | None = None,
    advertise: str | None = None,
    key_file: str | os.PathLike[str] | None = None,
    defaults: str | None = None,
    timeout: Duration | None = None,
    **network: Unpack[NetworkOptions],
) -> Node:
    """A client: uses the network that `ticket` is for, stores nothing. `timeout` is in seconds (30 when None).

    Without a ticket it reads $ASPEN_TICKET. Peers can find the node by its `tags`. `listen` is the "host:port" to bind,
    and `advertise` the one that peers dial. `key_file` keeps the node's id across restarts and is created if absent.
    `capabilities` are typed facts for `mesh.find`; the other keyword arguments are those of `NetworkOptions`.
    A `secret_file` and `peers` replace the ticket. Without a member, such nodes form a mesh for channels and calls.
    `defaults` is as for `open`.
    Errors: TicketInvalid, GrantExpired, Unavailable or DeadlineExceeded (no member answered).
    """
    release = stated_release(defaults)
    call = _calls.connect(
        ticket, tags, listen, advertise, key_file, timeout, capabilities, network, secret_file, peers, release
    )
    return run(as_node(Node, call, release, key_file, serves=relays(network)))


def verify(dir: str | os.PathLike[str]) -> Verification:
    """Looks at all of a node's or a backup's directory that no node is using, and changes nothing.

    What is damaged is in the result, which is then false. Errors: NotFound (it is neither), InUse.
    """
    return run(_keeping.Verify(dir))
