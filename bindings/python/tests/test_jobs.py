"""Jobs, workflows, schedules and hooks, mostly on an embedded node."""

import asyncio
import threading
from datetime import UTC, datetime

import aspen
import pytest
from aspen import aio
from support import WAIT, short, unknown_number, wait_until


def test_a_job_reports_its_result_progress_and_log(node):
    def double(payload):
        aspen.current_job().progress(40, "halfway")
        aspen.current_job().log("first\nsecond\0" + "é" * 600)
        return payload * 2

    jobs = [node.jobs.submit("double", payload, dedup_id=str(payload)) for payload in (21, b"\xff", 21)]
    assert [short(job.id) for job in jobs] == ["double/1", "double/2", "double/1"]
    with pytest.raises(aspen.DeadlineExceeded, match="it is ready, but kind double has no worker"):
        jobs[0].result(timeout=0.2)
    with node.jobs.worker("double", double):
        assert [job.result(WAIT) for job in jobs] == [42, b"\xff\xff", 42]
    info = jobs[0].info()
    assert (info.state, info.payload, info.note, info.worker, info.attempt) == ("succeeded", 21, "halfway", node.id, 1)
    assert "".join(line.text for line in jobs[0].logs(after=1)).endswith("é" * 600)
    assert [(kind.name, kind.succeeded) for kind in node.jobs.kinds()] == [("double", 2)]


def test_a_handler_in_the_process_gets_no_job_with_rights(embedded):
    jobs = embedded.jobs
    confined = [jobs.submit("k", allow=["kv-read:ci/"], secrets=["PW=prod/db"], paths=["/srv:rw"], tags=["a"])]
    confined += jobs.submit_many("k", [1, 2], allow=[])
    with jobs.worker("k", lambda payload: payload, tags=["a"]):
        assert jobs.submit("k", 3).result(WAIT) == 3
        assert [(job.info().state, list(job.info().tags)) for job in confined[:2]] == [("ready", ["a"]), ("ready", [])]
    with pytest.raises(aspen.InvalidArgument, match="VARIABLE=VAULT/NAME"):
        jobs.submit("k", secrets=["prod/db"])
    with pytest.raises(aspen.LimitExceeded, match="17 paths"):
        jobs.submit("k", paths=["/a"] * 17)


def test_a_failed_job_is_inspectable_and_fails_its_dependents(embedded):
    def fail(permanent):
        raise (aspen.PermanentError if permanent else ValueError)("no")

    jobs = embedded.jobs
    retried, rejected = jobs.submit_many("fail", [False, True], backoff=0)
    dependent = jobs.submit("other", after=[retried])
    with jobs.worker("fail", fail):
        messages = "after 3 attempts: ValueError: no", f"{rejected.id} failed: PermanentError: no"
        for job, message in zip((retried, rejected), messages, strict=True):
            with pytest.raises(aspen.RemoteError, match=message):
                job.result(WAIT)
    with pytest.raises(aspen.RemoteError, match=f"its dependency {retried.id} failed"):
        dependent.result(WAIT)
    assert [short(info.id) for info in jobs.list(state="failed")] == ["fail/1", "fail/2", "other/1"]


def test_a_cancellation_and_a_timeout_reach_the_handler(embedded):
    started, stopped = threading.Event(), []

    def wait(_):
        started.set()
        stopped.append(aspen.current_job().wait_cancelled(WAIT))

    with embedded.jobs.worker("wait", wait):
        job = embedded.jobs.submit("wait")
        assert started.wait(WAIT)
        assert [job.cancel(), job.cancel()] == [True, False]
        with pytest.raises(aspen.Cancelled, match=f"{job.id} was cancelled"):
            job.result(WAIT)
        with pytest.raises(aspen.RemoteError, match="timed out"):
            embedded.jobs.submit("wait", attempt_timeout=0.2, attempts_max=1).result(WAIT)
    assert set(stopped) == {True}


def test_a_large_result_is_a_blob(embedded):
    with embedded.jobs.worker("large", lambda size: ["x" * size]):
        job = embedded.jobs.submit("large", 3 << 20)
        assert job.result(WAIT) == ["x" * (3 << 20)]
    assert job.info().result_blob


def test_a_workflow_resumes_after_sleeps_and_compensates_in_reverse(embedded):
    calls = []

    def trip(fails, flow):
        for name in "flight", "hotel", "hotel":
            flow.step(name, lambda name: calls.append(name) or len(calls), name, compensate=calls.append)
            flow.sleep(0.001)
        if fails:
            raise aspen.PermanentError("no car")
        return "booked"

    with embedded.jobs.workflow("trip", trip):
        with pytest.raises(aspen.RemoteError, match="no car"):
            embedded.jobs.submit("trip", True).result(WAIT)
        assert calls == ["flight", "hotel", "hotel", 3, 2, 1]
        assert embedded.jobs.submit("trip", False, attempts_max=1).result(WAIT) == "booked"


