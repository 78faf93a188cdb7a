"""Compares event logs with JetStream and Redis Streams, and blobs with RPC. Exits with 1 when a goal is missed.

One Go program runs all appends, through each system's Go client. Each client appends 256 bytes and waits for the
acknowledgement. Every system syncs before it acknowledges, and only aspen encrypts.

  replicated  three members on loopback and three replicas; JetStream has `sync_interval: always`. The clients share
              one connection, which for JetStream goes to the stream's leader
  embedded    a log in the load's own process; redis-server on loopback with `appendfsync always`, no rewrites, and
              one connection per client
  memory      the anonymous memory of the three members, once a new log has 1 million and then 10 million records of
              64 bytes on each. Flat means at most 10% more
  blobs       see bench/work/blob_transfer.py

The measurements alternate, and each row is the median of its rounds. Needs `make build` and `scripts/setup --bench`.
"""

import argparse
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from typing import NamedTuple

from measuring.clusters import Aspen, Cluster, free_ports, option_list, until
from measuring.jetstream import JetStream
from measuring.namespaces import isolate
from measuring.report import ROOT, load_before, print_markdown, run_json, say
from work import blob_transfer

Figures = dict[str, float]
Load = dict[str, object]

PARTS = "memory", "replicated", "embedded", "blobs"
CLIENTS = 64


class Goal(NamedTuple):
    name: str
    ratio: float
    bound: float
    at_most: bool = False

    @property
    def met(self) -> bool:
        return self.ratio <= self.bound if self.at_most else self.ratio >= self.bound


class Redis(Cluster):
    name = "redis"

    def __init__(self, program: str, directory: str) -> None:
        super().__init__(directory)
        self.program = program
        self.port = free_ports(1)[0]

    def start(self) -> None:
        settings = {"bind": "127.0.0.1", "port": self.port, "dir": self.directory, "save": "", "appendonly": "yes"}
        settings |= {"appendfsync": "always", "auto-aof-rewrite-percentage": "0"}
        self.spawn(0, [self.program, *option_list("--", settings)])
        until("the start of redis-server", self.listens)

    def listens(self) -> bool:
        self.still_runs(0)
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0


