"""Inner scopes and deadlines, and jobs in supervisors, links and monitors."""

import asyncio
import gc
import queue
from pathlib import Path

import aspen
import aspen.aio
import pytest
from aspen import Child, JobChild
from support import WAIT, Counter, wait_until


def test_a_scope_ends_its_inner_scopes_and_its_groups(node: aspen.Node) -> None:
    node.daemons.register("counter", Counter)
    node.daemons.spawn("counter", "parent")
    with node.scope(name="outer") as outer:
        inner = outer.scope(name="inner")
        job = inner.submit("work")
        groups = [
            inner.fork_group("parent", "a", 1),
            outer.replica_group("counter", "b", 2),
            outer.standby_group("counter", "c", 2),
            outer.supervise("d", [Child("counter", "x"), JobChild("work", "y")]),
        ]
        assert [group.kind for group in groups] == [group.info().kind for group in groups]
        assert groups[1].call("2") == b"2"
    assert job.info().error == 'it was cancelled, because the scope "inner" has ended'
    assert node.daemons.groups() == []
    inner.close()
    with pytest.raises(aspen.InvalidArgument, match="closed"):
        inner.submit("work")


def test_a_scope_does_not_fork_a_successor(embedded: aspen.Node) -> None:
    embedded.daemons.register("counter", Counter)
    old = embedded.daemons.spawn("counter", "parent")
    embedded.daemons.get("parent").stop()
    embedded.daemons.spawn("counter", "parent")
    with embedded.scope() as scope, pytest.raises(aspen.NotFound):
        scope.fork_group(old, "forks", 1)


def test_inner_scopes_and_those_with_deadlines_need_no_reference(embedded: aspen.Node) -> None:
    outer, inner = embedded.scope(), embedded.scope().scope()
    jobs = [outer.scope().submit("work"), inner.submit("work"), embedded.scope(deadline=3600).submit("work")]
    forgotten = embedded.scope().submit("work")
    gc.collect()
    with pytest.raises(aspen.Cancelled):
        forgotten.result(WAIT)
    assert [job.info().state for job in jobs] == ["ready"] * 3


def test_scopes_that_have_ended_do_not_add_up(embedded: aspen.Node) -> None:
    for _ in range(1100):
        embedded.scope(deadline=1e-9)
        with embedded.scope() as outer:
            inner = outer.scope(deadline=3600)
    with pytest.raises(aspen.InvalidArgument, match="closed"):
        inner.submit("work")


def test_a_deadline_ends_inner_work(embedded: aspen.Node) -> None:
    with embedded.scope(name="request", deadline=0.5) as scope:
        with pytest.raises((aspen.Cancelled, aspen.DeadlineExceeded), match=r"the deadline of the scope .* has passed"):
            scope.scope(deadline=3600).submit("work").result(WAIT)
        with pytest.raises(aspen.DeadlineExceeded, match='"request"'):
            scope.submit("work")


def test_a_supervisor_restarts_a_failed_job(node: aspen.Node) -> None:
    seen = []

    def stage(payload: object) -> None:
        seen.append(payload)
        if len(seen) == 1:
            raise ValueError("once")

    line = node.daemons.supervise("line", [JobChild("stage", "a", {"n": 1}, shutdown=1)], backoff=0.001)
    wait_until(lambda: line.members()[0].phase == "waiting")
    with node.jobs.worker("stage", stage):
        wait_until(lambda: line.members()[0].last_exit == "normal")
        line.add(JobChild("stage", "b", b"raw", attempts_max=2, attempt_timeout=WAIT))
        wait_until(lambda: line.members()[1].last_exit == "normal")
    assert seen == [{"n": 1}, {"n": 1}, b"raw"]
    assert [(member.job, member.exits) for member in line.members()] == [("stage/2", 2), ("stage/3", 1)]
    with pytest.raises(aspen.LimitExceeded, match="payload"):
        line.add(JobChild("stage", "c", bytes(65537)))


def test_an_exit_reaches_linked_jobs_daemons_and_workflows(embedded: aspen.Node) -> None:
    sources: queue.Queue[str] = queue.Queue()

    class Watcher(Counter):
        def on_exit(self, event: aspen.DaemonEvent) -> None:
            sources.put(event.source)

    embedded.daemons.register("watcher", Watcher)
    first, linked, unlinked = (embedded.jobs.submit("work") for _ in range(3))
    flow = embedded.jobs.submit("watch")
    first.link(linked)
    first.link(unlinked)
    unlinked.unlink(first)
    flow.link(linked, trap=True)
    embedded.daemons.spawn("watcher", "w").monitor(linked)
    first.cancel()
    with pytest.raises(aspen.Cancelled, match=f"its link to {first.id}"):
        linked.result(WAIT)
    assert sources.get(timeout=WAIT) == linked.id
    with embedded.jobs.workflow("watch", lambda _, flow: flow.wait("exit")):
        exit = flow.result(WAIT)
    assert (exit["name"], exit["reason"]) == (linked.id, "linked")
    assert unlinked.info().state == "ready"


def test_with_asyncio(tmp_path: Path) -> None:
    async def main() -> None:
        async with await aspen.aio.open(tmp_path / "db") as node:
            other = await node.jobs.submit("work")
            async with node.scope() as outer, outer.scope(name="inner", deadline=3600) as inner:
                await other.link(await inner.submit("work"))
                line = await inner.supervise("line", [JobChild("work", "a")])
                assert [member.name for member in await line.members()] == ["line/a"]
            with pytest.raises(aspen.Cancelled, match='"inner" has ended'):
                await other.result(WAIT)
            assert await node.daemons.groups() == []

    asyncio.run(main())
