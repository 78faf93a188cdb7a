"""The oracles of caches, calls, channels and locks accept a right history, and name each kind of damage."""

import unittest
from collections.abc import Callable

from traffic_rules import ByKind, by_kind, traffic_problems

LIVE, KILLED = 1, 2


def right_history() -> ByKind:
    """It has what faults may cause: calls in doubt, a reported loss, and an increment that was not acknowledged."""
    outcomes = {"answered": "ok", "refused": "no", "ran": "maybe", "lost": "maybe"}
    publishes = [("a", 1, "ok"), ("refused", 2, "no"), ("b", 2, "ok"), ("c", 3, "ok"), ("d", 4, "ok")]
    messages = [("b", KILLED, 0), ("a", LIVE, 0), ("c", LIVE, 1), ("d", LIVE, 0)]
    return by_kind([
        {"kind": "list", "cached": "x", "stored": "x"},
        {"kind": "cache", "cached": "y", "stored": "y"},
        *({"kind": "event", "before": before, "after": after} for before, after in [(1, 2), (2, 0), (0, 1)]),
        *({"kind": "call", "id": call, "outcome": outcome, "reply": call} for call, outcome in outcomes.items()),
        *({"kind": "run", "id": call, "reply": call} for call in ("answered", "ran")),
        *({"kind": "publish", "id": i, "channel": "north", "number": n, "outcome": o} for i, n, o in publishes),
        *({"kind": "message", "id": i, "subscriber": who, "missed": missed} for i, who, missed in messages),
        {"kind": "hold", "token": 9, "since": 30, "until": 40},
        {"kind": "hold", "token": 5, "since": 10, "until": 20},
        {"kind": "add", "token": 9, "value": 3},
        {"kind": "add", "token": 5, "value": 1},
        {"kind": "late", "token": 5, "outcome": "no"},
    ])  # fmt: skip


DAMAGE: list[tuple[str, Callable[[ByKind], object]]] = [
    ("lists are not of their revision", lambda records: records["list"][0].update(cached="torn")),
    ("caches differ from the store", lambda records: records["cache"][0].update(cached="x")),
    ("watches skip or repeat changes", lambda records: records["event"][0].update(after=3)),
    ("watches skip or repeat changes", lambda records: records["event"][0].update(before=2)),
    ("watches skip or repeat changes", lambda records: records["event"][1].update(before=0)),
    ("watches stay silent", lambda records: records["stall"].append({"revision": 7})),
    ("calls ran twice", lambda records: records["run"].append({"id": "ran", "reply": "again"})),
    ("refused calls ran", lambda records: records["run"].append({"id": "refused", "reply": ""})),
    ("replies are not from their call's handler", lambda records: records["call"][0].update(reply="ran")),
    ("replies are not from their call's handler", lambda records: records["run"].pop(0)),
    ("refused messages arrived", lambda records: records["message"][0].update(id="refused")),
    ("messages are repeated or out of order", lambda records: records["message"].append(records["message"][-1])),
    ("messages are repeated or out of order", lambda records: records["message"][0].update(subscriber=LIVE)),
    ("lost messages are miscounted", lambda records: records["message"][2].update(missed=0)),
    ("lost messages are miscounted", lambda records: records["message"][3].update(missed=1)),
    ("subscriptions stay silent", lambda records: records["message"].pop()),
    ("a lock had two holders", lambda records: records["hold"][0].update(since=19)),
    ("fencing tokens do not rise", lambda records: records["hold"][0].update(token=5)),
    ("increments under a lock are lost", lambda records: records["add"][0].update(value=1)),
    ("released locks still allow writes", lambda records: records["late"][0].update(outcome="ok")),
]


class TrafficTest(unittest.TestCase):
    def test_a_right_history_has_no_problem(self) -> None:
        self.assertEqual(traffic_problems(right_history(), [LIVE]), [])

    def test_each_damage_is_named(self) -> None:
        for what, damage in DAMAGE:
            with self.subTest(what):
                records = right_history()
                damage(records)
                self.assertEqual([problem.split(" (")[0] for problem in traffic_problems(records, [LIVE])], [what])


if __name__ == "__main__":
    unittest.main()
