"""What the tests of monitoring, settings and deployment share."""

import http.client
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from running.demo_support import ASPEN

ROOT = Path(__file__).resolve().parents[2]
DEPLOY = ROOT / "deploy"
PATH = f"{Path(ASPEN).parent}:{ROOT}/build/venv/bin:{os.environ['PATH']}"


def run(*command: object, status: int | None = 0, stdin: str = "", **variables: str) -> str:
    """Returns standard output, followed by standard error if the command failed."""
    done = subprocess.run(
        list(map(str, command)),
        input=stdin,
        capture_output=True,
        encoding="utf-8",
        env={"PATH": PATH, "LANG": "C.UTF-8", **variables},
        timeout=60,
    )
    assert status in (None, done.returncode), done.stdout + done.stderr
    return done.stdout + (done.stderr if done.returncode else "")


def until(probe: Callable[[], Any], accept: Callable[[Any], object] = bool) -> Any:
    deadline = time.monotonic() + 60
    while not accept(value := probe()):
        assert time.monotonic() < deadline, value
        time.sleep(0.1)
    return value


def fetch(address: str, path: str, method: str = "GET") -> tuple[int, str]:
    connection = http.client.HTTPConnection(address, timeout=30)
    try:
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, response.read().decode()
    finally:
        connection.close()
