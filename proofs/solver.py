"""What all proofs share. A solver that gives up is a failure."""

from typing import Any

import z3  # type: ignore[import-untyped]

SOLVER_SECONDS_MAX = 120

Formula = Any  # z3 has no type annotations


class UnprovedError(Exception):
    pass


def satisfiable(solver: Any) -> bool:
    answer = solver.check()
    if answer == z3.unknown:
        raise UnprovedError(f"the solver gave up: {solver.reason_unknown()}")
    return bool(answer == z3.sat)


def new_solver() -> Any:
    solver = z3.SimpleSolver()
    solver.set(timeout=SOLVER_SECONDS_MAX * 1000)
    return solver


def solve(*facts: Formula) -> Any:
    """Gives values that satisfy the facts, or None."""
    solver = new_solver()
    solver.add(*facts)
    return solver.model() if satisfiable(solver) else None
