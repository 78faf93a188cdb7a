"""Generates zones and queries, and compares aspen's replies with those of Knot DNS."""

import collections
import contextlib
import os
import random
import signal
import socket
import subprocess
import unittest
from dataclasses import replace
from pathlib import Path

from dns_case import Reply, Server, dig
from layer_case import Background, Cluster, until

KNOT = Path(__file__).resolve().parents[3] / "build/judges/knot"
LABELS = ["a", "b", "c", "Www", "_x", "*", r"d\.e"]
TYPES = ["A", "AAAA", "CNAME", "TXT", "SRV", "MX", "NS", "PTR", "CAA", "SSHFP", "TYPE65280"]
OPTIONS = ["", "", "+noedns", "+tcp", "+dnssec", "+norecurse", "+cdflag", "+bufsize=700", "+bufsize=4096"]


def some_name(rng: random.Random, labels: list[str]) -> str:
    return ".".join(rng.choices(labels, k=rng.choice([1, 2, 2, 3, 3, 4])))


def generate_zone(rng: random.Random) -> tuple[str, list[str]]:
    """A zone file, and its names."""
    names = sorted({some_name(rng, LABELS) for _ in range(70)})

    def value(kind: str) -> str:
        host = rng.choice([*rng.choices(names, k=6), some_name(rng, LABELS), "@", "elsewhere.example."])
        number = rng.randrange(256)
        return {
            "A": f"192.0.2.{number}",
            "AAAA": f"2001:db8::{number:x}",
            "TXT": rf'"a \"b\"; \{number:03}" {"x" * rng.choice([1, 250])}',
            "SRV": f"1 {number} 443 {host}",
            "MX": f"( {number} ; a comment\n {host} )",
            "CAA": f'0 issue "ca{number}.example"',
            "SSHFP": f"1 1 {rng.randbytes(20).hex()}",
            "TYPE65280": rf"\# 1 {number:02x}",
        }.get(kind, host)

    lines = ["$TTL 1h", f"@ {rng.choice([30, 900])} IN SOA ns hostmaster 7 1h 10m 1w 60", " NS ns", "ns A 192.0.2.53"]
    lines += [f"chain{i} CNAME chain{i + 1}" for i in range(9)] + ["chain9 A 192.0.2.9"]
    lines += [f"loop{i} CNAME loop{(i + 1) % 3}" for i in range(3)] + ["self CNAME self"]
    lines += ["moved DNAME a", "away DNAME elsewhere.example."]
    for name in names:
        kinds = rng.sample([kind for kind in TYPES if kind not in ("CNAME", "NS")] + ["A", "AAAA"], 3)
        kinds = rng.choices([kinds, ["CNAME"], kinds if name.startswith("*") else ["NS"]], [12, 5, 1])[0]
        for kind in sorted(set(kinds)):
            ttl = rng.choice(["", "0", "60", "1d2h IN"])
            count = 1 if kind == "CNAME" else rng.choice([1, 1, 2, 3, 50 if kind in ("A", "AAAA") else 4])
            lines += [f"{name} {ttl} {kind} {value(kind)}" for _ in range(count)]
    return "\n".join(lines) + "\n", [*names, *(f"chain{i}" for i in range(9)), "loop0", "self", "b.moved", "away"]


def generate_query(rng: random.Random, zone: str, names: list[str]) -> str:
    known = f"{rng.choice(names)}.{zone}"
    unknown = f"{some_name(rng, [*LABELS, 'q'])}.{zone}"
    name = rng.choices([known, f"q.{known}", unknown, zone, "other.example"], [20, 3, 10, 2, 1])[0]
    name = "".join(rng.choice([letter, letter.swapcase()]) for letter in name)
    kind = rng.choice([*TYPES, "A", "MX", "SRV", "SOA", "DS", "ANY +notcp"])
    rare = rng.choices(["", "+edns=1", "-c CH", "+opcode=2"], [100, 1, 1, 1])[0]
    return f"-q {name}. -t {kind} {rng.choice(OPTIONS)} {rare}"


