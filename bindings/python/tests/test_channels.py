"""Channels on an embedded node."""

import asyncio
from concurrent.futures import ThreadPoolExecutor

import aspen
import pytest
from aspen import aio
from support import WAIT, error_code, rows


def test_messages_arrive_in_order(node):
    with node.subscribe("sensors/*/temp", group=None) as subscription:
        node.publish("sensors/7/temp", "21.5°")
        node.publish_many("sensors/8/temp", iter([b"", bytearray(b"\0\xff")]))
        node.flush()
        first = subscription.next(timeout=WAIT)
        assert (first.channel, first.data, first.publisher) == ("sensors/7/temp", "21.5°".encode(), node.id)
        assert (first.sequence, first.missed) == (1, 0)
        assert [next(subscription).data for _ in range(2)] == [b"", b"\0\xff"]
        with pytest.raises(aspen.DeadlineExceeded, match="sensors.*0.01 s"):
            subscription.next(timeout=0.01)
    assert list(subscription) == []
    with pytest.raises(aspen.Cancelled, match="closed"):
        subscription.next()
    assert node.status().modules["channels"]["published"] == 3


def test_fixtures(node):
    for row in rows("channel", "names"):
        assert error_code(node.publish, row["name"], b"") == row["publish_error"], row
        assert error_code(node.subscribe, row["name"]) == row["subscribe_error"], row
    for row in rows("channel", "matches"):
        with node.subscribe(row["pattern"]) as subscription:
            for channel in row["other"] + row["matching"]:
                node.publish(channel, b"")
            assert [subscription.next(WAIT).channel for _ in row["matching"]] == row["matching"]


def test_bad_arguments(node):
    with pytest.raises(aspen.LimitExceeded, match="4194304"):
        node.publish("a", bytes((4 << 20) + 1))
    with pytest.raises(aspen.InvalidArgument, match="a//b"):
        node.publish("a//b", b"")
    with pytest.raises(aspen.InvalidArgument, match="Unicode"):
        node.subscribe("\ud800")
    with pytest.raises(TypeError, match="must be a list"):
        node.publish_many("a", "text")
    with pytest.raises(TypeError, match="message is dict"):
        node.publish("a", {})
    with pytest.raises(aspen.Unsupported, match="group"):
        node.subscribe("a", group="workers")


@pytest.mark.parametrize("closing", ["subscription", "node"])
def test_threads_share_a_subscription_until_it_closes(embedded, closing):
    with ThreadPoolExecutor(4) as threads, embedded.subscribe("a") as subscription:
        received = threads.map(lambda _: int(subscription.next(WAIT).data), range(200))
        embedded.publish_many("a", map(str, range(200)))
        assert sorted(received) == list(range(200))
        readers = [threads.submit(list, subscription) for _ in range(2)]
        with pytest.raises(aspen.DeadlineExceeded):
            subscription.next(0.05)
        (embedded if closing == "node" else subscription).close()
        assert [reader.result(WAIT) for reader in readers] == [[], []]


def test_a_cancelled_read_loses_nothing(tmp_path):
    async def main():
        async with await aio.open(tmp_path / "node") as node, node.subscribe("a") as subscription:
            for number in range(200):
                reading = asyncio.create_task(subscription.next())
                await asyncio.sleep(0)
                await node.publish("a", str(number))
                reading.cancel()
                await asyncio.wait([reading])
                message = await subscription.next(WAIT) if reading.cancelled() else reading.result()
                assert int(message.data) == number

    asyncio.run(main())
