"""Generates zone files, and compares what aspen exports and serves with what dnspython reads."""

import base64
import importlib
import random
import subprocess
import sys
import unittest
from pathlib import Path
from typing import Any

from dns_case import Server
from layer_case import SECONDS_MAX, Cluster

JUDGE = Path(__file__).resolve().parents[3] / "build/judges/dnspython"
if not JUDGE.exists():
    subprocess.run(["layers/dns/setup", "--long"], cwd=JUDGE.parents[2], check=True)
sys.path.insert(0, str(JUDGE))
zones, messages, queries = (importlib.import_module(f"dns.{name}") for name in ("zone", "message", "query"))


class ZoneFile:
    """`text` is as a provider writes it. `standard` says the same in the forms that dnspython reads."""

    def __init__(self, seed: int) -> None:
        self.chance, self.name = random.Random(seed), f"z{seed}.test"
        self.text = self.standard = ""
        pick = self.pick
        self.add(f"$ORIGIN {self.name}.\n", pick("", f"$ORIGIN {self.name}\n", "; caf\xe9\n"))
        self.add(pick("", "", "$TTL 2h\n"))
        self.soa_ttl = pick("", "900")
        self.add("@", pick("@", self.name, f"{self.name}.", ""))
        self.add(f" {self.soa_ttl} IN SOA ns me+x@y ( 7 ; serial\n 1h 10m 1W {pick('60', '1d')} )\n NS ns\n")
        for number in range(30):
            self.add_extra(number)
            self.add_name(number)
        self.text = self.text.replace("\n", pick("\n", "\r\n"))

    def pick(self, *choices: str) -> str:
        return self.chance.choice(choices)

    def add(self, standard: str, exported: str | None = None) -> None:
        self.standard += standard
        self.text += standard if exported is None else exported

    def add_extra(self, number: int) -> None:
        counter = self.pick("$", "${3}", "${-1,3,d}", "${0,2,x}", "${9,1,o}")
        extras = [
            (f"$TTL {number}m\n", None),
            (f"$ORIGIN s{number}.{self.name}.\n", None),
            (f"$GENERATE 1-12{self.pick('', '/5')} g{number}-{counter} 77 A 10.0.0.$\n", None),
            ("ns.elsewhere.example. A 10.0.0.1\n", None),
            (f'key{number} TXT "{"k" * 255}" "k"\n', f'key{number} TXT "{"k" * 256}"\n'),
            (f"_s{number}._tcp SRV 1 1 1 @\n", f"_s{number}._tcp.@ SRV 1 1 1 @\n"),
            ("", "@ NSEC a A RRSIG\n WINS L2 C900 ( 10.0.0.1 )\n"),
        ]
        if self.chance.random() < 0.3:
            self.add(*self.chance.choice(extras))

    def add_name(self, number: int) -> None:
        owner = self.pick("h", "Www", "*.w", "a=b", r"a\.b", r"\200", "0/") + str(number)
        owner += self.pick("", "", f".{self.name}.")
        kinds = self.chance.sample(list(self.values()), 2)
        for index, kind in enumerate(["CNAME"] if "CNAME" in kinds else kinds):
            for _ in range(1 if kind in ("CNAME", "DNAME") else self.chance.randint(1, 2)):
                self.add(self.pick(owner, "") if index else owner)
                self.add("", self.pick("", "", " [AGE:3700000]"))
                before = self.pick("", "", "IN", "0", "45 in", "IN 1h30m", "CLASS1")
                value = self.pick("{}", "{} ; cf_tags=a:b", "(\n {} )").format(self.values()[kind])
                self.add(f"\t{before} {self.pick(kind, kind.lower())} {value}\n")

    def values(self) -> dict[str, str]:
        pick, n, data = self.pick, self.chance.randrange(60), self.chance.randbytes(32)
        host, encoded = pick("@", "mail", "a.b", "elsewhere.example."), base64.b64encode(data).decode()
        digest, key, algorithm = data.hex(" ", 20), f"{encoded[:10]} {encoded[10:]}", pick("8", "ED25519")
        text = pick('"v=spf1 -all"', "bare", r'"a;\"\\\200(" ""')
        ech = base64.b64encode(b"\0\x24\xfe\x0d\0\x20" + data).decode()
        parameters = [
            pick("alpn=h2", 'alpn="h3,h2" no-default-alpn', r'alpn="a\\,b"'),
            pick(f"port={n}", 'port="443" mandatory=port'),
            *("ipv4hint=10.0.0.2,10.0.0.1", 'ipv6hint="::1"', f"ech={ech}", 'key667="a b"', "dohpath=/q{?dns}"),
        ]
        angles = [f"{n} {pick('', '7', f'{n} 9', '0 59.5', '1 2.125')} {pick(*sides)}" for sides in ("NS", "EW")]
        forms = {
            "A": pick(f"10.0.0.{n}", r"\# 4 0a000001"),
            "AAAA": pick(f"2001:DB8::{n}", "::ffff:10.0.0.1"),
            "CNAME DNAME PTR": host,
            "MX AFSDB KX RT": f"{n} {host}",
            "TXT SPF": text,
            "SRV": f"0 {n} 65535 {host}",
            "NAPTR": f'{n} 1 "u" "E2U+sip" "!^.*$!sip:a@b!" {host}',
            "CAA": '128 issue "ca.example; a=b"',
            "HINFO": '"a b" c',
            "RP": f"me {host}",
            "URI": f'{n} 1 "https://a.example/?b"',
            "SSHFP": f"4 2 {digest}",
            "TLSA SMIMEA": f"3 1 1 {digest}",
            "DS CDS": f"{n} {algorithm} 2 {digest}",
            "DNSKEY CDNSKEY": f"257 3 {algorithm} {key}",
            "CERT": f"{pick('PGP', '1')} {n} {algorithm} {key}",
            "DHCID OPENPGPKEY": key,
            "ZONEMD": f"{n} 1 2 {digest} {digest}",
            "LOC": f"{' '.join(angles)} {pick('0', '-0.25m', '8848.5m')} {pick('', '25m', '0.5 300m', '0 1 2m')}",
            "HTTPS SVCB": f"{n + 1} {pick(host, '.')} {' '.join(self.chance.sample(parameters, n % 5))}",
            "TYPE65280": rf"\# 32 {digest}",
        }
        return {kind: value for kinds, value in forms.items() for kind in kinds.split()}


