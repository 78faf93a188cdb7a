"""Churns every capability on three members, and shows whether they get slower or larger. Exits with 1 if they do.

The live data is constant and all retentions are 10 s. Half of the work is in a named store. The caches and the capacity
for blobs are small, so that they fill early. Memory and disk rise and fall with flushes and merges, so their peaks in
the last three tenths are compared with those in the three before. A stall is a step of the engine that a member has
logged. Needs `make command demo`.
"""

import argparse
import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from measuring.clusters import MEMBERS, Aspen
from measuring.harness import program
from measuring.namespaces import isolate
from measuring.report import ROOT, print_markdown, say

CPU, MEMORY, DISK, STALL = "CPU per round, µs", "memory, MiB", "disk, MiB", "longest stall, ms"
RATIO_MAX = 1.2
STALL_MS_MAX = 100
Tenth = dict[str, float]


def disk_bytes(cluster: Aspen) -> int:
    total = 0
    for folder, _, names in os.walk(cluster.directory):
        for name in names:
            with contextlib.suppress(FileNotFoundError):
                total += os.stat(f"{folder}/{name}").st_blocks * 512
    return total


def stalls(cluster: Aspen) -> set[tuple[int, str]]:
    text = "".join(Path(f"{cluster.data(member)}.log").read_text() for member in range(MEMBERS))
    return {(int(found[1]), found[0]) for found in re.finditer(r"^.* held the engine up for (\d+) ms", text, re.M)}


def rounds_done(load: subprocess.Popen[bytes]) -> int:
    assert load.stdin and load.stdout
    if load.poll() is None:
        load.stdin.write(b"\n")
    return int(load.stdout.readline() or sys.exit("bench: the load has failed"))


def measure(cluster: Aspen, load: subprocess.Popen[bytes], seconds: float) -> Tenth:
    first, cpu, earlier = rounds_done(load), cluster.cpu_seconds(), stalls(cluster)
    began, memory, disk = time.monotonic(), 0, 0
    while time.monotonic() < began + seconds and load.poll() is None:
        time.sleep(1)
        memory, disk = max(memory, cluster.memory_bytes()["anonymous"]), max(disk, disk_bytes(cluster))
    rounds = rounds_done(load) - first
    stall, line = max(stalls(cluster) - earlier, default=(0, ""))
    tenth = {
        "rounds/s": rounds / (time.monotonic() - began),
        CPU: (cluster.cpu_seconds() - cpu) / rounds * 1e6,
        MEMORY: memory / MEMBERS / 2**20,
        DISK: disk / MEMBERS / 2**20,
        STALL: stall,
    }
    say(f"{ {name: round(value) for name, value in tenth.items()} } {line}")
    return tenth


def judge(tenths: list[Tenth]) -> dict[str, tuple[float, float]]:
    """Each goal's figure and its bound."""

    def growth(column: str) -> float:
        return max(one[column] for one in tenths[7:]) / max(one[column] for one in tenths[4:7])

    return {
        "CPU per round, last tenth / second": (tenths[9][CPU] / tenths[1][CPU], RATIO_MAX),
        "growth of memory": (growth(MEMORY), RATIO_MAX),
        "growth of disk": (growth(DISK), RATIO_MAX),
        STALL: (max(one[STALL] for one in tenths), STALL_MS_MAX),
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--minutes", type=float, default=20, help="(20)")
    parser.add_argument("--scale", type=float, default=1, help="multiplies all rates (1)")
    parser.add_argument("--dir", help="on the disk to use")
    parser.add_argument("--build", type=os.path.abspath, default=f"{ROOT}/build/release", help="build to measure")
    parser.add_argument("-o", "--output", choices=["markdown", "json"], default="markdown")
    arguments = parser.parse_args()
    if not (arguments.minutes > 0 and arguments.scale > 0):
        parser.error("--minutes and --scale must be above 0")
    program(f"{arguments.build}/bin/aspen", "make command")
    command = [program(f"{ROOT}/build/demo/venv/bin/python", "make demo"), "-P", f"{ROOT}/bench/python/ageing_load.py"]
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda received, _: sys.exit(128 + received))  # unwinds, which ends the members
    isolate()
    with (
        tempfile.TemporaryDirectory(prefix="ageing-", dir=arguments.dir) as directory,
        Aspen(arguments.build, directory, cache_bytes="32MiB", blob_capacity="32MiB", log="info") as cluster,
    ):
        command += [cluster.ticket_of(0), str(arguments.scale)]
        with subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as load:
            tenths = [measure(cluster, load, arguments.minutes * 6) for _ in range(10)]
    goals = judge(tenths)
    if arguments.output == "json":
        print(json.dumps({"tenths": tenths, "goals": goals}))
    else:
        cells = [[str(number), *(f"{value:,.0f}" for value in one.values())] for number, one in enumerate(tenths, 1)]
        print_markdown([["tenth", *tenths[0]], *cells])
        figures = [[name, f"{value:.2f}", str(most)] for name, (value, most) in goals.items()]
        print_markdown([["goal", "measured", "at most"], *figures])
    return 0 if all(value <= most for value, most in goals.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
