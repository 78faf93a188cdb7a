"""Daemons keep their failed work, and follow event logs."""

import aspen
import pytest
from support import Counter, wait_until


class Account(Counter):
    """Takes "AMOUNT [PAYEE]". While `broken`, it raises after the debit."""

    broken = False

    def process(self, event: aspen.DaemonEvent) -> str:
        amount, *payees = event.data.decode().split()
        for payee in payees:
            event.send(payee, amount)
        self.total += -int(amount) if payees else int(amount)
        if self.broken:
            raise RuntimeError("broken")
        return str(self.total)


def kept(daemon: aspen.DaemonHandle, count: int) -> list[aspen.QuarantinedEvent]:
    wait_until(lambda: len(daemon.quarantined()) == count)
    return daemon.quarantined()


def test_a_failed_call_is_kept_only_if_it_had_effects(embedded: aspen.Node) -> None:
    embedded.daemons.register("account", type("Broken", (Account,), {"broken": True}), version=1)
    ada = embedded.daemons.spawn("account", "ada")
    for data in "5", "3 bob":
        with pytest.raises(aspen.RemoteError):
            ada.call(data)
    assert ada.snapshot() == b"2"
    [event] = ada.quarantined()
    assert event.data == b"3 bob"
    assert "without its outputs" in event.reason
    assert '"ada" has 1 event' in "".join(finding.detail for finding in embedded.diagnose())
    ada.discard(event.id)
    assert ada.info().problem == ""


def test_a_replay_neither_repeats_nor_sends_what_is_kept(embedded: aspen.Node) -> None:
    embedded.daemons.register("account", Account, version=1)
    ada = embedded.daemons.spawn("account", "ada")
    ada.send("3 bob")
    [output] = kept(ada, 1)
    with pytest.raises(aspen.NotFound, match="bob"):
        ada.retry(output.id)
    ada.send("x")
    kept(ada, 2)
    ada.kill()
    bob = embedded.daemons.spawn("account", "bob")
    ada.resume()
    ada.send("10 bob")
    wait_until(lambda: bob.call("0") == b"10")
    assert [event.target for event in ada.quarantined()] == ["bob", None]
    ada.retry(output.id)
    with pytest.raises(aspen.NotFound):
        ada.retry(output.id)
    assert bob.call("0") == b"13"


def test_the_quarantine_deletes_nothing_and_reuses_no_id(embedded: aspen.Node) -> None:
    embedded.daemons.register("counter", Counter, version=1)
    embedded.event_log("bad").append_many(["x"] * 300)
    ids = set()
    for _ in range(2):
        daemon = embedded.daemons.spawn("counter", "c")
        daemon.follow("bad")
        ids |= {event.id for event in kept(daemon, 300)}
        daemon.stop()
    assert len(ids) == 600


@pytest.mark.parametrize("options", [{}, {"restart_on_error": True}, {"volatile": True}])
def test_a_retried_timer_goes_on(embedded: aspen.Node, options: dict[str, bool]) -> None:
    class Clock(Counter):
        def process(self, event: aspen.DaemonEvent) -> None:
            assert event.position != 2
            self.total += event.kind == "timer" and event.source == "tick"
            if self.total < 3:
                event.set_timer("tick", 0)
            kinds[event.position] = event.kind

    kinds = {}
    embedded.daemons.register("clock", Clock, version=1)
    clock = embedded.daemons.spawn("clock", "clock", **options)
    clock.send()
    clock.retry(kept(clock, 1)[0].id)
    wait_until(lambda: kinds == {1: "message", 3: "timer", 4: "timer", 5: "timer"})
    assert clock.quarantined() == []


def test_a_followed_log_is_trimmed_and_made_again(embedded: aspen.Node) -> None:
    class Index(Counter):
        def process(self, event: aspen.DaemonEvent) -> None:
            seen[event.position] = event.channel, event.headers["log-offset"], event.missed, event.data

    seen = {}
    embedded.daemons.register("index", Index, version=1)
    index, log = embedded.daemons.spawn("index", "index"), embedded.event_log("orders")
    index.follow("orders")
    log.append("a")
    wait_until(lambda: seen)
    index.kill()
    log.append_many(["b", "c"])
    log.trim(2)
    index.resume()
    index.follow("orders")
    wait_until(lambda: len(seen) == 2)
    log.delete()
    embedded.event_log("orders").append("d")
    wait_until(lambda: "`follow` again" in index.info().problem)
    index.follow("orders")
    wait_until(lambda: len(seen) == 3 and not index.info().problem)
    assert list(seen.values()) == [("orders", "0", 0, b"a"), ("orders", "2", 1, b"c"), ("orders", "0", 0, b"d")]
    assert index.info().subscriptions == ["log orders"]


@pytest.mark.parametrize("is_logged", [False, True])
def test_a_volatile_daemon_counts_a_kept_record_once(embedded: aspen.Node, is_logged: bool) -> None:
    class Picky(Counter):
        def process(self, event: aspen.DaemonEvent) -> str:
            assert event.data not in refused
            self.total += int(event.data)
            return str(self.total)

    def crash() -> None:
        daemon.kill()
        daemon.resume()

    refused = {b"10", b"1000"}
    embedded.daemons.register("picky", Picky, version=1)
    daemon = embedded.daemons.spawn("picky", "p", volatile=True, checkpoint_interval=3600)
    daemon.follow("amounts")
    if is_logged:
        crash()
    embedded.event_log("amounts").append_many(["1", "10", "1000", "100"])
    entries = kept(daemon, 2)
    refused.remove(b"10")
    crash()
    wait_until(lambda: daemon.call("0") == b"101")
    assert daemon.quarantined() == entries
    daemon.retry(entries[0].id)
    crash()
    assert daemon.call("0") == b"111"
    assert daemon.quarantined() == entries[1:]


def test_a_retry_survives_the_crash_of_a_volatile_daemon(embedded: aspen.Node) -> None:
    embedded.daemons.register("counter", Counter, version=1)
    daemon = embedded.daemons.spawn("counter", "c", volatile=True, checkpoint_interval=3600)
    daemon.send("x")
    [entry] = kept(daemon, 1)
    daemon.call("5")
    daemon.retry(entry.id)
    daemon.kill()
    daemon.resume()
    assert daemon.call("0") == b"5"
    assert kept(daemon, 1)[0].id > entry.id


def test_bad_requests_do_not_stop_a_tree(embedded: aspen.Node) -> None:
    embedded.daemons.register("counter", Counter, version=1)
    options = {"restarts_max": 1, "backoff": 0.001}
    inner = aspen.Supervisor("in", [aspen.Child("counter", "b")], **options)
    shop = embedded.daemons.supervise("shop", [aspen.Child("counter", "a"), inner], **options)
    for child in map(embedded.daemons.get, ["shop/a", "shop/in/b"]):
        for _ in range(3):
            child.send("x")
            with pytest.raises(aspen.RemoteError, match="quarantine"):
                child.call("x")
        assert child.call("1") == b"1"
    assert not shop.info().failure
