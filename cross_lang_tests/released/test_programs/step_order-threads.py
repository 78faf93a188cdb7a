"""Two threads of a strict workflow run steps of distinct names at the same time."""

# 0.3: paused
# 0.4: succeeded

import threading
import time

import aspen


def pay(_: object, flow: aspen.Workflow) -> None:
    began = threading.Event()
    other = threading.Thread(target=lambda: began.wait() and flow.step("second", int))

    def first() -> int:
        began.set()
        other.join(60)
        return 1

    other.start()
    flow.step("first", first)


with aspen.open("data") as node, node.jobs.workflow("pay", pay, strict=True):
    job = node.jobs.submit("pay")
    while (info := job.info()).state != "succeeded" and not info.error:
        time.sleep(0.02)
    print(info.error.partition(",")[0] if info.error else info.state)
