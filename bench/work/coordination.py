"""Compares locks with etcd's mutex, and queues with a JetStream work queue. Exits with 1 when a goal is missed.

Every system has three members on loopback and syncs each write. Only aspen encrypts. One Go program runs all loads:

  lock    16 contenders, each with its own connection and lease, acquire and release one lock
  queue   each client puts 256 bytes, takes an item and waits for its ack; they share one connection. Either each
          take is a request, or the process takes up to 500 items ahead, which is the default of JetStream's client

The measurements alternate, and each row is the median of its rounds. Needs `make build` and `scripts/setup --bench`.
"""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from measuring.clusters import Aspen, Cluster, Etcd, option_list
from measuring.jetstream import JetStream
from measuring.namespaces import isolate
from measuring.report import ROOT, load_before, print_columns, print_markdown, run_json, say

Figures = dict[str, float]
Load = dict[str, object]

LOCK, QUEUE = "lock hand-overs, 16 contenders", "put, take and ack, 64 clients"
SINGLE, AHEAD = "put, take and ack, 1 client", "put, take ahead and ack, 64 clients"
SETTLE_SECONDS_MAX = 15
IDLE_CPU_SHARE = 0.15


def wanted(name: str, arguments: argparse.Namespace) -> bool:
    return any(text in name for text in arguments.only or [""])


def deep_row(backlog: int) -> str:
    return f"put, take and ack, {backlog:,} waiting, 64 clients: aspen"


def measure(loads: dict[str, Load], program: str, arguments: argparse.Namespace) -> dict[str, Figures]:
    runs: dict[str, list[Figures]] = {name: [] for name in loads if wanted(name, arguments)}
    for _ in range(arguments.rounds):
        for name, figures in runs.items():
            figures.append(run_json([program, *option_list("-", loads[name] | {"seconds": arguments.seconds})]))
            say(f"{name}: {figures[-1]['per_s']:,.0f}/s")
    return {name: sorted(figures, key=lambda run: run["per_s"])[len(figures) // 2] for name, figures in runs.items()}


def settle(cluster: Cluster) -> None:
    """Lets the members finish the flushes and compactions that filling the queue has caused."""
    for _ in range(SETTLE_SECONDS_MAX):
        before = cluster.cpu_seconds()
        time.sleep(1)
        if cluster.cpu_seconds() - before < IDLE_CPU_SHARE:
            return


def compare(arguments: argparse.Namespace, directory: str) -> dict[str, Figures]:
    program = os.path.join(directory, "load")
    build = [shutil.which("go") or "/usr/local/go/bin/go", "build", "-buildvcs=false", "-o", program]
    subprocess.run(build, cwd=f"{ROOT}/bench/go/coordination_load", check=True)
    isolate()
    os.environ["LD_LIBRARY_PATH"] = f"{arguments.build}/lib"
    with (
        Aspen(arguments.build, directory) as aspen,
        Etcd("etcd", f"{arguments.peers}/etcd", program, directory) as etcd,
        JetStream(f"{arguments.peers}/nats-server", directory) as nats,
    ):
        ours: Load = {"work": "aspen-queue", "target": aspen.ticket_of(0), "clients": 64, "backlog": 1000}
        theirs = ours | {"work": "jetstream-queue", "target": f"127.0.0.1:{nats.ports[0]}"}
        loads: dict[str, Load] = {
            f"{LOCK}: aspen": {"work": "aspen-lock", "target": aspen.ticket_of(0), "clients": 16, "name": "lock"},
            f"{LOCK}: etcd": {"work": "etcd-lock", "target": etcd.endpoints([etcd.leader()]), "clients": 16},
            f"{SINGLE}: aspen": ours | {"clients": 1},
            f"{SINGLE}: JetStream": theirs | {"clients": 1},
            f"{QUEUE}: aspen": ours,
            f"{QUEUE}: JetStream": theirs,
            f"{AHEAD}: aspen": ours | {"prefetch": 500},
            f"{AHEAD}: JetStream": theirs | {"prefetch": 500},
        }
        # Last, so that the short queue is measured in a store without the backlog.
        rows = measure(loads, program, arguments)
        name, deep = deep_row(arguments.backlog), ours | {"backlog": arguments.backlog}
        if wanted(name, arguments):
            run_json([program, *option_list("-", deep | {"seconds": 0.5})])
            settle(aspen)
        return rows | measure({name: deep}, program, arguments)


def goals(rows: dict[str, Figures], backlog: int) -> list[tuple[str, float, float]]:
    """Each goal's name, measured ratio and lowest acceptable ratio."""
    pairs = [
        ("lock hand-overs against etcd", f"{LOCK}: aspen", f"{LOCK}: etcd", 5),
        ("put, take and ack against JetStream", f"{QUEUE}: aspen", f"{QUEUE}: JetStream", 2),
        ("the same, taking ahead", f"{AHEAD}: aspen", f"{AHEAD}: JetStream", 2),
        (f"{backlog:,} items waiting against 1,000", deep_row(backlog), f"{QUEUE}: aspen", 0.8),
    ]
    return [(name, rows[a]["per_s"] / rows[b]["per_s"], goal) for name, a, b, goal in pairs if {a, b} <= rows.keys()]


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=2, help="of each measurement (2)")
    parser.add_argument("--quick", action="store_true", help="one round of 1 s, and a backlog of 10,000")
    parser.add_argument("--only", action="append", metavar="TEXT", help="the rows with this in their name; repeatable")
    parser.add_argument("--dir", help="on the disk to measure")
    parser.add_argument("--build", type=os.path.abspath, default=f"{ROOT}/build/release", help="build to measure")
    parser.add_argument("--peers", default=f"{ROOT}/build/peers", help="where etcd and nats-server are")
    parser.add_argument("-o", "--output", choices=["table", "markdown", "json"], default="table")
    parser.set_defaults(rounds=3, backlog=1_000_000)
    arguments = parser.parse_args()
    if arguments.quick:
        arguments.seconds, arguments.rounds, arguments.backlog = 1, 1, 10_000
    for program in f"{arguments.build}/bin/aspen", f"{arguments.peers}/etcd", f"{arguments.peers}/nats-server":
        if not os.access(program, os.X_OK):
            parser.error(f"{program} is missing; run `make build` and `scripts/setup --bench`")
    return arguments


def main() -> int:
    arguments = parse_arguments()
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda received, _: sys.exit(128 + received))  # unwinds, which ends the members
    load = load_before()
    with tempfile.TemporaryDirectory(prefix="coordination-", dir=arguments.dir) as directory:
        rows = compare(arguments, directory)
    ratios = goals(rows, arguments.backlog)
    if arguments.output == "json":
        judged = [{"name": name, "ratio": got, "bound": goal, "met": got >= goal} for name, got, goal in ratios]
        print(json.dumps({"load_before": load, "seconds": arguments.seconds, "rows": rows, "goals": judged}))
    else:
        show = print_markdown if arguments.output == "markdown" else print_columns
        cells = [[name, f"{r['per_s']:,.0f}", f"{r['p50_ms']:.2f}", f"{r['p99_ms']:.2f}"] for name, r in rows.items()]
        show([["", "per second", "p50 ms", "p99 ms"], *cells])
        print()
        cells = [[name, f"{got:.2f}x", f"{goal}x", "met" if got >= goal else "missed"] for name, got, goal in ratios]
        show([["", "ratio", "goal", ""], *cells])
    return 0 if all(got >= goal for _, got, goal in ratios) else 1


if __name__ == "__main__":
    sys.exit(main())
