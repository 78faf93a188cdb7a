"""Runs the scheduler's jobs, four at a time. When a worker dies, another gets its jobs after 2 s."""

import contextlib
import time

import aspen


def run(job: aspen.QueueItem) -> None:
    time.sleep(0.5)
    # The result commits with the ack, so it is recorded once even if the job runs twice.
    node.kv.batch().put(b"scheduler/done/" + job.data, f"attempt {job.attempt}").ack(job).apply()
    print(f"finished {job.data.decode()}\n", end="", flush=True)


with contextlib.suppress(KeyboardInterrupt), aspen.connect(defaults="0.5") as node:
    node.queue("scheduler/jobs").work(run, concurrency=4, visibility=2).wait()
