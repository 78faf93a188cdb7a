"""A daemon that gets its items as the outputs of another daemon's timers, and one that follows a log."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress

import aspen

from .base import Handle, Kind

WAIT = 30


class Relay(aspen.Daemon):
    def process(self, event: aspen.DaemonEvent) -> None:
        if event.kind == "timer":
            event.send(event.daemon.removesuffix("/relay"), event.data)
        else:
            event.set_timer(event.data.decode(), 1, event.data)

    def snapshot(self) -> bytes:
        return b""

    def restore(self, state: bytes) -> None:
        pass


class Receiver(Relay):
    def __init__(self, handle: Handle) -> None:
        self.handle = handle

    def process(self, event: aspen.DaemonEvent) -> None:
        if not event.replaying:
            self.handle(int(event.data))


class Daemon(Kind):
    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.sent: set[int] = set()

    def prepare(self, sender: aspen.Node) -> None:
        sender.daemons.register(f"{self.name}/relay", Relay, version=1)
        sender.daemons.spawn(f"{self.name}/relay", f"{self.name}/relay", timeout=WAIT)

    @contextmanager
    def serve(self, worker: aspen.Node, handle: Handle) -> Iterator[None]:
        with (
            worker.daemons.register(f"{self.name}/relay", Relay, version=1),
            worker.daemons.register(self.name, lambda: Receiver(handle), version=1, event_timeout=1),
        ):
            with suppress(aspen.AlreadyExists):
                worker.daemons.spawn(self.name, self.name, restart_on_error=True, timeout=WAIT)
            yield

    def send(self, sender: aspen.Node, item: int) -> None:
        sender.daemons.get(f"{self.name}/relay").send(str(item), timeout=WAIT)
        self.sent.add(item)

    def _daemons(self, operator: aspen.Node) -> list[aspen.DaemonHandle]:
        names = [one.name for one in operator.daemons.list() if one.name.removesuffix("/relay") == self.name]
        return [operator.daemons.get(name) for name in names]

    def kept(self, operator: aspen.Node) -> set[int]:
        daemons = self._daemons(operator)
        if any("revoked" in daemon.info().problem for daemon in daemons):
            return self.sent  # its timers and outputs wait, and only their number is shown
        return {int(event.data) for daemon in daemons for event in daemon.quarantined()}

    def retry(self, operator: aspen.Node) -> None:
        for daemon in self._daemons(operator):
            daemon.resume()
            for event in daemon.quarantined():
                daemon.retry(event.id, timeout=WAIT)


class LogFollower(Daemon):
    def prepare(self, sender: aspen.Node) -> None:
        """The first append creates the log."""

    @contextmanager
    def serve(self, worker: aspen.Node, handle: Handle) -> Iterator[None]:
        with super().serve(worker, handle):
            worker.daemons.get(self.name).follow(self.name, timeout=WAIT)
            yield

    def send(self, sender: aspen.Node, item: int) -> None:
        sender.event_log(self.name).append(str(item), timeout=WAIT)


KINDS = [Daemon, LogFollower]
