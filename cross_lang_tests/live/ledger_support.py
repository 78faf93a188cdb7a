"""Disturbs a cluster and an example's programs, while a ledger loads them and records what they acknowledge.

A test derives a ledger from Ledger, passes it to `operate` or `restore_from_before_a_deploy`, and then audits its
records. After each disturbance the ledger must record more of everything, so no phase passes without load.
"""

import math
import os
import signal
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable, Hashable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import aspen
from conftest import interrupt
from members_support import Members, until
from running.demo_support import Node

WAIT = 60
CALL_SECONDS = 4  # after which the load gives up on a call
PAUSE_SECONDS = 6  # outlasts an election timeout and the lease of a daemons' host
SLOW_SECONDS = 0.5  # that a slow consumer takes for a message
GROWTH = 5  # of each of a ledger's counts after a disturbance
DEFAULTS = "--defaults", "0.5"

Process = subprocess.Popen[bytes]


def repeated(values: Iterable[Hashable]) -> list[Hashable]:
    return [value for value, count in Counter(values).items() if count > 1]


def until_empty(find: Callable[[], object]) -> None:
    """Waits until `find` finds nothing. A failure shows what it still finds."""
    deadline = time.monotonic() + WAIT
    while found := find():
        assert time.monotonic() < deadline, f"{find.__name__}: {found}"
        time.sleep(0.2)


def edited(source: Path, changes: dict[str, str]) -> str:
    text = source.read_text()
    for old, new in changes.items():
        assert text.count(old) == 1, f"{source} must contain {old!r} once"
        text = text.replace(old, new)
    return text


@contextmanager
def paused(*processes: Process) -> Iterator[None]:
    for process in processes:
        interrupt(process, signal.SIGSTOP)
    try:
        time.sleep(PAUSE_SECONDS)
        yield
    finally:
        for process in processes:
            process.send_signal(signal.SIGCONT)


class Replicas:
    """The processes of one program. `commands` has a command for each version, from version 1."""

    def __init__(self, folder: Path, ticket: str, commands: list[list[str]]) -> None:
        folder.mkdir()
        self.folder, self.ticket, self.commands = folder, ticket, commands
        self.version = 1
        self.running: list[Process] = []
        self.logs: dict[Process, Path] = {}

    def start(self, version: int | None = None) -> Process:
        log = self.folder / f"{len(self.logs)}.log"
        command = [*self.commands[(version or self.version) - 1], "--grace", "2"]
        with log.open("w") as errors, log.with_suffix(".out").open("w") as output:
            environment = {**os.environ, "ASPEN_TICKET": self.ticket}
            process = subprocess.Popen(command, env=environment, stdout=output, stderr=errors)
        self.running.append(process)
        self.logs[process] = log
        until(lambda: "aspen: serving" in log.read_text() or process.poll() is not None)
        assert process.poll() is None, log.read_text()
        return process

    def stop(self, process: Process) -> None:
        process.terminate()
        assert process.wait(WAIT) == 0, self.logs[process].read_text()
        self.running.remove(process)

    def kill(self, *processes: Process) -> None:
        for process in processes:
            assert process.poll() is None, self.logs[process].read_text()
            process.kill()
            process.wait()
            self.running.remove(process)

    def deploy(self) -> None:
        """Replaces each process with one of the latest version."""
        self.version = len(self.commands)
        for old in list(self.running):
            self.start()
            self.stop(old)

    def output(self) -> list[str]:
        """The complete lines that all processes so far have printed."""
        return [line for log in self.logs.values() for line in log.with_suffix(".out").read_text().split("\n")[:-1]]

    def close(self) -> None:
        for process in self.running:
            process.kill()
            process.wait()


