"""Measures daemons and actors against their goals. Exits with 1 when one is missed.

  pause      migrations between two Python hosts under calls, with 1 and 100 MiB of state, beside a durable put
  calls      calls from Python to a volatile Python daemon in another process, beside a Ray actor
  durable    the same calls to a durable daemon
  versioned  the same with a versioned kind, which stores each outcome before it replies
  outputs    calls that each publish an output, until an ordered or reliable subscriber or a reliable queue group has it
  drain      the close of a host with 2,000 small daemons beside a second host, and the time until all answer again
  signed     calls that each publish an output, to a signed and to an unsigned durable daemon in turns
  idle       memory and CPU time of a host with 10,000 idle daemons, including their Python objects
  actors     calls to one Python actor, beside calls to a durable daemon in the same process
  million    the peak memory of a Python host while a million actors are created and called again

With --baseline, the parts durable, outputs, actors and million take turns with an earlier release, in shorter rounds.
The drain runs once on each.

The store has three members on loopback. Needs `make demo`, and `scripts/setup --bench` for Ray.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from measuring.clusters import Aspen
from measuring.namespaces import isolate
from measuring.report import ROOT, load_before, print_columns, print_markdown, run_json, say

BENCH = Path(__file__).resolve().parents[1]
PARTS = ("pause", "calls", "durable", "versioned", "outputs", "drain", "signed", "idle", "actors", "million")
ROUNDS = 9

Figures = dict[str, float]
Goal = tuple[str, float, str, float]  # what, measured, relation, bound


def python_in(venv: str, remedy: str) -> str:
    python = Path(ROOT, "build", venv, "bin", "python")
    if not python.exists():
        raise SystemExit(f"bench: {python} is missing; run `{remedy}`")
    return str(python)


def measure(part: str, build: str, python: str, quick: bool, is_round: bool = False) -> Figures:
    say(part)
    seconds = "0.3" if quick else "3"
    size = {"pause": "4" if quick else "100", "idle": "500" if quick else "10000"}.get(part, seconds)
    size = {"actors": "0.5" if quick else "10", "million": "2000" if quick else "1000000"}.get(part, size)
    size = {"drain": "100" if quick else "2000"}.get(part, size)
    if is_round and not quick:
        size = {"outputs": "1", "actors": "1.2", "million": "30000"}.get(part, size)
    load = "python/actor_load.py" if part in ("actors", "million") else "python/daemon_load.py"
    if part == "signed":
        load = "python/signed_daemon_load.py"
    with tempfile.TemporaryDirectory(dir=build) as directory, Aspen(build, directory) as cluster:
        os.environ["ASPEN_TICKET"] = Path(cluster.ticket_of(2)).read_text()
        figures: Figures = run_json([python, str(BENCH / load), part, size])
    if part == "calls":
        command = [python_in("peers/venv", "scripts/setup --bench"), str(BENCH / "python/ray_load.py"), seconds]
        figures |= json.loads(subprocess.check_output(command).splitlines()[-1])
    return figures


def compare(part: str, own: tuple[str, str], baseline: tuple[str, str], quick: bool) -> Figures:
    """The medians of alternating rounds, because the disk's speed drifts."""
    rounds = [
        measure(part, *own, quick, True)
        | {f"baseline_{name}": rate for name, rate in measure(part, *baseline, quick, True).items()}
        for _ in range(1 if quick or part == "drain" else ROUNDS)
    ]
    return {name: statistics.median(one[name] for one in rounds) for name in rounds[0]}


def against_baseline(got: Figures, *names: str, bound: float = 0.9) -> list[Goal]:
    return [
        (f"{name} / baseline's", got[name] / baseline, ">=", bound)
        for name in names
        if (baseline := got.get(f"baseline_{name}"))
    ]


def goals(part: str, got: Figures) -> list[Goal]:
    if part == "pause":
        small, large = got["small_pause_ms"], got["large_pause_ms"]
        return [
            ("pause / durable put", max(small, large) / got["put_ms"], "<=", 10),
            (f"pause at {got['large_mib']} MiB / at 1 MiB", large / small, "<=", 1.5),
        ]
    if part == "calls":
        return [
            (f"calls / Ray's, {n} in flight", got[f"calls_per_s_{n}"] / got[f"ray_calls_per_s_{n}"], ">=", 5)
            for n in (1, 128)
        ]
    if part == "outputs":
        return against_baseline(got, *(name for name in got if name.startswith("outputs_")), bound=1)
    if part == "drain":
        return [(f"seconds to close a host of {got['drain_daemons']} daemons", got["drain_close_s"], "<=", 10)]
    if part == "signed":
        return [("signed / unsigned, 128 in flight", got["signed_ratio"], ">=", 0.8)]
    if part == "actors":
        return [
            (f"actor calls / daemon's, {n} in flight", got[f"actor_per_s_{n}"] / got[f"daemon_per_s_{n}"], ">=", 0.8)
            for n in (1, 128)
        ] + against_baseline(got, "actor_per_s_1", "actor_per_s_128", "actor_read_per_s_1", "actor_read_per_s_128")
    if part == "million":
        memory: Goal = (f"MiB of a host of {got['actors']} actors", got["host_peak_mib"], "<=", 500)
        return [memory, *against_baseline(got, "created_per_s", "called_again_per_s")]
    if part in ("durable", "versioned"):
        return against_baseline(got, "durable_per_s_1", "durable_per_s_128") if part == "durable" else []
    return [
        ("kB per idle daemon", got["bytes_each"] / 1000, "<=", 10),
        (f"% of a core for {got['daemons']} idle daemons", got["cpu_percent"], "<=", 2),
    ]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="small sizes, to see that it runs")
    parser.add_argument("--only", choices=PARTS, nargs="+")
    parser.add_argument("--build", default=os.path.join(ROOT, "build", "release"))
    parser.add_argument(
        "--baseline", nargs=2, metavar=("BUILD", "PYTHON"), help="another build, and a Python with its package"
    )
    parser.add_argument("-o", "--output", choices=("table", "json", "markdown"), default="table")
    arguments = parser.parse_args()
    isolate()
    figures: Figures = {"load": load_before()}
    rows = []
    for part in arguments.only or PARTS:
        own = arguments.build, python_in("demo/venv", "make demo")
        if part in ("durable", "outputs", "drain", "actors", "million") and arguments.baseline:
            figures |= compare(part, own, arguments.baseline, arguments.quick)
        else:
            figures |= measure(part, *own, arguments.quick)
        for what, value, relation, bound in goals(part, figures):
            met = value <= bound if relation == "<=" else value >= bound
            rows.append([what, f"{value:.2f}", f"{relation} {bound}", "met" if met else "MISSED"])
    if arguments.output == "json":
        print(json.dumps({"figures": figures, "goals": rows}))
    else:
        show = print_markdown if arguments.output == "markdown" else print_columns
        show([["figure", "value"], *([name, f"{value:,.2f}"] for name, value in figures.items())])
        print()
        show([["goal", "measured", "bound", ""], *rows])
    return int(any(row[-1] != "met" for row in rows))


if __name__ == "__main__":
    sys.exit(main())
