"""The blocking Python program of test_stream_endings.py. A signal's exception is its cancellation."""

import contextlib
import random
import signal
import sys
import threading
from typing import Any

import aspen

TIMEOUTS = {"none": None, "zero": 0, "short": 0.005, "negative": -1, "largest": sys.float_info.max}


class Interrupt(BaseException):
    pass


def interrupt(_number: int, frame: Any) -> None:
    """Once a read has left its wait, the program could not tell whether it has got the item."""
    if frame.f_code.co_filename.endswith("_base/_run.py") and frame.f_code.co_name == "run":
        raise Interrupt
    signal.setitimer(signal.ITIMER_REAL, 0.001)


def disarm() -> None:
    """Stopping the timer is not enough: a signal that is pending would start it again."""
    signal.signal(signal.SIGALRM, lambda *_: None)
    signal.setitimer(signal.ITIMER_REAL, 0)


def value_of(item: Any) -> Any:
    if isinstance(item, aspen.Event):
        return item.entry and item.entry.value.decode()
    return (item if isinstance(item, bytes) else getattr(item, "data", None) or item.value).decode()


def open_stream(node: Any, kind: str, name: str) -> Any:
    if kind in ("subscription", "group"):
        return node.subscribe(name, "workers" if kind == "group" else None, delivery="reliable")
    if kind == "log":
        return node.event_log(name).read(follow=True)
    if kind == "collection":
        return node.map(name).watch()
    if kind == "watch":
        return node.kv.watch(f"{name}/")
    return node.call_stream("feeder.parts", name) if kind == "call" else None


class Reader:
    def __init__(self, node: Any, kind: str, name: str) -> None:
        self.node, self.kind, self.name = node, kind, name
        self.stream = open_stream(node, kind, name)
        self.events: list[Any] = []

    def read(self, timeout: float | None = None) -> Any:
        if self.kind == "lock":
            with self.node.lock(self.name, timeout=timeout):
                return "1"
        if self.kind == "take":
            item = self.node.queue(self.name).take(timeout=timeout)
            disarm()
            item.ack()
            return value_of(item)
        if self.kind != "watch":
            return value_of(self.stream.next(timeout))
        if not self.events or timeout == TIMEOUTS["negative"]:
            self.events += self.stream.next(timeout=timeout).events
        return value_of(self.events.pop(0))

    def loop(self) -> Any:
        return self.read() if self.stream is None else next(map(value_of, self.stream), "end")

    def act(self, action: str) -> str:
        (self.node.close if action == "close-node" else getattr(self.stream, action))()
        return "ok"

    def read_within(self, seconds: float) -> Any:
        signal.signal(signal.SIGALRM, interrupt)
        signal.setitimer(signal.ITIMER_REAL, seconds)
        try:
            return self.read()
        finally:
            disarm()

    def during(self, action: str) -> Any:
        if action == "cancel":
            return self.read_within(0.02)
        other = threading.Timer(0.02, self.act, [action])
        other.start()
        try:
            return self.loop()
        finally:
            other.join()

    def abandon(self, count: str, seed: str) -> str:
        choices = random.Random(seed)
        items: list[str] = []
        while len(items) < int(count):
            # Now and then long enough for a take, which needs a write.
            patience = 1e-6 + choices.random() * choices.choice([0.1, *[0.001] * 7])
            with contextlib.suppress(Interrupt, aspen.DeadlineExceeded):
                items.append(choices.choice([self.read, self.read_within])(patience))
        return " ".join(items)

    def run(self, verb: str, *arguments: str) -> Any:
        try:
            if verb == "read":
                return self.read(TIMEOUTS[arguments[0]])
            return getattr(self, "act" if verb == "do" else verb)(*arguments)
        except EOFError:
            return "end"
        except Interrupt:
            return "CANCELLED"
        except aspen.AspenError as error:
            return error.code


def main() -> None:
    node: Any = None
    reader: Any = None
    print("ready", flush=True)
    for verb, *arguments in map(str.split, sys.stdin):
        if verb == "open":
            node = aspen.connect(defaults="0.5") if node is None or node.closed else node
            reader = Reader(node, *arguments)
        print("ok" if verb == "open" else reader.run(verb, *arguments), flush=True)


if __name__ == "__main__":
    main()
