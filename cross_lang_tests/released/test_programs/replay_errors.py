"""One replay of a strict workflow raises before a recorded step with a compensation, in the job's last attempt."""

# 0.3: failed, refunded [5]
# 0.4: paused, refunded []
# warns: ASPEN_DEFAULTS=0.3

import itertools
import time

import aspen

runs = itertools.count()
refunded: list[int] = []


def order(_: object, flow: aspen.Workflow) -> None:
    if next(runs) == 1:
        raise ConnectionError
    flow.step("charge", lambda: 5, compensate=refunded.append)
    flow.wait("go")


with aspen.open("data") as node, node.jobs.workflow("order", order, strict=True):
    job = node.jobs.submit("order", attempts_max=1)
    while not job.waits():
        time.sleep(0.02)
    job.signal("go")
    while (info := job.info()).state != "failed" and not (info.error or "").startswith("paused"):
        time.sleep(0.02)
    print(f"{'failed' if info.state == 'failed' else 'paused'}, refunded {refunded}")
