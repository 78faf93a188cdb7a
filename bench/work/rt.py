"""Measures the kernel (core/rt) beside Asio, Go and a bare coroutine.

usage: bench/rt [--rounds N] [--quick] [-o table|json] [--build DIR] [--built]

Builds three programs that do the same things (rt_bench.cc, asio_bench.cc, go/rt_bench), each on one thread, and runs
them in turn, round after round, so that what else the machine does falls on all of them alike. Each run takes
several samples of about a millisecond of every row. The table has the median and the 99th percentile of all samples;
ratios are of medians. Progress is on stderr.

Exits with 1 when a goal is missed: ahead of Asio in every row; spawn, await and reschedule at most twice the row
`bare`, which is one coroutine allocated, resumed and destroyed; no allocation for a message on a warm channel.
Without Asio or Go installed (scripts/setup) their columns are empty.
"""

import argparse
import json
import os
import shutil
import statistics
import subprocess
import sys

from measuring.report import LOAD_MAX, ROOT, load_before, print_columns, run_json, say

SAMPLES = 10  # of each row, in one run of a program
TIMES_BARE_MAX = 2
ROWS = {
    "bare": "bare coroutine: allocate, resume, destroy",
    "spawn": "spawn, run and join a trivial task",
    "spawn_many": "the same, 100 at a time",
    "await": "await a ready child",
    "reschedule": "reschedule",
    "reschedule_many": "the same, 100 tasks",
    "channel": "bounded channel: send and receive",
    "timer": "timer: insert and cancel, 1,000,000 pending",
    "cancel": "cancel a region of 100 tasks",
}
BESIDE_BARE = ["spawn", "spawn_many", "await", "reschedule", "reschedule_many"]


def run_build(command, directory=ROOT):
    result = subprocess.run(command, cwd=directory, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if result.returncode != 0:
        sys.stderr.write(result.stdout.decode(errors="replace"))
        raise SystemExit(f"bench: {' '.join(command)} failed")


def build(directory):
    """The programs there are: name to path."""
    say("building")
    if not os.path.exists(os.path.join(directory, "CMakeCache.txt")):
        run_build(["cmake", "--preset", "release", "-B", directory])
    binaries = os.path.join(directory, "bin")
    programs = {"aspen": os.path.join(binaries, "rt_bench")}
    run_build(["cmake", "--build", directory, "--target", "rt_bench"])
    targets = subprocess.run(["cmake", "--build", directory, "--target", "help"], capture_output=True, text=True)
    if "asio_bench" in targets.stdout:
        run_build(["cmake", "--build", directory, "--target", "asio_bench"])
        programs["Asio"] = os.path.join(binaries, "asio_bench")
    go = shutil.which("go") or shutil.which("/usr/local/go/bin/go")
    if go:
        programs["Go"] = os.path.join(binaries, "go_rt_bench")
        run_build([go, "build", "-o", programs["Go"], "."], os.path.join(ROOT, "bench", "go", "rt_bench"))
    return programs


def built(directory):
    """The programs that are built already: name to path."""
    names = {"aspen": "rt_bench", "Asio": "asio_bench", "Go": "go_rt_bench"}
    paths = {name: os.path.join(directory, "bin", program) for name, program in names.items()}
    if not os.access(paths["aspen"], os.X_OK):
        raise SystemExit(f"bench: there is no {paths['aspen']}; without --built it is built")
    return {name: path for name, path in paths.items() if os.access(path, os.X_OK)}


def measure(programs, rounds):
    """Of each program and row: {"ns": all samples, "allocations": of the last run}."""
    measured = {name: {} for name in programs}
    for number in range(rounds):
        say(f"round {number + 1} of {rounds}")
        for name, path in programs.items():
            for row, result in run_json([path, str(SAMPLES)])["rows"].items():
                kept = measured[name].setdefault(row, {"ns": []})
                kept["ns"] += result["ns"]
                if "allocations" in result:
                    kept["allocations"] = round(result["allocations"], 2)
    return measured


def summary(result):
    percentiles = statistics.quantiles(result["ns"], n=100)
    short = {"p50_ns": round(statistics.median(percentiles), 1), "p99_ns": round(percentiles[98], 1)}
    return short | {key: result[key] for key in result if key != "ns"}


def missed_goals(rows):
    """What is missed, a sentence each."""
    for row, results in rows.items():
        ours = results["aspen"]
        if "Asio" in results and ours["p50_ns"] >= results["Asio"]["p50_ns"]:
            yield f"{row}: {ours['p50_ns']} ns is not ahead of Asio's {results['Asio']['p50_ns']}"
        limit = TIMES_BARE_MAX * rows["bare"]["aspen"]["p50_ns"]
        if row in BESIDE_BARE and ours["p50_ns"] > limit:
            yield f"{row}: {ours['p50_ns']} ns; at most {limit:.1f}, {TIMES_BARE_MAX} times a bare coroutine"
    if rows["channel"]["aspen"]["allocations"] > 0:
        yield f"channel: {rows['channel']['aspen']['allocations']} allocations for each message"


def print_table(document):
    if document["load_before"] > LOAD_MAX:
        print(f"BUSY MACHINE (load {document['load_before']}): the ratios are less reliable\n")
    print(f"ns for each operation, median / 99th percentile of {document['samples']} samples; allocations for each;\n"
          "ratios of medians, above 1 where aspen is faster\n")  # fmt: skip
    head = ["", "aspen", "allocs", "Asio", "allocs", "Go", "Asio/aspen", "Go/aspen", "aspen/bare"]
    table = [head]
    for row, results in document["rows"].items():
        ours = results["aspen"]

        def cell(name):
            return f"{results[name]['p50_ns']:,.1f} / {results[name]['p99_ns']:,.1f}" if name in results else ""

        def allocations(name):
            return f"{results[name]['allocations']:g}" if name in results else ""

        def ratio(name):
            return f"{results[name]['p50_ns'] / ours['p50_ns']:.1f}" if name in results else ""

        bare = document["rows"]["bare"]["aspen"]["p50_ns"]
        beside_bare = f"{ours['p50_ns'] / bare:.1f}" if row in BESIDE_BARE else ""
        table.append([ROWS[row], cell("aspen"), allocations("aspen"), cell("Asio"), allocations("Asio"), cell("Go"),
                      ratio("Asio"), ratio("Go"), beside_bare])  # fmt: skip
    print_columns(table)
    for goal in document["missed"]:
        print(f"MISSED {goal}")


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rounds", type=int, default=20, help="runs of each program (20)")
    parser.add_argument("--quick", action="store_true", help="2 rounds: for a look, not for a result")
    parser.add_argument("--build", default=os.path.join(ROOT, "build", "release"), help="build directory")
    parser.add_argument("--built", action="store_true", help="build nothing; leave out what is not built")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    return parser.parse_args()


def main():
    arguments = parse_arguments()
    rounds = 2 if arguments.quick else max(arguments.rounds, 1)
    directory = os.path.abspath(arguments.build)
    programs = built(directory) if arguments.built else build(directory)
    load = load_before()
    measured = measure(programs, rounds)
    rows = {row: {name: summary(measured[name][row]) for name in programs if row in measured[name]} for row in ROWS}
    missed = list(missed_goals(rows))
    document = {"load_before": load, "samples": rounds * SAMPLES, "rows": rows, "missed": missed}
    if arguments.output == "json":
        print(json.dumps(document))
    else:
        print_table(document)
    return 1 if missed else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
