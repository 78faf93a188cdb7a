"""The asyncio API of the mesh, RPC and daemons. A `timeout` is in seconds, and 10 when None."""

from __future__ import annotations

from asyncio import get_running_loop
from collections.abc import Iterable
from typing import BinaryIO, Unpack

from . import _daemon_host, _daemons, _mesh, _monitor, _paths, _revocation
from ._aio_admin import Admin
from ._aio_blobs import Blobs
from ._aio_bus import Buses
from ._aio_event_log import EventLogs
from ._aio_jobs import Jobs
from ._aio_pubsub import PubSub
from ._aio_queue import Queues
from ._aio_rpc_node import RpcMethods
from ._aio_run import Items, run
from ._aio_supervision import Supervised, Supervising
from ._aio_wasm import Wasm
from ._daemon_host import Factory
from ._daemons import CausalLink, DaemonInfo, DaemonStatistics, Migration, Output, QuarantinedEvent, SpawnOptions
from ._dispatcher import AsyncServing
from ._handles import AsyncHandle, opening
from ._lifetime import NodeBase
from ._mesh import FindOptions, MeshPeer, PeerVerdict
from ._monitor import Finding, Health
from ._network import Capabilities
from ._paths import NatStatus, Ping
from ._reader import AsyncReader
from ._revocation import Revocation, RevokedMember
from ._types import Bytes


class MeshWatch(AsyncReader[MeshPeer]):
    """As `aspen.MeshWatch`, for asyncio."""


class Registration(AsyncServing):
    """As `aspen.Registration`, for asyncio."""


class Mesh:
    """As `aspen.Mesh`, for asyncio."""

    def __init__(self, node: NodeBase) -> None:
        self._node = node

    async def peers(self, *, timeout: float | None = None) -> list[MeshPeer]:
        """As `aspen.Mesh.peers`."""
        return await run(_mesh.peers(self._node, timeout))

    async def find(
        self, tags: Iterable[str] | None = None, *, timeout: float | None = None, **options: Unpack[FindOptions]
    ) -> list[MeshPeer]:
        """As `aspen.Mesh.find`."""
        return await run(_mesh.find(self._node, tags, options, timeout))

    async def best(
        self, tags: Iterable[str] | None = None, *, timeout: float | None = None, **options: Unpack[FindOptions]
    ) -> MeshPeer | None:
        """As `aspen.Mesh.best`."""
        return await run(_mesh.best(self._node, tags, options, timeout))

    async def explain(
        self, tags: Iterable[str] | None = None, *, timeout: float | None = None, **options: Unpack[FindOptions]
    ) -> list[PeerVerdict]:
        """As `aspen.Mesh.explain`."""
        return await run(_mesh.explain(self._node, tags, options, timeout))

    async def set_capabilities(self, changes: Capabilities, *, timeout: float | None = None) -> None:
        """As `aspen.Mesh.set_capabilities`."""
        await run(_mesh.set_capabilities(self._node, changes, timeout))

    async def set_subnet_rules(self, rules: Iterable[str], *, timeout: float | None = None) -> None:
        """As `aspen.Mesh.set_subnet_rules`."""
        await run(_mesh.set_subnet_rules(self._node, rules, timeout))

    async def subnet_rules(self, *, timeout: float | None = None) -> list[str]:
        """As `aspen.Mesh.subnet_rules`."""
        return await run(_mesh.subnet_rules(self._node, timeout))

    async def subnets(self, *, timeout: float | None = None) -> dict[str, str]:
        """As `aspen.Mesh.subnets`."""
        return await run(_mesh.subnets(self._node, timeout))

    @opening
    async def watch(self, *, timeout: float | None = None) -> MeshWatch:
        """As `aspen.Mesh.watch`."""
        return MeshWatch(await run(_mesh.watch(self._node, timeout)))

    async def ping(self, node: str, *, timeout: float | None = None) -> Ping:
        """As `aspen.Mesh.ping`."""
        return await run(_paths.ping(self._node, node, timeout))

    async def nat(self, *, timeout: float | None = None) -> NatStatus:
        """As `aspen.Mesh.nat`."""
        return await run(_paths.nat(self._node, timeout))


