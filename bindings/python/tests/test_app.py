"""An App inside a program: declaring, starting and stopping."""

import asyncio
import dataclasses
import itertools
import queue
import sys
import threading
import time
import uuid

import aspen
import pytest
from aspen import aio
from support import WAIT, wait_until


@dataclasses.dataclass
class Order:
    id: uuid.UUID
    count: int


ORDER = Order(uuid.UUID(int=7), 2)


def shop(seen):
    """Every kind of handler, plain and async. Each uses the API that suits it."""
    app = aspen.App()
    app.on_start(lambda: seen.put("start"))
    app.on_stop(lambda: seen.put("closed last"))
    app.on_stop(lambda: asyncio.to_thread(seen.put, "stop"))

    @app.method("shop.left")
    async def left(_):
        return aspen.current_call().time_left

    @app.method("shop.nested")
    def nested(_):
        return app.node.call("shop.left")

    @app.method("shop.count")
    async def count(order: Order) -> int:
        return order.count

    @app.job("plain")
    def plain(order: Order) -> Order:
        return Order(order.id, app.node.call("shop.count", order) + 1)

    @app.workflow("async")
    async def flowing(order: Order, flow) -> int:
        return await flow.step("count", app.aio.call, "shop.count", order)

    @app.subscriber("orders/*", group="billing")
    def bill(order: Order):
        seen.put(("bill", order))

    @app.subscriber("orders/*")
    async def audit(message):
        seen.put(("audit", message.channel))

    @app.consumer("mail")
    async def mail(order: Order):
        seen.put(("mail", order))

    @app.consumer("raw")
    def raw(item):
        seen.put(("raw", type(item)))

    return app


def use(node, seen):
    assert seen.get_nowait() == "start"
    assert node.jobs.submit("plain", ORDER).result(WAIT, returns=Order) == Order(ORDER.id, 3)
    assert node.jobs.submit("async", ORDER).result(WAIT) == 2
    assert node.call("shop.nested", timeout=3 * WAIT) > 10  # the default, had it not been inherited
    node.publish("orders/1", aspen.encode(ORDER))
    node.queue("mail").put(aspen.encode(ORDER))
    node.queue("raw").put("x")
    handled = dict(seen.get(timeout=WAIT) for _ in range(4))
    assert handled == {"bill": ORDER, "audit": "orders/1", "mail": ORDER, "raw": aspen.QueueItem}


def test_mixed_handlers_on_a_blocking_node(embedded):
    seen = queue.Queue()
    app = shop(seen)
    for _ in range(2):
        with app.start(embedded):
            use(embedded, seen)
        assert [seen.get_nowait(), seen.get_nowait()] == ["stop", "closed last"]
        assert embedded.services() == [] and app.wait(0)


def test_mixed_handlers_on_the_callers_loop(tmp_path):
    seen, loops = queue.Queue(), []
    app = shop(seen)
    app.on_start(lambda: loops.append(asyncio.get_running_loop()))

    async def main():
        async with await aio.open(tmp_path) as node:
            async with app.start(node):
                assert app.aio is node and loops == [asyncio.get_running_loop()]
                await asyncio.to_thread(use, app.node, seen)
                with pytest.raises(RuntimeError, match="stop_async"):
                    app.stop()
            assert await node.services() == []
        assert app.node.closed and asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(main())


