"""The blocking API of supervision, groups and placement. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress

from .. import _native
from .._base._arguments import to_name
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._reader import Reader
from .._base._run import result_of, run, walk
from .._base._types import Bytes
from ..errors import AspenError
from .._channels._channels import Headers
from .._tracing._interceptors import Sending
from . import _fleet
from ._daemon_event import refuse_in_daemon
from ._daemons import Reference
from ._fleet import (
    Child,
    DaemonExit,
    DaemonGroupInfo,
    DaemonMember,
    HostInfo,
    Strategy,
    Supervisor,
    ask,
    do,
    life_of,
    name_of,
)


class DaemonExits(Reader[DaemonExit]):
    """Yields a daemon's exits. The last one has the reason "stopped"."""


class DaemonGroup(_fleet.GroupReference, Handle):
    """A supervisor, or a replica, fork or standby group. Closing the handle does not stop it.

    Only a handle from `daemons.group` reaches a later group of the same name. The others raise NotFound.
    """

    def call(
        self, data: Bytes = b"", *, key: Bytes | None = None, headers: Headers = None, timeout: float | None = None
    ) -> bytes:
        """Calls the running members in turn, or always the same one for a `key`. Not for supervisors."""
        with Sending(self._node, "daemon_call", self.name, headers) as sent:
            event = *_fleet.event(data, key), *sent.options(), self._life
            return run(ask(self._node, _native.daemon_group_call, _native.Op.reply, timeout, self.name, *event))

    def send(
        self, data: Bytes = b"", *, key: Bytes | None = None, headers: Headers = None, timeout: float | None = None
    ) -> None:
        """Like `call`, without waiting for the reply."""
        with Sending(self._node, "daemon_send", self.name, headers) as sent:
            event = *_fleet.event(data, key), *sent.options(), self._life
            run(do(self._node, _native.daemon_group_send, timeout, self.name, *event))

    def info(self, *, timeout: float | None = None) -> DaemonGroupInfo:
        """Its current size, and whether a supervisor has given up."""
        return run(ask(self._node, _native.daemon_group_get, _fleet.read_group, timeout, self.name, self._life))

    def members(self, *, timeout: float | None = None) -> list[DaemonMember]:
        """The members in order. Reach one with `node.daemons.get(member.name)`."""
        return run(ask(self._node, _native.daemon_group_members, _fleet.read_members, timeout, self.name, self._life))

    def resize(self, size: int, *, timeout: float | None = None) -> None:
        """Resizes a replica or standby group. Shrinking deletes the last replicas and their state."""
        run(do(self._node, _native.daemon_group_resize, timeout, self.name, _fleet.to_count(size, "size"), self._life))

    def add(self, child: Child | Supervisor, *, timeout: float | None = None) -> None:
        """Starts a further child of a supervisor. The name "INNER/NAME" gives it to the nested supervisor INNER."""
        run(do(self._node, _native.daemon_supervisor_add, timeout, self.name, *_fleet.child_lists([child]), self._life))

    def remove(self, child: str, *, timeout: float | None = None) -> None:
        """Shuts down the child that was added by this name, and deletes it with its state and its own children."""
        arguments = self.name, to_name(child, "child name"), self._life
        run(do(self._node, _native.daemon_supervisor_remove, timeout, *arguments))

    def resume(self, *, timeout: float | None = None) -> None:
        """Makes a supervisor that gave up start its children again."""
        run(do(self._node, _native.daemon_group_resume, timeout, self.name, self._life))

    def stop(self, *, timeout: float | None = None) -> None:
        """Deletes it, with its members and their state."""
        run(do(self._node, _native.daemon_group_stop, timeout, self.name, self._life))
        self._stopped = True


class Supervised(Reference):
    """The methods of a daemon handle that concern exits."""

    def link(self, other: Reference | str, *, trap: bool = False, timeout: float | None = None) -> None:
        """When one of the two exits abnormally, so does the other. With `trap`, this one gets `on_exit` instead."""
        run(do(self._node, _native.daemon_link, timeout, self.name, name_of(other), trap, self._life, life_of(other)))

    def unlink(self, other: Reference | str, *, timeout: float | None = None) -> None:
        """Removes a link in both directions."""
        run(do(self._node, _native.daemon_unlink, timeout, self.name, name_of(other), self._life, life_of(other)))

    def monitor(self, other: Reference | str, *, timeout: float | None = None) -> None:
        """Calls this daemon's `on_exit` when `other` exits."""
        run(do(self._node, _native.daemon_monitor, timeout, self.name, name_of(other), self._life, life_of(other)))

    def demonitor(self, other: Reference | str, *, timeout: float | None = None) -> None:
        """Removes a monitor."""
        run(do(self._node, _native.daemon_demonitor, timeout, self.name, name_of(other), self._life, life_of(other)))

    def exits(self, *, timeout: float | None = None) -> DaemonExits:
        """Monitors the daemon from this program. If it has exited, that exit comes first."""
        return DaemonExits(run(_fleet.exits(self._node, self.name, self._life, timeout)))

    def kill(self, message: str = "", *, timeout: float | None = None) -> None:
        """Makes the daemon exit with the reason "killed". Its state is kept."""
        run(do(self._node, _native.daemon_kill, timeout, self.name, to_name(message, "message"), self._life))

    def resume(self, *, timeout: float | None = None) -> None:
        """Starts a daemon that has exited, with its state."""
        run(do(self._node, _native.daemon_resume, timeout, self.name, self._life))


