"""Hosts a daemon kind whose state is its events, concatenated. Prints the node's id and runs until its input ends.

Each event is answered with the size of the state, which is also published on the channel of the daemon's name.
A kind whose name starts with "signed" is signed.
"""

import os
import signal
import sys
from typing import BinaryIO

import aspen


class Tape(aspen.Daemon):
    def __init__(self) -> None:
        self.tape = bytearray()

    def process(self, event: aspen.DaemonEvent) -> str:
        if event.data == b"kill":
            os.kill(os.getpid(), signal.SIGKILL)
        if event.data == b"tick":
            event.set_timer("tick", 0, ".", every=0.05)
        self.tape += event.data
        event.publish(event.daemon, str(len(self.tape)))
        return str(len(self.tape))

    def on_control(self, event: aspen.DaemonEvent) -> None:
        print(event.kind, flush=True)

    def snapshot_to(self, file: BinaryIO) -> None:
        file.write(self.tape)

    def restore_from(self, file: BinaryIO) -> None:
        while part := file.read(1 << 20):
            self.tape += part


with aspen.connect() as node:
    print(node.id, flush=True)
    node.daemons.register(sys.argv[1], Tape, signed=sys.argv[1].startswith("signed"))
    print("ready", flush=True)
    sys.stdin.read()
