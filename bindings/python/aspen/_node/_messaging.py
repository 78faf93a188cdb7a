"""The methods by which a node reaches its capabilities. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from .._base._durations import Duration
from .._base._namespace import namespace
from .._base._run import run
from .._base._types import Bytes
from .._blobs._blobs import Blobs
from .._bus._bus import Buses
from .._channels._pubsub import PubSub
from .._event_log._event_log import EventLogs
from .._mesh import _mesh, _revocation
from .._mesh._mesh_node import ConnectionWatch, Mesh
from .._mesh._revocation import Belonging, Revocation, RevokedMember
from .._monitor import _inspector, _monitor
from .._monitor._inspector import Activity
from .._monitor._monitor import Finding, Health
from .._rpc._rpc_node import RpcMethods
from .._wasm._wasm import Wasm
from ._intercepting import Intercepting


class Messaging(Buses, EventLogs, Intercepting, PubSub, RpcMethods):
    """The methods of `aspen.Node` that reach other programs."""

    @namespace
    def mesh(self) -> Mesh:
        """The nodes of the network."""
        return Mesh(self)

    def watch_connection(self, *, timeout: Duration | None = None) -> ConnectionWatch:
        """Starts reporting when no member is reachable, and when one is again. The node reconnects by itself."""
        return ConnectionWatch(run(_mesh.watch_connection(self, timeout)))

    @namespace
    def blobs(self) -> Blobs:
        # asyncio doc: As `aspen.Node.blobs`.
        """Large objects, addressed by their content."""
        return Blobs(self)

    @namespace
    def wasm(self) -> Wasm:
        # asyncio doc: As `aspen.Node.wasm`.
        """Sandboxed WebAssembly guests."""
        return Wasm(self)

    def health(self, *, timeout: Duration | None = None) -> Health:
        """Asks every member to confirm the quorum. An unreachable member is a result, not an error."""
        return run(_monitor.health(self, timeout))

    def check_ready(self, *, timeout: Duration | None = None) -> None:
        """Raises `Unavailable` with the cause unless this node can use the store now."""
        return run(_monitor.check_ready(self, timeout))

    def diagnose(self, *, timeout: Duration | None = None) -> list[Finding]:
        """Runs the checks of `aspen doctor`."""
        return run(_monitor.diagnose(self, timeout))

    def inspect(self, of: str = "self", *, engine: bool = False, timeout: Duration | None = None) -> list[Activity]:
        """The pending operations, running handlers and holds of "self", "all" or a node id. It needs no quorum.

        Each row is followed by its children. With `engine`, it lists the engine's regions, tasks and obligations.
        Errors: NotFound, PermissionDenied (another team's node needs `admin`), Unavailable, Unsupported.
        """
        return run(_inspector.inspect(self, of, engine, timeout))

    def metrics(self, of: str = "self", *, timeout: Duration | None = None) -> str:
        """Metrics in Prometheus's text format, of "self", "members", "peers" (all other nodes) or a node id."""
        return run(_monitor.metrics(self, of, timeout))

    def sign(self, purpose: str, data: Bytes, *, timeout: Duration | None = None) -> bytes:
        """Signs up to 4 MiB with this node's key, for `aspen.verify_signature` with the same `purpose`."""
        return run(_mesh.sign(self, purpose, data, timeout))

    def revoke(self, target: str, *, keep_work: bool = False, timeout: Duration | None = None) -> Revocation:
        """Revokes a ticket, with everything made from it, or one node, for good. Needs the admin permission.

        `target` is a ticket, a ticket id or a node id. Raises InvalidArgument if it would cut off a quorum or
        this node. With `keep_work`, the ticket's schedules, timers and other stored work go on.
        """
        return run(_revocation.revoke(self, target, keep_work, timeout))

    def revoke_member(self, node_id: str, *, timeout: Duration | None = None) -> RevokedMember:
        """Removes a member and revokes it, with its ticket unless another member or this node depends on that."""
        return run(_revocation.revoke_member(self, node_id, timeout))

    def revocations(self, *, timeout: Duration | None = None) -> list[Revocation]:
        """The revoked tickets and nodes, oldest first."""
        return run(_revocation.revocations(self, timeout))

    def belongings(self, target: str, *, timeout: Duration | None = None) -> list[Belonging]:
        """What a ticket, or one made from it, has left in the cluster. Needs the admin permission.

        `target` is a ticket or its id, revoked or not. At most 1,000 entries for jobs, and as many for daemons.
        """
        return run(_revocation.belongings(self, target, timeout))

    def wait_revoked(self, *, timeout: Duration | None = None) -> None:
        """Waits until this node loses its access, and then raises PermissionDenied or GrantExpired."""
        run(_revocation.wait_revoked(self, timeout))
