"""The checks of the application and its billing accept a right state, and name each kind of damage."""

import unittest
from collections.abc import Callable

from orders import Billing, Invoice, Receipt, State, billing_problems, checksum, content, order_id, problems

A, B, C = (order_id("north", number) for number in (1, 2, 3))


def finished() -> tuple[State, list[Receipt]]:
    """Three orders. The till got the first two, and refused the third."""
    state = State(logs={"north": []}, cursors={"north": 3}, folds={"north": [A, B, C]}, till=[A, B], ledger=[A, B])
    receipts: list[Receipt] = []
    for offset, order in enumerate((A, B, C)):
        digest, job = f"digest{offset}", f"inspect/{offset}"
        state.logs["north"].append((order, digest))
        state.blobs[digest] = state.jobs[job] = checksum(content(order))
        state.shipped[order] = job, 1
        receipts += [
            {"order": order, "step": "put", "outcome": "ok", "digest": digest},
            {"order": order, "step": "append", "outcome": "ok", "offset": offset},
            {"order": order, "step": "send", "outcome": "no" if order == C else "ok"},
        ]
    return state, receipts


DAMAGE: dict[str, Callable[[State], object]] = {
    "acknowledged blobs are lost or changed": lambda state: state.blobs.update(digest1="other"),
    "log records refer to missing blobs": lambda state: state.blobs.pop("digest2"),
    "acknowledged records are lost or moved": lambda state: state.logs["north"].pop(),
    "log north repeats or skips records": lambda state: state.logs["north"].append((C, "digest2")),
    "a cursor is beyond the end of its log": lambda state: state.cursors.update(north=4),
    "a fold differs from its log": lambda state: state.folds["north"].append(C),
    "logged orders were not shipped": lambda state: state.shipped.pop(B),
    "shipped orders are in no log": lambda state: state.shipped.update({order_id("north", 4): ("inspect/0", 1)}),
    "orders were shipped twice": lambda state: state.shipped.update({A: ("inspect/0", 2)}),
    "items are left in the queue": lambda state: setattr(state, "queued", 1),
    "jobs are lost or lack the right result": lambda state: state.jobs.pop("inspect/1"),
    "jobs were submitted twice": lambda state: state.jobs.update({"inspect/3": state.jobs["inspect/2"]}),
    "acknowledged daemon events are lost": lambda state: state.till.remove(A),
    "daemon events were applied twice": lambda state: state.till.append(B),
    "refused daemon events were applied": lambda state: state.till.append(C),
    "daemon events are out of order": lambda state: state.till.reverse(),
    "a daemon's outputs did not arrive once and in order": lambda state: state.ledger.reverse(),
}


class OrdersTest(unittest.TestCase):
    def test_a_right_state_has_no_problem(self) -> None:
        self.assertEqual(problems(*finished()), [])

    def test_an_event_in_doubt_may_or_may_not_be_applied(self) -> None:
        state, receipts = finished()
        receipts[-1]["outcome"] = "maybe"
        self.assertEqual(problems(state, receipts), [])
        state.till = state.ledger = [A, B, C]
        self.assertEqual(problems(state, receipts), [])

    def test_each_damage_is_named(self) -> None:
        for what, damage in DAMAGE.items():
            with self.subTest(what):
                state, receipts = finished()
                damage(state)
                self.assertIn(what, [problem.split(" (")[0] for problem in problems(state, receipts)])


def billed() -> tuple[Billing, list[Receipt]]:
    """Three orders. The account refused the third. Each first payment was refused, and each second one arrived."""
    state = Billing(accounts={"0-0": [A, B]}, books={"0-0": [A, B]})
    receipts: list[Receipt] = [
        {"order": A, "step": "charge", "outcome": "ok", "account": "0-0", "position": 0},
        {"order": B, "step": "charge", "outcome": "ok", "account": "0-0", "position": 1},
        {"order": C, "step": "charge", "outcome": "no"},
    ]
    for order in (A, B, C):
        state.invoices[order] = Invoice("succeeded", {"open": "x", "payment": "second", "close": "y"}, ["second"])
        state.seen[order, "open"], state.seen[order, "close"] = {"x"}, {"y"}
        receipts += [
            {"order": order, "step": "invoice", "outcome": "ok", "job": order},
            {"order": order, "step": "pay", "outcome": "no", "payment": "first"},
            {"order": order, "step": "pay", "outcome": "ok", "payment": "second"},
        ]
    return state, receipts


BILLING_DAMAGE: dict[str, Callable[[Billing], object]] = {
    "acknowledged actor calls are lost": lambda state: state.accounts["0-0"].pop(),
    "actor calls counted twice": lambda state: state.accounts["0-0"].append(B),
    "refused actor calls counted": lambda state: state.accounts["0-0"].append(C),
    "an actor's reply differs from its state": lambda state: state.accounts["0-0"].reverse(),
    "an actor's tells did not arrive once and in order": lambda state: state.books["0-0"].append(B),
    "acknowledged workflows are lost": lambda state: state.invoices.pop(B),
    "workflows were started twice": lambda state: state.invoices.update(again=state.invoices[A]),
    "workflows did not finish": lambda state: setattr(state.invoices[A], "state", "delayed"),
    "recorded steps changed their value": lambda state: state.seen[A, "open"].add("z"),
    "a workflow's result differs from its steps": lambda state: state.invoices[A].result.update(close="z"),
    "acknowledged signals are lost": lambda state: state.invoices[A].signals.clear(),
    "signals arrived twice": lambda state: state.invoices[A].signals.append("second"),
    "refused signals arrived": lambda state: state.invoices[A].signals.append("first"),
    "a workflow did not receive its first signal": lambda state: state.invoices[A].result.update(payment="other"),
}


class BillingTest(unittest.TestCase):
    def test_a_right_state_has_no_problem(self) -> None:
        self.assertEqual(billing_problems(*billed()), [])

    def test_calls_and_signals_in_doubt_may_or_may_not_count(self) -> None:
        state, receipts = billed()
        for receipt in receipts:
            if receipt["outcome"] == "no":
                receipt["outcome"] = "maybe"
        self.assertEqual(billing_problems(state, receipts), [])
        state.accounts["0-0"] = state.books["0-0"] = [A, B, C]
        state.invoices[A].signals.insert(0, "first")
        state.invoices[A].result["payment"] = "first"
        self.assertEqual(billing_problems(state, receipts), [])

    def test_each_damage_is_named(self) -> None:
        for what, damage in BILLING_DAMAGE.items():
            with self.subTest(what):
                state, receipts = billed()
                damage(state)
                self.assertIn(what, [problem.split(" (")[0] for problem in billing_problems(state, receipts)])


if __name__ == "__main__":
    unittest.main()
