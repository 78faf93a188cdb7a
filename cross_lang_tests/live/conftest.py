"""Fixtures for tests that run programs in several languages against a real cluster.

A program NAME is programs/NAME.py, NAME.mjs, NAME/main.go, NAME.c or NAME.cpp. It finds the cluster through
$ASPEN_TICKET. Run the tests with `scripts/test demo live`; the demo step installs the packages that they use.
"""

import functools
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "scripts"))

from running.demo_support import BUILD, WORK, Cluster, checked  # noqa: E402

sys.path += map(str, Path(WORK).glob("venv/lib/*/site-packages"))  # for the tests that import aspen themselves

SOURCES = Path(__file__).parent / "programs"
DEFAULT_INTERPRETERS = {"python": f"{WORK}/venv/bin/python", "node": "node"}
PYTHON = os.environ.get("ASPEN_TEST_PYTHON", DEFAULT_INTERPRETERS["python"])  # scripts/test_version sets these
NODE = os.environ.get("ASPEN_TEST_NODE", DEFAULT_INTERPRETERS["node"])
collect_ignore = ["simulated", "races"]  # test_simulation.py and test_races.py run these under the plug-in


@functools.cache
def command(language: str, name: str) -> list[str]:
    """Builds a program once, and returns the command that runs it."""
    if language == "python":
        return [PYTHON, f"{SOURCES}/{name}.py"]
    if language == "node":
        for source in SOURCES.glob("*.mjs"):
            target = Path(WORK, "node", source.name)
            if not target.exists() or target.read_bytes() != source.read_bytes():
                shutil.copy(source, target)
        return [NODE, f"{WORK}/node/{name}.mjs"]
    program = f"{WORK}/{name}-{language}"
    if language == "go":
        go = shutil.which("go") or "/usr/local/go/bin/go"
        checked([go, "build", "-buildvcs=false", "-o", program, f"./{name}"], "go build", cwd=SOURCES)
    else:
        flags = [f"-I{ROOT}/capi/include", f"-L{BUILD}/lib", f"-Wl,-rpath,{BUILD}/lib", "-laspen", "-pthread"]
        compiler = ["cc"] if language == "c" else ["c++", "-std=c++20"]
        path = f"{SOURCES}/{name}.{language}"
        checked([*compiler, "-Wall", "-Wextra", "-Werror", "-o", program, path, *flags], compiler[0])
    return [program]


class Programs:
    """Starts programs with text pipes for standard input and output."""

    def __init__(self, ticket: str) -> None:
        self.environment = {**os.environ, "ASPEN_TICKET": ticket}
        self.started: list[subprocess.Popen[str]] = []

    def start(
        self, language: str, name: str, *arguments: object, interpreter: str | None = None, **options: Any
    ) -> subprocess.Popen[str]:
        options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "env": self.environment, **options}
        program, *rest = command(language, name)
        process = subprocess.Popen([interpreter or program, *rest, *map(str, arguments)], encoding="utf-8", **options)
        self.started.append(process)
        return process


def interrupt(process: subprocess.Popen[Any], how: signal.Signals) -> None:
    """Sends SIGSTOP or SIGKILL and waits: the process runs on until one of its threads takes the signal."""
    process.send_signal(how)
    os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "long: runs in `make test-long` instead of `make test`")


def run_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Three `aspen node` processes. The tests of one file share `cluster`; each test has its `own_cluster`."""
    members = Cluster(str(tmp_path_factory.mktemp("cluster")))
    try:
        members.start()
        members.watching = False  # ask status() for the leader
        members.wait_until_whole()
        yield members
    finally:
        members.stop()


cluster = pytest.fixture(run_cluster, scope="module", name="cluster")
own_cluster = pytest.fixture(run_cluster, name="own_cluster")


@pytest.fixture(scope="module")
def programs(cluster: Cluster) -> Iterator[Programs]:
    """Programs that still run after the last test of a file are killed."""
    running = Programs(cluster.ticket)
    yield running
    for process in running.started:
        process.kill()
        process.wait()
