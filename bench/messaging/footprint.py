"""What aspen costs a Python program that hardly uses it, beside grpcio. Exits with 1 when a goal is missed.

The goals are an import within 1.5 times grpcio's CPU time, and an idle client at or below grpcio's.
docs/reference/benchmarks.md has the method. Needs `make build` and `scripts/setup --bench`.
"""

import argparse
import json
import statistics
import sys
import time
from functools import partial

from comparisons.binding_rows import PYTHON, aspen_load, grpc_load, needing
from measuring.harness import Goal, Process, Result, Row, System, Trial, argument_parser, run

STARTS = 9
SETTLE_SECONDS = 10
CONNECT = "import aspen; node = aspen.connect({target})\n"
FIRST_USES = {
    "aspen": CONNECT + "node.kv.put('key', 'value')",
    "aspen after a call": CONNECT + "node.call('bench.echo', b'')",
    "grpcio": "import grpc; channel = grpc.insecure_channel('ipv4:' + {target}, [('grpc.enable_http_proxy', 0)])\n"
    "channel.unary_unary('/bench/echo')(b'')",
}


def first_use(arguments: argparse.Namespace, system: str, trial: Trial) -> str:
    """Starts a server, and returns the code of its client."""
    if system == "grpcio":
        server = trial.start(grpc_load(arguments.peers, "Python", "serve"), in_flight=1)
    else:
        server = trial.start(aspen_load("Python", "serve"), dir=f"{trial.directory}/node")
    return FIRST_USES[system].format(target=json.dumps(server.read()["target"]))


def start(arguments: argparse.Namespace, system: str, code: str, trial: Trial) -> Process:
    """Runs the code, prints the CPU seconds of that, and waits."""
    python = f"{arguments.peers}/venv/bin/python" if system == "grpcio" else PYTHON
    timed = f"from time import process_time as cpu; began = cpu()\n{code}\nprint(cpu() - began, flush=True); input()"
    return trial.start([python, "-I", "-c", timed])


def start_up(arguments: argparse.Namespace, system: str, code: str, trial: Trial) -> Result:
    seconds = []
    for _ in range(STARTS):
        client = start(arguments, system, code, trial)
        seconds.append(client.read())
    client.sample()
    return Result(cpu_us_per_op=statistics.median(seconds) * 1e6, memory_mib=client.peak_kib / 1024)


def only_import(arguments: argparse.Namespace, system: str, trial: Trial) -> Result:
    return start_up(arguments, system, "import grpc" if system == "grpcio" else "import aspen", trial)


def first_request(arguments: argparse.Namespace, system: str, trial: Trial) -> Result:
    return start_up(arguments, system, first_use(arguments, system, trial), trial)


def idle_minute(arguments: argparse.Namespace, system: str, trial: Trial) -> Result:
    client = start(arguments, system, first_use(arguments, system, trial), trial)
    client.read()
    time.sleep(SETTLE_SECONDS)
    before = client.sample()
    time.sleep(arguments.idle)
    return Result(cpu_us_per_op=(client.sample() - before) * 60e6 / arguments.idle)


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--idle", type=float, default=20, help="seconds for which an idle client is measured")
    arguments = parser.parse_args()
    rows = []
    for title, measure, ours, ratio in (
        ("import", only_import, ["aspen"], 1.5),
        ("import, connect and one request", first_request, ["aspen"], None),
        ("an idle minute", idle_minute, ["aspen", "aspen after a call"], 1),
    ):
        systems: dict[str, System] = {name: needing("Python", partial(measure, arguments, name)) for name in ours}
        systems["grpcio"] = partial(measure, arguments, "grpcio")
        goals = [Goal("grpcio", at_most=ratio, figure="cpu_us_per_op", system=name) for name in ours]
        rows.append(Row(title, systems, goals))
    return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
