"""Measures what the groups of a node cost: three nodes on this machine, and so many groups on all of them.

usage: bench/groups [--seconds S] [--groups N,...] [-o table|json] [--build DIR]

For each number of groups (0, 50 and 200): the processor time that all three nodes together take while nothing is
asked of them, in per cent of one core, and commands, in each group one after the other. Syncs are on, traffic is
encrypted. Builds what it needs (groups_bench.cc says more).

Exits with 1 when the goal is missed: less than 5% of a core for 200 idle groups.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile

from measuring.namespaces import isolate
from measuring.report import LOAD_MAX, ROOT, load_before, print_columns, run_json, say

GOAL = (200, 5)  # idle groups, per cent of a core


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=10, help="of idleness measured (10)")
    parser.add_argument("--groups", default="0,50,200", help="how many, ascending (0,50,200)")
    parser.add_argument("--build", default=os.path.join(ROOT, "build", "release"), help="build directory")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    return parser.parse_args()


def print_table(document):
    if document["load_before"] > LOAD_MAX:
        print(f"BUSY MACHINE (load {document['load_before']}): idle nodes look busier than they are\n")
    table = [["groups", "idle, % of a core", "commands/s", "p50 / p99 ms"]]
    for row in document["results"]:
        busy = "commands_per_s" in row
        table.append([str(row["groups"]), f"{row['idle_percent_of_a_core']:.2f}",
                      f"{row['commands_per_s']:,.0f}" if busy else "",
                      f"{row['p50_us'] / 1e3:.2f} / {row['p99_us'] / 1e3:.2f}" if busy else ""])  # fmt: skip
    print_columns(table)
    for goal in document["missed"]:
        print(f"MISSED {goal}")


def main():
    arguments = parse_arguments()
    build = os.path.abspath(arguments.build)
    if not os.path.exists(os.path.join(build, "CMakeCache.txt")):
        subprocess.run(["cmake", "--preset", "release", "-B", build], cwd=ROOT, check=True, stdout=sys.stderr)
    say("building")
    subprocess.run(["cmake", "--build", build, "--target", "groups_bench"], cwd=ROOT, check=True,
                   stdout=subprocess.DEVNULL)  # fmt: skip
    isolate()
    load = load_before()
    with tempfile.TemporaryDirectory() as directory:
        command = [os.path.join(build, "bin", "groups_bench"), directory, "--seconds", str(arguments.seconds),
                   "--groups", arguments.groups]  # fmt: skip
        document = {"load_before": load, **run_json(command)}
    groups, percent = GOAL
    document["missed"] = [
        f"{groups} idle groups: {row['idle_percent_of_a_core']:.1f}% of a core, wanted less than {percent}"
        for row in document["results"]
        if row["groups"] == groups and row["idle_percent_of_a_core"] >= percent
    ]
    if arguments.output == "json":
        print(json.dumps(document))
    else:
        print_table(document)
    return 1 if document["missed"] else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
