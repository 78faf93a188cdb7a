"""Offers three members 1, 2 and 10 times their capacity. Exits with 1 when a goal is missed.

A closed loop measures the capacity of each row. Then one client starts operations at a multiple of that rate, each with
a timeout of 1 s. "per second" and the latencies are of useful work: replies within their deadline. The goals are 80% of
the peak at 10x, and normal latency within 1 s of the load's end. docs/reference/benchmarks.md explains the rows.
The default is one round of 3 s.

"refused" is OVERLOADED and BACKPRESSURE, "timed out" is DEADLINE_EXCEEDED and late replies, and "failed" is other
errors. "offered" counts the operations that the client really started, and "generator CPU %" is the share of one core
that it used to start them.

With --baseline it compares the rates of small puts, gets, calls and channel messages with those of another build, in 7
alternating rounds of 1.5 s. The goal is 95%.

Needs `make build`.
"""

import os
import sys
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial

from measuring.harness import Goal, Limit, Process, Result, Row, System, Trial, argument_parser, program, run
from measuring.member import start_member, start_members
from measuring.report import say

TIMEOUT_SECONDS = 1
MULTIPLES = (1, 2, 10)
COUNTS = ("offered", "refused", "timed out", "failed")
SHARE, OFFERED, RECOVERY = "% of peak", "offered, x capacity", "recovery, s"
CLIENT_MEMORY, GENERATOR_CPU = "client MiB", "generator CPU %"
COLUMNS = [CLIENT_MEMORY, SHARE, OFFERED, *(f"{count}/s" for count in COUNTS), RECOVERY, GENERATOR_CPU]


@dataclass(frozen=True)
class Work:
    command: str  # of overload_load
    size: int  # in bytes, of a value, a request or a payload
    in_flight: int  # in the closed loop
    keys: int = 1
    handler: Mapping[str, int] = field(default_factory=dict)  # the options of the process that answers


# An operation costs the servers far more than its start costs the client, so two cores can offer 10x.
HEAVY = {
    "put, 64 KiB": Work("put", 64 << 10, 32, keys=64),
    "get, 256 KiB": Work("get", 256 << 10, 16, keys=16),
    "call, queue of 32": Work("call", 32, 16, handler={"handler_us": 2000, "concurrency": 1, "queue": 32}),
    "call, queue of 4,000": Work("call", 32, 16, handler={"handler_us": 2000, "concurrency": 1, "queue": 4000}),
    "actor call": Work("actor", 32, 64, handler={"handler_us": 2000}),
    "job submission, 64 KiB": Work("job", 64 << 10, 32),
}
ORDINARY = {
    "put, 256 B, 64 in flight": Work("put", 256, 64, keys=10_000),
    "get, 256 B, 64 in flight": Work("get", 256, 64, keys=64),
    "call, 32 B, 128 in flight": Work("call", 32, 128, handler={"handler_us": 0, "concurrency": 0, "queue": 0}),
}


def start_load(build: str, engine: str, work: Work, trial: Trial, **pace: float) -> Process:
    """The load program is that of `build`. Its library and the members are those of the build `engine`."""
    load = program(f"{build}/bin/overload_load")
    library = {"LD_LIBRARY_PATH": f"{engine}/lib"}
    ticket, _ = start_members(trial, engine, 3)
    if work.handler:
        command = "host" if work.command == "actor" else "serve"
        trial.start([load, command], library, target=ticket, **work.handler).read()
    return trial.start([load, work.command], library, target=ticket, bytes=work.size, keys=work.keys,
                       seconds=trial.seconds, **pace)  # fmt: skip


def outcomes(trial: Trial, load: Process, open_loop: bool) -> Result:
    """Like Trial.measure, but a load that completes nothing is a result too."""
    load.read()
    before = sum(process.sample() for process in trial.processes)
    line = load.read()
    cpu_seconds = sum(process.sample() for process in trial.processes) - before
    for name, message in line["errors"].items():
        if not open_loop:
            raise load.failure(f"failed in a closed loop with {name}: {message}")
        say(f"the first {name}: {message}")
    figures = {f"{count}/s": line[count] / line["seconds"] for count in COUNTS} if open_loop else {}
    if open_loop:
        figures[GENERATOR_CPU] = 100 * line["generator_cpu_seconds"] / line["seconds"]
        figures[RECOVERY] = load.read()["recovery_seconds"]
    for process in trial.processes:
        if process.popen.poll() is not None:
            raise process.failure("ended under the load")
        process.sample()
    return Result(
        per_s=line["operations"] / line["seconds"],
        p50_us=line["p50_us"],
        p99_us=line["p99_us"],
        cpu_us_per_op=cpu_seconds * 1e6 / line["operations"] if line["operations"] else 0,
        memory_mib=sum(process.peak_kib for process in trial.processes) / 1024,
        figures={**figures, CLIENT_MEMORY: load.peak_kib / 1024},
    )


