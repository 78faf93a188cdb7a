"""Compares durable no-op jobs with Celery on Redis. Exits with 1 when a goal is missed.

Each system has one server that syncs every write (Redis with `appendfsync always`), one Python worker process, and one
Python client that submits jobs and reads every result. Celery acknowledges after the task, as aspen does, and uses its
solo pool, which has the least overhead, and prefetches 256 tasks. Only aspen encrypts. It also runs with three members.

  one at a time   the client waits for each result
  window          it submits one job per call, and keeps 256 unfinished
  batches         it submits 256 in one call (`submit_many`, or a Celery group), and reads their results

Latency is from the submission to the result. Needs `make build` and `scripts/setup --bench`.
"""

import sys
from functools import partial
from pathlib import Path

from measuring.clusters import free_ports
from comparisons.binding_rows import PYTHON, needing
from measuring.harness import Goal, Result, Row, System, Trial, argument_parser, program, run
from measuring.member import start_members
from measuring.report import ROOT

LOAD = str(Path(__file__).resolve().parents[1] / "python/job_load.py")
ONE, THREE = "aspen, 1 member", "aspen, 3 members"
ROWS = {"one at a time": (1, 1), "window": (256, 1), "batches": (256, 256)}  # jobs in flight, and per call


def measure(trial: Trial, python: str, system: str, target: str, shape: tuple[int, int]) -> Result:
    trial.start([python, LOAD, system, "work"], target=target).read()
    load = trial.start(
        [python, LOAD, system, "submit"], target=target, seconds=trial.seconds, window=shape[0], batch=shape[1]
    )
    return trial.measure(load)


def on_aspen(build: str, members: int, shape: tuple[int, int], trial: Trial) -> Result:
    return measure(trial, PYTHON, "aspen", start_members(trial, build, members)[0], shape)


def on_celery(peers: str, shape: tuple[int, int], trial: Trial) -> Result:
    (port,) = free_ports(1)
    redis = program(f"{ROOT}/build/venv/bin/redis-server", "scripts/setup --bench")
    trial.start(
        [redis, "--save", ""], bind="127.0.0.1", port=port, dir=trial.directory, appendonly="yes", appendfsync="always"
    )
    python = program(f"{peers}/venv/bin/python", "scripts/setup --bench")
    return measure(trial, python, "celery", f"redis://127.0.0.1:{port}", shape)


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    rows = []
    for name, shape in ROWS.items():
        systems: dict[str, System] = {
            ONE: needing("Python", partial(on_aspen, arguments.build, 1, shape)),
            THREE: needing("Python", partial(on_aspen, arguments.build, 3, shape)),
            "Celery": partial(on_celery, arguments.peers, shape),
        }
        one, three = (5, None) if shape[0] > 1 else (None, 2)
        goals = [Goal("Celery", at_least=one, system=ONE), Goal("Celery", at_least=three, system=THREE)]
        rows.append(Row(name, systems, goals))
    return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
