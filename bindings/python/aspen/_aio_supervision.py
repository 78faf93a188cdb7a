"""The asyncio API of supervision, groups and placement. A `timeout` is in seconds, and 10 when None."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from contextlib import suppress

from . import _fleet, _native
from ._aio_run import Items, run
from ._arguments import to_name
from ._daemon_event import refuse_in_daemon
from ._daemons import Reference
from ._fleet import Child, DaemonExit, DaemonGroupInfo, DaemonMember, HostInfo, Strategy, ask, do, name_of
from ._handles import AsyncHandle, opening
from ._lifetime import NodeBase
from ._reader import AsyncReader
from ._types import Bytes
from .errors import AspenError


class DaemonExits(AsyncReader[DaemonExit]):
    """As `aspen.DaemonExits`, for asyncio."""


class DaemonGroup(_fleet.GroupReference, AsyncHandle):
    """As `aspen.DaemonGroup`, for asyncio."""

    async def call(self, data: Bytes = b"", *, key: Bytes | None = None, timeout: float | None = None) -> bytes:
        """As `aspen.DaemonGroup.call`."""
        event = _fleet.event(data, key)
        return await run(ask(self._node, _native.daemon_group_call, _native.Op.reply, timeout, self.name, *event))

    async def send(self, data: Bytes = b"", *, key: Bytes | None = None, timeout: float | None = None) -> None:
        """As `aspen.DaemonGroup.send`."""
        await run(do(self._node, _native.daemon_group_send, timeout, self.name, *_fleet.event(data, key)))

    async def info(self, *, timeout: float | None = None) -> DaemonGroupInfo:
        """As `aspen.DaemonGroup.info`."""
        return await run(ask(self._node, _native.daemon_group_get, _fleet.read_group, timeout, self.name))

    async def members(self, *, timeout: float | None = None) -> list[DaemonMember]:
        """As `aspen.DaemonGroup.members`."""
        return await run(ask(self._node, _native.daemon_group_members, _fleet.read_members, timeout, self.name))

    async def resize(self, size: int, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonGroup.resize`."""
        await run(do(self._node, _native.daemon_group_resize, timeout, self.name, _fleet.to_count(size, "size")))

    async def resume(self, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonGroup.resume`."""
        await run(do(self._node, _native.daemon_group_resume, timeout, self.name))

    async def stop(self, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonGroup.stop`."""
        await run(do(self._node, _native.daemon_group_stop, timeout, self.name))


class Supervised(Reference):
    """The methods of a daemon handle that concern exits."""

    async def link(self, other: Reference | str, *, trap: bool = False, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.link`."""
        await run(do(self._node, _native.daemon_link, timeout, self.name, name_of(other), trap))

    async def unlink(self, other: Reference | str, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.unlink`."""
        await run(do(self._node, _native.daemon_unlink, timeout, self.name, name_of(other)))

    async def monitor(self, other: Reference | str, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.monitor`."""
        await run(do(self._node, _native.daemon_monitor, timeout, self.name, name_of(other)))

    async def demonitor(self, other: Reference | str, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.demonitor`."""
        await run(do(self._node, _native.daemon_demonitor, timeout, self.name, name_of(other)))

    @opening
    async def exits(self, *, timeout: float | None = None) -> DaemonExits:
        """As `aspen.DaemonHandle.exits`."""
        return DaemonExits(await run(_fleet.exits(self._node, self.name, timeout)))

    async def kill(self, message: str = "", *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.kill`."""
        await run(do(self._node, _native.daemon_kill, timeout, self.name, to_name(message, "message")))

    async def resume(self, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.resume`."""
        await run(do(self._node, _native.daemon_resume, timeout, self.name))


class Supervising:
    """The methods of `node.daemons` for supervisors, groups and hosts."""

    _node: NodeBase

    async def _group(self, submit: _fleet.Submit, timeout: float | None, *arguments: object) -> DaemonGroup:
        return DaemonGroup(self._node, await run(ask(self._node, submit, _fleet.read_group, timeout, *arguments)))

    @opening
    async def supervise(
        self,
        name: str,
        children: Iterable[Child],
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
        """As `aspen.Daemons.supervise`."""
        times = period, backoff, backoff_max
        arguments = _fleet.supervisor_arguments(name, children, strategy, restarts_max, times, spread, volatile)
        return await self._group(_native.daemon_supervise, timeout, *arguments)

    @opening
    async def replica_group(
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
        """As `aspen.Daemons.replica_group`."""
        arguments = _fleet.group_arguments(kind, name, size, tags, spread, volatile, where)
        return await self._group(_native.daemon_replica_group, timeout, *arguments)

    @opening
    async def fork_group(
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
        """As `aspen.Daemons.fork_group`."""
        arguments = _fleet.group_arguments(name_of(parent), name, size, tags, spread, volatile, where)
        return await self._group(_native.daemon_fork_group, timeout, *arguments)

    @opening
    async def standby_group(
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
        """As `aspen.Daemons.standby_group`."""
        arguments = _fleet.group_arguments(kind, name, size, tags, spread, False, where)
        return await self._group(_native.daemon_standby_group, timeout, *arguments)

    @opening
    async def group(self, name: str, *, timeout: float | None = None) -> DaemonGroup:
        """As `aspen.Daemons.group`."""
        return await self._group(_native.daemon_group_get, timeout, to_name(name, "group name"))

    async def groups(self, *, timeout: float | None = None) -> list[DaemonGroupInfo]:
        """As `aspen.Daemons.groups`."""
        return [info async for info in Items(self._node, _fleet.Listing(self._node, timeout))]

    async def hosts(self, *, timeout: float | None = None) -> list[HostInfo]:
        """As `aspen.Daemons.hosts`."""
        return await run(ask(self._node, _native.host_list, _fleet.read_hosts, timeout))

    async def cordon(self, node_id: str, *, timeout: float | None = None) -> None:
        """As `aspen.Daemons.cordon`."""
        refuse_in_daemon()
        await run(do(self._node, _native.host_cordon, timeout, to_name(node_id, "node id")))

    async def uncordon(self, node_id: str, *, timeout: float | None = None) -> None:
        """As `aspen.Daemons.uncordon`."""
        refuse_in_daemon()
        await run(do(self._node, _native.host_uncordon, timeout, to_name(node_id, "node id")))

    async def drain(
        self, node_id: str, *, progress: Callable[[HostInfo], object] | None = None, timeout: float | None = None
    ) -> None:
        """As `aspen.Daemons.drain`."""
        refuse_in_daemon()
        host = await run(ask(self._node, _native.host_drain, _fleet.read_host, timeout, to_name(node_id, "node id")))
        while True:
            if progress is not None:
                progress(host)
            if host.state == "drained":
                return
            host = await run(ask(self._node, _native.host_drain_wait, _fleet.read_host, timeout, host.id, host.daemons))


async def hand_over(node: NodeBase) -> None:
    # Daemons that do not move restart on other hosts.
    if node._hosts_daemons and not node.closed:
        with suppress(AspenError):
            await run(do(node, _native.daemon_hand_over, None))
