"""Restores into a running cluster, and the upgrade hold."""

import asyncio
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from pathlib import Path

import aspen
import pytest
from aspen import aio


@pytest.fixture
def member(tmp_path: Path) -> Iterator[aspen.Node]:
    with aspen.found(tmp_path / "member", "127.0.0.1:0") as node:
        yield node


def test_a_store_is_restored_unless_the_backup_omits_it(member: aspen.Node, tmp_path: Path) -> None:
    backup = tmp_path / "backup"
    member.create_store("orders").kv.put("k", "v")
    member.create_store("scratch")
    with pytest.raises(TypeError, match="omit_stores"):
        member.backup(backup, omit_stores="scratch")
    member.backup(backup, omit_stores=["scratch"])

    with pytest.raises(aspen.AlreadyExists):
        member.store_restore("orders", backup)
    with pytest.raises(aspen.NotFound):
        member.store_restore("scratch", backup, new_name="other")
    restored = member.store_restore("orders", backup, new_name="copy")
    assert (restored.logs, restored.blobs, restored.omitted) == (0, 0, [])
    assert abs(datetime.now(UTC) - restored.time) < timedelta(minutes=10)
    assert [entry.value for entry in member.store("copy").kv.range()] == [b"v"]


def test_a_log_is_restored(member: aspen.Node, tmp_path: Path) -> None:
    member.event_log("payments").append("first")
    member.backup(tmp_path / "backup")
    second = member.event_log("payments").append("second")
    assert member.event_log_restore("payments", tmp_path / "backup", new_name="copy").logs == 1
    assert member.event_log("copy").append("second") == second


def test_an_upgrade_is_held_until_it_is_finished(member: aspen.Node) -> None:
    member.upgrade_hold()
    assert member.upgrade_status() == aspen.UpgradeState(held=True)
    member.upgrade_finish()
    assert not member.upgrade_status().held


def test_asyncio_restores_and_holds(tmp_path: Path) -> None:
    async def main() -> None:
        backup = tmp_path / "backup"
        async with await aio.found(tmp_path / "member", "127.0.0.1:0") as node:
            await (await node.create_store("orders")).kv.put("k", "v")
            await node.create_store("scratch")
            await node.event_log("payments").append("first")
            manifest = await node.backup(backup, omit_stores=["scratch"])
            assert [each["name"] for each in manifest["omitted"]] == ["scratch"]
            await node.store_restore("orders", backup, new_name="copy")
            assert [entry.value async for entry in node.store("copy").kv.range()] == [b"v"]
            assert (await node.event_log_restore("payments", backup, new_name="refunds")).logs == 1
            await node.upgrade_hold()
            assert (await node.upgrade_status()).held
            await node.upgrade_finish()
            assert not (await node.upgrade_status()).held

    asyncio.run(main())
