"""What the forge's tests share: stock git with an empty configuration, beside a cluster."""

import itertools
import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from layer_case import SECONDS_MAX, Cluster

NUMBERS = itertools.count()
WHO = {
    f"GIT_{role}_{part}": value
    for role in ("AUTHOR", "COMMITTER")
    for part, value in (("NAME", "Ada"), ("EMAIL", "ada@example.org"), ("DATE", "1700000000 +0000"))
}


class Folder:
    """A local git repository, and the ticket of its user."""

    def __init__(self, cluster: Cluster, path: Path, ticket: str | None = None) -> None:
        self.cluster, self.path, self.ticket = cluster, path, ticket
        self.variables: dict[str, str] = {}

    def environment(self) -> dict[str, str]:
        return self.cluster.environment(self.ticket) | self.variables

    def run(self, *arguments: object, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        command = ["git", *map(str, arguments)]
        return subprocess.run(
            command, cwd=self.path, env=self.environment(), input=stdin, capture_output=True, timeout=SECONDS_MAX
        )

    def git(self, *arguments: object, stdin: bytes = b"") -> str:
        done = self.run(*arguments, stdin=stdin)
        assert done.returncode == 0, f"git {arguments}: {done.stderr.decode(errors='replace')}"
        return done.stdout.decode().strip()

    def refused(self, *arguments: object) -> str:
        done = self.run(*arguments)
        assert done.returncode != 0, f"git {arguments} succeeded"
        return done.stderr.decode()

    def commit(self, name: str = "", text: str = "", message: str = "") -> str:
        name = name or f"file-{next(NUMBERS)}"
        (self.path / name).parent.mkdir(exist_ok=True)
        (self.path / name).write_text(text or name)
        self.git("add", "--all")
        self.git("commit", "-qm", message or name)
        return self.git("rev-parse", "HEAD")

    def aspen(self, *arguments: object) -> str:
        return self.cluster.ok(*arguments, ticket=self.ticket, cwd=self.path).strip()

    def refs(self, url: str) -> dict[str, str]:
        return {line[41:]: line[:40] for line in self.git("ls-remote", "--refs", url).splitlines()}


class ForgeCase(unittest.TestCase):
    members = 1
    cluster: Cluster
    home: Path

    @classmethod
    def setUpClass(cls) -> None:
        cls.home = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="aspen-forge-")))
        for name in [name for name in os.environ if name.startswith(("GIT_", "SSH_"))]:
            del os.environ[name]
        (cls.home / "config").write_text(
            "[init]\ndefaultBranch = main\n[maintenance]\nauto = false\n[core]\nfsync = none\n"
        )
        os.environ.update(WHO, GIT_CONFIG_GLOBAL=str(cls.home / "config"), GIT_CONFIG_NOSYSTEM="1", LC_ALL="C")
        os.environ.update(XDG_CACHE_HOME=str(cls.home / "cache"), GIT_TEMPLATE_DIR="")
        cls.cluster = cls.enterClassContext(Cluster(cls.members))

    def create(self) -> None:
        """Makes an empty repository, `self.name` at `self.url`."""
        self.name = f"repo-{next(NUMBERS)}"
        self.url = self.cluster.ok("repo", "create", self.name).strip()

    def start(self) -> Folder:
        """Makes a repository with one commit, and returns a clone of it."""
        self.create()
        work = self.folder()
        work.git("init", "-q")
        work.git("remote", "add", "origin", self.url)
        work.commit("README", "hello\n")
        work.git("push", "origin", "main")
        return work

    def folder(self, ticket: str | None = None) -> Folder:
        return Folder(self.cluster, Path(tempfile.mkdtemp(dir=self.home)), ticket)

    def clone(self, *options: str, ticket: str | None = None, url: str = "") -> Folder:
        folder = self.folder(ticket)
        folder.git("clone", "-q", *options, url or self.url, ".")
        return folder

    def checked_mirror(self) -> Folder:
        """Everything, from the cluster alone, after `git fsck`."""
        folder = self.folder()
        folder.variables["XDG_CACHE_HOME"] = tempfile.mkdtemp(dir=self.home)
        folder.git("clone", "-q", "--mirror", self.url, ".")
        folder.git("fsck", "--full", "--strict")
        return folder

    def call(self, method: str, **request: object) -> dict[str, object]:
        reply: dict[str, object] = json.loads(
            self.cluster.ok("forge", method, json.dumps({"repo": self.name, **request}))
        )
        return reply

    def events(self) -> list[dict[str, object]]:
        """The repository's items among the first 1,000 of the queue."""
        items = self.cluster.ok("queue", "peek", "forge/.pushes", "--limit", 1000, "-o", "json").splitlines()
        events = [json.loads(json.loads(item)["data"]) for item in items]
        return [event for event in events if event["repo"] == self.name]

    def fails(self, expected: str, *arguments: object, ticket: str | None = None, cwd: Path | None = None) -> None:
        done = self.cluster.run(*arguments, ticket=ticket, cwd=cwd)
        self.assertNotEqual(done.returncode, 0, arguments)
        self.assertIn(expected, done.stderr.decode())

    def ticket(self, role: str, *options: str) -> str:
        return self.cluster.ok("repo", "ticket", self.name, "--role", role, *options).strip()

    def key(self, name: str) -> Path:
        path = self.home / name
        if not path.exists():
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", path], check=True)
        return path

    def maintained(self) -> tuple[Folder, Folder]:
        """The clones of a maintainer and of a contributor."""
        ada = self.start()
        ada.git("config", "user.signingKey", self.key("ada"))
        ada.aspen("repo", "maintainer", "add", f"{self.key('ada')}.pub", "--repo", self.name)
        bob = self.clone(
            "-c", f"user.signingKey={self.key('bob')}", "-c", "user.name=Bob", ticket=self.ticket("contribute")
        )
        return ada, bob