def closed_loop(build: str, work: Work, engine: str, trial: Trial) -> Result:
    load = start_load(build, engine, work, trial, in_flight=work.in_flight, timeout=30, warm_up=trial.seconds / 5)
    result = outcomes(trial, load, open_loop=False)
    if not result.per_s:
        raise load.failure("completed no operation")
    return result


class Ramp:
    """The loads of one row, in rising order. Each needs the rates of the earlier ones of its round."""

    def __init__(self, build: str, work: Work) -> None:
        self.build, self.work = build, work
        self.rates: dict[int, list[float]] = {}  # of useful work, by round; the first is the capacity

    def capacity(self, trial: Trial) -> Result:
        result = closed_loop(self.build, self.work, self.build, trial)
        self.rates[trial.round_number] = [result.per_s]
        return result

    def offer(self, multiple: int, trial: Trial) -> Result:
        if trial.round_number not in self.rates:  # --only or --skip left the capacity out
            with Trial(trial.seconds, trial.round_number) as first:
                self.capacity(first)
        rates = self.rates[trial.round_number]
        # An unbounded queue looks healthy until its delay reaches the timeout, which at 2x takes two timeouts.
        warm_up = min(trial.seconds, 2 * TIMEOUT_SECONDS)
        load = start_load(self.build, self.build, self.work, trial, per_s=multiple * rates[0], timeout=TIMEOUT_SECONDS,
                          warm_up=warm_up)  # fmt: skip
        result = outcomes(trial, load, open_loop=True)
        rates.append(result.per_s)
        ratios = {SHARE: 100 * result.per_s / max(rates), OFFERED: result.figures["offered/s"] / rates[0]}
        return replace(result, figures={**result.figures, **ratios})


def overload_row(build: str, name: str, work: Work) -> Row:
    ramp = Ramp(build, work)
    systems: dict[str, System] = {"capacity": ramp.capacity}
    systems |= {f"{multiple}x": partial(ramp.offer, multiple) for multiple in MULTIPLES}
    at_ten_times = [Limit(OFFERED, at_least=9.5, system="10x"), Limit(SHARE, at_least=80, system="10x")]
    return Row(name, systems, limits=[*at_ten_times, Limit(RECOVERY, at_most=1)])


def channel(build: str, engine: str, trial: Trial) -> Result:
    load = [program(f"{build}/bin/channel_load")]
    environment = start_member(trial, engine) | {"LD_LIBRARY_PATH": f"{engine}/lib"}
    subscriber = trial.start(load, environment, subscribe=True, seconds=trial.seconds)
    subscriber.read()
    trial.start(load, environment).read()
    return trial.measure(subscriber)


def baseline_rows(build: str, baseline: str) -> list[Row]:
    loads: dict[str, Callable[[str, Trial], Result]] = {
        name: partial(closed_loop, build, work) for name, work in ORDINARY.items()
    }
    loads["channel, 128 B, 1 per call"] = partial(channel, build)
    goals = [Goal("baseline", at_least=0.95), Goal("baseline", figure="cpu_us_per_op")]
    return [
        Row(name, {"aspen": partial(load, build), "baseline": partial(load, baseline)}, goals)
        for name, load in loads.items()
    ]


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--baseline", type=os.path.abspath, metavar="DIR", help="a build with bin/ and lib/")
    arguments = parser.parse_args()
    build, baseline = arguments.build, arguments.baseline
    if not arguments.quick:
        parser.set_defaults(seconds=1.5 if baseline else 3, rounds=7 if baseline else 1)
        arguments = parser.parse_args()
    if not baseline:
        return run(arguments, [overload_row(build, *row) for row in HEAVY.items()], COLUMNS)
    if not os.path.exists(f"{baseline}/lib/libaspen.so"):
        parser.error(f"{baseline}/lib/libaspen.so is missing")
    return run(arguments, baseline_rows(build, baseline))


if __name__ == "__main__":
    sys.exit(main())