@pytest.mark.parametrize("finishes", [True, False])
def test_a_stop_finishes_work_or_hands_it_back(embedded, finishes):
    app, started, release, loops = aspen.App(), threading.Semaphore(0), threading.Event(), []
    app.on_start(lambda: loops.append(asyncio.get_running_loop()))

    def hold(_):
        started.release()
        release.wait(WAIT)

    for declare in app.job("kind"), app.consumer("q"), app.subscriber("c", group="g"), app.method("s.m"):
        declare(hold)
    app.start(embedded, grace=WAIT if finishes else 0)
    running, waiting = embedded.jobs.submit_many("kind", [1, 2], attempts_max=1)
    items = embedded.queue("q", attempts_max=1)
    items.put("item")
    embedded.publish("c", "message")
    call = embedded.call_stream("s.m")
    assert all(started.acquire(timeout=WAIT) for _ in range(4))

    stopping = threading.Thread(target=app.stop)
    stopping.start()
    if finishes:
        wait_until(lambda: embedded.services() == [])
        # All drains begin in one iteration of the app's loop.
        asyncio.run_coroutine_threadsafe(asyncio.sleep(0), loops[0]).result(WAIT)
        assert not app.wait(0)
        release.set()
    stopping.join()
    release.set()
    call.close()

    assert (items.info().acked, items.info().ready) == ((1, 0) if finishes else (0, 1))
    assert (running.info().state == "succeeded") == finishes and waiting.info().state == "ready"
    with embedded.jobs.worker("kind", str):
        assert [running.result(WAIT), waiting.result(WAIT)] == [None if finishes else "1", "2"]
    with embedded.subscribe("c", "g", delivery="reliable") as next_member:
        embedded.publish("c", "later")
        received = {next_member.next(WAIT).data for _ in range(1 if finishes else 2)}
    assert received == ({b"later"} if finishes else {b"message", b"later"})


def test_bad_messages_and_items_do_not_stop_a_handler(embedded, caplog):
    app, seen = aspen.App(), queue.Queue()

    @app.subscriber("numbers")
    @app.consumer("numbers")
    def invert(number: int):
        if number < 0:
            raise SystemExit
        seen.put(1 / number)

    with app.start(embedded):
        embedded.publish_many("numbers", ["no JSON", "0", "-1", "2"])
        assert seen.get(timeout=WAIT) == 0.5
        embedded.queue("numbers").put('"text"')
        wait_until(lambda: embedded.queue("numbers").info().dead == 1)
    assert next(embedded.queue("numbers").dead_letters()).attempt == 1
    assert all(text in caplog.text for text in ("DecodeError", "ZeroDivisionError", "SystemExit", "in invert"))


def test_a_failed_start_leaves_nothing_running(embedded):
    app, stopped = aspen.App(), []
    app.on_stop(lambda: stopped.append(True))
    app.method("s.m")(len)
    app.job("kind", concurency=2)(len)
    with pytest.raises(TypeError, match="concurency") as failure:
        app.start(embedded)
    assert failure.value.__notes__ == ["while starting job kind"]
    assert stopped and embedded.services() == []


def test_wrong_declarations(embedded):
    app = aspen.App()
    app.job("kind")(len)
    app.method("a.b.c")(len)
    for declare in app.workflow("kind"), app.method("a.b.c"):
        with pytest.raises(aspen.AlreadyExists, match="declared twice"):
            declare(len)
    with pytest.raises(TypeError, match=r'@app.job\("NAME"\)'):
        app.job(len)
    with pytest.raises(aspen.InvalidArgument, match="service.method"):
        app.method("add")
    with pytest.raises(TypeError, match="generator"):
        app.subscriber("c")(lambda message: (yield))
    with app.start(embedded):
        assert embedded.call("a.b.c", "four") == 4
        for late in lambda: app.job("other")(len), lambda: app.start(embedded):
            with pytest.raises(RuntimeError, match="the app is running"):
                late()


def interrupt_wait(app, step):
    """Raises where a signal handler can: when a function begins, or a built-in one has returned."""
    steps = itertools.count()

    def profile(frame, event, argument):
        if event in ("call", "c_return") and next(steps) == step:
            raise KeyboardInterrupt

    try:
        sys.setprofile(profile)
        app.wait(0.001)
        sys.setprofile(None)
    except KeyboardInterrupt:
        return True
    return False


def test_a_signal_at_any_step_of_a_wait_leaves_the_next_wait_whole(embedded):
    app = aspen.App()
    app.method("shop.count")(len)
    for step in itertools.count():
        app.start(embedded)
        interrupted = interrupt_wait(app, step)
        threading.Timer(0.005, app.stop).start()
        began = time.monotonic()
        assert app.wait(WAIT) and time.monotonic() < began + WAIT, f"step {step}"
        if not interrupted:
            break
    assert step > 5
