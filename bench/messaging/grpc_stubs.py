"""Calls one method through the same generated stubs over aspen and over gRPC with TLS.

The method is Get of examples/grpc. The goal is twice gRPC's rate in each language. Exits with 1 when it is missed.
Needs `make build` and `scripts/setup --lint`.
"""

import sys
from functools import partial

from comparisons.binding_rows import aspen_load, install
from measuring.harness import Goal, Installed, Result, Row, System, Trial, argument_parser, run

from running import grpc_programs  # isort: skip

TLS = "gRPC with TLS"
ADDRESS = "127.0.0.1:50051"  # in the benchmark's own network namespace
LOADS = {"Python": "bench/python/stub_load.py", "Node": "bench/node/stub_load.mjs", "Go": "bench/go/stub_load"}
ROWS = (
    ("Python, 8 threads", "Python", 8, ()),
    ("Python, 64 asyncio tasks", "Python", 64, ("--aio",)),
    ("Node, 64 in flight", "Node", 64, ()),
    ("Go, 64 goroutines", "Go", 64, ()),
    ("Python, 1 thread", "Python", 1, ()),
    ("Node, 1 in flight", "Node", 1, ()),
    ("Go, 1 goroutine", "Go", 1, ()),
)


def prepare(language: str) -> None:
    for package in "Python", "Node":
        install(package)
    grpc_programs.command(LOADS[language])


def measure(language: str, concurrency: int, flags: tuple[str, ...], transport: str, trial: Trial) -> Result:
    environment = dict(grpc_programs.ENVIRONMENT)
    if transport == "aspen":
        member = trial.start(aspen_load("Python", "serve"), dir=f"{trial.directory}/node")
        environment["ASPEN_TICKET"] = member.read()["target"]
    certificate, key = trial.certificate()
    options = {"address": ADDRESS, "cert": certificate, "key": key, "concurrency": concurrency}
    load = grpc_programs.command(LOADS[language])
    trial.start([*load, "serve", transport, *flags], environment, **options).read()
    caller = trial.start([*load, "run", transport, *flags], environment, seconds=trial.seconds, **options)
    return Result(per_s=caller.read()["calls_per_second"])


def system(language: str, concurrency: int, flags: tuple[str, ...], transport: str) -> System:
    return Installed(partial(prepare, language), partial(measure, language, concurrency, flags, transport))


def main() -> int:
    rows = []
    for title, language, concurrency, flags in ROWS:
        over = partial(system, language, concurrency, flags)
        rows.append(Row(title, {"aspen": over("aspen"), TLS: over("grpc")}, [Goal(TLS, at_least=2)]))
    return run(argument_parser(__doc__).parse_args(), rows)


if __name__ == "__main__":
    sys.exit(main())
