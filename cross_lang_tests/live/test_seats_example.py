"""Runs examples/seats as its README describes, and audits what it acknowledged while it was disturbed."""

import json
import random
import re
import shutil
import time
from collections import Counter
from itertools import pairwise
from pathlib import Path
from typing import NamedTuple

import aspen
import pytest
from ledger_support import (
    CALL_SECONDS,
    WAIT,
    Ledger,
    Span,
    edited,
    open_site,
    operate,
    repeated,
    restore_from_before_a_deploy,
    until_empty,
)
from members_support import until
from running.demo_support import ROOT, WORK

pytestmark = pytest.mark.long

EXAMPLE = Path(ROOT, "examples/seats")
KEYS = "kv-read:seat/", "kv-write:seat/", "kv-read:order/", "kv-write:order/"
DAEMONS = "daemon:event/", "publish:confirmed/", "publish:turns/"
INVALID, UNKNOWN, TAKEN, EXPIRED = 400, 404, 409, 410
MAIL = re.compile(r"(\S+): order (\S+) is sale (\d+), seats ([^(]+?)( \(you may have this already\))?")
SEATS = 3000  # of each event; few enough that orders collide
RECORDS_MIN = 20  # sales of each event, and places in all


class Sale(NamedTuple):
    event: str
    order: str
    number: int
    seats: tuple[str, ...]


class Place(NamedTuple):
    event: str
    user: str
    number: int


class SeatsLedger(Ledger):
    """Buyers repeat each call until it is answered, so the ledger knows the outcome of every order."""

    def __init__(self, site, size):
        super().__init__(site)
        self.mailers = site.programs[0]
        self.user = site.connect("call:=seats", "subscribe:turns/")
        self.auditor = site.connect("kv-read:seat/", "kv-read:order/", "daemon:event/")
        self.events = [f"event-{number}" for number in range(2 * size)]
        self.sales, self.places = {}, {}  # each with its Span
        self.unsold = {}  # orders that were refused or abandoned, likewise
        self.turns, self.maps = [], {}
        self.consume(self.listen, self.user.subscribe("turns/>", delivery="reliable", queue_messages=8))
        for event in self.events:
            self.call("open", event=event)
        for event in self.events[:2]:
            self.consume(self.view, event)
        for buyer in range(2 * size):
            self.produce(self.shop, buyer)

    def counts(self):
        sales = Counter(sale.event for sale in list(self.sales))
        return {event: sales[event] for event in self.events} | {"turns": len(self.turns)}

    def call(self, method, **request):
        while True:
            try:
                return self.user.call(f"seats.{method}", request, timeout=CALL_SECONDS)
            except aspen.AspenError as error:
                if getattr(error, "status", 0) in (INVALID, UNKNOWN, TAKEN, EXPIRED) or self.closed.wait(0.2):
                    raise
                print(repr(error))

    def shop(self, buyer):
        choices = random.Random(buyer)
        for number in self.rounds(0.1):
            event, order = self.events[(buyer + number) % len(self.events)], f"order-{buyer}-{number}"
            if number % 3 == 0 and buyer < 2:  # more would outpace the turns
                start = time.monotonic()
                place = Place(event, order, self.call("wait", event=event, user=order))
                self.places[place] = Span.since(start)
            seat = choices.randrange(SEATS)
            self.order(event, order, (str(seat), str(seat + 1)), abandon=choices.random() < 0.2)

    def order(self, event, order, seats, abandon):
        start = time.monotonic()
        try:
            self.call("hold", event=event, order=order, seats=seats, ttlMs=1500)
            if not abandon:
                sale = Sale(event, order, self.call("buy", event=event, order=order), seats)
                self.sales[sale] = Span.since(start)
                return
        except aspen.RemoteError as error:
            if error.status not in (TAKEN, EXPIRED):
                raise
        self.unsold[order] = Span.since(start)

    def listen(self, subscription):
        for message in subscription:
            assert self.undone or not message.missed
            turn = json.loads(message.data)
            self.turns.append(Place(message.channel.split("/")[-1], turn["user"], turn["place"]))
            self.dawdle()

    def view(self, event):
        while not self.closed.wait(0.2):
            try:
                for part in self.user.call_stream("seats.map", {"event": event}):
                    if "taken" in part:
                        self.maps[event] = part["taken"]
                    elif part["state"] == "free":
                        assert self.maps[event].pop(part["seat"]) == "held"
                    else:
                        assert self.maps[event].get(part["seat"]) != "sold"
                        self.maps[event][part["seat"]] = part["state"]
                    self.dawdle()
            except aspen.AspenError:
                continue
            raise AssertionError("a seat map ended without an error")

    def stored(self, prefix):
        entries = self.auditor.kv.range(prefix, timeout=WAIT)
        return {entry.key.decode().removeprefix(prefix): entry.value.decode() for entry in entries}

    def mails(self):
        """Each mail's Sale, and whether the mail says that it may be a repeat."""
        for line in self.mailers.output():
            event, order, number, seats, note = MAIL.fullmatch(line).groups()
            yield Sale(event, order, int(number), tuple(seats.split())), bool(note)

    def audit(self, restores):
        sales = {sale for sale, span in self.sales.items() if self.must_last(span)}
        for event in self.events:
            self.audit_seats(event, [sale for sale in sales if sale.event == event], restores)
            assert self.auditor.daemons.get(f"event/{event}").info(timeout=WAIT).version == 2
        self.audit_mails(sales)
        self.audit_turns(restores)
        self.raise_failure()

    def audit_seats(self, event, sales, restores):
        def held_seats():
            return [seat for seat, state in self.stored(f"seat/{event}/").items() if state == "held"]

        def wrong_seats_on_the_map():
            return dict(self.maps[event]).items() ^ seats.items()

        assert len(sales) >= RECORDS_MIN
        until_empty(held_seats)
        seats = self.stored(f"seat/{event}/")
        orders = {order: tuple(json.loads(value)) for order, value in self.stored(f"order/{event}/").items()}
        assert [sale for sale in sales if orders.get(sale.order) != sale.seats] == [], "lost"
        assert sorted(seat for order in orders.values() for seat in order) == sorted(seats), "sold twice, or in part"
        assert orders.keys() & {order for order, span in self.unsold.items() if self.must_last(span)} == set()
        assert repeated(sale.number for sale in sales) == []
        if restores:
            assert any(sale.event == event and sale.order not in orders for sale in self.sales), "nothing was undone"
        else:
            assert sorted(sale.number for sale in sales) == list(range(1, len(orders) + 1))
        if event in self.events[:2]:
            until_empty(wrong_seats_on_the_map)

    def audit_mails(self, sales):
        def unconfirmed_sales():
            return sales - {sale for sale, _ in self.mails()}

        until_empty(unconfirmed_sales)
        assert repeated(sale for sale, is_marked in self.mails() if sale in sales and not is_marked) == []
        assert self.undone or {sale for sale, _ in self.mails()} == sales

    def audit_turns(self, restores):
        def users_without_a_turn():
            return places - set(self.turns)

        places = {place for place, span in self.places.items() if self.must_last(span)}
        assert len(places) >= RECORDS_MIN
        until_empty(users_without_a_turn)
        for event in self.events:
            numbers = [0, *(turn.number for turn in self.turns if turn.event == event)]
            jumps = [later - earlier for earlier, later in pairwise(numbers) if later != earlier + 1]
            assert len(jumps) <= restores and all(jump <= 0 for jump in jumps), numbers  # a restore goes back


