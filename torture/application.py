#!/usr/bin/env python3
"""One application over blobs, logs, folds, keys, queues, jobs and daemons, for torture runs and the upgrade test.

A producer stores each order as a blob, appends its digest to a log, and tells the daemon `till`, which tells the daemon
`ledger`. Workers host both daemons and fold the logs. They follow the logs with a cursor and enqueue each order, submit
a job for each item, and mark the order as shipped together with the item's ack. The job reads the blob.

usage: application.py produce TICKET NAME RECEIPTS    until SIGTERM; NAME is one of PRODUCERS
       application.py work TICKET                     until SIGTERM; any number of them, and they may be killed
       application.py check TICKET RECEIPTS...        waits for the workers; prints counts and problems (orders.py)

An error that no fault explains ends the process with status 1.
"""

import contextlib
import itertools
import json
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterable, Iterator
from functools import partial
from pathlib import Path
from typing import TypeVar

import aspen
from orders import PRODUCERS, Receipt, State, checksum, content, order_id, problems

T = TypeVar("T")
Note = Callable[..., None]  # writes a receipt
CONNECT_SECONDS = 300
STALL_SECONDS_MAX = 120  # without progress of the workers, in a check
ORDER_PAUSE_SECONDS = 0.05
LEASE_SECONDS = 3
ATTEMPTS = 1000  # faults use them up; no handler fails
YEARS = 5 * 365 * 86_400  # a retention that outlasts every jump of a clock
PIN = "orders"
stopping = threading.Event()


def excusable(error: aspen.AspenError) -> bool:
    return error.retryable or isinstance(error, aspen.QuotaExceeded)  # the latter: full disks


def persist(call: Callable[[], T]) -> T:
    """Repeats an idempotent call through outages."""
    while True:
        try:
            return call()
        except aspen.AspenError as error:
            if not excusable(error):
                raise
            print(f"{time.strftime('%X')} repeating after {error.code}: {error}", file=sys.stderr, flush=True)
            time.sleep(0.2)


def or_exit(function: Callable[..., T], *arguments: object) -> T:
    """For threads and handlers, where an exception would only cause another attempt."""
    try:
        return function(*arguments)
    except Exception:
        if not stopping.is_set():
            traceback.print_exc()
            os._exit(1)
        raise


@contextlib.contextmanager
def writing_receipts(path: str) -> Iterator[Note]:
    with open(path, "w", buffering=1) as receipts:

        def note(order: str, step: str, outcome: str = "ok", **details: object) -> None:
            receipts.write(json.dumps({"order": order, "step": step, "outcome": outcome, **details}) + "\n")

        yield note


def read_receipts(paths: Iterable[str]) -> list[Receipt]:
    return [json.loads(line) for path in paths for line in Path(path).read_text().split("\n")[:-1]]


def await_workers(work_left: Callable[[], tuple[int, ...]]) -> None:
    """Returns when no work is left, or when the workers have stalled."""
    before, deadline = None, 0.0
    while True:
        if (left := persist(work_left)) != before:
            before, deadline = left, time.monotonic() + STALL_SECONDS_MAX
        if not any(left) or time.monotonic() > deadline:
            return
        time.sleep(0.5)


class Recorder(aspen.Daemon):
    def __init__(self) -> None:
        self.orders: list[str] = []

    def process(self, event: aspen.DaemonEvent) -> None:
        self.orders.append(event.data.decode())
        if event.daemon == "till":
            event.send("ledger", event.data)

    def snapshot(self) -> str:
        return json.dumps(self.orders)

    def restore(self, state: bytes) -> None:
        self.orders = json.loads(state)


def fold_orders(node: aspen.Node, producer: str) -> aspen.Fold[list[str]]:
    def add(orders: list[str], record: aspen.EventRecord) -> None:
        orders.append(json.loads(record.data)[0])

    return node.event_log(producer).fold(add, [], checkpoint="orders", checkpoint_interval=3)


def find_daemon(node: aspen.Node, name: str) -> aspen.DaemonHandle:
    while True:
        with contextlib.suppress(aspen.NotFound):  # no worker has spawned it yet
            return persist(partial(node.daemons.get, name))
        time.sleep(0.2)


def produce(node: aspen.Node, name: str, path: str) -> None:
    log, till = node.event_log(name), find_daemon(node, "till")
    with writing_receipts(path) as note:
        for number in itertools.count(1):
            order = order_id(name, number)
            digest = persist(partial(node.blobs.put, content(order), pin=PIN))
            note(order, "put", digest=digest)
            offset = persist(partial(log.append, json.dumps([order, digest]), producer=name, sequence=number))
            note(order, "append", offset=offset)
            try:
                till.send(order, timeout=3)  # not idempotent, so never repeated
                note(order, "send")
            except aspen.AspenError as error:
                if not excusable(error):
                    raise
                note(order, "send", error.applied, error=error.code)
            if stopping.wait(ORDER_PAUSE_SECONDS):
                return


