"""What an actor has acknowledged is kept: dead letters, timeouts, idempotency keys, expiry and repair."""

import asyncio
import dataclasses
import json
import threading
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta, tzinfo

import aspen
import pytest
from cluster import InProcessCluster
from support import WAIT, wait_until


@pytest.fixture
def world():
    """The class of an account, and what its methods share with the test."""

    @aspen.actor("account", method_timeout={"hang": 0.2, "wait": 0.2})
    @dataclasses.dataclass
    class Account:
        cents: int = 0

        def pay(self, to: str, cents: int, method: str = "credit") -> None:
            self.cents -= cents
            aspen.current_actor().tell("account", to, method, [cents])

        def credit(self, cents: int) -> int:
            Account.runs.append(aspen.current_actor().timer)
            if Account.frozen.is_set():
                raise ValueError("frozen")
            self.cents += cents
            return self.cents

        def interest(self) -> None:
            aspen.current_actor().set_timer("credit", 0, [1], every=0.1, name="daily")

        def stop(self) -> None:
            aspen.current_actor().cancel_timer("daily")

        def hang(self, cents: int) -> None:
            self.cents += cents
            Account.released.wait(WAIT)

        async def wait(self) -> None:
            try:
                await asyncio.sleep(WAIT)
            finally:
                Account.released.set()

        def balance(self) -> int:
            return self.cents

    Account.runs, Account.frozen, Account.released = [], threading.Event(), threading.Event()
    yield Account
    Account.released.set()


def letters(node, count):
    wait_until(lambda: len(list(node.actors.dead_letters("account"))) == count)
    return list(node.actors.dead_letters("account"))


def test_a_failed_tell_is_a_dead_letter_that_counts_once_when_retried(embedded, world):
    embedded.actors.register(world)
    world.frozen.set()
    for cents in 1, 2, 3:
        embedded.actors.get(world, "ada").pay("bob", cents)
    first, second, third = letters(embedded, 3)
    assert (first.id, first.method, first.arguments, first.sender) == ("bob", "credit", b"[1]", "account/ada")
    assert "ValueError: frozen" in first.reason
    assert abs(first.failed_at_ms / 1000 - time.time()) < WAIT
    assert "has 3 dead letters" in str(embedded.diagnose())
    with pytest.raises(aspen.RemoteError, match="frozen"):
        embedded.actors.retry(first)

    world.frozen.clear()
    with ThreadPoolExecutor() as pool:
        retries = [pool.submit(embedded.actors.retry, first) for _ in range(8)]
    assert sorted(type(one.exception()).__name__ for one in retries) == ["NoneType"] + ["NotFound"] * 7
    embedded.actors.discard(second.name)
    assert embedded.actors.get(world, "bob").balance() == 1
    assert letters(embedded, 1) == [third]
    embedded.actors.delete(world, "bob")
    for settle in embedded.actors.retry, embedded.actors.discard:
        with pytest.raises(aspen.NotFound):
            settle(third)
        with pytest.raises(aspen.InvalidArgument, match="KIND/ID#NUMBER"):
            settle("account/bob")


def test_a_periodic_timer_leaves_one_letter_for_a_series_of_failures(embedded, world):
    embedded.actors.register(world)
    world.frozen.set()
    embedded.actors.get(world, "ada").interest()
    wait_until(lambda: len(world.runs) >= 3)
    embedded.actors.get(world, "ada").stop()
    (letter,) = letters(embedded, 1)
    world.frozen.clear()
    world.runs.clear()
    embedded.actors.retry(letter)
    assert (letter.timer, world.runs, embedded.actors.get(world, "ada").balance()) == ("daily", ["daily"], 1)


def test_a_tell_to_a_name_of_another_kind_is_a_dead_letter(embedded, world):
    @aspen.actor("account/x")
    class Other:
        def make(self):
            pass

    embedded.actors.register(world)
    embedded.actors.register(Other)
    embedded.actors.get(Other, "y").make()
    embedded.actors.get(world, "ada").pay("x/y", 5)
    assert "is of the kind" in letters(embedded, 1)[0].reason


def test_a_method_that_outlasts_its_timeout_changes_nothing_and_frees_its_actor(embedded, world):
    embedded.actors.register(world)
    ada = embedded.actors.get(world, "ada", timeout=WAIT)
    with pytest.raises(aspen.DeadlineExceeded, match=r"unchanged by hang.* 200 ms") as raised:
        ada.hang(5)
    assert raised.value.applied == "no"
    assert ada.credit(1) == 1
    embedded.actors.get(world, "bob").pay("ada", 7, "hang")
    assert "200 ms" in letters(embedded, 1)[0].reason
    with pytest.raises(aspen.DeadlineExceeded, match="unchanged by wait"):
        ada.wait()
    assert world.released.wait(WAIT / 2)  # the coroutine was cancelled
    assert ada.credit(1) == 2


