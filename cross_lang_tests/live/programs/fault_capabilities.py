"""The capabilities that fault_client.py checks. No check retries an operation that failed."""

import os
import threading
import zlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import NamedTuple

import aspen
from fault_program import MIB, RUNNING_TIMEOUT, TIMEOUT, wait_until

STALL_SECONDS = 15


def expect(actual: object, expected: object) -> None:
    assert actual == expected, f"got {actual!r}, expected {expected!r}"


def value_of(entry: aspen.Entry | None) -> bytes | None:
    return entry.value if entry else None


def next_values(watch: aspen.Watch) -> list[bytes | None]:
    while True:
        if events := watch.next(timeout=TIMEOUT).events:
            return [value_of(event.entry) for event in events]


def write_and_read(store: aspen.Node | aspen.Store, key: str, turn: int) -> None:
    store.kv.put(key, str(turn), timeout=TIMEOUT)
    expect(value_of(store.kv.get(key, timeout=TIMEOUT)), b"%d" % turn)


def span_call(node: aspen.Node, name: str, call: Callable[[], object]) -> Iterator[None]:
    """Yields once `call` is in the host's slow handler. Its result counts its effects, so it must be 1."""
    result = ThreadPoolExecutor(1).submit(call)
    wait_until(lambda: result.done() or node.call("host.has_started", name), f"the slow {name} to start")
    assert not result.done(), f"it ended early with {result.result()}"
    yield
    expect(result.result(), 1)


def span_ticks(read: Callable[[], str]) -> Iterator[None]:
    expect(read(), "0")
    yield
    count = 1
    while (tick := read()) != f"end {count}":
        expect(tick, str(count))
        count += 1


class Checks:
    """Each method uses one capability from start to end. `turn` counts its calls from 1."""

    def __init__(self, node: aspen.Node) -> None:
        self.node = node
        self.watch = node.kv.watch("watched-throughout")
        self.echoes = {channel: node.subscribe(f"echo/{channel}") for channel in ("plain", "shared")}

    def keys(self, turn: int) -> None:
        write_and_read(self.node, "key", turn)

    def named_stores(self, turn: int) -> None:
        write_and_read(self.node.store("named"), "key", turn)

    def watches(self, turn: int) -> None:
        with self.node.kv.watch("watched-briefly", timeout=TIMEOUT) as watch:
            self.node.kv.put("watched-briefly", str(turn), timeout=TIMEOUT)
            expect(next_values(watch), [b"%d" % turn])

    def open_watch(self, turn: int) -> None:
        self.node.kv.put("watched-throughout", str(turn), timeout=TIMEOUT)
        expect(next_values(self.watch), [b"%d" % turn])

    def locks(self, turn: int) -> None:
        held = self.node.lock("brief", timeout=TIMEOUT)
        expect(self.node.try_lock("brief", timeout=TIMEOUT), None)
        self.node.kv.put("fenced", str(turn), fence=held, timeout=TIMEOUT)
        held.release(timeout=TIMEOUT)

    def calls(self, turn: int) -> None:
        expect(self.node.call("host.double", turn, timeout=TIMEOUT), 2 * turn)

    def streams(self, turn: int) -> None:
        expect(list(self.node.call_stream("host.count_to", turn, timeout=TIMEOUT)), list(range(turn)))

    def channels(self, turn: int) -> None:
        sent = [b"%d.%d" % (turn, i) for i in range(4)]
        expect(self._echo("plain", sent), sent)

    def queue_groups(self, turn: int) -> None:
        sent = [b"%d.%d" % (turn, i) for i in range(4)]
        expect(sorted(self._echo("shared", sent)), sent)

    def daemons(self, turn: int) -> None:
        expect(int(self.node.daemons.get("quick", timeout=TIMEOUT).call("add", timeout=TIMEOUT)), turn)

    def actors(self, turn: int) -> None:
        expect(self.node.actors.call("counter", "quick", "add", [], timeout=TIMEOUT), turn)

    def queues(self, turn: int) -> None:
        queue = self.node.queue("work")
        queue.put(str(turn), timeout=TIMEOUT)
        wait_until(lambda: not queue.peek(timeout=TIMEOUT), "the host to acknowledge the item")
        expect(value_of(self.node.kv.get("worked", timeout=TIMEOUT)), b"%d" % turn)

    def jobs(self, turn: int) -> None:
        expect(self.node.jobs.submit("double", turn, timeout=TIMEOUT).result(timeout=TIMEOUT), 2 * turn)

    def event_logs(self, turn: int) -> None:
        log = self.node.event_log("named")
        log.append(str(turn), timeout=TIMEOUT)
        expect([int(record.data) for record in log.read(timeout=TIMEOUT)], list(range(1, turn + 1)))

    def blobs(self, _turn: int) -> None:
        data = os.urandom(50_000)
        digest = self.node.blobs.put(data, timeout=TIMEOUT)
        expect(zlib.crc32(self.node.blobs.get(digest, timeout=TIMEOUT)), zlib.crc32(data))

    def _echo(self, channel: str, messages: list[bytes]) -> list[bytes]:
        self.node.publish_many(channel, messages, timeout=TIMEOUT)
        self.node.flush(timeout=TIMEOUT)
        return [self.echoes[channel].next(timeout=TIMEOUT).data for _ in messages]


