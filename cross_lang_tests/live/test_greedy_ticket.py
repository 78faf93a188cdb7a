"""Team a/ takes all that it can of each resource in turn, and keeps it. After each, team b/ and the administrator
still succeed in every capability, and the member's memory is bounded.
"""

import contextlib
import itertools
import os
import re
import subprocess
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import aspen
import pytest
from conftest import command
from running.demo_support import Node

MIB = 1 << 20
MEMBER_BYTES_MAX = 1024 * MIB  # peak resident memory, with everything kept
WAIT = 60
ITEM = os.urandom(100_000)
LARGE = bytes(4 * MIB)
serials = itertools.count()


class Echo(aspen.Daemon):
    def process(self, event: aspen.DaemonEvent) -> bytes:
        return event.data

    def snapshot(self) -> bytes:
        return b""

    def restore(self, state: bytes) -> None:
        pass


class World:
    """One member, and a node for each of the three parties."""

    def __init__(self, directory: Path, stack: contextlib.ExitStack) -> None:
        self.stack = stack
        self.member = Node("member", str(directory / "member"))
        stack.callback(self.member.stop)
        founder = self.connect(self.member.start(["--bootstrap"])["ticket"])
        self.admin = self.connect(founder.ticket(prefix=""))
        self.ticket = self.admin.ticket(prefix="a/")
        self.greedy = self.connect(self.ticket)
        self.other = self.connect(self.admin.ticket(prefix="b/"))
        self.admin.set_channel_policy(">", retain=100)
        for node, prefix in (
            (self.greedy, "a/"),
            (self.other, "b/"),
            (self.admin, "ops/"),
        ):
            node.daemons.register(prefix + "echo", Echo)
        self.quota = 0
        self.kept: list[object] = []

    def connect(self, ticket: str | None = None) -> aspen.Node:
        return self.stack.enter_context(aspen.connect(ticket or self.ticket))

    def raise_quota(self, size: int) -> None:
        self.quota += size
        self.admin.kv.set_quota("a/", bytes_max=self.quota, covers="all")

    def take_all(self, take: Callable[[int], object], refusal: str, most: int) -> None:
        """Calls `take` until it is refused, which must happen before call number `most`."""
        with pytest.raises(aspen.AspenError, match=refusal):
            for number in range(most):
                self.kept.append(take(number))

    def stall(self, how: str) -> None:
        """Leaves 100 connections that read nothing."""
        environment = {**os.environ, "ASPEN_TICKET": self.ticket}
        process = subprocess.Popen(
            [*command("python", "stalled_readers"), "100", how, "a/large"],
            env=environment,
        )
        self.stack.callback(process.wait)
        self.stack.callback(process.kill)
        status = os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        assert status is not None and status.si_code == os.CLD_STOPPED

    def peak_bytes(self) -> int:
        status = Path(f"/proc/{self.member.process.pid}/status").read_text()
        return int(re.findall(r"VmHWM:\s*(\d+) kB", status)[0]) << 10


def use_everything(node: aspen.Node, prefix: str) -> None:
    name = f"{prefix}{next(serials)}"
    value = ITEM + name.encode()
    with node.kv.watch(key=name) as watch:
        lease = node.kv.grant(WAIT)
        node.kv.put(name, value, lease=lease)
        assert watch.next(timeout=WAIT).events[0].entry == node.kv.get(name)
        lease.revoke()
    with node.lock(name + "/lock", timeout=WAIT) as held:
        node.kv.put(name, "fenced", fence=held)
    node.queue(name + "/queue").put(value)
    assert node.queue(name + "/queue").take(timeout=WAIT).data == value
    node.map(name + "/map").put("key", value)
    assert node.map(name + "/map").get("key") == value
    node.registry.register(name, "host:1")
    assert [endpoint.address for endpoint in node.registry.lookup(name)] == ["host:1"]
    node.publish(name + "/channel", value)
    node.flush()
    with node.subscribe(name + "/channel") as subscription:
        assert subscription.next(timeout=WAIT).data == value  # retained by the member
    with node.bus(name + "/bus", url="log://", shards=1) as bus:
        bus.emit({"n": 1})
        bus.flush()
        assert [event.value for event in bus.poll().events] == [{"n": 1}]
    with node.serve(name + "/math", {"square": lambda n: n * n}):
        assert node.call(name + "/math.square", 7) == 49
    with node.jobs.worker(name + "/double", lambda n: 2 * n):
        assert node.jobs.submit(name + "/double", 21).result(WAIT) == 42
    daemon = node.daemons.spawn(prefix + "echo", name + "/daemon")
    assert daemon.call("ping") == b"ping"
    daemon.stop()
    log = node.event_log(name + "/log")
    log.append(value)
    assert [record.data for record in log.read()] == [value]
    log.delete()
    node.event_log(name + "/bus:0-of-1").delete()
    assert node.blobs.get(node.blobs.put(value, pin=name)) == value


def stored(put: Callable[[aspen.Node, int], object]) -> Callable[[World], None]:
    """Takes space with `put` until the quota refuses it."""

    def take(world: World) -> None:
        put(world.greedy, 1000)
        world.take_all(lambda number: put(world.greedy, number), "quota", 1000)

    return take


def daemon_inputs(node: aspen.Node, number: int) -> None:
    node.daemons.spawn("a/echo", f"a/daemon/{number}").send(ITEM, timeout=5)


def unread_events(world: World) -> None:
    world.stall("watch")
    for _ in range(2):
        world.greedy.kv.put("a/large", LARGE)


def unread_replies(world: World) -> None:
    world.greedy.kv.put("a/large", LARGE)
    world.stall("get")


