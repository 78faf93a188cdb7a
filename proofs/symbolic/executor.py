"""Follows every path of a function. Whatever it does not understand is an error."""

import z3  # type: ignore[import-untyped]

from solver import UnprovedError

from . import numbers
from .builtins import BUILTINS, ImpossibleError
from .function import CAME_FROM, Call, Compute, Function, Jump, Registers
from .memory import Value, to_cells
from .path import Path, Prover
from .program import Program

JUMPS_MAX = 5_000_000  # of one theorem

Outcome = tuple[Path, Value]


class Executor:
    def __init__(self, program: Program) -> None:
        self.program = program
        self.functions: dict[int, Function] = {}
        self.jumps = 0

    def prove(self, theorem: str) -> list[str]:
        """Returns each claim as often as a path has reached it."""
        self.jumps = 0
        path = Path(Prover(), self.program.memory.copy())
        if not self.call(path, self.program.addresses[theorem], []) or not path.prover.proved:
            raise UnprovedError("its assumptions can never hold, or it claims nothing")
        return path.prover.proved

    def call(self, path: Path, address: int, arguments: list[Value]) -> list[Outcome]:
        address = path.replaced.get(address, address)
        if address not in self.functions:
            name = self.program.names[address]
            if name not in self.program.bodies:
                return call_builtin(path, name, arguments)
            self.functions[address] = Function(self.program, name)
        function = self.functions[address]
        registers = function.registers.copy()
        registers.update(zip(function.parameters, arguments, strict=False))  # a variadic call has more
        stack = []
        for register, size in (*function.allocated.items(), *function.copied.items()):
            stack.append(path.memory.allocate(size))
            if register in function.copied:
                path.memory.write(stack[-1], path.memory.read(registers[register], size))
            registers[register] = stack[-1]
        outcomes: list[Outcome] = []
        for end, value in self.run(function, path, registers):
            for variable in stack:
                end.memory.free(variable)
            if not outcomes or not any(same(value, known) and other.absorb(end) for other, known in outcomes):
                outcomes.append((end, value))
        return outcomes

    def run(self, function: Function, start: Path, registers: Registers) -> list[Outcome]:
        outcomes, pending = [], [(start, registers, 0)]
        while pending:
            path, own, at = pending.pop()
            while isinstance(step := function.steps[at], Compute):
                own[step.target] = step.formula(path, own)
                at += 1
            if isinstance(step, Call):
                returned = self.call(path, own[step.function], [own[name] for name in step.arguments])
                for after, value in returned:
                    own = own.copy() if len(returned) > 1 else own
                    own[step.target] = value
                    pending.append((after, own, at + 1))
            elif isinstance(step, Jump):
                own[CAME_FROM] = step.block
                for after, label in self.jump(path, step, own[step.value]):
                    pending.append((after, own if after is path else own.copy(), function.labels[label]))
            else:
                outcomes.append((path, own[step.value]))
        return outcomes

    def jump(self, path: Path, step: Jump, value: Value) -> list[tuple[Path, str]]:
        self.jumps += 1
        if self.jumps > JUMPS_MAX:
            raise UnprovedError(f"it has not ended after {JUMPS_MAX} jumps")
        if isinstance(value, int):
            return [(path, dict(step.cases).get(value, step.default))]
        ways = [(numbers.number(value) == case, label) for case, label in step.cases]
        ways.append((z3.Not(z3.Or([condition for condition, _ in ways])), step.default))
        ways = [(condition, label) for condition, label in ways if path.allows(condition)]
        return [(path.branch(condition) if len(ways) > 1 else path, label) for condition, label in ways]


def call_builtin(path: Path, name: str, arguments: list[Value]) -> list[Outcome]:
    if name not in BUILTINS:
        raise UnprovedError(f"unknown function: {name}")
    try:
        return [(path, BUILTINS[name](path, *arguments))]
    except ImpossibleError:
        return []


def same(one: Value, other: Value) -> bool:
    return to_cells(one, 16) == to_cells(other, 16)
