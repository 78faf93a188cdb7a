"""Measures puts beside etcd while one of three members has slow or hung syncs. Exits with 1 when the goal is missed.

The goal is 80% of the healthy rate again within 10 s. 64 clients put for --seconds on a healthy cluster, and six times
as long after the fault has begun. "inf" means that the rate did not come back in that time. All members of both systems
run under torture/sync_gate.c. docs/reference/benchmarks.md has the method.

It runs one round by default, in about 3.5 minutes. Needs `make build`, `scripts/setup --bench` and Linux 5.19.
"""

import argparse
import math
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from functools import cache, partial
from pathlib import Path
from statistics import mean

from measuring.clusters import MEMBERS, Aspen, Etcd
from measuring.harness import Installed, Limit, Result, Row, Trial, argument_parser, program, run
from measuring.report import ROOT

sys.path.append(f"{ROOT}/torture")

from fault_shim import HUNG, FaultSwitch, build_gate  # type: ignore[import-not-found]

DELAYS = {"50 ms syncs": 0.05, "1 s syncs": 1, "hung syncs": HUNG}
CLIENTS = 64
SAMPLES_PER_S = 10
RECOVERED_SHARE = 0.8
HEALTHY, SHARE, RECOVERY = "healthy, per second", "share of healthy", "back at 80%, s"
SCRATCH = tempfile.TemporaryDirectory(prefix="slow-disk-")


@cache
def build_tools() -> tuple[str, Path]:
    """The load and the gate."""
    load = f"{SCRATCH.name}/load"
    build = [shutil.which("go") or "/usr/local/go/bin/go", "build", "-buildvcs=false", "-o", load]
    subprocess.run(build, cwd=f"{ROOT}/bench/go/coordination_load", check=True)
    return load, build_gate(Path(SCRATCH.name))


def recovery_seconds(rates: Sequence[float], goal: float) -> float:
    """The first time at which one sample, the next second and the rest of the run all reach `goal`."""
    for start in range(len(rates) - SAMPLES_PER_S + 1):
        if min(rates[start], mean(rates[start : start + SAMPLES_PER_S]), mean(rates[start:])) >= goal:
            return start / SAMPLES_PER_S
    return math.inf


def measure(arguments: argparse.Namespace, system: str, role: str, delay: float, trial: Trial) -> Result:
    load_program, gate = build_tools()
    cluster: Aspen | Etcd
    if system == "aspen":
        cluster = Aspen(arguments.build, trial.directory)
        program(cluster.program)
    else:
        cluster = Etcd(system, program(f"{arguments.peers}/etcd", "scripts/setup --bench"), None, trial.directory)
    switches = [FaultSwitch(f"{trial.directory}/faults-{member}") for member in range(MEMBERS)]
    cluster.launchers = [switch.gated(gate) for switch in switches]
    trial.enter_context(cluster)
    leader = cluster.leader()
    sick = leader if role == "leader" else (leader + 1) % MEMBERS
    endpoints = [member for member in range(MEMBERS) if member != sick or not arguments.healthy_endpoints]
    target = cluster.ticket_of(MEMBERS - 1) if isinstance(cluster, Aspen) else cluster.endpoints(endpoints)
    load = trial.start([load_program], {"LD_LIBRARY_PATH": f"{arguments.build}/lib"}, work=f"{system}-put",
                       target=target, clients=CLIENTS, period=f"{1 / SAMPLES_PER_S}s")  # fmt: skip

    def sample(count: int) -> list[float]:
        return [load.read() * SAMPLES_PER_S for _ in range(count)]

    samples = math.ceil(trial.seconds * SAMPLES_PER_S)
    sample(SAMPLES_PER_S)  # the warm-up
    if not (healthy := mean(sample(samples))):
        raise load.failure("completed no put before the fault")
    if cluster.leader() != leader:
        raise SystemExit(f"bench: {system} changed its leader before the fault; measure on an idle machine")
    sample(load.lines.qsize() + 1)  # so that the fault begins with a sample
    switches[sick].delay_syncs(delay)
    rates = sample(6 * samples)
    afterwards = mean(rates[-samples:])
    recovery = recovery_seconds(rates, RECOVERED_SHARE * healthy)
    return Result(per_s=afterwards, figures={HEALTHY: healthy, SHARE: afterwards / healthy, RECOVERY: recovery})


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--healthy-endpoints", action="store_true", help="keep etcd's client off the sick member")
    parser.set_defaults(rounds=1)
    arguments = parser.parse_args()
    limits = [Limit(RECOVERY, at_most=10, system="aspen"), Limit(SHARE, at_least=RECOVERED_SHARE, system="aspen")]
    rows = []
    for name, delay in DELAYS.items():
        for role in "leader", "follower":
            systems = {system: Installed(build_tools, partial(measure, arguments, system, role, delay))
                       for system in ("aspen", "etcd")}  # fmt: skip
            rows.append(Row(f"{name}, {role}", systems, limits=limits))
    return run(arguments, rows, [HEALTHY, SHARE, RECOVERY])


if __name__ == "__main__":
    sys.exit(main())
