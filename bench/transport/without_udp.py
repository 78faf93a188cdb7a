"""Compares a client whose UDP is dropped with one that has UDP. Exits with 1 when a goal is missed.

  UDP           nothing is dropped
  TCP           the client has a WebSocket, without TLS, to the member that serves it
  TCP, relayed  a gateway forwards between that WebSocket and the member, with its rate limit raised to 1 GB/s

The first operation is `aspen kv put`, from the start of its process to its output; the worst round counts. The other
rows run bench/rpc_load. In the bulk rows an operation is one MiB. Needs `make build` and nftables.
"""

import os
import subprocess
import sys
import time
from dataclasses import replace
from functools import partial

from measuring.harness import Goal, Limit, Result, Row, Trial, argument_parser, program, run

SYSTEMS = UDP, TCP, RELAYED = "UDP", "TCP", "TCP, relayed"
SERVERS = "127.0.0.2:0"  # clients are at 127.0.0.1
DROP = """table ip firewall { chain input { type filter hook input priority 0;
    ip protocol udp ip saddr . ip daddr != { 127.0.0.2 . 127.0.0.2 } drop; }; }"""
FIRST = "first put, s"
BODY_MIB = 64


def nft(rules: str) -> None:
    subprocess.run(["nft", rules], env={"PATH": f"{os.environ['PATH']}:/usr/sbin:/sbin"}, check=True)


def serve(build: str, system: str, trial: Trial) -> str:
    """Starts the servers and the firewall, and returns a ticket."""
    command = [program(f"{build}/bin/rpc_load"), "serve"]
    member = trial.start(command, dir=f"{trial.directory}/member", listen=SERVERS, listen_tcp=system == TCP and SERVERS)
    ticket: str = member.read()["target"]
    if system == RELAYED:
        gateway = trial.start([command[0], "relay"], target=ticket, listen=SERVERS, listen_tcp=SERVERS)
        ticket = gateway.read()["target"]
    if system != UDP:
        nft(DROP)
        trial.callback(nft, "delete table ip firewall")
    return ticket


def first_put(build: str, system: str, trial: Trial) -> Result:
    ticket = serve(build, system, trial)
    began = time.monotonic()
    trial.start([program(f"{build}/bin/aspen"), "kv", "put", "key", "value", "-o", "json"], ticket=ticket).read()
    return Result(maxima={FIRST: time.monotonic() - began})


def rate(build: str, system: str, trial: Trial, load: str, **options: int) -> Result:
    ticket = serve(build, system, trial)
    command = [f"{build}/bin/rpc_load", load]
    return trial.measure(trial.start(command, None, target=ticket, seconds=trial.seconds, **options))


def bulk(build: str, system: str, trial: Trial, load: str) -> Result:
    whole = rate(build, system, trial, load, bytes=2**20, parts=BODY_MIB)
    per_mib = replace(whole, per_s=whole.per_s * BODY_MIB, cpu_us_per_op=whole.cpu_us_per_op / BODY_MIB)
    return replace(per_mib, p50_us=0, p99_us=0)


if __name__ == "__main__":
    arguments = argument_parser(__doc__).parse_args()
    os.environ["no_proxy"] = "*"
    rates = {
        "32-byte calls, one at a time": partial(rate, load="echo", bytes=32, in_flight=1),
        "32-byte calls, 128 at a time": partial(rate, load="echo", bytes=32, in_flight=128),
        "bulk: a streamed call": partial(bulk, load="upload"),
        "bulk: a blob get": partial(bulk, load="blob-get"),
    }
    goals = [Goal(UDP, at_least=0.5, system=TCP), Goal(UDP, system=RELAYED)]
    first = {system: partial(first_put, arguments.build, system) for system in SYSTEMS}
    rows = [Row("first operation", first, limits=[Limit(FIRST, at_most=1)])]
    for name, measure in rates.items():
        rows.append(Row(name, {system: partial(measure, arguments.build, system) for system in SYSTEMS}, goals))
    sys.exit(run(arguments, rows))
