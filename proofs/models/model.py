"""The language of models. One text serves for proofs, on Z3's terms, and for traces, on plain values.

A model is a class. Its annotations are the variables, and an instance is a state. An action is a method that
returns its guard and its changes. The method's parameters are chosen freely.
"""

from collections.abc import Callable, Iterable
from typing import Any, ClassVar, Protocol

import z3  # type: ignore[import-untyped]

from solver import Formula

# These names say what a variable or a parameter ranges over. Flags and Numbers have a value for each node.
Flag = Any
Number = Any
Node = Any
Flags = Callable[[Node], Flag]
Numbers = Callable[[Node], Number]

Step = tuple[Formula, dict[str, Any]]
Claims = dict[str, Formula]


def all_of(*conditions: Formula) -> Formula:
    return all(conditions) if all(isinstance(one, bool) for one in conditions) else z3.And(*conditions)


def no(condition: Formula) -> Formula:
    return not condition if isinstance(condition, bool) else z3.Not(condition)


def any_of(*conditions: Formula) -> Formula:
    return no(all_of(*map(no, conditions)))


def implies(premise: Formula, conclusion: Formula) -> Formula:
    return any_of(no(premise), conclusion)


def choose(condition: Formula, chosen: Formula, other: Formula) -> Formula:
    return (chosen if condition else other) if isinstance(condition, bool) else z3.If(condition, chosen, other)


class Nodes(Protocol):
    def every(self, who: Flags) -> Formula: ...

    def majority(self, voters: Flags, who: Flags) -> Formula:
        """More of the voters are among `who` than not."""


class TheseNodes:
    def __init__(self, nodes: Iterable[Node]) -> None:
        self.nodes = list(nodes)

    def every(self, who: Flags) -> Formula:
        return all_of(*map(who, self.nodes))

    def majority(self, voters: Flags, who: Flags) -> Formula:
        # Counting without arithmetic keeps the solver fast.
        votes = [vote(voters(n), who(n)) for n in self.nodes for vote in (all_of, implies)]
        if all(isinstance(vote, bool) for vote in votes):
            return sum(votes) > len(self.nodes)
        return z3.AtLeast(*map(z3.And, votes), len(self.nodes) + 1)


def action(method: Callable[..., Step]) -> Callable[..., Step]:
    vars(method)["is_action"] = True
    return method


class Model:
    BUGS: ClassVar[dict[str, str]] = {}  # with the theorem that each must break
    NODES_FOR_BUGS: ClassVar[int] = 2

    def __init__(self, nodes: Nodes, values: dict[str, Any], bug: str = "") -> None:
        self.nodes, self.values, self.bug = nodes, values, bug
        vars(self).update(values)

    @classmethod
    def variables(cls) -> dict[str, str]:
        return {name: kind for name, kind in cls.__annotations__.items() if name.islower()}

    @classmethod
    def actions(cls) -> dict[str, dict[str, str]]:
        """With the kinds of their parameters."""
        methods = {name: method for name, method in vars(cls).items() if hasattr(method, "is_action")}
        return {name: dict(list(method.__annotations__.items())[:-1]) for name, method in methods.items()}

    def rule(self, bug: str, condition: Formula) -> Formula:
        """A condition that the planted bug of this name leaves out."""
        return True if bug == self.bug else condition

    def every(self, who: Flags) -> Formula:
        return self.nodes.every(who)

    def some(self, who: Flags) -> Formula:
        return no(self.every(lambda n: no(who(n))))

    def at(self, node: Node, **values: Formula) -> dict[str, Any]:
        """Changes variables for one node."""

        def changed(name: str) -> Numbers:
            return lambda n: choose(n == node, values[name], self.values[name](n))

        return {name: changed(name) for name in values}

    def initial(self) -> Formula:
        raise NotImplementedError

    def theorems(self) -> Claims:
        raise NotImplementedError

    def lemmas(self) -> Claims:
        """What else the induction needs to know of every reachable state."""
        raise NotImplementedError
