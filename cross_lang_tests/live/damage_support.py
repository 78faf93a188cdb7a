"""Members that may refuse to start, and a model of the acknowledged writes, for test_damage.py."""

import json
import os
import random
import re
import select
import shutil
import subprocess
import time
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, Self

import aspen
from running.demo_support import ASPEN

COMMAND = os.environ.get("ASPEN_TEST_COMMAND", ASPEN)
WAIT = 60
NAMED = "shop"
PREFIX = b"key/"
DAMAGE_WORDS = r"CORRUPT|Corruption|is set aside|\bdamaged?\b(?![-_/])"  # in a log, but not in a path
NOISE = "held the engine up|aspen: closing"
MEMORY = "128MiB"  # the Raft log and a layer of the state then have 4 MiB each


def wait_for(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + WAIT
    while not condition():
        assert time.monotonic() < deadline, f"waited {WAIT} s for {what}"
        time.sleep(0.1)


class Member:
    """An `aspen node` that keeps its directory, address and log over restarts."""

    def __init__(self, directory: Path, environment: dict[str, str]) -> None:
        self.directory, self.log = directory, directory.with_suffix(".log")
        self.environment = dict(environment)
        self.launcher: list[str] = []  # what its command lines begin with
        self.listen, self.id, self.ticket = "127.0.0.1:0", "", ""
        self.process: Any = None

    def spawn(self, *flags: object) -> Self:
        command = [*self.launcher, COMMAND, "node", "--dir", self.directory, "--listen", self.listen, *flags]
        with self.log.open("ab") as log:
            self._log_start = log.tell()
            self.process = subprocess.Popen(
                list(map(str, command)), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log,
                env=self.environment,
            )  # fmt: skip
        return self

    def becomes_ready(self, seconds: float = WAIT) -> bool:
        """False if it ends or the time is up."""
        if not select.select([self.process.stdout], [], [], seconds)[0]:
            return False
        if not (line := self.process.stdout.readline()):
            self.process.wait()
            return False
        ready = json.loads(line)
        self.listen, self.id, self.ticket = ready["listen"], ready["node_id"], ready["ticket"]
        return True

    def start(self, *flags: object) -> Self:
        assert self.spawn(*flags).becomes_ready(), f"{self.directory.name} does not start"
        return self

    def running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def stop(self) -> None:
        """A fault may end it with an error, but never with a crash."""
        self.process.terminate()
        assert self.process.wait(WAIT) in (0, 1), f"{self.directory.name} ended with {self.process.returncode}"
        self.process.stdout.close()

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process.stdout.close()

    def said(self) -> str:
        """Its log since the last start."""
        return self.log.read_bytes()[self._log_start :].decode(errors="replace")

    def problems(self) -> list[str]:
        """Requires: it is stopped."""
        return verify(self.directory, self.launcher)


def verify(directory: Path, launcher: Sequence[str] = ()) -> list[str]:
    """The problems that `aspen verify` finds."""
    command = [*launcher, COMMAND, "verify", str(directory), "-o", "json"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=WAIT, check=False)
    assert done.returncode in (0, 1), f"aspen verify ended with {done.returncode}: {done.stderr}"
    return [] if done.returncode == 0 else [done.stdout + done.stderr]


class Site:
    """The processes and files of one row. A failure gets the ends of the logs, and a success frees the disk."""

    def __init__(self, folder: Path, defaults: str | None = "0.5") -> None:
        self.folder = folder
        self.environment = {name: value for name, value in os.environ.items() if name != "ASPEN_DEFAULTS"}
        self.settings = {"ASPEN_MEMORY": MEMORY} | ({"ASPEN_DEFAULTS": defaults} if defaults else {})
        self.members: list[Member] = []
        self.commands: list[subprocess.Popen[str]] = []
        self.notes: list[str] = []  # shown with a failure
        self.ticket = ""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> None:
        if error and self.notes:
            error.add_note("\n".join(self.notes))
        for command in self.commands:
            command.kill()
            command.wait()
        for member in self.members:
            member.kill()
            if error and member.log.exists():
                lines = [
                    line for line in member.log.read_text(errors="replace").splitlines() if not re.search(NOISE, line)
                ]
                error.add_note("\n  ".join([f"{member.log}:", *lines[-12:]]))
        if not error:
            shutil.rmtree(self.folder)

    def member(self, name: str) -> Member:
        self.members.append(Member(self.folder / name, self.environment | self.settings))
        return self.members[-1]

    def found(self, count: int, store: str, first: Member | None = None) -> list[Member]:
        """Starts a cluster. A named `store` gets a replica on each member."""
        members = [(first or self.member("member0")).start("--bootstrap")]
        for number in range(1, count):
            members.append(self.member(f"member{number}").start("--join", members[-1].ticket))
        self.ticket = members[-1].ticket
        with aspen.connect(self.ticket, timeout=WAIT) as node:
            node.kv.put("expiring", "raises the cluster version for value files", ttl=86400, timeout=WAIT)
            if store:
                node.create_store(store, replicas=count, timeout=WAIT)
        self.wait_until_healthy()
        return members

    def begin(self, *arguments: object) -> subprocess.Popen[str]:
        """Starts a command of `aspen`."""
        command, environment = [COMMAND, *map(str, arguments)], self.environment | {"ASPEN_TICKET": self.ticket}
        pipes: dict[str, Any] = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
        self.commands.append(subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, **pipes))
        return self.commands[-1]

    def run(self, *arguments: object) -> tuple[int, str]:
        command = self.begin(*arguments)
        output = command.communicate(timeout=2 * WAIT)[0]
        return command.returncode, output

    def wait_until_healthy(self) -> None:
        deadline = time.monotonic() + WAIT
        while (health := self.run("health", "--strict"))[0] != 0:
            assert time.monotonic() < deadline, f"after {WAIT} s the cluster is {health[1]}"
            time.sleep(0.2)