def test_a_compensation_gets_the_recorded_value_and_only_a_failed_one_is_repeated(embedded):
    calls = []

    def undo(value):
        calls.append(value)
        if len(calls) == 2:
            raise ValueError("later")

    def trip(_, flow):
        for name in "flight", "hotel":
            flow.step(name, lambda name: [name], name, compensate=undo).append("changed")
        raise aspen.PermanentError("no car")

    with embedded.jobs.workflow("trip", trip), pytest.raises(aspen.RemoteError, match="attempts: PermanentError"):
        embedded.jobs.submit("trip", backoff=0).result(WAIT)
    assert calls == [["hotel"], ["flight"], ["flight"]]


def test_async_handlers_are_cancelled_and_async_workflows_compensated(tmp_path):
    async def main():
        started, events = asyncio.Queue(), []

        async def hang(_):
            try:
                await started.put(None)
                await asyncio.sleep(WAIT)
            finally:
                events.append("stopped")

        async def order(_, flow):
            await flow.step("pay", asyncio.sleep, 0, 7, compensate=events.append)
            await started.put(None)
            await flow.sleep(3600)

        async with await aio.open(tmp_path) as node:
            for kind, worker in ("hang", node.jobs.worker("hang", hang)), ("order", node.jobs.workflow("order", order)):
                async with worker:
                    job = await node.jobs.submit(kind)
                    await started.get()
                    await job.cancel()
                    with pytest.raises(aspen.Cancelled):
                        await job.result(WAIT)
        assert events == ["stopped", 7]

    asyncio.run(main())


def test_a_schedule_and_a_hook_submit_jobs(node):
    jobs = node.jobs
    jobs.schedule("tick", "payload", every=0.1, priority=-3)
    jobs.schedule("tick", cron="@daily", time_zone="Europe/Berlin", name="night")
    jobs.hook("changed", prefix="docs/")
    for key in 'docs/"a"', b"docs/\xff", "other":
        node.kv.put(key, "v")
    wait_until(lambda: len(list(jobs.list("changed"))) == 2 and list(jobs.list("tick")))
    first, second = (jobs.get(info.id).info().payload for info in jobs.list("changed"))
    assert (first["event"], first["key"], second["key_hex"]) == ("put", 'docs/"a"', "646f63732fff")
    assert first["revision"] < second["revision"]
    assert [(one.name, one.every, one.cron) for one in jobs.schedules()] == [
        ("default", 0.1, None),
        ("night", None, "@daily"),
    ]
    assert (next(jobs.list("tick")).priority, jobs.hooks()) == (-3, [("changed", "default", False, b"docs/")])
    for remove, kind in (jobs.unschedule, "tick"), (jobs.unhook, "changed"):
        remove(kind)
        with pytest.raises(aspen.NotFound):
            remove(kind)


def test_a_hook_reports_a_new_member(tmp_path):
    with aspen.found(tmp_path / "a", "127.0.0.1:0") as node:
        node.jobs.hook("members", members=True)
        with aspen.join(tmp_path / "b", "127.0.0.1:0", node.ticket()) as joiner:
            wait_until(lambda: list(node.jobs.list("members")))
            change = node.jobs.get(next(node.jobs.list("members")).id).info().payload
            assert (change["event"], change["added"], change["removed"]) == ("members", [joiner.id], [])
            assert set(change["members"]) == {node.id, joiner.id}


def test_cron_follows_a_zone_beyond_its_listed_transitions(embedded):
    ticks = embedded.jobs.cron_ticks(
        "30 2 * * *", 2, time_zone="Europe/Berlin", after=datetime(2100, 3, 27, 12, tzinfo=UTC)
    )
    assert ticks == [datetime(2100, 3, 28, 1, tzinfo=UTC), datetime(2100, 3, 29, 0, 30, tzinfo=UTC)]


def test_bad_input_names_its_cause(embedded):
    jobs, unknown = embedded.jobs, f"k/{unknown_number(embedded)}"
    for call, message in [
        (lambda: jobs.submit("two words"), "job kind name"),
        (lambda: jobs.submit(""), "is empty"),
        (lambda: jobs.submit("k", priority=101), "-100 to 100"),
        (lambda: jobs.submit("k", bytes(2**20 + 1)), "blob's digest"),
        (lambda: jobs.submit_many("k", [1] * 1001), "at most 1000 jobs"),
        (lambda: jobs.submit("k", after=[unknown]), f"dependency {unknown} does not exist"),
        (lambda: jobs.get("17").result(), "KIND/NUMBER"),
        (lambda: jobs.get(unknown).logs(), "does not exist"),
        (lambda: list(jobs.list(state="done")), "not a job state"),
        (lambda: jobs.schedule("k"), "either an interval or a cron"),
        (lambda: jobs.schedule("k", every=0.01), "at least 100 ms"),
        (lambda: jobs.schedule("k", cron="* * * * *", time_zone="../etc/passwd"), "Europe/Berlin"),
        (lambda: jobs.worker("k", print, lease=0.01), "100 ms to 365 days"),
    ]:
        with pytest.raises(aspen.AspenError, match=message):
            call()
    with pytest.raises(TypeError, match="unknown option 'retries'"):
        jobs.submit("k", retries=1)
    assert jobs.kinds() == []