class Site(Members):
    """Three members, and the programs and clients that use them."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        super().__init__(folder)
        self.cleanup = cleanup
        self.programs: list[Replicas] = []
        cleanup.callback(self.stop)
        self.members = [self.add(*DEFAULTS, "--bootstrap")]
        self.members += [self.add(*DEFAULTS, "--join", self.ticket) for _ in range(2)]
        self.wait_until_healthy()

    def ticket_for(self, *permissions: str) -> str:
        return str(self.json("ticket", "create", *(f"--allow={name}" for name in permissions))["ticket"])

    def connect(self, *permissions: str) -> aspen.Node:
        return self.cleanup.enter_context(aspen.connect(self.ticket_for(*permissions), defaults="0.5"))

    def launch(self, name: str, commands: list[list[str]], *permissions: str) -> Replicas:
        """Starts two processes of a program, with no more than these permissions."""
        program = Replicas(self.folder / name, self.ticket_for(*permissions), commands)
        self.programs.append(self.cleanup.enter_context(closing(program)))
        program.start()
        program.start()
        return program

    def leader(self) -> Node:
        self.wait_until_healthy()
        return self.named(self.json("status")["leader"])

    def new_member(self, listen: str = "127.0.0.1:0") -> Node:
        """Unlike `add`, this neither starts the member nor replaces the site's ticket with the member's."""
        member = Node("member", str(self.folder / f"member{len(self.all)}"))
        member.listen = listen
        self.all.append(member)
        return member

    def start_together(self, flags: dict[Node, list[str]]) -> None:
        """A member may wait for the others before it reports that it is ready."""
        with ThreadPoolExecutor(len(flags)) as pool:
            list(pool.map(lambda member: member.start([*DEFAULTS, *flags[member]]), flags))
        self.wait_until_healthy()


class Span(NamedTuple):
    """When an operation was under way, by time.monotonic()."""

    start: float
    end: float

    @classmethod
    def since(cls, start: float) -> "Span":
        return cls(start, time.monotonic())


class Ledger:
    """Runs the threads that make load, and those that consume its results. Subclasses keep the records."""

    def __init__(self, site: Site) -> None:
        self.load_ended, self.closed = threading.Event(), threading.Event()
        self.load: list[threading.Thread] = []
        self.failures: list[Exception] = []
        self.is_slow = False
        self.undone: Span | None = None  # from a backup to the loss of its cluster
        site.cleanup.callback(self.closed.set)
        site.cleanup.callback(self.load_ended.set)

    def counts(self) -> dict[str, int]:
        """The number of records of each kind. They all grow while the example works."""
        raise NotImplementedError

    def consume(self, work: Callable[..., None], *arguments: Any) -> threading.Thread:
        def run() -> None:
            try:
                work(*arguments)
            except Exception as error:
                self.failures.append(error)

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread

    def produce(self, work: Callable[..., None], *arguments: Any) -> None:
        self.load.append(self.consume(work, *arguments))

    def rounds(self, seconds: float) -> Iterator[int]:
        """Paces a producer until the load ends."""
        number = 0
        while not self.load_ended.wait(seconds):
            yield (number := number + 1)

    def dawdle(self) -> None:
        if self.is_slow:
            time.sleep(SLOW_SECONDS)

    def must_last(self, span: Span) -> bool:
        """False if a restore may have undone the operation."""
        return self.undone is None or span.end < self.undone.start or span.start > self.undone.end

    def raise_failure(self) -> None:
        if self.failures:
            raise self.failures[0]

    def wait_for_progress(self, growth: int = GROWTH) -> None:
        before = self.counts()

        def stalled() -> list[str]:
            self.raise_failure()
            return [kind for kind, count in self.counts().items() if count < before[kind] + growth]

        until_empty(stalled)

    def end_load(self) -> None:
        self.load_ended.set()
        until(lambda: not any(thread.is_alive() for thread in self.load))
        self.raise_failure()
        print("recorded", self.counts())


def slow_down_consumers(_: Site, ledger: Ledger) -> None:
    ledger.is_slow = True
    ledger.wait_for_progress(2 * GROWTH)
    ledger.is_slow = False


def deploy(site: Site, _: Ledger) -> None:
    for program in site.programs:
        program.deploy()


def scale_up_and_down(site: Site, ledger: Ledger) -> None:
    member = site.new_member()
    site.start_together({member: ["--join", site.ticket]})
    for program in site.programs:
        program.start()
    ledger.wait_for_progress()
    for program in site.programs:
        program.stop(program.running[0])
    site.json("member", "remove", member.id)
    member.stop()


def pause_the_leader_and_one_of_each_program(site: Site, ledger: Ledger) -> None:
    with paused(site.leader().process, *(program.running[0] for program in site.programs)):
        ledger.wait_for_progress()


def pause_the_quorum(site: Site, _: Ledger) -> None:
    with paused(*(member.process for member in site.members[:2])):
        pass


def kill_the_leader_and_one_of_each_program(site: Site, ledger: Ledger) -> None:
    leader = site.leader()
    leader.kill()
    for program in site.programs:
        program.kill(program.running[-1])
    ledger.wait_for_progress()
    site.start_together({leader: []})
    for program in site.programs:
        program.start()


def damage_a_journal(site: Site, ledger: Ledger) -> None:
    member, marker = site.leader(), b"a record that the disk will damage"

    def segments() -> list[Path]:
        return [path for path in Path(member.directory, "journal").iterdir() if marker in path.read_bytes()]

    site.json("kv", "put", "marker", marker.decode())
    until(segments)
    ledger.wait_for_progress()  # damage to the last record would pass for a torn write
    member.kill()
    segment = segments()[0]
    segment.write_bytes(segment.read_bytes().replace(marker, marker.upper()))
    site.start_together({member: ["--repair", "--join", site.ticket]})
    assert Path(member.directory, "damaged").is_dir()


def kill_everything(site: Site, _: Ledger) -> None:
    for member in site.members:
        member.kill()
    for program in site.programs:
        program.kill(*program.running)
    site.start_together({member: [] for member in site.members})
    for program in site.programs * 2:
        program.start()


def operate(site: Site, ledger: Ledger) -> None:
    """Every disturbance that may cost no acknowledged operation."""
    ledger.wait_for_progress()
    for disturb in (
        slow_down_consumers,
        deploy,
        scale_up_and_down,
        pause_the_leader_and_one_of_each_program,
        pause_the_quorum,
        kill_the_leader_and_one_of_each_program,
        damage_a_journal,
        kill_everything,
    ):
        start = time.monotonic()
        disturb(site, ledger)
        ledger.wait_for_progress()
        print(f"{disturb.__name__}: {time.monotonic() - start:.1f} s")
    ledger.end_load()


def restore_from_before_a_deploy(site: Site, ledger: Ledger, hosts: Replicas) -> None:
    """Replaces all members under the running programs, of which `hosts` runs the daemons."""
    backup = str(site.folder / "backup")
    ledger.wait_for_progress(4 * GROWTH)
    ledger.undone = Span(time.monotonic(), math.inf)
    site.json("backup", backup)
    deploy(site, ledger)
    ledger.wait_for_progress(4 * GROWTH)
    for member in site.members:
        member.kill()
    ledger.undone = Span.since(ledger.undone.start)

    site.members = [site.new_member(old.listen) for old in site.members]
    flags = {member: ["--join", site.ticket] for member in site.members}
    flags[site.members[0]] += ["--restore-from", backup, "--keep-tickets", "--expect", "3"]
    site.start_together(flags)

    old_host = hosts.start(version=1)  # only that version may replay the events in the backup
    ledger.wait_for_progress()
    hosts.stop(old_host)
    ledger.wait_for_progress()
    kill_the_leader_and_one_of_each_program(site, ledger)
    ledger.wait_for_progress(4 * GROWTH)
    ledger.end_load()


@contextmanager
def open_site(folder: Path) -> Iterator[Site]:
    with ExitStack() as cleanup:
        yield Site(folder, cleanup)
