"""What must be true of the orders of application.py and billing.py once their workers have caught up.
No cluster is needed here.

A producer writes a receipt for each step of an order: {"order", "step", "outcome"}, with details such as the blob's
"digest". The outcome is "ok", or what the error said of the step: "no" (not applied) or "maybe".
"""

import hashlib
import random
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any

Receipt = dict[str, Any]
Breaches = Iterator[tuple[str, Iterable[object]]]  # each promise, in the words of its failure, with what breaks it
PRODUCERS = ("north", "south")  # each has a log of its name
BILLING_STORE = "billing"
INVOICE_STEPS = ("open", "close")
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


@dataclass
class Invoice:
    """A run of the workflow."""

    state: str  # of its job, with the error if it has one
    result: dict[str, str]  # the value of each step, and the "payment" that it received
    signals: list[str]  # the payments in its history, oldest first


@dataclass
class Billing:
    """What the named store holds."""

    accounts: dict[str, list[str]] = field(default_factory=dict)  # actor: the orders charged to it
    books: dict[str, list[str]] = field(default_factory=dict)  # account: the orders that it told its book
    invoices: dict[str, Invoice] = field(default_factory=dict)  # by job id
    seen: dict[tuple[str, str], set[str]] = field(default_factory=dict)  # order and step: the values that replays got


def select(receipts: list[Receipt], step: str, outcome: str = "ok") -> list[Receipt]:
    return [receipt for receipt in receipts if (receipt["step"], receipt["outcome"]) == (step, outcome)]


def breaches(state: State, receipts: list[Receipt]) -> Breaches:
    told = partial(select, receipts)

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


def actor_breaches(state: Billing, receipts: list[Receipt]) -> Breaches:
    told = partial(select, receipts, "charge")
    charged = Counter(order for orders in state.accounts.values() for order in orders)
    places = {order: (name, i) for name, orders in state.accounts.items() for i, order in enumerate(orders)}
    yield "acknowledged actor calls are lost", (r["order"] for r in told() if r["order"] not in charged)
    yield "actor calls counted twice", (order for order, count in charged.items() if count > 1)
    yield "refused actor calls counted", (r["order"] for r in told("no") if r["order"] in charged)
    moved = (r for r in told() if r["order"] in places and places[r["order"]] != (r["account"], r["position"]))
    yield "an actor's reply differs from its state", moved
    differ = (name for name in state.accounts | state.books if state.accounts.get(name) != state.books.get(name))
    yield "an actor's tells did not arrive once and in order", differ


def workflow_breaches(state: Billing, receipts: list[Receipt]) -> Breaches:
    told = partial(select, receipts)
    jobs = {receipt["order"]: receipt["job"] for receipt in told("invoice")}
    runs = {order: state.invoices[job] for order, job in jobs.items() if job in state.invoices}
    done = {order: run for order, run in runs.items() if run.state == "succeeded"}
    yield "acknowledged workflows are lost", jobs.keys() - runs.keys()
    yield "workflows were started twice", state.invoices.keys() - set(jobs.values())
    yield "workflows did not finish", (f"{jobs[order]}: {runs[order].state}" for order in runs.keys() - done.keys())
    yield "recorded steps changed their value", (step for step, values in state.seen.items() if len(values) > 1)
    steps = ((order, step, run.result.get(step)) for order, run in done.items() for step in INVOICE_STEPS)
    wrong = ((order, step) for order, step, value in steps if value not in state.seen.get((order, step), ()))
    yield "a workflow's result differs from its steps", wrong

    kept = Counter((order, payment) for order, run in runs.items() for payment in run.signals)
    sent, in_doubt = ({(r["order"], r["payment"]) for r in told("pay", outcome)} for outcome in ("ok", "maybe"))
    yield "acknowledged signals are lost", sent - kept.keys()
    yield "signals arrived twice", (signal for signal, count in kept.items() if count > 1)
    yield "refused signals arrived", kept.keys() - sent - in_doubt
    unpaid = (order for order, run in done.items() if [run.result.get("payment")] != run.signals[:1])
    yield "a workflow did not receive its first signal", unpaid


def problems(state: State, receipts: list[Receipt]) -> list[str]:
    return describe(breaches(state, receipts))


def billing_problems(state: Billing, receipts: list[Receipt]) -> list[str]:
    return describe(actor_breaches(state, receipts)) + describe(workflow_breaches(state, receipts))


def describe(promises: Breaches) -> list[str]:
    found = ((what, sorted(map(str, culprits))) for what, culprits in promises)
    return [f"{what} ({len(culprits)}): {', '.join(culprits[:EXAMPLES_MAX])}" for what, culprits in found if culprits]
