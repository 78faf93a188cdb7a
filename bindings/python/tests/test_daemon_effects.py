"""Timers, outputs, snapshots, mailboxes and the quarantine, on an embedded node."""

import asyncio
import dataclasses
import io
import pickle
import threading

import aspen
import pytest
from aspen import aio
from support import WAIT, Counter, wait_until


def test_outputs_form_a_chain_through_two_daemons_and_a_replay(node):
    received = {}

    class Relay(Counter):
        def process(self, event):
            if event.daemon == "first":
                event.send("second", super().process(event))
            else:
                received[event.position] = event
                event.publish("totals", event.data)

    node.daemons.register("relay", Relay)
    first = node.daemons.spawn("relay", "first")
    node.daemons.spawn("relay", "second")
    messages = []
    with node.subscribe("totals") as totals:
        for _ in range(3):
            first.call("1")
            messages.append(totals.next(timeout=WAIT))
            for name in ("first", "second"):
                node.admin.force("restart", name)
    assert [message.data for message in messages] == [b"1", b"2", b"3"]
    assert received[1].source == "first"
    causes = node.daemons.verify(received.values())
    assert [link.parent for link in node.daemons.verify(messages)] == [link.hash for link in causes]
    with pytest.raises(aspen.Corrupt, match="breaks at output 1"):
        node.daemons.verify(messages[::2])
    with pytest.raises(aspen.Corrupt, match="changed"):
        node.daemons.verify([dataclasses.replace(received[1], data=b"9")])


def test_timers_fire_until_cancelled_and_a_failed_event_sets_none(node):
    fired = []

    class Ticker(Counter):
        def process(self, event):
            if event.kind == "message":
                event.set_timer("tick", 0, "1", every=0.01)
            else:
                fired.append(event)
            if super().process(event) == "3":
                event.cancel_timer("tick")

    node.daemons.register("ticker", Ticker)
    ticker = node.daemons.spawn("ticker", "t")
    with pytest.raises(aspen.RemoteError):
        ticker.call("not a number")
    assert ticker.statistics().timers == 0
    ticker.call("0")
    wait_until(lambda: ticker.statistics().timers == 0)
    assert [event.source for event in fired] == ["tick"] * 3
    with pytest.raises(aspen.InvalidArgument, match="only while"):
        fired[0].publish("late")


def test_a_timer_whose_time_has_passed_fires_at_once(node):
    fired = set()

    class Late(Counter):
        def process(self, event):
            if event.kind == "timer":
                fired.add(event.source)
            else:
                event.set_timer(event.data.decode(), float(event.data))

    node.daemons.register("late", Late)
    late = node.daemons.spawn("late", "l")
    late.call("-5")
    late.call("-inf")
    wait_until(lambda: late.statistics().timers == 0 and fired == {"-5", "-inf"})
    with pytest.raises(aspen.RemoteError, match="delay is nan; it must be a number"):
        late.call("nan")


def test_a_state_streams_in_and_out(node):
    class Pickled(aspen.Daemon):
        def process(self, event):
            self.items.append(event.data)

        def snapshot_to(self, file):
            pickle.dump(self.items, file)

        def restore_from(self, file):
            self.items = pickle.load(file)

    large = bytes(range(251)) * 10_000
    node.daemons.register("pickled", Pickled)
    node.daemons.spawn("pickled", "a", snapshot=pickle.dumps([large])).send("more")
    fork = node.daemons.spawn("pickled", "b", parent="a", volatile=True)
    fork.snapshot_to(file := io.BytesIO())
    assert pickle.loads(file.getvalue()) == [large, b"more"]
    assert (fork.info().parent, fork.info().volatile) == ("a", True)
    with pytest.raises(aspen.RemoteError, match="EOFError"):
        node.daemons.spawn("pickled", "c", snapshot=b"")
    with pytest.raises(TypeError, match="volatil'"):
        node.daemons.spawn("pickled", "c", volatil=True)


def test_a_full_mailbox_rejects_and_the_daemon_hears_first(node):
    seen, go = [], threading.Event()

    class Slow(Counter):
        def process(self, event):
            seen.append(event.kind)
            go.wait(WAIT)

        def on_control(self, event):
            seen.append(event.kind)

    node.daemons.register("slow", Slow)
    slow = node.daemons.spawn("slow", "s", mailbox=4, reject_when_full=True)
    for _ in range(4):
        slow.send()
    with pytest.raises(aspen.Backpressure, match="mailbox"):
        slow.send()
    node.daemons.spawn("slow", "later")  # the host has fetched all earlier work
    go.set()
    wait_until(lambda: slow.statistics().mailbox == 0 and "backpressure_off" in seen)
    assert "backpressure_on" in seen[:2]


def test_quarantine_and_exit_with_asyncio(tmp_path):
    class Fragile(Counter):
        async def process(self, event):
            self.total += 100
            if event.data == b"0":
                event.exit("done")
            return super().process(event)

    async def main():
        async with await aio.open(tmp_path) as node:
            await node.daemons.register("fragile", Fragile)
            daemon = await node.daemons.spawn("fragile", "f", restart_on_error=True, snapshot="5")
            with pytest.raises(aspen.RemoteError, match="quarantine"):
                await daemon.call("x")
            assert await daemon.snapshot() == b"5"
            assert len(await daemon.snapshot_to_blob(pin="state")) == 64
            with pytest.raises(aspen.InvalidArgument, match="needs 16 members"):
                await daemon.snapshot_to_blob(code="10+6")
            [event] = await daemon.quarantined()
            assert (event.data, event.attempts, event.reason[:10]) == (b"x", 1, "ValueError")
            await daemon.discard(event.id)
            assert await daemon.quarantined() == []
            assert await daemon.call("0") == b"105"
            assert (await daemon.info()).exit_reason == "error: done"

    asyncio.run(main())


def test_a_closing_host_tells_a_volatile_daemon_and_saves_it(tmp_path):
    seen = []

    class Told(Counter):
        def on_control(self, event):
            seen.append(event.kind)

    with aspen.open(tmp_path) as node:
        node.daemons.register("told", Told)
        node.daemons.spawn("told", "t", volatile=True, checkpoint_interval=3600).call("7")
    assert seen[-1:] == ["shutdown"]
    with aspen.open(tmp_path) as node:
        node.daemons.register("told", Told)
        assert node.daemons.get("t").call("0", timeout=WAIT) == b"7"
