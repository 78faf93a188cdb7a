"""Signals, children, parallel steps, changed code and new runs of workflows."""

import asyncio
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any

import aspen
import pytest
from aspen import aio
from support import WAIT, wait_until


def events(job: aspen.Job) -> list[tuple[str, str, Any]]:
    return [(event.kind, event.name, event.value) for event in job.history() if event.kind != "attempt"]


def park(node: aspen.Node, function: Callable[[Any, aspen.Workflow], object]) -> aspen.Job:
    """A run of kind "order" that waits for a signal."""
    with node.jobs.workflow("order", function, strict=True):
        job = node.jobs.submit("order")
        wait_until(lambda: any(event.kind == "wait" for event in job.history()))
    return job


def test_signals_are_kept_in_order_across_timeouts_and_new_runs(node: aspen.Node) -> None:
    def collect(items: list[int], flow: aspen.Workflow) -> list[int]:
        if len(items) == 3:
            return items
        with pytest.raises(aspen.DeadlineExceeded, match="signal other did not arrive"):
            flow.wait("other", 0.001)
        flow.continue_as_new([*items, flow.wait("item", returns=int)])

    job = node.jobs.submit("collect", [], attempts_max=1)
    job.signal("item", 1)
    job.signal("item", 2)
    with node.jobs.workflow("collect", collect, strict=True):
        wait_until(lambda: job.info().payload == [1, 2] and ("wait", "item", None) in events(job))
        assert events(job) == [("wait", "other", None), ("timeout", "other", None), ("wait", "item", None)]
        with pytest.raises(aspen.DeadlineExceeded, match="waits for the signal item"):
            job.result(0.2)
        job.signal("item", 3)
        assert job.result(WAIT) == [1, 2, 3]
    with pytest.raises(aspen.InvalidArgument, match="has ended"):
        job.signal("item", 4)
    with pytest.raises(aspen.LimitExceeded, match="at most 65536"):
        job.signal("item", bytes(65537))


def test_children_hold_no_slot_report_failures_and_end_with_their_parent(embedded: aspen.Node) -> None:
    def tree(depth: int, flow: aspen.Workflow) -> object:
        if depth == 0:
            return "x" * 70_000
        if depth < 0:
            raise aspen.PermanentError("negative")
        flow.start("unserved")
        with pytest.raises(aspen.RemoteError, match="failed: PermanentError: negative"):
            flow.child("tree", -1)
        return flow.child("tree", depth - 1)

    with embedded.jobs.workflow("tree", tree, strict=True):
        assert embedded.jobs.submit("tree", 2, attempts_max=1).result(WAIT) == "x" * 70_000
    wait_until(lambda: [info.state for info in embedded.jobs.list("unserved")] == ["cancelled"] * 2)


def test_a_job_that_waits_for_its_own_full_worker_fails(embedded: aspen.Node) -> None:
    with embedded.jobs.worker("tree", lambda depth: depth and embedded.jobs.submit("tree", 0).result()):
        with pytest.raises(aspen.RemoteError, match=r"tree/\d+ cannot start.*flow.child"):
            embedded.jobs.submit("tree", 1, attempts_max=1).result(WAIT)


def test_of_parallel_steps_only_the_failed_one_runs_again(embedded: aspen.Node) -> None:
    calls: list[str] = []
    both = threading.Barrier(2, timeout=WAIT)

    def book(name: str) -> str:
        calls.append(name)
        if calls.count(name) == 1:
            both.wait()
            if name == "flight":
                raise ConnectionError("down")
        return name.upper()

    def trip(_: None, flow: aspen.Workflow) -> object:
        return flow.parallel({"flight": lambda: book("flight"), "hotel": lambda: book("hotel")})

    with embedded.jobs.workflow("trip", trip, strict=True):
        job = embedded.jobs.submit("trip", backoff=0)
        assert job.result(WAIT) == {"flight": "FLIGHT", "hotel": "HOTEL"}
    assert sorted(calls) == ["flight", "flight", "hotel"]
    assert [(event.attempt, event.kind) for event in job.history()] == [
        (1, "attempt"),
        (1, "step"),
        (1, "failure"),
        (2, "attempt"),
        (2, "step"),
    ]


def test_a_step_beside_one_that_fails_is_recorded_and_compensated(tmp_path: Path) -> None:
    async def main() -> None:
        undone: list[int] = []
        failed = asyncio.Event()

        async def slow() -> int:
            await failed.wait()
            return 7

        def refuse() -> None:
            raise aspen.PermanentError("no")

        async def trip(_: None, flow: aio.Workflow) -> None:
            try:
                await asyncio.gather(flow.step("a", refuse), flow.step("b", slow, compensate=undone.append))
            finally:
                failed.set()

        async with await aio.open(tmp_path) as node, node.jobs.workflow("trip", trip, strict=True):
            with pytest.raises(aspen.RemoteError, match=r"trip/\d+ failed: PermanentError: no"):
                await (await node.jobs.submit("trip")).result(WAIT)
        assert undone == [7]

    asyncio.run(main())


@pytest.mark.parametrize("cancels", [False, True])
def test_a_renamed_step_pauses_the_run_until_the_code_declares_it(embedded: aspen.Node, cancels: bool) -> None:
    effects: list[str] = []

    def release(name: str, former: str = "") -> Callable[[Any, aspen.Workflow], object]:
        def order(_: None, flow: aspen.Workflow) -> object:
            if former:
                flow.renamed(former, name)
            flow.step(name, effects.append, "charge", compensate=lambda _: effects.append("refund"))
            return flow.wait("go")

        return order

    job = park(embedded, release("charge"))
    with embedded.jobs.workflow("order", release("pay"), strict=True):
        job.cancel() if cancels else job.signal("go", 1)
        wait_until(lambda: job.info().error.startswith("paused"))
    assert (job.info().state, effects) == ("delayed", ["charge"])
    assert '"charge"' in job.info().error
    with embedded.jobs.workflow("order", release("pay", "charge"), strict=True):
        job.retry()
        wait_until(lambda: job.info().finished)
    expected = ("cancelled", "it was cancelled", ["charge", "refund"]) if cancels else ("succeeded", "", ["charge"])
    assert (job.info().state, job.info().error, effects) == expected


def test_a_version_is_false_only_for_runs_that_had_passed_it(embedded: aspen.Node) -> None:
    def second(_: None, flow: aspen.Workflow) -> object:
        insured = flow.version("insure") and flow.step("insure", lambda: True)
        flow.wait("go")
        return insured

    old = park(embedded, lambda _, flow: flow.wait("go"))
    new = park(embedded, second)
    with embedded.jobs.workflow("order", second, strict=True):
        for job in old, new:
            job.signal("go")
        assert [old.result(WAIT), new.result(WAIT)] == [False, True]
    assert events(new)[:2] == [("version", "insure", None), ("step", "insure", True)]


def test_a_result_that_has_no_space_says_so(embedded: aspen.Node) -> None:
    blob_quotas = embedded.store("").kv
    blob_quotas.set_quota("large", bytes_max=50_000, covers="all")
    with embedded.jobs.worker("large", lambda _: bytes(100_000)):
        job = embedded.jobs.submit("large")
        wait_until(lambda: job.info().note)
        with pytest.raises(aspen.DeadlineExceeded, match="its result waits for free space"):
            job.result(0.2)
        blob_quotas.set_quota("large")
        assert job.result(WAIT) == bytes(100_000)
    assert job.info().note == ""