def watch_fan_out(world: World) -> None:
    """One revision with 4.5 million pairs of a watch and an event."""
    with ThreadPoolExecutor(16) as pool:
        list(
            pool.map(
                lambda number: world.greedy.kv.put(f"a/fan/{number}", ""), range(3000)
            )
        )
    world.kept += [world.greedy.kv.watch("a/fan/", buffer=1) for _ in range(1500)]
    world.greedy.kv.delete_range("a/fan/", timeout=WAIT)


def large_writes(world: World) -> None:
    nodes = [world.connect() for _ in range(4)]
    with ThreadPoolExecutor(16) as pool:
        writes = [
            pool.submit(node.kv.put, "a/large", LARGE, timeout=WAIT)
            for node in nodes * 4
        ]
        world.other.kv.put("b/large", LARGE)
        for write in writes:
            write.result()


def retained_messages(world: World) -> None:
    world.other.publish("b/retained", "kept")
    world.other.flush()
    for number in range(16):
        world.greedy.publish(f"a/retained/{number}", bytes(MIB))
    world.greedy.flush()
    with world.other.subscribe("b/retained") as subscription:
        assert subscription.next(timeout=WAIT).data == b"kept"


def blob_pins(world: World) -> None:
    digest = world.greedy.blobs.put(b"common", pin="a/pin")
    world.take_all(
        lambda number: world.greedy.blobs.pin(digest, f"a/pin/{number}"), "share", 1024
    )
    world.other.blobs.put(b"common", pin="b/pin")


def blob_uploads(world: World) -> None:
    nodes = [world.connect() for _ in range(4)]

    def begin(number: int) -> object:
        writer = nodes[number // 64].blobs.create(pin=f"a/upload/{number}", timeout=2)
        writer.write(bytes(MIB + 1))
        return writer

    world.take_all(begin, "share", 256)


def logs(world: World) -> None:
    world.take_all(
        lambda number: world.greedy.event_log(f"a/logs/{number}").append("x"),
        "share",
        4096,
    )


def bus_topics(world: World) -> None:
    world.take_all(
        lambda number: world.greedy.bus(f"a/bus/{number}", url="log://", shards=32),
        "share",
        128,
    )


def subscriptions(world: World) -> None:
    node = world.connect()
    world.take_all(
        lambda number: node.subscribe(f"a/{number:0250}", retained=False),
        "subscriptions",
        5000,
    )


def leases(world: World) -> None:
    def grant(_: int) -> None:
        world.take_all(lambda _: world.greedy.kv.grant(3600), "share of leases", 50_000)

    with ThreadPoolExecutor(16) as pool:
        list(pool.map(grant, range(16)))


def watches(world: World) -> None:
    nodes = [world.connect() for _ in range(5)]
    world.take_all(
        lambda n: nodes[n % 5].kv.watch(key=f"a/{n:04000}", timeout=3),
        "share of",
        50_000,
    )


class Resource(NamedTuple):
    name: str
    take: Callable[[World], None]
    growth_mib: int = 64  # of the member's peak resident memory, at most
    long: bool = False
    quota_mib: int = 1  # by which the quota is raised first


RESOURCES = [
    Resource("keys", stored(lambda node, n: node.kv.put(f"a/key/{n}", ITEM))),
    Resource("queue items", stored(lambda node, n: node.queue("a/queue").put(ITEM))),
    Resource(
        "map entries", stored(lambda node, n: node.map("a/map").put(str(n), ITEM))
    ),
    Resource("jobs", stored(lambda node, n: node.jobs.submit("a/job", ITEM))),
    Resource("daemon inputs", stored(daemon_inputs)),
    Resource(
        "log records", stored(lambda node, n: node.event_log("a/log").append(ITEM))
    ),
    Resource(
        "blobs",
        stored(lambda node, n: node.blobs.put(ITEM + b"%d" % n, pin=f"a/blob/{n}")),
    ),
    Resource("retained messages", retained_messages),
    Resource("watch fan-out", watch_fan_out),
    Resource("unread events", unread_events, 352, quota_mib=8),
    Resource("unread replies", unread_replies, 384, long=True, quota_mib=8),
    Resource("large writes", large_writes, 384, long=True, quota_mib=8),
    Resource("pins of a blob", blob_pins, long=True),
    Resource("logs", logs, 192, long=True, quota_mib=64),
    Resource("bus topics", bus_topics, 192, long=True, quota_mib=64),
    Resource("blob uploads", blob_uploads, long=True, quota_mib=512),
    Resource("subscriptions", subscriptions, long=True),
    Resource("leases", leases, long=True),
    Resource("watches", watches, 384, long=True),
]


@pytest.fixture(scope="module", name="world")
def make_world(tmp_path_factory: pytest.TempPathFactory) -> Iterator[World]:
    with contextlib.ExitStack() as stack:
        yield World(tmp_path_factory.mktemp("greedy"), stack)


def case(row: Resource) -> Any:
    return pytest.param(row, id=row.name, marks=[pytest.mark.long] if row.long else [])


@pytest.mark.parametrize("resource", [case(row) for row in RESOURCES])
def test_others_succeed_beside_a_greedy_ticket(
    world: World, resource: Resource
) -> None:
    world.raise_quota(resource.quota_mib * MIB)
    before = world.peak_bytes()
    resource.take(world)
    use_everything(world.other, "b/")
    use_everything(world.admin, "ops/")
    print(
        f"{resource.name}: peak of {before // MIB} MiB before, {world.peak_bytes() // MIB} MiB after"
    )
    assert world.peak_bytes() < min(
        before + resource.growth_mib * MIB, MEMBER_BYTES_MAX
    )
