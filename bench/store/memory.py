"""Runs a sole member in a control group of 256 MiB, which it has to find by itself. Exits with 1 when a goal is missed.

One member grows to 100,000 keys and then to a million, with values of 200 bytes. Another gets 400 values of 1 MiB.
At each size, 64 clients write every key, overwrite random keys and read random keys. The member then restarts, and
serves single gets of distinct keys. Their cost is the growth of `rchar` in /proc/PID/io. The restart empties the cache,
which would otherwise hold all of the smaller store.

The goals are that the member is never killed, and that a get among a million keys reads at most twice as much as one
among 100,000. --quick has a twentieth of the data. Needs root and `make demo`.

With --baseline it instead compares puts and gets without a limit with those of another build. The goal is 95%.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
from collections.abc import Sequence
from functools import partial

from measuring.clusters import die_with_parent, option_list
from measuring.harness import Goal, Limit, Process, Result, Row, Trial, argument_parser, program, run
from measuring.memory_limit import memory_limit
from measuring.report import ROOT

MIB = 1 << 20
SMALL_BYTES = 200
COLD_GETS = 900  # few enough that they rarely share a block
QUICK_DIVISOR = 20
SAMPLE_SECONDS = 0.05
KILLED, REFUSED, GROWTH = "killed", "failed operations", "growth"
FEW, MANY = "B/get, few keys", "B/get, all keys"
FEW_PEAK = "peak MiB, few keys"


class Killed(Exception):
    pass


def scaled(arguments: argparse.Namespace, count: int) -> int:
    return count // QUICK_DIVISOR if arguments.quick else count


class Member:
    """A sole member of `build`, with the load generator of --build."""

    def __init__(self, arguments: argparse.Namespace, trial: Trial, build: str, launcher: Sequence[str] = ()) -> None:
        self.arguments, self.trial = arguments, trial
        self.command = [*launcher, program(f"{build}/bin/aspen"), "node", "--bootstrap"]
        self.command += ["--defaults", "0.5"] if launcher else []  # older ones ignore the limit
        self.peak_kib = self.failed_operations = 0
        self.start()

    def start(self) -> None:
        self.process: Process = self.trial.start(self.command, dir=f"{self.trial.directory}/data", listen="127.0.0.1:0")

    def wait_until_ready(self) -> None:
        try:
            self.environment = {"ASPEN_TICKET": self.process.read()["ticket"]}
        except SystemExit:
            self.process.popen.wait(10)
            self.watch()
            raise

    def restart(self) -> None:
        self.process.popen.terminate()
        while self.watch():
            self.pause(self.process.popen)
        self.start()
        self.wait_until_ready()

    def watch(self) -> bool:
        """Notes its peak memory, and returns whether it runs. Raises Killed."""
        status = self.process.popen.poll()
        if status == -signal.SIGKILL:
            raise Killed
        if status:
            raise self.process.failure(f"ended with {status}")
        if status is None:
            self.process.sample()
            self.peak_kib = max(self.peak_kib, self.process.peak_kib)
        return status is None

    @staticmethod
    def pause(process: subprocess.Popen[bytes]) -> None:
        try:
            process.wait(SAMPLE_SECONDS)
        except subprocess.TimeoutExpired:
            return

    def output_of(self, command: Sequence[str], **options: object) -> bytes:
        """Runs a client, and watches the member meanwhile."""
        words, pipe = [*command, *option_list("--", options)], subprocess.PIPE
        environment = {**os.environ, **self.environment}
        with subprocess.Popen(words, env=environment, stdout=pipe, stderr=pipe, preexec_fn=die_with_parent) as client:
            try:
                while self.watch() and client.poll() is None:
                    self.pause(client)
                output, errors = client.communicate()
            finally:
                client.kill()
        if client.returncode != 0:
            raise SystemExit(f"bench: `{' '.join(words)}` failed: {(output + errors).decode(errors='replace')}")
        return output

    def load(self, **options: object) -> Result:
        command = [program(f"{self.arguments.build}/bin/aspen"), "bench", "kv", "-o", "json", "--prefix", "memory"]
        times = {"seconds": f"{self.trial.seconds}s", "warm_up": f"{self.trial.seconds / 4}s"}
        report = json.loads(self.output_of(command, timeout="1h", op_timeout="60s", **times, **options))
        self.failed_operations += report["failed"]
        return Result(per_s=report["ops_per_s"], p50_us=report["p50_us"], p99_us=report["p99_us"])

    def bytes_per_get(self, keys: int) -> float:
        command = [program(self.arguments.python, "make demo"), f"{ROOT}/bench/python/memory_load.py"]
        gets = min(keys, scaled(self.arguments, COLD_GETS))
        return float(self.output_of(command, prefix="memory", keys=keys, gets=gets, pid=self.process.popen.pid))


def limited(arguments: argparse.Namespace, sizes: Sequence[int], value_bytes: int, trial: Trial) -> Result:
    limit = trial.enter_context(memory_limit(arguments.limit_mib * MIB))
    member = Member(arguments, trial, arguments.build, limit.launcher())
    costs, peaks_mib = [], []
    try:
        member.wait_until_ready()
        for keys in (scaled(arguments, size) for size in sizes):
            member.load(keys=keys, value_bytes=value_bytes, fill=True, through_failures=True)
            member.load(keys=keys, value_bytes=value_bytes, read_ratio=1, through_failures=True)
            member.restart()
            costs.append(member.bytes_per_get(keys))
            peaks_mib.append(member.peak_kib / 1024)
    except Killed:
        return Result(memory_mib=member.peak_kib / 1024, maxima={KILLED: 1})
    figures = {MANY: costs[-1], REFUSED: member.failed_operations}
    if len(sizes) > 1:
        figures |= {FEW: costs[0], FEW_PEAK: peaks_mib[0], GROWTH: costs[-1] / max(costs[0], 1)}
    return Result(memory_mib=peaks_mib[-1], figures=figures, maxima={KILLED: 0})


def unlimited(arguments: argparse.Namespace, build: str, read_ratio: int, trial: Trial) -> Result:
    member = Member(arguments, trial, build)
    member.wait_until_ready()
    keys = scaled(arguments, 100_000)
    return member.load(keys=keys, value_bytes=SMALL_BYTES, read_ratio=read_ratio, fill=True)


def limited_rows(arguments: argparse.Namespace) -> list[Row]:
    limits = [Limit(KILLED, at_most=0), Limit(GROWTH, at_most=2)]
    loads = {"100,000 and 1,000,000 keys": ([100_000, 1_000_000], SMALL_BYTES), "400 values of 1 MiB": ([400], MIB)}
    return [Row(name, {"aspen": partial(limited, arguments, *load)}, limits=limits) for name, load in loads.items()]


def baseline_rows(arguments: argparse.Namespace) -> list[Row]:
    builds = {"aspen": arguments.build, "baseline": arguments.baseline}
    return [
        Row(
            f"{name} among 100,000 keys, 64 clients",
            {system: partial(unlimited, arguments, build, read_ratio) for system, build in builds.items()},
            [Goal("baseline", at_least=0.95)],
        )
        for read_ratio, name in enumerate(["puts", "gets"])
    ]


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--baseline", type=os.path.abspath, metavar="DIR", help="a build with bin/ and lib/")
    parser.add_argument("--limit-mib", type=int, default=256, help="of the control group (256)")
    parser.add_argument("--python", default=f"{ROOT}/build/demo/venv/bin/python", help="a Python that has aspen")
    arguments = parser.parse_args()
    if not arguments.quick:
        parser.set_defaults(seconds=3 if arguments.baseline else 10, rounds=7 if arguments.baseline else 1)
        arguments = parser.parse_args()
    if arguments.baseline:
        return run(arguments, baseline_rows(arguments))
    return run(arguments, limited_rows(arguments), [FEW_PEAK, FEW, MANY, REFUSED])


if __name__ == "__main__":
    sys.exit(main())
