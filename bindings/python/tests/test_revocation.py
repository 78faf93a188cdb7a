"""What a revoked program and its peers see."""

import asyncio

import aspen
import pytest
from aspen import aio
from in_store import listed
from support import WAIT, Counter, wait_until


@pytest.fixture
def admin(tmp_path):
    with aspen.found(tmp_path / "a", "127.0.0.1:0") as node:
        yield node


def test_everything_open_ends(admin, caplog):
    ticket = admin.ticket()
    with aspen.connect(ticket) as lost, aspen.connect(admin.ticket()) as peer:
        watch, subscription = lost.kv.watch("k"), lost.subscribe("news")
        lost.serve("echo", {"say": lambda request: request})
        lost.daemons.register("counter", Counter)
        daemon = peer.daemons.spawn("counter", "c")
        assert peer.call("echo.say", 1) == 1
        entry = admin.revoke(ticket)
        assert peer.revocations() == [entry]
        assert (entry.id, entry.by) == (aspen.inspect_ticket(ticket).id, admin.id)
        for wait in (lambda: subscription.next(timeout=WAIT), lambda: next(watch), lambda: lost.publish("news", b"")):
            with pytest.raises(aspen.PermissionDenied, match="was revoked"):
                wait()
        wait_until(lambda: caplog.text.count(f"{entry.id} was revoked;") >= 2)
        with pytest.raises(aspen.AspenError):
            peer.call("echo.say", 1, timeout=0.2)
        with pytest.raises(aspen.AspenError):
            daemon.call(b"1", timeout=0.2)


def test_stopped_work_is_listed_and_stays_stopped_in_a_restored_network(admin, tmp_path):
    ticket = admin.ticket(allow=["admin", "job", "daemon"])
    admin.daemons.register("counter", Counter)
    admin.daemons.spawn("counter", "kept")
    with aspen.connect(ticket) as lost:
        lost.daemons.spawn("counter", "lost")
        lost.jobs.schedule("lost", every=0.1)
        lost.jobs.hook("lost", prefix="k")
        delayed = lost.jobs.submit("later", delay=600)
        admin.jobs.hook("kept", prefix="k")
        admin.revoke(ticket)
        with pytest.raises(aspen.PermissionDenied, match="was revoked"):
            lost.wait_revoked()
    assert sorted(admin.belongings(ticket), key=lambda one: one.kind == "daemon") == [
        aspen.Belonging("schedule", listed("lost default"), "stopped"),
        aspen.Belonging("hook", listed("lost default"), "stopped"),
        aspen.Belonging("job", listed(delayed.id), "cancelled"),
        aspen.Belonging("daemon", listed("lost"), "kept without timers and outputs"),
    ]
    before = len(list(admin.jobs.list("lost")))
    admin.backup(tmp_path / "backup")
    with aspen.found(tmp_path / "b", "127.0.0.1:0", restore_from=tmp_path / "backup") as restored:
        wait_until(lambda: restored.kv.put("k", "v") and len(list(restored.jobs.list("kept"))) >= 3)
        wait_until(lambda: restored.jobs.schedules()[0].next is None)
        assert len(list(restored.jobs.list("lost"))) == before
        restored.daemons.register("counter", Counter)
        assert [restored.daemons.get(name).call(b"1") for name in ("kept", "lost")] == [b"1", b"1"]
        assert not restored.daemons.get("kept").info().problem
        assert "was revoked" in restored.daemons.get("lost").info().problem


def test_revoking_a_member_with_asyncio(admin, tmp_path):
    async def revoke(member):
        async with await aio.connect(admin.ticket()) as node:
            result = await node.revoke_member(member)
            assert await node.revoke(member) in await node.revocations()
            return result

    ticket = admin.ticket()
    with aspen.join(tmp_path / "b", "127.0.0.1:0", ticket) as member:
        assert asyncio.run(revoke(member.id)) == aspen.RevokedMember([member.id, aspen.inspect_ticket(ticket).id], "")