class Running:
    """Each method starts some work and yields. It is resumed as soon as the fault has begun."""

    def __init__(self, node: aspen.Node, blob: tuple[str, int], finishing: threading.Event) -> None:
        self.node, self.blob, self.finishing = node, blob, finishing

    def call(self) -> Iterator[None]:
        yield from span_call(self.node, "call", lambda: self.node.call("host.hold", "call", timeout=RUNNING_TIMEOUT))

    def stream(self) -> Iterator[None]:
        yield from span_ticks(self.node.call_stream("host.ticks", {}, timeout=RUNNING_TIMEOUT).next)

    def subscription(self) -> Iterator[None]:
        with self.node.subscribe("ticks") as ticks:
            self.node.call("host.publish_ticks", {})
            yield from span_ticks(lambda: ticks.next(timeout=2 * TIMEOUT).data.decode())

    def lock(self) -> Iterator[None]:
        held = self.node.lock("held", timeout=TIMEOUT)
        yield
        self.finishing.wait()
        self.node.kv.put("still-held", "yes", fence=held, timeout=TIMEOUT)
        assert not held.lost, "the lock was reported lost"

    def actor(self) -> Iterator[None]:
        actor = self.node.actors.get("counter", "slow", timeout=RUNNING_TIMEOUT)
        yield from span_call(self.node, "actor", actor.add_slowly)

    def daemon(self) -> Iterator[None]:
        daemon = self.node.daemons.get("slow")
        yield from span_call(self.node, "daemon", lambda: int(daemon.call("slow", timeout=RUNNING_TIMEOUT)))

    def job(self) -> Iterator[None]:
        job = self.node.jobs.submit("hold", "job")
        yield from span_call(self.node, "job", lambda: job.result(timeout=RUNNING_TIMEOUT))

    def upload(self) -> Iterator[None]:
        data = os.urandom(11 * MIB)
        writer = self.node.blobs.create(timeout=TIMEOUT)
        writer.write(data[: 9 * MIB])  # a put of up to 8 MiB could start again
        yield
        writer.write(data[9 * MIB :])
        expect(zlib.crc32(self.node.blobs.get(writer.finish(), timeout=TIMEOUT)), zlib.crc32(data))

    def download(self) -> Iterator[None]:
        digest, checksum = self.blob
        with self.node.blobs.open(digest, timeout=TIMEOUT) as reader:
            first = reader.read(MIB)
            yield
            expect(zlib.crc32(first + reader.read()), checksum)

    def new_client(self) -> Iterator[None]:
        yield
        with aspen.connect(timeout=TIMEOUT) as node:
            expect(node.call("host.double", 21, timeout=STALL_SECONDS), 42)
            write_and_read(node, "newcomer", 1)


class Capability(NamedTuple):
    check: Callable[[Checks, int], None]
    needs: str  # "members" for a majority of them, or also the "host"


CAPABILITIES = {
    "keys": Capability(Checks.keys, "members"),
    "named stores": Capability(Checks.named_stores, "members"),
    "watches": Capability(Checks.watches, "members"),
    "open watch": Capability(Checks.open_watch, "members"),
    "locks": Capability(Checks.locks, "members"),
    "event logs": Capability(Checks.event_logs, "members"),
    "blobs": Capability(Checks.blobs, "members"),
    "calls": Capability(Checks.calls, "host"),
    "streams": Capability(Checks.streams, "host"),
    "channels": Capability(Checks.channels, "host"),
    "queue groups": Capability(Checks.queue_groups, "host"),
    "daemons": Capability(Checks.daemons, "host"),
    "actors": Capability(Checks.actors, "host"),
    "queues": Capability(Checks.queues, "host"),
    "jobs": Capability(Checks.jobs, "host"),
}
RUNNING = {
    "running call": Running.call,
    "running stream": Running.stream,
    "open subscription": Running.subscription,
    "held lock": Running.lock,
    "slow actor call": Running.actor,
    "slow daemon request": Running.daemon,
    "slow job": Running.job,
    "blob upload": Running.upload,
    "blob download": Running.download,
    "new client": Running.new_client,
}
