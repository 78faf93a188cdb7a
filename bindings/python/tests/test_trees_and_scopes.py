"""Nested supervisors, shutdown times and scopes."""

import asyncio
import subprocess
import sys
import threading
import time

import aspen
import aspen.aio
import pytest
from aspen import Child, Supervisor
from in_store import preamble
from support import WAIT, Counter, wait_until


def exits(group):
    return {member.name: member.exits for member in group.members() if member.phase == "running"}


def test_a_nested_supervisor_escalates(embedded):
    embedded.daemons.register("counter", Counter)
    inner = Supervisor("in", [Child("counter", "x")], restarts_max=1, backoff=0.001)
    shop = embedded.daemons.supervise("shop", [Child("counter", "a"), inner], strategy="one_for_all", backoff=0.001)
    child = embedded.daemons.get("shop/in/x")
    for total, expected in ((b"1", {"shop/a": 0, "shop/in/x": 1}), (b"2", {"shop/a": 1, "shop/in/x": 2})):
        child.kill()
        assert child.call("1") == total
        assert exits(shop) == expected


def test_children_come_and_go(node):
    node.daemons.register("counter", Counter)
    shop = node.daemons.supervise("shop", [Child("counter", "a")], strategy="one_for_all")
    shop.add(Supervisor("pool"))
    shop.add(Child("counter", "pool/1"))
    with pytest.raises(aspen.AlreadyExists, match="pool/1"):
        shop.add(Child("counter", "pool/1"))
    assert exits(shop) == {"shop/a": 0, "shop/pool/1": 0}
    shop.remove("pool")
    assert [member.name for member in shop.members()] == ["shop/a"]
    assert exits(shop) == {"shop/a": 0}
    with pytest.raises(aspen.NotFound):
        node.daemons.get("shop/pool/1")
    with pytest.raises(aspen.NotFound, match="no child"):
        shop.remove("pool")
    shop.stop()
    node.daemons.supervise("shop", [Child("counter", "a")])
    with pytest.raises(aspen.NotFound, match="has stopped"):
        shop.remove("a")


def test_a_failure_is_logged_with_its_stack(embedded, caplog):
    embedded.daemons.register("counter", Counter)
    with pytest.raises(aspen.RemoteError):
        embedded.daemons.spawn("counter", "c1").call("x")
    assert "daemon 'c1' failed" in caplog.text and "in process" in caplog.text


def test_a_shutdown_time_is_used_and_enforced(embedded):
    closed, entered, release = [], threading.Event(), threading.Event()

    class Slow(Counter):
        def process(self, event):
            entered.set()
            release.wait(WAIT)

        def on_control(self, event):
            closed.append(event.kind)

    embedded.daemons.register("slow", Slow)
    children = [Child("slow", "first"), Child("slow", "hung", shutdown=0.05), Child("slow", "idle", shutdown=WAIT)]
    shop = embedded.daemons.supervise("shop", children, strategy="rest_for_one")
    shop.remove("idle")
    assert closed == ["shutdown"]
    hung = embedded.daemons.get("shop/hung")
    with hung.exits() as ended:
        hung.send("1")
        assert entered.wait(WAIT)
        embedded.daemons.get("shop/first").kill()
        assert "shutdown time" in ended.next(WAIT).message
    release.set()


def test_a_scope_waits_for_what_it_cancels(embedded):
    started, returned = threading.Event(), threading.Event()

    def work(_):
        started.set()
        wait_until(lambda: aspen.current_job().cancelled)
        time.sleep(0.05)
        returned.set()

    embedded.daemons.register("counter", Counter)
    with embedded.jobs.worker("work", work), embedded.scope() as scope:
        running, waiting = scope.submit("work"), scope.submit("work", delay=3600)
        assert scope.spawn("counter", "c1").call("2") == b"2"
        assert started.wait(WAIT)
        scope.close()
        assert returned.is_set()
    assert [running.info().state, waiting.info().state] == ["cancelled"] * 2
    assert embedded.daemons.list() == []


def test_a_scope_with_asyncio(tmp_path):
    async def main():
        async with await aspen.aio.open(tmp_path / "db") as node:
            async with node.scope() as scope:
                job = await scope.submit("work")
            assert (await job.info()).state == "cancelled"

    asyncio.run(main())


OWNER = """
import sys, aspen
scope = aspen.connect(sys.argv[1]).scope(lease=2)
scope.spawn("counter", "c1")
print(scope.submit("work").id, flush=True)
sys.stdin.read()
"""


def test_a_killed_owner_leaves_nothing(tmp_path):
    with aspen.found(tmp_path / "db", listen="127.0.0.1:0") as node:
        node.daemons.register("counter", Counter)
        command = [sys.executable, "-c", preamble() + OWNER, node.ticket()]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as owner:
            job = node.jobs.get(owner.stdout.readline().strip())
            owner.kill()
        with pytest.raises(aspen.Cancelled):
            job.result(WAIT)
        wait_until(lambda: node.daemons.list() == [])
