"""Hosts one release of a daemon kind; the options say how it differs from the others.

A ledger adds each event's number to its balance, replies with the balance, and sends "debug N" and "entry N" to the
daemon NAME-sink. The program prints its node's id, "ready", and a line for each replay, restore and control event.
SIGUSR1 closes the registration and SIGTERM the node. It also runs on the package of b8d52f7, without --version.
"""

import argparse
import os
import signal
import threading

import aspen

CALLBACKS = ("constructor", "restore", "snapshot", "process")
parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("kind", help="the kind KIND-bystander is hosted too, and has no faults")
parser.add_argument("--sink", action="store_true", help="host sinks instead, whose state is their events, one per line")
parser.add_argument("--version", type=int)
parser.add_argument("--fee", type=int, default=0, help="subtracted from each number")
parser.add_argument("--quiet", action="store_true", help="send no debug output")
parser.add_argument("--raise-in", choices=CALLBACKS)
parser.add_argument("--die-in", choices=CALLBACKS)
parser.add_argument("--hang-in", choices=CALLBACKS)
parser.add_argument("--key-file")
options = parser.parse_args()


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


class Bystander(aspen.Daemon):
    def __init__(self) -> None:
        self.enter("constructor")
        self.balance = 0

    def enter(self, callback: str) -> None:
        pass

    def process(self, event: aspen.DaemonEvent) -> str:
        if getattr(event, "replaying", False):
            say(f"replayed {event.daemon} {event.position}")
        self.enter("process")
        number, _, callee = event.data.decode().partition(" ")  # "5 other" also calls the daemon `other`
        self.balance += int(number) - options.fee
        if callee:
            node.daemons.get(callee).call("0", timeout=600)
        if not options.quiet:
            event.send(f"{event.daemon}-sink", f"debug {number}")
        event.send(f"{event.daemon}-sink", f"entry {number}")
        return str(self.balance)

    def on_control(self, event: aspen.DaemonEvent) -> None:
        say(f"{event.kind} {event.daemon}")

    def snapshot(self) -> str:
        self.enter("snapshot")
        return str(self.balance)

    def restore(self, state: bytes) -> None:
        say(f"restored version {getattr(self, 'restored_version', None)}")
        self.enter("restore")
        self.balance = int(state)


class Ledger(Bystander):
    def enter(self, callback: str) -> None:
        if callback == options.die_in:
            os.kill(os.getpid(), signal.SIGKILL)
        if callback == options.hang_in:
            threading.Event().wait()
        if callback == options.raise_in:
            say(f"raised in {callback}")
            raise RuntimeError(f"a bug in {callback}")


class Sink(aspen.Daemon):
    lines = b""

    def process(self, event: aspen.DaemonEvent) -> None:
        self.lines += event.data + b"\n"

    def snapshot(self) -> bytes:
        return self.lines

    def restore(self, state: bytes) -> None:
        self.lines = state


SIGNALS = {signal.SIGUSR1, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS)
with aspen.connect(listen="127.0.0.1:0", key_file=options.key_file) as node:
    say(node.id)
    version = {} if options.version is None else {"version": options.version}
    node.daemons.register(f"{options.kind}-bystander", Bystander, **version)
    registration = node.daemons.register(options.kind, Sink if options.sink else Ledger, **version)
    say("ready")
    while signal.sigwait(SIGNALS) == signal.SIGUSR1:
        registration.close()