def sets_in(text: str, zone: str, **options: bool) -> dict[tuple[Any, Any], tuple[int, set[Any]]]:
    read = zones.from_text(text, zone, relativize=False, **options)
    return {(name, values.rdtype): (values.ttl, set(values)) for name, values in read.iterate_rdatasets()}


def compare_with_dnspython(case: unittest.TestCase, seeds: range) -> None:
    """Requires: there are at most 64 seeds."""
    files, everything = [ZoneFile(seed) for seed in seeds], {}
    with Cluster(1) as cluster:
        for file in files:
            # With this option dnspython reads as BIND does where the SOA has a TTL.
            wanted = sets_in(file.standard, file.name, rfc2308_ttl=bool(file.soa_ttl))
            cluster.ok("dns", "import", file.name, "-", stdin=file.text.encode("latin-1"))
            exported = cluster.ok("dns", "export", file.name)
            case.assertNotRegex(exported, r"IN [A-Z]+ \\#")
            got = sets_in(exported, file.name)
            for key in wanted | got:
                case.assertEqual(got.get(key), wanted.get(key), key)
            everything |= wanted
        host, port = Server(cluster, *(file.name for file in files)).address.split(":")
        for key, values in everything.items():
            (answer,) = queries.udp(messages.make_query(*key, use_edns=0), host, SECONDS_MAX, int(port)).answer
            case.assertEqual((answer.ttl, set(answer)), values, key)
    print(f"{len(files)} zones with {len(everything)} equal record sets")
