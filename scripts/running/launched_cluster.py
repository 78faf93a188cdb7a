"""Members under `aspen deploy launch`, and a writer. For dogfood, and for what tests layers/deploy."""

import contextlib
import json
import os
import random
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, TypeVar

T = TypeVar("T")
SECONDS_MAX = 300


class Failure(Exception):
    pass


def until(condition: Callable[[], T], what: str, seconds: float = SECONDS_MAX) -> T:
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failure(f"waited in vain until {what}")
        time.sleep(0.2)
    return result


def free_address() -> str:
    """Below the ephemeral ports, so that no client takes it while its member restarts."""
    while True:
        port = random.randrange(10_000, 30_000)
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            return f"127.0.0.1:{port}"


def end(process: subprocess.Popen[bytes], how: int = signal.SIGTERM) -> None:
    process.send_signal(how)
    try:
        process.wait(60)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()


class LaunchedCluster:
    """The members m1, m2, ... keep their data in FOLDER/NAME-data, and trust FOLDER/release.key. m1 is the founder."""

    def __init__(self, aspen: Path, folder: Path) -> None:
        self.aspen, self.folder, self.key = aspen, folder, folder / "release.key"
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("ASPEN_")}
        self.environment |= {"PATH": f"{aspen.parent}:{os.environ['PATH']}", "XDG_CACHE_HOME": str(folder / "cache")}
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.options: dict[str, list[object]] = {}

    def start(self, size: int = 3, secret: bool = False) -> None:
        self.ok("deploy", "keygen", self.key)
        for number in range(1, size + 1):
            name, first_ticket = f"m{number}", self.folder / "m1/ticket"
            how = ["--join", f"@{first_ticket}"] if number > 1 else ["--bootstrap"]
            if secret:
                (self.folder / "secret").write_text(f"the secret of {self.folder}")
                how = ["--peer", str(self.options["m1"][3])] if number > 1 else ["--expect", "1"]
                how += ["--secret-file", str(self.folder / "secret")]
            self.options[name] = ["--dir", self.folder / f"{name}-data", "--listen", free_address(), *how]
            self.launch(name)
            ticket = self.await_ticket(name)
        self.environment["ASPEN_TICKET"] = ticket
        self.wait_until_healthy()
        self.environment["ASPEN_TICKET"] = self.ok("ticket", "create", "--role", "member").split()[0]

    def await_ticket(self, name: str) -> str:
        file = self.folder / name / "ticket"
        until(lambda: file.exists() or self.processes[name].poll() is not None, f"{name} is ready")
        if not file.exists():
            raise Failure(f"{name} did not start: {self.log(name)}")
        return file.read_text().strip()

    def launch(self, name: str) -> None:
        own = "--state", self.folder / name, "--trust", f"{self.key}.pub", "--name", name
        self.spawn(name, "deploy", "launch", "members", *own, "--", *self.options[name])

    def spawn(self, name: str, *arguments: object) -> None:
        with (self.folder / f"{name}.log").open("ab") as log:
            self.processes[name] = subprocess.Popen(
                [self.aspen, *map(str, arguments)],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.DEVNULL,
                stderr=log,
                env=self.environment,
            )

    def close(self) -> None:
        for process in reversed(self.processes.values()):
            end(process)

    def log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text(errors="replace")

    def run(self, *arguments: object) -> subprocess.CompletedProcess[str]:
        command = [str(self.aspen), *map(str, arguments)]
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, env=self.environment)

    def ok(self, *arguments: object) -> str:
        done = self.run(*arguments)
        if done.returncode != 0:
            raise Failure(f"aspen {' '.join(map(str, arguments))}: {done.stdout}{done.stderr}")
        return done.stdout

    def json(self, *arguments: object) -> Any:
        return json.loads(self.ok(*arguments, "-o", "json"))

    def status(self) -> Any:
        return self.json("deploy", "status", "members")["targets"][0]

    def hosts(self) -> dict[str, Any]:
        return {host["name"]: host for host in self.status()["hosts"]}

    def wait_until_healthy(self) -> None:
        def healthy() -> bool:
            if self.run("health", "--strict").returncode != 0:
                return False
            return sum(host["healthy"] for host in self.hosts().values()) == len(self.options)

        until(healthy, "all members are healthy")

    @contextlib.contextmanager
    def writing(self, pause: float = 0.2) -> Iterator[list[str]]:
        """Writes keys meanwhile, and yields their list. Fails if a write failed or is missing afterwards."""
        prefix, stop = f"written/{time.time_ns()}/", threading.Event()
        keys: list[str] = []
        errors: list[str] = []

        def write() -> None:
            while not stop.is_set():
                key = f"{prefix}{len(keys) + len(errors):08}"
                done = self.run("kv", "put", key, key, "--timeout", "60s")
                if done.returncode == 0:
                    keys.append(key)
                else:
                    errors.append(done.stderr)
                stop.wait(pause)

        thread = threading.Thread(target=write)
        thread.start()
        try:
            yield keys
        finally:
            stop.set()
            thread.join()
        if errors:
            raise Failure(f"{len(errors)} writes failed; the first: {errors[0]}")
        stored = self.json("kv", "list", "--prefix", prefix, "--timeout", "60s")["entries"]
        if lost := set(keys) - {entry["key"] for entry in stored if entry["value"] == entry["key"]}:
            raise Failure(f"{len(lost)} acknowledged writes are lost, such as {min(lost)}")
