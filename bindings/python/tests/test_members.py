"""Members that are removed, and leadership that is handed on."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path
from typing import Any

import aspen
import pytest
from aspen import aio
from cluster import Cluster, InProcessCluster, wait_for_leader

NOTICED_SECONDS = 3  # after which a leader knows that a member is gone


def test_of_a_running_cluster(cluster: Cluster) -> None:
    with aspen.connect(cluster.ticket) as client:
        leader = wait_for_leader(client)
        members = {member.node_id for member in client.status().members}
        chosen = max(members - {leader})
        assert client.transfer_leadership(chosen) == chosen
        assert client.status().leader == chosen
        assert client.transfer_leadership(chosen) == chosen
        anyone = client.transfer_leadership()
        assert anyone in members - {chosen}
        assert client.status().leader == anyone
        with pytest.raises(aspen.NotFound):
            client.transfer_leadership(client.id)

        gone, alive = members - {anyone}
        cluster.kill(gone)
        time.sleep(NOTICED_SECONDS)
        started = time.monotonic()
        with pytest.raises(aspen.DeadlineExceeded, match="no majority"):
            client.remove_member(alive, timeout=3)
        with pytest.raises(aspen.DeadlineExceeded):
            client.transfer_leadership(gone, timeout=1)
        assert time.monotonic() - started < 8
        assert client.remove_member(gone) is True
        assert client.remove_member(gone) is False
        assert {member.node_id for member in client.status().members} == members - {gone}
        with pytest.raises(aspen.NotFound):
            client.transfer_leadership(gone)
        client.kv.put("k", "v")


def test_of_one_member(node: Any) -> None:
    with pytest.raises(aspen.InvalidArgument, match="only voter"):
        node.remove_member(node.id)
    assert node.transfer_leadership(node.id) == node.id
    for wrong in ("", "x", node.id[:-1], node.id + "a", node.id + "\0"):
        with pytest.raises(aspen.InvalidArgument):
            node.remove_member(wrong)
        with pytest.raises(aspen.InvalidArgument):
            node.transfer_leadership(wrong)
    for call in (node.remove_member, node.transfer_leadership):
        with pytest.raises(aspen.InvalidArgument, match="timeout"):
            call(node.id, timeout=0)
        with pytest.raises(TypeError):
            call(1)
    with pytest.raises(aspen.NotFound):
        node.transfer_leadership()
    node.kv.put("k", "v")


def test_a_forced_removal_and_the_recovery_of_a_log(tmp_path: Path) -> None:
    async def recover(ticket: str) -> aspen.LogRecovery:
        async with await aio.connect(ticket) as client:
            return await client.event_log("pair").recover()

    with InProcessCluster(tmp_path) as cluster, aspen.connect(cluster.ticket) as client:
        log = client.event_log("pair")
        gone, survivor = log.configure(replicas=2).nodes
        log.append("kept")
        cluster.kill(gone)
        with pytest.raises(aspen.InvalidArgument, match="pair"):
            client.remove_member(gone)
        assert client.remove_member(gone, force=True) is True
        found = asyncio.run(recover(cluster.ticket))
        [record] = log.read()
        assert (record.data, found[:5]) == (b"kept", (survivor, 1, record.time, 1, 2))


def test_a_store_is_recovered_and_resized(tmp_path: Path) -> None:
    with InProcessCluster(tmp_path) as cluster, aspen.connect(cluster.ticket) as client:
        store = client.create_store("pair", replicas=2)
        store.kv.put("k", "kept")
        placed = next(client.placements())
        assert len(placed) == 8 and placed.bytes > 0
        gone, survivor = placed.nodes
        cluster.kill(gone)
        client.remove_member(gone, force=True)
        found = client.recover_store("pair")
        assert (found.source, found.survivors, found.voters) == (survivor, 1, 2)
        assert store.kv.get("k") is not None
        client.set_store_replicas("pair", 1)
        assert next(client.placements()).replicas == 1


def test_a_log_is_pinned_and_listed(node: Any) -> None:
    node.event_log("orders").append("first")
    node.move_replicas("orders", kind="log", to=[node.id])
    [found] = node.placements(kind="log")
    assert (found.name, found.nodes, found.pinned_nodes) == ("orders", (node.id,), (node.id,))
    assert found.pinned_leader is None
    with pytest.raises(aspen.NotFound):
        node.move_replicas("orders", unpin=True)


def test_what_is_not_lost_is_neither_recovered_nor_forgotten(node: Any) -> None:
    node.event_log("fine").append("x")
    with pytest.raises(aspen.InvalidArgument):
        node.event_log("fine").recover()
    with pytest.raises(aspen.NotFound):
        node.forget_group(7)
    with pytest.raises(aspen.NotFound):
        node.recover_group(7)
    assert list(node.placements(kind="group")) == []
    with pytest.raises(aspen.InvalidArgument, match="only voter"):
        node.remove_member(node.id, force=True)


def test_asyncio(tmp_path: Path) -> None:
    async def main(ticket: str) -> None:
        async with await aio.connect(ticket) as client:
            status = await client.status()
            chosen, gone = [member.node_id for member in status.members if not member.leader]
            assert await client.transfer_leadership(chosen) == chosen
            assert (await client.status()).leader == chosen
            assert await client.transfer_leadership() != chosen
            assert await client.transfer_leadership(chosen) == chosen
            assert await client.remove_member(gone) is True
            assert await client.remove_member(gone) is False
            members = {member.node_id for member in (await client.status()).members}
            assert members == {member.node_id for member in status.members} - {gone}

    with InProcessCluster(tmp_path) as cluster:
        asyncio.run(main(cluster.ticket))
