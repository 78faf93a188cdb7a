"""A module of LLVM IR: the text of its functions, and its constants and variables in memory."""

import re

from solver import UnprovedError

from .layout import Tokens, Type
from .memory import Cells, Memory, to_cells

NAME = r'(?:"[^"]*"|[-$\w.]+)'
# What says nothing about values. All other words must be understood.
DECORATION = re.compile(
    r",? align \d+|, !.*|  +;.*| #\d+|, comdat.*| (?:sret|dereferenceable(?:_or_null)?)\(%?" + NAME + r"\)"
    r"| (?:noundef|nonnull|noalias|zeroext|signext|dead_on_unwind|writable|inbounds|exact|dso_local|unnamed_addr"
    r"|internal|private|linkonce_odr|available_externally|hidden)(?= )"
)
WORDS = {"null": 0, "false": 0, "true": 1}


class Program:
    def __init__(self, text: str) -> None:
        if "@llvm.global_ctors" in text:
            raise UnprovedError("a variable is initialised at run time; make it constinit")
        self.types: dict[str, str | Type] = dict(re.findall(rf"(?m)^(%{NAME}) = type (.*)", text))
        self.bodies: dict[str, str] = dict(re.findall(rf"(?ms)^define [^@]*(@{NAME})(.*?)^}}", text))
        self.memory = Memory()
        # Functions have small numbers as addresses, which are in no block.
        self.names = dict(enumerate(re.findall(rf"(?m)^(?:define|declare) [^@]*(@{NAME})", text), 1))
        self.addresses = {name: address for address, name in self.names.items()}
        for name, meant in re.findall(rf"(?m)^(@{NAME}) = [\w ]*alias .*(@{NAME})$", text):
            self.addresses[name] = self.addresses[meant]
        variables = []
        for name, linkage, rest in re.findall(rf"(?m)^(@{NAME}) = ([\w ]*?)(?:global|constant) (.*)", text):
            tokens = Tokens(rest, self.types)
            kind = tokens.type()
            self.addresses[name] = self.memory.allocate(kind.size)
            if not linkage.startswith("external"):
                variables.append((name, kind, tokens))
        for name, kind, tokens in variables:
            self.memory.write(self.addresses[name], self.constant(tokens, kind))

    def lines(self, function: str) -> list[Tokens]:
        """The parameters, and then each label and instruction."""
        text = re.sub(r"\n(?:    |  (?=\]))", " ", DECORATION.sub("", self.bodies[function]))  # joins a switch
        return [Tokens(line, self.types) for line in text.splitlines() if line]

    def constant(self, tokens: Tokens, kind: Type) -> Cells:
        word = tokens.take()
        if word in ("zeroinitializer", "undef", "poison"):
            return [0 if word == "zeroinitializer" else None] * kind.size
        if word.startswith('c"'):
            letters = re.findall(r"\\\\|\\..|.", word[2:-1])
            return [int(letter[1:], 16) if len(letter) == 3 else ord(letter[0]) for letter in letters]
        if word in ("{", "<{", "["):
            cells: Cells = []
            index = 0
            while not tokens.accept("}", "}>", "]"):
                cells += [None] * (kind.part(index)[0] - len(cells)) + self.constant(tokens, tokens.type())
                index += 1
            return cells + [None] * (kind.size - len(cells))
        return to_cells(self.scalar(word, tokens) % (1 << kind.bits), kind.size)

    def scalar(self, word: str, tokens: Tokens) -> int:
        if word in WORDS or word in self.addresses:
            return WORDS[word] if word in WORDS else self.addresses[word]
        if word.lstrip("-").isdigit():
            return int(word)
        tokens.accept("inbounds")
        if word not in ("getelementptr", "ptrtoint") or not tokens.accept("("):
            raise tokens.unknown()
        kind = Type(0, 1, element=tokens.type() if word == "getelementptr" else None)
        tokens.type()
        address = self.scalar(tokens.take(), tokens)
        if tokens.accept("to"):
            tokens.type()
        while not tokens.accept(")"):
            tokens.type()
            offset, kind = kind.part(int(tokens.take()))
            address += offset
        return address
