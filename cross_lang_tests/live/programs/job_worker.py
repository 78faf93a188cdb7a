"""Runs the jobs "square", and the workflow "fragile", which kills this process after each step that it runs."""

import os
import signal
import time

import aspen


def square(number: int) -> list[object]:
    print(number, flush=True)
    time.sleep(0.01)
    return [number * number, aspen.current_job().attempt, "python"]


def fragile(steps: int, flow: aspen.Workflow) -> int:
    ran: list[int] = []

    def run(step: int) -> int:
        print(f"step {step}", flush=True)
        ran.append(step)
        return step

    total = 0
    for step in range(steps):
        total += flow.step("add", run, step)
        if ran:
            os.kill(os.getpid(), signal.SIGKILL)
    return total


with aspen.connect() as node:
    node.jobs.workflow("fragile", fragile, lease=1)
    node.jobs.worker("square", square, concurrency=4, lease=1).wait()
