"""Hosts counters, with its arguments as tags, until standard input ends. Prints its node id."""

import sys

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


with aspen.connect(tags=sys.argv[1:], listen="127.0.0.1:0") as node:
    node.daemons.register("counter", Counter)
    print(node.id, flush=True)
    sys.stdin.read()
