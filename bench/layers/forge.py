"""Compares pushes and clones of this repository with Gitea. Exits with 1 when a goal is missed.

Stock git pushes the history of HEAD into an empty repository, clones it without a checkout, and then pushes and
fetches commits that change one file. Each figure is the time of the whole git command. aspen's first clone starts with
an empty cache. Gitea has SQLite and its default settings, and is reached by plain HTTP with an access token. Only aspen
encrypts, and checks the objects that it receives as `git fsck` does. A file:// remote is the baseline.

Needs `make build` and `scripts/setup --bench`.
"""

import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

from measuring.clusters import free_ports
from measuring.harness import Goal, Result, Row, Trial, argument_parser, program, run
from measuring.member import start_members
from measuring.report import ROOT

ONE, THREE = "aspen, 1 member", "aspen, 3 members"
ROWS = "first push", "first clone", "second clone", "push of one commit", "fetch of one commit"
SMALL_PUSHES = 5
NOBODY = 65534
GITEA_SETTINGS = """RUN_MODE = prod
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
[security]
INSTALL_LOCK = true
[cron.update_checker]
ENABLED = false
[log]
MODE = file
LEVEL = Warn
"""
GIT_SETTINGS = "[user]\nname = bench\nemail = bench@example.org\n[maintenance]\nauto = false\n[gc]\nauto = 0\n"

Remote = tuple[str, Mapping[str, str]]  # a URL, and the variables that git needs for it


def git(*arguments: str, variables: Mapping[str, str] | None = None) -> float:
    """Returns its seconds."""
    began = time.perf_counter()
    subprocess.run(["git", *arguments], env={**os.environ, **(variables or {})}, check=True)
    return time.perf_counter() - began


def on_aspen(build: str, members: int, trial: Trial) -> Remote:
    variables = {"ASPEN_TICKET": start_members(trial, build, members)[0], "PATH": f"{build}/bin:{os.environ['PATH']}"}
    for command in ["health", "--strict"], ["repo", "create", "bench"]:
        wait_for(partial(succeeds, [f"{build}/bin/aspen", *command], variables))
    return "aspen://bench", variables


def succeeds(command: list[str], variables: Mapping[str, str]) -> bool:
    return subprocess.run(command, env=variables, capture_output=True, check=False).returncode == 0


def listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def wait_for(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit("bench: a server did not start")
        time.sleep(0.2)


def on_gitea(peers: str, trial: Trial) -> Remote:
    (port,) = free_ports(1)
    home = Path(trial.directory, "gitea")
    home.mkdir()
    (home / "app.ini").write_text(GITEA_SETTINGS.format(port=port))
    gitea = ["env", "-i", f"HOME={home}", "USER=bench", "PATH=/usr/bin:/bin"]
    gitea += [program(f"{peers}/gitea/bin/gitea", "scripts/setup --bench"), "-w", str(home), "-c", f"{home}/app.ini"]
    if os.getuid() == 0:  # it refuses to run as root
        gitea = ["unshare", f"--map-user={NOBODY}", f"--map-group={NOBODY}", *gitea]
    trial.start([*gitea, "web"])
    wait_for(partial(listens, port))
    user = "admin user create --username bench --email bench@example.org --random-password --must-change-password=false"
    made = subprocess.run([*gitea, *user.split(), "--access-token", "--access-token-scopes", "all"],
                          check=True, capture_output=True, text=True)  # fmt: skip
    token = next(line.split()[-1] for line in made.stdout.splitlines() if line.startswith("Access token"))
    headers = {"Authorization": f"token {token}", "Content-Type": "application/json"}
    request = urllib.request.Request(f"http://127.0.0.1:{port}/api/v1/user/repos", b'{"name": "bench"}', headers)
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
    header = {"GIT_CONFIG_KEY_0": "http.extraHeader", "GIT_CONFIG_VALUE_0": f"Authorization: token {token}"}
    return f"http://127.0.0.1:{port}/bench/bench.git", {"GIT_CONFIG_COUNT": "1", "no_proxy": "127.0.0.1", **header}


def on_disk(trial: Trial) -> Remote:
    git("init", "-q", "--bare", "-b", "main", f"{trial.directory}/plain")
    return f"file://{trial.directory}/plain", {}


def measure(source: str, start: Callable[[Trial], Remote], trial: Trial) -> list[float]:
    """The seconds of each row."""
    url, variables = start(trial)
    pusher, reader = ({**variables, "XDG_CACHE_HOME": f"{trial.directory}/cache-{user}"} for user in range(2))
    first, second = f"{trial.directory}/first", f"{trial.directory}/second"
    seconds = [git("-C", source, "push", "-q", url, "HEAD:refs/heads/main", variables=pusher)]
    time.sleep(1)  # for what a server does after a push
    seconds += [git("clone", "-q", "--no-checkout", url, clone, variables=reader) for clone in (first, second)]
    git("-C", first, "reset", "-q", "--hard")
    pushes, fetches = [], []
    for number in range(SMALL_PUSHES):
        with Path(first, "README.md").open("a") as file:
            print(number, file=file)
        git("-C", first, "commit", "-qam", "one more line")
        pushes.append(git("-C", first, "push", "-q", "origin", "main", variables=pusher))
        fetches.append(git("-C", second, "fetch", "-q", variables=reader))
    git("-C", second, "cat-file", "-e", Path(first, ".git/refs/heads/main").read_text().strip())
    return [*seconds, statistics.median(pushes), statistics.median(fetches)]


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    starts: dict[str, Callable[[Trial], Remote]] = {
        ONE: partial(on_aspen, arguments.build, 1),
        THREE: partial(on_aspen, arguments.build, 3),
        "Gitea": partial(on_gitea, arguments.peers),
        "file://": on_disk,
    }
    measured: dict[tuple[str, int], list[float]] = {}
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        Path(folder, "config").write_text(GIT_SETTINGS)
        source = f"{folder}/source"

        def result(row: int, system: str, trial: Trial) -> Result:
            """One trial measures all rows, since each builds on the one before."""
            if not Path(source).exists():
                git("clone", "-q", "--bare", "--no-local", "--single-branch", str(ROOT), source)
                os.environ.update(GIT_CONFIG_GLOBAL=f"{folder}/config", GIT_CONFIG_NOSYSTEM="1")
            if (system, trial.round_number) not in measured:
                measured[system, trial.round_number] = measure(source, starts[system], trial)
            seconds = measured[system, trial.round_number][row]
            return Result(per_s=1 / seconds, p50_us=seconds * 1e6)

        rows = []
        for row, name in enumerate(ROWS):
            goal = None if name.startswith("fetch") else 1
            goals = [Goal("Gitea", at_least=goal, system=ONE), Goal("Gitea", system=THREE)]
            rows.append(Row(name, {system: partial(result, row, system) for system in starts}, goals))
        return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
