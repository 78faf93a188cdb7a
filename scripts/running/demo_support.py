"""What the demos share: progress output, the installed packages and a cluster of three `aspen node` processes."""

import json
import os
import select
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from running import default_signals  # noqa: F401

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.path.join(ROOT, "build", "release")
ASPEN = os.path.join(BUILD, "bin", "aspen")
WORK = os.path.join(ROOT, "build", "demo")  # the installed packages
NODES = 3
READY_SECONDS_MAX = 60
# Followed by -o FILE.wasm FILE.c; docs/guides/webassembly.md has the same command.
COMPILE_GUEST = ["clang-19", "--target=wasm32-wasi", "-mexec-model=reactor", "-O2", f"-I{ROOT}/capi/include"]
os.environ.setdefault("ASPEN_WASMTIME", os.path.join(ROOT, "build", "venv", "lib", "libwasmtime.so"))
os.environ.setdefault("ASPEN_WASM_CACHE", "off")


class Failure(Exception):
    pass


class Screen:
    """Lines that stay, and on a terminal one that is redrawn."""

    def __init__(self) -> None:
        self.live = sys.stdout.isatty()
        self.started = time.monotonic()
        self.drawn = 0.0

    def say(self, text: str) -> None:
        self._erase()
        print(f"{time.monotonic() - self.started:6.1f} s  {text}", flush=True)

    def progress(self, text: str) -> None:
        now = time.monotonic()
        if self.live:
            self._erase()
            print(f"{now - self.started:6.1f} s  {text}"[: shutil.get_terminal_size().columns - 1], end="", flush=True)
        elif now - self.drawn >= 2:
            self.drawn = now
            self.say(text)

    def _erase(self) -> None:
        if self.live:
            print("\r\033[K", end="")


screen = Screen()


def checked(command: list[str], what: str, **options: Any) -> str:
    """Runs a command that only matters when it fails."""
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, **options)
    if done.returncode != 0:
        raise Failure(f"{what} failed:\n{done.stdout[-4000:]}")
    return str(done.stdout)


# --- the installed packages ---


def install_python(environment: dict[str, str]) -> str:
    venv = os.path.join(WORK, "venv")
    python = os.path.join(venv, "bin", "python")
    if not os.path.exists(python):
        base = os.path.join(ROOT, "build", "venv", "bin", "python")
        checked([base if os.path.exists(base) else "python3", "-m", "venv", venv], "python -m venv")
    pip = [python, "-m", "pip", "install", "--quiet", "--force-reinstall", "--no-deps", ROOT]
    checked(pip, "pip install .", env=environment, cwd=ROOT)
    for packages in Path(venv).glob("lib/*/site-packages"):  # lends it the frameworks that scripts/setup installs
        (packages / "frameworks.pth").write_text(f"{ROOT}/build/venv/{packages.relative_to(venv)}\n")
    return python


def install_node(environment: dict[str, str], work: str = WORK) -> str:
    project = os.path.join(work, "node")
    shutil.rmtree(project, ignore_errors=True)
    os.makedirs(project)
    packed = checked(["npm", "pack", "--silent", "--pack-destination", project], "npm pack", env=environment, cwd=ROOT)
    package = {"private": True, "type": "module", "dependencies": {"aspen": f"file:{packed.split()[-1]}"}}
    package["allowScripts"] = {"aspen": True}
    with open(os.path.join(project, "package.json"), "w") as file:
        json.dump(package, file)
    npm = ["npm", "install", "--no-audit", "--no-fund", "--no-update-notifier", "--loglevel=error"]
    checked(npm, "npm install", env=environment, cwd=project)
    return project


def install(go_program: str) -> tuple[str, str, str]:
    """The Python, Node and Go sides as a user has them: installed packages, not the source tree."""
    os.makedirs(WORK, exist_ok=True)
    environment = {**os.environ, "ASPEN_LIB_DIR": os.path.join(BUILD, "lib"), "PIP_DISABLE_PIP_VERSION_CHECK": "1"}
    screen.say("pip install, npm install and go build")
    environment["PATH"] += ":/usr/local/go/bin"  # Go's own installer
    program = os.path.join(WORK, os.path.basename(go_program))
    with ThreadPoolExecutor() as pool:
        python, project = pool.submit(install_python, environment), pool.submit(install_node, environment)
        checked(["go", "build", "-o", program, "."], "go build", env=environment, cwd=go_program)
    return python.result(), project.result(), program


# --- nodes ---


class Node:
    def __init__(self, name: str, directory: str) -> None:
        self.name = name
        self.directory = directory
        self.listen = "127.0.0.1:0"
        self.id = ""
        self.process: Any = None
        self.log = open(os.path.join(directory + ".log"), "ab")

    def start(self, how: list[str]) -> Any:
        command = [ASPEN, "node", "--dir", self.directory, "--listen", self.listen, *how]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=self.log, stdin=subprocess.DEVNULL)
        readable, _, _ = select.select([self.process.stdout], [], [], READY_SECONDS_MAX)
        line = self.process.stdout.readline() if readable else b""
        if not line:
            raise Failure(f"{self.name} does not start: {self.last_words()}")
        ready = json.loads(line)
        self.listen = ready["listen"]  # a node that is started again is where the others look for it
        self.id = ready["node_id"]
        return ready

    def last_words(self) -> str:
        with open(self.log.name, errors="replace") as file:
            return "".join(file.readlines()[-5:]).strip() or "it says nothing"

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()

    def running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def stop(self) -> None:
        if self.running():
            self.process.terminate()
            try:
                self.process.wait(15)
            except subprocess.TimeoutExpired:
                self.kill()
        self.log.close()


class Cluster:
    def __init__(self, directory: str) -> None:
        self.nodes = [Node(f"node {i + 1}", os.path.join(directory, f"n{i + 1}")) for i in range(NODES)]
        self.ticket = ""
        self.leaders: list[str] = []  # as they were seen, one after the other
        self.watching = True
        self.watcher = threading.Thread(target=self.watch)

    def start(self) -> None:
        for i, node in enumerate(self.nodes):
            ready = node.start(["--bootstrap"] if i == 0 else ["--join", self.ticket])
            self.ticket = ready["ticket"]  # names all the members so far
            screen.say(f"{node.name} {node.id[:8]} serves at {node.listen}")
        self.watcher.start()

    def status(self) -> Any:
        command = [ASPEN, "status", "--ticket", self.ticket, "--timeout", "2s", "-o", "json"]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True)
        return json.loads(done.stdout) if done.returncode == 0 else None

    def watch(self) -> None:
        while self.watching:
            status = self.status()
            leader = status["leader"] if status else ""
            if leader and (not self.leaders or self.leaders[-1] != leader):
                self.leaders.append(leader)
            time.sleep(0.1)

    def leader(self) -> Node:
        last = self.leaders[-1] if self.leaders else ""
        return next((node for node in self.nodes if node.id == last), self.nodes[0])

    def wait_until_whole(self) -> None:
        deadline = time.monotonic() + READY_SECONDS_MAX
        while time.monotonic() < deadline:
            status = self.status()
            if status and sum(m["reachable"] and m["role"] == "voter" for m in status["members"]) == NODES:
                return
            time.sleep(0.1)
        raise Failure(f"the cluster is not whole again: {self.status()}")

    def stop(self) -> None:
        self.watching = False
        if self.watcher.is_alive():
            self.watcher.join()
        for node in self.nodes:
            node.stop()


def table(rows: list[tuple[str, object]]) -> None:
    width = max(len(name) for name, _ in rows)
    for name, value in rows:
        print(f"  {name:<{width}}  {value}")