class DaemonHandle(Supervised, AsyncHandle):
    """As `aspen.DaemonHandle`, for asyncio."""

    async def call(self, data: Bytes = b"", *, timeout: float | None = None) -> bytes:
        """As `aspen.DaemonHandle.call`."""
        return await run(_daemons.call(self._node, self.name, data, timeout))

    async def send(self, data: Bytes = b"", *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.send`."""
        await run(_daemons.send(self._node, self.name, data, timeout))

    async def subscribe(self, pattern: str, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.subscribe`."""
        await run(_daemons.subscribe(self._node, self.name, pattern, timeout))

    async def migrate(self, to: str | None = None, *, timeout: float | None = None) -> Migration:
        """As `aspen.DaemonHandle.migrate`."""
        return await run(_daemons.migrate(self._node, self.name, to, timeout))

    async def info(self, *, timeout: float | None = None) -> DaemonInfo:
        """As `aspen.DaemonHandle.info`."""
        return await run(_daemons.info(self._node, self.name, timeout))

    async def statistics(self, *, timeout: float | None = None) -> DaemonStatistics:
        """As `aspen.DaemonHandle.statistics`."""
        return await run(_daemons.statistics(self._node, self.name, timeout))

    async def snapshot(self, *, timeout: float | None = None) -> bytes:
        """As `aspen.DaemonHandle.snapshot`."""
        parts = Items(self._node, _daemons.SnapshotParts(self._node, self.name, timeout))
        return b"".join([part async for part in parts])

    async def snapshot_to(self, file: BinaryIO, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.snapshot_to`."""
        async for part in Items(self._node, _daemons.SnapshotParts(self._node, self.name, timeout)):
            file.write(part)

    async def quarantined(self, *, timeout: float | None = None) -> list[QuarantinedEvent]:
        """As `aspen.DaemonHandle.quarantined`."""
        return [item async for item in Items(self._node, _daemons.Quarantine(self._node, self.name, timeout))]

    async def discard(self, id: int, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.discard`."""
        await run(_daemons.discard(self._node, self.name, id, timeout))

    async def stop(self, *, timeout: float | None = None) -> None:
        """As `aspen.DaemonHandle.stop`."""
        await run(_daemons.stop(self._node, self.name, timeout))


class Daemons(Supervising):
    """As `aspen.Daemons`, for asyncio."""

    def __init__(self, node: NodeBase) -> None:
        self._node = node

    @opening
    async def register(
        self, kind: str, factory: Factory, *, version: int = 0, timeout: float | None = None
    ) -> Registration:
        """As `aspen.Daemons.register`. `async def` methods run on this event loop, plain ones on threads."""
        call = _daemon_host.register(self._node, kind, factory, version, get_running_loop(), timeout)
        return Registration(await run(call))

    @opening
    async def spawn(
        self,
        kind: str,
        name: str,
        on: str | None = None,
        *,
        timeout: float | None = None,
        **options: Unpack[SpawnOptions],
    ) -> DaemonHandle:
        """As `aspen.Daemons.spawn`."""
        return DaemonHandle(self._node, await run(_daemons.spawn(self._node, kind, name, on, options, timeout)))

    @opening
    async def get(self, name: str, *, timeout: float | None = None) -> DaemonHandle:
        """As `aspen.Daemons.get`."""
        return DaemonHandle(self._node, await run(_daemons.info(self._node, name, timeout)))

    async def verify(self, outputs: Iterable[Output], *, timeout: float | None = None) -> list[CausalLink]:
        """As `aspen.Daemons.verify`."""
        return await run(_daemons.verify(self._node, outputs, timeout))

    async def list(self, *, timeout: float | None = None) -> list[DaemonInfo]:
        """As `aspen.Daemons.list`."""
        return [info async for info in Items(self._node, _daemons.Listing(self._node, timeout))]


class Messaging(Buses, EventLogs, PubSub, Queues, RpcMethods):
    """The methods of `aspen.aio.Node` that reach other programs."""

    @property
    def mesh(self) -> Mesh:
        """The nodes of the network."""
        return Mesh(self)

    @property
    def blobs(self) -> Blobs:
        """As `aspen.Node.blobs`."""
        return Blobs(self)

    @property
    def wasm(self) -> Wasm:
        """As `aspen.Node.wasm`."""
        return Wasm(self)

    @property
    def admin(self) -> Admin:
        """Forced actions, operators' signatures and the audit log."""
        return Admin(self)

    @property
    def jobs(self) -> Jobs:
        """The jobs of the network."""
        return Jobs(self)

    @property
    def daemons(self) -> Daemons:
        """The daemons of the network."""
        return Daemons(self)

    async def health(self, *, timeout: float | None = None) -> Health:
        """As `aspen.Node.health`."""
        return await run(_monitor.health(self, timeout))

    async def check_ready(self, *, timeout: float | None = None) -> None:
        """As `aspen.Node.check_ready`."""
        return await run(_monitor.check_ready(self, timeout))

    async def diagnose(self, *, timeout: float | None = None) -> list[Finding]:
        """As `aspen.Node.diagnose`."""
        return await run(_monitor.diagnose(self, timeout))

    async def metrics(self, of: str = "self", *, timeout: float | None = None) -> str:
        """As `aspen.Node.metrics`."""
        return await run(_monitor.metrics(self, of, timeout))

    async def revoke(self, target: str, *, timeout: float | None = None) -> Revocation:
        """As `aspen.Node.revoke`."""
        return await run(_revocation.revoke(self, target, timeout))

    async def revoke_member(self, node_id: str, *, timeout: float | None = None) -> RevokedMember:
        """As `aspen.Node.revoke_member`."""
        return await run(_revocation.revoke_member(self, node_id, timeout))

    async def revocations(self, *, timeout: float | None = None) -> list[Revocation]:
        """As `aspen.Node.revocations`."""
        return await run(_revocation.revocations(self, timeout))
