"""Stores and expires a million keys with a TTL, beside plain puts. Exits with 1 when a goal is missed.

The goals are 80% of the plain rate, memory that does not grow with the keys, and no step of an engine above 100 ms.
docs/reference/benchmarks.md has the method. A round takes about seven minutes. Needs `make build`.
"""

import argparse
import re
import sys
import time
from functools import partial
from pathlib import Path

from measuring.clusters import MEMBERS, Aspen, until
from measuring.harness import Goal, Limit, Result, Row, Trial, argument_parser, program, run

HALF, FULL, GROWTH = "MiB at half", "MiB with all", "growth"
STEP, LATE = "longest step, ms", "all gone, s late"


def longest_step_ms(cluster: Aspen) -> int:
    logs = "".join(path.read_text() for path in Path(cluster.directory).glob("*.log"))
    return max(map(int, re.findall(r"held the engine up for (\d+) ms", logs)), default=0)


def is_empty(cluster: Aspen) -> bool:
    listed = cluster.run("kv", "list", "--limit", "1")
    return listed is not None and not listed["entries"]


def measure(arguments: argparse.Namespace, ttl: float, trial: Trial) -> Result:
    command = [program(f"{arguments.build}/bin/expiry_load", "ninja -C build/release benchmarks"), "put"]
    cluster = trial.enter_context(Aspen(arguments.build, trial.directory, log="info"))
    ticket = Path(cluster.ticket_of(MEMBERS - 1)).read_text()
    load = trial.start(command, {"ASPEN_TICKET": ticket}, keys=arguments.keys, ttl=str(ttl))
    quarters = [(load.read(), cluster.take_peak_bytes() / 2**20) for _ in range(4)]
    (_, half), (seconds, full) = quarters[1], quarters[3]
    figures = {HALF: half, FULL: full, GROWTH: full / half}
    if ttl:
        if seconds > ttl:
            raise SystemExit(f"bench: the puts took {seconds:.0f} s, so some keys expired meanwhile; raise --ttl")
        time.sleep(ttl)
        due = time.monotonic()
        until("the end of all keys", partial(is_empty, cluster))
        figures[LATE] = time.monotonic() - due
    return Result(per_s=arguments.keys / seconds, figures=figures, maxima={STEP: longest_step_ms(cluster)})


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--keys", type=int, default=1_000_000, help="a multiple of 4")
    parser.add_argument("--ttl", type=float, default=130, help="in seconds; longer than the puts take")
    arguments = parser.parse_args()
    systems = {"ttl": partial(measure, arguments, arguments.ttl), "plain": partial(measure, arguments, 0)}
    limits = [Limit(GROWTH, at_most=1.2, system="ttl"), Limit(STEP, at_most=100, system="ttl")]
    row = Row("new keys", systems, [Goal("plain", at_least=0.8, system="ttl")], limits)
    return run(arguments, [row], [HALF, FULL, STEP, LATE])


if __name__ == "__main__":
    sys.exit(main())
