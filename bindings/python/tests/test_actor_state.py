"""An actor's state: what is kept, what stays out of it, what is refused, and how names match."""

import functools
import json
import threading
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, ClassVar
from uuid import uuid4

import aspen
import pytest

pydantic = pytest.importorskip("pydantic")


class Runs:
    def run(self, statement: str) -> None:
        exec(statement, globals(), {"self": self})

    def get(self, expression: str) -> Any:
        return eval(expression, globals(), {"self": self})


@dataclass
class Item:
    item_name: str = ""
    count: int = 0


@dataclass
class Tree:
    children: list["Tree"] = field(default_factory=list)


def grown(depth: int) -> Tree:
    return functools.reduce(lambda tree, _: Tree([tree]), range(depth), Tree())


def host(node: aspen.Node, cls: type, state: object = None) -> Any:
    """With `state`, other code has stored that before."""
    if state is not None:

        @aspen.actor("kind")
        class Other:
            def snapshot(self) -> bytes:
                return json.dumps(state).encode()

            def restore(self, state: bytes, version: int) -> None: ...

            def touch(self) -> None: ...

        with node.actors.register(Other):
            node.actors.call("kind", "ada", "touch")
    node.actors.register(aspen.actor("kind", lossy_values="refuse")(cls))
    return node.actors.get("kind", "ada")


def stored(node: aspen.Node) -> Any:
    return json.loads(node.actors.info("kind", "ada").state)


def refused(actor: Any, statement: str, problem: str) -> None:
    with pytest.raises(aspen.RemoteError, match=problem):
        actor.run(statement)


def test_what_post_init_builds_is_stored_only_once_a_call_changes_it(embedded: aspen.Node) -> None:
    @dataclass
    class Shop(Runs):
        items: list[Item] = field(default_factory=lambda: [Item("tea")])

        def __post_init__(self) -> None:
            self.by_name = {one.item_name: one for one in self.items}
            self.size, self.visits, self.lock = len(self.items), 0, threading.Lock()

        @functools.cached_property
        def total(self) -> int:
            return sum(one.count for one in self.items)

    shop = host(embedded, Shop)
    shop.run("self.by_name['tea'].count += 2; self.total")
    shop.run("self.items.append(Item('jam'))")
    assert shop.get("[self.size, self.total, len(self.by_name)]") == [2, 2, 2]
    assert list(stored(embedded)) == ["items"]
    shop.run("self.visits += 1; self.added = 'later'")
    assert shop.get("[self.visits, self.added]") == [1, "later"]
    refused(shop, "self.visits = {1}", '"visits"')
    refused(shop, "del self.size", '"size": it was deleted')


def test_a_value_that_each_load_makes_anew_is_not_stored(embedded: aspen.Node) -> None:
    @dataclass
    class Timed(Runs):
        count: int = 0

        def __post_init__(self) -> None:
            self.loaded_at, self.trace = datetime.now(), uuid4()

    actor = host(embedded, Timed)
    actor.run("self.count += 1")
    assert stored(embedded) == {"count": 1}
    refused(actor, "self.loaded_at = datetime(2020, 1, 1)", "loaded_at")


def test_parts_may_refer_to_their_actor(embedded: aspen.Node) -> None:
    @dataclass
    class Shop(Runs):
        items: list[Item] = field(default_factory=lambda: [Item() for _ in range(3)])

        def __post_init__(self) -> None:
            for item in self.items:
                vars(item)["shop"] = self

    shop = host(embedded, Shop)
    for _ in range(2):
        shop.run("assert self.items[0].shop is self; self.items[1].count += 1")
    assert stored(embedded)["items"][1] == {"item_name": "", "count": 2}


def test_class_level_values(embedded: aspen.Node) -> None:
    class Shop(Runs):
        PRICES = {"tea": 2}
        seen: ClassVar[list[str]] = []
        table = {"tea": len}
        log: list[str] = []

        def __init__(self) -> None:
            self.log.append("opened")

    shop = host(embedded, Shop)
    shop.run("self.seen.append('shared')")
    assert (stored(embedded), Shop.seen, Shop.log) == ({"log": ["opened"]}, ["shared"], [])
    shop.run("self.log.clear()")
    assert shop.get("self.log") == []


def test_special_maps_and_an_own_constructor(embedded: aspen.Node) -> None:
    @dataclass(init=False)
    class Own:
        count: int

        def __init__(self) -> None:
            self.count = 0

    @dataclass(frozen=True)
    class Shop(Runs):
        sold: dict[str, dict[str, int]] = field(default_factory=lambda: defaultdict(Counter))
        own: Own | None = None

    shop = host(embedded, Shop, {"own": {"count": 3}})
    for name in ("tea", "jam", "tea"):
        shop.run(f"self.sold['ada']['{name}'] += 1; self.own.count += 1")
    assert stored(embedded) == {"sold": {"ada": {"tea": 2, "jam": 1}}, "own": {"count": 6}}


