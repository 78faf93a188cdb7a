"""Named stores and partitions."""

import asyncio
import dataclasses
import gc
import queue
import threading

import aspen
import pytest
from aspen import aio
from support import WAIT, Counter, error_code, rows

LISTEN = "127.0.0.1:0"


@aspen.actor("tally")
@dataclasses.dataclass
class Tally:
    total: int = 0

    def add(self, count: int) -> int:
        self.total += count
        return self.total


@pytest.fixture
def member(tmp_path):
    with aspen.found(tmp_path / "member", LISTEN) as node:
        yield node


def test_the_same_names_stay_apart(node):
    assert error_code(node.store("orders").kv.get, "k") == "NOT_FOUND"
    orders, users = node.create_store("orders"), node.create_store("users", replicas=1)
    assert [(store.name, store.replicas) for store in node.stores()] == [("orders", 3), ("users", 1)]
    for store in orders, users, node.store(""):
        revision = store.kv.put("k", store.name)
        assert store.kv.get("k", revision=revision).mod_revision == revision
        assert (revision > 2**47) == bool(store.name)
        store.queue("q").put(store.name)
        store.map("m").put("k", store.name)
    for store in orders, users:
        assert store.kv.get("k").value == store.queue("q").take().data == store.map("m").get("k") == store.name.encode()
        assert list(store.sql("select value, mod_revision from kv")) == [(store.name, store.kv.get("k").mod_revision)]
    assert not hasattr(orders, "publish")

    job = orders.jobs.submit("kind")
    node.delete_store("orders")
    again = node.create_store("orders")
    again.jobs.submit("kind")
    assert again.kv.get("k") is None
    assert error_code(orders.kv.get, "k") == error_code(again.jobs.get(job.id).info) == "NOT_FOUND"


@pytest.mark.parametrize("closed", [False, True])
def test_a_host_ends_with_its_store_and_logs_that_unless_it_was_closed(embedded, caplog, monkeypatch, closed):
    uncaught = []
    monkeypatch.setattr(threading, "excepthook", uncaught.append)
    before = set(threading.enumerate())
    host = embedded.create_store("orders").actors.register(Tally)
    (fetcher,) = (one for one in set(threading.enumerate()) - before if one.name == "aspen tally")
    if closed:
        host.close()
    embedded.delete_store("orders")
    fetcher.join(WAIT)
    assert not fetcher.is_alive() and not uncaught
    assert ('tally stopped: store "orders" was deleted' in caplog.text) != closed


def test_objects_of_two_stores_are_not_combined(embedded):
    orders, users = embedded.create_store("orders"), embedded.create_store("users")
    lock, lease, job = orders.lock("l"), orders.kv.grant(60), orders.jobs.submit("kind")
    orders.queue("q").put("x")
    item = orders.queue("q").take()
    orders.kv.put("k", "v", fence=lock, lease=lease)
    for other, title in (users, 'the store "users"'), (embedded, "the default store"):
        other.jobs.submit("kind")
        with other.lock("l"), other.scope() as scope:
            for call in [
                lambda s: s.kv.put("k", "v", fence=lock),
                lambda s: s.kv.delete_range("k", fence=lock),
                lambda s: s.kv.put("k", "v", lease=lease),
                lambda s: s.kv.transact(lambda txn: None, fence=lock),
                lambda s: s.kv.transact(lambda txn: txn.put("k", "v", lease=lease)),
                lambda s: s.kv.transact(lambda txn: txn.ack(item)),
                lambda s: s.kv.batch().enqueue(orders.queue("q"), "x"),
                lambda s: s.queue("q").ack_many([item]),
                lambda s: s.jobs.submit("kind", after=[job]),
                lambda s, scope=scope: scope.submit("kind", after=[job.id]),
            ]:
                with pytest.raises(aspen.InvalidArgument, match=f'the store "orders", but the call is on {title}'):
                    call(other)
    digest = embedded.blobs.put(b"blob")
    with pytest.raises(aspen.InvalidArgument, match='belongs to store "users", but the call is on store "orders"'):
        orders.kv.batch().pin(digest, "a@store=users").apply()
    orders.kv.batch().pin(digest).apply()
    orders.kv.transact(lambda txn: txn.pin(digest, "a"))
    assert list(embedded.blobs.stat(digest).pins) == ["a@store=orders", "default", "default@store=orders"]
    lock.release()
    assert error_code(orders.kv.put, "k", "late", fence=lock) == "FENCED"


def test_jobs_daemons_and_actors_run_in_their_store(member):
    with aspen.connect(member.ticket()) as host, aspen.connect(member.ticket()) as user:
        for name in "orders", "users":
            store = host.create_store(name)
            store.jobs.worker("where", lambda payload, name=name: name)
            store.jobs.workflow("flow", lambda payload, flow: flow.child("where"))
            store.daemons.register("counter", Counter)
            store.actors.register(Tally)
        for count, name in enumerate(["orders", "users"], 1):
            store = user.store(name)
            first = store.jobs.submit("where")
            assert store.jobs.submit("flow", after=[first]).result(WAIT) == name
            assert store.daemons.spawn("counter", "visits").call(str(count)) == str(count).encode()
            assert store.actors.get(Tally, "ada").add(count) == count
        assert list(user.jobs.list()) == list(user.daemons.list()) == list(user.actors.list()) == []

        user.store("orders").daemons.register("counter", Counter)
        user.store("orders").actors.register(Tally)
        host.store("orders").lock("l", ttl=3600)
        gc.collect()
        assert user.store("orders").try_lock("l") is None
        host.close()
        assert error_code(host.store, "orders") == "SHUTDOWN"
        orders = user.store("orders")
        assert [(daemon.name, daemon.host) for daemon in orders.daemons.list()] == [("visits", user.id)]
        assert orders.daemons.get("visits").call("1") == b"2"
        assert orders.actors.get(Tally, "ada").add(1) == 2
        orders.lock("l", timeout=WAIT).release()
    assert error_code(orders.kv.get, "k") == "SHUTDOWN"


