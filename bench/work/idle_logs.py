"""Measures what idle event logs cost a member. Exits with 1 when a member uses 5% of a core or more.

Three members hold all logs, each with one record. A row begins when every running replica is quiet and every log has a
leader; `after, s` is how long that took. CPU time is from /proc, and each figure is that of the member with the most.
The member that leads most logs is killed, and later started again. Needs `make build` and the target `many_logs`.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import time
from typing import Any

from measuring.clusters import Aspen, until
from measuring.namespaces import isolate
from measuring.report import ROOT, print_markdown, run_json, say

GOAL_PERCENT = 5
CLIENTS = 8


def gauges(cluster: Aspen, member: int) -> dict[str, float]:
    """The member's metrics of event logs; none while it does not answer."""
    node, ticket = str(cluster.ids[member]), "@" + cluster.ticket_of(member)
    command = [cluster.program, "metrics", "--node", node, "--ticket", ticket]
    lines = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True).stdout.splitlines()
    prefix = "aspen_event_logs_"
    samples = [line.removeprefix(prefix) for line in lines if line.startswith(prefix)]
    return {sample.partition("{")[0]: float(sample.split()[-1]) for sample in samples}


def cpu_seconds(pid: int) -> float:
    with open(f"/proc/{pid}/stat") as file:
        fields = file.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def memory_mib(pid: int) -> float:
    with open(f"/proc/{pid}/status") as file:
        return next(int(line.split()[1]) for line in file if line.startswith("RssAnon")) / 1024


def measure(cluster: Aspen, logs: int, seconds: float, since: float) -> dict[str, float]:
    processes: list[Any] = cluster.processes
    running = {member: process.pid for member, process in enumerate(processes) if process}

    def is_quiet() -> bool:
        time.sleep(1)
        found = [gauges(cluster, member) for member in running]
        quiet, leading = ([one.get(name, -1) for one in found] for name in ("replicas_quiet", "leading"))
        say(f"{time.monotonic() - since:.0f} s: {quiet} are quiet, {leading} are led")
        return set(quiet) == {logs} and sum(leading) == logs

    until("the quiet of all logs", is_quiet)
    began = time.monotonic()
    before = {pid: cpu_seconds(pid) for pid in running.values()}
    time.sleep(seconds)
    return {
        "% of a core": max(cpu_seconds(pid) - used for pid, used in before.items()) / seconds * 100,
        "memory, MiB": max(map(memory_mib, before)),
        "open files": max(len(os.listdir(f"/proc/{pid}/fd")) for pid in before),
        "after, s": began - since,
    }


def run(arguments: argparse.Namespace, cluster: Aspen) -> dict[str, dict[str, float]]:
    rows = {}

    def add(title: str, logs: int, since: float) -> None:
        rows[title] = measure(cluster, logs, arguments.seconds, since)
        say(f"{title}: {rows[title]}")

    add("no logs", 0, time.monotonic())
    since = time.monotonic()
    with open(cluster.ticket_of(0)) as ticket:
        load = ["--target", ticket.read(), "--logs", str(arguments.logs), "--clients", str(CLIENTS)]
    run_json([f"{arguments.build}/bin/many_logs", "append", *load])
    add(f"{arguments.logs:,} new logs", arguments.logs, since)
    victim = max(range(len(cluster.processes)), key=lambda member: gauges(cluster, member).get("leading", 0))
    cluster.kill(victim)
    add("one member down", arguments.logs, time.monotonic())
    since = time.monotonic()
    cluster.start_member(victim)
    add("it is back", arguments.logs, since)
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--logs", type=int, default=4096, help="(4096)")
    parser.add_argument("--seconds", type=float, default=15, help="of each measurement (15)")
    parser.add_argument("--dir", help="on the disk to use")
    parser.add_argument("--build", type=os.path.abspath, default=f"{ROOT}/build/release", help="build to measure")
    parser.add_argument("-o", "--output", choices=["markdown", "json"], default="markdown")
    arguments = parser.parse_args()
    for name in "aspen", "many_logs":
        if not os.access(f"{arguments.build}/bin/{name}", os.X_OK):
            parser.error(f"{name} is missing; run `make build` and `ninja -C {arguments.build} many_logs`")
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda received, _: sys.exit(128 + received))  # unwinds, which ends the members
    isolate()
    with (
        tempfile.TemporaryDirectory(prefix="idle-logs-", dir=arguments.dir) as directory,
        Aspen(arguments.build, directory) as cluster,
    ):
        rows = run(arguments, cluster)
    if arguments.output == "json":
        print(json.dumps({"rows": rows}))
    else:
        cells = [[title, *(f"{value:,.1f}" for value in row.values())] for title, row in rows.items()]
        print_markdown([["", *rows["no logs"]], *cells])
    return 0 if all(row["% of a core"] < GOAL_PERCENT for row in rows.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
