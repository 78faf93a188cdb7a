"""Measures aspen across a link with delay, loss and a bottleneck. Exits with 1 when a goal is missed.

  transfer  A client moves one body across the link, after a warm-up with a quarter as much, and waits for the
            receipt. TCP does the same with BBR and without encryption. Meanwhile aspen's client starts a 32-byte call
            and a synced put every 10 ms, on the same connection. An operation is one MiB.
  longer    The same with a streamed call, on a link of 40 Mbit/s whose round trip grows from 1 to 80 ms after the
            warm-up.
  starved   The same on a link of 40 Mbit/s and 40 ms, while the sender runs for 4 ms in every 16.
  members   The leader puts a blob, whose copies go to two members at the far end, and a key every 10 ms.
  memory    1,000 peers with 20 tickets share the link. Each keeps asking one member for 32 values of 128 KiB, for
            twice --seconds. The growth of the member's peak memory must stay within the budget of connections.

A body has as many bytes as the link carries in --seconds. Needs `make build` and /dev/net/tun.
"""

import argparse
import os
import signal
import sys
import threading
import time
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from measuring.harness import QUICK_SECONDS, Goal, Limit, Result, Row, System, Trial, argument_parser, program, run
from measuring.link import FAR, NEAR, Link
from measuring.member import start_members
from measuring.report import ROOT, run_json

TCP = "TCP with BBR"
TRANSFERS = {"streamed call": "upload", "blob get": "blob-get", "blob put": "blob-put"}
LOSSES = 0, 0.001, 0.01
SECONDS = 2.7  # 64 MiB on the default link
PROBES = [Limit(f"{probe} p99, round trips", at_most=2) for probe in ("call", "put")]
GROWING, STARVED = Link(80, mbit=40, first_round_trip_ms=1), Link(40, mbit=40)
PEERS, TICKETS, VALUE_BYTES = 1000, 20, 128 << 10
GROWTH = "growth of the member, MiB"
BUDGET_MIB = 1024 + PEERS / 4  # "memory of connections" in docs/operating/tickets.md, and 256 KiB for each


