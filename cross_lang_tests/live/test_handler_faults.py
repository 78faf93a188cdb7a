"""Runs every kind of handler through every fault, and accounts for each acknowledged item.

An item is done, or kept where `doctor` names it and an operator can retry it. Where loss is the contract, a report to
the program is enough. handlers/ has the kinds. All of them meet a fault together, and `-s` prints the table.
"""

import importlib
import itertools
import logging
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
from handlers.base import Kind

import aspen

MODULES = sorted(path.stem for path in Path(__file__).with_name("handlers").glob("[a-z]*.py") if path.stem != "base")
KINDS = [kind for module in MODULES for kind in importlib.import_module(f"handlers.{module}").KINDS]
FAULT_SECONDS = 6
PATIENCE_SECONDS = 60


def eventually(holds: Callable[[], object]) -> bool:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not holds():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.5)
    return True


class Row:
    def __init__(self, kind: Kind) -> None:
        self.kind = kind
        self.numbers = itertools.count(1)
        self.acknowledged: set[int] = set()
        self.done: set[int] = set()
        self.faulted: set[int] = set()
        self.fault: Callable[[], object] | None = None
        self.receiver = ExitStack()

    def handle(self, item: int) -> None:
        if (fault := self.fault) and item % 2 == 0:
            self.faulted.add(item)
            fault()
            raise ConnectionError("the database is away")
        self.done.add(item)

    def send(self, sender: aspen.Node) -> None:
        for item in itertools.islice(self.numbers, 4):
            with suppress(aspen.AspenError):
                self.kind.send(sender, item)
                self.acknowledged.add(item)

    def account(self, operator: aspen.Node, output: Callable[[], str]) -> str:
        kind = self.kind
        assert self.acknowledged, f"{kind.name} took no item"
        retried: set[int] = set()

        def settled() -> bool:
            if kept := kind.kept(operator) - self.done:
                named = eventually(lambda: kind.name in str(operator.diagnose()) or not kind.kept(operator))
                assert named, f"doctor does not name {kind.name}, which keeps {kept}"
                kind.retry(operator)
                retried.update(kept)
            lost = self.acknowledged - self.done
            return not lost or (kind.lossy and lost <= self.faulted and kind.reported(output()))

        assert eventually(settled), f"{kind.name} lost {self.acknowledged - self.done}"
        lost = self.acknowledged - self.done
        return f"{kind.name}: {len(self.done - retried)} done, {len(retried)} kept and retried, {len(lost)} reported"


class Table(ExitStack):
    def __init__(self, cluster) -> None:
        super().__init__()
        self.cluster = cluster
        self.operator = self.connect(cluster.ticket)
        self.ticket = self.operator.ticket(valid=3600)
        self.sender = self.connect(self.ticket)
        self.worker = self.connect(cluster.ticket)
        self.rows = [Row(kind(f"of-{kind.__name__.lower()}-items")) for kind in KINDS]
        self.callback(self.stop)

    def connect(self, ticket: str) -> aspen.Node:
        return self.enter_context(aspen.connect(ticket))

    def each(self, action: Callable[[Row], object]) -> list:
        with ThreadPoolExecutor(len(self.rows)) as pool:
            calls = [pool.submit(action, row) for row in self.rows]
        if errors := [error for call in calls if (error := call.exception())]:
            raise AssertionError("\n".join(map(repr, errors))) from errors[0]
        return [call.result() for call in calls]

    def serve(self) -> None:
        self.each(lambda row: row.receiver.enter_context(row.kind.serve(self.worker, row.handle)))

    def stop(self) -> None:
        self.each(lambda row: row.receiver.close())

    def send(self) -> None:
        self.each(lambda row: row.send(self.sender))

    def fail_handlers(self, fault: Callable[[], object]) -> None:
        self.serve()
        for row in self.rows:
            row.fault = fault
        self.send()
        assert eventually(lambda: all(row.faulted for row in self.rows))
        time.sleep(FAULT_SECONDS)
        for row in self.rows:
            row.fault = None


def raising(table: Table) -> None:
    table.fail_handlers(lambda: None)


def hanging(table: Table) -> None:
    over = threading.Event()
    try:
        table.fail_handlers(over.wait)
    finally:
        over.set()


def missing_receiver(table: Table) -> None:
    table.send()
    time.sleep(FAULT_SECONDS)
    table.serve()
    table.send()


def revoked_ticket(table: Table) -> None:
    table.serve()
    table.send()
    table.operator.revoke(table.ticket)
    table.sender = table.operator
    table.send()


def rolling_restart(table: Table) -> None:
    table.serve()
    for member in table.cluster.nodes:
        table.send()
        member.process.terminate()
        member.process.communicate()
        table.send()
        member.start([])
        table.cluster.wait_until_whole()
    table.send()
    table.stop()
    table.worker.close()
    table.worker = table.connect(table.cluster.ticket)
    table.serve()


@pytest.mark.parametrize("fault", [raising, hanging, missing_receiver, revoked_ticket, rolling_restart])
def test_each_acknowledged_item_is_done_kept_or_reported(fault, own_cluster, monkeypatch, caplog):
    monkeypatch.setenv("ASPEN_DEFAULTS", "0.4")
    caplog.set_level(logging.WARNING)
    aspen.log_to_logging("warn")
    with Table(own_cluster) as table:
        table.each(lambda row: row.kind.prepare(table.sender))
        fault(table)
        print("", *table.each(lambda row: row.account(table.operator, lambda: caplog.text)), sep="\n")
