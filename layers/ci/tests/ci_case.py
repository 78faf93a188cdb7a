"""Repositories and runners for the tests of the CI layer."""

import itertools
import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

from layer_case import Background, Cluster, until

JUDGES = Path(__file__).resolve().parents[3] / "build/judges"
NUMBERS = itertools.count()
USER_CACHE = os.environ.get("XDG_CACHE_HOME", str(Path.home() / ".cache"))
_home = tempfile.TemporaryDirectory(prefix="aspen-ci-home-")
os.environ.update(XDG_CACHE_HOME=_home.name, GIT_CONFIG_GLOBAL="/dev/null", GIT_CONFIG_NOSYSTEM="1")


def require_sandbox() -> None:
    if subprocess.run(["bwrap", "--unshare-all", "--ro-bind", "/", "/", "true"], capture_output=True).returncode:
        raise unittest.SkipTest("this user may not create user namespaces")


def start_runner(cluster: Cluster, *options: object, ticket: str | None = None) -> Background:
    cluster.folder.chmod(0o711)  # Nix runs as nobody if the test is root
    runner = cluster.start("ci", "runner", "--dir", cluster.folder / "steps", "--grace=0s", *options, ticket=ticket)
    runner.line()
    return runner


def used_folders(cluster: Cluster) -> list[Path]:
    """The runners' checkouts in which a step has run `touch used`, as opposed to spare ones."""
    try:
        return list(cluster.folder.glob("steps/*/work/used"))
    except FileNotFoundError:
        return [cluster.folder]


def descendants(pid: int) -> list[int]:
    stats = {int(name): _read(Path("/proc", name, "stat")) for name in os.listdir("/proc") if name.isdigit()}
    children = [one for one, stat in stats.items() if stat.rpartition(") ")[2].split()[1:2] == [str(pid)]]
    return children + [one for child in children for one in descendants(child)]


def alive(pid: int) -> bool:
    return _read(Path(f"/proc/{pid}/stat")).rpartition(") ")[2][:1] not in ("", "Z")


def _read(file: Path) -> str:
    try:
        return file.read_text()
    except OSError:
        return ""


class Repo:
    """A repository of the forge, and a clone of it."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster, self.name = cluster, name
        self.path = Path(tempfile.mkdtemp(dir=cluster.folder))
        cluster.ok("repo", "create", name)
        self.git("init", "-q", "-b", "main")
        (self.path / ".aspen").mkdir()

    def git(self, *words: str, ticket: str | None = None, check: bool = True) -> str:
        command = ["git", "-c", "user.name=Ada", "-c", "user.email=ada@example.org", *words]
        done = subprocess.run(
            command, cwd=self.path, env=self.cluster.environment(ticket), capture_output=True, text=True
        )
        assert done.returncode == 0 or not check, done.stderr
        return done.stdout.strip()

    def commit(self, pipeline: object = None, message: str = "change") -> str:
        if pipeline is not None:
            (self.path / ".aspen/ci.json").write_text(json.dumps(pipeline, indent=1))
        self.git("add", "-A")
        self.git("commit", "-q", "--allow-empty", "-m", message)
        return self.git("rev-parse", "HEAD")

    def push(
        self, pipeline: object = None, ref: str = "refs/heads/main", message: str = "change", ticket: str | None = None
    ) -> str:
        """Commits all files and pushes them. Returns the commit."""
        commit = self.commit(pipeline, message)
        self.git("push", "-q", f"aspen://{self.name}", f"HEAD:{ref}", ticket=ticket)
        return commit

    def ticket(self, role: str) -> str:
        return self.cluster.ok("repo", "ticket", self.name, "--role", role).strip()

    def verdict(self, commit: str) -> int:
        done = self.cluster.run("ci", "wait", self.name, "--commit", commit, "--timeout=110s")
        assert done.stdout, done.stderr.decode()
        return done.returncode

    def ci(self, command: str, *words: object, **options: Any) -> str:
        return self.cluster.ok("ci", command, self.name, *words, **options)

    def runs(self) -> Any:
        return self.cluster.json("ci", "list", self.name)["runs"]

    def ended(self, run: int) -> Any:
        done = self.cluster.run("ci", "wait", self.name, run, "-o", "json", "--timeout=110s")
        assert done.stdout, done.stderr.decode()
        result = json.loads(done.stdout)
        assert done.returncode == (0 if result["state"] == "passed" else 3)
        return result

    def wait(self, run: int, state: str = "passed") -> Any:
        result = self.ended(run)
        assert result["state"] == state, f"{result}\n{self.ci('logs', run)}"
        return result

    def log(self, run: int, step: str) -> str:
        return self.ci("logs", run, "--step", step, "--raw")

    def await_log(self, run: int, step: str, text: str) -> None:
        until(lambda: self.cluster.run("ci", "show", self.name, run).returncode == 0)
        follower = self.cluster.start("ci", "logs", self.name, run, "--step", step, "--follow")
        while text not in follower.line():
            pass
        follower.kill()


class TeamCase(unittest.TestCase):
    """A cluster with a gate and the vault `v`. Each test starts its own runners."""

    cluster: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        require_sandbox()
        cls.cluster = cluster = cls.enterClassContext(Cluster(1))
        key = cluster.folder / "keeper.key"
        cluster.ok("secret", "init", "v", "--key-file", key)
        cluster.start("secret", "serve", "v", "--key-file", key).line()
        cluster.start("repo", "serve").line()
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", cluster.folder / "ada"], check=True)

    def repo(self) -> Repo:
        """It has the secret KEY, of six bytes."""
        repo = Repo(self.cluster, f"repo-{next(NUMBERS)}")
        self.cluster.ok("secret", "put", f"v/{repo.name}/KEY", stdin=b"sesame")
        return repo

    def maintainer(self, repo: Repo) -> tuple[object, ...]:
        """Adds one, and returns the options that sign with their key."""
        signed = "--repo", repo.name, "--key", self.cluster.folder / "ada"
        self.cluster.ok("repo", "maintainer", "add", self.cluster.folder / "ada.pub", *signed)
        return signed

    def runner(
        self, *options: object, wrapper: tuple[str, ...] = (), variables: dict[str, str] | None = None
    ) -> Background:
        folder = () if "--dir" in options else ("--dir", self.cluster.folder / "steps")
        words = "ci", "runner", "--executor=shell", "--grace=0s", "--lease=4s", *folder, *options
        runner = self.cluster.start(*words, wrapper=wrapper, **(variables or {}))
        self.addCleanup(runner.end)
        runner.line()
        return runner


def steps(**named: object) -> dict[str, object]:
    """A pipeline. A text is a step with only that script."""
    return {"steps": {name: {"run": step} if isinstance(step, str) else step for name, step in named.items()}}


def states(run: Any) -> dict[str, str]:
    return {step["name"]: step["state"] for step in run["steps"]}
