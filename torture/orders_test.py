"""The checks of the application accept a right state, and name each kind of damage."""

import unittest
from collections.abc import Callable

from orders import Receipt, State, checksum, content, order_id, problems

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


if __name__ == "__main__":
    unittest.main()
