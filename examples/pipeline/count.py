"""The first stage: writes the numbers from 1 to its payload, and then an empty record, to its job's log."""

import contextlib

import aspen


def count(last: int) -> None:
    job = aspen.current_job()
    print(job.id, "started", flush=True)
    node.event_log(job.id).append_many([*map(str, range(1, last + 1)), ""])


with contextlib.suppress(KeyboardInterrupt), aspen.connect(defaults="0.5") as node:
    node.jobs.worker("pipeline-count", count).wait()
