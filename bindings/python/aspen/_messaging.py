"""The blocking API of the mesh, RPC and daemons. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import BinaryIO, Unpack

from . import _daemon_host, _daemons, _mesh, _monitor, _paths, _revocation
from ._admin import Admin
from ._blobs import Blobs
from ._bus import Buses
from ._daemon_host import Factory
from ._daemons import CausalLink, DaemonInfo, DaemonStatistics, Migration, Output, QuarantinedEvent, SpawnOptions
from ._dispatcher import Serving
from ._event_log import EventLogs
from ._handles import Handle
from ._jobs import Jobs
from ._lifetime import NodeBase
from ._mesh import FindOptions, MeshPeer, PeerVerdict
from ._monitor import Finding, Health
from ._network import Capabilities
from ._paths import NatStatus, Ping
from ._pubsub import PubSub
from ._queue import Queues
from ._reader import Reader
from ._revocation import Revocation, RevokedMember
from ._rpc_node import RpcMethods
from ._run import handler_loop, run, walk
from ._supervision import Supervised, Supervising
from ._types import Bytes
from ._wasm import Wasm


class MeshWatch(Reader[MeshPeer]):
    """Yields each peer that changes, until the watch or its node closes. A slow reader gets only the latest states."""


class Registration(Serving):
    """Keeps a node hosting a daemon kind until it or the node is closed. The daemons then move to other hosts."""


class Mesh:
    """The nodes of the network: `node.mesh`."""

    def __init__(self, node: NodeBase) -> None:
        self._node = node

    def peers(self, *, timeout: float | None = None) -> list[MeshPeer]:
        """The known peers in every state, including this node."""
        return run(_mesh.peers(self._node, timeout))

    def find(
        self, tags: Iterable[str] | None = None, *, timeout: float | None = None, **options: Unpack[FindOptions]
    ) -> list[MeshPeer]:
        """The live peers, including this node, that have all of `tags` and meet the `FindOptions`."""
        return run(_mesh.find(self._node, tags, options, timeout))

    def best(
        self, tags: Iterable[str] | None = None, *, timeout: float | None = None, **options: Unpack[FindOptions]
    ) -> MeshPeer | None:
        """The peer of `find` that should answer soonest, by its load and round-trip time."""
        return run(_mesh.best(self._node, tags, options, timeout))

    def explain(
        self, tags: Iterable[str] | None = None, *, timeout: float | None = None, **options: Unpack[FindOptions]
    ) -> list[PeerVerdict]:
        """For each known peer, whether `find` would list it, and if not, why."""
        return run(_mesh.explain(self._node, tags, options, timeout))

    def set_capabilities(self, changes: Capabilities, *, timeout: float | None = None) -> None:
        """Merges `changes` into this node's capabilities; None removes one. Waits for the rate limit."""
        run(_mesh.set_capabilities(self._node, changes, timeout))

    def set_subnet_rules(self, rules: Iterable[str], *, timeout: float | None = None) -> None:
        """Replaces the subnet rules, each TAG:LEVELS such as "region=eu:1". Needs the admin permission."""
        run(_mesh.set_subnet_rules(self._node, rules, timeout))

    def subnet_rules(self, *, timeout: float | None = None) -> list[str]:
        """The subnet rules, in order."""
        return run(_mesh.subnet_rules(self._node, timeout))

    def subnets(self, *, timeout: float | None = None) -> dict[str, str]:
        """The subnet of each live node, such as "1.2.0.0", by node id."""
        return run(_mesh.subnets(self._node, timeout))

    def watch(self, *, timeout: float | None = None) -> MeshWatch:
        """Starts watching peers' states, addresses and capabilities. `timeout` limits only this call."""
        return MeshWatch(run(_mesh.watch(self._node, timeout)))

    def ping(self, node: str, *, timeout: float | None = None) -> Ping:
        """Measures one round trip to a node, and says by which path. Unavailable lists the paths that were tried."""
        return run(_paths.ping(self._node, node, timeout))

    def nat(self, *, timeout: float | None = None) -> NatStatus:
        """Asks peers where they see this node, and classifies its NAT. Waits at most a second for them."""
        return run(_paths.nat(self._node, timeout))


class DaemonHandle(Supervised, Handle):
    """Reaches a daemon wherever it runs. Closing the handle does not stop the daemon.

    Every method raises NotFound once the daemon is stopped.
    """

    def call(self, data: Bytes = b"", *, timeout: float | None = None) -> bytes:
        """Sends an event and returns the reply. Errors: RemoteError (`process` raised), LimitExceeded.

        A node's events arrive in order, and each acknowledged event is applied exactly once.
        """
        return run(_daemons.call(self._node, self.name, data, timeout))

    def send(self, data: Bytes = b"", *, timeout: float | None = None) -> None:
        """Sends an event and returns when it is durable, without waiting for the reply."""
        run(_daemons.send(self._node, self.name, data, timeout))

    def subscribe(self, pattern: str, *, timeout: float | None = None) -> None:
        """Delivers the messages of the channels that match `pattern` to the daemon, as events."""
        run(_daemons.subscribe(self._node, self.name, pattern, timeout))

    def migrate(self, to: str | None = None, *, timeout: float | None = None) -> Migration:
        """Moves the running daemon to the node with id `to`, or to any other host of its kind.

        Errors: NotFound (no such host), RemoteError (`snapshot` or `restore` raised). The daemon then stays put.
        """
        return run(_daemons.migrate(self._node, self.name, to, timeout))

    def info(self, *, timeout: float | None = None) -> DaemonInfo:
        """The daemon's current host, epoch, phase and subscriptions."""
        return run(_daemons.info(self._node, self.name, timeout))

    def statistics(self, *, timeout: float | None = None) -> DaemonStatistics:
        """Asks the daemon's host for its statistics. Works while the daemon is busy."""
        return run(_daemons.statistics(self._node, self.name, timeout))

    def snapshot(self, *, timeout: float | None = None) -> bytes:
        """Takes a checkpoint and returns the state, for `spawn(..., snapshot=)`. Errors: RemoteError."""
        return b"".join(list(walk(_daemons.SnapshotParts(self._node, self.name, timeout))))

    def snapshot_to(self, file: BinaryIO, *, timeout: float | None = None) -> None:
        """Like `snapshot`, but streams the state to a buffered binary file."""
        for part in walk(_daemons.SnapshotParts(self._node, self.name, timeout)):  # asyncio: await
            file.write(part)

    def quarantined(self, *, timeout: float | None = None) -> list[QuarantinedEvent]:
        """The events that were set aside because they crashed the daemon, oldest first."""
        return list(walk(_daemons.Quarantine(self._node, self.name, timeout)))

    def discard(self, id: int, *, timeout: float | None = None) -> None:
        """Deletes a quarantined event."""
        run(_daemons.discard(self._node, self.name, id, timeout))

    def stop(self, *, timeout: float | None = None) -> None:
        """Stops the daemon and deletes its state."""
        run(_daemons.stop(self._node, self.name, timeout))