class Model:
    """What each key of one store may hold. None is absence, and a write that failed may still take effect."""

    def __init__(self, store: str, seed: str) -> None:
        self.store, self.random = store, random.Random(seed)
        self.allowed: dict[bytes, list[bytes | None]] = {}

    def kv(self, node: aspen.Node) -> aspen.KeyValue:
        return node.store(self.store).kv if self.store else node.kv

    def values(self) -> dict[bytes, bytes]:
        """Of the keys that certainly exist."""
        return {key: one[0] for key, one in self.allowed.items() if len(one) == 1 and one[0] is not None}

    def write(self, node: aspen.Node, sizes: Mapping[bytes, int | None], timeout: float = WAIT) -> int:
        """Puts random values of these sizes in one batch, and deletes the keys with None. Returns the revision."""
        changes = {key: None if size is None else self.random.randbytes(size) for key, size in sizes.items()}
        batch = self.kv(node).batch()
        for key, value in changes.items():
            self.allowed.setdefault(key, [None]).append(value)
            batch.delete(key) if value is None else batch.put(key, value)
        revision = batch.apply(timeout=timeout).revision
        self.allowed |= {key: [value] for key, value in changes.items()}
        return revision

    def check(self, key: bytes, value: bytes | None, source: str) -> None:
        if value not in self.allowed.get(key, [None]):
            raise AssertionError(f"{source} {'lacks' if value is None else 'has a wrong value for'} {key!r}")

    def get_all(self, node: aspen.Node, **options: Any) -> dict[bytes, aspen.AspenError]:
        """Checks a get of each key, and returns the errors. After one that is not CORRUPT it tries no further key."""
        kv, keys = self.kv(node), sorted(self.allowed)
        errors: dict[bytes, aspen.AspenError] = {}
        for index, key in enumerate(keys):
            try:
                entry = kv.get(key, **options)
            except aspen.Corrupt as error:
                errors[key] = error
            except aspen.AspenError as error:
                return errors | dict.fromkeys(keys[index:], error)
            else:
                self.check(key, entry and entry.value, "a get")
        return errors

    def check_range(self, node: aspen.Node, without: Iterable[bytes] = (), **options: Any) -> aspen.AspenError | None:
        """Checks a range of all keys, and returns its error. What comes before an error must have no gap either."""
        entries, failure, omitted = [], None, set(without)
        try:
            for entry in self.kv(node).range(PREFIX, **options):
                entries.append(entry)
        except aspen.AspenError as error:
            failure = error
        source, found = f"a range with {options}", {entry.key: entry.value for entry in entries}
        assert [entry.key for entry in entries] == sorted(found, reverse=options.get("reverse", False)), source
        assert not omitted & found.keys(), f"{source} has keys that were listed as omitted"
        for key in (self.allowed.keys() | found.keys()) - omitted:
            if key in found and options.get("keys_only"):
                assert any(self.allowed.get(key, [])), f"{source} has the absent key {key!r}"
            elif not failure or (found and min(found) <= key <= max(found)):
                self.check(key, found.get(key), f"{source} of {len(found)} keys")
        return failure

    def check_whole(self, node: aspen.Node, without: Iterable[bytes] = (), **options: Any) -> None:
        error = self.check_range(node, without, timeout=WAIT, **options)
        assert error is None, f"a range fails: {error}"


def check_alone(member: Member, *models: Model) -> None:
    """Proves that the member's own copy is whole. Requires: all members are stopped."""
    assert not (problems := member.problems()), f"{member.directory.name} is not whole: {problems}"
    with aspen.connect(member.start().ticket, timeout=WAIT) as node:
        for model in models:
            model.check_whole(node, stale=True)
    member.kill()
