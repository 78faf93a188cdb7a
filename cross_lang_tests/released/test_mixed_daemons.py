"""Daemon hosts, subscribers and clients of the real 0.4 work beside today's. Each keeps its own release's promises."""

import contextlib
import json
import select
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from release_trees import ENVIRONMENT, TODAY, as_released

pytestmark = pytest.mark.long

OLD, NEW = "0.4", "0.5"
PAIRS = [(OLD, NEW), (NEW, OLD), (NEW, NEW)]
ROOMS = [f"room{number}" for number in range(6)]
SECONDS_MAX = 90
# Answers each line of its input with the value of that expression.
PROGRAM = """
import json, sys, threading
from concurrent.futures import ThreadPoolExecutor
import aspen

class Room(aspen.Daemon):
    number = 0
    def process(self, event):
        self.number += 1
        event.publish("rooms/" + event.daemon, str(self.number))
        return str(self.number)
    def snapshot(self): return str(self.number)
    def restore(self, state): self.number = int(state)

def listen(name, **options):
    subscription, heard[name] = node.subscribe("rooms/*", **options), []
    def read():
        for one in subscription:
            heard[name].append([one.channel.removeprefix("rooms/"), int(one.data), one.kind, one.missed])
    threading.Thread(target=read, daemon=True).start()

def bid(room):
    number = int(daemons.get(room).call("", timeout=60))
    assert number == bids.get(room, 0) + 1, (room, number, bids)
    bids[room] = number

def keep_bidding(room):
    while not stopping.wait(0.01):
        bid(room)

heard, bids, stopping, pool = {}, {}, threading.Event(), ThreadPoolExecutor(16)
with aspen.connect(sys.argv[1], defaults=sys.argv[2]) as node:
    daemons = node.daemons
    for line in sys.stdin:
        print(json.dumps(eval(line), default=str), flush=True)
"""


def wait_for(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + SECONDS_MAX
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.2)


def next_answer(process: subprocess.Popen[str]) -> Any:
    assert select.select([process.stdout], [], [], SECONDS_MAX)[0], "no answer"
    line = process.stdout.readline()
    assert line, "the process has ended; see its standard error"
    return json.loads(line)


class Peer:
    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        self.id = self("node.id")

    def __call__(self, expression: str) -> Any:
        print(expression, file=self.process.stdin, flush=True)
        return next_answer(self.process)

    def close(self) -> None:
        self.process.communicate(timeout=SECONDS_MAX)
        assert self.process.returncode == 0


class Cluster:
    def __init__(self, release: str, folder: Path, cleanup: contextlib.ExitStack) -> None:
        self.trees, self.cleanup = {OLD: as_released(OLD, "python"), NEW: TODAY}, cleanup
        aspen = self.trees[release] / "build/release/bin/aspen"
        member = self.start(aspen, "node", "--dir", folder / "member", "--listen", "127.0.0.1:0", "--bootstrap")
        self.ticket = next_answer(member)["ticket"]

    def start(self, *command: str | Path) -> subprocess.Popen[str]:
        process = subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.cleanup.enter_context(process)
        self.cleanup.callback(process.kill)
        return process

    def peer(self, release: str) -> Peer:
        return Peer(self.start(self.trees[release] / "build/demo/venv/bin/python", "-c", PROGRAM, self.ticket, release))

    def host(self, release: str, version: int = 1, names: tuple[str, ...] = ()) -> Peer:
        host = self.peer(release)
        host(f"daemons.register('room', Room, version={version}, names={names})")
        return host


@pytest.fixture(params=[OLD, NEW], ids="member-{}".format)
def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Cluster]:
    with contextlib.ExitStack() as cleanup:
        yield Cluster(request.param, tmp_path, cleanup)


class Traffic:
    """A client of each release calls half of the rooms, and reads the outputs of all."""

    def __init__(self, cluster: Cluster) -> None:
        self.clients = {release: cluster.peer(release) for release in (OLD, NEW)}
        for release, client in self.clients.items():
            client("[listen(delivery, delivery=delivery) for delivery in ('lossy', 'ordered', 'reliable')]")
            client(f"listen('own group', delivery='reliable', group='workers-{release}')")
            client("listen('mixed group', delivery='reliable', group='workers')")
        self.worker = cluster.peer(NEW)
        for peer in self.worker, self.clients[NEW]:
            peer("listen('new group', delivery='reliable', group='new-workers')")
        for client, rooms in zip(self.clients.values(), (ROOMS[:3], ROOMS[3:]), strict=True):
            client(f"[(daemons.spawn('room', room, wait=True), bid(room)) for room in {rooms}]")
            client(f"(bidders := [pool.submit(keep_bidding, room) for room in {rooms}])")
        self.advance()

    def bids(self) -> dict[str, int]:
        for client in self.clients.values():
            client("[bidder.result() for bidder in bidders if bidder.done()]")
        return self.clients[OLD]("bids") | self.clients[NEW]("bids")

    def advance(self) -> None:
        before = self.bids()
        wait_for(lambda: all(number > before[room] + 10 for room, number in self.bids().items()), "further bids")

    def hosts(self) -> Counter[str]:
        return Counter(self.clients[NEW]("[info.host for info in daemons.list()]"))

    def heard(self) -> dict[str, list[Any]]:
        heard = {
            f"{release} {name}": got for release, ask in self.clients.items() for name, got in ask("heard").items()
        }
        heard["mixed group"] = heard.pop(f"{OLD} mixed group") + heard.pop(f"{NEW} mixed group")
        heard["new group"] = heard.pop(f"{NEW} new group") + self.worker("heard['new group']")
        return heard

    def finish(self, *, repeats: bool, marked: bool) -> None:
        """All subscribers are healthy, so only the lossy ones may lack an output.

        `repeats`: a second member of a queue group may get a copy, as after a crash and in any move with a host of 0.4.
        `marked`: only hosts of 0.5 have taken daemons over, so such a copy is not live.
        """
        self.advance()
        for client in self.clients.values():
            client("stopping.set(), [bidder.result() for bidder in bidders]")
        due = {(room, number + 1) for room, last in self.bids().items() for number in range(last)}

        def lacking() -> dict[str, set[Any]]:
            return {
                name: due - {tuple(one[:2]) for one in got} for name, got in self.heard().items() if "lossy" not in name
            }

        with contextlib.suppress(AssertionError):
            wait_for(lambda: not any(lacking().values()), "the outputs")
        assert not any(lacking().values()), lacking()
        heard = self.heard()
        for name, got in heard.items():
            for room in () if repeats and name in ("mixed group", "new group") else ROOMS:
                numbers = [one[1] for one in got if one[0] == room]
                steps = pairwise(sorted(numbers) if "group" in name else numbers)
                assert not [(a, b) for a, b in steps if b <= a], f"{name}: outputs of {room} repeat or are out of order"
        live = Counter((room, number) for room, number, kind, _ in heard["new group"] if kind == "live")
        assert not marked or not [output for output, count in live.items() if count > 1]


