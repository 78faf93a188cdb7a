"""The blocking API of daemons. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import BinaryIO, Unpack

from .._base._dispatcher import Serving
from .._base._durations import Duration
from .._base._handles import Handle
from .._base._namespace import Namespace
from .._base._notebook import is_repeated
from .._base._run import handler_loop, run, walk
from .._base._types import Bytes
from .._channels._channels import Headers
from .._tracing._interceptors import Sending
from ..errors import AlreadyExists
from . import _daemon_host, _daemons, _signing
from ._daemon_host import Factory
from ._daemons import CausalLink, DaemonInfo, DaemonStatistics, Migration, Output, QuarantinedEvent, SpawnOptions
from ._signing import SignedLink
from ._supervision import Supervised, Supervising


class Registration(Serving):
    """Keeps a node hosting a daemon kind until it or the node is closed. The daemons then move to other hosts."""


class DaemonHandle(Supervised, Handle):
    """Reaches a daemon wherever it runs. Closing the handle does not stop the daemon.

    Every method raises NotFound once the daemon is stopped. If the name is then spawned again, a handle from `get`
    reaches the new daemon, and a handle from `spawn` keeps raising NotFound.
    """

    def call(self, data: Bytes = b"", *, headers: Headers = None, timeout: Duration | None = None) -> bytes:
        """Sends an event and returns the reply. Errors: RemoteError (`process` raised), LimitExceeded.

        A node's events arrive in order, and each acknowledged event is applied exactly once. `headers` become the
        event's; they raise Unsupported while a member, or the daemon's host, runs an older release.
        """
        with Sending(self._node, "daemon_call", self.name, headers) as sent:
            return run(_daemons.call(self._node, self.name, self._life, data, sent, timeout))

    def send(self, data: Bytes = b"", *, headers: Headers = None, timeout: Duration | None = None) -> None:
        """Sends an event and returns when it is durable, without waiting for the reply."""
        with Sending(self._node, "daemon_send", self.name, headers) as sent:
            run(_daemons.send(self._node, self.name, self._life, data, sent, timeout))

    def subscribe(self, pattern: str, *, timeout: Duration | None = None) -> None:
        """Delivers the messages of the channels that match `pattern` to the daemon, as events."""
        run(_daemons.subscribe(self._node, self.name, self._life, pattern, timeout))

    def follow(self, log: str, *, start: int = 0, timeout: Duration | None = None) -> None:
        """Delivers each record of the event log of that name once, through crashes and migrations.

        It begins at the offset `start`, or at the oldest record. A daemon that follows the log already keeps its
        position. An event's `channel` is the log's name, and its header "log-offset" has the offset.
        """
        run(_daemons.follow(self._node, self.name, self._life, log, start, timeout))

    def migrate(self, to: str | None = None, *, timeout: Duration | None = None) -> Migration:
        """Moves the running daemon to the node with id `to`, or to any other host of its kind.

        Errors: NotFound (no such host), RemoteError (`snapshot` or `restore` raised). The daemon then stays put.
        """
        return run(_daemons.migrate(self._node, self.name, self._life, to, timeout))

    def info(self, *, timeout: Duration | None = None) -> DaemonInfo:
        """The daemon's current host, epoch, phase and subscriptions."""
        return run(_daemons.info(self._node, self.name, self._life, timeout))

    def statistics(self, *, timeout: Duration | None = None) -> DaemonStatistics:
        """Asks the daemon's host for its statistics. Works while the daemon is busy."""
        return run(_daemons.statistics(self._node, self.name, self._life, timeout))

    def snapshot(self, *, timeout: Duration | None = None) -> bytes:
        """Takes a checkpoint and returns the state, for `spawn(..., snapshot=)`. Errors: RemoteError."""
        return b"".join(list(walk(_daemons.SnapshotParts(self._node, self.name, self._life, timeout))))

    def snapshot_to(self, file: BinaryIO, *, timeout: Duration | None = None) -> None:
        """Like `snapshot`, but streams the state to a buffered binary file."""
        for part in walk(_daemons.SnapshotParts(self._node, self.name, self._life, timeout)):  # asyncio: await
            file.write(part)

    def snapshot_to_blob(
        self,
        replicas: int | None = None,
        *,
        code: str | None = None,
        pin: str | None = None,
        ttl: Duration | None = None,
        timeout: Duration | None = None,
    ) -> str:
        """Like `snapshot`, but stores the state as a blob, with the options of `blobs.put`. Returns its digest."""
        return run(_daemons.snapshot_to_blob(self._node, self.name, self._life, replicas, code, pin, ttl, timeout))

    def certificate(self, *, timeout: Duration | None = None) -> bytes:
        """Of a signed daemon: names its hosts so far, its parent and its latest outputs. Keep it with the outputs."""
        return run(_signing.certificate(self._node, self.name, self._life, timeout))

    def quarantined(self, *, timeout: Duration | None = None) -> list[QuarantinedEvent]:
        """The events that failed and the outputs that were refused, oldest first."""
        return list(walk(_daemons.Quarantine(self._node, self.name, self._life, timeout)))

    def retry(self, id: int, *, timeout: Duration | None = None) -> None:
        """Delivers a quarantined event or output again. An event that fails again returns with a new id."""
        run(_daemons.retry(self._node, self.name, self._life, id, timeout))

    def discard(self, id: int, *, timeout: Duration | None = None) -> None:
        """Deletes a quarantined event."""
        run(_daemons.discard(self._node, self.name, self._life, id, timeout))

    def stop(self, *, timeout: Duration | None = None) -> None:
        """Stops the daemon and deletes its state."""
        run(_daemons.stop(self._node, self.name, self._life, timeout))


