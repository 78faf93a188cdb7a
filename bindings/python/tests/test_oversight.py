"""What a ticket with only `admin` can do to a team's objects, and what a full quota does to the team's work."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import aspen
import pytest
from support import WAIT, wait_until


@pytest.fixture
def root(tmp_path: Path) -> Iterator[aspen.Node]:
    with aspen.found(tmp_path / "a", "127.0.0.1:0") as node:
        yield node


@pytest.fixture
def team(root: aspen.Node) -> Iterator[aspen.Node]:
    with aspen.connect(root.ticket(prefix="a/")) as node:
        yield node


@pytest.fixture
def admin(root: aspen.Node) -> Iterator[aspen.Node]:
    with aspen.connect(root.ticket(allow=["admin"])) as node:
        yield node


def test_a_protected_prefix_is_read_only(team: aspen.Node, admin: aspen.Node) -> None:
    admin.admin.protect("a/copy/", "a/owner")
    with pytest.raises(aspen.PermissionDenied, match="read-only"):
        team.kv.put("a/copy/1", "x")
    admin.admin.protect("a/copy/", None)
    team.kv.put("a/copy/1", "x")


def test_admin_lists_and_removes_objects_of_every_kind(team: aspen.Node, admin: aspen.Node) -> None:
    team.jobs.submit("a/job", "secret")
    team.queue("a/queue").put("secret")
    team.map("a/map").put("k", "secret")
    team.counter("a/counter").add(1)
    team.sequence("a/sequence").next()
    team.registry.register("a/service", "host:1")
    held = team.lock("a/lock")
    listed = admin.admin.objects("a/")
    assert [one.kind for one in listed] == ["job-kind", "counter", "lock", "map", "queue", "sequence", "service"]
    assert admin.admin.objects() == listed
    assert admin.admin.objects("b/") == []
    with pytest.raises(aspen.WrongKind):
        admin.admin.remove_object("map", "a/lock")
    with pytest.raises(aspen.PermissionDenied):
        team.admin.remove_object("lock", "a/lock")
    for one in listed:
        admin.admin.remove_object(one.kind, one.name)
    wait_until(lambda: admin.admin.objects() == [])
    with pytest.raises(aspen.Fenced):
        held.release()
    removed = {entry.target for entry in admin.admin.audit() if entry.action == "object-remove"}
    assert removed == {one.name for one in listed}


def test_admin_uses_the_usual_calls_but_reads_no_values(team: aspen.Node, admin: aspen.Node) -> None:
    job = team.jobs.submit("a/job", "secret")
    team.jobs.schedule("a/job", "secret", every=600)
    team.queue("a/queue").put("secret")
    team.registry.register("a/service", "host:1", metadata={"password": "secret"})
    team.kv.put("a/key", "secret")
    assert [info.id for info in admin.jobs.list()] == [job.id]
    assert [info.kind for info in admin.jobs.schedules()] == ["a/job"]
    assert [(one.address, one.metadata) for one in admin.registry.lookup("a/service")] == [("host:1", {})]
    seen = admin.jobs.get(job.id)
    for read in (seen.info, seen.logs, seen.result, admin.queue("a/queue").try_take, lambda: admin.kv.get("a/key")):
        with pytest.raises(aspen.PermissionDenied):
            read()
    with pytest.raises(aspen.PermissionDenied):
        admin.jobs.submit("a/job")
    assert seen.cancel()
    admin.jobs.unschedule("a/job")
    admin.queue("a/queue").delete()
    admin.kv.delete("a/key")
    assert team.kv.get("a/key") is None
    assert [entry.action for entry in admin.admin.audit()] == ["object-remove-from"] * 3 + ["key-delete"]


def test_a_hook_is_audited_but_not_its_progress(team: aspen.Node, admin: aspen.Node) -> None:
    admin.jobs.hook("a/changed", prefix="a/")
    team.kv.put("a/key", "v")
    wait_until(lambda: list(team.jobs.list("a/changed")))
    admin.jobs.unhook("a/changed")
    assert [(entry.action, entry.target, entry.detail) for entry in admin.admin.audit()] == [
        ("hook-set", "a/changed", '"default" for the prefix "a/"'),
        ("hook-remove", "a/changed", '"default"'),
    ]


def test_under_a_full_quota_producers_fail_and_triggers_wait(root: aspen.Node, team: aspen.Node) -> None:
    root.kv.set_quota("a/", bytes_max=100_000, covers="all")
    team.jobs.schedule("a/tick", bytes(40_000), every=0.1)
    wait_until(lambda: team.jobs.schedules()[0].refused >= 2)
    assert len(list(team.jobs.list("a/tick"))) == 2
    for produce in (lambda: team.jobs.submit("a/job"), lambda: team.queue("a/queue").put("x")):
        with pytest.raises(aspen.QuotaExceeded):
            produce()
    root.jobs.hook("a/changed", prefix="b/")
    root.kv.put("b/key", "v")
    wait_until(lambda: re.search(r"^aspen_job_hooks_errors_total\S* [1-9]", root.metrics(), re.MULTILINE))
    root.admin.remove_object("job-kind", "a/tick")
    wait_until(lambda: len(list(team.jobs.list("a/changed"))) == 1)


def test_a_workflow_waits_for_its_quota(root: aspen.Node, team: aspen.Node, caplog: pytest.LogCaptureFixture) -> None:
    ran = []

    def step(number: int) -> bytes:
        ran.append(number)
        return bytes(1_000_000)

    def flow(_: Any, steps: Any) -> bytes:
        for number in range(6):
            steps.step("large", step, number)
        return bytes(60_000)

    root.kv.set_quota("a/", bytes_max=100_000, covers="all")
    with team.jobs.workflow("a/flow", flow):
        aspen.log_to_logging("warn")
        try:
            job = team.jobs.submit("a/flow")
            wait_until(lambda: "a worker of job kind a/flow waits" in caplog.text)
        finally:
            aspen.log_to_logging("off")
        root.kv.set_quota("a/", bytes_max=100_000_000, covers="all")
        assert len(job.result(WAIT)) == 60_000
    assert (ran, job.info().attempt) == ([*range(6)], 1)
