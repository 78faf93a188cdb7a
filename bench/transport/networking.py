"""Times capability queries and relayed calls. Exits with 1 when a goal is missed.

  query   parses a predicate and answers it from the mesh's index, in one process, over synthetic records with two tags
          and four capabilities each. The index is measured alone: a node's catalog holds at most 8,192 records, and a
          `find` that is not `cached` also exchanges records with the members. The selective query is a conjunction of
          two broad tests and a rare one. It and the range match 10 records at either size; the broad one matches half.
  call    32 bytes, one at a time on loopback, directly or through one relay (bench/comparisons/relay_latency.py)

On two cores a relayed call is several times slower once the threads sleep between packets instead of polling.
The sizes alternate, and each figure is the median of its rounds. Needs `make build`.
"""

import argparse
import json
import subprocess
import sys
from pathlib import Path

from measuring.namespaces import isolate
from measuring.report import ROOT, print_markdown

FEW, MANY = 1_000, 50_000
QUERY_RATIO_MAX = 1.25
RELAY_RATIO_MAX = 2.5

Goal = tuple[str, float, float]


def queries(build: Path, quick: bool) -> list[Goal]:
    command = [str(build / "bin/find_bench"), "3" if quick else "15", str(FEW), str(MANY)]
    figures = json.loads(subprocess.check_output(command))
    few, many = figures[str(FEW)], figures[str(MANY)]
    rows = [[name, *(f"{ns / 1e3:,.1f} µs for {found:,}" for ns, found in (few[name], many[name]))] for name in few]
    print_markdown([["query", f"{FEW:,} records", f"{MANY:,} records"], *rows])
    ratio = many["selective"][0] / few["selective"][0]
    return [(f"selective query, {MANY:,} records against {FEW:,}", ratio, QUERY_RATIO_MAX)]


def calls(build: Path, quick: bool) -> list[Goal]:
    from comparisons.relay_latency import measure

    direct, relayed = measure(str(build / "bin/aspen"), quick)
    print_markdown([["call", "p50 µs"], ["direct", f"{direct:.0f}"], ["relayed", f"{relayed:.0f}"]])
    return [("relayed call against a direct one", relayed / direct, RELAY_RATIO_MAX)]


def main() -> int:
    parts = {"query": queries, "call": calls}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, default=Path(ROOT) / "build/release", help="the build directory")
    parser.add_argument("--only", choices=parts, help="run one part")
    parser.add_argument("--quick", action="store_true", help="fewer and shorter rounds")
    arguments = parser.parse_args()
    isolate()
    goals: list[Goal] = []
    for name, part in parts.items():
        if arguments.only in (None, name):
            goals += part(arguments.build, arguments.quick)
            print()
    rows = [[name, f"{got:.2f}x", f"at most {goal}x", "met" if got <= goal else "missed"] for name, got, goal in goals]
    print_markdown([["", "ratio", "goal", ""], *rows])
    return 0 if all(got <= goal for _, got, goal in goals) else 1


if __name__ == "__main__":
    sys.exit(main())
