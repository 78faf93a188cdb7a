"""Compares channels with core NATS, Zenoh and net-mesh on loopback. Exits with 1 when a goal is missed.

A publisher sends 128 bytes to one or ten subscribers, each a process. The rate is the sum of what the subscribers read.
Every 64th message holds its time of sending. At full speed the latencies are mostly time in queues. So some rows have
a fixed rate, and the rows "half rate" run two systems at half of the slower one's 1:1 rate.

With a rate, messages are due at even intervals, and a publisher that is ahead sleeps for 1 ms. Latency counts from when
a message was due, or from the end of that sleep if it is later. So a blocked call counts, and a late timer does not.

aspen's publishers wait for each call, and its subscribers have the default options. NATS's Go client buffers its
writes, and its handler has no pending limits. Zenoh is in peer mode over TCP and blocks under congestion. net-mesh's
channel is reliable, but skips subscribers that have no credit. Only aspen, net-mesh and NATS with TLS encrypt.

Needs `make build` and `scripts/setup --bench`.
"""

import argparse
import json
import statistics
import sys
import time
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path

from measuring.clusters import free_ports
from comparisons import binding_rows
from measuring.harness import Goal, Result, Row, System, Trial, argument_parser, program, run
from measuring.member import start_member
from measuring.report import ROOT

PYTHON_LOAD = f"{ROOT}/bench/python/channel_load.py"
BATCH = 64
SINGLE, BATCHED, NATS_TLS, PYTHON = "aspen, 1 per call", f"aspen, {BATCH} per call", "NATS with TLS", "aspen, Python"
ZENOH = "Zenoh, Python"
OFFERED = "offered/s"
SUBSCRIBER_CPU, SINGLY_RATE = "subscriber's CPU %", 5000
SETUP = "scripts/setup --bench"
BINDINGS = {
    "Python": [binding_rows.PYTHON, PYTHON_LOAD, "aspen"],
    "Node": ["node", f"{ROOT}/bench/node/channel_load.js", "--package", binding_rows.NODE_PACKAGE],
    "Go": binding_rows.aspen_load("Go", "channel"),
}


def fan_out(trial: Trial, command: Sequence[str], environment: dict[str, str], count: int, **load: int) -> Result:
    subscribers = [trial.start(command, environment, subscribe=True, seconds=trial.seconds) for _ in range(count)]
    for subscriber in subscribers:
        subscriber.read()
    trial.start(command, environment, **load).read()
    return trial.measure(*subscribers)


def aspen(arguments: argparse.Namespace, count: int, trial: Trial, **load: int) -> Result:
    command = [program(f"{arguments.build}/bin/channel_load")]
    return fan_out(trial, command, start_member(trial, arguments.build), count, **load)


def binding(arguments: argparse.Namespace, language: str, count: int, trial: Trial, **load: int) -> Result:
    return fan_out(trial, BINDINGS[language], start_member(trial, arguments.build), count, **load)


def singly(arguments: argparse.Namespace, trial: Trial) -> Result:
    """Also gives the share of a core that the subscriber uses."""
    environment = start_member(trial, arguments.build)
    subscriber = trial.start(BINDINGS["Python"], environment, subscribe=True, seconds=trial.seconds)
    subscriber.read()
    trial.start(BINDINGS["Python"], environment, rate=SINGLY_RATE, singly=True).read()
    began: list[float] = []
    trial.when_measuring.append(lambda: began.extend((subscriber.sample(), time.monotonic())))
    result = trial.measure(subscriber)
    share = (subscriber.sample() - began[0]) / (time.monotonic() - began[1])
    return replace(result, figures={SUBSCRIBER_CPU: 100 * share})


def nats(arguments: argparse.Namespace, count: int, trial: Trial, *, tls: bool, **load: int) -> Result:
    server = program(f"{arguments.peers}/nats-server", SETUP)
    address = f"127.0.0.1:{free_ports(1)[0]}"
    command = [program(f"{arguments.peers}/nats_load", SETUP), "--address", address]
    config: dict[str, object] = {"listen": address}
    if tls:
        certificate, key = trial.certificate()
        config["tls"] = {"cert_file": certificate, "key_file": key}
        command += ["--certificate", certificate]
    path = Path(trial.directory, "nats.conf")
    path.write_text(json.dumps(config, indent=1))
    trial.start([server], config=path)
    return fan_out(trial, command, {}, count, **load)