def test_a_state_that_would_not_load_is_refused(embedded: aspen.Node) -> None:
    @dataclass
    class Account(Runs):
        balance: int = 0
        owner: str = None  # type: ignore[assignment]
        tree: Tree = field(default_factory=Tree)

        def __post_init__(self) -> None:
            assert self.balance >= 0

    account = host(embedded, Account)
    account.run("self.balance = 5; self.tree = grown(60)")
    refused(account, "self.balance = -1", "AssertionError.* to balance$")
    refused(account, "self.balance = None", '"balance": this NoneType would load as int')
    refused(account, "self.tree = grown(200)", '"tree')
    assert account.get("self.balance") == 5


def test_a_plain_class_keeps_its_constructors_tuple_and_refuses_another(embedded: aspen.Node) -> None:
    class Shop(Runs):
        def __init__(self) -> None:
            self.place, self.rows = (0, 0), []

    shop = host(embedded, Shop)
    shop.run("self.rows.append([1])")
    refused(shop, "self.place = (1, 2)", "tuple.*'place'")
    refused(shop, "self.rows.append((1, 2))", "tuple.*'rows'")
    assert shop.get("(self.place, self.rows) == ((0, 0), [[1]])")


@pytest.mark.parametrize(
    "statement", ["self.value = (1,)", "self.value = {'k': [(1,)]}", "self.rows = (1,)", "self.rows.append((1,))"]
)
def test_a_tuple_that_would_load_as_a_list_is_refused(embedded: aspen.Node, statement: str) -> None:
    @dataclass
    class Shop(Runs):
        value: Any = None
        rows: list = field(default_factory=list)

    refused(host(embedded, Shop), statement, "(value|rows).*tuple would load as list")


def test_a_container_cannot_be_an_actor(embedded: aspen.Node) -> None:
    with pytest.raises(TypeError, match="Shop.*in a field"):
        host(embedded, type("Shop", (dict,), {}))


def test_models(embedded: aspen.Node) -> None:
    class User(pydantic.BaseModel, Runs):
        name: str = pydantic.Field("", validation_alias=pydantic.AliasChoices("login", "user"))
        session: str = pydantic.Field("", exclude=True)
        _lock: Any = pydantic.PrivateAttr(default_factory=threading.Lock)
        _roles: set[str] = pydantic.PrivateAttr(default_factory=set)

    user = host(embedded, User, {"user": "ada", "later": 1})
    user.run("self.name += '!'; self.session = 'x'; self._roles.add('admin')")
    assert user.get("[self.name, self.session, self._roles == {'admin'}]") == ["ada!", "", True]
    assert stored(embedded) == {"name": "ada!", "_roles": ["admin"], "later": 1}


def test_a_model_that_forbids_extras_cannot_store_private_attributes(embedded: aspen.Node) -> None:
    class User(pydantic.BaseModel, Runs, extra="forbid"):
        _visits: int = 0

    refused(host(embedded, User), "self._visits += 1", '"_visits".*declare it as a field')


def test_fields_match_in_any_spelling(embedded: aspen.Node) -> None:
    @dataclass
    class Shop(Runs):
        item_count: int = 0
        best_item: Item | Tree | None = None
        by_name: dict[str, int] = field(default_factory=dict)

    state = {"itemCount": 1, "item_count": 2, "BestItem": {"ItemName": "tea"}, "byName": {"aB": 1}, "newField": 3}
    host(embedded, Shop, state).run("self.item_count += 1")
    item = {"item_name": "tea", "count": 0}
    assert stored(embedded) == {"item_count": 3, "best_item": item, "by_name": {"aB": 1}, "newField": 3}


def test_methods_arguments_and_attributes_match_in_any_spelling(embedded: aspen.Node) -> None:
    class Shop:
        def __init__(self) -> None:
            self.item_count = 0

        def add_items(self, how_many: int) -> int:
            self.item_count += how_many
            return self.item_count

        def _add_items(self) -> None: ...
        def a_b(self) -> None: ...
        def ab(self) -> None: ...

    shop = host(embedded, Shop, {"ItemCount": 1})
    assert embedded.actors.call("kind", "ada", "addItems", {"HowMany": 2}) == 3
    assert stored(embedded) == {"item_count": 3}
    assert shop.a_b() is shop.ab() is None
    for method in ("aB", "_add_items"):
        with pytest.raises(aspen.RemoteError, match="no method"):
            embedded.actors.call("kind", "ada", method)
    with pytest.raises(aspen.RemoteError, match="two spellings"):
        embedded.actors.call("kind", "ada", "add_items", {"howMany": 1, "how_many": 1})
