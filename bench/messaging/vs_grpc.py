"""Compares RPC with gRPC, between two processes on loopback. Exits with 1 when a goal is missed.

aspen always encrypts; gRPC runs with and without TLS. The rows "RPC" are echoed, and other calls are answered with the
number of bytes that arrived. grpcio uses registered methods, grpc-js has channelz off, and grpc-go has a stream worker
per caller and fixed windows. Raw UDP is two processes that exchange 256-byte datagrams and sleep in between.
Between namespaces, a veth pair without segmentation offloads replaces loopback.

Needs `make build` and `scripts/setup --bench`.
"""

import argparse
import os
import sys
from functools import partial
from typing import Any

from measuring.clusters import Cluster
from comparisons.binding_rows import rpc_rows
from measuring import veth
from measuring.harness import Goal, Result, Row, Trial, argument_parser, program, run
from measuring.link import FAR, NEAR
from measuring.report import run_json

TLS, PLAIN, UDP = "gRPC with TLS", "gRPC without TLS", "raw UDP"
# gRPC's guide advises a thread per core; the load has the other half of them.
GRPC_THREADS = max(len(os.sched_getaffinity(0)) // 2, 1)


def hosts(trial: Trial, mtu: int) -> tuple[str, str, list[str]]:
    """The server's, the client's, and the command that runs the client. Without an MTU they share loopback."""
    return (NEAR, FAR, veth.connect(trial, mtu)) if mtu else ("127.0.0.1", "127.0.0.1", [])


def aspen(build: str, work: str, trial: Trial, mtu: int = 0, **options: Any) -> Result:
    load, (near, far, enter) = program(f"{build}/bin/rpc_load"), hosts(trial, mtu)
    options |= trial.start([load, "serve"], dir=f"{trial.directory}/node", listen=f"{near}:0").read()
    return trial.measure(trial.start([*enter, load, work], listen=f"{far}:0", seconds=trial.seconds, **options))


def grpc(peers: str, work: str, tls: bool, trial: Trial, mtu: int = 0, **options: Any) -> Result:
    load, (near, _, enter) = program(f"{peers}/grpc_load", "scripts/setup --bench"), hosts(trial, mtu)
    certificate, key = trial.certificate() if tls else (False, False)
    options |= trial.start([load, "serve"], threads=GRPC_THREADS, host=near, certificate=certificate, key=key).read()
    return trial.measure(trial.start([*enter, load, work], certificate=certificate, seconds=trial.seconds, **options))


def udp(build: str, trial: Trial) -> Result:
    before = Cluster.client_seconds()
    said = run_json([program(f"{build}/bin/round_trip"), "--seconds", str(trial.seconds)])
    cpu_us = (Cluster.client_seconds() - before) * 1e6 / said["trips"]
    return Result(said["trips"] / said["seconds"], said["p50_us"], said["p99_us"], cpu_us)


def c_rows(arguments: argparse.Namespace) -> list[Row]:
    def systems(work: str, **options: Any) -> dict[str, partial[Result]]:
        return {
            "aspen": partial(aspen, arguments.build, work, **options),
            TLS: partial(grpc, arguments.peers, work, True, **options),
            PLAIN: partial(grpc, arguments.peers, work, False, **options),
        }

    alone = systems("echo", bytes=32, in_flight=1) | {UDP: partial(udp, arguments.build)}
    latency = [Goal(TLS, at_most=0.5, figure="p50_us"), Goal(UDP, at_most=2.5, figure="p50_us")]
    large, streamed = ([Goal(TLS, at_least=ratio), Goal(PLAIN)] for ratio in (1.5, 1.3))
    mib = partial(systems, "count", bytes=1 << 20, in_flight=4)
    rows = [
        Row("RPC, 32 B, 128 in flight, C", systems("echo", bytes=32, in_flight=128), [Goal(TLS, at_least=12)]),
        Row("RPC, 32 B, 1 in flight, C", alone, [Goal(TLS, at_least=3), *latency]),
        Row("RPC, 64 KiB, 16 in flight, C", systems("echo", bytes=64 << 10, in_flight=16), large),
        Row("RPC, 256 KiB, 16 in flight, C", systems("echo", bytes=256 << 10, in_flight=16), large),
        Row("bulk, 1 MiB messages, 4 in flight", mib(), large),
        Row("bulk, 16 MiB bodies in 64 KiB parts", systems("upload", bytes=64 << 10, parts=256), streamed),
        Row("1 MiB between namespaces, C", mib(mtu=1500), [Goal(TLS, at_least=1)]),
        Row("1 MiB between namespaces, MTU 9,000, C", mib(mtu=9000), [Goal(TLS)]),
    ]
    for rate, in_flight in (100, 1), (1000, 1), (10_000, 32):
        paced = systems("echo", bytes=32, in_flight=in_flight, rate=rate)
        rows.append(Row(f"RPC, 32 B, {rate:,} a second, C", paced, [Goal(TLS, at_most=1, figure="cpu_us_per_op")]))
    return rows


if __name__ == "__main__":
    parsed = argument_parser(__doc__).parse_args()
    sys.exit(run(parsed, [*c_rows(parsed), *rpc_rows(parsed)]))
