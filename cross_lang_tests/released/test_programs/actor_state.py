"""An order's line notes its price when it is made. The price list changes afterwards."""

# 0.3: total 600
# 0.4: total 900
# warns: ASPEN_DEFAULTS=0.3

from dataclasses import dataclass, field

import aspen

PRICES = {"tea": 300}


@dataclass
class Line:
    item: str
    price: int = field(init=False)

    def __post_init__(self) -> None:
        self.price = PRICES[self.item]


@aspen.actor("order")
@dataclass
class Order:
    lines: list[Line] = field(default_factory=list)

    def add(self, item: str) -> None:
        self.lines += [Line(item), Line(item)]

    def total(self) -> int:
        return sum(line.price for line in self.lines)


with aspen.open("data") as node, node.actors.register(Order):
    order = node.actors.get(Order, "ada")
    order.add("tea")
    PRICES["tea"] = 450
    print("total", order.total())
