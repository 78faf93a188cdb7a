"""How streaming calls end: closes, stalled sources, and handlers whose callers have gone."""

import asyncio
import contextvars
import queue
import sqlite3
import threading
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from aspen import aio
from aspen._rpc import _rpc_server
from support import WAIT, error_code, wait_until


def endless(_):
    yield from (1, 2, 3)
    aspen.current_call().wait_cancelled(WAIT)


def in_thread(function):
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(function).result()


@pytest.fixture
def release():
    event = threading.Event()
    yield event
    event.set()


@pytest.fixture
def current(tmp_path):
    with aspen.open(tmp_path / "current", defaults="0.4") as opened:
        yield opened


def test_only_the_thread_that_closes_a_stream_leaves_it_quietly(embedded):
    embedded.serve("s", {"endless": endless, "short": lambda _: iter([1])})
    stream = embedded.call_stream("s.endless")
    assert [stream.close() or part for part in stream] == [1]
    assert in_thread(lambda: error_code(list, stream)) == "CANCELLED"

    stream = embedded.call_stream("s.endless")
    assert next(stream) == 1
    in_thread(stream.close)
    assert error_code(list, stream) == "CANCELLED"
    stream.close()
    assert error_code(list, stream) == "CANCELLED"

    stream = embedded.call_stream("s.short")
    assert list(stream) == [1]
    in_thread(stream.close)
    assert list(stream) == []
    with pytest.raises(EOFError):
        stream.next()


def test_only_the_task_that_closes_a_stream_leaves_it_quietly(tmp_path):
    async def read(stream):
        return [part async for part in stream]

    async def close(stream):
        stream.close()

    async def main():
        async with asyncio.timeout(WAIT), await aio.open(tmp_path / "node") as node:
            await node.serve("s", {"endless": endless})
            stream = await node.call_stream("s.endless")
            assert [await stream.close() or part async for part in stream] == [1]
            with pytest.raises(StopAsyncIteration):
                await asyncio.wait_for(anext(stream), WAIT)
            loop = asyncio.get_running_loop()
            for cut in lambda it: loop.call_soon(it.close), lambda it: loop.create_task(close(it)):
                stream = await node.call_stream("s.endless")
                assert await anext(stream) == 1
                cut(stream)
                with pytest.raises(aspen.Cancelled):
                    await read(stream)

    asyncio.run(main())


def test_a_duplex_call_that_is_left_does_not_look_finished(embedded):
    seen = queue.Queue()

    def read(parts):
        yield next(parts)
        seen.put(error_code(list, parts))

    embedded.serve("s", {"read": read})
    with embedded.call_duplex("s.read") as call:
        call.send(1)
        assert call.next() == 1
    assert seen.get(timeout=WAIT) == "CANCELLED"


def test_an_upload_ends_while_its_source_waits(current, release):
    seen = queue.Queue()

    def stalled():
        yield 1
        release.wait()

    def broken():
        yield 1
        assert seen.get(timeout=WAIT) == 1
        raise KeyError("source")

    def read(parts):
        seen.put(next(parts))
        seen.put(error_code(list, parts))

    current.serve("s", {"first": next, "sum": sum, "read": read})
    assert current.call("s.sum", iter(range(5))) == 10
    assert current.call("s.first", stalled()) == 1
    assert error_code(current.call, "s.sum", stalled(), timeout=0.1) == "DEADLINE_EXCEEDED"
    with pytest.raises(KeyError, match="source"):
        current.call("s.read", broken())
    assert seen.get(timeout=WAIT) == "CANCELLED"


def test_a_source_can_stay_on_its_thread(embedded, current):
    database = sqlite3.connect(":memory:")
    for node, options in (embedded, {}), (current, {"source_thread": False}):
        node.serve("s", {"list": list})
        assert node.call("s.list", database.execute("select 1 union select 2"), **options) == [[1], [2]]
    database.close()


@pytest.mark.parametrize(
    ("waits_for", "concurrency_max"), [("subscription", None), ("subscription", 1), ("event", None)]
)
def test_abandoned_streams_do_not_block_their_method(embedded, monkeypatch, release, waits_for, concurrency_max):
    monkeypatch.setattr(_rpc_server, "METHOD_THREADS_MAX", 1)

    def watch(_):
        with embedded.subscribe("quiet") as messages:
            yield 1
            yield messages.next() if waits_for == "subscription" else release.wait()

    embedded.serve("s", {"watch": watch}, concurrency_max=concurrency_max, queue_max=4 if concurrency_max else 0)
    for _ in range(4):
        with embedded.call_stream("s.watch", timeout=WAIT) as stream:
            assert stream.next() == 1


def test_a_handler_that_has_not_returned_keeps_its_place_under_a_limit(embedded, release):
    cancelled = threading.Event()

    def compute(_):
        yield 1
        aspen.current_call().wait_cancelled(WAIT)
        cancelled.set()
        release.wait()

    embedded.serve("s", {"compute": compute}, concurrency_max=1)
    with embedded.call_stream("s.compute") as stream:
        assert stream.next() == 1
    assert cancelled.wait(WAIT)
    assert error_code(embedded.call_stream, "s.compute") == "OVERLOADED"
    release.set()
    wait_until(lambda: error_code(embedded.call_stream, "s.compute") is None)


def test_background_work_and_writes_outlive_an_abandoned_stream(embedded):
    outcomes = queue.Queue()

    def watch(_):
        with embedded.subscribe("quiet") as messages, ThreadPoolExecutor(1) as thread:
            yield 1
            outcomes.put(error_code(messages.next))
            outcomes.put(error_code(embedded.kv.put, "left", "yes"))
            outcomes.put(thread.submit(contextvars.copy_context().run, error_code, messages.next, 0.05).result())

    embedded.serve("s", {"watch": watch})
    with embedded.call_stream("s.watch") as stream:
        assert stream.next() == 1
    assert [outcomes.get(timeout=WAIT) for _ in range(3)] == ["CANCELLED", None, "DEADLINE_EXCEEDED"]


@pytest.mark.parametrize("in_app", [False, True])
@pytest.mark.parametrize(
    ("defaults", "options", "inherits"),
    [
        ("0.3", {}, False),
        ("0.4", {}, True),
        ("0.4", {"inherit_deadline": True}, True),
        ("0.4", {"inherit_deadline": False}, False),
        ("0.4", {"inherit_lifetime": False}, False),
        ("0.3", {"inherit_lifetime": True}, True),
    ],
)
def test_the_defaults_decide_what_a_handler_inherits(tmp_path, in_app, defaults, options, inherits):
    contexts = []

    def keep(_):
        contexts.append((aspen.current_call(), contextvars.copy_context()))

    with aspen.open(tmp_path / "node", defaults="0.3" if in_app else defaults) as node:
        app = aspen.App(defaults=defaults)
        app.method("s.keep")(keep)
        app.service("s", **options)
        with app.start(node) if in_app else node.serve("s", {"keep": keep}, **options):
            node.call("s.keep")
        [(call, context)] = contexts
        wait_until(lambda: call._as_parent is None or call._as_parent.ended)
        wait_until(lambda: context.run(error_code, node.kv.put, "k", "v") == ("CANCELLED" if inherits else None))
