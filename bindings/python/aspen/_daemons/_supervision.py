"""The blocking API of supervision, groups and placement. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress

from .. import _api_gen as _api
from .._api_gen import DaemonExit, DaemonGroupInfo, DaemonMember, HostInfo
from .._base._durations import Duration
from .._base._handles import Handle
from .._base._lifetime import NodeBase
from .._base._party import Party
from .._base._reader import Reader
from .._base._run import result_of, run, walk
from .._base._types import Bytes
from .._base._values import to_positive
from .._channels._channels import Headers
from .._tracing._interceptors import Sending
from ..errors import AspenError
from . import _fleet
from ._daemon_event import refuse_in_daemon
from ._daemons import Reference
from ._fleet import Child, JobChild, Strategy, Supervisor, child_lists, life_of, name_of


class DaemonExits(Reader[DaemonExit]):
    """Yields a daemon's exits. The last one has the reason "stopped"."""


class DaemonGroup(_fleet.GroupReference, Handle):
    """A supervisor, or a replica, fork or standby group. Closing the handle does not stop it.

    Only a handle from `daemons.group` reaches a later group of the same name. The others raise NotFound.
    """

    def call(
        self, data: Bytes = b"", *, key: Bytes | None = None, headers: Headers = None, timeout: Duration | None = None
    ) -> bytes:
        """Calls the running members in turn, or always the same one for a `key`. Not for supervisors."""
        with Sending(self._node, "daemon_call", self.name, headers) as sent:
            call = _api.daemon_group_call(
                self._node, self.name, data, key=key, life=self._life, timeout=timeout, **sent.named()
            )
            return run(call)

    def send(
        self, data: Bytes = b"", *, key: Bytes | None = None, headers: Headers = None, timeout: Duration | None = None
    ) -> None:
        """Like `call`, without waiting for the reply."""
        with Sending(self._node, "daemon_send", self.name, headers) as sent:
            call = _api.daemon_group_send(
                self._node, self.name, data, key=key, life=self._life, timeout=timeout, **sent.named()
            )
            run(call)

    def info(self, *, timeout: Duration | None = None) -> DaemonGroupInfo:
        """Its current size, and whether a supervisor has given up."""
        return _api.to_daemon_group(run(_api.daemon_group_get(self._node, self.name, life=self._life, timeout=timeout)))

    def members(self, *, timeout: Duration | None = None) -> list[DaemonMember]:
        """The members in order. Reach one with `node.daemons.get(member.name)`."""
        return run(_api.daemon_group_members(self._node, self.name, life=self._life, timeout=timeout))

    def resize(self, size: int, *, timeout: Duration | None = None) -> None:
        """Resizes a replica or standby group. Shrinking deletes the last replicas and their state."""
        run(_api.daemon_group_resize(self._node, self.name, size, life=self._life, timeout=timeout))

    def add(self, child: Child | JobChild | Supervisor, *, timeout: Duration | None = None) -> None:
        """Starts a further child of a supervisor. The name "INNER/NAME" gives it to the nested supervisor INNER."""
        run(_api.daemon_supervisor_add(self._node, self.name, **child_lists([child]), life=self._life, timeout=timeout))

    def remove(self, child: str, *, timeout: Duration | None = None) -> None:
        """Shuts down the child that was added by this name, and deletes it with its state and its own children."""
        run(_api.daemon_supervisor_remove(self._node, self.name, child, life=self._life, timeout=timeout))

    def resume(self, *, timeout: Duration | None = None) -> None:
        """Makes a supervisor that gave up start its children again."""
        run(_api.daemon_group_resume(self._node, self.name, life=self._life, timeout=timeout))

    def stop(self, *, timeout: Duration | None = None) -> None:
        """Deletes it, with its members and their state."""
        run(_api.daemon_group_stop(self._node, self.name, life=self._life, timeout=timeout))
        self._stopped = True


class Supervised(Reference):
    """The methods of a daemon handle that concern exits."""

    def link(self, other: Party | str, *, trap: bool = False, timeout: Duration | None = None) -> None:
        """When one of the two exits abnormally, so does the other. With `trap`, this one gets `on_exit` instead.

        `other` is a daemon, its name, or a job.
        """
        run(self._relate(_api.daemon_link, other, timeout, trap=trap))

    def unlink(self, other: Party | str, *, timeout: Duration | None = None) -> None:
        """Removes a link in both directions."""
        run(self._relate(_api.daemon_unlink, other, timeout))

    def monitor(self, other: Party | str, *, timeout: Duration | None = None) -> None:
        """Calls this daemon's `on_exit` when `other`, a daemon or a job, exits."""
        run(self._relate(_api.daemon_monitor, other, timeout))

    def demonitor(self, other: Party | str, *, timeout: Duration | None = None) -> None:
        """Removes a monitor."""
        run(self._relate(_api.daemon_demonitor, other, timeout))

    def exits(self, *, timeout: Duration | None = None) -> DaemonExits:
        """Monitors the daemon from this program. If it has exited, that exit comes first."""
        return DaemonExits(run(_fleet.exits(self._node, self.name, self._life, timeout)))

    def kill(self, message: str = "", *, timeout: Duration | None = None) -> None:
        """Makes the daemon exit with the reason "killed". Its state is kept."""
        run(_api.daemon_kill(self._node, self.name, message, life=self._life, timeout=timeout))

    def resume(self, *, timeout: Duration | None = None) -> None:
        """Starts a daemon that has exited, with its state."""
        run(_api.daemon_resume(self._node, self.name, life=self._life, timeout=timeout))


