"""The Python publishers and subscribers of bench/vs_nats. Each system is imported only by its own functions."""

import argparse
import json
import time
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from ports import free_port

CHANNEL = "bench"
UNTIMED = b"0" * 128  # text, because net-mesh returns a str
STAMP_EVERY = 64


def print_line(**fields: object) -> None:
    print(json.dumps(fields), flush=True)


def messages() -> Iterator[bytes]:
    while True:
        yield b"%0128d" % time.time_ns()
        for _ in range(STAMP_EVERY - 1):
            yield UNTIMED


def paced(rate: int, *, singly: bool) -> Iterator[bytes]:
    """The same messages, on the schedule that bench/vs_nats describes."""
    due, interval, seen, woke = time.time_ns(), 10**9 // rate, 0, 0
    while True:
        for place in range(STAMP_EVERY):
            due += interval
            if due > seen:
                seen = time.time_ns()
                while due > seen:
                    time.sleep((due - seen) / 1e9 if singly else 0.001)
                    woke = seen = time.time_ns()
            yield UNTIMED if place else b"%0128d" % max(due, woke)


def measure(received: Iterator[bytes], seconds: float) -> None:
    def run(length: float) -> dict[str, float]:
        began, latencies = time.time_ns(), []
        for count, data in enumerate(received, 1):
            if data == UNTIMED:
                continue
            if len(data) != len(UNTIMED):
                raise SystemExit("a message is damaged")
            now = time.time_ns()
            latencies.append((now - int(data)) / 1e3)
            if now - began >= length * 1e9:
                latencies.sort()
                p50, p99 = (latencies[len(latencies) * percent // 100] for percent in (50, 99))
                return {"operations": count, "seconds": (now - began) / 1e9, "p50_us": p50, "p99_us": p99}
        raise SystemExit("the subscription ended")

    print_line(ready=True)
    next(received)
    run(seconds / 5)
    print_line(measuring=True)
    print_line(**run(seconds))
    for _ in received:  # the other subscribers may still be measuring
        pass


def run_aspen(options: argparse.Namespace) -> None:
    import aspen

    node = aspen.connect(listen="127.0.0.1:0")
    if options.subscribe:
        return measure((message.data for message in node.subscribe(CHANNEL)), options.seconds)
    print_line(ready=True)
    for data in options.messages:
        node.publish(CHANNEL, data)


def run_zenoh(options: argparse.Namespace) -> None:
    import zenoh  # type: ignore[import-not-found]

    endpoints = [options.target or f"tcp/127.0.0.1:{free_port()}"]
    config = {
        "mode": "peer",
        "listen": {"endpoints": [] if options.subscribe else endpoints},
        "connect": {"endpoints": endpoints if options.subscribe else []},
        "scouting": {"multicast": {"enabled": False}, "gossip": {"enabled": False}},
    }
    session = zenoh.open(zenoh.Config.from_json5(json.dumps(config)))
    if options.subscribe:
        with session.declare_subscriber(CHANNEL) as subscriber:
            return measure((sample.payload.to_bytes() for sample in subscriber), options.seconds)
    print_line(target=endpoints[0])
    while len(session.info.peers_zid()) < options.subscribers:
        time.sleep(0.01)
    publisher = session.declare_publisher(CHANNEL, congestion_control=zenoh.CongestionControl.BLOCK)
    for data in options.messages:
        publisher.put(data)


def run_net_mesh(options: argparse.Namespace) -> None:
    import net  # type: ignore[import-not-found]

    def seed(number: int) -> bytes:
        return number.to_bytes(32, "little")

    def open_node(identity: bytes | None) -> Any:
        return net.NetMesh("127.0.0.1:0", "42" * 32, num_shards=1, identity_seed=identity, try_port_mapping=False)

    def receive(publisher: int) -> Iterator[bytes]:
        while True:
            with suppress(net.ChannelError):  # until the publisher has started
                node.subscribe_channel(publisher, CHANNEL)
                break
        while True:
            events = node.poll(1024)
            yield from (event.raw.encode() for event in events)
            if not events:
                time.sleep(0.0002)

    node = open_node(seed(options.number) if options.subscribe else None)
    if options.subscribe:
        address, key, publisher = json.loads(options.target)
        node.connect(address, key, publisher)
        node.start()
        return measure(receive(publisher), options.seconds)
    node.register_channel(CHANNEL, reliable=True)
    print_line(target=json.dumps([node.local_addr, node.public_key, node.node_id]))
    for number in range(options.subscribers):
        node.accept(net.Identity.from_seed(seed(number)).node_id)
    node.start()
    for data in options.messages:
        try:
            node.publish(CHANNEL, data, reliability="reliable")
        except net.ChannelError:  # no subscriber has credit
            time.sleep(0.0001)


if __name__ == "__main__":
    systems = {"aspen": run_aspen, "zenoh": run_zenoh, "net-mesh": run_net_mesh}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("system", choices=systems)
    parser.add_argument("--subscribe", action="store_true", help="instead of publishing")
    parser.add_argument("--seconds", type=float, default=1, help="of a subscriber's measurement")
    parser.add_argument("--subscribers", type=int, default=1, help="that a listening publisher waits for")
    parser.add_argument("--target", help="what that publisher printed")
    parser.add_argument("--number", type=int, default=0, help="of this subscriber")
    parser.add_argument("--rate", type=int, default=0, help="messages per second; 0: as many as possible")
    parser.add_argument("--singly", action="store_true", help="at a rate, sleep before each message")
    given = parser.parse_args()
    given.messages = paced(given.rate, singly=given.singly) if given.rate else messages()
    systems[given.system](given)