class Run:
    def __init__(self, arguments: argparse.Namespace, directory: str) -> None:
        self.arguments, self.directory = arguments, directory
        self.program = os.path.join(directory, "load")
        self.appends: dict[str, Figures] = {}
        self.others: Figures = {}
        self.goals: list[Goal] = []

    def build(self) -> None:
        build = [shutil.which("go") or "/usr/local/go/bin/go", "build", "-buildvcs=false", "-o", self.program]
        subprocess.run(build, cwd=f"{ROOT}/bench/go/coordination_load", check=True)
        os.environ["LD_LIBRARY_PATH"] = f"{self.arguments.build}/lib"

    def load(self, load: Load) -> Figures:
        figures: Figures = run_json([self.program, *option_list("-", load)])
        return figures

    def compare(self, title: str, ours: Load, peer: str, theirs: Load, bound: float) -> None:
        for clients, label in (1, f"{title}, 1 client"), (CLIENTS, f"{title}, {CLIENTS} clients"):
            loads = {f"{label}: aspen": ours, f"{label}: {peer}": theirs}
            runs: dict[str, list[Figures]] = {name: [] for name in loads}
            for _ in range(1 if clients == 1 else self.arguments.rounds):
                for name, load in loads.items():
                    runs[name].append(self.load(load | {"clients": clients, "seconds": self.arguments.seconds}))
                    say(f"{name}: {runs[name][-1]['per_s']:,.0f}/s")
            for name, figures in runs.items():
                self.appends[name] = sorted(figures, key=lambda run: run["per_s"])[len(figures) // 2]
        aspen, other = (self.appends[name]["per_s"] for name in loads)
        self.goals.append(Goal(f"{label}, against {peer}", aspen / other, bound))

    def replicated(self, directory: str) -> None:
        with Aspen(self.arguments.build, directory) as aspen, JetStream(self.arguments.nats, directory) as nats:
            ours: Load = {"work": "aspen-log", "target": aspen.ticket_of(0)}
            theirs: Load = {"work": "jetstream-log", "target": f"127.0.0.1:{nats.ports[0]}"}
            self.compare("three replicas", ours, "JetStream", theirs, 3)

    def embedded(self, directory: str) -> None:
        with Redis(self.arguments.redis, directory) as redis:
            ours: Load = {"work": "embedded-log", "target": os.path.join(directory, "embedded")}
            theirs: Load = {"work": "redis-log", "target": f"127.0.0.1:{redis.port}"}
            self.compare("embedded", ours, "Redis Streams", theirs, 2)

    def memory(self, directory: str) -> None:
        counts, mib = (self.arguments.records // 10, self.arguments.records), []
        with Aspen(self.arguments.build, directory) as aspen:
            for count in counts:
                stored = self.load({"work": "aspen-fill", "target": aspen.ticket_of(0), "backlog": count})["records"]
                if stored != count:
                    raise SystemExit(f"bench: the log has {stored} records instead of {count}")
                aspen.settle()
                mib.append(aspen.memory_bytes()["anonymous"] / 2**20)
                self.others[f"memory of three members with {count:,} records, MiB"] = mib[-1]
                say(f"{count:,} records: {mib[-1]:.0f} MiB")
        self.goals.append(Goal(f"memory with {counts[1]:,} records against {counts[0]:,}", mib[1] / mib[0], 1.1, True))

    def blobs(self, directory: str) -> None:
        rows = blob_transfer.rows(self.arguments.build, directory, self.arguments.quick)
        self.others |= {f"{name}, MiB/s": rate for name, rate in rows.items()}
        ratio = rows["blob transfer"] / rows["streamed RPC body"]
        self.goals.append(Goal("a blob transfer against a streamed RPC body", ratio, 0.8))

    def print(self) -> None:
        appends = [
            [name, f"{row['per_s']:,.0f}", f"{row['p50_ms']:.2f}", f"{row['p99_ms']:.2f}"]
            for name, row in self.appends.items()
        ]
        others = [[name, f"{value:,.0f}"] for name, value in self.others.items()]
        goals = [
            [
                goal.name,
                f"{goal.ratio:.2f}x",
                f"{'at most ' * goal.at_most}{goal.bound}x",
                "met" if goal.met else "missed",
            ]
            for goal in self.goals
        ]
        for head, rows in (["per second", "p50 ms", "p99 ms"], appends), ([""], others), (["ratio", "goal", ""], goals):
            if rows:
                print_markdown([["", *head], *rows])
                print()


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=2, help="of each measurement of appends (2)")
    parser.add_argument("--quick", action="store_true", help="one round of 0.5 s, and at most 200,000 records")
    parser.add_argument("--only", choices=PARTS, action="append", help="this part; may be repeated")
    parser.add_argument("--dir", help="on the disk to measure, with 4 GiB free")
    parser.add_argument("--build", type=os.path.abspath, default=f"{ROOT}/build/release", help="build to measure")
    parser.add_argument("--nats", default=f"{ROOT}/build/peers/nats-server", metavar="PROGRAM")
    parser.add_argument("--redis", default=f"{ROOT}/build/venv/bin/redis-server", metavar="PROGRAM")
    parser.add_argument("-o", "--output", choices=["markdown", "json"], default="markdown")
    parser.set_defaults(rounds=3, records=10_000_000)
    arguments = parser.parse_args()
    arguments.only = [part for part in PARTS if part in (arguments.only or PARTS)]
    if arguments.quick:
        arguments.seconds, arguments.rounds, arguments.records = 0.5, 1, 200_000
    peers = {"replicated": arguments.nats, "embedded": arguments.redis}
    for program in f"{arguments.build}/bin/aspen", *(peers[part] for part in arguments.only if part in peers):
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is missing; run `make build` and `scripts/setup --bench`")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda received, _: sys.exit(128 + received))  # unwinds, which ends the members
    load = load_before()
    with tempfile.TemporaryDirectory(prefix="event-logs-", dir=arguments.dir) as directory:
        run = Run(arguments, directory)
        run.build()
        isolate()
        for part in arguments.only:
            with tempfile.TemporaryDirectory(dir=directory) as own:
                getattr(run, part)(own)
    if arguments.output == "json":
        goals = [goal._asdict() | {"met": goal.met} for goal in run.goals]
        print(json.dumps({"load_before": load, "rows": run.appends | run.others, "goals": goals}))
    else:
        run.print()
    return 0 if all(goal.met for goal in run.goals) else 1


if __name__ == "__main__":
    sys.exit(main())
