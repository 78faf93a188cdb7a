"""Compares workflows and actors with Restate and Temporal's development server. Exits with 1 when a goal is missed.

Each system has one server with a data file (Temporal's is SQLite), one Python worker process, and one Python client
that starts workflows and reads every result. An aspen step is durable before the next begins, and so is an activity.
Temporal's local activities run in the workflow's worker, as steps do, but are recorded together at the end; aspen's
children go through a queue, as activities do. A workflow has three no-op steps. Restate syncs its log, and calls its
worker over HTTP/2; its actors are virtual objects. Only aspen encrypts.

  one at a time   the client waits for each result
  window          it keeps 16 unfinished
  workflows       it keeps one or 128 unfinished, beside Restate
  actor calls     one or 128 callers each add to the stored total of an actor of their own
  fan-out         one workflow at a time awaits 100 or 1,000 parallel children

With --baseline it compares the first two rows with another checkout of aspen instead.
Latency is from the start to the result. Needs `make build` and `scripts/setup --bench`.
"""

import os
import platform
import sys
from functools import partial
from pathlib import Path

from measuring.clusters import free_ports
from comparisons.binding_rows import PYTHON, needing
from measuring.harness import Goal, Result, Row, System, Trial, argument_parser, program, run
from measuring.member import start_members

LOAD = str(Path(__file__).resolve().parents[1] / "python/workflow_load.py")
ROWS = {"one at a time": 1, "window": 16}


def measure(trial: Trial, python: str, system: str, target: str, window: int) -> Result:
    trial.start([python, LOAD, system, "work"], target=target).read()
    return trial.measure(
        trial.start([python, LOAD, system, "start"], target=target, seconds=trial.seconds, window=window)
    )


def on_aspen(build: str, system: str, window: int, trial: Trial) -> Result:
    return measure(trial, PYTHON, system, start_members(trial, build, 1)[0], window)


def on_temporal(peers: str, system: str, window: int, trial: Trial) -> Result:
    (port,) = free_ports(1)
    server = [program(f"{peers}/temporal/bin/temporal", "scripts/setup --bench"), "server", "start-dev"]
    trial.start(
        server,
        {"TEMPORAL_VERSION_CHECK_DISABLED": "1"},
        ip="127.0.0.1",
        port=port,
        headless=True,
        db_filename=f"{trial.directory}/temporal.db",
        log_level="error",
    )
    python = program(f"{peers}/venv/bin/python", "scripts/setup --bench")
    return measure(trial, python, system, f"127.0.0.1:{port}", window)


def on_restate(peers: str, work: str, window: int, trial: Trial) -> Result:
    package = f"restate-server-linux-{'arm64' if platform.machine() == 'aarch64' else 'x64'}"
    server = program(f"{peers}/node/node_modules/@restatedev/{package}/bin/restate-server", "scripts/setup --bench")
    node, ingress, admin = (f"127.0.0.1:{port}" for port in free_ports(3))
    settings = {
        "RESTATE_INGRESS__BIND_ADDRESS": ingress,
        "RESTATE_INGRESS__ADVERTISED_ADDRESS": f"http://{ingress}",
        "RESTATE_ADMIN__BIND_ADDRESS": admin,
        "RESTATE_ADMIN__ADVERTISED_ADDRESS": f"http://{admin}",
        "RESTATE_ADMIN__DISABLE_WEB_UI": "true",
        "RESTATE_DEFAULT_NUM_PARTITIONS": "1",  # like aspen's one store; the default of 24 takes more CPU under load
        "RESTATE_DISABLE_TELEMETRY": "true",
        "RESTATE_LOG_SERVER__ROCKSDB_DISABLE_WAL_FSYNC": "false",
    }
    trial.start([server], settings, base_dir=f"{trial.directory}/restate", listen_mode="tcp", bind_address=node,
                advertised_address=f"http://{node}", log_filter="error")  # fmt: skip
    python = program(f"{peers}/venv/bin/python", "scripts/setup --bench")
    return measure(trial, python, f"restate-{work}", f"{ingress},{admin}", window)


def restate_rows(build: str, peers: str) -> list[Row]:
    return [
        Row(
            f"{name}, {window} at a time",
            {
                "aspen": needing("Python", partial(on_aspen, build, work, window)),
                "Restate": partial(on_restate, peers, work, window),
            },
            [Goal("Restate", at_least=3)],
        )
        for name, work in (("workflows", "steps"), ("actor calls", "actors"))
        for window in (1, 128)
    ]


def on_baseline(root: str, system: str, window: int, trial: Trial) -> Result:
    python = program(f"{root}/build/demo/venv/bin/python", f"make -C {root} demo")
    return measure(trial, python, system, start_members(trial, f"{root}/build/release", 1)[0], window)


def baseline_rows(build: str, baseline: str) -> list[Row]:
    return [
        Row(
            f"{name}, {system}",
            {
                "aspen": partial(on_aspen, build, system, window),
                "baseline": partial(on_baseline, baseline, system, window),
            },
            [Goal("baseline", at_least=0.9)],
        )
        for name, window in ROWS.items()
        for system in ("steps", "children")
    ]


def fan_out_row(build: str) -> Row:
    few, many = "aspen, 100 children", "aspen, 1,000 children"
    systems = {
        name: needing("Python", partial(on_aspen, build, f"fan-out-{count}", 1))
        for name, count in ((few, 100), (many, 1000))
    }
    goals = [Goal(few, at_most=12, figure=figure, system=many) for figure in ("p50_us", "cpu_us_per_op")]
    return Row("fan-out", systems, goals)


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--baseline", type=os.path.abspath, metavar="DIR", help="a checkout, after `make demo`")
    arguments = parser.parse_args()
    if arguments.baseline:
        return run(arguments, baseline_rows(arguments.build, arguments.baseline))
    rows = []
    for name, window in ROWS.items():
        systems: dict[str, System] = {
            "aspen, steps": needing("Python", partial(on_aspen, arguments.build, "steps", window)),
            "aspen, children": needing("Python", partial(on_aspen, arguments.build, "children", window)),
            "Temporal, activities": partial(on_temporal, arguments.peers, "activities", window),
            "Temporal, local activities": partial(on_temporal, arguments.peers, "local", window),
        }
        rows.append(Row(name, systems, [Goal("Temporal, activities", at_least=10, system="aspen, steps")]))
    return run(arguments, [*rows, *restate_rows(arguments.build, arguments.peers), fan_out_row(arguments.build)])


if __name__ == "__main__":
    sys.exit(main())
