"""A node for nat_support.py. Its first argument is its name, and its second its options as JSON.

Each input line is a JSON list of a method of Peer and its arguments; the result is printed as one line of JSON.
"""

import dataclasses
import itertools
import json
import os
import sys
import time
import zlib
from collections.abc import Iterator
from typing import Any

import aspen
from steady_load import Load, lost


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
        self.node, self.name = node, name
        self.kind: object = None
        self.service = node.serve(name, {"size": len, "count": count})
        self.inbox = node.subscribe(f"to/{name}", delivery="reliable")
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

    def path(self, node: str) -> str | None:
        try:
            return self.node.mesh.ping(node).path
        except aspen.AspenError:
            return None

    def nat(self) -> object:
        return dataclasses.asdict(self.node.mesh.nat())

    def put(self, key: str, value: str) -> str | None:
        self.node.kv.put(key, value)
        entry = self.node.kv.get(key)
        return entry.value.decode() if entry else None

    def host_daemon(self, name: str) -> None:
        self.kind = self.kind or self.node.daemons.register("counter", Counter)
        self.node.daemons.spawn("counter", name)

    def call_daemon(self, name: str, data: str) -> str:
        return self.node.daemons.get(name).call(data).decode()

    def try_lock(self, name: str) -> bool:
        self.held = self.node.try_lock(name, ttl=60)
        return self.held is not None

    def unlock(self) -> None:
        assert self.held is not None
        self.held.release()

    def put_blob(self, size: int) -> tuple[str, int]:
        data = os.urandom(size)
        return self.node.blobs.put(data), zlib.crc32(data)

    def blob_checksum(self, digest: str) -> int:
        return zlib.crc32(self.node.blobs.get(digest))

    def start_load(self, other: str) -> None:
        self.load = Load(self.node, other)

    def load_counts(self) -> list[int]:
        return [len(done) for done in self.load.acknowledged.values()]

    def stop_load(self) -> object:
        return self.load.stop()

    def lost(self, report: dict[str, Any]) -> list[str]:
        return lost(self.node, self.name, self.inbox, report)


with aspen.connect(**json.loads(sys.argv[2])) as connected:
    peer = Peer(connected, sys.argv[1])
    print(json.dumps({"result": connected.id}), flush=True)
    for line in sys.stdin:
        method, *arguments = json.loads(line)
        try:
            print(json.dumps({"result": getattr(peer, method)(*arguments)}), flush=True)
        except aspen.AspenError as error:
            print(json.dumps({"error": str(error)}), flush=True)
