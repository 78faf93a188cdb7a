"""An actor's state with the 0.5 defaults: declared fields, transient fields and `on_load`."""

import functools
import json
import subprocess
import sys
import threading
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

import pytest
from test_actor_state import Item, Runs, host, refused, stored

import aspen

pydantic = pytest.importorskip("pydantic")
attrs = pytest.importorskip("attrs")


@pytest.fixture
def node(tmp_path: Path) -> Iterator[aspen.Node]:
    with aspen.open(tmp_path / "declared", defaults="0.5") as opened:
        yield opened


def shop_class(style: str) -> Any:
    class Shop(Runs, pydantic.BaseModel if style == "model" else object):
        items: list[Item] = field(default_factory=list) if style == "dataclass" else []
        index: dict[str, Item] = aspen.transient(dict)
        _lock: Any = aspen.transient(threading.Lock)

        def on_load(self) -> None:
            with self._lock:
                self.index.update({one.item_name: one for one in self.items})

    return {"dataclass": dataclass, "attrs": attrs.define}.get(style, lambda cls: cls)(Shop)


@pytest.mark.parametrize("style", ["plain", "dataclass", "attrs", "model"])
def test_on_load_rebuilds_transient_fields(node: aspen.Node, style: str) -> None:
    cls = shop_class(style)
    assert cls().index == {} and cls().index is not cls().index
    shop = host(node, cls)
    shop.run("self.items.append(Item('tea')); self.index['junk'] = object()")
    shop.run("self.index['tea'].count += 2")
    assert shop.get("list(self.index)") == ["tea"]
    assert stored(node) == {"items": [{"item_name": "tea", "count": 2}]}
    with pytest.raises(aspen.RemoteError, match='no method "on_load"'):
        shop.on_load()


@pytest.mark.parametrize("style", ["plain", "dataclass", "attrs", "model"])
def test_older_defaults_refuse_transient_fields(embedded: aspen.Node, style: str) -> None:
    with pytest.raises(TypeError, match=r"aspen.transient\(\), which needs the 0.5 defaults"):
        host(embedded, shop_class(style))


def test_on_load_is_an_ordinary_method_with_older_defaults(embedded: aspen.Node) -> None:
    @dataclass
    class Truck:
        loads: int = 0

        def on_load(self) -> int:
            self.loads += 1
            return self.loads

    truck = host(embedded, Truck)
    assert [truck.on_load(), truck.on_load()] == [1, 2]


def test_on_load_cannot_change_a_stored_field(node: aspen.Node) -> None:
    @dataclass
    class Credit(Runs):
        credit: int = 100

        def on_load(self) -> None:
            self.credit = min(self.credit, 100)

    credit = host(node, Credit)
    credit.run("self.credit += 50")
    refused(credit, "pass", r"on_load\(\) changed the stored field 'credit'")
    assert stored(node) == {"credit": 150}


def test_a_stored_value_wins_and_a_lacking_one_is_that_of_a_new_object(node: aspen.Node) -> None:
    @dataclass
    class Work(Runs):
        hours: int = 1
        cost: int = field(init=False)
        added: int = field(init=False)

        def __post_init__(self) -> None:
            self.cost = self.added = self.hours * 10

    assert host(node, Work, {"Hours": 4, "cost": 7}).get("vars(self)") == {"hours": 4, "cost": 7, "added": 10}


class Undeclared:
    def __init__(self) -> None:
        self.extra = 0


class Shared:
    extra = []  # noqa: RUF012 - the mistake under test


class Cached:
    @functools.cached_property
    def extra(self) -> int:
        return 0


class Connected:
    extra: threading.Thread


@pytest.mark.parametrize("cls", [Undeclared, Shared, Cached, Connected])
def test_registration_refuses_other_attributes(node: aspen.Node, cls: type) -> None:
    with pytest.raises(TypeError, match=r"extra.*(aspen.transient|ClassVar)"):
        host(node, cls)


