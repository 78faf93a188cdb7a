"""What must be true of the orders of application.py once its workers have caught up. No cluster is needed here.

A producer writes a receipt for each step of an order: {"order", "step", "outcome"}, with the blob's "digest" or the
record's "offset". The outcome is "ok", or what the error said of the step: "no" (not applied) or "maybe".
"""

import hashlib
import random
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

Receipt = dict[str, Any]
PRODUCERS = ("north", "south")  # each has a log of its name
LARGE_EVERY = 200
EXAMPLES_MAX = 5


def order_id(producer: str, number: int) -> str:
    return f"{producer}/{number:06}"


def content(order: str) -> bytes:
    """The order's blob. Some have more than one chunk."""
    draw = random.Random(order)
    return draw.randbytes(1_200_000 if int(order[-6:]) % LARGE_EVERY == 10 else draw.randint(16, 8000))


def checksum(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


@dataclass
class State:
    """What the cluster holds."""

    logs: dict[str, list[tuple[str, str]]] = field(default_factory=dict)  # producer: its (order, digest) records
    cursors: dict[str, int] = field(default_factory=dict)  # producer: the dispatchers' offset
    folds: dict[str, list[str]] = field(default_factory=dict)  # producer: the orders, resumed from a checkpoint
    blobs: dict[str, str] = field(default_factory=dict)  # digest of a pinned blob: the checksum of its bytes
    shipped: dict[str, tuple[str, int]] = field(default_factory=dict)  # order: its job, and the key's version
    jobs: dict[str, str] = field(default_factory=dict)  # id: the result, or the state of a job without one
    queued: int = 0  # items left in the queue, dead letters included
    till: list[str] = field(default_factory=list)  # the orders that producers sent to this daemon
    ledger: list[str] = field(default_factory=list)  # the orders that the till passed on


def breaches(state: State, receipts: list[Receipt]) -> Iterator[tuple[str, Iterable[object]]]:
    """Each promise, in the words of its failure, with what breaks it."""

    def told(step: str, outcome: str = "ok") -> list[Receipt]:
        return [receipt for receipt in receipts if (receipt["step"], receipt["outcome"]) == (step, outcome)]

    def unreadable(blobs: Iterable[tuple[str, str]]) -> list[str]:
        return [order for order, digest in blobs if state.blobs.get(digest) != checksum(content(order))]

    records = [record for log in state.logs.values() for record in log]
    offsets = {order: offset for log in state.logs.values() for offset, (order, _) in enumerate(log)}
    yield "acknowledged blobs are lost or changed", unreadable((r["order"], r["digest"]) for r in told("put"))
    yield "log records refer to missing blobs", unreadable(records)
    yield (
        "acknowledged records are lost or moved",
        (r for r in told("append") if offsets.get(r["order"]) != r["offset"]),
    )
    for name, log in state.logs.items():
        orders = [order for order, _ in log]
        yield f"log {name} repeats or skips records", (o for i, o in enumerate(orders) if o != order_id(name, i + 1))
        yield "a cursor is beyond the end of its log", [name] if state.cursors.get(name, 0) > len(log) else []
        yield "a fold differs from its log", [name] if state.folds.get(name) != orders else []

    yield "logged orders were not shipped", offsets.keys() - state.shipped.keys()
    yield "shipped orders are in no log", state.shipped.keys() - offsets.keys()
    yield "orders were shipped twice", (order for order, (_, version) in state.shipped.items() if version != 1)
    yield "items are left in the queue", [state.queued] if state.queued else []

    jobs = {job: order for order, (job, _) in state.shipped.items()}
    wrong = (job for job, order in jobs.items() if state.jobs.get(job) != checksum(content(order)))
    yield "jobs are lost or lack the right result", (f"{job}: {state.jobs.get(job)}" for job in wrong)
    yield "jobs were submitted twice", state.jobs.keys() - jobs.keys()

    seen, sent = Counter(state.till), {receipt["order"] for receipt in told("send")}
    yield "acknowledged daemon events are lost", sent - seen.keys()
    yield "daemon events were applied twice", (order for order, count in seen.items() if count > 1)
    yield "refused daemon events were applied", (r["order"] for r in told("send", "no") if r["order"] in seen)
    for name in state.logs:
        events = [order for order in state.till if order in sent and order.startswith(f"{name}/")]
        yield "daemon events are out of order", (b for a, b in zip(events, events[1:], strict=False) if b < a)
    differ = state.ledger != state.till
    yield "a daemon's outputs did not arrive once and in order", [(len(seen), len(state.ledger))] if differ else []


def problems(state: State, receipts: list[Receipt]) -> list[str]:
    found = ((what, sorted(map(str, culprits))) for what, culprits in breaches(state, receipts))
    return [f"{what} ({len(culprits)}): {', '.join(culprits[:EXAMPLES_MAX])}" for what, culprits in found if culprits]