class Daemons(Namespace, Supervising):
    """Named, stateful event processors that survive their host: `node.daemons`."""

    def register(
        self,
        kind: str,
        factory: Factory,
        *,
        version: int = 0,
        compatible: Iterable[int] = (),
        names: Iterable[str] = (),
        event_timeout: Duration | None = None,
        signed: bool = False,
        timeout: Duration | None = None,
    ) -> Registration:
        # asyncio doc: {} `async def` methods run on this event loop, plain ones on threads.
        """Makes this node a host of `kind`. `factory` is a Daemon subclass, or a function that returns a new instance.

        Raise `version` whenever the code changes: a daemon then stops as "diverged" if a replay differs from the first
        run in a reply or an output. With version 0 it stops only if one of them raises and the other does not.

        `compatible` lists up to 64 other versions whose events this code may replay, and snapshots it may restore.

        With `names`, it hosts only the daemons whose names start with one of those prefixes.

        An event that takes longer than `event_timeout` seconds is quarantined, and its daemon restarts without it.

        With `signed`, its daemons get identities and sign their outputs; see `verify_history`.

        Up to 1,024 daemons of a kind run at once, on threads. Errors: AlreadyExists, TypeError (a missing method).
        """
        options = version, compatible, names, event_timeout, signed
        call = _daemon_host.register(self._node, kind, factory, *options, handler_loop(), timeout)
        return Registration(run(call))

    def spawn(
        self,
        kind: str,
        name: str,
        on: str | None = None,
        *,
        timeout: Duration | None = None,
        **options: Unpack[SpawnOptions],
    ) -> DaemonHandle:
        """Starts a daemon on the node with id `on`, or on any host of `kind`. See SpawnOptions.

        Errors: NotFound (no such host), AlreadyExists (the name), RemoteError (the constructor raised).
        """
        again = is_repeated(self._node._root._release, ("spawn", self._node._store_name, kind, name))
        try:
            return DaemonHandle(self._node, *run(_daemons.spawn(self._node, kind, name, on, options, timeout)))
        except AlreadyExists:
            if not again:
                raise
        return self.get(name, timeout=timeout)

    def get(self, name: str, *, timeout: Duration | None = None) -> DaemonHandle:
        """A handle to an existing daemon. Errors: NotFound."""
        return DaemonHandle(self._node, run(_daemons.info(self._node, name, 0, timeout)))

    def verify(self, outputs: Iterable[Output], *, timeout: Duration | None = None) -> list[CausalLink]:
        """Checks daemons' outputs, in order of arrival. Raises Corrupt if one is changed, missing or repeated."""
        return run(_daemons.verify(self._node, outputs, timeout))

    def verify_history(
        self,
        outputs: Iterable[Output | tuple[bytes, bytes]],
        certificates: Iterable[bytes],
        *,
        network: str | Iterable[str],
        partial: bool = False,
        timeout: Duration | None = None,
    ) -> list[SignedLink]:
        """Checks signed daemons' outputs, in order of arrival, against their certificates and the network's id.

        An output is a message, an event or the pair of its `cause` and `data`. The check uses no network, so an
        embedded node will do. A `partial` history may begin late, end early and leave out targets.
        Raises Corrupt, naming the output that is changed, missing, out of order or forged. It has no default timeout.
        """
        return run(_signing.verify_history(self._node, outputs, certificates, network, partial, timeout))

    def list(self, *, timeout: Duration | None = None) -> list[DaemonInfo]:
        """All daemons, sorted by name."""
        return list(walk(_daemons.Listing(self._node, timeout)))
