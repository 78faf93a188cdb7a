"""Measures the time from `git push` to the result of a pipeline whose only step is `true`. Exits with 1 above 0.5 s.

The clock starts before git does, and stops when `aspen ci wait`, which is connected already, prints the result. So it
covers the push, reading the pipeline, a fresh checkout, the sandbox and recording the result. Pushes are a second
apart, and each changes one file. The baseline is a script that pushes to a file:// remote, makes a full checkout and
runs the step.

Needs `make build` and `scripts/setup --bench`.
"""

import os
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from measuring.harness import Goal, Limit, Result, Row, System, Trial, argument_parser, run
from measuring.member import start_members
from measuring.report import ROOT

PUSHES = 5
FIGURE = "median seconds"
GIT = "git", "-c", "user.name=bench", "-c", "user.email=bench@example.org"
PIPELINE = '{"steps": {"nothing": {"run": "true"}}}'


def command(*words: object, variables: Mapping[str, str] | None = None) -> None:
    environment = {**os.environ, "GIT_CONFIG_GLOBAL": "/dev/null", **(variables or {})}
    subprocess.run(list(map(str, words)), env=environment, check=True, stdout=subprocess.DEVNULL)


def measure(trial: Trial, whole: bool, prepare: Callable[[int], Callable[[Path], None]]) -> Result:
    """`prepare(number)` gives the function that pushes a clone and waits for the result."""
    clone = Path(trial.directory, "clone")
    command(*GIT, *(["clone", "-q", "--single-branch", ROOT] if whole else ["init", "-q"]), clone)
    (clone / ".aspen").mkdir(exist_ok=True)
    (clone / ".aspen/ci.json").write_text(PIPELINE)
    seconds = []
    for number in range(1, PUSHES + 2):
        (clone / "number").write_text(str(number))
        command(*GIT, "-C", clone, "add", "number", ".aspen")
        command(*GIT, "-C", clone, "commit", "-qm", "one more")
        push_and_wait = prepare(number)
        time.sleep(1)
        began = time.perf_counter()
        push_and_wait(clone)
        seconds.append(time.perf_counter() - began)
    median = statistics.median(seconds[1:])  # the first push carries the history
    return Result(per_s=1 / median, p50_us=median * 1e6)


def on_aspen(build: str, members: int, whole: bool, trial: Trial) -> Result:
    aspen = f"{build}/bin/aspen"
    variables = {"ASPEN_TICKET": start_members(trial, build, members)[0], "PATH": f"{build}/bin:{os.environ['PATH']}"}
    command(aspen, "repo", "create", "bench", variables=variables)
    runner, pusher = ({**variables, "XDG_CACHE_HOME": f"{trial.directory}/cache-{user}"} for user in range(2))
    trial.start([aspen, "ci", "runner", "-o", "json"], runner, dir=f"{trial.directory}/steps").read()

    def prepare(number: int) -> Callable[[Path], None]:
        waiter = trial.start([aspen, "ci", "wait", "bench", str(number), "-o", "json"], variables)

        def push_and_wait(clone: Path) -> None:
            command(*GIT, "-C", clone, "push", "-q", "aspen://bench", "HEAD:refs/heads/main", variables=pusher)
            if waiter.read()["state"] != "passed":
                raise waiter.failure("reported a run that did not pass")

        return push_and_wait

    result = measure(trial, whole, prepare)
    return replace(result, figures={FIGURE: result.p50_us / 1e6})


def by_script(whole: bool, trial: Trial) -> Result:
    remote, work = f"{trial.directory}/remote", Path(trial.directory, "work")
    command(*GIT, "init", "-q", "--bare", remote)

    def push_and_run(clone: Path) -> None:
        command(*GIT, "-C", clone, "push", "-q", f"file://{remote}", "HEAD:refs/heads/main")
        command(*GIT, "--git-dir", remote, "--work-tree", work, "read-tree", "-u", "--reset", "main")
        command("sh", "-c", "true")

    def prepare(_: int) -> Callable[[Path], None]:
        command("rm", "-rf", work, f"{remote}/index")
        work.mkdir()
        return push_and_run

    return measure(trial, whole, prepare)


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    rows = []
    for name, whole in ("two files", False), ("this repository", True):
        systems: dict[str, System] = {
            "aspen, 3 members": partial(on_aspen, arguments.build, 3, whole),
            "script": partial(by_script, whole),
        }
        rows.append(
            Row(name, systems, [Goal("script", figure="p50_us", system="aspen, 3 members")], [Limit(FIGURE, 0.5)])
        )
    return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
