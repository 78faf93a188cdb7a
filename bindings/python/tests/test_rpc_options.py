"""Streamed requests, typed handlers and the options of calls and services, on an embedded node."""

import asyncio
import functools
import io
import itertools
import pickle
import queue
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass

import aspen
import pytest
from aspen import aio
from support import WAIT, error_code, rows, wait_until

TRACE = {"traceparent": f"00-{'a1' * 16}-{'b2' * 8}-01", "tracestate": "a=1"}


@dataclass
class Point:
    x: int


def test_annotations_are_checked(embedded, caplog):
    def move(step, point: "Point"):
        return Point(point.x + step)

    def size(data: bytes):
        return len(data)

    def unchecked(request: complex):
        return request

    embedded.serve("s", {"move": functools.partial(move, 1), "size": size, "unchecked": unchecked})
    assert embedded.call("s.move", Point(1)) == {"x": 2}
    assert embedded.call("s.size", b"\xff") == 1
    assert error_code(embedded.call, "s.size", "text") == error_code(embedded.call, "s.move", b"") == "BAD_REQUEST"
    assert embedded.call("s.unchecked", 1) == 1 and "not checked" in caplog.text


def test_only_the_trace_context_is_passed_on(embedded):
    embedded.serve("s", {"inner": lambda _: aspen.current_call().headers, "outer": lambda _: embedded.call("s.inner")})
    assert embedded.call("s.outer", headers=TRACE | {"secret": "x"}) == TRACE
    assert embedded.call("s.outer") == {}
    for row in rows("rpc", "traceparents"):
        headers = TRACE | {"traceparent": row["text"]}
        for target in "s.inner", "s.outer":
            assert embedded.call(target, headers=headers) == (headers if row["kept"] else {})


def test_bad_options_name_their_cause(embedded):
    for options, error, text in [
        ({"retries": 3}, TypeError, "attempts_max"),
        ({"routing": "random"}, aspen.InvalidArgument, "nearest"),
        ({"routing": "nearest", "key": "k"}, aspen.InvalidArgument, "key"),
        ({"hedge_after": 1}, aspen.InvalidArgument, "idempotency key"),
        ({"attempts_max": 101}, aspen.LimitExceeded, "at most 100"),
        ({"provider": "x"}, aspen.InvalidArgument, "node id"),
        ({"headers": {"a": 1}}, TypeError, "header 'a'"),
        ({"headers": {"a": "x" * 20_000}}, aspen.LimitExceeded, "headers"),
    ]:
        with pytest.raises(error, match=text):
            embedded.call("s.m", **options)
    assert error_code(embedded.serve, "s", {"m": len}, queue_max=1) == "INVALID_ARGUMENT"


def test_a_request_is_paced_and_may_be_answered_early(node):
    node.serve("s", {"first": next, "deaf": lambda _: aspen.current_call().wait_cancelled()})
    assert node.call("s.first", itertools.count(7)) == 7
    assert node.call("s.first", io.BytesIO(bytes(5 << 20))) == bytes(1 << 18)
    made = itertools.count()
    with pytest.raises(aspen.DeadlineExceeded):
        node.call("s.deaf", (bytes(1 << 18) for _ in made), timeout=0.2)
    assert next(made) <= 5


@pytest.mark.parametrize(("size", "error"), [(None, TypeError), (5 << 20, aspen.LimitExceeded)])
def test_a_broken_request_never_looks_complete(embedded, size, error):
    seen = queue.Queue()

    def read(parts):
        seen.put(next(parts))
        seen.put(error_code(list, parts))

    def parts():
        yield 1
        assert seen.get(timeout=WAIT) == 1
        yield bytes(size)

    embedded.serve("s", {"read": read})
    with pytest.raises(error):
        embedded.call("s.read", parts())
    assert seen.get(timeout=WAIT) == "CANCELLED"


def test_async_calls_end_when_their_source_stalls_or_fails(tmp_path):
    async def count(parts):
        return len([part async for part in parts])

    async def after(seconds):
        yield await asyncio.sleep(seconds)

    async def main():
        async with asyncio.timeout(WAIT), await aio.open(tmp_path / "node") as node:
            await node.serve("s", {"count": count}, concurrency_max=1, queue_max=1)
            with pytest.raises(aspen.DeadlineExceeded):
                await node.call("s.count", after(3600), timeout=0.1)
            with pytest.raises(TypeError):
                await node.call("s.count", after("never"))
            assert await node.call("s.count", after(0)) == 1  # the cancelled handlers have freed their place

    asyncio.run(main())


def test_a_call_that_may_have_run_is_retried_only_with_a_key(embedded):
    keys = []

    def flaky(_):
        call = aspen.current_call()
        keys.append(call.idempotency_key)
        return call.wait_cancelled() if keys.count(call.idempotency_key) == 1 else len(keys)

    embedded.serve("s", {"flaky": flaky})
    call = functools.partial(embedded.call, "s.flaky", attempts_max=20, attempt_timeout=0.2)
    assert error_code(call) == "DEADLINE_EXCEEDED"
    assert call(idempotency_key="k") == call(idempotency_key="k")
    assert keys.count(None) <= 1 and keys.count("k") >= 2


def test_shed_calls_can_be_retried_and_drain_waits(embedded):
    started, release = threading.Event(), threading.Event()
    service = embedded.serve("s", {"m": lambda _: started.set() or release.wait(WAIT)}, concurrency_max=1, grace=WAIT)
    with ThreadPoolExecutor() as threads:
        first = threads.submit(embedded.call, "s.m")
        assert started.wait(WAIT)
        with pytest.raises(aspen.Overloaded, match="shed") as caught:
            embedded.call("s.m")
        assert caught.value.applied == "no"
        second = threads.submit(embedded.call, "s.m", attempts_max=100)
        with pytest.raises(TimeoutError):
            second.result(0.1)
        assert error_code(service.drain, timeout=0.05) == "DEADLINE_EXCEEDED"
        embedded.serve("s", {"m": lambda _: "successor"})
        release.set()
        service.drain()
        assert (first.result(), second.result()) == (True, "successor")


def test_the_breaker_opens_on_failures_but_not_on_statuses(embedded):
    def invert(number):
        if number is None:
            raise aspen.StatusError(404, "no number")
        return 1 / number

    embedded.serve("s", {"invert": invert})
    call = functools.partial(error_code, embedded.call, "s.invert", breaker_failures=2, breaker_cooldown=3600)
    assert [call(number) for number in (None, None, 0, 0, 1)] == ["REMOTE_ERROR"] * 4 + ["UNAVAILABLE"]
    with pytest.raises(aspen.RemoteError) as caught:
        embedded.call("s.invert")
    assert pickle.loads(pickle.dumps(caught.value)).status == 404
    wait_until(lambda: call(0, breaker_cooldown=0.1) == "UNAVAILABLE")
    wait_until(lambda: call(1, breaker_cooldown=0.1) is None)
