"""A node for test_nat.py. Its first argument is its name, and its second its options as JSON.

Each input line is a JSON list of a method of Peer and its arguments; the result is printed as one line of JSON.
"""

import dataclasses
import itertools
import json
import sys
import time
from collections.abc import Iterator
from typing import Any

import aspen


class Counter(aspen.Daemon):
    total = 0

    def process(self, event: aspen.DaemonEvent) -> str:
        self.total += int(event.data)
        return str(self.total)

    def snapshot(self) -> str:
        return str(self.total)

    def restore(self, state: bytes) -> None:
        self.total = int(state)


def count(_: object) -> Iterator[int]:
    for number in itertools.count():
        yield number
        time.sleep(0.02)


class Peer:
    def __init__(self, node: aspen.Node, name: str) -> None:
        self.node = node
        self.service = node.serve(name, {"size": len, "count": count})
        self.inbox = node.subscribe(f"to/{name}")
        self.numbers: Iterator[Any] = iter(())

    def call(self, name: str, size: int) -> object:
        return self.node.call(f"{name}.size", b"x" * size)

    def publish(self, name: str, text: str) -> None:
        self.node.publish(f"to/{name}", text)

    def receive(self) -> str:
        return self.inbox.next(timeout=10).data.decode()

    def open_stream(self, name: str) -> None:
        self.numbers = iter(self.node.call_stream(f"{name}.count", {}, timeout=120))

    def read_stream(self, parts: int) -> list[int]:
        return list(itertools.islice(self.numbers, parts))

    def ping(self, node: str) -> object:
        return dataclasses.asdict(self.node.mesh.ping(node))

    def nat(self) -> object:
        return dataclasses.asdict(self.node.mesh.nat())

    def put(self, key: str, value: str) -> str | None:
        self.node.kv.put(key, value)
        entry = self.node.kv.get(key)
        return entry.value.decode() if entry else None

    def host_daemon(self, name: str) -> None:
        self.kind = self.node.daemons.register("counter", Counter)
        self.node.daemons.spawn("counter", name)

    def call_daemon(self, name: str, data: str) -> str:
        return self.node.daemons.get(name).call(data).decode()


with aspen.connect(**json.loads(sys.argv[2])) as connected:
    peer = Peer(connected, sys.argv[1])
    print(json.dumps({"result": connected.id}), flush=True)
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        try:
            print(json.dumps({"result": getattr(peer, method)(*arguments)}), flush=True)
        except aspen.AspenError as error:
            print(json.dumps({"error": str(error)}), flush=True)
