"""Proves a model's theorems for any number of nodes and steps, and finds a run that breaks one for each planted bug."""

from typing import Any

import z3  # type: ignore[import-untyped]

from solver import Formula, UnprovedError, solve

from .any_nodes import NODE, AnyNodes
from .model import Claims, Model, Nodes, Step, TheseNodes, all_of, any_of, no

RUN_STEPS_MAX = 8

SORTS = {"Flag": z3.BoolSort(), "Number": z3.IntSort(), "Node": NODE}


def unknowns(kinds: dict[str, str]) -> dict[str, Any]:
    def unknown(kind: str) -> Any:
        return z3.FreshConst(SORTS[kind]) if kind in SORTS else z3.FreshFunction(NODE, SORTS[kind.removesuffix("s")])

    return {name: unknown(kind) for name, kind in kinds.items()}


def any_state(model: type[Model], nodes: Nodes, bug: str = "") -> Model:
    return model(nodes, unknowns(model.variables()), bug)


def claims(state: Model) -> Claims:
    return state.theorems() | state.lemmas()


def check_case(model: type[Model], name: str) -> int:
    """The start if `name` is empty, or else that action from any state in which all claims hold."""
    nodes = AnyNodes()
    state = any_state(model, nodes)
    if name:
        guard, changes = getattr(state, name)(**unknowns(model.actions()[name]))
        known, state = all_of(*claims(state).values(), guard), model(nodes, state.values | changes)
    else:
        known = state.initial()
    wanted = claims(state)
    facts = [known, *nodes.laws()]
    if solve(*facts, no(all_of(*wanted.values()))) is not None:
        broken = next(title for title, claim in wanted.items() if solve(*facts, no(claim)) is not None)
        raise UnprovedError(f"'{name or 'the start'}' does not keep '{broken}'")
    return len(wanted)


class SmallWorld:
    """A few nodes, on which runs can be searched."""

    def __init__(self, model: type[Model], bug: str = "") -> None:
        self.model, self.bug = model, bug
        self.nodes = TheseNodes(z3.FreshConst(NODE) for _ in range(model.NODES_FOR_BUGS))
        self.facts = [z3.Distinct(self.nodes.nodes)]

    def unknowns(self, kinds: dict[str, str]) -> dict[str, Any]:
        values = unknowns(kinds)
        self.facts += [z3.Or([values[name] == n for n in self.nodes.nodes]) for name in kinds if kinds[name] == "Node"]
        return values

    def state(self) -> Model:
        return self.model(self.nodes, self.unknowns(self.model.variables()), self.bug)

    def steps(self, state: Model) -> dict[str, Step]:
        return {name: getattr(state, name)(**self.unknowns(kinds)) for name, kinds in self.model.actions().items()}

    def equal(self, state: Model, values: dict[str, Any]) -> Formula:
        def same(one: Any, other: Any) -> Formula:
            return self.nodes.every(lambda n: one(n) == other(n)) if callable(one) else one == other

        return all_of(*(same(state.values[name], value) for name, value in values.items()))


def check_possible(model: type[Model]) -> None:
    world = SmallWorld(model)
    state = world.state()
    if unrefuted := state.theorems().keys() - model.BUGS.values():
        raise UnprovedError(f"'{min(unrefuted)}' has no planted bug")
    invariant = all_of(*claims(state).values())
    for name, (guard, _) in {"the start": (state.initial(), {}), **world.steps(state)}.items():
        if solve(*world.facts, invariant, guard) is None:
            raise UnprovedError(f"'{name}' can never happen")


def prove(model: type[Model]) -> str:
    check_possible(model)
    return f"{sum(check_case(model, name) for name in ('', *model.actions()))} obligations hold"


def refute(model: type[Model], bug: str) -> str:
    """Describes the shortest run from an initial state in which the bug breaks the theorem that it names."""
    world = SmallWorld(model, bug)
    state = world.state()
    world.facts.append(state.initial())
    run: list[Claims] = []
    while (values := solve(*world.facts, no(state.theorems()[model.BUGS[bug]]))) is None:
        if len(run) == RUN_STEPS_MAX:
            raise UnprovedError(f"no run of {RUN_STEPS_MAX} steps shows the bug")
        before, state = state, world.state()
        steps = world.steps(before).items()
        run.append({name: all_of(guard, world.equal(state, before.values | new)) for name, (guard, new) in steps})
        world.facts.append(any_of(*run[-1].values()))
    taken = [next(name for name in step if values.eval(step[name], model_completion=True)) for step in run]
    return f"breaks '{model.BUGS[bug]}' after: {', '.join(taken) or 'no step'}"
