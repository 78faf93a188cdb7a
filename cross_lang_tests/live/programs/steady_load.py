"""Numbered operations of every kind from one nat_peer.py to another, and the check that none was lost."""

import itertools
import threading
from collections.abc import Callable
from typing import Any

import aspen


def content(number: int) -> bytes:
    return number.to_bytes(4) * 50_000


class Load:
    """An operation may fail. Only those that returned count as acknowledged."""

    def __init__(self, node: aspen.Node, other: str) -> None:
        self.stopping = threading.Event()
        operations: dict[str, Callable[[int], object]] = {
            "put": lambda number: node.kv.put(f"load/{other}/{number}", str(number)) and None,
            "call": lambda number: node.call(f"{other}.size", bytes(number)),
            "publish": lambda number: node.publish(f"to/{other}", str(number)),
            "blob": lambda number: node.blobs.put(content(number)),
            "daemon": lambda _: int(node.daemons.get("load").call("1")),
        }
        self.acknowledged: dict[str, list[tuple[int, object]]] = {kind: [] for kind in operations}
        self.errors: list[str] = []
        self.threads = [threading.Thread(target=self.repeat, args=one, daemon=True) for one in operations.items()]
        for thread in self.threads:
            thread.start()

    def repeat(self, kind: str, operation: Callable[[int], object]) -> None:
        for number in itertools.count(1):
            try:
                self.acknowledged[kind].append((number, operation(number)))
            except aspen.AspenError as error:
                self.errors.append(f"{kind}: {error}")
            if self.stopping.wait(0.1 if kind == "blob" else 0.005):
                return

    def stop(self) -> dict[str, Any]:
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        return {**self.acknowledged, "errors": self.errors}


def lost(node: aspen.Node, name: str, inbox: aspen.Subscription, report: dict[str, Any]) -> list[str]:
    """The operations of the other end's report whose effect this end does not see."""
    seen: dict[str, Callable[[int, Any], bool]] = {
        "put": lambda number, _: node.kv.get(f"load/{name}/{number}") is not None,
        "call": lambda number, size: bool(size == number),
        "publish": lambda number, _: int(inbox.next(timeout=30).data) == number,
        "blob": lambda number, digest: node.blobs.get(digest) == content(number),
    }
    return [f"{kind} {number}" for kind in seen for number, result in report[kind] if not seen[kind](number, result)]