def sizes(link: Link, trial: Trial, copies: int = 1) -> dict[str, Any]:
    mib = max(round(link.bytes_per_s * trial.seconds / copies / 2**20), 1)
    return {"mib": mib, "warm_up_mib": max(mib // 4, 1)}


def load(arguments: argparse.Namespace, command: str) -> list[str]:
    return ["env", f"LD_LIBRARY_PATH={arguments.build}/lib", program(f"{arguments.programs}/distance_load"), command]


def tcp(arguments: argparse.Namespace, link: Link, trial: Trial) -> Result:
    far, command = link.connect(trial, arguments.programs), [sys.executable, f"{ROOT}/bench/python/tcp_load.py"]
    receiver = trial.start(command, host=NEAR, **sizes(link, trial)).read()
    return trial.measure(trial.start([*far, *command], host=NEAR, **receiver, **sizes(link, trial)))


def transfer(arguments: argparse.Namespace, link: Link, command: str, trial: Trial) -> Result:
    far, options = link.connect(trial, arguments.programs), sizes(link, trial)
    options |= trial.start(load(arguments, "serve"), dir=f"{trial.directory}/member", listen=f"{NEAR}:0",
                           blobs=command == "blob-get" and 1, **options).read()  # fmt: skip
    client = [*far, *load(arguments, command)]
    return trial.measure(trial.start(client, listen=f"{FAR}:0", round_trip_ms=link.round_trip_ms, **options))


def starved(system: System, trial: Trial) -> Result:
    """The sender is the process that `system` starts last."""
    done = threading.Event()

    def share_the_processor() -> None:
        sender = trial.processes[-1].popen
        while not done.wait(0.004):
            sender.send_signal(signal.SIGSTOP)
            time.sleep(0.012)
            sender.send_signal(signal.SIGCONT)

    trial.when_measuring.append(threading.Thread(target=share_the_processor).start)
    try:
        return system(trial)
    finally:
        done.set()


def changing_rows(arguments: argparse.Namespace) -> list[Row]:
    def systems(link: Link) -> dict[str, System]:
        return {"streamed call": partial(transfer, arguments, link, "upload"), TCP: partial(tcp, arguments, link)}

    goals = [Goal(TCP, at_least=0.8, system="streamed call")]
    busy: dict[str, System] = {name: partial(starved, system) for name, system in systems(STARVED).items()}
    return [Row(f"longer path in MiB, {GROWING}", systems(GROWING), goals),
            Row(f"starved sender in MiB, {STARVED}", busy, goals)]  # fmt: skip


def members(arguments: argparse.Namespace, link: Link, trial: Trial) -> Result:
    far, aspen = link.connect(trial, arguments.programs), program(f"{arguments.build}/bin/aspen")
    leader = trial.start(load(arguments, "replicate"), dir=f"{trial.directory}/leader", listen=f"{NEAR}:0",
                         round_trip_ms=link.round_trip_ms, **sizes(link, trial, copies=2))  # fmt: skip
    ticket = leader.read()["target"]
    for name in "second", "third":
        trial.start([*far, aspen, "node"], dir=f"{trial.directory}/{name}", listen=f"{FAR}:0", join=ticket).read()

    def term() -> int:
        return int(run_json([aspen, "status", "--ticket", ticket, "-o", "json"])["term"])

    before = term()
    leader.resume()
    result = trial.measure(leader)
    return replace(result, maxima={"elections": term() - before})


def memory(arguments: argparse.Namespace, link: Link, trial: Trial) -> Result:
    far, (ticket, started) = link.connect(trial, arguments.programs), start_members(trial, arguments.build, 1, NEAR)
    (member,) = started.values()

    def aspen(*words: str) -> Any:
        return run_json([f"{arguments.build}/bin/aspen", *words, "--ticket", ticket, "-o", "json"])

    value = Path(trial.directory, "value")
    value.write_bytes(os.urandom(VALUE_BYTES))
    aspen("kv", "put", "large", f"@{value}")
    # Several, because one ticket gets less than half of the budget.
    tickets = ",".join(aspen("ticket", "create", "--allow", "kv-read")["ticket"] for _ in range(TICKETS))
    member.sample()
    before_kib = member.peak_kib
    peers = trial.start([*far, program(f"{arguments.programs}/slow_peers"), "read"], tickets=tickets, peers=PEERS,
                        key="large", seconds=2 * trial.seconds)  # fmt: skip
    peers.read()
    disconnections = peers.read()
    member.sample()
    return Result(maxima={GROWTH: (member.peak_kib - before_kib) / 1024, **disconnections})


def rows(arguments: argparse.Namespace) -> list[Row]:
    links = [Link(arguments.round_trip_ms, loss, arguments.mbit, arguments.queue) for loss in arguments.loss or LOSSES]
    found = []
    for link in links:
        systems: dict[str, System] = {name: partial(transfer, arguments, link, how) for name, how in TRANSFERS.items()}
        goals = [Goal(TCP, at_least=0.9, system=name) for name in TRANSFERS]
        found.append(Row(f"transfer in MiB, {link}", systems | {TCP: partial(tcp, arguments, link)}, goals, PROBES))
    found += changing_rows(arguments)
    for link in dict.fromkeys([links[0], links[-1]]):
        systems = {"blob put": partial(members, arguments, link)}
        found.append(Row(f"three members in MiB, {link}", systems, limits=[*PROBES, Limit("elections", at_most=0)]))
    systems = {"reads": partial(memory, arguments, links[0])}
    return [*found, Row(f"memory with {PEERS:,} peers, {links[0]}", systems, limits=[Limit(GROWTH, BUDGET_MIB)])]


def main() -> int:
    parser = argument_parser(__doc__)
    parser.add_argument("--round-trip-ms", type=float, default=Link.round_trip_ms, help="of the empty link (30)")
    parser.add_argument("--loss", type=float, action="append", help="share of packets; repeatable (0, 0.001, 0.01)")
    parser.add_argument("--mbit", type=float, default=Link.mbit, help="the bottleneck's rate (200)")
    parser.add_argument("--queue", type=float, default=Link.queue, help="its queue in bandwidth-delay products (1)")
    parser.add_argument("--programs", help="where bench_link and the loads are, if not in --build")
    arguments = parser.parse_args()
    arguments.programs = arguments.programs or f"{arguments.build}/bin"
    if arguments.seconds is None:
        arguments.seconds = QUICK_SECONDS if arguments.quick else SECONDS
    in_range = 0 < arguments.round_trip_ms <= 1000 and 1 <= arguments.mbit <= 10_000 and 0 <= arguments.queue <= 16
    if not in_range or not all(0 <= loss < 1 for loss in arguments.loss or []):
        parser.error("--round-trip-ms must be above 0 and at most 1000, --mbit 1 to 10000, --queue 0 to 16, "
                     "and --loss at least 0 and below 1")  # fmt: skip
    return run(arguments, rows(arguments))


if __name__ == "__main__":
    sys.exit(main())
