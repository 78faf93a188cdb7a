"""Translates one function of LLVM IR into steps that the executor can take."""

import re
from collections.abc import Callable
from typing import NamedTuple

from . import numbers
from .layout import Tokens, Type
from .memory import Value, from_cells, to_cells
from .path import Path
from .program import Program

Registers = dict[str, Value]
Formula = Callable[[Path, Registers], Value]


class Compute(NamedTuple):
    target: str
    formula: Formula


class Call(NamedTuple):
    target: str
    function: str
    arguments: list[str]


class Jump(NamedTuple):
    block: str  # which it leaves
    value: str
    cases: list[tuple[int, str]]
    default: str


class Return(NamedTuple):
    value: str


Step = Compute | Call | Jump | Return
CAME_FROM = "came from"  # a register with the label of the previous block


class Function:
    def __init__(self, program: Program, name: str) -> None:
        self.program = program
        self.registers: Registers = {"": 0}  # at its start: the constants
        self.parameters: list[str] = []
        self.copied: dict[str, int] = {}  # parameters that point to a struct by value, with its size
        self.allocated: dict[str, int] = {}  # its variables in memory, with their sizes
        self.labels: dict[str, int] = {}
        self.steps: list[Step] = []
        head, *lines = program.lines(name)
        self.in_registers = unaddressed_variables([tokens.line for tokens in lines])
        head.take()
        while not head.accept(")", "..."):
            head.type()
            if size := size_by_value(head):
                self.copied[head.peek()] = size
            self.parameters.append(head.take())
            head.accept(",")
        self.block = ""
        for tokens in lines:
            self.add(tokens)

    def add(self, tokens: Tokens) -> None:
        if tokens.line.endswith(":"):
            self.block = "%" + tokens.take()
            self.labels[self.block] = len(self.steps)
            return
        target = tokens.take() if tokens.peek().startswith("%") else "unused"
        tokens.accept("=")
        if not tokens.accept("alloca"):
            self.steps.append(self.step(target, tokens.take(), tokens))
        elif target in self.in_registers:
            self.registers[target] = [None] * tokens.type().size
        else:
            self.allocated[target] = tokens.type().size
        if tokens.left:
            raise tokens.unknown()

    def operand(self, tokens: Tokens, kind: Type) -> str:
        """Returns the register that has its value."""
        tokens.accept(",")
        size_by_value(tokens)
        if tokens.peek().startswith("%"):
            return tokens.take()
        name = str(len(self.registers))
        self.registers[name] = from_cells(self.program.constant(tokens, kind))
        return name

    def typed(self, tokens: Tokens) -> tuple[Type, str]:
        kind = tokens.type()
        return kind, self.operand(tokens, kind)

    def step(self, target: str, name: str, tokens: Tokens) -> Step:
        if name == "ret":
            return Return("" if tokens.accept("void") else self.typed(tokens)[1])
        if name in ("br", "switch"):
            return self.jump(name, tokens)
        if name == "call":
            return self.call(target, tokens)
        if name == "store":
            (kind, value), (_, address) = self.typed(tokens), self.typed(tokens)
            if address in self.in_registers:
                return Compute(address, lambda _, own: own[value])
            return Compute(target, lambda path, own: path.memory.write(own[address], to_cells(own[value], kind.size)))
        if name == "unreachable":
            return Compute(target, lambda path, _: path.prove(False, numbers.DEFINED))
        readers = {"load": self.load, "getelementptr": self.address, "phi": self.phi, "extractvalue": self.field}
        return Compute(target, readers[name](tokens) if name in readers else self.calculation(name, tokens))

    def jump(self, name: str, tokens: Tokens) -> Jump:
        if tokens.peek() == "label":
            return Jump(self.block, "", [], label(tokens))
        value, default = self.typed(tokens)[1], label(tokens)
        cases = [(0, label(tokens))] if name == "br" else []
        tokens.accept("[")
        while name == "switch" and not tokens.accept("]"):
            cases.append((self.registers[self.typed(tokens)[1]], label(tokens)))
        return Jump(self.block, value, cases, default)

    def call(self, target: str, tokens: Tokens) -> Call:
        tokens.type()
        if tokens.accept("("):  # the signature of a variadic function
            while tokens.take() != ")":
                pass
        function, arguments = self.operand(tokens, Type(8, 8, 64)), []
        tokens.take()
        while not tokens.accept(")"):
            arguments.append(self.typed(tokens)[1])
        return Call(target, function, arguments)

    def load(self, tokens: Tokens) -> Formula:
        size, address = tokens.type().size, self.typed(tokens)[1]
        if address in self.in_registers:
            return lambda _, own: own[address]
        return lambda path, own: from_cells(path.memory.read(own[address], size))

    def address(self, tokens: Tokens) -> Formula:
        kind, base = Type(0, 1, element=tokens.type()), self.typed(tokens)[1]
        fixed, scaled = 0, []
        while tokens.left:
            bits = tokens.type().bits
            index = tokens.take()
            offset, kind = kind.part(0 if index.startswith("%") else int(index))
            fixed += offset
            if index.startswith("%"):
                scaled.append((index, bits, kind.size))
        if not scaled:
            return lambda _, own: own[base] + fixed
        return lambda path, own: own[base] + fixed + sum(
            numbers.signed(path, own[index], bits) * size for index, bits, size in scaled
        )

    def phi(self, tokens: Tokens) -> Formula:
        kind, values = tokens.type(), {}
        if len(self.steps) != self.labels[self.block]:  # several would have to be read at once
            raise tokens.unknown()
        while tokens.accept("["):
            value = self.operand(tokens, kind)
            values[label(tokens)] = value
            tokens.take()
            tokens.accept(",")
        return lambda _, own: own[values[own[CAME_FROM]]]

    def field(self, tokens: Tokens) -> Formula:
        (kind, whole), _ = self.typed(tokens), tokens.take()
        offset, part = kind.part(int(tokens.take()))
        return lambda _, own: from_cells(to_cells(own[whole], kind.size)[offset : offset + part.size])

    def calculation(self, name: str, tokens: Tokens) -> Formula:
        if name in ("zext", "sext", "trunc", "ptrtoint", "inttoptr"):
            (kind, value), _, to = self.typed(tokens), tokens.take(), tokens.type()
            return lambda path, own: numbers.convert(path, name, kind.bits, to.bits, own[value])
        if name == "select":
            condition, chosen, other = (self.typed(tokens)[1] for _ in range(3))
            return lambda _, own: numbers.either(numbers.truth(own[condition]), own[chosen], own[other])
        if name != "icmp" and name not in numbers.BINARY:
            raise tokens.unknown()
        how = tokens.take() if name == "icmp" else ""
        is_signed = tokens.accept("nsw") or name == "sdiv"
        kind, left = self.typed(tokens)
        right = self.operand(tokens, kind)
        if how:
            return lambda path, own: numbers.compare(path, how, kind.bits, own[left], own[right])
        return lambda path, own: numbers.binary(path, name, kind.bits, is_signed, own[left], own[right])


def label(tokens: Tokens) -> str:
    tokens.accept(",")
    tokens.accept("label")
    return tokens.take()


def size_by_value(tokens: Tokens) -> int:
    if not tokens.accept("byval"):
        return 0
    _, kind, _ = tokens.take(), tokens.type(), tokens.take()
    return kind.size


def unaddressed_variables(lines: list[str]) -> set[str]:
    """The variables that are only loaded and stored whole. Registers can hold them, which is much faster."""
    kinds: dict[str, str] = {}
    addressed: set[str] = set()
    for line in lines:
        names = re.findall(r"%[-$\w.]+", line)
        if variable := re.fullmatch(r"  (\S+) = alloca (ptr|i\d+)", line):
            kinds[variable[1]] = variable[2]
            continue
        access = re.fullmatch(r"  (?:\S+ = load|store) (\w+)\b.*, ptr (\S+)", line)
        addressed.update(names[:-1] if access and kinds.get(access[2]) == access[1] else names)
    return kinds.keys() - addressed
