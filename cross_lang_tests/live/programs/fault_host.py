"""The host of fault_support.py. It serves, subscribes, hosts daemons and actors, and works a queue and jobs.

Slow handlers wait until the test calls `release`, so they span the fault however long that takes.
"""

import contextlib
import os
import threading
import zlib
from collections.abc import Iterator
from dataclasses import dataclass

import aspen
from fault_program import MIB, TIMEOUT, obey, wait_until
from fault_timers import Timers

DOWNLOAD_BYTES = 12 * MIB  # a reader fetches 6 MiB ahead on a short path
released = threading.Event()
started: list[str] = []


def hold(name: str) -> int:
    """Returns how often the work of this name was started."""
    started.append(name)
    released.wait()
    return started.count(name)


def ticks(_: object = None) -> Iterator[str]:
    count = 0
    while not released.wait(0.2):
        yield str(count)
        count += 1
    yield f"end {count}"


def count_to(limit: int) -> Iterator[int]:
    yield from range(limit)


class CountingDaemon(aspen.Daemon):
    count = 0

    def process(self, event: aspen.DaemonEvent) -> str:
        if event.data == b"slow":
            hold("daemon")
        self.count += 1
        return str(self.count)

    def snapshot(self) -> str:
        return str(self.count)

    def restore(self, state: bytes) -> None:
        self.count = int(state)


@aspen.actor("counter")
@dataclass
class CountingActor:
    count: int = 0

    def add(self) -> int:
        self.count += 1
        return self.count

    def add_slowly(self) -> int:
        hold("actor")
        return self.add()


class Host:
    def __init__(self, node: aspen.Node) -> None:
        self.node = node
        self.timers: list[Timers] = []
        methods = {
            "double": lambda number: 2 * number,
            "count_to": count_to,
            "hold": hold,
            "has_started": lambda name: name in started,
            "ticks": ticks,
            "publish_ticks": lambda _: threading.Thread(target=self.publish_ticks, daemon=True).start(),
        }
        self.handles: list[object] = [node.serve("host", methods)]
        for channel, group in ("plain", None), ("shared", "workers"), ("shared", "workers"):
            threading.Thread(target=self.echo, args=[node.subscribe(channel, group=group)], daemon=True).start()

    def echo(self, subscription: aspen.Subscription) -> None:
        for message in subscription:
            self.node.publish(f"echo/{message.channel}", message.data)

    def publish_ticks(self) -> None:
        for tick in ticks():
            self.node.publish("ticks", tick)

    def ticket_of_all_members(self) -> str:
        wait_until(lambda: [member.role for member in self.node.status().members] == ["voter"] * 3, "three voters")
        return self.node.ticket()

    def make_leader(self, member: str) -> None:
        def leads() -> bool:
            if self.node.status().leader == member:
                return True
            with contextlib.suppress(aspen.Unavailable, aspen.DeadlineExceeded):
                self.node.transfer_leadership(member)
            return False

        wait_until(leads, "the transfer of leadership")

    def prepare(self, leader: str) -> tuple[str, int]:
        """Returns the digest and checksum of a blob that is not in the client's cache."""
        node = self.node
        self.handles += [
            node.daemons.register("counter", CountingDaemon),
            node.actors.register(CountingActor),
            node.queue("work").work(lambda item: node.kv.put("worked", item.data, timeout=TIMEOUT)),
            node.jobs.worker("double", lambda number: 2 * number),
            node.jobs.worker("hold", hold),
        ]
        for name in "quick", "slow":
            node.daemons.spawn("counter", name, timeout=TIMEOUT)
        node.create_store("named", timeout=TIMEOUT)
        node.event_log("named").configure(timeout=TIMEOUT)
        # One member leads everything, so that a row's "leader" means the same for all capabilities.
        node.move_replicas("named", leader=leader)
        node.move_replicas("named", kind="log", leader=leader)
        wait_until(lambda: next(node.placements()).leader == leader, "the store's leader")
        wait_until(lambda: next(node.placements(kind="log")).leader == leader, "the log's leader")
        data = os.urandom(DOWNLOAD_BYTES)
        return node.blobs.put(data, timeout=TIMEOUT), zlib.crc32(data)

    def leaders(self) -> dict[str, str | None]:
        return {
            "default store": self.node.status(timeout=TIMEOUT).leader,
            "named store": next(self.node.placements(timeout=TIMEOUT)).leader,
            "event log": next(self.node.placements(kind="log", timeout=TIMEOUT)).leader,
        }

    def terms(self) -> dict[str, int]:
        """Unlike `leaders`, terms also show a leadership that has moved and come back."""
        status = self.node.status(timeout=TIMEOUT)
        return {"the default store": status.term} | {f"Raft group {group.id}": group.term for group in status.groups}

    def note_terms(self) -> None:
        self.noted_terms = self.terms()
        assert len(self.noted_terms) >= len(self.leaders()), f"the status lacks a Raft group: {self.noted_terms}"

    def changed_terms(self) -> list[str]:
        now, noted = self.terms(), self.noted_terms
        return [f"{name} went from term {noted[name]} to {now[name]}" for name in noted if now[name] != noted[name]]

    def set_timers(self, when: str) -> None:
        self.timers += [Timers(self.node, f"default-{when}"), Timers(self.node.store("named"), f"named-{when}")]

    def timer_failures(self) -> list[str]:
        return [failure for timers in self.timers for failure in timers.failures()]

    def release(self) -> None:
        released.set()


obey(Host)
