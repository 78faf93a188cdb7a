#!/usr/bin/env python3
"""Bills orders with actors and workflows in a named store. It runs beside application.py, which older releases run too.

A producer charges each order to an `account` actor, which tells a `book` actor. Then it starts the workflow `invoice`
and sends it the payment as a signal. Workers host both kinds of actors and run the workflows.

usage: billing.py produce TICKET NAME RECEIPTS    until SIGTERM; NAME is one of PRODUCERS
       billing.py work TICKET                     until SIGTERM; any number of them, and they may be killed
       billing.py check TICKET RECEIPTS...        waits for the workers; prints counts and problems (orders.py)

The store BILLING_STORE must exist. An error that no fault explains ends the process with status 1.
"""

import itertools
import json
import uuid
from dataclasses import dataclass, field
from functools import partial

import aspen
from application import (
    ATTEMPTS,
    LEASE_SECONDS,
    YEARS,
    Note,
    await_workers,
    excusable,
    main,
    or_exit,
    persist,
    read_receipts,
    stopping,
    writing_receipts,
)
from orders import BILLING_STORE, Billing, Invoice, billing_problems, order_id

ORDER_PAUSE_SECONDS = 0.15
SLEEP_SECONDS = 0.2
CALL_SECONDS = 3
ORDERS_PER_BOOK = 200  # of each producer; bounds the actors' states, which every call writes whole
ACCOUNTS_PER_BOOK = 2
DECLINED_EVERY = 25


@aspen.actor("book")
@dataclass
class Book:
    accounts: dict[str, list[str]] = field(default_factory=dict)

    def enter(self, account: str, order: str) -> None:
        self.accounts.setdefault(account, []).append(order)


@aspen.actor("account")
@dataclass
class Account:
    orders: list[str] = field(default_factory=list)

    def charge(self, order: str, book: str, decline: bool) -> int:
        """Returns the order's position. A declined charge raises last, so that it has effects to discard."""
        call = aspen.current_actor()
        self.orders.append(order)
        call.tell(Book, book, "enter", [call.id, order])
        if decline:
            raise ValueError("declined on purpose")
        return len(self.orders) - 1


def invoice(store: aspen.Store, order: str, flow: aspen.Workflow) -> dict[str, str]:
    def step(name: str) -> str:
        value: str = flow.step(name, lambda: uuid.uuid4().hex)  # differs whenever the step runs again
        # Outside the step, so that every replay leaves the value that it got.
        or_exit(persist, partial(store.kv.put, f"seen/{order} {name} {value}", ""))
        return value

    opened = step("open")
    flow.sleep(SLEEP_SECONDS)
    payment = flow.wait("payment")
    return {"open": opened, "payment": payment, "close": step("close")}


def charge(store: aspen.Store, order: str, number: int, note: Note) -> None:
    """Not idempotent, so never repeated. The producers share the accounts."""
    book, decline = str(number // ORDERS_PER_BOOK), number % DECLINED_EVERY == 0
    account = f"{book}-{number % ACCOUNTS_PER_BOOK}"
    try:
        position = store.actors.call(Account, account, "charge", [order, book, decline], timeout=CALL_SECONDS)
        note(order, "charge", account=account, position=position)
    except aspen.AspenError as error:
        declined = decline and isinstance(error, aspen.RemoteError)
        if not (declined or excusable(error) or isinstance(error, aspen.NotFound)):  # a new actor without a host
            raise
        note(order, "charge", "no" if decline else error.applied, error=error.code)


def pay(job: aspen.Job, order: str, note: Note) -> None:
    """Signals until the workflow has a payment. Each try has its own value, because a signal is not idempotent."""
    in_doubt = False
    for number in itertools.count(1):
        payment = f"{order}#{number}"
        try:
            job.signal("payment", payment, timeout=CALL_SECONDS)
            note(order, "pay", payment=payment)
            return
        except aspen.AspenError as error:
            note(order, "pay", error.applied, payment=payment, error=error.code)
            if in_doubt and isinstance(error, aspen.InvalidArgument):  # an earlier try has ended the workflow
                return
            if not excusable(error):
                raise
            in_doubt |= error.applied == "maybe"
            stopping.wait(ORDER_PAUSE_SECONDS)


def produce(node: aspen.Node, name: str, path: str) -> None:
    store = node.store(BILLING_STORE)
    submit = partial(store.jobs.submit, "invoice", attempts_max=ATTEMPTS, backoff=0.1, retention=YEARS)
    with writing_receipts(path) as note:
        for number in itertools.count(1):
            order = order_id(name, number)
            charge(store, order, number, note)
            job = persist(partial(submit, order, dedup_id=order))
            note(order, "invoice", job=job.id)
            pay(job, order, note)
            if stopping.wait(ORDER_PAUSE_SECONDS):
                return


def work(node: aspen.Node) -> None:
    store = node.store(BILLING_STORE)
    handles: list[object] = [persist(partial(store.actors.register, kind)) for kind in (Book, Account)]
    workflow = partial(store.jobs.workflow, "invoice", partial(invoice, store), 4, lease=LEASE_SECONDS, strict=True)
    handles.append(persist(workflow))
    stopping.wait()


def backlog(store: aspen.Store) -> tuple[int, ...]:
    tells = sum(account.outputs_pending for account in store.actors.list(Account))
    return tells, sum(job.state not in ("succeeded", "failed") for job in store.jobs.list("invoice"))


def read_state(store: aspen.Store) -> Billing:
    state = Billing()
    for account in store.actors.list(Account):
        state.accounts[account.id] = json.loads(store.actors.info(Account, account.id).state)["orders"]
    for book in store.actors.list(Book):
        state.books.update(json.loads(store.actors.info(Book, book.id).state)["accounts"])
    for info in store.jobs.list("invoice"):
        job = store.jobs.get(info.id)
        signals = [event.value for event in job.history() if event.kind == "signal"]
        result = job.result(60) if info.state == "succeeded" else {}
        state.invoices[job.id] = Invoice(f"{info.state} {info.error or ''}".strip(), result, signals)
    for entry in store.kv.range("seen/", keys_only=True):
        order, step, value = entry.key.decode().removeprefix("seen/").split()
        state.seen.setdefault((order, step), set()).add(value)
    return state


def check(node: aspen.Node, *paths: str) -> None:
    store = node.store(BILLING_STORE)
    await_workers(partial(backlog, store))
    state = persist(partial(read_state, store))
    counts = {"charges": sum(map(len, state.accounts.values())), "workflows": len(state.invoices)}
    print(json.dumps({**counts, "problems": billing_problems(state, read_receipts(paths))}))


if __name__ == "__main__":
    main(__doc__, produce, work, check)
