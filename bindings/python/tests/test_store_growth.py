"""What a store does when its data outgrows a limit."""

import asyncio
import json

import pytest

import aspen
from aspen import aio


def test_the_lease_of_a_put_can_be_used_like_another(tmp_path, request):
    node = aspen.open(tmp_path)
    request.addfinalizer(node.close)
    node.kv.put("session", "ada", ttl=100)
    lease = node.kv.lease(node.kv.get("session").lease)
    assert [one.lease for one in node.kv.leases()] == [lease]
    assert 0 < lease.info().remaining <= 100
    lease.keep_alive()
    node.kv.put("cart", "tea", lease=lease)
    assert list(lease.keys()) == [b"cart", b"session"]
    lease.revoke()
    assert list(node.kv.range("")) == []


def test_an_index_has_large_records_or_names_them(node):
    node.kv.create_index("members", "team/", "json:/members")
    node.kv.put("team/many", json.dumps({"members": [*range(5000), "zoe"]}))
    node.kv.put("team/large", json.dumps({"members": ["zoe"], "about": "x" * 2_000_000}))
    node.kv.put("team/long", json.dumps({"members": ["x" * 5000, "y" * 20_000]}))
    assert len(list(node.kv.scan_index("members", "zoe"))) == 2
    assert len(list(node.kv.scan_index("members", "x" * 5000))) == 1
    with pytest.raises(aspen.LimitExceeded, match="team/long"):
        list(node.kv.scan_index("members"))


def test_a_key_can_be_under_twenty_indexes(node):
    for number in range(20):
        node.kv.create_index(f"field-{number}", "", f"json:/{number}")
    node.kv.put("row", json.dumps(list(range(20))))
    assert len(list(node.kv.scan_index("field-19", 19))) == 1


@pytest.mark.parametrize(("defaults", "unsaid"), [("0.3", "keys"), ("0.4", "all")])
def test_what_a_changed_quota_covers(defaults, unsaid, tmp_path):
    with aspen.open(tmp_path, defaults=defaults) as node:
        for given, expected in (None, "keys"), ("all", "all"), (None, unsaid), ("all", "all"), ("keys", "keys"):
            node.kv.set_quota("shop/", bytes_max=2**20, covers=given)
            assert node.kv.quotas()[0].covers == expected


def test_operations_in_flight_are_a_setting(monkeypatch, tmp_path):
    async def gather():
        async with await aio.open(tmp_path) as node:
            return await asyncio.gather(*(node.kv.put(str(key), "", timeout=60) for key in range(10_000)))

    monkeypatch.setenv("ASPEN_LIMITS", "operations=20000")
    assert len(asyncio.run(gather())) == 10_000
    monkeypatch.setenv("ASPEN_LIMITS", "ops=20000")
    with pytest.raises(aspen.InvalidArgument, match="there are operations"):
        aspen.open(tmp_path)
