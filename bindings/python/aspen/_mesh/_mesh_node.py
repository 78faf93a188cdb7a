"""The blocking API of the mesh. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Unpack

from .._base._durations import Duration
from .._base._namespace import Namespace
from .._base._network import Capabilities
from .._base._reader import Reader
from .._base._run import run
from . import _mesh, _paths
from ._mesh import ConnectionEvent, FindOptions, MeshPeer, PeerVerdict
from ._paths import NatStatus, Ping


class MeshWatch(Reader[MeshPeer]):
    """Yields each peer that changes, until the watch or its node closes. A slow reader gets only the latest states."""


class ConnectionWatch(Reader[ConnectionEvent]):
    """Yields losses of the cluster and reconnections in turn, until the watch or its node closes."""


class Mesh(Namespace):
    """The nodes of the network: `node.mesh`."""

    def peers(self, *, timeout: Duration | None = None) -> list[MeshPeer]:
        """The known peers in every state, including this node."""
        return run(_mesh.peers(self._node, timeout))

    def find(
        self, tags: Iterable[str] | None = None, *, timeout: Duration | None = None, **options: Unpack[FindOptions]
    ) -> list[MeshPeer]:
        """The live peers, including this node, that have all of `tags` and meet the `FindOptions`."""
        return run(_mesh.find(self._node, tags, options, timeout))

    def best(
        self, tags: Iterable[str] | None = None, *, timeout: Duration | None = None, **options: Unpack[FindOptions]
    ) -> MeshPeer | None:
        """The peer of `find` that should answer soonest, by its load and round-trip time."""
        return run(_mesh.best(self._node, tags, options, timeout))

    def explain(
        self, tags: Iterable[str] | None = None, *, timeout: Duration | None = None, **options: Unpack[FindOptions]
    ) -> list[PeerVerdict]:
        """For each known peer, whether `find` would list it, and if not, why."""
        return run(_mesh.explain(self._node, tags, options, timeout))

    def set_capabilities(self, changes: Capabilities, *, timeout: Duration | None = None) -> None:
        """Merges `changes` into this node's capabilities; None removes one. Waits for the rate limit."""
        run(_mesh.set_capabilities(self._node, changes, timeout))

    def set_subnet_rules(self, rules: Iterable[str], *, timeout: Duration | None = None) -> None:
        """Replaces the subnet rules, each TAG:LEVELS such as "region=eu:1". Needs the admin permission."""
        run(_mesh.set_subnet_rules(self._node, rules, timeout))

    def subnet_rules(self, *, timeout: Duration | None = None) -> list[str]:
        """The subnet rules, in order."""
        return run(_mesh.subnet_rules(self._node, timeout))

    def subnets(self, *, timeout: Duration | None = None) -> dict[str, str]:
        """The subnet of each live node, such as "1.2.0.0", by node id."""
        return run(_mesh.subnets(self._node, timeout))

    def watch(self, *, timeout: Duration | None = None) -> MeshWatch:
        """Starts watching peers' states, addresses and capabilities. `timeout` limits only this call."""
        return MeshWatch(run(_mesh.watch(self._node, timeout)))

    def ping(self, node: str, *, timeout: Duration | None = None) -> Ping:
        """Measures one round trip to a node, and says by which path. Unavailable lists the paths that were tried."""
        return run(_paths.ping(self._node, node, timeout))

    def nat(self, *, timeout: Duration | None = None) -> NatStatus:
        """Asks peers where they see this node, and classifies its NAT. Waits at most a second for them."""
        return run(_paths.nat(self._node, timeout))
