"""Members and programs/nat_peer.py on the hosts of a NatNetwork."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, Self

import pytest
from conftest import ROOT, command
from running.demo_support import ASPEN

sys.path.insert(0, str(ROOT / "torture"))

from nat_network import NatNetwork, why_unavailable  # type: ignore[import-not-found]


class World:
    """Each host runs one process. Entering skips the test where namespaces cannot be made."""

    def __init__(self, directory: Path, classes: Mapping[str, str]) -> None:
        self.network = NatNetwork(classes)
        self.directory = directory
        self.environment = {name: value for name, value in os.environ.items() if not name.lower().endswith("_proxy")}
        self.processes: dict[str, Any] = {}
        self.ids: dict[str, str] = {}

    def __enter__(self) -> Self:
        if reason := why_unavailable():
            pytest.skip(reason)
        self.network.up()
        return self

    def __exit__(self, *_: object) -> None:
        for host in list(self.processes):
            self.kill(host)
        self.network.down()

    def start(self, host: str, *words: str) -> None:
        pipes: dict[str, Any] = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        self.processes[host] = subprocess.Popen([*self.network.inside(host), *words], env=self.environment, **pipes)

    def start_member(self, host: str, *words: str) -> str:
        where = ["--dir", str(self.directory / host), "--listen", f"{self.network.private[host]}:7000"]
        self.start(host, ASPEN, "node", *where, *words, "-o", "json")
        ready = json.loads(self.processes[host].stdout.readline())
        self.ids[host] = ready["node_id"]
        return str(ready["ticket"])

    def start_peers(self, hosts: Iterable[str], **options: object) -> None:
        for host in hosts:
            self.start(host, *command("python", "nat_peer"), host, json.dumps(options))
        self.ids |= {host: self.answer(host) for host in hosts}

    def answer(self, host: str) -> Any:
        said = json.loads(self.processes[host].stdout.readline())
        assert "error" not in said, f"{host}: {said['error']}"
        return said["result"]

    def ask(self, host: str, *request: object) -> Any:
        print(json.dumps(request), file=self.processes[host].stdin, flush=True)
        return self.answer(host)

    def ping(self, host: str, other: str) -> Any:
        return self.ask(host, "ping", self.ids[other])

    def wait_for_path(self, host: str, other: str, *paths: str) -> None:
        deadline = time.monotonic() + 90
        while self.ask(host, "path", self.ids[other]) not in paths:
            assert time.monotonic() < deadline, f"{host} to {other} is not {paths}: {self.ping(host, other)}"
            time.sleep(0.05)

    def run(self, host: str, *words: str, **variables: str) -> subprocess.CompletedProcess[str]:
        line = [*self.network.inside(host), *words]
        return subprocess.run(line, env=self.environment | variables, capture_output=True, text=True, timeout=60)

    def aspen(self, host: str, *words: str) -> subprocess.CompletedProcess[str]:
        return self.run(host, ASPEN, *words)

    def output(self, host: str, *words: str) -> str:
        done = self.run(host, *words)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout.strip()

    def kill(self, host: str) -> None:
        process = self.processes.pop(host)
        process.kill()
        process.communicate()
