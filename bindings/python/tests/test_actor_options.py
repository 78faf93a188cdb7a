"""An actor's state with lossy_values="warn", and with actor_state="fields"."""

from dataclasses import dataclass, field
from typing import Any

import aspen
import pytest
from test_actor_state import Runs, refused, stored


def host(node, cls, **options):
    node.actors.register(aspen.actor("kind", **{"actor_state": "attributes", **options})(cls))
    return node.actors.get("kind", "ada")


@dataclass
class Shop(Runs):
    count: int = 5
    rows: dict[str, Any] = field(default_factory=dict)


def test_a_field_follows_the_payload_rule_and_warns_once(embedded, warned):
    shop = host(embedded, Shop)
    for key in "ab":
        shop.run(f"self.rows['{key}'] = (1, 2); self.count = None")
    assert shop.get("repr(self)") == "Shop(count=5, rows={'a': [1, 2], 'b': [1, 2]})"
    assert [("Shop.count" in text, "Shop.rows" in text) for text in warned()] == [(True, False), (False, True)]
    refused(shop, "self.rows['c'] = {1}", "rows.c")
    refused(shop, "self.count = 'five'", "would not load again")


@pytest.mark.parametrize("value", ["threading.Lock()", "{1}", "{1: 2}", "float('inf')", "self"])
def test_an_attribute_that_cannot_be_stored_is_omitted(embedded, warned, value):
    host(embedded, Shop).run(f"self._scratch = {value}; self._visits = 1")
    assert stored(embedded) == {"count": 5, "rows": {}, "_visits": 1}
    assert ["Shop._scratch" in text for text in warned()] == [True]


def test_a_stored_list_keeps_its_items_beside_a_lossy_one(embedded):
    shop = host(embedded, Shop)
    shop.run("self._log = [1]")
    shop.run("self._log.append((2,))")
    assert shop.get("self._log") == [1, [2]]


def test_a_plain_class(embedded, warned):
    class Plain(Runs, dict):
        cache = {}

        def __init__(self):
            self.rows, self.item_count = [], 0

        def respell(self):
            self.itemCount = 7

    plain = host(embedded, Plain)
    plain.respell()
    for number in 1, 2:
        plain.run(f"self.rows.append((1,)); self.cache[{number}] = 0; del self.item_count")
    assert plain.get("[self.rows, self.item_count, self.itemCount]") == [[[1], [1]], 0, 7]
    assert (Plain.cache, len(warned())) == ({1: 0, 2: 0}, 4)
    refused(plain, "self.rows = {1}", "not plain JSON")


@pytest.mark.parametrize("option", ["fields", "attributes", None])
def test_actor_state(embedded, warned, option):
    @dataclass
    class Batch(Runs):
        late: int = field(default=0, init=False)
        seen = []

        def __post_init__(self):
            self._calls = 0

    batch = host(embedded, Batch, actor_state=option)
    batch.run("self.late += 1; self._calls += 1; self.seen.append(1)")
    assert [*batch.get("[self.late, self._calls]"), Batch.seen] == ([0, 0, [1]] if option == "fields" else [1, 1, []])
    assert len(warned()) == (option is None)
