"""Hosts the kind `till`. Its argument is the version, which is also the fee of a deposit."""

import sys
import threading

import aspen

VERSION = int(sys.argv[1])


class Till(aspen.Daemon):
    balance = 0

    def process(self, event: aspen.DaemonEvent) -> str:
        if event.data == b"hang":
            threading.Event().wait()
        self.balance += int(event.data) - VERSION
        return str(self.balance)

    def snapshot(self) -> str:
        return str(self.balance)

    def restore(self, state: bytes) -> None:
        self.balance = int(state)


with aspen.connect() as node:
    node.daemons.register("till", Till, version=VERSION)
    print(node.id, flush=True)
    sys.stdin.read()
