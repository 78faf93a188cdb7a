"""A workflow polls for a signal, finds none, and returns. The signal comes in between."""

# 0.3: no signal
# 0.4: stop
# warns: ASPEN_DEFAULTS=0.3

import aspen


def order(_: object, flow: aspen.Workflow) -> object:
    try:
        return flow.wait("stop", timeout=0)
    except aspen.DeadlineExceeded:
        node.jobs.get(flow.id).signal("stop", "stop")
        return "no signal"


with aspen.open("data") as node, node.jobs.workflow("order", order, strict=True):
    print(node.jobs.submit("order").result(60))
