"""The rows that measure Python, Node and Go: RPC for bench/vs_grpc, and gets for bench/store/embedded_gets.py."""

import argparse
import os
import subprocess
import sys
from collections.abc import Callable
from functools import cache, partial
from pathlib import Path

from measuring.harness import Goal, Installed, Result, Row, System, Trial
from measuring.report import ROOT, say

sys.path.append(f"{ROOT}/scripts")
from running import demo_support  # noqa: E402

Command = Callable[[str], list[str]]  # of a load, given its work: serve, call or get

WORK = Path(demo_support.WORK)
PYTHON, NODE_PACKAGE = f"{WORK}/venv/bin/python", f"{WORK}/node/node_modules/aspen"
GO_LOAD = f"{ROOT}/bench/go/binding_load"
IDLE_STREAMS = "aspen, 10,000 idle streams"


@cache
def install(language: str) -> None:
    """Installs a language's package into build/demo, unless it is newer than the engine and the binding."""
    library = Path(demo_support.BUILD, "lib/libaspen.so")
    if not library.exists():
        sys.exit(f"bench: there is no {library}; run `make build`")
    environment = {**os.environ, "ASPEN_LIB_DIR": str(library.parent)}
    environment["PATH"] += ":/usr/local/go/bin"
    WORK.mkdir(exist_ok=True)
    if language == "Go":
        subprocess.run(["go", "build", "-o", WORK / "binding_load", "."], cwd=GO_LOAD, env=environment, check=True)
        return
    folders, copies, installer = {
        "Python": (("python/aspen", "python/src"), "venv/lib/*/*/aspen", demo_support.install_python),
        "Node": (("node/lib", "node/src"), "node/*/aspen/bindings/*/*", demo_support.install_node),
    }[language]
    sources = [path for folder in folders for path in Path(ROOT, "bindings", folder).rglob("[!.]*.*")]
    changed = max(path.stat().st_mtime for path in (library, *sources) if path.suffix != ".pyc")
    if not any(path.stat().st_mtime >= changed for path in WORK.glob(f"{copies}/libaspen.so.0")):
        say(f"installing the {language} package")
        installer(environment)


def needing(language: str, system: System) -> Installed:
    return Installed(partial(install, language if language in ("Go", "Node") else "Python"), system)


def aspen_load(language: str, work: str) -> list[str]:
    if language == "Go":
        return [f"{WORK}/binding_load", work]
    if language == "Node":
        return ["node", f"{ROOT}/bench/node/aspen_load.js", work, "--package", NODE_PACKAGE]
    style = ["--asyncio"] if language == "asyncio" else []
    return [PYTHON, f"{ROOT}/bench/python/aspen_load.py", work, *style]


def grpc_load(peers: str, language: str, work: str) -> list[str]:
    package, program = f"{peers}/node/node_modules/@grpc/grpc-js", f"{peers}/grpc_go_load"
    if not os.path.exists(program):  # the last of the three that scripts/setup installs
        sys.exit(f"bench: there is no {program}; run `scripts/setup --bench`")
    if language == "Go":
        return [program, work]
    if language == "Node":
        return ["node", f"{ROOT}/bench/node/grpc_load.js", work, "--package", package]
    style = ["--asyncio"] if language == "asyncio" else []
    return [f"{peers}/venv/bin/python", f"{ROOT}/bench/python/grpc_load.py", work, *style]


def aspen_rpc(load: Command, in_flight: int, trial: Trial, **more: int) -> Result:
    target = trial.start(load("serve"), dir=f"{trial.directory}/node").read()["target"]
    caller = trial.start(load("call"), None, target=target, in_flight=in_flight, seconds=trial.seconds, **more)
    return trial.measure(caller)


def grpc_rpc(load: Command, in_flight: int, trial: Trial, *, tls: bool) -> Result:
    certificate, key = trial.certificate() if tls else ("", "")
    target = trial.start(load("serve"), in_flight=in_flight, certificate=certificate, key=key).read()["target"]
    return trial.measure(
        trial.start(load("call"), target=target, in_flight=in_flight, seconds=trial.seconds, certificate=certificate)
    )


def with_work(program: list[str], work: str) -> list[str]:
    return [*program, work]


def with_body(size: int, load: Command) -> Command:
    return lambda work: ["env", f"BODY_BYTES={size}", *load(work)]


def rpc_rows(arguments: argparse.Namespace) -> list[Row]:
    rows = []
    for title, language, size, in_flight, peer, ratio in (
        ("32 B, Python, 1 thread", "blocking Python", 32, 1, "grpcio", None),
        ("32 B, Python, 16 threads", "blocking Python", 32, 16, "grpcio", 3),
        ("32 B, Python, 128 asyncio tasks", "asyncio", 32, 128, "grpcio", 3),
        ("32 B, Node, 128 in flight", "Node", 32, 128, "grpc-js", 3),
        ("32 B, Go, 128 goroutines", "Go", 32, 128, "grpc-go", 4),
        ("1 MiB, Python, 4 threads", "blocking Python", 1 << 20, 4, "grpcio", 1.2),
        ("1 MiB, Go, 4 goroutines", "Go", 1 << 20, 4, "grpc-go", 1.2),
    ):
        theirs = partial(grpc_rpc, with_body(size, partial(grpc_load, arguments.peers, language)), in_flight)
        systems: dict[str, System] = {
            "aspen": needing(language, partial(aspen_rpc, with_body(size, partial(aspen_load, language)), in_flight)),
            f"{peer} with TLS": partial(theirs, tls=True),
            f"{peer} without TLS": partial(theirs, tls=False),
        }
        goals = [Goal(f"{peer} with TLS", at_least=ratio), Goal(f"{peer} without TLS")]
        if language == "asyncio":
            beside_streams = partial(aspen_rpc, partial(aspen_load, language), in_flight, idle_streams=10_000)
            systems[IDLE_STREAMS] = needing(language, beside_streams)
            goals.append(Goal("aspen", at_least=0.95, system=IDLE_STREAMS))
        if in_flight == 1:
            net_load = [f"{arguments.peers}/venv/bin/python", f"{ROOT}/bench/python/net_load.py"]
            systems["net-mesh"] = partial(aspen_rpc, partial(with_work, net_load), in_flight)
            goals.append(Goal("net-mesh", at_least=1.5))
        rows.append(Row(f"RPC, {title}", systems, goals))
    return rows


def embedded_get(language: str, trial: Trial) -> Result:
    load = trial.start(aspen_load(language, "get"), dir=f"{trial.directory}/node", in_flight=1, seconds=trial.seconds)
    return trial.measure(load)


def get_row() -> Row:
    base, *others = languages = "blocking Python", "asyncio", "Node", "Go"
    systems = {language: needing(language, partial(embedded_get, language)) for language in languages}
    return Row("one embedded get at a time", systems, [Goal(base, at_least=0.5, system=other) for other in others])