def test_a_call_that_would_not_load_again_stores_nothing(node: aspen.Node) -> None:
    class Cart(Runs):
        items: list[Item] = []  # noqa: RUF012 - each actor gets a copy
        last: Item | None = None
        counts: dict[str, int] = {}  # noqa: RUF012
        anything: Any = None

    cart = host(node, Cart)
    cart.run("self.items.append(Item('tea'))")
    before = stored(node)
    refused(cart, "self.memo = 1", 'field "memo": it is not declared')
    refused(cart, "self.items[0].memo = 1", r'"items\[0\].memo": it is not declared')
    refused(cart, "self.last = self.items[0]", r"items\[0\] and last are one object")
    refused(cart, "self.anything = (1, 2)", '"anything": this tuple would load as list')
    refused(cart, "self.counts = defaultdict(int)", '"counts": this defaultdict would load as dict')
    assert stored(node) == before and Cart.items == []


def test_unknown_fields_stay_with_their_objects(node: aspen.Node) -> None:
    @dataclass
    class Cart(Runs):
        items: list[Item] = field(default_factory=list)

        def copy_first(self) -> None:
            self.items[0] = replace(self.items[0])

    tea, jam = ({"item_name": name, "count": 1, "origin": name.upper()} for name in ("tea", "jam"))
    cart = host(node, Cart, {"items": [tea, jam], "coupon": "WELCOME"})
    cart.run("self.items.reverse()")
    assert stored(node) == {"items": [jam, tea], "coupon": "WELCOME"}
    cart.copy_first()
    assert stored(node)["items"] == [{"item_name": "jam", "count": 1}, tea]


class Tags(pydantic.RootModel[set[str]]):
    pass


class Loose(pydantic.BaseModel, extra="allow"):
    size: int = 0


class Whole(pydantic.BaseModel):
    size: int = 0

    @pydantic.model_validator(mode="before")
    @classmethod
    def unchanged(cls, value: Any) -> Any:
        return value


def test_a_state_of_the_older_rules_loads(node: aspen.Node) -> None:
    class Site(Runs, pydantic.BaseModel):
        url: pydantic.AnyUrl = pydantic.AnyUrl("https://localhost/")
        visits: int = pydantic.Field(0, alias="hits")
        by_day: dict[int, list[int]] = pydantic.Field(default_factory=lambda: defaultdict(list))
        tags: Tags = Tags(set())
        loose: Loose = Loose()
        whole: Whole = Whole()
        _calls: int = 0

    change = "self.visits += 1; self.by_day[self.visits].append(1); self.tags.root.add(str(self.visits)); "
    change += "self.loose.colour = 'red'; self.whole.size += 1; self._calls += 1"
    with node.actors.register(aspen.actor("kind", actor_state="attributes")(Site)):
        node.actors.get("kind", "ada").run(change)
    host(node, Site).run(change)
    assert stored(node) == {
        "url": "https://localhost/",
        "hits": 2,
        "by_day": {"1": [1], "2": [1]},
        "tags": ["1", "2"],
        "loose": {"size": 0, "colour": "red"},
        "whole": {"size": 2},
        "_calls": 2,
    }


def test_on_load_runs_after_restore(node: aspen.Node) -> None:
    class Words(Runs):
        length: int = aspen.transient(int)

        def __init__(self) -> None:
            self.text = ""

        def snapshot(self) -> bytes:
            return self.text.encode()

        def restore(self, state: bytes, version: int) -> None:
            self.text = state.decode()

        def on_load(self) -> None:
            self.length = len(self.text)

    words = host(node, Words)
    words.run("self.text += 'tea'")
    assert words.get("self.length") == 3


PROGRAM = """
import json, sys, aspen

@aspen.actor("counter")
class Counter:
    total: int = 0
    seen: list[int] = aspen.transient(list)
    def add(self) -> int:
        self.total += 1
        return self.total

def count(payload, flow):
    return flow.step("add", lambda: node.actors.get(Counter, "ada").add())

with aspen.open(sys.argv[1], defaults="0.5") as node:
    node.actors.register(Counter)
    node.jobs.workflow("count", count)
    result = node.jobs.submit("count", {}).result(timeout=30)
print(json.dumps([result, [name for name in sys.modules if name.startswith("aspen") and "legacy" in name]]))
"""


def test_no_legacy_module_is_loaded(tmp_path: Path) -> None:
    assert json.loads(subprocess.check_output([sys.executable, "-c", PROGRAM, tmp_path], timeout=60)) == [1, []]
