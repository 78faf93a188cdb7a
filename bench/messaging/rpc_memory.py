"""Measures the memory of RPC between two Python processes on loopback. Needs `make demo`.

Each row starts a new pair of processes, and reports how far each one's peak resident memory rose. Exits with 1 unless

  - a 1 GiB streamed body, whose reader first stalls for a second, adds less than 64 MiB to each side, and
  - a call costs at most 1.25 times as much with 10,000 open as with 1,000.
"""

import argparse
import json
import os
import sys

from measuring.namespaces import isolate
from measuring.report import ROOT, print_columns, run_json

GROWTH_MIB_MAX = 64
COST_RATIO_MAX = 1.25
SIDES = ("caller_mib", "provider_mib")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="128 MiB and 3,000 calls")
    parser.add_argument("--python", default=f"{ROOT}/build/demo/venv/bin/python", help="a Python that has aspen")
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    arguments = parser.parse_args()
    if not os.path.exists(arguments.python):
        parser.error(f"{arguments.python} does not exist; run `make demo`")
    isolate()
    mib, few, many = (128, 1000, 3000) if arguments.quick else (1024, 1000, 10_000)
    rows: dict[str, dict[str, float]] = {}

    def measure(title: str, load: str, amount: int) -> dict[str, float]:
        rows[title] = run_json([arguments.python, f"{ROOT}/bench/python/rpc_memory_load.py", load, str(amount)])
        return rows[title]

    missed = []
    for load in ("upload", "download", "echo"):
        if max(measure(f"{load}, {mib} MiB", load, mib).values()) >= GROWTH_MIB_MAX:
            missed.append(load)
    for load in ("unary", "duplex"):
        small, large = (measure(f"{count} open {load} calls", load, count) for count in (few, many))
        if any(large[side] / many > COST_RATIO_MAX * small[side] / few for side in SIDES):
            missed.append(load)
    if arguments.output == "json":
        print(json.dumps({"results": rows, "missed": missed}))
    else:
        table = [[title, *(f"{row[side]:.1f}" for side in SIDES)] for title, row in rows.items()]
        print_columns([["growth in MiB", "caller", "provider"], *table])
        print(f"missed: {', '.join(missed)}" if missed else "all goals met")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
