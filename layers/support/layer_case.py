"""Clusters of real `aspen node` processes for the tests of layers, and the operations that every layer must survive."""

import contextlib
import json
import os
import select
import signal
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any, Self, TypeVar

from cli_case import ASPEN

T = TypeVar("T")
SECONDS_MAX = 120
MIB = 1 << 20


def until(condition: Callable[[], T], seconds: float = SECONDS_MAX) -> T:
    """Waits for a true result, and returns it."""
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.1)
    return result


class Background:
    """A program that keeps running. Its standard error goes to a file, so it never blocks on it."""

    def __init__(self, command: list[str], environment: Mapping[str, str], log: Path) -> None:
        self.log = log
        with log.open("ab") as errors:
            self.process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, env=environment, bufsize=0
            )

    def line(self) -> str:
        """The next line of its standard output."""
        assert self.process.stdout
        readable, _, _ = select.select([self.process.stdout], [], [], SECONDS_MAX)
        line: bytes = self.process.stdout.readline() if readable else b""
        assert line, f"it printed nothing: {self.errors()}"
        return line.decode().removesuffix("\n")

    def errors(self) -> str:
        return self.log.read_text(errors="replace")

    def running(self) -> bool:
        return self.process.poll() is None

    def end(self, how: int = signal.SIGTERM) -> int:
        assert self.process.stdout
        self.process.send_signal(how)
        try:
            return self.process.wait(30)
        finally:
            self.process.kill()
            self.process.wait()
            self.process.stdout.close()

    def kill(self) -> None:
        self.end(signal.SIGKILL)


class Member:
    def __init__(self, cluster: "Cluster", directory: Path) -> None:
        self.cluster, self.directory = cluster, directory
        self.listen, self.id = "127.0.0.1:0", ""

    def start(self, *how: str, wrapper: tuple[str, ...] = ()) -> str:
        """Also restarts it, at the same address. Returns its ticket."""
        arguments = "node", "--dir", self.directory / "node", "--listen", self.listen, *how
        self.program = self.cluster.start(*arguments, ticket="", wrapper=wrapper)
        ready = json.loads(self.program.line())
        self.listen, self.id = ready["listen"], ready["node_id"]
        return str(ready["ticket"])

    def kill(self) -> None:
        self.program.kill()


class Cluster:
    """A context manager. `small_disk` gives its one member a disk of 160 MiB, of which 96 are the store's reserve."""

    def __init__(self, size: int = 3, *, restore_from: Path | None = None, small_disk: bool = False) -> None:
        self._stack = contextlib.ExitStack()
        self.folder = Path(self._stack.enter_context(tempfile.TemporaryDirectory(prefix="aspen-layer-")))
        self.members: list[Member] = []
        self.ticket = ""
        try:
            how = ("--restore-from", str(restore_from), "--timeout", "2m") if restore_from else ("--bootstrap",)
            self.add_member(*how, small_disk=small_disk)
            while len(self.members) < size and not small_disk:
                self.add_member()
            if len(self.members) > 1:
                self.wait_until_healthy()
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self._stack.close()

    def environment(self, ticket: str | None = None) -> dict[str, str]:
        """Has the ticket, and the folder of `aspen` first in PATH. An empty ticket means none."""
        environment = {**os.environ, "PATH": f"{Path(ASPEN).parent}:{os.environ['PATH']}"}
        environment.pop("ASPEN_TICKET", None)
        ticket = self.ticket if ticket is None else ticket
        return {**environment, "ASPEN_TICKET": ticket} if ticket else environment

    def run(
        self, *arguments: object, ticket: str | None = None, stdin: bytes = b"", cwd: Path | None = None
    ) -> subprocess.CompletedProcess[bytes]:
        command, env = [ASPEN, *map(str, arguments)], self.environment(ticket)
        return subprocess.run(command, input=stdin, capture_output=True, timeout=SECONDS_MAX, env=env, cwd=cwd)

    def ok(self, *arguments: object, **options: Any) -> str:
        """The output of a command that must succeed."""
        done = self.run(*arguments, **options)
        assert done.returncode == 0, f"{arguments}: {(done.stdout + done.stderr).decode(errors='replace')}"
        return done.stdout.decode()

    def json(self, *arguments: object, **options: Any) -> Any:
        return json.loads(self.ok(*arguments, "-o", "json", **options))

    def start(
        self, *arguments: object, ticket: str | None = None, wrapper: tuple[str, ...] = (), **variables: str
    ) -> Background:
        """Starts a command, which is killed with the cluster."""
        log = Path(tempfile.mkdtemp(dir=self.folder), "stderr")
        program = Background([*wrapper, ASPEN, *map(str, arguments)], self.environment(ticket) | variables, log)
        self._stack.callback(program.kill)
        return program

    def restricted(self, *allowed: str) -> str:
        """A client ticket with permissions such as kv-read:a/."""
        return self.ok("ticket", "create", *(f"--allow={each}" for each in allowed)).split()[0]

    def revoke(self, ticket: str) -> None:
        self.ok("ticket", "revoke", ticket)

    def wait_until_healthy(self) -> None:
        until(lambda: self.run("health", "--strict").returncode == 0)

    def add_member(self, *how: str, small_disk: bool = False) -> Member:
        member = Member(self, Path(tempfile.mkdtemp(prefix="member-", dir=self.folder)))
        wrapper: tuple[str, ...] = ()
        if small_disk:
            script = f'mount -t tmpfs -o size={160 * MIB} tmpfs "$0" && exec "$@"'
            wrapper = "unshare", "-m", "sh", "-c", script, str(member.directory)
            if subprocess.run([*wrapper, "true"], capture_output=True, check=False).returncode != 0:
                raise unittest.SkipTest("mounting a tmpfs needs root")
        self.ticket = member.start(*(how or ("--join", self.ticket)), wrapper=wrapper)
        self.members.append(member)
        return member

    def leader(self) -> Member:
        def find() -> Member | None:
            done = self.run("status", "-o", "json")
            leader = json.loads(done.stdout)["leader"] if done.returncode == 0 else None
            return next((each for each in self.members if each.id == leader and each.program.running()), None)

        member = until(find)
        assert member
        return member

    def replace_member(self) -> None:
        """Adds a member and removes the oldest."""
        self.add_member()
        old = self.members.pop(0)
        self.ok("member", "remove", old.id)
        old.kill()
        self.wait_until_healthy()

    def restored(self, size: int = 1) -> "Cluster":
        """A new cluster from a backup of this one, made now. It is closed with this one."""
        backup = Path(tempfile.mkdtemp(dir=self.folder), "backup")
        self.ok("backup", backup)
        return self._stack.enter_context(Cluster(size, restore_from=backup))

    def fill_disk(self) -> Callable[[], None]:
        """Fills the small disk until the store refuses puts. Returns a function that frees the space."""
        disk = Path(f"/proc/{self.members[0].program.process.pid}/root{self.members[0].directory}")
        volume = os.statvfs(disk)
        with (disk / "other").open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, volume.f_bavail * volume.f_frsize - 24 * MIB)
        until(lambda: b"is full" in self.run("kv", "put", "disk-probe", "x", "--timeout", "1s").stderr)

        def free() -> None:
            (disk / "other").unlink()
            until(lambda: self.run("kv", "put", "disk-probe", "x").returncode == 0)

        return free
