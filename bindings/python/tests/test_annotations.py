"""aspen's annotations resolve, and those of a program need not, whether they are text or deferred (Python 3.14)."""

import inspect
import sys
import types
import typing

import aspen
import pytest
from aspen import aio
from support import WAIT

PROGRAM = """
import dataclasses
from typing import ClassVar
import aspen

def double(order: Order, flow: OnlyForCheckers) -> OnlyForCheckers:
    return flow.step("count", count, order.count) * 2

def count(number: OnlyForCheckers) -> int:
    return number

def unknown(order: list[OnlyForCheckers]): ...

@aspen.actor("basket")
class Basket:
    shared: ClassVar[OnlyForCheckers] = None

    def __init__(self, clock: OnlyForCheckers | None = None):
        self.total = 0

    def add(self, order: Order) -> Order:
        self.total += order.count
        return Order(self.total, order)

@dataclasses.dataclass
class Order:
    count: int
    former: Order | None = None
"""
if sys.version_info >= (3, 12):
    PROGRAM = PROGRAM.replace("count(number: OnlyForCheckers) -> int", "count[T](number: OnlyForCheckers) -> T")
HEADS = {"text": "from __future__ import annotations", **({"deferred": ""} if sys.version_info >= (3, 14) else {})}


@pytest.mark.parametrize("module", [aspen, aio])
def test_public_annotations_resolve(module):
    for thing in (getattr(module, name) for name in module.__all__):
        if inspect.isclass(thing) or inspect.isfunction(thing):
            typing.get_type_hints(thing)
            for name, method in inspect.getmembers(thing, inspect.isfunction):
                if not name.startswith("_") or name == "__init__":
                    typing.get_type_hints(method)


@pytest.mark.parametrize("style", HEADS)
def test_only_the_annotations_of_payloads_must_resolve(embedded, monkeypatch, style):
    program = types.ModuleType("program")
    monkeypatch.setitem(sys.modules, "program", program)
    exec(HEADS[style] + PROGRAM, vars(program))
    order = program.Order(2)
    with embedded.jobs.workflow("double", program.double, typed=True):
        assert embedded.jobs.submit("double", order, attempts_max=1).result(WAIT) == 4
    embedded.actors.register(program.Basket)
    assert embedded.actors.get(program.Basket, "b").add(order) == program.Order(2, order)
    with pytest.raises(TypeError, match=r"OnlyForCheckers.*import it"):
        embedded.jobs.worker("unknown", program.unknown, typed=True)
