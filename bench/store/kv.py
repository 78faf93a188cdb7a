"""Measures the key-value store beside what bounds it: one fdatasync on the same disk.

usage: bench/kv [--seconds S] [--quick] [--nodes N] [--value-bytes B] [--dir DIR] [-o table|json] [--build DIR]

Runs `aspen bench kv` at 64 clients and at 1, puts only and gets only, between two measurements of fdatasync (disks
drift; the mean of the two is compared with), all under one directory, and prints one table. Ratios travel between
machines; microseconds do not. Progress is on stderr. Needs `make build`.

A busy machine spoils the comparison: a program that does nothing but sync waits for the processor more than for the
disk, which flatters everything it is compared with. The load before is part of the result, and a warning tells.
"""

import argparse
import json
import os
import sys
import tempfile

from measuring.namespaces import isolate
from measuring.report import LOAD_MAX, ROOT, load_before, print_columns, run_json, say

SYNC_BYTES = 512  # of the fdatasync that puts are compared with: about one log record of a 256 B value
SYNC_SECONDS = 2
QUICK_SECONDS = 0.5
CASES = [(64, 0), (1, 0), (64, 1), (1, 1)]  # clients, read ratio


def measure_sync(binaries, directory, seconds):
    say("fdatasync")
    command = [os.path.join(binaries, "fdatasync"), directory, "--seconds", str(seconds)]
    return run_json(command)


def mean_of(first, second):
    """The mean of two fdatasync documents, size by size."""
    rows = []
    for one, two in zip(first["results"], second["results"]):
        row = {"bytes": one["bytes"]}
        for name in ["syncs_per_s", "p50_us", "p99_us"]:
            row[name] = round((one[name] + two[name]) / 2, 1)
        rows.append(row)
    return rows


def measure_kv(binaries, arguments, clients, read_ratio):
    what = "gets" if read_ratio else "puts"
    say(f"{what}, {clients} client{'s' if clients > 1 else ''}, {arguments.nodes} nodes, {arguments.seconds:g} s")
    command = [os.path.join(binaries, "aspen"), "bench", "kv", "--nodes", str(arguments.nodes),
               "--clients", str(clients), "--seconds", str(arguments.seconds), "--value-bytes",
               str(arguments.value_bytes), "--read-ratio", str(read_ratio), "--dir", arguments.dir,
               "-o", "json"]  # fmt: skip
    return run_json(command)


def ratios(kv, sync):
    """How a run compares with one fdatasync after the other: rate to rate, median to median."""
    return {
        "ops_per_sync": round(kv["ops_per_s"] / sync["syncs_per_s"], 3),
        "p50_per_sync_p50": round(kv["p50_us"] / sync["p50_us"], 2),
        "p99_per_sync_p99": round(kv["p99_us"] / sync["p99_us"], 2),
    }


def print_table(document):
    head = ["", "ops/s", "p50 us", "p99 us", "ops/s per fdatasync/s", "p50 per fdatasync p50"]
    rows = []
    for row in document["fdatasync"]:
        rows.append([f"fdatasync of {row['bytes']} B", f"{row['syncs_per_s']:,.0f}", f"{row['p50_us']:,.0f}",
                     f"{row['p99_us']:,.0f}", "", ""])  # fmt: skip
    for row in document["kv"]:
        what = "get" if row["read_ratio"] else "put"
        clients = f"{row['clients']} client{'s' if row['clients'] > 1 else ''}"
        rows.append([f"{what}, {clients}", f"{row['ops_per_s']:,.0f}", f"{row['p50_us']:,.0f}",
                     f"{row['p99_us']:,.0f}", f"{row['ratios']['ops_per_sync']:.2f}",
                     f"{row['ratios']['p50_per_sync_p50']:.1f}"])  # fmt: skip
    first = document["kv"][0]
    durable = "puts durable on a majority" if first["durable"] else "NOT durable: the directory is in memory"
    if document["load_before"] > LOAD_MAX:
        print(f"BUSY MACHINE (load {document['load_before']}): the ratios are not to be relied on\n")
    print(f"{first['nodes']} nodes on loopback, {first['value_bytes']} B values, {durable}, gets linearizable, "
          f"encrypted;\nratios to fdatasync of {SYNC_BYTES} B in the same directory\n")  # fmt: skip
    print_columns([head, *rows])


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=10, help="of each measurement (10)")
    parser.add_argument("--quick", action="store_true", help=f"{QUICK_SECONDS} s each: for a look, not for a result")
    parser.add_argument("--nodes", type=int, default=3, help="nodes of the network (3)")
    parser.add_argument("--value-bytes", type=int, default=256, help="size of a value (256)")
    parser.add_argument("--dir", default=tempfile.gettempdir(), help="on the disk to measure")
    parser.add_argument("--build", default=os.path.join(ROOT, "build", "release"), help="build to measure")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    return parser.parse_args()


def main():
    arguments = parse_arguments()
    sync_seconds = SYNC_SECONDS
    if arguments.quick:
        arguments.seconds = sync_seconds = QUICK_SECONDS
    binaries = os.path.join(arguments.build, "bin")
    for name in ["aspen", "fdatasync"]:
        if not os.access(os.path.join(binaries, name), os.X_OK):
            raise SystemExit(f"bench: there is no {os.path.join(binaries, name)}; `make build` builds it")
    isolate()
    load = load_before()
    before = measure_sync(binaries, arguments.dir, sync_seconds)
    if before["in_memory"]:
        say(f"warning: {arguments.dir} is in memory; --dir chooses a directory on a disk")
    kv = [measure_kv(binaries, arguments, *case) for case in CASES]
    sync = mean_of(before, measure_sync(binaries, arguments.dir, sync_seconds))
    compared = next(row for row in sync if row["bytes"] == SYNC_BYTES)
    for run in kv:
        run["ratios"] = ratios(run, compared)
    document = {"load_before": load, "compared_with_sync_bytes": SYNC_BYTES, "fdatasync": sync, "kv": kv}
    if arguments.output == "json":
        print(json.dumps(document))
    else:
        print_table(document)


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
