"""A cluster of `aspen node` processes whose members come and go."""

import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import aspen
from running.demo_support import ASPEN, Node


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.05)


class Sum(aspen.StateMachine):
    total = 0

    def apply(self, command: Any) -> str:
        self.total += int(command.data)
        return str(self.total)

    def query(self, question: bytes) -> str:
        return str(self.total)

    def save(self) -> str:
        return str(self.total)

    def load(self, state: bytes) -> None:
        self.total = int(state)


class Members:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.all: list[Node] = []
        self.ticket = ""

    def add(self, *how: str, listen: str = "127.0.0.1:0") -> Node:
        node = Node("member", str(self.folder / f"member{len(self.all)}"))
        node.listen = listen
        self.all.append(node)
        self.ticket = node.start(list(how or (["--join", self.ticket] if self.ticket else ["--bootstrap"])))["ticket"]
        return node

    def named(self, node_id: str) -> Node:
        return next(node for node in self.all if node.id == node_id)

    def run(self, *arguments: object, **options: Any) -> subprocess.CompletedProcess[str]:
        environment = {**os.environ, "ASPEN_TICKET": self.ticket}
        command = [ASPEN, *map(str, arguments)]
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=120, **options)

    def json(self, *arguments: object) -> Any:
        done = self.run(*arguments, "-o", "json")
        assert done.returncode == 0, done.stdout + done.stderr
        return json.loads(done.stdout)

    def wait_until_healthy(self) -> None:
        until(lambda: self.run("health", "--strict").returncode == 0)

    def wait_for_report(self, state: str, *words: str) -> None:
        def reported() -> bool:
            said = self.run("health").stdout
            return said.startswith(state) and all(word in said for word in words)

        until(reported)

    def stop(self) -> None:
        for node in self.all:
            if node.running():
                node.kill()
            node.stop()
