"""Compares `aspen dns serve` with CoreDNS and Knot DNS under dnsperf. Exits with 1 when a goal is missed.

Each serves the same zone of 10,000 hosts over UDP. Of the queries, 80% find an address, 10% follow a CNAME, 5% ask for
a type that the name lacks, and 5% for a name that does not exist. dnsperf has 4 sockets and 100 queries outstanding.
CoreDNS runs its `file` plug-in, alone and behind its `cache`. Knot has one UDP worker.

CPU and memory are the server's, with aspen's member. Needs `make build` and `scripts/setup --bench`.
"""

import random
import re
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path

from measuring.clusters import free_ports, until
from measuring.harness import Goal, Result, Row, System, Trial, argument_parser, program, run
from measuring.member import start_member
from measuring.report import ROOT

ZONE, HOSTS = "bench.test", 10_000
SETUP = "scripts/setup --bench"
Start = Callable[[Trial, Path, int], None]  # with the zone file and the port


def aspen(build: str, trial: Trial, zone: Path, port: int) -> None:
    command, environment = [program(f"{build}/bin/aspen"), "dns"], start_member(trial, build)
    subprocess.run([*command, "import", ZONE, zone], env=environment, check=True, capture_output=True)
    trial.start([*command, "serve", ZONE], environment, listen=f"127.0.0.1:{port}")


def coredns(peers: str, cache: bool, trial: Trial, zone: Path, port: int) -> None:
    plugins = f"bind 127.0.0.1\nfile {zone}\n" + ("cache {\nsuccess 65536\ndenial 65536\n}\n" if cache else "")
    configuration = zone.with_name("Corefile")
    configuration.write_text(f"{ZONE}:{port} {{\n{plugins}}}\n")
    trial.start([program(f"{peers}/coredns", SETUP), "-conf", str(configuration)])


def knot(trial: Trial, zone: Path, port: int) -> None:
    root, configuration = Path(ROOT, "build/judges/knot"), zone.with_name("knot.conf")
    configuration.write_text(
        f"server:\n  listen: 127.0.0.1@{port}\n  rundir: {zone.parent}\n  udp-workers: 1\n"
        f"database:\n  storage: {zone.parent}\nzone:\n  - domain: {ZONE}\n    file: {zone}\n"
    )
    libraries = ":".join(str(path) for path in root.glob("**/lib/*-linux-*"))
    trial.start([program(f"{root}/usr/sbin/knotd", SETUP)], {"LD_LIBRARY_PATH": libraries}, config=configuration)


def write_inputs(zone: Path, queries: Path) -> None:
    records = ["$TTL 300", "@ SOA ns hostmaster 1 3600 600 86400 300", "@ NS ns", "ns A 192.0.2.1"]
    records += [f"host{i} A 10.0.{i // 256}.{i % 256}" for i in range(HOSTS)]
    records += [f"alias{i} CNAME host{i}" for i in range(0, HOSTS, 10)]
    zone.write_text(f"$ORIGIN {ZONE}.\n" + "\n".join(records) + "\n")
    forms = ["alias{}.{} A", *["host{}.{} A"] * 8]
    cycle = [*forms, "host{}.{} AAAA", *forms, "missing{}.{} A"]
    lines = [cycle[i % len(cycle)].format(i, ZONE) + "\n" for i in range(HOSTS)]
    random.Random(1).shuffle(lines)
    queries.write_text("".join(lines))


def measure(start: Start, trial: Trial) -> Result:
    zone, queries, (port,) = Path(trial.directory, "zone"), Path(trial.directory, "queries"), free_ports(1)
    write_inputs(zone, queries)
    start(trial, zone, port)

    def dnsperf(*options: str) -> str:
        command = ["dnsperf", "-s", "127.0.0.1", "-p", str(port), "-d", str(queries), "-c", "4", "-t", "1", *options]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout

    def figure(report: str, label: str) -> float:
        found = re.search(rf"{label}:? +([\d.]+)", report)
        return float(found[1]) if found else 0

    until("an answer", lambda: figure(dnsperf("-l", "0.1", "-q", "1"), "NOERROR") > 0)
    dnsperf("-n", "1")  # fills the cache
    before = sum(process.sample() for process in trial.processes)
    report = dnsperf("-l", str(trial.seconds))
    cpu_seconds = sum(process.sample() for process in trial.processes) - before
    sent, found, missing = (figure(report, label) for label in ("Queries sent", "NOERROR", "NXDOMAIN"))
    if found + missing < 0.999 * sent or not 0.04 * sent < missing < 0.06 * sent:
        raise SystemExit(f"bench: queries were lost or answered wrongly\n{report}")
    return Result(
        per_s=figure(report, "Queries per second"),
        cpu_us_per_op=cpu_seconds * 1e6 / (found + missing),
        memory_mib=sum(process.peak_kib for process in trial.processes) / 1024,
    )


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    servers: dict[str, Start] = {
        "aspen": partial(aspen, arguments.build),
        "CoreDNS": partial(coredns, arguments.peers, False),
        "CoreDNS with cache": partial(coredns, arguments.peers, True),
        "Knot": knot,
    }
    systems: dict[str, System] = {name: partial(measure, start) for name, start in servers.items()}
    goals = [Goal("CoreDNS", at_least=2), Goal("CoreDNS with cache", at_least=2), Goal("Knot")]
    return run(arguments, [Row("UDP queries", systems, goals)])


if __name__ == "__main__":
    sys.exit(main())
