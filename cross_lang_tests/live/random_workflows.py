"""Random nested concurrent workflows, and a model of what they may do. programs/workflow_interpreter runs them.

A program is a tree of lists. Each leaf has a label of its own, but all steps have one name and all children one kind,
so a branch that gets another's outcome shows. After a race, a step announces the winner.

    ["step", label, ms]  ["flaky", label, failures]  ["sleep", ms]  ["child", label]  ["signal", label]  ["call", label]
    ["seq", node...]  ["all", node...]  ["race", label, node...]  ["select", label, ms]

Programs for the 0.5 defaults also have these. A "faulty" node has a branch that raises, and is only ever the last.

    ["handler", label, count]  ["remind", label, ms]  ["until", ms]  ["faulty", label, is awaited]
"""

import itertools
import random
from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

Node = list[Any]

DEPTH_MAX = 3
TRIES_MAX = 2  # of a flaky step


def generate(seed: int, explicit: bool = False) -> Node:
    chance = random.Random(seed)
    labels = (f"p{seed}.{number}" for number in itertools.count())

    def explicit_leaf() -> Node:
        kind = chance.choice(["handler", "handler", "remind", "until"])
        if kind == "until":
            return [kind, chance.randrange(1, 30)]
        return [kind, next(labels), chance.randint(1, 4) if kind == "handler" else chance.randrange(40)]

    def leaf() -> Node:
        if explicit and chance.random() < 0.3:
            return explicit_leaf()
        kind = chance.choices(["step", "flaky", "sleep", "child", "signal", "call", "select"], [6, 1, 2, 2, 1, 1, 1])[0]
        if kind == "sleep":
            return [kind, chance.randrange(30)]
        arguments = {"step": [chance.randrange(20)], "flaky": [chance.randrange(3)], "select": [chance.randrange(60)]}
        return [kind, next(labels), *arguments.get(kind, [])]

    def branch(depth: int) -> Node:
        if depth == DEPTH_MAX or (depth > 0 and chance.random() < 0.45):
            return leaf()
        kind = chance.choice(["seq", "seq", "all", "all", "race"] if depth else ["seq", "all", "all", "race"])
        head = [kind, next(labels)] if kind == "race" else [kind]
        return head + [branch(depth + 1) for _ in range(chance.randint(2, 3))]

    if explicit and chance.random() < 0.2:
        return ["seq", branch(1), ["faulty", next(labels), chance.random() < 0.5]]
    return branch(0)


def pauses(program: Node) -> bool:
    return program[-1][0] == "faulty" and not program[-1][2]


def walk(node: Node) -> Iterator[Node]:
    yield node
    for part in node[1:]:
        if isinstance(part, list):
            yield from walk(part)


@dataclass
class Effects:
    """What one run has done."""

    steps: dict[str, list[tuple[str, int]]] = field(default_factory=lambda: defaultdict(list))  # keys and tries
    order: list[tuple[str, int]] = field(default_factory=list)  # the steps' labels and tries
    children: Counter[str] = field(default_factory=Counter)  # how many jobs had the label
    calls: list[str] = field(default_factory=list)


def _check_value(node: Node, value: Any, effects: Effects) -> None:
    """For a node that has ended."""
    kind = node[0]
    if kind in ("seq", "all"):
        assert len(value) == len(node) - 1, node
        for part, own in zip(node[1:], value, strict=True):
            _check_value(part, own, effects)
    elif kind == "race":
        assert f"{node[1]}={value[0]}" in effects.steps, f"{node[1]} announced another winner"
        _check_value(node[2 + value[0]], value[1], effects)
    elif kind == "select":
        assert f"{node[1]}={value}" in effects.steps, f"{node[1]} announced another winner"
    elif kind == "sleep":
        assert value == "slept", node
    elif kind == "until":
        assert value is False, node
    elif kind == "handler":
        handled = [label for label, _ in effects.order if label.startswith(f"{node[1]}#")]
        assert value == list(range(node[2])), f"{node} got {value!r}"
        assert list(dict.fromkeys(handled)) == [f"{node[1]}#{item}" for item in value], handled
    else:
        assert value == ("failed" if kind == "flaky" and node[2] >= TRIES_MAX else node[1]), f"{node} got {value!r}"
        done = effects.children if kind == "child" else effects.calls if kind == "call" else effects.steps
        assert kind == "signal" or node[1] in done, f"{node} has a value and no effect"
        if kind == "flaky":
            assert max(number for _, number in effects.steps[node[1]]) == min(node[2] + 1, TRIES_MAX), node


def check(program: Node, value: Any, effects: Effects, crashed: bool) -> None:
    _check_value(program, value, effects)
    keys = [key for tries in effects.steps.values() for key in {key for key, _ in tries}]
    assert len(set(keys)) == len(keys) == len(effects.steps), "each step has one idempotency key of its own"
    for label, tries in effects.steps.items():
        assert crashed or len(set(tries)) == len(tries), f"{label} ran again"
    races = Counter(label.partition("=")[0] for label in effects.steps if "=" in label)
    for counts in (races, effects.children, Counter(effects.calls)):
        assert set(counts.values()) <= {1}, counts
