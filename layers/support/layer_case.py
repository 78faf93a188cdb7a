"""Clusters of real `aspen node` processes for the tests of layers, and the operations that every layer must survive.

With ASPEN_TEST_STORE=NAME the commands run in that named store, and the default store holds decoys (decoys.py).
"""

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
from typing import Any, ClassVar, Self, TypeVar

from cli_case import ASPEN
from decoys import Decoys

T = TypeVar("T")
SECONDS_MAX = 120
MIB = 1 << 20
STORE = os.environ.get("ASPEN_TEST_STORE", "")


def in_store(name: str, store: str = STORE) -> str:
    """The name of a store's service, channel, log or pin."""
    return f"{name}@store={store}" if store else name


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

    aspen = ASPEN
    enter: tuple[str, ...] = ()  # a command that runs all of its programs
    with_decoys: ClassVar[set["Cluster"]] = set()

    def __init__(self, size: int = 3, *, restore_from: Path | str | None = None, small_disk: bool = False) -> None:
        self._stack = contextlib.ExitStack()
        self.folder = Path(self._stack.enter_context(tempfile.TemporaryDirectory(prefix="aspen-layer-")))
        self.members: list[Member] = []
        self.ticket = ""
        self.decoys: Decoys | None = None
        try:
            how = ("--restore-from", str(restore_from), "--timeout", "2m") if restore_from else ("--bootstrap",)
            self.add_member(*how, small_disk=small_disk)
            while len(self.members) < size and not small_disk:
                self.add_member()
            if len(self.members) > 1:
                self.wait_until_healthy()
            if STORE:
                self._enter_store(create=not restore_from)
        except BaseException:
            self.close()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        with self._stack:
            self.check_decoys()

    def _enter_store(self, create: bool) -> None:
        if create:
            self.ok("store", "create", STORE, "--timeout", "1m")
        self.wait_until_healthy()
        self.decoys = Decoys(self)
        self.with_decoys.add(self)
        self._stack.callback(self.with_decoys.discard, self)

    def check_decoys(self) -> None:
        """A cluster that has lost its majority cannot be asked."""
        running = sum(member.program.running() for member in self.members)
        if self.decoys and self in self.with_decoys and 2 * running > len(self.members):
            self.decoys.check()

    def environment(self, ticket: str | None = None, store: str = STORE) -> dict[str, str]:
        """Has the ticket, the store, and the folder of `aspen` first in PATH. An empty ticket means none."""
        environment = {**os.environ, "PATH": f"{Path(self.aspen).parent}:{os.environ['PATH']}"}
        for name, value in ("ASPEN_TICKET", self.ticket if ticket is None else ticket), ("ASPEN_STORE", store):
            environment.pop(name, None)
            environment |= {name: value} if value else {}
        return environment

    def run(
        self,
        *arguments: object,
        ticket: str | None = None,
        stdin: bytes = b"",
        cwd: Path | None = None,
        store: str = STORE,
    ) -> subprocess.CompletedProcess[bytes]:
        words, env = [str(each) for each in arguments], self.environment(ticket, store)
        decoys = self.decoys if store and ticket != "" else None
        if decoys:
            decoys.before(words)
        command = [*self.enter, self.aspen, *words]
        done = subprocess.run(command, input=stdin, capture_output=True, timeout=SECONDS_MAX, env=env, cwd=cwd)
        if decoys and done.returncode == 0:
            decoys.after(words, stdin)
        return done

    def ok(self, *arguments: object, **options: Any) -> str:
        """The output of a command that must succeed."""
        done = self.run(*arguments, **options)
        assert done.returncode == 0, f"{arguments}: {(done.stdout + done.stderr).decode(errors='replace')}"
        return done.stdout.decode()

    def json(self, *arguments: object, **options: Any) -> Any:
        return json.loads(self.ok(*arguments, "-o", "json", **options))

    def start(
        self,
        *arguments: object,
        ticket: str | None = None,
        wrapper: tuple[str, ...] = (),
        store: str = STORE,
        **variables: str,
    ) -> Background:
        """Starts a command, which is killed with the cluster."""
        words, log = [str(each) for each in arguments], Path(tempfile.mkdtemp(dir=self.folder), "stderr")
        if self.decoys and store:
            self.decoys.before(words)
        command = [*self.enter, *wrapper, self.aspen, *words]
        program = Background(command, self.environment(ticket, store) | variables, log)
        self._stack.callback(program.kill)
        return program

    def restricted(self, *allowed: str) -> str:
        """A client ticket with permissions such as kv-read:a/. It may use the tests' store."""
        allowed += (in_store("subscribe:nothing"),) if STORE else ()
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
        if self.decoys:
            self.decoys.paused = True
        disk = Path(f"/proc/{self.members[0].program.process.pid}/root{self.members[0].directory}")
        volume = os.statvfs(disk)
        with (disk / "other").open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, volume.f_bavail * volume.f_frsize - 24 * MIB)
        until(lambda: b"is full" in self.run("kv", "put", "disk-probe", "x", "--timeout", "1s").stderr)

        def free() -> None:
            (disk / "other").unlink()
            until(lambda: self.run("kv", "put", "disk-probe", "x").returncode == 0)

        return free


def _check_decoys_after_each_test() -> None:
    run = unittest.TestCase.run

    def check_all() -> None:
        for cluster in Cluster.with_decoys:
            cluster.check_decoys()

    def checked(test: unittest.TestCase, result: unittest.TestResult | None = None) -> unittest.TestResult | None:
        test.addCleanup(check_all)
        return run(test, result)

    unittest.TestCase.run = checked  # type: ignore[assignment, method-assign]


if STORE:
    _check_decoys_after_each_test()