def comparable(reply: Reply) -> Reply:
    """Without what the standards leave open: the order, case and repetition of records, and which set answers ANY."""
    answer, authority, additional = (
        sorted({record.lower() for record in section}) for section in (reply.answer, reply.authority, reply.additional)
    )
    if reply.question.endswith(" ANY") and (answer or "tc" in reply.flags):
        # ANY matches the CNAME that a DNAME makes, but Knot follows it.
        if any(" dname " in record for record in answer):
            reply = replace(reply, status="NOERROR", authority=[])
        return replace(reply, flags=reply.flags.replace(" tc", ""), answer=["some"], additional=[])
    return replace(reply, answer=answer, authority=authority, additional=additional)


def low_port() -> int:
    """A free port below the ephemeral range, or 0. Knot shares its port, so dig could pick it and talk to itself."""
    with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", random.randrange(20000, 30000))) as probe:
        return int(probe.getsockname()[1])
    return 0


def start_knot(folder: Path, zones: list[str]) -> tuple[Background, str]:
    """Serves FOLDER/ZONE.zone. Returns the process and its address."""
    port = until(low_port)
    (folder / "knot.conf").write_text(
        f"server:\n  listen: 127.0.0.1@{port}\n  rundir: {folder}\n"
        "  udp-workers: 1\n  tcp-workers: 1\n  background-workers: 1\n"
        f"log:\n  - target: stderr\n    any: warning\ndatabase:\n  storage: {folder}\n"
        f"template:\n  - id: default\n    storage: {folder}\n    journal-content: none\n    zonefile-sync: -1\n"
        "zone:\n" + "".join(f"  - domain: {zone}\n" for zone in zones)
    )
    libraries = ":".join(str(path) for path in KNOT.glob("**/lib/*-linux-*"))
    command = [str(KNOT / "usr/sbin/knotd"), "-c", str(folder / "knot.conf")]
    return Background(command, {**os.environ, "LD_LIBRARY_PATH": libraries}, folder / "knot.log"), f"127.0.0.1:{port}"


def compare_with_knot(case: unittest.TestCase, seeds: range, queries_per_zone: int) -> None:
    if not KNOT.exists():
        subprocess.run(["layers/dns/setup", "--long"], cwd=KNOT.parents[2], check=True)
    cluster = case.enterContext(Cluster(1))
    zones, queries = [f"z{seed}.test" for seed in seeds], []
    for seed, zone in zip(seeds, zones, strict=True):
        rng = random.Random(seed)
        text, names = generate_zone(rng)
        cluster.ok("dns", "import", zone, "-", stdin=text.encode())
        # Knot reads every other zone from aspen's export.
        (cluster.folder / f"{zone}.zone").write_text(cluster.ok("dns", "export", zone) if seed % 2 else text)
        queries += [generate_query(rng, zone, names) for _ in range(queries_per_zone)]
    knot, address = start_knot(cluster.folder, zones)
    case.addCleanup(knot.end, signal.SIGKILL)

    def loaded() -> bool:
        assert knot.running() and "error" not in knot.errors(), knot.errors()
        return [reply.status for reply in dig(address, [f"{zone} SOA" for zone in zones])] == ["NOERROR"] * len(zones)

    until(loaded)
    ours, theirs = dig(Server(cluster, *zones).address, queries), dig(address, queries)
    different = [
        f"{query}\naspen: {one}\nKnot:  {other}"
        for query, one, other in zip(queries, map(comparable, ours), map(comparable, theirs), strict=True)
        if one != other
    ]
    case.assertFalse(len(different), "\n\n".join(sorted(different, key=len)[:8]))
    seen = collections.Counter(reply.status for reply in theirs)
    seen["TCP"] = sum(reply.transport == "TCP" for reply in theirs)
    seen["truncated"] = sum("tc" in reply.flags for reply in theirs)
    seen["referral"] = sum(" NS " in "".join(reply.authority) for reply in theirs)
    seen["with addresses"] = sum(bool(reply.additional) for reply in theirs)
    case.assertTrue(len(seen) >= 9 and all(seen.values()), seen)
    print(f"{len(queries)} equal replies: {dict(seen)}")
