import asyncio
import gc
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import aspen
from aspen import aio


def test_every_write_can_be_fenced(embedded):
    kv = embedded.kv
    writes = [
        lambda fence: kv.put("k", "v", fence=fence),
        lambda fence: kv.put("k", "v", ttl=600, fence=fence),
        lambda fence: kv.cas("k", "v", expect=aspen.ABSENT, fence=fence),
        lambda fence: kv.delete("k", fence=fence),
        lambda fence: kv.delete_range("k", fence=fence),
        lambda fence: kv.batch().put("k", "v").apply(fence=fence),
        lambda fence: kv.transact(lambda txn: txn.put("k", "v"), fence=fence),
    ]
    with embedded.lock("a") as stale:
        for write in writes:
            write(stale)
        assert len(kv.batch().put("k", "kept").apply(fence=aspen.Fence("a", stale.token)).results) == 1
    with embedded.lock("a") as held:
        assert held.token > stale.token
        assert not stale.lost
        for write in writes:
            with pytest.raises(aspen.Fenced, match="stale"):
                write(stale)
    assert kv.get("k").value == b"kept"


def test_queue_steps_commit_with_the_writes(embedded):
    kv, jobs = embedded.kv, embedded.queue("jobs")
    assert not kv.batch().check("k", aspen.PRESENT).enqueue(jobs, "never").apply()
    kv.batch().put("k", "1").enqueue(jobs, b"\xff\0", key="x").apply()
    item = jobs.take(timeout=10)
    assert (item.data, item.key) == (b"\xff\0", "x")
    with kv.branch("") as outer:
        inner = outer.branch("k")
        inner.ack(item)
        inner.enqueue("jobs", "second")
        inner.commit()
        outer.commit()
    with pytest.raises(aspen.Fenced):
        kv.batch().put("k", "2").ack(item).apply()
    with pytest.raises(aspen.InvalidArgument, match="queue name"):
        kv.batch().enqueue("", "x").apply()
    assert (kv.get("k").value, jobs.take(timeout=10).data) == (b"1", b"second")


def test_try_timeout_and_several_locks(embedded):
    embedded.lock("a", shared=True)
    gc.collect()
    assert embedded.try_lock("a", shared=True)
    assert embedded.try_lock(["b", "a"]) is None
    with pytest.raises(aspen.DeadlineExceeded, match='waiting for lock "b"'):
        embedded.lock(["b", "a"], timeout=0.05)
    held = embedded.lock("b", timeout=10)
    assert not held.wait_lost(0.01)
    embedded.close()
    assert held.wait_lost()
    held.close()


def test_semaphore(embedded):
    pool = embedded.semaphore("pool", 3)
    with pool.acquire(2), pool.acquire():
        assert pool.try_acquire() is None
    assert pool.try_acquire(3)


def test_election(embedded):
    election = embedded.election("cron")
    assert election.leader() is None
    with election.observe() as leaders, ThreadPoolExecutor() as threads:
        first = election.campaign("a")
        second = threads.submit(election.campaign, "b")
        assert leaders.next(10) == election.leader() == aspen.Leader(b"a", first.token)
        first.resign()
        assert leaders.next(10) == aspen.Leader(b"b", second.result().token)


def test_a_broken_barrier_can_be_used_again(embedded):
    one, two = parties = [embedded.barrier("b", 2) for _ in range(2)]
    with ThreadPoolExecutor() as threads:
        assert list(threads.map(lambda party: party.wait(10), parties)) == [1, 1]
        waiting = threads.submit(one.wait, 0.2)
        assert isinstance(waiting.exception(), aspen.DeadlineExceeded)
        embedded.kv.put("after", "the withdrawal")
        with pytest.raises(aspen.BarrierBroken):
            two.wait(10)
        assert list(threads.map(lambda party: party.wait(10), parties)) == [2, 2]


def test_numbers(embedded):
    hits = embedded.counter("hits")
    assert (hits.get(), hits.add(), hits.add(-3)) == (0, 1, -2)
    with pytest.raises(aspen.WrongKind, match='counter "hits"'):
        embedded.lock("hits")
    hits.delete()
    ids = embedded.sequence("hits", block=7)
    with ThreadPoolExecutor(8) as threads:
        assert sorted(threads.map(lambda _: ids.next(), range(50))) == list(range(1, 51))
    assert ids.reserve(10) == 57

    slow = embedded.rate_limiter("slow", 0.001, burst=2)
    assert [slow.try_acquire() for _ in range(3)] == [True, True, False]
    with pytest.raises(aspen.DeadlineExceeded, match="has the tokens in"):
        slow.acquire(timeout=500)
    began = time.monotonic()
    for _ in range(4):
        embedded.rate_limiter("fast", 50, burst=1).acquire()
    assert time.monotonic() - began > 0.055


def test_bad_arguments(embedded):
    for call in (
        lambda: embedded.lock(""),
        lambda: embedded.lock([]),
        lambda: embedded.lock(["a", "a"]),
        lambda: embedded.lock("a", ttl=0.001),
        lambda: embedded.semaphore("s", 2).acquire(3),
        lambda: embedded.barrier("b", 5000),
        lambda: embedded.counter("c").add(2**63),
        lambda: embedded.rate_limiter("r", float("nan")),
        lambda: embedded.rate_limiter("r", 1).acquire(2),
        lambda: embedded.kv.put("k", "v", fence=aspen.Fence("", 0)),
    ):
        with pytest.raises(aspen.InvalidArgument):
            call()


def test_tokens_rise_after_a_restore(embedded, tmp_path):
    embedded.counter("hits").set(7)
    with embedded.lock("a", ttl=1):
        embedded.backup(tmp_path / "backup")
    for _ in range(20):
        with embedded.lock("a") as latest:
            pass
    with aspen.open(tmp_path / "restored", restore_from=tmp_path / "backup") as restored:
        assert restored.counter("hits").get() == 7
        assert restored.lock("a", timeout=30).token > latest.token
        with pytest.raises(aspen.Fenced):
            restored.kv.put("k", "v", fence=latest)


def test_asyncio(tmp_path):
    async def increment(node):
        async with node.lock("a") as held:
            entry = await node.kv.get("n")
            await node.kv.put("n", entry.value + b"x" if entry else b"x", fence=held)

    async def main():
        async with await aio.open(tmp_path / "node") as node:
            await asyncio.gather(*(increment(node) for _ in range(20)))
            assert (await node.kv.get("n")).value == b"x" * 20

            task = asyncio.create_task(node.lock("a"))
            await asyncio.sleep(0)
            time.sleep(0.05)  # granted, but the task has not heard of it
            task.cancel()
            await asyncio.wait([task])
            await (await node.lock("a", timeout=10)).release()

            async with node.election("e").campaign("me"), node.election("e").observe() as leaders:
                assert (await leaders.next()).value == b"me"
            async with node.semaphore("s", 1).acquire(), node.barrier("b", 1) as barrier:
                assert await node.semaphore("s", 1).try_acquire() is None
                assert await barrier.wait() == await node.counter("c").add() == await node.sequence("q").next() == 1
            assert await node.rate_limiter("r", 1).try_acquire()

    asyncio.run(main())
