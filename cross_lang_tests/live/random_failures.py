"""Random workflows that fail, and what the same program does when it runs once in memory.

Besides some nodes of random_workflows.py, a program has these:

    ["fails", label, failures]   a step with a policy of two tries; its failure is not caught here
    ["bare", label, failures]    likewise, with the policy of the 0.4 defaults
    ["undo", label]              a step with a compensation
    ["try", body, handler, raises, cleanup]   try, except and finally; with `raises`, the handler raises the error again
    ["bug"]                      raises an unexpected error in a broken release
    ["drain", closes]            returns the signals "late" that have come, after closing the signals if `closes`

A child or a call fails for good if its label ends with "!". With "?", it fails until the operator has mended it.
"""

import itertools
import random
from dataclasses import dataclass, field
from typing import Any

from random_workflows import Node

DEPTH_MAX = 3
TRIES = {"step": 1, "undo": 1, "fails": 2, "bare": 3}


def generate(seed: int) -> Node:
    chance = random.Random(seed)
    labels = (f"f{seed}.{number}" for number in itertools.count())

    def leaf() -> Node:
        kind = chance.choices(["step", "undo", "fails", "bare", "child", "call", "signal"], [3, 2, 5, 1, 4, 4, 3])[0]
        if kind in ("child", "call"):
            return [kind, next(labels) + chance.choice(["", "", "", "!", "?"])]
        failures = {"step": [0], "fails": [chance.choice([0, 1, 1, 2])], "bare": [chance.choice([0, 0, 1, 3])]}
        return [kind, next(labels), *failures.get(kind, [])]

    def branch(depth: int) -> Node:
        if depth == DEPTH_MAX or chance.random() < 0.4:
            return leaf()
        if chance.random() < 0.35:
            return ["seq", branch(depth + 1), branch(depth + 1)]
        handler, cleanup = (branch(depth + 1) if chance.random() < 0.6 else ["seq"] for _ in range(2))
        return ["try", branch(depth + 1), handler, chance.random() < 0.25, cleanup]

    parts = [branch(1) for _ in range(chance.randint(2, 4))]
    # Outside any try, whose cleanup would be an effect of the broken release itself.
    parts.insert(chance.randrange(len(parts) + 1), ["bug"])
    return ["seq", *parts, ["drain", chance.random() < 0.5]]


class FailedError(Exception):
    def __init__(self, label: str, commands: int) -> None:
        self.label, self.commands = label, commands


class CancelledError(BaseException):
    pass


@dataclass
class Run:
    """One run in memory. `cancel_at` is the signal at which it is cancelled."""

    cancel_at: str | None
    mended: list[str]
    state: str = "succeeded"
    value: Any = None
    steps: list[tuple[str, int]] = field(default_factory=list)  # labels and tries, with the compensations
    remote: list[str] = field(default_factory=list)  # the labels of children and calls
    signals: list[str] = field(default_factory=list)
    owed: list[str] = field(default_factory=list)
    commands: int = 0
    stopped: bool = False

    def evaluate(self, node: Node) -> Any:
        match node:
            case ["seq", *parts]:
                return [self.evaluate(part) for part in parts]
            case ["try", body, handler, raises, cleanup]:
                try:
                    return self.evaluate(body)
                except FailedError:
                    value = self.evaluate(handler)
                    if raises:
                        raise
                    return ["caught", value]
                finally:
                    self.evaluate(cleanup)
            case ["bug"]:
                return None
            case ["drain", _]:
                return []
        return self.perform(*node)

    def perform(self, kind: str, label: str, failures: int = 0) -> str:
        self.stopped = self.stopped or (kind == "signal" and label == self.cancel_at)
        if self.stopped:
            raise CancelledError
        self.commands += 1
        if kind == "signal":
            self.signals.append(label)
        elif kind in TRIES:
            self.steps += [(label, number + 1) for number in range(min(failures + 1, TRIES[kind]))]
            self.owed += [label] if kind == "undo" else []
        else:
            self.remote += [label] * (2 if label in self.mended else 1)
        if failures >= TRIES.get(kind, 1) or (label.endswith(("!", "?")) and label not in self.mended):
            raise FailedError(label, self.commands)
        return label


def run_in_memory(program: Node, cancel_at: str | None = None) -> Run:
    """The operator mends an outage and retries the job, if its failure has ended the job and had no other effect."""
    mended: list[str] = []
    while True:
        run = Run(cancel_at, mended)
        try:
            run.value = run.evaluate(program)
        except CancelledError:
            run.state = "cancelled"
        except FailedError as error:
            if error.label.endswith("?") and error.commands == run.commands and not run.owed:
                mended.append(error.label)
                continue
            run.state = "failed"
        if run.state != "succeeded":
            run.steps += [(f"undo-{label}", 1) for label in reversed(run.owed)]
        return run