@pytest.fixture(scope="module")
def project():
    """The programs inside the project that has the package, and a next version whose daemon sets other timers."""
    folder = Path(shutil.copytree(EXAMPLE, f"{WORK}/node/seats", dirs_exist_ok=True))
    changes = {"VERSION = 1;": "VERSION = 2;", "TURN_MS = 400;": "TURN_MS = 200;"}
    (folder / "events2.mjs").write_text(edited(EXAMPLE / "events.mjs", changes))
    return folder


@pytest.fixture
def site(tmp_path, project):
    def versions(*names):
        return [[f"{WORK}/node/node_modules/.bin/aspen", "run", f"{project}/{name}.mjs"] for name in names]

    with open_site(tmp_path) as site:
        site.launch("mailers", versions("mailer"), "subscribe:confirmed/")
        site.launch("events", versions("events", "events2"), *DAEMONS)
        site.launch("seats", versions("seats"), "serve:=seats", *KEYS, *DAEMONS)
        yield site


def test_the_readme(site):
    node = site.connect("call:=seats")
    hold = {"event": "gala", "order": "ada-1", "seats": ["A1", "A2"], "ttlMs": 600_000}

    def refusal(method, request):
        with pytest.raises(aspen.RemoteError) as caught:
            node.call(f"seats.{method}", request, timeout=WAIT)
        return caught.value.status

    assert refusal("hold", hold) == UNKNOWN
    for _ in range(2):  # every call is safe to repeat
        assert site.run("call", "seats.open", '{"event": "gala"}').returncode == 0
        assert site.run("call", "seats.hold", json.dumps(hold)).returncode == 0
        assert site.json("call", "seats.buy", '{"event": "gala", "order": "ada-1"}') == 1
        assert site.json("call", "seats.wait", '{"event": "gala", "user": "__proto__"}') == 1
    until(lambda: site.programs[0].output() == ["gala: order ada-1 is sale 1, seats A1 A2"])

    assert refusal("hold", hold | {"order": "bob-1", "seats": ["A3", "A1"]}) == TAKEN
    assert refusal("hold", hold | {"seats": ["A1", "A3"]}) == TAKEN
    assert refusal("buy", {"event": "gala", "order": "bob-1"}) == EXPIRED
    for mistake in {"seats": []}, {"seats": ["B1", "B1"]}, {"seats": ["B/1"]}, {"ttlMs": 600_001}:
        assert refusal("hold", hold | mistake) == INVALID
    assert next(node.call_stream("seats.map", {"event": "gala"})) == {"taken": {"A1": "sold", "A2": "sold"}}


@pytest.mark.parametrize("size", [1, 10])
def test_operations_and_failures_lose_and_repeat_nothing(site, size):
    ledger = SeatsLedger(site, size)
    operate(site, ledger)
    ledger.audit(restores=0)


def test_a_restore_undoes_only_what_followed_the_backup(site):
    ledger = SeatsLedger(site, size=1)
    restore_from_before_a_deploy(site, ledger, hosts=site.programs[1])
    ledger.audit(restores=1)
