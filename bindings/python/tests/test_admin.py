"""Forced actions, signatures and the audit log."""

import asyncio
import time

import aspen
import pytest
from aspen import aio
from in_store import STORE
from support import Counter


@pytest.fixture
def member(tmp_path):
    with aspen.found(tmp_path / "a", "127.0.0.1:0") as node:
        yield node


def test_an_eviction_signed_offline(member, tmp_path):
    ticket = member.ticket()
    with aspen.open(tmp_path / "offline") as offline, aspen.connect(ticket) as other:
        member.daemons.register("counter", Counter)
        daemon = member.daemons.spawn("counter", "c")
        daemon.call("5")
        other.daemons.register("counter", Counter)
        pair = offline.admin.generate_key()
        assert pair.secret not in repr(pair)
        other.store("").admin.force("operators", required=1, keys=[pair.key])
        with pytest.raises(aspen.PermissionDenied, match="signatures of 1"):
            other.admin.force("evict", "c")
        with pytest.raises(TypeError, match="dryrun"):
            other.admin.force("evict", "c", dryrun=True)
        plan = other.admin.force("evict", "c", to=other.id, dry_run=True)
        assert (plan.daemons, plan.required, plan.applied, daemon.info().host) == (["c"], 1, False, member.id)
        assert offline.admin.inspect(plan.request).arguments == f"to {other.id}"
        assert other.admin.submit(plan.request, [offline.admin.sign(plan.request, pair.secret)]).applied
        assert (daemon.call("1"), daemon.info().host) == (b"6", other.id)
        entry = member.admin.audit()[-1]
        assert (entry.action, entry.target, entry.by, entry.signers) == ("evict", "c", other.id, [pair.key])
        assert entry.ticket == aspen.inspect_ticket(ticket).id
        assert entry.time == pytest.approx(time.time(), abs=60)


def test_asyncio_on_an_embedded_node(tmp_path):
    async def freeze():
        async with await aio.open(tmp_path) as node:
            pair = await node.admin.generate_key()
            await node.store("").admin.force("operators", required=1, keys=[pair.key])
            assert await node.admin.operators() == aspen.Operators(1, [pair.key])
            request = (await node.admin.force("freeze", duration=60, dry_run=True)).request
            assert (await node.admin.inspect(request)).arguments == "for 60 s"
            await node.admin.submit(request, [await node.admin.sign(request, pair.secret)])
            return [entry.action for entry in await node.admin.audit()]

    assert asyncio.run(freeze()) == (["freeze"] if STORE else ["operators", "freeze"])


@pytest.mark.parametrize(
    "command",
    [
        lambda node: node.admin.force("freeze"),
        lambda node: node.admin.submit("", []),
        lambda node: node.revoke(node.id),
        lambda node: node.revoke_member(node.id),
    ],
)
def test_a_daemon_cannot_issue(member, command):
    class Issuing(Counter):
        def process(self, event):
            command(member)

    member.daemons.register("issuing", Issuing)
    with pytest.raises(aspen.RemoteError, match="cannot issue operator commands"):
        member.daemons.spawn("issuing", "d").call()