@pytest.mark.parametrize(("first", "second"), PAIRS)
def test_migrations_and_a_close_lose_nothing(cluster: Cluster, first: str, second: str) -> None:
    source, traffic, target = cluster.host(first), Traffic(cluster), cluster.host(second)
    for client in traffic.clients.values():
        for host in target, source:
            for room in ROOMS:
                assert client(f"daemons.get('{room}').migrate(to='{host.id}').host") == host.id
            if client is traffic.clients[NEW]:  # an old client sets no pin, so balancing may move its daemons back
                assert traffic.hosts() == {host.id: len(ROOMS)}
            traffic.advance()
    source.close()
    traffic.finish(repeats=OLD in (first, second), marked=first == second)
    assert traffic.hosts() == {target.id: len(ROOMS)}


@pytest.mark.parametrize(("first", "second"), PAIRS[:2])
def test_the_next_version_starts_after_a_close(cluster: Cluster, first: str, second: str) -> None:
    source, traffic = cluster.host(first), Traffic(cluster)
    source.close()
    cluster.host(second, version=2)
    traffic.finish(repeats=True, marked=second == NEW)


@pytest.mark.parametrize(("first", "second"), PAIRS)
def test_a_crash_loses_nothing(cluster: Cluster, first: str, second: str) -> None:
    source, traffic, _ = cluster.host(first), Traffic(cluster), cluster.host(second)
    source.process.kill()
    traffic.finish(repeats=True, marked=second == NEW)


@pytest.mark.parametrize(("first", "second"), PAIRS[:2])
def test_rebalance_spreads_over_both_releases(cluster: Cluster, first: str, second: str) -> None:
    source, traffic, target = cluster.host(first), Traffic(cluster), cluster.host(second)
    rebalance = cluster.start(
        TODAY / "build/release/bin/aspen", "daemon", "rebalance", "room", "--ticket", cluster.ticket
    )
    assert rebalance.wait(SECONDS_MAX) == 0
    assert traffic.hosts() == {source.id: len(ROOMS) // 2, target.id: len(ROOMS) // 2}
    traffic.finish(repeats=True, marked=second == NEW)


def test_an_old_client_spawns_on_the_new_host_that_takes_the_name(cluster: Cluster) -> None:
    hosts, client = {prefix: cluster.host(NEW, names=(prefix,)) for prefix in ("east", "west")}, cluster.peer(OLD)
    for prefix, host in hosts.items():
        for number, on in enumerate([None, None, host.id]):
            assert client(f"daemons.spawn('room', '{prefix}{number}', on={on!r}, wait=True).info().host") == host.id
            client(f"bid('{prefix}{number}')")


def test_an_old_client_stops_a_daemon_and_its_name_starts_afresh(cluster: Cluster) -> None:
    """The first daemon has a version, a pin and an unacknowledged output. The second must inherit none of them."""
    first, second = cluster.host(NEW, version=2), cluster.host(NEW, version=2)
    old, new = cluster.peer(OLD), cluster.peer(NEW)
    new("listen('all', delivery='reliable'), (idle := node.subscribe('rooms/*', group='idle', delivery='reliable'))")
    new(f"daemons.spawn('room', 'a', on='{first.id}'), bid('a'), daemons.get('a').migrate(to='{second.id}'), bid('a')")
    wait_for(lambda: new("len(heard['all'])") >= 2, "the first daemon's outputs")
    old("daemons.get('a').stop()")
    assert new("daemons.list()") == old("daemons.list()") == []
    first.close()
    second.close()
    cluster.host(NEW)
    old("daemons.spawn('room', 'a', wait=True), bid('a'), bid('a')")
    wait_for(lambda: new("len(heard['all'])") >= 4, "the second daemon's outputs")
    assert new("heard['all']") == [["a", number, "live", 0] for number in (1, 2, 1, 2)]