class Supervising:
    """The methods of `node.daemons` for supervisors, groups and hosts."""

    _node: NodeBase

    def _group(self, submit: _fleet.Submit, timeout: float | None, *arguments: object) -> DaemonGroup:
        return DaemonGroup(self._node, *run(ask(self._node, submit, _fleet.read_group_and_life, timeout, *arguments)))

    def supervise(
        self,
        name: str,
        children: Iterable[Child | Supervisor],
        *,
        strategy: Strategy = "one_for_one",
        restarts_max: int = 5,
        period: float = 60,
        backoff: float | None = None,
        backoff_max: float | None = None,
        spread: str | None = None,
        volatile: bool = False,
        timeout: float | None = None,
    ) -> DaemonGroup:
        """Starts the children in order, and restarts them when they raise, exit or lose their host.

        It gives up after more than `restarts_max` restarts within `period`. The delay before a restart doubles from
        `backoff` (0.1 s) to `backoff_max` (10 s). Errors: AlreadyExists, NotFound (no host fits), RemoteError.
        """
        times = period, backoff, backoff_max
        arguments = _fleet.supervisor_arguments(name, children, strategy, restarts_max, times, spread, volatile)
        return self._group(_native.daemon_supervise, timeout, *arguments)

    def replica_group(
        self,
        kind: str,
        name: str,
        size: int,
        *,
        tags: Iterable[str] | None = None,
        where: str = "",
        spread: str | None = None,
        volatile: bool = False,
        timeout: float | None = None,
    ) -> DaemonGroup:
        """Keeps `size` daemons "NAME/0", "NAME/1", ... running and evenly spread. Each has its own state."""
        arguments = _fleet.group_arguments(kind, name, size, tags, spread, volatile, where)
        return self._group(_native.daemon_replica_group, timeout, *arguments)

    def fork_group(
        self,
        parent: Reference | str,
        name: str,
        size: int,
        *,
        tags: Iterable[str] | None = None,
        where: str = "",
        spread: str | None = None,
        volatile: bool = False,
        timeout: float | None = None,
    ) -> DaemonGroup:
        """Starts `size` daemons "NAME/0", "NAME/1", ... from one snapshot of `parent`."""
        arguments = _fleet.group_arguments(name_of(parent), name, size, tags, spread, volatile, where)
        return self._group(_native.daemon_fork_group, timeout, *arguments, life_of(parent))

    def standby_group(
        self,
        kind: str,
        name: str,
        size: int,
        *,
        tags: Iterable[str] | None = None,
        where: str = "",
        spread: str | None = None,
        timeout: float | None = None,
    ) -> DaemonGroup:
        """Starts the daemon `name` with `size - 1` warm copies. If its host fails, the most current one takes over."""
        arguments = _fleet.group_arguments(kind, name, size, tags, spread, False, where)
        return self._group(_native.daemon_standby_group, timeout, *arguments)

    def group(self, name: str, *, timeout: float | None = None) -> DaemonGroup:
        """A handle to an existing supervisor or group. Errors: NotFound."""
        call = ask(self._node, _native.daemon_group_get, _fleet.read_group, timeout, to_name(name, "group name"), 0)
        return DaemonGroup(self._node, run(call))

    def groups(self, *, timeout: float | None = None) -> list[DaemonGroupInfo]:
        """All supervisors and groups, sorted by name."""
        return list(walk(_fleet.Listing(self._node, timeout)))

    def hosts(self, *, timeout: float | None = None) -> list[HostInfo]:
        """The live hosts and the cordoned nodes. Needs the admin permission."""
        return run(ask(self._node, _native.host_list, _fleet.read_hosts, timeout))

    def cordon(self, node_id: str, *, timeout: float | None = None) -> None:
        """Keeps further daemons off a node, and pauses its drain. Needs the admin permission."""
        refuse_in_daemon()
        run(do(self._node, _native.host_cordon, timeout, to_name(node_id, "node id")))

    def uncordon(self, node_id: str, *, timeout: float | None = None) -> None:
        """Ends a cordon or a drain. Needs the admin permission."""
        refuse_in_daemon()
        run(do(self._node, _native.host_uncordon, timeout, to_name(node_id, "node id")))

    def drain(
        self, node_id: str, *, progress: Callable[[HostInfo], object] | None = None, timeout: float | None = None
    ) -> None:
        """Cordons a node and waits until its daemons have migrated. Needs the admin permission.

        `timeout` limits the time without progress. After an error the node keeps draining until `uncordon`.
        """
        refuse_in_daemon()
        host = run(ask(self._node, _native.host_drain, _fleet.read_host, timeout, to_name(node_id, "node id")))
        while True:
            if progress is not None:
                result_of(progress(host))
            if host.state == "drained":
                return
            host = run(ask(self._node, _native.host_drain_wait, _fleet.read_host, timeout, host.id, host.daemons))


def hand_over(node: NodeBase) -> None:
    # Daemons that do not move restart on other hosts.
    if node._hosts_daemons and not node.closed:
        with suppress(AspenError):
            run(do(node, _native.daemon_hand_over, None))
