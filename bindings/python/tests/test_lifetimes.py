"""`inherit_lifetime`, as a table over the kinds of operation, and the listing of handlers."""

import asyncio
import contextvars
import queue
import threading
from concurrent.futures import ThreadPoolExecutor

import aspen
import aspen.aio
import pytest
from support import WAIT, Counter, error_code, wait_until

# By their names in the listing. None of them ends by itself.
WAITS = {
    "lock_acquire": lambda node: node.lock("taken"),
    "semaphore_acquire": lambda node: node.semaphore("permits", 1).acquire(),
    "election_campaign": lambda node: node.election("led").campaign(b""),
    "barrier_wait": lambda node: node.barrier("alone", 2).wait(),
    "held_wait_lost": lambda node: node.lock("own").wait_lost(),
    "queue_take": lambda node: node.queue("empty").take(),
    "jobs_result": lambda node: node.jobs.submit("unserved", None).result(),
    "kv_watch_next": lambda node: node.kv.watch("quiet").next(timeout=600),
    "subscription_next": lambda node: list(node.subscribe("quiet")),
    "log_reader_next": lambda node: list(node.event_log("log").read(follow=True)),
    "rpc_call": lambda node: node.call("inner.hang"),
    "rpc_stream_next": lambda node: list(node.call_stream("inner.hang")),
}
QUICK = {
    "get": lambda node: node.kv.get("key"),
    "stale get": lambda node: node.kv.get("key", stale=True),
    "put": lambda node: node.kv.put("key", "1"),
    "range": lambda node: list(node.kv.range("k")),
    "transaction": lambda node: node.kv.transact(lambda tx: tx.put("key", "2")),
    "lease": lambda node: node.kv.grant(60),
    "counter": lambda node: node.counter("count").add(1),
    "map": lambda node: node.map("map").get("key"),
    "item": lambda node: node.queue("items").put(b""),
    "job": lambda node: node.jobs.submit("unserved", None),
    "publish": lambda node: node.publish("news", b""),
    "append": lambda node: node.event_log("log").append(b""),
    "blob": lambda node: node.blobs.put(b"data"),
}


def listed(node, name):
    return [row for row in node.inspect() if name in (row.name, row.kind)]


def in_ended_call(node, prepare=lambda: None, **options):
    """Runs `prepare` in a handler. Returns its result, and a function that runs code as that handler, later."""
    made = []
    node.serve("ended", {"run": lambda _: made.extend([prepare(), contextvars.copy_context().run])}, **options)
    node.call("ended.run")
    wait_until(lambda: made[1](error_code, node.call, "ended.none") == "CANCELLED")
    return made


@pytest.mark.parametrize("code", ["CANCELLED", "DEADLINE_EXCEEDED"])
def test_every_wait_ends_with_the_call(embedded, code):
    node, ended = embedded, {}
    node.event_log("log").append(b"")
    node.serve("inner", {"hang": lambda _: aspen.current_call().wait_cancelled()})
    node.serve("s", {"wait": lambda name: ended.update({name: error_code(WAITS[name], node)})}, inherit_lifetime=True)
    with node.lock("taken"), node.semaphore("permits", 1).acquire(), node.election("led").campaign(b""):
        calls = [node.call_stream("s.wait", name, timeout=600 if code == "CANCELLED" else 3) for name in WAITS]
        if code == "CANCELLED":
            wait_until(lambda: {row.name for row in node.inspect() if row.parent and row.time_left} >= WAITS.keys())
            for call in calls:
                call.close()
        wait_until(lambda: len(ended) == len(WAITS))
    assert {name: got for name, got in ended.items() if got not in (code, "CANCELLED")} == {}
    wait_until(lambda: not listed(node, "handler"))


@pytest.mark.parametrize(("option", "code"), [("inherit_lifetime", "CANCELLED"), ("inherit_deadline", None)])
def test_later_operations_are_refused_unless_detached(embedded, option, code):
    _, as_handler = in_ended_call(embedded, **{option: True})
    codes = {}
    for name, operation in QUICK.items():
        as_handler(aspen.detached()(operation), embedded)
        codes[name] = as_handler(error_code, operation, embedded)
        operation(embedded)  # nothing stays on the thread
    assert codes == dict.fromkeys(QUICK, code)


