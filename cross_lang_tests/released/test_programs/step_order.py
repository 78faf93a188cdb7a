"""A strict workflow comes to its recorded steps in another order."""

# 0.3: paused
# 0.4: succeeded

import itertools
import time

import aspen

ORDERS = itertools.chain(["ab"], itertools.repeat("ba"))


def pay(_: object, flow: aspen.Workflow) -> None:
    for name in next(ORDERS):
        flow.step(name, str, name)
    flow.wait("go")


with aspen.open("data") as node, node.jobs.workflow("pay", pay, strict=True):
    job = node.jobs.submit("pay")
    while not job.waits():
        time.sleep(0.02)
    job.signal("go")
    while (info := job.info()).state != "succeeded" and not info.error:
        time.sleep(0.02)
    print(info.error.partition(",")[0] if info.error else info.state)