def peer_in_python(arguments: argparse.Namespace, system: str, count: int, trial: Trial, **load: int) -> Result:
    """The publisher listens, and the subscribers connect to it one after the other."""
    command = [program(f"{arguments.peers}/venv/bin/python", SETUP), PYTHON_LOAD, system]
    publisher = trial.start(command, None, subscribers=count, **load)
    target = publisher.read()["target"]
    subscribers = []
    for number in range(count):
        subscribers.append(trial.start(command, subscribe=True, target=target, number=number, seconds=trial.seconds))
        subscribers[-1].read()
    return trial.measure(*subscribers)


class Peak:
    """A system at full speed that remembers its rates."""

    def __init__(self, system: Callable[..., Result]) -> None:
        self.system = system
        self.rates: list[float] = []

    def __call__(self, trial: Trial) -> Result:
        result = self.system(trial)
        self.rates.append(result.per_s)
        return result

    def rate(self, seconds: float) -> float:
        if not self.rates:  # --only or --skip left its row out
            with Trial(seconds) as trial:
                self(trial)
        return statistics.median(self.rates)


def at_half_rate(measured: Peak, other: Peak, trial: Trial) -> Result:
    rate = round(min(measured.rate(trial.seconds), other.rate(trial.seconds)) / 2)
    return replace(measured.system(trial, rate=rate), figures={OFFERED: rate})


def rows(arguments: argparse.Namespace) -> list[Row]:
    peaks = {
        SINGLE: Peak(partial(aspen, arguments, 1)),
        "NATS": Peak(partial(nats, arguments, 1, tls=False)),
        PYTHON: Peak(partial(binding, arguments, "Python", 1)),
        ZENOH: Peak(partial(peer_in_python, arguments, "zenoh", 1)),
    }

    def half_rate(language: str, ours: str, peer: str) -> Row:
        systems: dict[str, System] = {
            ours: partial(at_half_rate, peaks[ours], peaks[peer]),
            peer: partial(at_half_rate, peaks[peer], peaks[ours]),
        }
        if language in BINDINGS:
            systems = {name: binding_rows.needing(language, system) for name, system in systems.items()}
        goal = Goal(peer, at_most=1, figure="p99_us", system=ours)
        return Row(f"channel, 128 B, half rate, {language}", systems, [goal])

    def compiled(count: int, rate: int = 0) -> dict[str, System]:
        return {
            SINGLE: partial(aspen, arguments, count, rate=rate),
            NATS_TLS: partial(nats, arguments, count, tls=True, rate=rate),
            "NATS": partial(nats, arguments, count, tls=False, rate=rate),
        }

    def full_speed(count: int) -> Row:
        systems: dict[str, System] = {BATCHED: partial(aspen, arguments, count, batch=BATCH), **compiled(count)}
        for name in BINDINGS:
            systems[f"aspen, {name}"] = binding_rows.needing(name, partial(binding, arguments, name, count))
        systems[ZENOH] = partial(peer_in_python, arguments, "zenoh", count)
        systems["net-mesh, Python"] = partial(peer_in_python, arguments, "net-mesh", count)
        if count == 1:
            systems |= {**peaks, PYTHON: binding_rows.needing("Python", peaks[PYTHON])}
        goals = [Goal(NATS_TLS, at_least=3, system=SINGLE), Goal("NATS", at_least=1.5, system=SINGLE)]
        goals += [Goal(NATS_TLS, system=BATCHED), Goal(ZENOH, at_least=1.5, system=PYTHON)]
        goals += [Goal("net-mesh, Python", system=PYTHON)]
        goals += [Goal(SINGLE, at_least=0.5, system=f"aspen, {name}") for name in ("Node", "Go")]
        return Row(f"channel, 128 B, 1:{count}", systems, goals)

    cheaper = [Goal(NATS_TLS, at_most=1, figure="cpu_us_per_op", system=SINGLE)]
    paced = [Row(f"channel, 128 B, {rate:,} a second", compiled(1, rate), cheaper) for rate in (100, 1000, 10_000)]
    one_by_one = {PYTHON: binding_rows.needing("Python", partial(singly, arguments))}
    paced.append(Row(f"channel, 128 B, {SINGLY_RATE:,} a second, one by one", one_by_one, []))
    return [full_speed(1), full_speed(10), half_rate("C", SINGLE, "NATS"), half_rate("Python", PYTHON, ZENOH), *paced]


if __name__ == "__main__":
    given = argument_parser(__doc__).parse_args()
    sys.exit(run(given, rows(given), [OFFERED, SUBSCRIBER_CPU]))
