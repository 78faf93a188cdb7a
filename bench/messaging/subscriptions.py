"""Measures the time and memory of many subscriptions, on loopback. Needs `make demo`.

Each row starts a member, a publisher and a subscriber. The subscriber opens its subscriptions one after the other, and
each receives one message. Exits with 1 if a subscription in the larger run costs over 1.5 times the memory, in any
process, or over twice the processor time.
"""

import argparse
import json
import os
import sys

from measuring.namespaces import isolate
from measuring.report import ROOT, print_columns, run_json

RATIOS_MAX = {"cpu_seconds": 2.0, "subscriber_mib": 1.5, "publisher_mib": 1.5, "member_mib": 1.5}
NOISE_MIB = 1.0  # a small run can fit into memory that the process already had


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("-o", "--output", choices=["table", "json"], default="table")
    parser.add_argument("--quick", action="store_true", help="500 and 2,000 instead of 1,000 and 10,000")
    arguments = parser.parse_args()
    python = f"{ROOT}/build/demo/venv/bin/python"
    if not os.path.exists(python):
        parser.error("the Python package is not installed; run `make demo`")
    isolate()
    counts = (500, 2000) if arguments.quick else (1000, 10_000)
    load = f"{ROOT}/bench/python/subscriptions_load.py"
    few, many = rows = [run_json([python, load, str(count)]) for count in counts]
    missed = [
        name
        for name, ratio in RATIOS_MAX.items()
        if many[name] / counts[1] > ratio * max(few[name], NOISE_MIB if name.endswith("_mib") else 0) / counts[0]
    ]
    if arguments.output == "json":
        print(json.dumps({"results": rows, "missed": missed}))
    else:
        print_columns([list(few), *([str(round(value, 2)) for value in row.values()] for row in rows)])
        print(f"missed: {', '.join(missed)}" if missed else "all goals met")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
