"""Compares calls, channels and the store with the last release. Exits with 1 when a row is more than 5% worse.

Each side runs its own loads from vs_grpc, grpc_stubs and vs_nats, and its own `aspen bench`. Rows at a fixed rate
compare CPU time, and all others rates. The first run builds the release from git, into ~/.cache/aspen.

Needs `make build` and `make demo`.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from functools import cache, partial
from pathlib import Path
from typing import Any

from measuring.clusters import Aspen
from measuring.harness import HEADINGS, Goal, Installed, Result, Row, System, Trial, argument_parser, run
from measuring.report import ROOT

COMMIT, RELEASE = "8ee8c50", "0.4"
WORSE_MAX = 0.05
ROUNDS_MAX = 31  # two rounds of one build can differ by more than that
RATES = "100", "1,000", "10,000"
CALLS = (
    *(f"RPC, {work}, C" for work in ("32 B, 128 in flight", "32 B, 1 in flight")),
    *(f"RPC, {size} KiB, 16 in flight, C" for size in (64, 256)),
    "bulk, 1 MiB messages, 4 in flight",
    "bulk, 16 MiB bodies in 64 KiB parts",
    "1 MiB between namespaces, C",
    "1 MiB between namespaces, MTU 9,000, C",
    *(f"RPC, 32 B, {rate} a second, C" for rate in RATES),
    *(f"RPC, 32 B, Python, {callers}" for callers in ("1 thread", "16 threads", "128 asyncio tasks")),
    "RPC, 32 B, Node, 128 in flight",
    "RPC, 32 B, Go, 128 goroutines",
    "RPC, 1 MiB, Python, 4 threads",
    "RPC, 1 MiB, Go, 4 goroutines",
)
STUBS = (
    *(f"Python, {callers}" for callers in ("8 threads", "64 asyncio tasks", "1 thread")),
    *(f"Node, {count} in flight" for count in (64, 1)),
    *(f"Go, {callers}" for callers in ("64 goroutines", "1 goroutine")),
)
PUBLISHERS = "1 per call", "Python", "Node", "Go"
STORE: dict[str, dict[str, Any]] = {
    **{f"put, {clients:,} at a time": {"clients": clients, "read_ratio": 0} for clients in (1, 64, 1024)},
    **{f"get, {clients} at a time": {"clients": clients, "read_ratio": 1} for clients in (1, 64)},
    "transaction of 2 puts, 64 at a time": {"clients": 64, "work": "txn"},
    "range of 1,000 keys, 16 at a time": {"clients": 16, "work": "range"},
    "put of 64 KiB, 64 at a time": {"clients": 64, "value_bytes": 64 << 10},
}


@cache
def released_tree() -> Path:
    build = [f"{ROOT}/scripts/upgrade_test", "--build-only", "--release", COMMIT]
    tree = Path(subprocess.check_output(build, text=True).splitlines()[-1]).parents[3]
    loads = ["cmake", "--build", "build/release", "--target", "rpc_load", "channel_load"]
    subprocess.run(loads, cwd=tree, stdout=sys.stderr, check=True)
    for tools in "build/venv", "build/node_modules":
        if not (tree / tools).exists():
            (tree / tools).symlink_to(Path(ROOT, tools))
    # The tests install the release's package without the frameworks, and its benchmarks then keep that.
    for lent in Path(ROOT).glob("build/demo/venv/lib/*/site-packages/frameworks.pth"):
        if (wanted := tree / lent.relative_to(ROOT)).parent.exists():
            wanted.write_text(lent.read_text())
    return tree


def tree_of(side: str) -> Path:
    return released_tree() if side == RELEASE else Path(ROOT)


def run_there(side: str, benchmark: str, *options: str) -> Any:
    command = [sys.executable, str(tree_of(side) / "bench" / benchmark), "--rounds", "1", "-o", "json", *options]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if not done.stdout:
        raise SystemExit(f"bench: `{' '.join(command)}` failed\n{done.stderr[-2000:]}")
    return json.loads(done.stdout)["rows"]


@cache
def install(side: str) -> None:
    """A benchmark installs its packages when it starts."""
    for benchmark, row in ("vs_grpc", "Go, 4 goroutines: aspen"), ("grpc_stubs", "Go, 1 goroutine: aspen"):
        run_there(side, benchmark, "--quick", "--only", row)


def measure(benchmark: str, row: str, system: str, side: str, trial: Trial) -> Result:
    options = "--only", f"{row}: {system}", "--skip", "idle streams", "--seconds", str(trial.seconds)
    figures = run_there(side, benchmark, *options)[row][system]
    return Result(**{name: figures[name] for name in HEADINGS})


def measure_store(options: dict[str, Any], side: str, trial: Trial) -> Result:
    with Aspen(f"{tree_of(side)}/build/release", trial.directory) as cluster:
        said = cluster.load(seconds=trial.seconds, warm_up=trial.seconds / 4, keys=1000, fill=True, **options)
    cpu_us = said["members_cpu_us_per_op"] + said["client_cpu_us_per_op"]
    return Result(said["ops_per_s"], said["p50_us"], said["p99_us"], cpu_us)


def row_of(title: str, measured: partial[Result]) -> Row:
    sides: dict[str, System] = {
        side: Installed(partial(install, side), partial(measured, side)) for side in ("aspen", RELEASE)
    }
    if "a second" in title:
        return Row(title, sides, [Goal(RELEASE, at_most=1 + WORSE_MAX, figure="cpu_us_per_op")], rounds_max=ROUNDS_MAX)
    return Row(title, sides, [Goal(RELEASE, at_least=1 - WORSE_MAX)], rounds_max=ROUNDS_MAX)


def rows() -> Iterator[Row]:
    for row in CALLS:
        yield row_of(row, partial(measure, "vs_grpc", row, "aspen"))
    for row in STUBS:
        yield row_of(f"stubs, {row}", partial(measure, "grpc_stubs", row, "aspen"))
    for row in "channel, 128 B, 1:1", "channel, 128 B, 1:10":
        for publisher in PUBLISHERS:
            yield row_of(f"{row}, {publisher}", partial(measure, "vs_nats", row, f"aspen, {publisher}"))
    for row in (f"channel, 128 B, {rate} a second" for rate in RATES):
        yield row_of(row, partial(measure, "vs_nats", row, "aspen, 1 per call"))
    for row, options in STORE.items():
        yield row_of(row, partial(measure_store, options))


if __name__ == "__main__":
    sys.exit(run(argument_parser(__doc__).parse_args(), list(rows())))
