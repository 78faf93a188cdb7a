"""The oracle of daemons' outputs accepts a right ledger, and names each kind of damage."""

import unittest

from orders import Receipt
from output_rules import output_problems

LIVE, KILLED = 1, 2
FAULTS = {"kind": "faults"}
END = {"kind": "end", "room": "a", "number": 3}
WORKER = {"group": "workers", "delivery": "reliable"}


def output(number: int, **fields: object) -> Receipt:
    subscription = {"reader": LIVE, "pattern": "rooms/*", "delivery": "ordered", "group": None}
    return {"kind": "output", "room": "a", "number": number, "missed": 0, "is_live": True, **subscription, **fields}


def run(version: int, *compatible: int) -> Receipt:
    return {"kind": "run", "room": "a", "number": 1, "time_ms": 7, "version": version, "compatible": compatible}


def restore(wrote: int, version: int, *compatible: int) -> Receipt:
    return {"kind": "restore", "wrote": wrote, "version": version, "compatible": compatible}


RIGHT = [
    [output(2), output(3), END],
    [output(1), output(1, room="b", missed=5), output(3)],
    [output(1, reader=KILLED), END],
    [output(1, **WORKER), FAULTS, output(1, is_live=False, **WORKER)],
    [run(1), run(1), run(2, 1), restore(1, 2), restore(2, 1, 2)],
]
WRONG = [
    ("repeated or out of order", [output(1), output(1)]),
    ("not counted", [output(1, missed=1), output(3)]),
    ("not counted", [output(1), output(1, room="b"), output(3, missed=1), output(3, room="b")]),
    ("reliable subscriptions lose", [output(1, delivery="reliable"), output(3, delivery="reliable", missed=1)]),
    ("lack the last output", [output(2), END]),
    ("not marked", [FAULTS, output(1, **WORKER), output(1, reader=KILLED, **WORKER)]),
    ("without a failure", [output(1, **WORKER), output(1, is_live=False, **WORKER), FAULTS]),
    ("queue groups lose", [output(1, **WORKER), output(3, **WORKER), END]),
    ("newer version's snapshot", [restore(2, 1)]),
    ("another version's events", [run(1), run(3, 2)]),
    ("events are lost", [END | {"kind": "bid"}, END]),
]


class OutputRulesTest(unittest.TestCase):
    def test_right_ledgers(self) -> None:
        for ledger in RIGHT:
            self.assertEqual(output_problems(ledger, [LIVE]), [])

    def test_each_damage_is_named(self) -> None:
        for words, ledger in WRONG:
            with self.subTest(words):
                [problem] = output_problems(ledger, [LIVE])
                self.assertIn(words, problem)


if __name__ == "__main__":
    unittest.main()
