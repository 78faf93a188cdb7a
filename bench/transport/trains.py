"""Checks that packet trains are safe, with them on and off. Exits with 1 when a goal is missed.

Clients send calls of 256 KiB across a link with a bottleneck, eight at a time. A link is one subnet, where connections
use CUBIC, or is routed, where they use BBR. The rows "TCP" and "small calls" measure only that other traffic: one TCP
flow in MiB, or another client's 32-byte calls, one at a time.

Needs `make build` and /dev/net/tun.
"""

import argparse
import sys
from collections.abc import Callable, Iterator
from dataclasses import replace
from functools import partial
from typing import Any

from measuring.harness import Goal, Process, Result, Row, Trial, argument_parser, program, run
from measuring.link import FAR, NEAR, Link
from measuring.report import ROOT

ON, OFF = "trains", "ordinary packets"
SENDERS = 16


class Stage:
    """A server, and the link to its clients."""

    def __init__(self, build: str, link: Link, switch: str, trial: Trial) -> None:
        self.trial, self.far = trial, link.connect(trial, f"{build}/bin")
        self.load = ["env", f"ASPEN_PACKET_TRAINS={switch}", program(f"{build}/bin/rpc_load")]
        self.server = trial.start([*self.load, "serve"], dir=f"{trial.directory}/node", listen=f"{NEAR}:0").read()

    def client(self, size: int = 256 << 10, in_flight: int = 8, **options: Any) -> Process:
        return self.trial.start([*self.far, *self.load, "count"], **self.server, listen=f"{FAR}:0", bytes=size,
                                in_flight=in_flight, seconds=self.trial.seconds, **options)  # fmt: skip

    def alone(self) -> Result:
        return self.trial.measure(self.client())

    def crowd(self) -> Result:
        clients = [self.client(in_flight=2, on_signal=1, endless=1) for _ in range(SENDERS)]
        for client in clients:
            client.read()
        for client in clients:
            client.resume()
        return self.trial.measure(*clients)

    def small_calls(self) -> Result:
        self.client(endless=1).read()
        return self.trial.measure(self.client(32, 1))

    def tcp(self) -> Result:
        self.client(endless=1).read()
        start = partial(self.trial.start, host=NEAR, mib=1 << 20, warm_up_mib=1 << 20, congestion="cubic")
        command = [sys.executable, f"{ROOT}/bench/python/tcp_load.py"]
        receiver = start(command, seconds=3 * self.trial.seconds)  # two flows take long to find their shares
        start([*self.far, *command], **receiver.read())
        return self.trial.measure(receiver)


def rows(arguments: argparse.Namespace) -> Iterator[Row]:
    def row(name: str, link: Link, work: Callable[[Stage], Result] = Stage.alone) -> Row:
        def measure(switch: str, trial: Trial) -> Result:
            return replace(work(Stage(arguments.build, link, switch, trial)), memory_mib=0)

        return Row(name, {ON: partial(measure, "on"), OFF: partial(measure, "off")}, [Goal(OFF, 0.95, system=ON)])

    for kind in "subnet", "routed":
        near = Link(round_trip_ms=0.5, mbit=400, queue=8, subnet=kind == "subnet")
        for loss in 0, 0.001, 0.01, 0.05:
            yield row(f"{kind}, {loss * 100:g}% loss", replace(near, loss=loss))
        yield row(f"{kind}, 5% reordered", replace(near, reordered=0.05))
        yield row(f"{kind}, {SENDERS} senders, queue of 50 KB", replace(near, queue=2), Stage.crowd)
        if near.subnet:
            yield row(f"{kind}, TCP", near, Stage.tcp)
        else:
            yield replace(row(f"{kind}, TCP", near, Stage.tcp), goals=[])  # BBR decides its share, not trains
            yield row(f"{kind}, TCP, queue of 800 KB", replace(near, queue=32), Stage.tcp)
        yield row(f"{kind}, small calls", near, Stage.small_calls)
    for distant in Link(round_trip_ms=4, loss=0.001), Link(), Link(loss=0.01):
        yield row(str(distant), distant)


if __name__ == "__main__":
    given = argument_parser(__doc__).parse_args()
    sys.exit(run(given, list(rows(given))))
