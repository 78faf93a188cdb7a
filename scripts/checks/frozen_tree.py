"""A clone of this repository at one commit, with its own build. Edits of the checkout do not reach it."""

import fcntl
import os
import shutil
import subprocess
import threading
from pathlib import Path
from typing import NamedTuple

from running import process_family
from testing import test_counts

from .record import ROOT

PART_SECONDS_MAX = 3 * 3600  # it only ends what hangs


class Part(NamedTuple):
    name: str
    command: str  # for bash, at the top of the tree
    builds: tuple[str, ...] = ()  # commands that must succeed first
    is_one_test: bool = False  # so it may print no counts


class Outcome(NamedTuple):
    verdict: str  # passed, failed or empty
    ran: int
    skipped: int
    cpu_s: float
    log: Path


def git(*arguments: str | Path, folder: Path = ROOT) -> str:
    return subprocess.check_output(["git", *arguments], cwd=folder, text=True).strip()


def resolve(commit: str) -> str:
    try:
        return git("rev-parse", "--quiet", "--verify", "--end-of-options", f"{commit}^{{commit}}")[:12]
    except subprocess.CalledProcessError:
        raise SystemExit(f"{commit} is no commit of this repository; fetch it, or name another") from None


class FrozenTree:
    def __init__(self, owner: str, commit: str) -> None:
        """Takes build/OWNER until the process ends. Its build is kept from one commit to the next."""
        self.commit, self._owner = commit, owner
        self.path, self._logs = ROOT / "build" / owner / "tree", ROOT / "build" / owner / "logs" / commit
        self._built: dict[tuple[str, ...], Outcome] = {}
        self._building = threading.Lock()
        self._logs.mkdir(parents=True, exist_ok=True)
        try:
            fcntl.flock(os.open(self.path.parent, os.O_RDONLY), fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise SystemExit(f"{owner}: another {owner} is running in this checkout") from None
        git("-c", "init.defaultBranch=main", "init", "--quiet", self.path)
        git("fetch", "--quiet", "--update-shallow", ROOT, git("rev-parse", commit), folder=self.path)
        git("checkout", "--quiet", "--force", "-B", "main", commit, folder=self.path)
        git("clean", "--quiet", "-fd", folder=self.path)

    def say(self, text: str) -> None:
        print(f"{self._owner}: {text}\n", end="", flush=True)

    def build(self, commands: tuple[str, ...]) -> Outcome:
        """Runs those that have not run after the same commands in this process, up to the first that fails."""
        cpu_s = 0.0
        with self._building:
            for count, command in enumerate(commands, 1):
                if (steps := commands[:count]) not in self._built:
                    self.say(command)
                    self._built[steps] = self._execute(Part(str(len(self._built)), command), "builds")
                    cpu_s += self._built[steps].cpu_s
                if (outcome := self._built[steps]).verdict == "failed":
                    self.say(f"a build has failed; see {outcome.log}")
                    return outcome
        return Outcome("passed", 0, 0, cpu_s, self._logs)

    def run(self, part: Part, group: str) -> Outcome:
        """The time of a build counts for the first part that needs it."""
        if (built := self.build(part.builds)).verdict == "failed":
            return built
        outcome = self._execute(part, group)
        where = "" if outcome.verdict == "passed" else f"; see {outcome.log}"
        self.say(f"{group}/{part.name}: {outcome.verdict}, {outcome.ran} tests, {outcome.cpu_s:.0f} CPU-seconds{where}")
        return outcome._replace(cpu_s=outcome.cpu_s + built.cpu_s)

    def _execute(self, part: Part, group: str) -> Outcome:
        log = self._logs / group / f"{part.name}.log"
        log.parent.mkdir(parents=True, exist_ok=True)
        variables = {"PATH": f"{os.environ['PATH']}:/usr/local/go/bin"}
        # timeout(1) ends the process group at the limit, and also if this process is killed.
        guard = ["setpriv", "--pdeathsig", "TERM", "timeout", "--kill-after=60", str(PART_SECONDS_MAX)]
        with log.open("wb") as output:
            family = process_family.Family(
                [*guard, "bash", "-eo", "pipefail", "-c", part.command], self.path, variables, output
            )
            status = family.wait()
        ran, skipped = test_counts.ran_and_skipped(log.read_text(errors="replace")) or (int(part.is_one_test), 0)
        if status != 0:  # a later pass must not overwrite the log
            return Outcome("failed", ran, skipped, family.cpu_s, shutil.copyfile(log, log.with_suffix(".failed.log")))
        return Outcome("passed" if ran > 0 else "empty", ran, skipped, family.cpu_s, log)
