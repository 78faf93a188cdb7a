"""Workflows whose steps come in no fixed order."""

import threading

import aspen
import pytest

WAIT = 120


def test_a_cancelled_loop_is_compensated_when_its_interrupted_step_comes_first(embedded):
    began, resume, undone = threading.Event(), threading.Event(), []

    def pay(name):
        if name == "b" and not began.is_set():
            began.set()
            resume.wait(WAIT)
        return name

    def loop(order):
        return lambda _, flow: [flow.step(f"pay-{name}", pay, name, compensate=undone.append) for name in order]

    worker = embedded.jobs.workflow("pay", loop("ab"), strict=True)
    job = embedded.jobs.submit("pay")
    assert began.wait(WAIT)
    worker.drain(0.01)
    resume.set()
    job.cancel()
    with embedded.jobs.workflow("pay", loop("ba"), strict=True), pytest.raises(aspen.Cancelled):
        job.result(WAIT)
    assert undone == ["b", "a"]
    assert not [line.text for line in job.logs() if "paused" in line.text]
