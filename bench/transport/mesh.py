"""Disturbs a mesh of real nodes, beside hashicorp/memberlist with encryption. Exits with 1 when a goal is missed.

Each of aspen's nodes serves, subscribes and watches the mesh. One mesh goes through all events in turn, and a system
that does not recover from one gets a new mesh. If its nodes cannot start at once, they start 16 at a time.
docs/reference/benchmarks.md has the method.

Needs `make build` and Go. 256 nodes take about 8 minutes for each system.
"""

import argparse
import json
import math
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial

from measuring.harness import Trial
from measuring.namespaces import isolate
from measuring.swarm import NODES_PER_PROCESS, AspenSwarm, MemberlistSwarm, Swarm, packets_sent
from measuring.report import ROOT, print_columns, print_markdown, say

Figures = dict[str, float]

PATIENCE_S, STEADY_S, SETTLE_S, IDLE_S = 120, 10, 30, 20
BUSY_LOOPS_PER_CORE = 4
VISITS = 20
VIEWS, ANSWERS, PACKETS = "views right, s", "all answer, s", "packets per second and node"
AT_MOST = {("pause 6 s", VIEWS): 15, ("pause 6 s", ANSWERS): 15, ("idle", PACKETS): 10, ("one killed", VIEWS): 5.5}


class Events:
    """`scale` shortens the longer waits."""

    def __init__(self, swarm: Swarm, scale: float) -> None:
        self.swarm, self.scale = swarm, scale

    def after(self, disturb: Callable[[], object]) -> Figures:
        swarm = self.swarm
        swarm.wrongly_failed, swarm.errors, cpu = set(), 0, swarm.cpu_seconds()
        disturb()
        right, answered = swarm.recover(STEADY_S * self.scale, PATIENCE_S)
        return {VIEWS: right, ANSWERS: answered, "CPU, s": swarm.cpu_seconds() - cpu,
                "wrongly failed": len(swarm.wrongly_failed), "errors": swarm.errors}  # fmt: skip

    def idle(self) -> Figures:
        swarm = self.swarm
        time.sleep(SETTLE_S * self.scale)
        packets, cpu = packets_sent(), swarm.cpu_seconds()
        time.sleep(IDLE_S * self.scale)
        node_seconds = swarm.size() * IDLE_S * self.scale
        return {
            PACKETS: (packets_sent() - packets) / node_seconds,
            "CPU ms per second and node": (swarm.cpu_seconds() - cpu) * 1000 / node_seconds,
            "peak MiB per node": sum(one.peak_kib for one in swarm.workers) / 1024 / swarm.size(),
        }

    def visits(self) -> Figures:
        """What the others use for one client, beyond what they use in as long a time afterwards."""
        began, before = time.monotonic(), self.swarm.cpu_seconds()
        self.swarm.start("visit", count=VISITS).read()
        time.sleep(STEADY_S * self.scale / 2)
        between = self.swarm.cpu_seconds()
        time.sleep(time.monotonic() - began)
        extra = (between - before) - (self.swarm.cpu_seconds() - between)
        return {"others' CPU ms per client": extra * 1000 / VISITS}

    def pause(self, seconds: float) -> None:
        pids = [*self.swarm.member_pids(), *(one.popen.pid for one in self.swarm.workers)]
        for pid in pids:
            os.kill(pid, signal.SIGSTOP)
        time.sleep(seconds)
        for pid in pids:
            os.kill(pid, signal.SIGCONT)

    def kill_one(self) -> Figures:
        self.after(partial(self.swarm.add, 1))
        return self.after(lambda: self.swarm.remove(list(self.swarm.workers)[-1], orderly=False))

    def kill_quarter(self) -> None:
        for process in list(self.swarm.workers)[::4]:
            self.swarm.remove(process, orderly=False)

    def replace_all(self) -> None:
        for process in list(self.swarm.workers):
            self.swarm.add(self.swarm.remove(process, orderly=True))
            self.wait(PATIENCE_S, lambda _: len(self.swarm.running) == self.swarm.size())

    def start(self, count: int, at_once: int) -> None:
        self.swarm.add(min(count, at_once))
        while self.swarm.size() < count:
            self.wait(STEADY_S, lambda views_right: views_right)
            self.swarm.add(min(count - self.swarm.size(), at_once))

    def wait(self, seconds: float, done: Callable[[bool], bool]) -> None:
        end = time.monotonic() + seconds
        while not done(self.swarm.look()) and time.monotonic() < end:
            pass

    def starve(self) -> None:
        count = BUSY_LOOPS_PER_CORE * len(os.sched_getaffinity(0))
        loops = [self.swarm.trial.start(["sh", "-c", "while :; do :; done"]) for _ in range(count)]
        time.sleep(60 * self.scale)
        for loop in loops:
            loop.end()


