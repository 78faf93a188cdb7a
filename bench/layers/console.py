"""Compares the console's first screens on a large cluster and on a small one. Exits with 1 when a goal is missed.

Both clusters have three members and two hosts, and run at the same time. The small one has 100 jobs and 100 daemons,
the large one 100,000 and 10,000. In each, the 20 oldest jobs have failed, and the others are ready, except for 20
cancelled ones that are scattered evenly, which is the longest search. One headless Chromium loads a view from each in
turn. The time is from the start of the navigation to the frame in which the view's data is complete; for the overview
that is the topology and the health.

Needs `make build`, `make demo` and `scripts/setup --bench`.
"""

import json
import statistics
import subprocess
import sys
from pathlib import Path

from comparisons.binding_rows import PYTHON
from measuring.harness import Trial, argument_parser, program
from measuring.member import start_members
from measuring.namespaces import isolate
from measuring.report import print_columns, print_markdown, say

BENCH = Path(__file__).resolve().parents[1]
SIZES = (100, 100), (100_000, 10_000)  # jobs and daemons
QUICK_SIZES = (100, 100), (2000, 500)
RATIO_MAX = 2
LOAD_SECONDS = 1200


def start_cluster(trial: Trial, build: str, jobs: int, daemons: int) -> dict[str, str]:
    """Returns the console's URL and the id of a host."""
    environment = {"ASPEN_TICKET": start_members(trial, build, 3)[0]}
    say(f"loading {jobs:,} jobs and {daemons:,} daemons")
    load = [program(PYTHON, "make demo"), str(BENCH / "python/console_load.py"), str(jobs), str(daemons)]
    host = trial.start(load, environment).read()["host"]
    console = trial.start([f"{build}/bin/aspen", "ui", "-o", "json"], environment, listen="127.0.0.1:0")
    return {"url": console.read()["url"], "host": host}


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    sizes = QUICK_SIZES if arguments.quick else SIZES
    isolate()
    with Trial(LOAD_SECONDS) as small, Trial(LOAD_SECONDS) as large:
        clusters = [start_cluster(small, arguments.build, *sizes[0]), start_cluster(large, arguments.build, *sizes[1])]
        rounds = arguments.rounds or (1 if arguments.quick else 8)
        command = ["node", str(BENCH / "node/console_views.mjs"), json.dumps(clusters), str(rounds)]
        times: dict[str, list[list[float]]] = json.loads(subprocess.check_output(command))
    medians = {view: [statistics.median(each) for each in both] for view, both in times.items()}
    if arguments.output == "json":
        print(json.dumps({"sizes": sizes, "median_ms": medians, "rounds_ms": times}))
    else:
        head = ["view", *(f"{jobs:,} jobs, {daemons:,} daemons: ms" for jobs, daemons in sizes), "ratio"]
        rows = [[view, f"{few:.0f}", f"{many:.0f}", f"{many / few:.2f}"] for view, (few, many) in medians.items()]
        (print_markdown if arguments.output == "markdown" else print_columns)([head, *rows])
    return 0 if all(many <= RATIO_MAX * few for few, many in medians.values()) else 1


if __name__ == "__main__":
    sys.exit(main())
