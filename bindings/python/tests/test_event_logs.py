"""Event logs on an embedded node, blocking and with asyncio."""

import asyncio
from datetime import UTC, datetime

import aspen
import pytest
from aspen import aio


def data_of(records):
    return [record.data for record in records]


def test_records_are_read_from_an_offset_a_time_or_a_cursor(node):
    log = node.event_log("orders")
    assert list(log.read()) == []
    assert log.append(b"\0\xff") == 0
    assert log.append_many(["", "c"]) == (1, 2, 0, 3)
    records = list(log.read(start=0))
    assert [record[:2] for record in records] == [(0, b"\0\xff"), (1, b""), (2, b"c")]
    assert data_of(log.read(2)) == [b"c"]
    assert data_of(log.read(since=records[1].time)) == [b"", b"c"]
    assert data_of(log.read(since=datetime(2200, 1, 1, tzinfo=UTC))) == []
    log.save_cursor("billing", 2)
    assert (data_of(log.read(cursor="billing")), log.cursors()) == ([b"c"], {"billing": 2})
    log.delete_cursor("billing")
    assert len(list(log.read(cursor="billing"))) == 3
    with log.read("end", follow=True) as reader:
        with pytest.raises(aspen.DeadlineExceeded):
            reader.next(timeout=0.01)
        log.append("d")
        assert reader.next(timeout=30).offset == 3


def test_appends_can_be_conditional_or_idempotent(node):
    log = node.event_log("orders")
    assert log.append("a", expected_offset=0) == 0
    with pytest.raises(aspen.Fenced):
        log.append("b", expected_offset=0)
    assert log.append("b", producer="p", sequence=1) == 1
    assert log.append_many(["b", "c"], producer="p", sequence=1)[1:] == (1, 1, 3)
    assert (log.last_sequence("p"), data_of(log.read())) == (2, [b"a", b"b", b"c"])
    log.append("other")
    assert [log.append("d", producer="p", sequence=number) for number in (3, 3, 2)] == [4, 4, None]


def test_retention_is_set_reported_and_lifted(node):
    log = node.event_log("orders")
    info = log.configure(durability="interval", sync_interval=0.5, records_max=2, age_max=3600)
    assert (info.durability, info.sync_interval, info.records_max, info.age_max) == ("interval", 0.5, 2, 3600)
    log.append_many(["x"] * 4)
    with pytest.raises(aspen.Compacted) as removed:
        list(log.read(0))
    assert removed.value.first == 2
    assert log.configure(records_max=None, age_max=None)[7:10] == (None, None, None)
    assert log.trim(3).first == 3
    assert [(one.name, one.first, one.end, one.leader) for one in node.event_logs()] == [("orders", 3, 4, node.id)]
    log.delete()
    with pytest.raises(aspen.NotFound):
        log.info()


def test_bad_arguments_are_refused(node):
    log = node.event_log("orders")
    for call, error in [
        (lambda: log.append(bytes(aspen.LIMITS["EVENT_LOG_RECORD_BYTES"] + 1)), aspen.LimitExceeded),
        (lambda: log.append("a", producer="p"), aspen.InvalidArgument),
        (lambda: log.append_many("ab"), TypeError),
        (lambda: log.read(-1), aspen.InvalidArgument),
        (lambda: log.read(0, cursor="c"), aspen.InvalidArgument),
        (lambda: log.read(since=float("nan")), aspen.InvalidArgument),
        (lambda: log.configure(durability="disk"), aspen.InvalidArgument),
        (lambda: log.configure(max_age=1), TypeError),
        (lambda: node.event_log("a b").append("x"), aspen.InvalidArgument),
    ]:
        with pytest.raises(error):
            call()
    assert node.event_logs() == []


def test_concurrent_appends_keep_their_order(tmp_path):
    async def main():
        async with await aio.open(tmp_path) as node:
            log = node.event_log("orders")
            assert await asyncio.gather(*(log.append(str(n)) for n in range(100))) == list(range(100))
            assert [int(record.data) async for record in log.read()] == list(range(100))

    asyncio.run(main())