def dispatch(node: aspen.Node, producer: str) -> None:
    log = node.event_log(producer)
    for record in log.read(cursor="dispatch", follow=True):
        key = f"dispatched/{json.loads(record.data)[0]}"
        persist(node.kv.batch().check(key, aspen.ABSENT).put(key, "").enqueue("orders", record.data).apply)
        persist(partial(log.save_cursor, "dispatch", record.offset + 1))


def ship(node: aspen.Node, item: aspen.QueueItem) -> None:
    order, digest = json.loads(item.data)
    submit = partial(node.jobs.submit, "inspect", digest, dedup_id=order)
    job = persist(partial(submit, attempts_max=ATTEMPTS, backoff=0.1, retention=YEARS))
    with contextlib.suppress(aspen.Fenced):  # redelivered meanwhile, or an earlier try was applied
        persist(node.kv.batch().put(f"shipped/{order}", job.id).ack(item).apply)


def inspect(node: aspen.Node, digest: str) -> str:
    return checksum(persist(partial(node.blobs.get, digest)))


def work(node: aspen.Node) -> None:
    persist(partial(node.daemons.register, "recorder", Recorder))
    for name in ("ledger", "till"):
        with contextlib.suppress(aspen.AlreadyExists):
            persist(partial(node.daemons.spawn, "recorder", name, checkpoint_interval=3))
    queue = node.queue("orders", attempts_max=ATTEMPTS)
    handles: list[object] = [
        persist(partial(queue.work, partial(or_exit, ship, node), 4, visibility=LEASE_SECONDS)),
        persist(partial(node.jobs.worker, "inspect", partial(or_exit, inspect, node), 4, lease=LEASE_SECONDS)),
    ]
    for producer in PRODUCERS:
        persist(node.event_log(producer).configure)
        handles.append(persist(partial(fold_orders, node, producer)))
        follow = partial(dispatch, node, producer)
        threading.Thread(target=or_exit, args=(persist, follow), daemon=True).start()
    stopping.wait()


def queued(node: aspen.Node) -> int:
    info = node.queue("orders").info()
    return info.ready + info.delayed + info.in_flight + info.dead


def backlog(node: aspen.Node) -> tuple[int, ...]:
    """The work that is left at each stage. Stages are read in the order in which work passes through them."""
    node.daemons.get("till").snapshot()  # follows the events in its mailbox
    logged = sum(node.event_log(producer).info().end for producer in PRODUCERS)
    unshipped = logged - sum(1 for _ in node.kv.range("shipped/", keys_only=True))
    jobs = sum(job.state not in ("succeeded", "failed") for job in node.jobs.list("inspect"))
    return unshipped, jobs, node.daemons.get("till").statistics().outputs_pending


def read_state(node: aspen.Node) -> State:
    state = State(queued=queued(node))
    for producer in PRODUCERS:
        log = node.event_log(producer)
        state.logs[producer] = [tuple(json.loads(record.data)) for record in log.read()]
        state.cursors[producer] = log.cursors().get("dispatch", 0)
        with fold_orders(node, producer) as fold:
            state.folds[producer] = fold.state()
    for blob in node.blobs.list():
        if PIN in blob.pins:
            try:
                state.blobs[blob.digest] = checksum(node.blobs.get(blob.digest, timeout=60))
            except aspen.AspenError as error:
                print(f"blob {blob.digest}: {error}", file=sys.stderr)
    for entry in node.kv.range("shipped/"):
        state.shipped[entry.key.decode().removeprefix("shipped/")] = entry.value.decode(), entry.version
    for job in node.jobs.list("inspect"):
        done = job.state == "succeeded"
        state.jobs[job.id] = node.jobs.get(job.id).result(60) if done else f"{job.state} {job.error}"
    state.till, state.ledger = (json.loads(node.daemons.get(name).snapshot()) for name in ("till", "ledger"))
    return state


def check(node: aspen.Node, *paths: str) -> None:
    receipts = read_receipts(paths)
    await_workers(partial(backlog, node))
    state = persist(partial(read_state, node))
    counts = {
        "orders": len(state.shipped),
        "blobs": len(state.blobs),
        "jobs": len(state.jobs),
        "events": len(state.till),
    }
    print(json.dumps({**counts, "problems": problems(state, receipts)}))


def main(usage: str, *functions: Callable[..., None]) -> None:
    commands = {function.__name__: function for function in functions}
    if len(sys.argv) < 3 or sys.argv[1] not in commands:
        sys.exit(usage)
    with aspen.connect(sys.argv[2], timeout=CONNECT_SECONDS) as node:
        if sys.argv[1] != "check":
            signal.signal(signal.SIGTERM, lambda *_: stopping.set())
        commands[sys.argv[1]](node, *sys.argv[3:])


if __name__ == "__main__":
    main(__doc__, produce, work, check)
