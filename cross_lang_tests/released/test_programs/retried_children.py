"""A child's failure fails a workflow, which is then retried. The child would succeed now."""

# 0.3: failed again, shipments 1
# 0.4: succeeded, shipments 2
# warns: ASPEN_DEFAULTS=0.3

import contextlib

import aspen

shipments: list[object] = []


def ship(order: object) -> None:
    shipments.append(order)
    if len(shipments) == 1:
        raise aspen.PermanentError("no van")


with (
    aspen.open("data") as node,
    node.jobs.worker("ship", ship),
    node.jobs.workflow("order", lambda order, flow: flow.child("ship", order), strict=True),
):
    job = node.jobs.submit("order", attempts_max=1)
    with contextlib.suppress(aspen.RemoteError):
        job.result(60)
    job.retry()
    try:
        job.result(60)
        print("succeeded, shipments", len(shipments))
    except aspen.RemoteError:
        print("failed again, shipments", len(shipments))
