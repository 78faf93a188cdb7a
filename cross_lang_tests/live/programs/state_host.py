"""Hosts daemons and actors that keep what they are given and answer with its CRC-32, until standard input ends."""

import sys
import zlib

import aspen


class Keeper(aspen.Daemon):
    state = b""

    def process(self, event: aspen.DaemonEvent) -> str:
        self.state = event.data or self.state
        return str(zlib.crc32(self.state))

    def snapshot(self) -> bytes:
        return self.state

    def restore(self, state: bytes) -> None:
        self.state = state


@aspen.actor("holder")
class Holder:
    def __init__(self) -> None:
        self.state = ""

    def keep(self, data: str) -> int:
        self.state = data or self.state
        return zlib.crc32(self.state.encode())


with aspen.connect() as node:
    node.daemons.register("keeper", Keeper)
    node.actors.register(Holder)
    print("ready", flush=True)
    sys.stdin.read()
