"""A hook builds an `init=False` field from the objects of another field. A later call changes one of those."""

# 0.3: opening [1]
# 0.4: opening [2]

from dataclasses import dataclass, field

import aspen


@dataclass
class Line:
    count: int = 1


@aspen.actor("order")
@dataclass
class Order:
    lines: list[Line] = field(default_factory=lambda: [Line()])
    opening: list[Line] = field(init=False)

    def __post_init__(self) -> None:
        self.opening = list(self.lines)

    def begin(self) -> None:
        pass

    def add(self) -> list[int]:
        self.lines[0].count += 1
        return [line.count for line in self.opening]


with aspen.open("data") as node, node.actors.register(Order):
    order = node.actors.get(Order, "ada")
    order.begin()
    print("opening", order.add())
