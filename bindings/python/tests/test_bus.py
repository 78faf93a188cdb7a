"""The event bus in memory. cross_lang_tests/live/test_bus.py runs the other back ends."""

import asyncio
import gc
import threading

import aspen
import pytest
from aspen import aio
from support import rows


def test_filters_follow_the_fixtures(node):
    bus = node.bus("b")
    bus.emit_batch(event.encode() for event in rows("bus", "events"))
    bus.flush()
    for case in rows("bus", "valid"):
        assert [event.offset for event in bus.poll(filter=case["filter"])] == case["matches"], case
    for case in rows("bus", "invalid"):
        with pytest.raises(aspen.InvalidArgument, match=case["reason"]):
            bus.poll(filter=case["filter"])


def test_bad_input_emits_nothing(node):
    bus = node.bus("b")
    with pytest.raises(aspen.InvalidArgument, match="event 2 of the batch is not JSON"):
        bus.emit_batch([1, b"{"])
    with pytest.raises(aspen.LimitExceeded):
        bus.emit("x" * 1_000_000)
    with pytest.raises(TypeError, match="must be a list"):
        bus.emit_batch({"a": 1})
    with pytest.raises(aspen.InvalidArgument, match="needs a nonce file"):
        bus.emit(1, sequence=1)
    with pytest.raises(aspen.InvalidArgument, match="cursor is not valid"):
        bus.poll("17")
    with pytest.raises(aspen.NotFound, match="another bus"):
        bus.poll(node.bus("other").poll().cursor)
    with pytest.raises(aspen.InvalidArgument, match="name is not valid") as refused:
        node.bus("redis://:secret@127.0.0.1")
    assert "secret" not in str(refused.value)
    assert bus.statistics().emitted == 0


def test_a_nonce_file_has_one_producer_at_a_time(node, tmp_path):
    path = tmp_path / "nonce"
    with node.bus("b", nonce_file=path) as bus:
        with pytest.raises(aspen.InUse):
            node.bus("b", nonce_file=path)
        with pytest.raises(aspen.InvalidArgument, match="needs a sequence number"):
            bus.emit("a")
        bus.emit_batch(["a", "b"], sequence=1)
        with pytest.raises(aspen.InvalidArgument, match="is not above 2"):
            bus.emit("b", sequence=2)
    path.write_bytes(b"\xef\xbb\xbf" + path.read_bytes().replace(b"\n", b"\r\n"))
    with node.bus("b", nonce_file=path) as bus:
        bus.emit_batch(["b", "c"], sequence=2)
    assert [event.value for event in node.bus("b").poll()] == ["a", "b", "c"]
    path.write_text("notes")
    with pytest.raises(aspen.InvalidArgument, match="is not a nonce file"):
        node.bus("b", nonce_file=path)
    assert path.read_text() == "notes"


def test_a_subscription_keeps_its_bus_open_and_ends_with_it(node):
    subscription = node.bus("b").subscribe("end", {"n": {"$gt": 1}})
    gc.collect()
    with pytest.raises(aspen.DeadlineExceeded):
        subscription.next(timeout=0.01)
    bus = node.bus("b")
    bus.emit_batch({"n": n} for n in range(3))
    assert subscription.next(timeout=10).value == {"n": 2}
    idle = bus.subscribe("end")
    closing = threading.Timer(0.02, bus.close)
    closing.start()
    assert list(idle) == []
    closing.join()
    with pytest.raises(aspen.Cancelled, match="closed"):
        bus.emit(1)


def test_asyncio(tmp_path):
    async def main():
        async with await aio.open(tmp_path / "node") as node, node.bus("b", buffer_bytes=200) as bus:
            await asyncio.gather(*(bus.emit(n) for n in range(50)), bus.emit_batch([50]), bus.flush())
            page = await bus.poll(limit=50)
            assert ([event.value for event in page], page.more) == (list(range(50)), True)
            async with bus.subscribe(page.cursor) as subscription:
                assert (await subscription.next()).value == 50
            assert (await bus.statistics()).stored == 51

    asyncio.run(main())