def test_a_timeout_of_an_unknown_method_is_refused(embedded):
    @aspen.actor("typo", method_timeout={"ad": 1})
    class Typo:
        def add(self):
            pass

    with pytest.raises(aspen.InvalidArgument, match='no method "ad"; it has add'):
        embedded.actors.register(Typo)


def test_calls_with_one_idempotency_key_count_once(embedded, world):
    host = embedded.actors.register(world)
    once = embedded.actors.get(world, "ada", idempotency_key="order 7")
    world.frozen.set()
    with pytest.raises(aspen.RemoteError):
        once.credit(5)
    world.frozen.clear()
    with ThreadPoolExecutor(16) as pool:
        assert set(pool.map(once.credit, [5] * 32)) == {5}
    assert len(world.runs) == 2
    assert embedded.actors.call(world, "bob", "credit", [6], idempotency_key="order 7") == 6
    with pytest.raises(aspen.InvalidArgument, match=r"another call .*order 7"):
        once.credit(6)
    with pytest.raises(aspen.LimitExceeded, match="idempotency key"):
        embedded.actors.call(world, "ada", "balance", idempotency_key="k" * 256)
    host.close()
    embedded.actors.delete(world, "ada")
    assert once.credit(5) == 5
    assert [one.id for one in embedded.actors.list()] == ["bob"]


def test_an_operator_repairs_a_state_that_does_not_load(embedded, world):
    embedded.actors.register(world)
    ada = embedded.actors.get(world, "ada")
    with pytest.raises(aspen.NotFound):
        embedded.actors.set_state(world, "ada", {"cents": 1})
    ada.credit(1)
    embedded.actors.set_state(world, "ada", b'{"cents": "many"}')
    with pytest.raises(aspen.RemoteError, match="cents"):
        ada.balance()
    assert json.loads(embedded.actors.info(world, "ada").state) == {"cents": "many"}
    embedded.actors.set_state(world, "ada", {"cents": 9}, version=3)
    with pytest.raises(aspen.DeadlineExceeded, match="version 3"):
        embedded.actors.get(world, "ada", timeout=0.5).balance()
    embedded.actors.set_state(world, "ada", {"cents": 9}, version=0)
    assert ada.balance() == 9


def test_a_snapshot_that_cannot_be_restored_fails_its_call(embedded):
    @aspen.actor("own")
    class Own:
        text = "0"

        def set(self, text):
            before, self.text = self.text, text
            return before

        def snapshot(self):
            return self.text.encode()

        def restore(self, state, version):
            self.text = str(int(state))

    embedded.actors.register(Own)
    with pytest.raises(aspen.RemoteError, match="would not load again"):
        embedded.actors.get(Own, "a").set("x")
    assert embedded.actors.get(Own, "a").set("1") == "0"


def test_an_attribute_that_a_method_added_outlasts_a_new_version(embedded):
    for version in 0, 1:

        @aspen.actor("visits", version=version)
        @dataclasses.dataclass
        class Visits:
            name: str = ""

            def count(self):
                self.total = getattr(self, "total", 0) + 1
                return self.total

        with embedded.actors.register(Visits):
            assert embedded.actors.get(Visits, "a").count() == version + 1


def test_tickets_decide_who_reads_retries_and_discards(tmp_path, world):
    with InProcessCluster(tmp_path) as cluster, aspen.connect(cluster.ticket) as member:
        member.actors.register(world)
        world.frozen.set()
        for to in "bob", "cy":
            member.actors.get(world, "ada").pay(to, 1)
        to_bob, to_cy = letters(member, 2)
        world.frozen.clear()
        with aspen.connect(member.ticket(allow=["daemon:account/bob"])) as bob:
            assert list(bob.actors.dead_letters()) == [to_bob]
            for denied in bob.actors.retry, bob.actors.discard:
                with pytest.raises(aspen.PermissionDenied):
                    denied(to_cy)
            bob.actors.retry(to_bob)
        with aspen.connect(member.ticket(allow=["admin"])) as admin:
            assert list(admin.actors.dead_letters()) == [dataclasses.replace(to_cy, arguments=b"")]
            with pytest.raises(aspen.PermissionDenied):
                admin.actors.retry(to_cy)
            with pytest.raises(aspen.PermissionDenied):
                admin.actors.set_state(world, "ada", {})
            admin.actors.discard(to_cy)
            admin.actors.delete(world, "ada")
        assert letters(member, 0) == []


