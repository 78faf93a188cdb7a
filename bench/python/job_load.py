"""The worker and the client of bench/jobs, for aspen and for Celery."""

import argparse
import importlib
import json
import os
import sys
import time
from collections import deque
from collections.abc import Callable
from typing import Any

Submit = Callable[[list[int]], list[Callable[[], object]]]  # returns a function per job that waits for its result

WARM_UP_SECONDS = 0.5


def report(**line: object) -> None:
    os.write(1, json.dumps(line).encode() + b"\n")  # Celery redirects sys.stdout


def echo(number: int) -> int:
    return number


def with_aspen(target: str, works: bool) -> Submit:
    jobs = importlib.import_module("aspen").connect(target).jobs
    if works:
        worker = jobs.worker("echo", echo, concurrency=256)
        report(ready=True)
        worker.wait()
    return lambda numbers: [job.result for job in jobs.submit_many("echo", numbers)]


def with_celery(target: str, works: bool) -> Submit:
    celery: Any = importlib.import_module("celery")
    app = celery.Celery(broker=target, backend=target)
    app.conf.update(task_acks_late=True, worker_prefetch_multiplier=256, broker_connection_retry_on_startup=True)
    task = app.task(name="echo")(echo)
    if works:
        importlib.import_module("celery.signals").worker_ready.connect(lambda **_: report(ready=True), weak=False)
        app.worker_main("--quiet worker --pool solo --without-gossip --without-mingle --without-heartbeat".split())

    def submit(numbers: list[int]) -> list[Callable[[], object]]:
        results = celery.group(map(task.s, numbers))().results if len(numbers) > 1 else [task.delay(*numbers)]
        return [result.get for result in results]

    return submit


def run_for(seconds: float, submit: Submit, window: int, batch: int) -> list[float]:
    """Returns the latency of each job, once all have finished."""
    unfinished: deque[tuple[int, float, Callable[[], object]]] = deque()
    latencies, submitted, end = [], 0, time.monotonic() + seconds
    while (now := time.monotonic()) < end or unfinished:
        if now < end and len(unfinished) + batch <= window:
            numbers = list(range(submitted, submitted := submitted + batch))
            unfinished += ((number, now, wait) for number, wait in zip(numbers, submit(numbers), strict=True))
            continue
        number, start, wait = unfinished.popleft()
        if wait() != number:
            raise SystemExit(f"job {number} has a wrong result")
        latencies.append(time.monotonic() - start)
    return sorted(latencies)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", choices=["aspen", "celery"])
    parser.add_argument("role", choices=["work", "submit"])
    parser.add_argument("--target", required=True)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--window", type=int, default=1)
    parser.add_argument("--batch", type=int, default=1)
    arguments = parser.parse_args()
    submit = (with_aspen if arguments.system == "aspen" else with_celery)(arguments.target, arguments.role == "work")
    run_for(WARM_UP_SECONDS, submit, arguments.window, arguments.batch)
    report(measuring=True)
    start = time.monotonic()
    latencies = run_for(arguments.seconds, submit, arguments.window, arguments.batch)
    p50, p99 = (latencies[len(latencies) * percent // 100] * 1e6 for percent in (50, 99))
    report(operations=len(latencies), seconds=time.monotonic() - start, p50_us=p50, p99_us=p99)
    sys.stdin.read()


if __name__ == "__main__":
    main()