def test_an_app_runs_in_a_store(embedded):
    orders, app = embedded.create_store("orders"), aspen.App(store="orders")
    app.job("double")(lambda number: 2 * number)
    app.actor(Tally)
    with app.start(embedded):
        assert orders.jobs.submit("double", 4).result(WAIT) == 8
        assert app.store.actors.get(Tally, "ada").add(1) == 1
        assert app.store.name == app.aio_store.name == "orders"


def test_an_app_that_only_submits_reads_the_variable_and_a_node_does_not(member, monkeypatch):
    monkeypatch.setenv("ASPEN_TICKET", member.ticket())
    monkeypatch.setenv("ASPEN_STORE", "orders")
    orders, app = member.create_store("orders"), aspen.App()
    with app.node as node:
        job = app.store.jobs.submit("kind")
        assert [info.id for info in orders.jobs.list()] == [job.id]
        assert list(node.jobs.list()) == []


def test_documents_and_vaults_are_of_their_store(node):
    stores = node.create_store("orders"), node.store("")
    for store in stores:
        store.docs.open("d").set("/where", store.name)
        vault = store.secrets("v")
        vault.call("serve", key=vault.call("init")["key"])
        vault.put("where", f"in {store.name}")
    for store in stores:
        assert store.docs.open("d").json() == {"where": store.name}
        assert store.secrets("v").get("where") == f"in {store.name}".encode()


def test_the_partition_of_a_key_follows_the_fixture():
    for row in rows("partition", "valid"):
        assert aspen.partition_of(bytes.fromhex(row["key"]), row["count"]) == row["partition"]


def test_partitions_have_one_count_and_one_range(node):
    assert error_code(node.partitions, "p", 3) == "NOT_FOUND"
    node.create_store("p-2")  # as after a creation that was cut short
    assert error_code(node.partitions, "p", 2, create=True) == "INVALID_ARGUMENT"
    parts = node.partitions("p", 3, create=True)
    for count in 2, 4:
        with pytest.raises(aspen.InvalidArgument, match=f"has 3 partitions, not {count}"):
            node.partitions("p", count, create=True)
    keys = [b"k%02d" % number for number in range(20)]
    for key in keys:
        parts.of(key).kv.put(key, key)
    assert {parts.of(key).name for key in keys} == {"p-0", "p-1", "p-2"}
    assert [entry.key for entry in parts.range("k")] == keys
    assert [entry.key for entry in parts.range(reverse=True, limit=7)] == keys[::-1][:7]
    node.delete_store("p-1")
    assert error_code(lambda: next(parts.range("k"))) == "NOT_FOUND"
    assert error_code(node.partitions, "p", 3, create=True) == "NOT_FOUND"


def test_a_queue_and_actors_are_spread(embedded):
    parts, seen = embedded.partitions("p", 3, create=True), queue.SimpleQueue()
    wanted = [(f"key{number % 8}", b"%02d" % number) for number in range(16)]
    for key, data in wanted:
        parts.queue("q").put(data, key=key)
    assert all(one.info().ready for one in parts.queue("q").queues)
    with parts.queue("q").work(lambda item: seen.put((item.key, item.data))):
        got = [seen.get(timeout=WAIT) for _ in wanted]
    assert sorted(got, key=lambda item: item[0]) == sorted(wanted)
    with parts.register_actors(Tally):
        assert [parts.actor(Tally, id).add(1) for id in "abcdab"] == [1, 1, 1, 1, 2, 2]
    assert parts.of("a").actors.info(Tally, "a").id == "a"


def test_partitions_work_under_asyncio(tmp_path):
    async def main():
        async with await aio.open(tmp_path / "node") as node:
            parts, seen = await node.partitions("p", 2, create=True), asyncio.Queue()
            await parts.queue("q").put("x")
            async with parts.queue("q").work(seen.put), parts.register_actors(Tally):
                assert (await seen.get()).data == b"x"
                assert await parts.actor(Tally, "a").add(2) == 2

    asyncio.run(main())


def test_a_range_fails_while_a_partition_is_unavailable(member, tmp_path):
    with aspen.join(tmp_path / "second", LISTEN, member.ticket()) as second:
        with aspen.join(tmp_path / "third", LISTEN, member.ticket()) as third:
            parts = member.partitions("p", 3, create=True, replicas=1)
            parts.of("k").kv.put("k", "v")
            assert len(list(parts.range())) == 1
            held = {id for store in member.stores() for id in store.nodes}
            (second if second.id in held else third).close()
            assert error_code(lambda: next(parts.range(timeout=0.3))) in ("DEADLINE_EXCEEDED", "UNAVAILABLE")
