"""Queues and workers on an embedded node, blocking and with asyncio."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from aspen import aio


def until(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.005)


def test_items_are_delivered_in_order_and_acknowledged_once(node):
    queue = node.queue("q")
    sent = [b"", b"\0\xff", b"x" * 2**20]
    assert [*queue.put_many(sent[:2]), queue.put(sent[2], dedup_id="d"), queue.put("", dedup_id="d")] == [1, 2, 3, 3]
    items = queue.take_many(10)
    assert [(item.data, item.attempt, item.key) for item in items] == [(data, 1, None) for data in sent]
    queue.ack_many(items)
    with pytest.raises(aspen.Fenced, match="already acknowledged"):
        queue.ack_many(items)
    assert queue.try_take() is None
    with pytest.raises(aspen.DeadlineExceeded):
        queue.take(timeout=0.02)
    assert [(info.name, info.acked, info.bytes) for info in node.queues()] == [("q", 3, 0)]
    queue.delete()
    assert node.queues() == []
    assert node.counter("q").add() == 1


def test_dead_letters_are_listed_redriven_and_discarded(node):
    queue = node.queue("q", attempts_max=2, backoff=0.001)
    queue.put_many(["a" * 1000] + ["b"] * 59)
    queue.take().release()
    queue.take().nack(0)
    with pytest.raises(ValueError, match="é"), queue.take():
        raise ValueError("x" + "é" * 2000)
    for _ in range(59):
        queue.take().reject("no")
    dead = list(queue.dead_letters())
    assert dead[0] == (1, b"a" * 1000, None, 2, "ValueError: x" + "é" * 505)
    assert (len(dead), queue.discard(2), queue.redrive()) == (60, 1, 59)
    with queue.take() as item:
        assert (item.id, item.attempt) == (1, 1)
    assert queue.info().acked == 1


def test_bad_input_changes_nothing(embedded):
    queue = embedded.queue("q", items_max=2)
    queue.put("a")
    embedded.counter("hits").add()
    for error, text, call in [
        (aspen.LimitExceeded, "is full", lambda: queue.put_many(["b", "c"])),
        (aspen.LimitExceeded, "1048576", lambda: queue.put(bytes(2**20 + 1))),
        (aspen.LimitExceeded, "1000", lambda: queue.take_many(1001)),
        (aspen.LimitExceeded, "key", lambda: queue.put("", key="k" * 256)),
        (aspen.LimitExceeded, "10 years", lambda: queue.put("", delay=float("inf"))),
        (aspen.InvalidArgument, "delay", lambda: queue.put("", delay=-1)),
        (aspen.InvalidArgument, "visibility", lambda: queue.take(0.01)),
        (aspen.InvalidArgument, "concurrency", lambda: queue.work(print, 0)),
        (aspen.InvalidArgument, "name", lambda: embedded.queue("a b").put("")),
        (aspen.NotFound, "no dead letter", lambda: queue.redrive(1)),
        (aspen.WrongKind, "counter", lambda: embedded.queue("hits").work(print)),
        (TypeError, "list", lambda: queue.put_many("ab")),
    ]:
        with pytest.raises(error, match=text):
            call()
    assert (queue.info().put, queue.info().ready) == (1, 1)


def test_a_restart_keeps_delays_and_attempts(tmp_path):
    due = time.time() + 0.5
    with aspen.open(tmp_path) as node:
        node.queue("later").put("a", delay=0.5)
        node.queue("held").put("b")
        node.queue("held").take(3600)
    with aspen.open(tmp_path) as node:
        assert node.queue("later").take(timeout=30).data == b"a"
        assert time.time() >= due
        assert node.queue("held").take(timeout=30).attempt == 2


def test_a_backup_has_the_items_in_flight(embedded, tmp_path):
    embedded.queue("q").put_many(["a", "b"], key="k")
    held = embedded.queue("q").take(0.3)
    embedded.backup(tmp_path / "backup")
    with aspen.open(tmp_path / "restored", restore_from=tmp_path / "backup") as node:
        with node.queue("q").take(timeout=30) as item:
            assert (item.data, item.attempt) == (b"a", 2)
            assert item.token > held.token
        assert node.queue("q").take(timeout=30).data == b"b"


def test_waiters_are_served_in_order_and_close_cancels_them(embedded):
    with ThreadPoolExecutor(4) as pool, embedded.queue("q") as queue:
        takes = []
        for _ in range(4):
            takes.append(pool.submit(queue.take))
            until(lambda: queue.info().takers == len(takes))
        for take in takes[:3]:
            assert queue.put("") == take.result(30).id
    assert isinstance(takes[3].exception(), aspen.Cancelled)


def test_a_waiting_take_a_put_and_an_ack_are_one_log_entry_each(embedded):
    queue = embedded.queue("q")
    assert queue.try_take() is None  # grants the lease and opens the taker
    before = embedded.kv.put("k", "")
    with ThreadPoolExecutor(1) as pool:
        for _ in range(5):
            take = pool.submit(queue.take)
            until(lambda: queue.info().takers == 1)
            queue.put("a")
            take.result(30).ack()
    assert embedded.kv.put("k", "") == before + 5 * 3 + 1


def test_a_worker_is_bounded_and_finishes_after_close(embedded):
    queue, gate = embedded.queue("q"), threading.Event()
    queue.put_many(["a"] * 10)
    begun = []
    worker = queue.work(lambda item: (begun.append(item), gate.wait()), concurrency=3)
    until(lambda: len(begun) == 3)
    assert queue.info().in_flight == 3
    worker.close()
    assert not worker.wait(0.02)
    gate.set()
    assert worker.wait(30)
    until(lambda: queue.info().acked == 3)
    assert queue.info().ready == 7


def test_cancelled_takes_and_failing_handlers_lose_nothing(tmp_path):
    async def main():
        async with await aio.open(tmp_path) as node, asyncio.timeout(60):
            queue, done = node.queue("q", backoff=0), asyncio.Queue()
            assert await asyncio.gather(*(queue.put("", key="k") for _ in range(20))) == list(range(1, 21))
            for pause in range(20):
                take = asyncio.create_task(queue.take())
                await asyncio.sleep(0)
                threading.Event().wait(pause / 4000)  # blocks the loop, so that some takes succeed unseen
                take.cancel()
                await asyncio.wait([take])

            async def handle(item):
                if item.attempt == 1:
                    raise KeyError(item.id)
                await done.put((item.attempt, item.reason))

            async with queue.work(handle, concurrency=4):
                assert [await done.get() for _ in range(20)] == [(2, f"KeyError: {id}") for id in range(1, 21)]

    asyncio.run(main())
