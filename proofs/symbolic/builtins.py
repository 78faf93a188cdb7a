"""The functions without a body in the IR: those of rules/proof.h, of the C library and of LLVM."""

from collections.abc import Callable

import z3  # type: ignore[import-untyped]

from . import numbers
from .memory import Piece, Value, from_cells, to_cells
from .path import Path


class ImpossibleError(Exception):
    """The path contradicts an assumption."""


def given(path: Path, condition: Value) -> None:
    fact = numbers.truth(condition)
    if not path.allows(fact):
        raise ImpossibleError
    path.facts.append(fact)


def prove(path: Path, claim: int, condition: Value) -> None:
    path.prove(numbers.truth(condition), path.memory.text(claim))
    path.prover.proved.append(path.memory.text(claim))


def copy(path: Path, target: int, source: int, size: int, _volatile: int) -> None:
    path.memory.write(target, path.memory.read(source, size))


def memcmp(path: Path, one: int, other: int, size: int) -> Value:
    """Says whether the bytes are equal. If they are not, either may come first."""
    left, right = path.memory.read(one, size), path.memory.read(other, size)
    equal, at = [], 0
    while at < size:
        end = at + max(cell.size if isinstance(cell, Piece) else 1 for cell in (left[at], right[at]))
        equal.append(numbers.number(from_cells(left[at:end])) == numbers.number(from_cells(right[at:end])))
        at = end
    result = path.any_number(2**32 - 1)
    path.facts.append((result == 0) == z3.And(equal))
    return result


def add_with_overflow(path: Path, left: Value, right: Value) -> Value:
    total = numbers.signed(path, left, 64) + numbers.signed(path, right, 64)
    return to_cells(numbers.wrap(path, total, 64), 8) + to_cells(numbers.overflows(total, 64), 1) + [None] * 7


BUILTINS: dict[str, Callable[..., Value]] = {
    "@any_up_to": lambda path, most: path.any_number(numbers.number(most)),
    "@given": given,
    "@prove": prove,
    "@replace_function": lambda path, function, contract: path.replaced.update({function: contract}),
    "@_Znwm": lambda path, size: path.memory.allocate(size),  # new
    "@_ZdlPvm": lambda path, address, _size: path.memory.free(address),  # delete
    "@memcmp": memcmp,
    "@strlen": lambda path, address: len(path.memory.text(address).encode()),
    "@llvm.memcpy.p0.p0.i64": copy,
    "@llvm.memmove.p0.p0.i64": copy,
    "@llvm.memset.p0.i64": lambda path, target, byte, size, _: path.memory.write(target, to_cells(byte, 1) * size),
    "@llvm.sadd.with.overflow.i64": add_with_overflow,
}