class Supervising:
    """The methods of `node.daemons` for supervisors, groups and hosts."""

    _node: NodeBase

    def supervise(
        self,
        name: str,
        children: Iterable[Child | JobChild | Supervisor],
        *,
        strategy: Strategy = "one_for_one",
        restarts_max: int = 5,
        period: Duration = 60,
        backoff: Duration | None = None,
        backoff_max: Duration | None = None,
        spread: str | None = None,
        volatile: bool = False,
        timeout: Duration | None = None,
    ) -> DaemonGroup:
        """Starts the children in order, and restarts them when they raise, exit or lose their host.

        It gives up after more than `restarts_max` restarts within `period`. The delay before a restart doubles from
        `backoff` (0.1 s) to `backoff_max` (10 s). Errors: AlreadyExists, NotFound (no host fits), RemoteError.
        It does not wait for a child that is a job, or for the children after one.
        """
        call = _api.daemon_supervise(
            self._node,
            name,
            **child_lists(children),
            strategy=strategy,
            restarts_max=to_positive(restarts_max, "restarts_max"),  # refuses None
            period=period,
            backoff=backoff,
            backoff_max=backoff_max,
            spread=spread,
            volatile=volatile,
            timeout=timeout,
        )
        return DaemonGroup(self._node, run(call))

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
        timeout: Duration | None = None,
    ) -> DaemonGroup:
        """Keeps `size` daemons "NAME/0", "NAME/1", ... running and evenly spread. Each has its own state."""
        call = _api.daemon_replica_group(
            self._node, kind, name, size, tags=tags, where=where, spread=spread, volatile=volatile, timeout=timeout
        )
        return DaemonGroup(self._node, run(call))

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
        timeout: Duration | None = None,
    ) -> DaemonGroup:
        """Starts `size` daemons "NAME/0", "NAME/1", ... from one snapshot of `parent`."""
        call = _api.daemon_fork_group(
            self._node,
            name_of(parent),
            name,
            size,
            tags=tags,
            where=where,
            spread=spread,
            volatile=volatile,
            parent_life=life_of(parent),
            timeout=timeout,
        )
        return DaemonGroup(self._node, run(call))

    def standby_group(
        self,
        kind: str,
        name: str,
        size: int,
        *,
        tags: Iterable[str] | None = None,
        where: str = "",
        spread: str | None = None,
        timeout: Duration | None = None,
    ) -> DaemonGroup:
        """Starts the daemon `name` with `size - 1` warm copies. If its host fails, the most current one takes over."""
        call = _api.daemon_standby_group(
            self._node, kind, name, size, tags=tags, where=where, spread=spread, timeout=timeout
        )
        return DaemonGroup(self._node, run(call))

    def group(self, name: str, *, timeout: Duration | None = None) -> DaemonGroup:
        """A handle to an existing supervisor or group. Errors: NotFound."""
        return DaemonGroup(self._node, run(_api.daemon_group_get(self._node, name, timeout=timeout)), follows_name=True)

    def groups(self, *, timeout: Duration | None = None) -> list[DaemonGroupInfo]:
        """All supervisors and groups, sorted by name."""
        rows = list(walk(_fleet.groups(self._node, timeout)))
        return [_api.to_daemon_group(row) for row in rows]

    def hosts(self, *, timeout: Duration | None = None) -> list[HostInfo]:
        """The live hosts and the cordoned nodes. Needs the admin permission."""
        return run(_api.host_list(self._node, timeout=timeout))

    def cordon(self, node_id: str, *, timeout: Duration | None = None) -> None:
        """Keeps further daemons off a node, and pauses its drain. Needs the admin permission."""
        refuse_in_daemon()
        run(_api.host_cordon(self._node, node_id, timeout=timeout))

    def uncordon(self, node_id: str, *, timeout: Duration | None = None) -> None:
        """Ends a cordon or a drain. Needs the admin permission."""
        refuse_in_daemon()
        run(_api.host_uncordon(self._node, node_id, timeout=timeout))

    def drain(
        self, node_id: str, *, progress: Callable[[HostInfo], object] | None = None, timeout: Duration | None = None
    ) -> None:
        """Cordons a node and waits until its daemons have migrated. Needs the admin permission.

        `timeout` limits the time without progress. After an error the node keeps draining until `uncordon`.
        """
        refuse_in_daemon()
        host = run(_api.host_drain(self._node, node_id, timeout=timeout))
        while True:
            if progress is not None:
                result_of(progress(host))
            if host.state == "drained":
                return
            host = run(_api.host_drain_wait(self._node, host.id, host.daemons, timeout=timeout))


def hand_over(node: NodeBase) -> None:
    # Daemons that do not move restart on other hosts.
    if node._hosts_daemons and not node.closed:
        with suppress(AspenError):
            run(_api.daemon_hand_over(node))
