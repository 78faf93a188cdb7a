"""The types of LLVM IR, with their sizes and offsets on a 64-bit machine."""

import re
from dataclasses import dataclass

from solver import UnprovedError

TOKEN = re.compile(r'[%@c]?"[^"]*"|[-%@!#$\w.]+|<\{|\}>|\S')


@dataclass(frozen=True)
class Type:
    size: int
    align: int
    bits: int = 0  # of a number or a pointer
    fields: tuple[tuple[int, "Type"], ...] = ()  # of a struct, with their offsets
    element: "Type | None" = None  # of an array

    def part(self, index: int) -> tuple[int, "Type"]:
        return (index * self.element.size, self.element) if self.element else self.fields[index]


SIMPLE = {f"i{bits}": Type(max(bits // 8, 1), max(bits // 8, 1), bits) for bits in (1, 8, 16, 32, 64, 128)}
SIMPLE |= {"ptr": SIMPLE["i64"], "void": Type(0, 1), "x86_fp80": Type(16, 16), "fp128": Type(16, 16)}


def struct(members: list[Type], packed: bool) -> Type:
    fields, size = [], 0
    for member in members:
        size += 0 if packed else -size % member.align
        fields.append((size, member))
        size += member.size
    align = 1 if packed else max((member.align for member in members), default=1)
    return Type(size + -size % align, align, fields=tuple(fields))


class Tokens:
    """One line of IR, read from the left. `named` has the module's types, and keeps those that were parsed."""

    def __init__(self, line: str, named: dict[str, str | Type]) -> None:
        self.line = line
        self.named = named
        self.left: list[str] = TOKEN.findall(line)[::-1]

    def peek(self) -> str:
        return self.left[-1] if self.left else ""

    def take(self) -> str:
        return self.left.pop()

    def accept(self, *words: str) -> bool:
        return self.peek() in words and bool(self.take())

    def unknown(self) -> UnprovedError:
        return UnprovedError(f"unknown instruction: {self.line.strip()}")

    def type(self) -> Type:
        self.accept(",")
        word = self.take()
        if word in SIMPLE:
            return SIMPLE[word]
        if word == "[":
            count, _, element, _ = int(self.take()), self.take(), self.type(), self.take()
            return Type(count * element.size, element.align, element=element)
        if word in ("{", "<{"):
            members = []
            while not self.accept("}", "}>"):
                members.append(self.type())
            return struct(members, packed=word == "<{")
        if word not in self.named:
            raise self.unknown()
        known = self.named[word]
        self.named[word] = parsed = known if isinstance(known, Type) else Tokens(known, self.named).type()
        return parsed
