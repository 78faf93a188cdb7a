"""One path through a program: its memory, and the facts about the symbolic numbers that lead along it."""

from dataclasses import dataclass, field

import z3  # type: ignore[import-untyped]

from solver import Formula, UnprovedError, new_solver, satisfiable

from .memory import Memory


class RefutedError(UnprovedError):
    def __init__(self, claim: str) -> None:
        super().__init__(f"'{claim}' does not hold")
        self.claim = claim


def shared_length(one: list[Formula], other: list[Formula]) -> int:
    length = min(len(one), len(other))
    return next((at for at in range(length) if one[at] is not other[at]), length)


class Prover:
    """Keeps what Z3 has learnt of the facts that two paths share."""

    def __init__(self) -> None:
        self.solver = new_solver()
        self.facts: list[Formula] = []
        self.proved: list[str] = []

    def consistent(self, facts: list[Formula]) -> bool:
        kept = shared_length(self.facts, facts)
        self.solver.pop(len(self.facts) - kept)
        for fact in facts[kept:]:
            self.solver.push()
            self.solver.add(fact)
        self.facts = facts
        return satisfiable(self.solver)


@dataclass
class Path:
    prover: Prover
    memory: Memory
    facts: list[Formula] = field(default_factory=list)  # always consistent
    replaced: dict[int, int] = field(default_factory=dict)  # functions, by their addresses

    def allows(self, condition: Formula) -> bool:
        return bool(condition) if isinstance(condition, int) else self.prover.consistent([*self.facts, condition])

    def prove(self, condition: Formula, claim: str) -> None:
        if self.allows(not condition if isinstance(condition, int) else z3.Not(condition)):
            raise RefutedError(claim)

    def any_number(self, most: Formula) -> Formula:
        number = z3.FreshInt()
        self.facts.append(z3.And(number >= 0, number <= most))
        return number

    def branch(self, condition: Formula) -> "Path":
        return Path(self.prover, self.memory.copy(), [*self.facts, condition], dict(self.replaced))

    def absorb(self, other: "Path") -> bool:
        """Stands for the other path too, if that differs only in how it came here."""
        if (self.memory, self.replaced) != (other.memory, other.replaced):
            return False
        kept = shared_length(self.facts, other.facts)
        self.facts[kept:] = [z3.Or(z3.And(self.facts[kept:]), z3.And(other.facts[kept:]))]
        self.memory.last_block = max(self.memory.last_block, other.memory.last_block)
        return True
