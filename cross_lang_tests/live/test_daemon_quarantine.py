"""Quarantines and followed logs with the command, named stores, tickets and quotas."""

from typing import Any

import aspen
import pytest
from operator_support import until
from test_daemon_problems import Shell


class Forwarder(aspen.Daemon):
    """Sends an empty event to the daemon that an event names."""

    def process(self, event: aspen.DaemonEvent) -> str:
        if event.data:
            event.send(event.data.decode())
        return str(event.position)

    def snapshot(self) -> bytes:
        return b""

    def restore(self, state: bytes) -> None:
        pass


def test_an_operator_empties_a_quarantine_in_a_named_store(cluster: Any) -> None:
    shell = Shell(cluster.ticket)
    with aspen.connect(cluster.ticket) as node:
        node.create_store("shop")
        daemons = node.store("shop").daemons
        daemons.register("forwarder", Forwarder, version=1)
        first = daemons.spawn("forwarder", "first")
        node.event_log("names").append_many(["skipped", "never", "late"])
        shell("daemon", "follow", "first", "names", "--start", 1, "--store", "shop")
        until(first.quarantined, lambda kept: len(kept) == 2)
        assert "has 2 events or outputs" in shell("doctor", status=None)
        late = daemons.spawn("forwarder", "late")
        quarantine = "daemon", "quarantine", "first", "--store", "shop"
        assert "1 of 2" in shell(*quarantine, "--retry-all", status=None)
        assert late.call() == b"2"
        assert [row["target"] for row in shell.json(*quarantine)["events"]] == ["never"]
        assert shell.json(*quarantine, "--discard-all")["count"] == 1
        assert first.info().problem == ""


def test_a_team_stays_within_its_ticket_and_its_quota(cluster: Any) -> None:
    shell = Shell(cluster.ticket)
    ticket = shell.json("ticket", "create", "--prefix", "team/")["ticket"]
    shell("quota", "set", "team/", "--bytes", "1MiB", "--covers", "all")
    with aspen.connect(cluster.ticket) as host, aspen.connect(ticket) as team:
        host.daemons.register("forwarder", Forwarder, version=1)
        other, own = host.daemons.spawn("forwarder", "other"), team.daemons.spawn("forwarder", "team/own")
        with pytest.raises(aspen.PermissionDenied):
            own.follow("secrets")
        own.send("other")
        [output] = until(own.quarantined, bool)
        with pytest.raises(aspen.PermissionDenied):
            own.retry(output.id)
        assert other.call() == b"1"

        acknowledged = []

        def fill() -> None:
            acknowledged.extend(own.send(b"\xff" * 100_000) for _ in range(50))

        with pytest.raises(aspen.QuotaExceeded):
            fill()
        for _ in range(len(acknowledged) + 1):
            own.discard(until(own.quarantined, bool)[0].id)
        own.snapshot()
        assert own.call() == b"%d" % (len(acknowledged) + 2)
