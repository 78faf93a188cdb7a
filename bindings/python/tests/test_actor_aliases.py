"""An object that a state holds twice is reported, unless it is immutable or a load makes it one object again."""

import functools
import json
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import aspen
import pytest

pydantic = pytest.importorskip("pydantic")


class Adds:
    def add(self: Any) -> Any:
        if "tea" not in self.index:
            self.index["tea"] = {"count": 0}
            self.lines.append(self.index["tea"])
        self.index["tea"]["count"] += 1
        return self.lines[0]["count"]


class Plain(Adds):
    def __init__(self) -> None:
        self.lines: list[Any] = []
        self.index: dict[str, Any] = {}


@dataclass
class Lines(Adds):
    lines: list[dict[str, int]] = field(default_factory=list)

    def _indexed(self) -> dict[str, dict[str, int]]:
        return dict(zip(["tea"], self.lines, strict=False))


@dataclass
class Declared(Lines):
    index: dict[str, dict[str, int]] = field(default_factory=dict)


@dataclass
class Undeclared(Lines):
    def __post_init__(self) -> None:
        self.index: dict[str, Any] = {}


class Model(Adds, pydantic.BaseModel):
    lines: list[dict[str, int]] = []
    index: dict[str, dict[str, int]] = {}


@dataclass
class RebuiltAttribute(Lines):
    def __post_init__(self) -> None:
        self.index = self._indexed()


@dataclass
class RebuiltField(Declared):
    def __post_init__(self) -> None:
        self.index = dict(zip(["tea"], self.lines, strict=False))


@dataclass
class RebuiltLateField(Lines):
    index: dict[str, dict[str, int]] = field(init=False)

    def __post_init__(self) -> None:
        self.index = dict(zip(["tea"], self.lines, strict=False))


@dataclass
class Cached(Lines):
    @functools.cached_property
    def index(self) -> dict[str, dict[str, int]]:
        return self._indexed()


class Restored(Plain):
    def snapshot(self) -> bytes:
        return json.dumps(self.lines).encode()

    def restore(self, state: bytes, version: int) -> None:
        self.lines = json.loads(state)
        self.index = dict(zip(["tea"], self.lines, strict=False))


@dataclass(frozen=True)
class Price:
    cents: tuple[int, ...] = (1,)
    notes: list[str] | None = None


@dataclass
class Prices:
    prices: list[Price] = field(default_factory=list)

    def repeat(self, notes: list[str] | None) -> int:
        self.prices += [Price(notes=notes)] * 2
        return len(self.prices)


def hosted(node: aspen.Node, cls: type, lossy_values: str) -> Any:
    own = type(cls)(cls.__name__, (cls,), {"__module__": __name__})  # a class is declared only once
    node.actors.register(aspen.actor("cart", lossy_values=lossy_values)(own))
    return node.actors.get("cart", "ada")


@pytest.mark.parametrize("cls", [Plain, Declared, Undeclared, Model])
def test_an_alias_is_refused_with_both_places(embedded: aspen.Node, cls: type) -> None:
    with pytest.raises(aspen.RemoteError, match=r"lines\[0\] and index\['tea'\] are one object.*by a key"):
        hosted(embedded, cls, "refuse").add()


@pytest.mark.parametrize("cls", [Plain, Declared, Undeclared, Model])
def test_an_alias_gets_one_warning(embedded: aspen.Node, warned: Callable[[], list[str]], cls: type) -> None:
    cart = hosted(embedded, cls, "warn")
    assert [cart.add(), cart.add(), embedded.actors.get("cart", "bob").add()] == [1, 1, 1]
    assert [f"{cls.__name__}.index" in text for text in warned() if "one object" in text] == [True]


@pytest.mark.parametrize("cls", [RebuiltAttribute, RebuiltField, RebuiltLateField, Cached, Restored])
def test_an_index_that_a_load_rebuilds_stays_shared(embedded: aspen.Node, cls: type) -> None:
    cart = hosted(embedded, cls, "refuse")
    assert [cart.add() for _ in range(3)] == [1, 2, 3]


def test_only_the_mutable_part_of_a_frozen_value_is_an_alias(embedded: aspen.Node) -> None:
    prices = hosted(embedded, Prices, "refuse")
    assert prices.repeat(None) == 2
    with pytest.raises(aspen.RemoteError, match=r"prices\[2\].notes and prices\[3\].notes"):
        prices.repeat([])
