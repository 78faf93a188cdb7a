"""Objects that are deleted and made again: a position, receipt or handle of the old one never acts on the new one."""

from __future__ import annotations

import json
from typing import Any

import aspen
import pytest


def replace(log: Any, count: int) -> None:
    log.delete()
    log.append_many([f"new {number}" for number in range(count)])


def test_the_consumer_loop_skips_nothing(node: Any) -> None:
    log = node.event_log("payments")
    log.append_many(["a", "b"])
    records = list(log.read(cursor="billing"))
    replace(log, 5)
    for record in records:
        with pytest.raises(aspen.NotFound, match="was deleted"):
            node.event_log("payments").save_cursor("billing", record.offset + 1)
    log.save_cursor("billing", 0)
    log.save_cursor("other", 3)
    for record in log.read(cursor="billing"):
        log.save_cursor("billing", record.offset + 1)
    assert log.cursors() == {"billing": 5, "other": 3}


def test_an_offset_is_used_only_in_its_log(node: Any) -> None:
    log = node.event_log("payments")
    log.append("a")
    [record] = log.read()
    old = log.info().id
    assert (record.log_id, len(record)) == (old, 3)
    replace(log, 2)
    with log.fold(lambda _, record: record.log_id, 0) as fold:
        for call in (
            lambda id: log.read(1, log_id=id).close(),
            lambda id: log.save_cursor("c", 1, log_id=id),
            lambda id: log.append("x", expected_offset=2, log_id=id),
            lambda id: log.fold(lambda *_: None, 0, start=1, log_id=id).close(),
            lambda id: fold.wait(0, log_id=id),
            lambda id: log.trim(1, log_id=id),
        ):
            with pytest.raises(aspen.NotFound, match="deleted"):
                call(old)
            call(fold.state())


def test_a_fold_and_its_checkpoint_end_with_their_log(embedded: aspen.Node) -> None:
    log = embedded.event_log("visits")
    log.append_many(["a", "b"])
    with log.fold(lambda seen, record: [*seen, record.data.decode()], [], checkpoint="c") as fold:
        fold.checkpoint()
        replace(log, 3)
        for call in (fold.checkpoint, lambda: fold.wait(2), lambda: fold.wait(0)):
            with pytest.raises(aspen.NotFound):
                call()
    with log.fold(lambda seen, record: [*seen, record.data.decode()], [], checkpoint="c") as fold:
        assert fold.state() == ["new 0", "new 1", "new 2"]


def test_a_model_does_not_write_to_the_successor(embedded: aspen.Node) -> None:
    log = embedded.event_log("tasks")
    with embedded.tasks() as tasks:
        tasks.create("old")
        replace(log, 1)
        with pytest.raises(aspen.NotFound):
            tasks.create("stale")
    assert log.info().end == 1


def test_a_bus_refuses_the_cursor(embedded: aspen.Node) -> None:
    with embedded.bus("orders", url="log://") as bus:
        bus.emit(1)
        bus.flush()
        cursor = bus.poll().cursor
        embedded.event_log("orders:0-of-1").delete()
        bus.emit_batch([2, 3])
        bus.flush()
        with pytest.raises(aspen.NotFound):
            bus.poll(cursor=cursor)
        assert [event.value for event in bus.poll()] == [2, 3]


def test_a_queue_refuses_the_receipt(embedded: aspen.Node) -> None:
    queue = embedded.queue("mail")
    queue.put("old")
    old = queue.take()
    queue.delete()
    queue.put("new")
    new = queue.take()
    for call in (old.ack, old.nack):
        with pytest.raises(aspen.Fenced):
            call()
    assert new.token > old.token
    new.ack()


def test_tokens_rise_although_an_idle_lock_is_deleted(embedded: aspen.Node) -> None:
    for acquire, name in (lambda: embedded.lock("l"), "l"), (lambda: embedded.election("e").campaign(), "e"):
        with acquire() as old:
            pass
        with acquire() as new:
            assert new.token > old.token
            with pytest.raises(aspen.Fenced):
                embedded.kv.put("k", "v", fence=aspen.Fence(name, old.token))


def test_a_collection_watch_sees_the_deletion(embedded: aspen.Node) -> None:
    prices = embedded.map("prices")
    prices.put("old", "1")
    assert prices.get("old", local=True) == b"1"
    with prices.watch() as watch:
        prices.clear()
        prices.put("new", "2")
        changes = [watch.next(timeout=30) for _ in range(2)]
    assert [(change.kind, change.key) for change in changes] == [("remove", b"old"), ("put", b"new")]
    assert list(prices.items(local=True)) == [(b"new", b"2")]


def test_a_scan_does_not_continue_in_the_next_index(embedded: aspen.Node) -> None:
    kv = embedded.kv
    for number in range(12):  # several pages
        kv.put(f"u/{number}", json.dumps({"up": number, "down": -number, "padding": "x" * 900_000}))
    kv.create_index("i", "u/", "json:/up")
    assert len(list(kv.scan_index("i"))) == 12
    scan = kv.scan_index("i")
    next(scan)
    kv.drop_index("i")
    kv.create_index("i", "u/", "json:/down")
    with pytest.raises(aspen.NotFound, match="was dropped"):
        list(scan)


def test_a_directory_gets_a_new_prefix(embedded: aspen.Node) -> None:
    old = embedded.kv.directory(("app",))
    embedded.kv.remove_directory(("app",))
    assert not embedded.kv.directory(("app",)).prefix.startswith(old.prefix)


def test_a_lease_is_never_granted_again(embedded: aspen.Node) -> None:
    old = embedded.kv.grant(60)
    old.revoke()
    assert embedded.kv.grant(60) != old
    with pytest.raises(aspen.NotFound):
        embedded.kv.put("k", "v", lease=old)
