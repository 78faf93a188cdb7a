"""Measures how named stores spread a fixed load: the same 12 stores on 3 members, and on 12.

Each figure is that of the member with the most, per write of the whole cluster. Network bytes are sent and received IP
packets, counted by nftables; disk bytes are what the process passed to write calls. Exits with 1 when either is more
than a third of its figure at 3 members. With --before, it also compares the default store's rate with that of another
build. Needs `make build`, the target `many_stores`, and root or user namespaces.
"""

import argparse
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import Any

from measuring.clusters import MEMBERS, Aspen, until
from measuring.namespaces import isolate
from measuring.report import ROOT, print_markdown, run_json, say

STORES = 12
SCALED_MEMBERS = 12
GOAL = 1 / 3
ROUNDS = 5
WARM_UP_SECONDS = 6  # until every member has left its journal's small first segment
BYTES = ("network bytes", "disk bytes")


def add_data_member(cluster: Aspen) -> None:
    cluster.processes.append(None)
    cluster.launchers.append([])
    cluster.addresses.append("127.0.0.1:0")
    cluster.ids.append(None)
    cluster.node_options = ["--data-only"]
    cluster.start_member(len(cluster.processes) - 1)


def is_even(cluster: Aspen) -> bool:
    time.sleep(0.5)
    rows = (cluster.run("store", "list") or {}).get("stores", [])
    replicas = Counter(node for row in rows for node in row["nodes"])
    leaders = Counter(row["leader"] for row in rows)
    settled = len(rows) == STORES and all(row["leader"] and not row["adding"] + row["removing"] for row in rows)
    return settled and all(len({counts[node] for node in cluster.ids}) == 1 for counts in (replicas, leaders))


def count_packets(cluster: Aspen) -> None:
    ports = [address.rpartition(":")[2] for address in cluster.addresses]
    counters = "".join(f"counter c{member} {{}}\n" for member in range(len(ports)))
    rules = "".join(
        f"udp {side} {port} counter name c{member}\n"
        for member, port in enumerate(ports)
        for side in ("sport", "dport")
    )
    table = f"table ip bench {{\n{counters}chain packets {{\ntype filter hook input priority 0;\n{rules}}}\n}}\n"
    subprocess.run(["nft", "-f", "-"], input="table ip bench\ndelete table ip bench\n" + table, text=True, check=True)


def usage(cluster: Aspen) -> list[dict[str, float]]:
    listed = run_json(["nft", "--json", "list", "counters"])["nftables"]
    network = {one["counter"]["name"]: one["counter"]["bytes"] for one in listed if "counter" in one}
    rows: list[dict[str, float]] = []
    processes: list[Any] = cluster.processes
    for member, process in enumerate(processes):
        folder = Path(f"/proc/{process.pid}")
        written = dict(line.split(": ") for line in (folder / "io").read_text().splitlines())["wchar"]
        ticks = sum(map(int, (folder / "stat").read_text().rsplit(")", 1)[1].split()[11:13]))
        cpu = ticks * 1e6 / os.sysconf("SC_CLK_TCK")
        rows.append({"network bytes": network[f"c{member}"], "disk bytes": int(written), "CPU, µs": cpu})
    return rows


def measure(arguments: argparse.Namespace, cluster: Aspen) -> dict[str, float]:
    began = time.monotonic()
    until("an even placement", lambda: is_even(cluster))
    say(f"{len(cluster.ids)} members: replicas and leaders are even after {time.monotonic() - began:.1f} s")
    count_packets(cluster)
    load = [f"{arguments.build}/bin/many_stores", "put", "--target", Path(cluster.ticket_of(0)).read_text()]
    load += ["--stores", str(STORES), "--rate", str(arguments.rate), "--seconds"]
    run_json([*load, str(WARM_UP_SECONDS)])
    cluster.settle()
    before = usage(cluster)
    done = run_json([*load, str(arguments.seconds)])
    cluster.settle()
    pairs = list(zip(before, usage(cluster), strict=True))
    row = {name: max(new[name] - old[name] for old, new in pairs) / done["writes"] for name in before[0]}
    return {"writes/s": done["writes"] / done["seconds"], **row}


def spread(arguments: argparse.Namespace, directory: str, members: int) -> dict[str, float]:
    """On a new cluster, or its flushes would include what an earlier measurement left in memory."""
    with tempfile.TemporaryDirectory(dir=directory) as folder, Aspen(arguments.build, folder) as cluster:
        try:
            while len(cluster.processes) < members:
                add_data_member(cluster)
            for number in range(STORES):
                if cluster.run("store", "create", f"s{number}") is None:
                    raise SystemExit(f"bench: cannot create a store: {cluster.said(0)}")
            return measure(arguments, cluster)
        finally:
            for member in range(MEMBERS, len(cluster.processes)):
                cluster.kill(member)


def default_store_rates(builds: list[str], directory: str) -> list[float]:
    """The median puts per second of each build, with 64 clients, in alternating rounds."""
    rates: list[list[float]] = [[] for _ in builds]
    for _ in range(ROUNDS):
        for build, found in zip(builds, rates, strict=True):
            with tempfile.TemporaryDirectory(dir=directory) as folder, Aspen(build, folder) as cluster:
                found.append(run_json(cluster.load_command(clients=64, read_ratio=0, seconds=3))["ops_per_s"])
    say(f"puts per second: {rates}")
    return [statistics.median(found) for found in rates]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--rate", type=int, default=3000, help="writes per second (3000)")
    parser.add_argument("--seconds", type=float, default=250, help="of each; enough for every store to flush (250)")
    parser.add_argument("--dir", help="on the disk to use")
    parser.add_argument("--build", type=os.path.abspath, default=f"{ROOT}/build/release", help="build to measure")
    parser.add_argument("--before", type=os.path.abspath, help="a build to compare the default store with")
    parser.add_argument("-o", "--output", choices=["markdown", "json"], default="markdown")
    arguments = parser.parse_args()
    if not os.access(f"{arguments.build}/bin/many_stores", os.X_OK):
        parser.error(f"many_stores is missing; run `make build` and `ninja -C {arguments.build} many_stores`")
    for number in signal.SIGINT, signal.SIGTERM:
        signal.signal(number, lambda received, _: sys.exit(128 + received))  # unwinds, which ends the members
    isolate()
    with tempfile.TemporaryDirectory(prefix="stores-", dir=arguments.dir) as directory:
        few, many = (spread(arguments, directory, members) for members in (MEMBERS, SCALED_MEMBERS))
        rows = {name: [few[name], many[name]] for name in few}
        rates = default_store_rates([arguments.before, arguments.build], directory) if arguments.before else []
    if arguments.output == "json":
        print(json.dumps({"rows": rows, "default_store_puts_per_s": rates}))
    else:
        cells = [[name, f"{old:,.0f}", f"{new:,.0f}", f"{new / old:.2f}"] for name, (old, new) in rows.items()]
        print_markdown([["", f"{MEMBERS} members", f"{SCALED_MEMBERS} members", "ratio"], *cells])
        if rates:
            print(f"\nDefault store: {rates[1]:,.0f} puts/s, {rates[1] / rates[0]:.2f} times the other build's.")
    return 0 if all(many[name] <= few[name] * GOAL for name in BYTES) else 1


if __name__ == "__main__":
    sys.exit(main())
