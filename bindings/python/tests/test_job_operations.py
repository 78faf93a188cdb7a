"""Stopping workers, finding out why jobs fail or wait, and retrying, pausing, listing and purging them."""

import asyncio
import contextlib
import os
import threading
from datetime import timedelta
from pathlib import Path
from typing import Any

import aspen
import pytest
from aspen import aio
from in_store import marked
from support import WAIT, short, wait_until


def test_a_drain_finishes_short_jobs_and_hands_back_long_ones(embedded: aspen.Node) -> None:
    jobs, finish, stopped = embedded.jobs, threading.Event(), threading.Event()
    started = threading.Semaphore(0)

    def handle(long: bool) -> None:
        started.release()
        if not long:
            finish.wait(WAIT)
        elif aspen.current_job().wait_cancelled(WAIT):
            stopped.set()

    short, long, waiting = jobs.submit_many("k", [False, True, False], attempts_max=1)
    worker = jobs.worker("k", handle, 2)
    assert started.acquire(timeout=WAIT) and started.acquire(timeout=WAIT)
    patient = threading.Thread(target=worker.drain, args=(WAIT,))
    patient.start()
    worker.close()
    finish.set()
    short.result(WAIT)
    assert worker.drain(0) == 1
    patient.join()
    assert stopped.wait(WAIT)
    assert [(job.info().state, job.info().attempt) for job in (long, waiting)] == [("ready", 0)] * 2
    assert long.failures() == []


@pytest.mark.parametrize("ending", ["node", "event loop"])
def test_closing_hands_back_running_jobs(tmp_path: Path, ending: str) -> None:
    async def start() -> aio.Node:
        started = asyncio.Event()

        async def hang(_: object) -> None:
            started.set()
            await asyncio.sleep(WAIT)

        node = await aio.open(tmp_path)
        await node.jobs.worker("k", hang)
        await node.jobs.submit("k", attempts_max=1)
        await started.wait()
        if ending == "node":
            await node.close()
        return node

    asyncio.run(asyncio.run(start()).close())
    with aspen.open(tmp_path) as node:
        info = node.jobs.get(next(node.jobs.list("k")).id).info()
    assert (info.state, info.attempt, info.error) == ("ready", 0, "")


@pytest.mark.parametrize("ending", [KeyboardInterrupt, SystemExit])
def test_an_interrupted_block_waits_for_its_handlers(embedded: aspen.Node, ending: type[BaseException]) -> None:
    started = threading.Event()

    def handle(_: object) -> None:
        started.set()
        aspen.current_job().wait_cancelled(0.2)

    job = embedded.jobs.submit("k")
    with contextlib.suppress(ending), embedded.jobs.worker("k", handle):
        assert started.wait(WAIT)
        raise ending
    assert job.info().state == "succeeded"


def test_each_failure_keeps_its_causes_and_a_retry_keeps_the_id(node: Any, caplog: pytest.LogCaptureFixture) -> None:
    def mail(_: object) -> dict[str, str]:
        job = aspen.current_job()
        if job.attempt > 2:
            return job.headers
        raise ValueError("é" * 10_000 * (job.attempt - 1) + "not sent") from ConnectionError("smtp refused")

    job = node.jobs.submit("mail", attempts_max=2, backoff=0, headers={"tenant": "shop"})
    with node.jobs.worker("mail", mail):
        with pytest.raises(aspen.RemoteError, match="after 2 attempts"):
            job.result(WAIT)
        job.retry()
        assert job.result(WAIT) == job.info().headers == {"tenant": "shop"}
    first, second = job.failures()
    assert (first.attempt, first.error, first.worker) == (1, "ValueError: not sent", node.id)
    for text in first.trace, second.trace, "\n".join(line.text for line in job.logs()), caplog.text:
        assert all(part in text for part in ("smtp refused", "in mail", "not sent"))
    assert "bytes omitted" in second.trace and len(second.trace.encode()) <= 16 << 10
    with pytest.raises(aspen.InvalidArgument, match="it has succeeded"):
        job.retry()


def test_a_timeout_names_what_the_job_waits_for(embedded: aspen.Node) -> None:
    jobs, finish = embedded.jobs, threading.Event()

    def holdup(job: aspen.Job) -> str:
        with pytest.raises(aspen.DeadlineExceeded) as raised:
            job.result(0.05)
        assert "quorum" not in str(raised.value)
        return str(raised.value)

    first, second = jobs.submit_many("k", [1, 2])
    assert [jobs.pause("k"), jobs.pause("k"), jobs.kinds()[0].paused] == [True, False, True]
    assert (len(first.info()), len(jobs.kinds()[0])) == (18, 10)  # programs unpack them
    with jobs.worker("k", lambda _: finish.wait(WAIT)):
        assert "kind k is paused" in holdup(first)
        assert jobs.resume("k")
        wait_until(lambda: first.info().state == "running")
        assert f"(pid {os.getpid()} on " in holdup(first)
        assert f"is busy with {first.id}" in holdup(second)
        assert f"its dependency {first.id}, which is running" in holdup(jobs.submit("other", after=[first]))
        assert "delayed for another" in holdup(jobs.submit("k", delay=3600))
        finish.set()
        second.result(WAIT)
        assert "no free worker has its tags gpu" in holdup(jobs.submit("k", tags=["gpu"]))


def test_a_list_has_a_limit_a_span_and_an_order(embedded: aspen.Node) -> None:
    jobs, times = embedded.jobs, []
    for kind in "bab":
        times.append(jobs.submit(kind).info().submitted)
        threading.Event().wait(0.003)  # times are in milliseconds
    jobs.submit_many("c", [0] * 300)

    def ids(*arguments: Any, **options: Any) -> list[str]:
        return [short(info.id) for info in jobs.list(*arguments, **options)]

    assert ids(limit=3) == ["a/1", "b/1", "b/2"]
    assert ids(order="oldest", limit=4) == ["b/1", "a/1", "b/2", "c/1"]
    assert ids(order="newest", limit=2) == ["c/300", "c/299"]
    assert ids(order="newest", since=times[1])[-2:] == ["b/2", "a/1"]
    assert ids(before=times[2]) == ["a/1", "b/1"]
    assert [len(ids()), len(ids("c", limit=250)), len(ids("c", order="newest"))] == [303, 250, 300]


def test_a_purge_frees_blobs_that_no_other_job_needs(embedded: aspen.Node) -> None:
    jobs = embedded.jobs
    with jobs.worker("k", lambda letter: letter * 100_000):
        done = []
        for letter in "aba":
            done.append(jobs.submit("k", letter))
            done[-1].result(WAIT)
            threading.Event().wait(0.003)
    shared, own, last = (job.info() for job in done)
    assert shared.result_blob and own.result_blob and own.finished
    waiting = jobs.submit("k")
    assert jobs.purge("k", "failed") == 0
    assert jobs.purge("k", before=own.finished + timedelta(milliseconds=1)) == 2
    pins = [embedded.blobs.stat(digest).pins for digest in (shared.result_blob, own.result_blob)]
    assert pins == [[marked("k")], []]
    assert jobs.get(last.id).result(WAIT) == "a" * 100_000
    assert jobs.purge("k") == 1
    assert [info.id for info in jobs.list()] == [waiting.id]
    with pytest.raises(aspen.InvalidArgument, match="cancel them first"):
        jobs.purge("k", "ready")  # type: ignore[arg-type]