def test_an_actor_in_use_does_not_expire(tmp_path):
    def basket(**options):
        @aspen.actor("basket", **options)
        @dataclasses.dataclass
        class Basket:
            count: int = 0

            def add(self, seconds: float) -> int:
                time.sleep(seconds)
                self.count += 1
                return self.count

            def read(self) -> int:
                return self.count

        return Basket

    with InProcessCluster(tmp_path) as cluster, aspen.connect(cluster.ticket) as node:
        node.actors.register(basket(idle_expiry=2))
        ids = [f"reader-{number}" for number in range(8)]
        for id in *ids, "idle", "slow":
            node.actors.call("basket", id, "add", [0])
        with aspen.connect(cluster.ticket) as other, ThreadPoolExecutor() as pool:
            slow = pool.submit(node.actors.call, "basket", "slow", "add", [4], timeout=WAIT)
            other.actors.register(basket())  # half of the readers move to a host without the option
            while not slow.done():
                assert [node.actors.call("basket", id, "read") for id in ids] == [1] * 8
                time.sleep(0.1)
            assert slow.result() == 2
        wait_until(lambda: "idle" not in [one.id for one in node.actors.list()])


def test_a_host_whose_threads_are_blocked_says_so(embedded, world, monkeypatch):
    monkeypatch.setattr("aspen._actors._actor_host._THREADS_MAX", 4)
    embedded.actors.register(world)
    for id in "ab":
        with pytest.raises(aspen.DeadlineExceeded, match="unchanged by hang"):
            embedded.actors.get(world, id).hang(1)
    with pytest.raises(aspen.DeadlineExceeded, match="still block their threads"):
        embedded.actors.get(world, "c", timeout=1).balance()
    world.released.set()
    assert embedded.actors.get(world, "c", timeout=WAIT).balance() == 0


def test_a_method_cannot_delete_its_own_actor(embedded):
    @aspen.actor("session")
    class Session:
        def end(self, id):
            embedded.actors.delete("session", id)

        def begin(self):
            pass

    embedded.actors.register(Session)
    embedded.actors.get(Session, "a").begin()
    with pytest.raises(aspen.RemoteError, match="cannot be deleted by its own call"):
        embedded.actors.get(Session, "a").end("a")
    embedded.actors.get(Session, "b").end("a")
    assert [one.id for one in embedded.actors.list()] == ["b"]


def test_a_bounded_deque_keeps_its_bound(embedded):
    pydantic = pytest.importorskip("pydantic")

    @aspen.actor("window", lossy_values="refuse")
    class Window(pydantic.BaseModel):
        hits: deque[int] = pydantic.Field(default_factory=lambda: deque(maxlen=3))

        def hit(self, time: int) -> list[int]:
            self.hits.append(time)
            return list(self.hits)

        def widen(self) -> None:
            self.hits = deque(self.hits, 9)

    embedded.actors.register(Window)
    assert [embedded.actors.get(Window, "a").hit(time) for time in range(6)][-1] == [3, 4, 5]
    with pytest.raises(aspen.RemoteError, match=r"hits.*maxlen"):
        embedded.actors.get(Window, "a").widen()


@pytest.mark.parametrize("field", ["start", "times"])
def test_a_time_that_would_lose_its_zone_is_refused(embedded, field):
    class Seasonal(tzinfo):
        """As ZoneInfo, it has no offset without a date."""

        def utcoffset(self, when):
            return when and timedelta(hours=1 + (3 < when.month < 11))

        def dst(self, when):
            return None

    @aspen.actor("meeting", lossy_values="refuse")
    @dataclasses.dataclass
    class Meeting:
        start: datetime | None = None
        times: list[datetime] = dataclasses.field(default_factory=list)

        def plan(self, in_utc: bool) -> None:
            when = datetime(2030, 3, 30, 12, tzinfo=UTC if in_utc else Seasonal())
            setattr(self, field, when if field == "start" else [when])

    embedded.actors.register(Meeting)
    with pytest.raises(aspen.RemoteError, match=f"{field}.*lose its zone"):
        embedded.actors.get(Meeting, "a").plan(False)
    embedded.actors.get(Meeting, "a").plan(True)
