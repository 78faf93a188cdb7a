"""Memory whose addresses are known and whose contents may be symbolic.

An address is a block's number and an offset. A byte is an int, None if it was never written, or a piece of a term.
Reading outside a block, or from a freed one, fails the proof.
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from solver import Formula, UnprovedError

BLOCK = 1 << 32

# An unsigned int, a term of Z3 (a Boolean one stands for 0 or 1), or a list of bytes that can only be copied.
Value = Any


class Piece(NamedTuple):
    term: int  # its id
    place: int
    size: int


Cells = list[Any]
TERMS: dict[int, Formula] = {}  # keeps the ids in use


def to_cells(value: Value, size: int) -> Cells:
    if isinstance(value, int):
        return list(value.to_bytes(size, "little"))
    if isinstance(value, list):
        return value
    TERMS[key := value.get_id()] = value
    return [Piece(key, place, size) for place in range(size)]


def from_cells(cells: Cells) -> Value:
    try:
        return int.from_bytes(cells, "little")
    except TypeError:
        first, size = cells[0], len(cells)
        whole = isinstance(first, Piece) and cells == [(first.term, place, size) for place in range(size)]
        return TERMS[first.term] if whole else cells


@dataclass
class Memory:
    blocks: dict[int, Cells] = field(default_factory=dict)
    last_block: int = field(default=0, compare=False)

    def copy(self) -> "Memory":
        return Memory({number: cells.copy() for number, cells in self.blocks.items()}, self.last_block)

    def allocate(self, size: int) -> int:
        self.last_block += 1
        self.blocks[self.last_block] = [None] * size
        return self.last_block * BLOCK

    def free(self, address: int) -> None:
        del self.blocks[address // BLOCK]

    def locate(self, address: int, size: int) -> tuple[Cells, int]:
        number, offset = divmod(address, BLOCK)
        cells = self.blocks.get(number, [])
        if offset + size > len(cells):
            raise UnprovedError("an access to invalid memory")
        return cells, offset

    def read(self, address: int, size: int) -> Cells:
        cells, offset = self.locate(address, size)
        return cells[offset : offset + size]

    def write(self, address: int, data: Cells) -> None:
        cells, offset = self.locate(address, len(data))
        cells[offset : offset + len(data)] = data

    def text(self, address: int) -> str:
        cells, offset = self.locate(address, 1)
        return bytes(cells[offset : cells.index(0, offset)]).decode()
