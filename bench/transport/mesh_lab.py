"""Simulates meshes of 100 and 1,000 nodes that lose 5% of their packets. Exits with 1 when a goal is missed.

There are three members, a latency of 5 to 15 ms, and one core for 32 nodes. The simulated transport models handshakes,
acknowledgements, retransmissions and pings, but is not QUIC. core/lab/world/processor.h has the CPU costs. The times
are virtual, so they do not depend on the machine. Those of changes and deaths are the worst of 10 and of 5.
Needs `make build`, and takes about 15 minutes and several GiB.
"""

import argparse
import math
import os
import sys
from typing import Any

from measuring.report import ROOT, print_columns, print_markdown, run_json

NODES_PER_CORE = 32
AT_MOST = {
    "change_s": ("a change reaches 99%, s", 3),
    "death_s": ("99% have a dead node as failed, s", 6),
    "wrongly_failed": ("healthy nodes declared failed", 0),
}


def table(small: dict[str, Any], large: dict[str, Any]) -> list[list[str]]:
    def row(name: str, values: list[float], goal: str = "", *, met: bool = True) -> list[str]:
        shown = [f"{value:,.2f}".rstrip("0").rstrip(".") for value in values]
        return [name, *shown, goal, goal and ("met" if met else "missed")]

    rows = [row(f"recovered after {event}, s", [seconds, large["recovery_s"][event]])
            for event, seconds in small["recovery_s"].items()]  # fmt: skip
    for key, (name, bound) in AT_MOST.items():
        values = [small[key], large[key]]
        rows.append(row(name, values, f"at most {bound}", met=max(values) <= bound))
    for key, name in (("bytes_per_s", "idle bytes per second"), ("connections", "connections")):
        values = [round(size["node"][key], 1) for size in (small, large)]
        rows.append(row(f"{name}, mean of all nodes", values, "within 2x", met=values[1] <= 2 * values[0]))
        rows.append(row(f"{name}, mean of the members", [round(size["member"][key]) for size in (small, large)]))
    return rows


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="30 and 100 nodes")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--build", default=os.path.join(ROOT, "build", "release"))
    parser.add_argument("-o", "--output", choices=("table", "markdown"), default="table")
    arguments = parser.parse_args()
    sizes = (30, 100) if arguments.quick else (100, 1000)
    runs = [(size, math.ceil(size / NODES_PER_CORE), arguments.seed) for size in sizes]
    rows = table(*(run_json([f"{arguments.build}/bin/mesh_sim", *map(str, run)]) for run in runs))
    show = print_markdown if arguments.output == "markdown" else print_columns
    show([["", *(f"{size:,} nodes" for size in sizes), "goal", ""], *rows])
    return int(any(row[-1] == "missed" for row in rows))


if __name__ == "__main__":
    sys.exit(main())