EVENTS: dict[str, Callable[[Events], Figures]] = {
    "idle": Events.idle,
    "short-lived clients": Events.visits,
    "one killed": Events.kill_one,
    "pause 6 s": lambda run: run.after(partial(run.pause, 6)),
    "pause 60 s": lambda run: run.after(partial(run.pause, 60 * run.scale)),
    "members restarted": lambda run: run.after(run.swarm.restart_members),
    "busy loops": lambda run: run.after(run.starve),
    "all replaced": lambda run: run.after(run.replace_all),
    "quarter killed": lambda run: run.after(run.kill_quarter),
}


def measure(system: str, make: Callable[[Trial], Swarm], arguments: argparse.Namespace) -> dict[str, Figures]:
    results: dict[str, Figures] = {}

    def recovered(event: str, figures: Figures) -> bool:
        say(f"{system}, {event}: {'; '.join(f'{name} {value:.3g}' for name, value in figures.items())}")
        results[event] = figures
        return math.inf not in figures.values()

    left = [name for name in EVENTS if any(text in name for text in arguments.only or [""])]
    starts = [("start", arguments.nodes), ("gradual start", NODES_PER_PROCESS)][arguments.gradually :]
    while starts and (left or not results):
        with Trial(PATIENCE_S) as trial:
            run = Events(make(trial), 0.2 if arguments.quick else 1)
            event, at_once = starts[0]
            if not recovered(event, run.after(partial(run.start, arguments.nodes, at_once))):
                starts.pop(0)
                continue
            while left:
                event = left.pop(0)
                if not recovered(event, EVENTS[event](run)):
                    break
    return results


def table(results: dict[str, dict[str, Figures]]) -> list[list[str]]:
    rows = [["event", "figure", *results, "goal"]]
    for event, figures in next(iter(results.values())).items():
        for name, value in figures.items():
            bound = AT_MOST.get((event, name), PATIENCE_S if value == math.inf else None)
            goal = f"at most {bound}: {'met' if value <= bound else 'missed'}" if bound and "aspen" in results else ""
            cells = [f"{one[event][name]:.1f}".removesuffix(".0") if event in one else "" for one in results.values()]
            rows.append([event, name, *cells, goal])
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--nodes", type=int, help="besides the three members (256)")
    parser.add_argument("--gradually", action="store_true", help="do not try to start all nodes at once")
    parser.add_argument("--quick", action="store_true", help="32 nodes and short waits, as a check only")
    parser.add_argument("--only", action="append", metavar="TEXT", help="the events whose names contain this")
    parser.add_argument("--system", choices=("aspen", "memberlist"), help="instead of both")
    parser.add_argument("--build", type=os.path.abspath, default=f"{ROOT}/build/release")
    parser.add_argument("-o", "--output", choices=("table", "markdown", "json"), default="table")
    arguments = parser.parse_args()
    arguments.nodes = arguments.nodes or (32 if arguments.quick else 256)
    systems: dict[str, Callable[[Trial], Swarm]] = {}
    with tempfile.TemporaryDirectory(prefix="mesh-") as scratch:
        if arguments.system != "memberlist":
            systems["aspen"] = partial(AspenSwarm, build=arguments.build)
        if arguments.system != "aspen":
            build = [shutil.which("go") or "/usr/local/go/bin/go", "build", "-buildvcs=false", "-o", f"{scratch}/nodes"]
            subprocess.run(build, cwd=f"{ROOT}/bench/go/memberlist_nodes", check=True)
            systems["memberlist"] = partial(MemberlistSwarm, nodes_program=f"{scratch}/nodes")
        isolate()
        results = {name: measure(name, make, arguments) for name, make in systems.items()}
    rows = table(results)
    if arguments.output == "json":
        print(json.dumps(results).replace("Infinity", "null"))
    else:
        (print_markdown if arguments.output == "markdown" else print_columns)(rows)
    if arguments.quick:
        return int(any(math.inf in figures.values() for figures in results.get("aspen", {}).values()))
    return int(any(row[-1].endswith("missed") for row in rows))


if __name__ == "__main__":
    sys.exit(main())
