"""Where a hook and the stored state disagree: what each load derives, and what it keeps."""

import heapq
import itertools
import operator
from dataclasses import dataclass, field
from typing import Annotated
from uuid import uuid4

import aspen
import pytest
from test_actor_state import host, stored

pydantic = pytest.importorskip("pydantic")


@dataclass
class Line:
    count: int = 1
    cents: int = field(init=False)

    def __post_init__(self):
        self.cents = self.count * 5
        self._label = f"{self.count} x"


@dataclass
class Cart:
    lines: list[Line] = field(default_factory=list)
    size: int = 0
    total: int = field(init=False)
    by_count: dict[int, int] = field(init=False, default_factory=dict)

    def __post_init__(self):
        self._recount()

    def _recount(self):
        self.size = len([line for line in self.lines if 0 < line.count < 100])
        self.total = 0
        for line in self.lines:
            self.total += line.cents
            self.by_count[line.count] = line.cents

    def add(self):
        self.lines.append(Line())
        self.lines[0].count += 1

    def clear(self):
        self.lines.clear()

    def labels(self):
        return [line._label for line in self.lines]

    def read(self):
        return [self.size, self.total, sorted(self.by_count)]


def test_derived_values_follow_their_fields_also_in_an_outdated_state(embedded, warned):
    cart = host(embedded, Cart, {"lines": [{"count": 2, "cents": 5}], "size": 0, "total": 0, "by_count": {}})
    assert cart.read() == [1, 10, [2]]
    cart.add()
    assert (cart.read(), cart.labels()) == ([2, 20, [1, 3]], ["3 x", "1 x"])
    cart.clear()
    assert cart.read() == [0, 0, []]
    assert ['actor_state="stored"' in text for text in warned()] == [True]


def test_a_copied_field_and_a_private_id_keep_their_first_values(embedded):
    class Account(pydantic.BaseModel):
        balance: int = 100
        opening: int = 0
        _id: str = pydantic.PrivateAttr(default_factory=lambda: uuid4().hex)

        def model_post_init(self, _):
            self.opening = self.balance

        def add(self):
            self.balance += 10
            return [self.opening, self._id]

    account = host(embedded, Account)
    assert account.add() == account.add() == account.add()


def test_an_option_lets_every_stored_value_win(embedded, warned):
    @aspen.actor("first", actor_state="stored")
    class First(Cart):
        pass

    embedded.actors.register(First)
    cart = embedded.actors.get(First, "a")
    cart.add()
    assert (cart.read(), warned()) == ([0, 0, []], [])


def spend(account):
    account.left -= 1


def test_what_a_method_changes_is_kept(embedded, warned):
    @dataclass
    class Account:
        limit: int = 3
        left: int = field(init=False)
        bonus: int = 0
        coupon: str = ""
        tickets: list[int] = field(init=False)

        def __post_init__(self):
            self.left, self.bonus = self.limit, 10
            self.coupon = self.coupon or "WELCOME"
            self.tickets = list(range(self.limit))

        def use(self):
            spend(self)
            self.bonus, self.coupon = self.bonus - 1, ""
            return heapq.heappop(self.tickets)

        def read(self):
            return [self.left, self.bonus, self.coupon]

    account = host(embedded, Account)
    assert [account.use(), account.read(), account.use(), account.read()] == [0, [2, 9, ""], 1, [1, 8, ""]]
    assert ["ASPEN_DEFAULTS=0.2" in text for text in warned()] == [True]


def test_fields_keep_their_first_time_and_id_and_a_private_time_does_not(embedded):
    class Calendar:
        today, now = 100, itertools.count()

    @dataclass
    class Trial:
        days: int = 30
        ends: int = field(init=False)
        token: str = field(init=False)
        is_over: bool = False

        def __post_init__(self):
            self.ends = self._day() + self.days
            self.token = f"{self.days}{uuid4()}"
            self.is_over = Calendar.today > 100 + self.days
            self._tick = next(Calendar.now)

        def _day(self):
            return Calendar.today

        def read(self):
            return [self.ends, self.token, self.is_over, self._tick]

    trial = host(embedded, Trial)
    first, Calendar.today = trial.read(), 200
    assert trial.read()[:3] == [130, first[1], True]
    assert trial.read()[3] > first[3] and "_tick" not in stored(embedded)


def test_a_validator_applies_only_if_a_second_run_changes_nothing(embedded):
    class User(pydantic.BaseModel):
        name: Annotated[str, pydantic.AfterValidator(str.lower)] = ""
        doubled: Annotated[int, pydantic.AfterValidator(lambda n: n * 2)] = 0
        dollars: Annotated[int, pydantic.AfterValidator(lambda cents: cents // 100)] = 0
        letters: int = 0

        @pydantic.model_validator(mode="after")
        def count(self):
            self.letters = len(self.name)
            return self

        def change(self):
            self.name, self.doubled, self.dollars = "Ada", 3, 5

        def read(self):
            return self

    (user := host(embedded, User)).change()
    assert user.read() == user.read() == {"name": "ada", "doubled": 3, "dollars": 5, "letters": 3}


def test_a_hidden_assignment_to_a_derived_field_is_a_loss(embedded):
    class Discounted(Line):
        def discount(self):
            operator.methodcaller("__setattr__", "cents", 1)(self)

    with pytest.raises(aspen.RemoteError, match="derives 'cents' anew"):
        host(embedded, Discounted).discount()
