"""Proves a model's theorems by induction, and finds a run that breaks one for each of its planted bugs.

A model is a transition system over Boolean variables. Its proofs hold for runs of any length.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import Any

import z3  # type: ignore[import-untyped]

SOLVER_SECONDS_MAX = 120
RUN_STEPS_MAX = 6

Formula = Any  # z3 has no type annotations
State = dict[str, Formula]


@dataclass(frozen=True)
class Action:
    name: str
    guard: Formula
    changes: State = field(default_factory=dict)


@dataclass(frozen=True)
class Model:
    name: str
    variables: list[str]
    initial: Callable[[State], Formula]
    # The second argument of these is the planted bug, or "".
    actions: Callable[[State, str], list[Action]]
    theorems: Callable[[State, str], dict[str, Formula]]
    # What else the induction needs to know of every reachable state.
    lemmas: Callable[[State], dict[str, Formula]]
    bugs: list[str]


class UnprovedError(Exception):
    pass


def solve(*facts: Formula) -> Any:
    """Gives values that satisfy the facts, or None. A solver that gives up is a failure."""
    solver = z3.SolverFor("QF_FD")
    solver.set(timeout=SOLVER_SECONDS_MAX * 1000)
    solver.add(*facts)
    answer = solver.check()
    if answer == z3.unknown:
        raise UnprovedError(f"the solver gave up: {solver.reason_unknown()}")
    return solver.model() if answer == z3.sat else None


def state_at(model: Model, step: int) -> State:
    return {name: z3.Bool(f"{name}@{step}") for name in model.variables}


def prove(model: Model) -> int:
    """Returns the number of obligations."""

    def claims(state: State) -> dict[str, Formula]:
        return model.theorems(state, "") | model.lemmas(state)

    state = state_at(model, 0)
    invariant = z3.And(*claims(state).values())
    if solve(model.initial(state)) is None:
        raise UnprovedError("there is no initial state")
    cases = [("the start", model.initial(state), state)]
    for action in model.actions(state, ""):
        if solve(invariant, action.guard) is None:
            raise UnprovedError(f"'{action.name}' can never happen")
        cases.append((f"'{action.name}'", z3.And(invariant, action.guard), state | action.changes))
    for what, before, after in cases:
        wanted = claims(after)
        if (values := solve(before, z3.Not(z3.And(*wanted.values())))) is not None:
            raise UnprovedError(f"{what} does not keep '{first_false(values, wanted)}'")
    return len(cases) * len(claims(state))


def first_false(values: Any, claims: dict[str, Formula]) -> str:
    return next(name for name, claim in claims.items() if z3.is_false(values.eval(claim, model_completion=True)))


def transitions(model: Model, bug: str, step: int) -> Iterator[tuple[str, Formula]]:
    before, after = state_at(model, step), state_at(model, step + 1)
    for action in model.actions(before, bug):
        result = before | action.changes
        yield action.name, z3.And(action.guard, *(after[name] == result[name] for name in model.variables))


def refute(model: Model, bug: str) -> str:
    """Describes the shortest run from an initial state in which the bug breaks a theorem."""
    facts = [model.initial(state_at(model, 0))]
    steps: list[list[tuple[str, Formula]]] = []
    while len(steps) <= RUN_STEPS_MAX:
        theorems = model.theorems(state_at(model, len(steps)), bug)
        if (values := solve(*facts, z3.Not(z3.And(*theorems.values())))) is not None:
            taken = [first_false(values, {name: z3.Not(step) for name, step in choices}) for choices in steps]
            return f"breaks '{first_false(values, theorems)}' after: {', '.join(taken) or 'no step'}"
        steps.append(list(transitions(model, bug, len(steps))))
        facts.append(z3.Or(*(step for _, step in steps[-1])))
    raise UnprovedError(f"no run of {RUN_STEPS_MAX} steps shows the bug '{bug}'")
