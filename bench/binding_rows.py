"""The rows that measure Python, Node and Go: RPC for bench/vs_grpc, and gets for bench/embedded_gets."""

import argparse
import os
import subprocess
import sys
from collections.abc import Callable
from contextlib import redirect_stdout
from functools import cache, partial
from pathlib import Path

from harness import Goal, Result, Row, Trial
from report import ROOT

sys.path.append(f"{ROOT}/scripts")
import demo_support  # noqa: E402

Command = Callable[[str], list[str]]  # of a load, given its work: serve, call or get

WORK = Path(demo_support.WORK)
GO_LOAD = f"{ROOT}/bench/go/binding_load"


@cache
def install() -> None:
    """Installs the packages into build/demo, unless they are newer than the engine and the bindings."""
    folders = [f"{ROOT}/bindings/{name}" for name in ("python/aspen", "python/src", "node/lib", "node/src")]
    sources = [Path(demo_support.BUILD, "lib/libaspen.so"), *(p for f in folders for p in Path(f).rglob("[!.]*.*"))]
    if not sources[0].exists():
        sys.exit(f"bench: there is no {sources[0]}; run `make build`")
    changed = max(path.stat().st_mtime for path in sources)
    copies = [*WORK.glob("venv/lib/*/*/aspen/libaspen.so.0"), *WORK.glob("node/*/aspen/bindings/*/*/libaspen.so.0")]
    if sum(path.stat().st_mtime >= changed for path in copies) < 2:
        with redirect_stdout(sys.stderr):
            demo_support.install(GO_LOAD)
    else:
        environment = {**os.environ, "PATH": os.environ["PATH"] + ":/usr/local/go/bin"}
        subprocess.run(["go", "build", "-o", WORK / "binding_load", "."], cwd=GO_LOAD, env=environment, check=True)


def aspen_load(language: str, work: str) -> list[str]:
    install()
    if language == "Go":
        return [f"{WORK}/binding_load", work]
    if language == "Node":
        return ["node", f"{ROOT}/bench/node/aspen_load.js", work, "--package", f"{WORK}/node/node_modules/aspen"]
    style = ["--asyncio"] if language == "asyncio" else []
    return [f"{WORK}/venv/bin/python", f"{ROOT}/bench/python/aspen_load.py", work, *style]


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


def aspen_rpc(load: Command, in_flight: int, trial: Trial) -> Result:
    target = trial.start(load("serve"), dir=f"{trial.directory}/node").read()["target"]
    return trial.measure(trial.start(load("call"), target=target, in_flight=in_flight, seconds=trial.seconds))


def grpc_rpc(load: Command, in_flight: int, trial: Trial, *, tls: bool) -> Result:
    certificate, key = trial.certificate() if tls else ("", "")
    target = trial.start(load("serve"), in_flight=in_flight, certificate=certificate, key=key).read()["target"]
    return trial.measure(
        trial.start(load("call"), target=target, in_flight=in_flight, seconds=trial.seconds, certificate=certificate)
    )


def rpc_rows(arguments: argparse.Namespace) -> list[Row]:
    rows = []
    for title, language, in_flight, peer, ratio in (
        ("Python, 16 threads", "blocking Python", 16, "grpcio", 3),
        ("Python, 128 asyncio tasks", "asyncio", 128, "grpcio", 3),
        ("Node, 128 in flight", "Node", 128, "grpc-js", 3),
        ("Go, 128 goroutines", "Go", 128, "grpc-go", 1.5),
    ):
        theirs = partial(grpc_rpc, partial(grpc_load, arguments.peers, language), in_flight)
        systems: dict[str, Callable[[Trial], Result]] = {
            "aspen": partial(aspen_rpc, partial(aspen_load, language), in_flight),
            f"{peer} with TLS": partial(theirs, tls=True),
            f"{peer} without TLS": partial(theirs, tls=False),
        }
        goals = [Goal(f"{peer} with TLS", at_least=ratio), Goal(f"{peer} without TLS")]
        rows.append(Row(f"RPC, 32 B, {title}", systems, goals))
    return rows


def embedded_get(language: str, trial: Trial) -> Result:
    load = trial.start(aspen_load(language, "get"), dir=f"{trial.directory}/node", in_flight=1, seconds=trial.seconds)
    return trial.measure(load)


def get_row() -> Row:
    base, *others = languages = "blocking Python", "asyncio", "Node", "Go"
    systems = {language: partial(embedded_get, language) for language in languages}
    return Row("one embedded get at a time", systems, [Goal(base, at_least=0.5, system=other) for other in others])
