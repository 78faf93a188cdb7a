"""Compares a rollout over three members with the same restarts by hand (docs/operating/operation.md), under one writer.

The figures are the writer's slowest put and the whole time. Both wait for `health --strict` after each restart, and
no longer. The rollout also uploads and unpacks the command and its library. Needs `make demo`.
"""

import sys
import tarfile
import time
from functools import partial
from pathlib import Path

from comparisons.binding_rows import PYTHON
from measuring.harness import Limit, Result, Row, System, Trial, argument_parser, program, run
from running.launched_cluster import LaunchedCluster, end, until

LOAD = str(Path(__file__).resolve().parents[1] / "python/deploy_load.py")
PAUSE, WHOLE = "slowest put, ms", "seconds in all"


class PlainCluster(LaunchedCluster):
    def launch(self, name: str) -> None:
        (self.folder / name).mkdir(exist_ok=True)
        (self.folder / name / "ticket").unlink(missing_ok=True)
        self.spawn(name, "node", *self.options[name], "--ticket-file", self.folder / name / "ticket")

    def wait_until_healthy(self) -> None:
        until(lambda: self.run("health", "--strict").returncode == 0, "the cluster is healthy")


def measure(build: str, by_hand: bool, trial: Trial) -> Result:
    folder = Path(trial.directory)
    cluster = (PlainCluster if by_hand else LaunchedCluster)(Path(program(f"{build}/bin/aspen")), folder)
    trial.callback(cluster.close)
    cluster.start()
    with tarfile.open(folder / "release.tar", "w", dereference=True) as archive:
        for name in "bin/aspen", "lib/libaspen.so.0":
            archive.add(f"{build}/{name}", name)
    writer = trial.start([program(PYTHON, "make demo"), LOAD], {"ASPEN_TICKET": cluster.environment["ASPEN_TICKET"]})
    writer.read()
    began = time.monotonic()
    if by_hand:
        for name in cluster.options:
            end(cluster.processes[name])
            cluster.launch(name)
            cluster.await_ticket(name)
            cluster.wait_until_healthy()
    else:
        cluster.ok("deploy", "start", "members", folder / "release.tar", "--key", cluster.key, "--stable", "0ms")
    seconds = time.monotonic() - began
    writer.resume()
    return Result(figures={PAUSE: writer.read()["slowest_ms"], WHOLE: seconds})


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    systems: dict[str, System] = {
        "aspen deploy": partial(measure, arguments.build, False),
        "by hand": partial(measure, arguments.build, True),
    }
    # No pause may be as long as the shortest election timeout.
    return run(arguments, [Row("restart 3 members", systems, limits=[Limit(PAUSE, 300), Limit(WHOLE, 60)])])


if __name__ == "__main__":
    sys.exit(main())
