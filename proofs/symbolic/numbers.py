"""The machine's arithmetic on Z3's integers, which it solves far sooner than bit vectors.

Values are unsigned and wrap around exactly. What C++ leaves undefined, such as a signed overflow, must be impossible.
"""

import operator
from collections.abc import Callable

import z3  # type: ignore[import-untyped]

from solver import Formula, UnprovedError

from .memory import Value
from .path import Path

Operator = Callable[[Value, Value], Value]
ARITHMETIC: dict[str, Operator] = {"add": operator.add, "sub": operator.sub, "mul": operator.mul}
LOGIC: dict[str, Operator] = {"and": z3.And, "or": z3.Or, "xor": z3.Xor}
ON_BITS: dict[str, Operator] = {"and": operator.and_, "or": operator.or_, "xor": operator.xor}
ON_BITS |= {"shl": operator.lshift, "lshr": operator.rshift}
BINARY = {*ARITHMETIC, *ON_BITS, "udiv", "sdiv"}
DEFINED = "the behaviour is defined"


def number(value: Value) -> Formula:
    if isinstance(value, int):
        return value
    if isinstance(value, list):
        raise UnprovedError("a number is uninitialised, or is a part of another")
    return z3.If(value, 1, 0) if z3.is_bool(value) else value


def truth(value: Value) -> Formula:
    return value if z3.is_bool(value) else number(value) != 0


def either(condition: Formula, chosen: Formula, other: Formula) -> Formula:
    if isinstance(condition, int):
        return chosen if condition else other
    return z3.If(condition, chosen, other)


def signed(path: Path, value: Value, bits: int) -> Formula:
    value = number(value)
    negative = value >= 1 << (bits - 1)
    return either(negative, value - (1 << bits), value) if path.allows(negative) else value


def outside(value: Formula, start: int, end: int) -> Formula:
    return not start <= value < end if isinstance(value, int) else z3.Or(value < start, value >= end)


def overflows(value: Formula, bits: int) -> Formula:
    return outside(value, -1 << (bits - 1), 1 << (bits - 1))


def wrap(path: Path, value: Formula, bits: int) -> Formula:
    size = 1 << bits
    if not path.allows(outside(value, 0, size)):
        return value
    return value % size if path.allows(outside(value, -size, size)) else either(value < 0, value + size, value)


def binary(path: Path, name: str, bits: int, is_signed: bool, left: Value, right: Value) -> Value:
    if name in ON_BITS:
        if isinstance(left, int) and isinstance(right, int):
            return ON_BITS[name](left, right) % (1 << bits)
        if name in LOGIC and all(one in (0, 1) if isinstance(one, int) else z3.is_bool(one) for one in (left, right)):
            return LOGIC[name](truth(left), truth(right))
        raise UnprovedError(f"unknown instruction: {name} of symbolic numbers")
    left, right = (signed(path, one, bits) if is_signed else number(one) for one in (left, right))
    if name in ARITHMETIC:
        result = ARITHMETIC[name](left, right)
        path.prove(not (is_signed and path.allows(overflows(result, bits))), DEFINED)
        return wrap(path, result, bits)
    path.prove(right != 0, DEFINED)
    if path.allows(left < 0) or path.allows(right < 0):
        raise UnprovedError("unknown instruction: a division of negative numbers")
    return left // right if isinstance(left, int) and isinstance(right, int) else left / right


def compare(path: Path, how: str, bits: int, left: Value, right: Value) -> Value:
    if how[0] == "s":
        left, right = signed(path, left, bits), signed(path, right, bits)
    return getattr(operator, how[-2:])(number(left), number(right))


def convert(path: Path, name: str, bits: int, to_bits: int, value: Value) -> Value:
    if name == "sext":
        return wrap(path, signed(path, value, bits), to_bits)
    if z3.is_bool(value):
        return value
    return wrap(path, number(value), to_bits) if to_bits < bits else number(value)