class Daemons(Supervising):
    """Named, stateful event processors that survive their host: `node.daemons`."""

    def __init__(self, node: NodeBase) -> None:
        self._node = node

    def register(self, kind: str, factory: Factory, *, version: int = 0, timeout: float | None = None) -> Registration:
        # asyncio doc: {} `async def` methods run on this event loop, plain ones on threads.
        """Makes this node a host of `kind`. `factory` is a Daemon subclass, or a function that returns a new instance.

        Raise `version` whenever the code changes: a daemon then stops as "diverged" if a replay differs from the first
        run in a reply or an output. With version 0 it stops only if one of them raises and the other does not.

        Up to 1,024 daemons of a kind run at once, on threads. Errors: AlreadyExists, TypeError (a missing method).
        """
        return Registration(run(_daemon_host.register(self._node, kind, factory, version, handler_loop(), timeout)))

    def spawn(
        self,
        kind: str,
        name: str,
        on: str | None = None,
        *,
        timeout: float | None = None,
        **options: Unpack[SpawnOptions],
    ) -> DaemonHandle:
        """Starts a daemon on the node with id `on`, or on any host of `kind`. See SpawnOptions.

        Errors: NotFound (no such host), AlreadyExists (the name), RemoteError (the constructor raised).
        """
        return DaemonHandle(self._node, run(_daemons.spawn(self._node, kind, name, on, options, timeout)))

    def get(self, name: str, *, timeout: float | None = None) -> DaemonHandle:
        """A handle to an existing daemon. Errors: NotFound."""
        return DaemonHandle(self._node, run(_daemons.info(self._node, name, timeout)))

    def verify(self, outputs: Iterable[Output], *, timeout: float | None = None) -> list[CausalLink]:
        """Checks daemons' outputs, in order of arrival. Raises Corrupt if one is changed, missing or repeated."""
        return run(_daemons.verify(self._node, outputs, timeout))

    def list(self, *, timeout: float | None = None) -> list[DaemonInfo]:
        """All daemons, sorted by name."""
        return list(walk(_daemons.Listing(self._node, timeout)))


class Messaging(Buses, EventLogs, PubSub, Queues, RpcMethods):
    """The methods of `aspen.Node` that reach other programs."""

    @property
    def mesh(self) -> Mesh:
        """The nodes of the network."""
        return Mesh(self)

    @property
    def blobs(self) -> Blobs:
        # asyncio doc: As `aspen.Node.blobs`.
        """Large objects, addressed by their content."""
        return Blobs(self)

    @property
    def wasm(self) -> Wasm:
        # asyncio doc: As `aspen.Node.wasm`.
        """Sandboxed WebAssembly guests."""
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

    def health(self, *, timeout: float | None = None) -> Health:
        """Asks every member to confirm the quorum. An unreachable member is a result, not an error."""
        return run(_monitor.health(self, timeout))

    def check_ready(self, *, timeout: float | None = None) -> None:
        """Raises `Unavailable` with the cause unless this node can use the store now."""
        return run(_monitor.check_ready(self, timeout))

    def diagnose(self, *, timeout: float | None = None) -> list[Finding]:
        """Runs the checks of `aspen doctor`."""
        return run(_monitor.diagnose(self, timeout))

    def metrics(self, of: str = "self", *, timeout: float | None = None) -> str:
        """Metrics in Prometheus's text format, of "self", "members", "peers" (all other nodes) or a node id."""
        return run(_monitor.metrics(self, of, timeout))

    def revoke(self, target: str, *, timeout: float | None = None) -> Revocation:
        """Revokes a ticket, with everything made from it, or one node, for good. Needs the admin permission.

        `target` is a ticket, a ticket id or a node id. Raises InvalidArgument if it would cut off a quorum or
        this node.
        """
        return run(_revocation.revoke(self, target, timeout))

    def revoke_member(self, node_id: str, *, timeout: float | None = None) -> RevokedMember:
        """Removes a member and revokes it, with its ticket unless another member or this node depends on that."""
        return run(_revocation.revoke_member(self, node_id, timeout))

    def revocations(self, *, timeout: float | None = None) -> list[Revocation]:
        """The revoked tickets and nodes, oldest first."""
        return run(_revocation.revocations(self, timeout))