def test_what_a_handler_opened_lives_on_and_can_be_cleaned_up(embedded):
    node = embedded
    node.queue("items").put(b"")

    def prepare():
        lease = node.kv.grant(60)
        lease.keep()
        node.daemons.register("counter", Counter)
        service = node.serve("inner", {"put": lambda _: node.kv.put("key", "1")})
        worker = node.jobs.worker("kind", lambda _: node.call("inner.put"))
        others = node.lock("lock"), node.queue("items").take(), node.scope()
        return lease, service, worker, node.subscribe("news"), *others

    opened, as_handler = in_ended_call(node, prepare, inherit_lifetime=True)
    lease, service, worker, news, held, item, scope = opened
    assert node.jobs.submit("kind", None, attempts_max=1).result(timeout=WAIT)
    assert node.daemons.spawn("counter", "one").call(b"1") == b"1"
    with pytest.raises(aspen.Cancelled, match="detached"):
        as_handler(list, news)
    node.publish("news", b"later")
    assert news.next(WAIT).data == b"later" and not lease.lost and not held.lost
    steps = lease.revoke, held.release, item.ack, scope.close, news.drain, worker.drain, service.drain, node.close
    assert [step.__qualname__ for step in steps if as_handler(error_code, step)] == []


def test_tasks_of_one_loop_keep_their_own_lifetimes(tmp_path):
    async def main():
        async with await aspen.aio.open(tmp_path) as node:
            tasks = []

            async def start(_):
                tasks.append(asyncio.create_task(node.queue("items").take()))
                with aspen.detached():
                    tasks.append(asyncio.create_task(node.queue("items").take()))
                await node.serve("inner", {"put": lambda _: node.queue("items").put(b"x")})
                await node.jobs.worker("kind", lambda _: node.call("inner.put"))

            await node.serve("s", {"start": start}, inherit_lifetime=True)
            await node.call("s.start")
            with pytest.raises(aspen.Cancelled):
                await tasks[0]
            await (await node.jobs.submit("kind", None, attempts_max=1)).result()
            assert (await tasks[1]).data == b"x"
            assert {"region", "task"} <= {row.kind for row in await node.inspect(engine=True)}

    asyncio.run(asyncio.wait_for(main(), WAIT))


def test_an_app_ends_the_waits_of_methods_jobs_and_actors(tmp_path):
    app, ended = aspen.App(inherit_lifetime=True), queue.Queue()

    @app.method("s.wait")
    @app.job("wait")
    def wait(_):
        ended.put(error_code(app.node.queue("empty").take))

    @app.actor
    @aspen.actor("slow", method_timeout=0.5)
    class Slow:
        def wait(self):
            wait(None)

    with aspen.open(tmp_path) as node, app.start(node):
        for begin in lambda: node.call_stream("s.wait").close, lambda: node.jobs.submit("wait", None).cancel:
            cancel = begin()
            wait_until(lambda: listed(node, "queue_take"))
            cancel()
            assert ended.get(timeout=WAIT) == "CANCELLED"
        error_code(node.actors.get(Slow, "1").wait)
        assert ended.get(timeout=WAIT) == "DEADLINE_EXCEEDED"
        wait_until(lambda: not listed(node, "handler"))


def test_a_handler_is_listed_until_it_returns(embedded):
    entered, leave = threading.Event(), threading.Event()
    embedded.serve("s", {"hang": lambda _: entered.set() or leave.wait(WAIT)})
    with embedded.call_stream("s.hang"):
        assert entered.wait(WAIT)
    wait_until(lambda: "nobody waits" in listed(embedded, "handler")[0].awaits)
    leave.set()
    wait_until(lambda: not listed(embedded, "handler"))


def test_each_job_of_a_thread_pool_is_a_task(embedded):
    with ThreadPoolExecutor(1) as pool:
        held = [pool.submit(embedded.lock, name).result() for name in "ab"]
        held += pool.submit(lambda: [embedded.lock(name) for name in "cd"]).result()
    tasks = {row.object: row.task for row in listed(embedded, "hold")}
    assert tasks["a"] != tasks["b"] != tasks["c"] == tasks["d"]


def test_a_task_waits_through_wait_for_and_gather(tmp_path):
    async def main():
        async with await aspen.aio.open(tmp_path) as node:

            async def tasks(_):
                return {row.object: row.task for row in await node.inspect() if row.kind != "handler"}

            await node.serve("s", {"tasks": tasks})
            async with await asyncio.wait_for(node.lock("a"), WAIT), node.lock("b"):
                (gathered,) = await asyncio.gather(node.call("s.tasks"))
                (apart,), _ = await asyncio.wait([asyncio.ensure_future(node.call("s.tasks"))])
            assert gathered["a"] == gathered["b"] == gathered["s.tasks"] != apart.result()["s.tasks"]

    asyncio.run(main())
