"""A home network in namespaces, with no link to the machine's own.

    a, b, c, d (192.168.50.11 to .14) --- bridge `lan` [router, with NAT] `wan` (11.0.0.1) --- outside (11.0.0.2)

The outside addresses look public because miniupnpd refuses reserved ones.
"""

import json
import os
import select
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "torture"))

from network import PREFIX, command, sweep  # type: ignore[import-not-found]  # noqa: E402

ASPEN = ROOT / "build/release/bin/aspen"
COUNTERPARTS = ROOT / "build/counterparts"
HOSTS = "abcd"
ROUTER_RULES = """
flush ruleset
table inet filter {
  chain miniupnpd {}
  chain prerouting_miniupnpd {}
  chain postrouting_miniupnpd {}
  chain forward { type filter hook forward priority 0; jump miniupnpd; iifname "wan" ct state new drop; }
  chain prerouting { type nat hook prerouting priority -100; jump prerouting_miniupnpd; }
  chain postrouting { type nat hook postrouting priority 100; jump postrouting_miniupnpd; oifname "wan" masquerade; }
}
"""
# Counts what a host sends to anything but these two networks.
HOST_RULES = """
table ip watch {
  counter strays {}
  counter multicast {}
  chain output {
    type filter hook output priority 0;
    udp dport 53 counter name strays
    ip daddr 224.0.0.0/4 counter name multicast return
    ip daddr != { 192.168.50.0/24, 127.0.0.0/8, 11.0.0.0/24 } counter name strays
  }
}
"""


def eventually(condition: Callable[[], object], seconds: float = 30) -> None:
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, f"not within {seconds} s"
        time.sleep(0.2)


def read_json(process: subprocess.Popen[bytes]) -> Any:
    assert process.stdout is not None and select.select([process.stdout], [], [], 60)[0], "no output within 60 s"
    return json.loads(process.stdout.readline())


def stop(*processes: subprocess.Popen[bytes]) -> None:
    for process in processes:
        process.terminate()
    for process in processes:
        process.wait(30)


class Home:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.addresses: dict[str, str] = {}
        self.started: list[subprocess.Popen[bytes]] = []

    def space(self, host: str) -> str:
        return f"{PREFIX}-{os.getpid()}-home_{host}"

    def inside(self, host: str, *words: object) -> list[str]:
        return ["ip", "netns", "exec", self.space(host), *map(str, words)]

    def ip(self, host: str, *lines: str) -> None:
        command("ip", "-n", self.space(host), "-batch", "-", given="\n".join(lines) + "\n")

    def up(self) -> None:
        sweep()
        for host in ("router", "outside", *HOSTS):
            command("ip", "netns", "add", self.space(host))
            self.ip(host, "link set lo up")
        self.ip("router", "link add lan type bridge mcast_snooping 0", "address add 192.168.50.1/24 dev lan")
        self.ip("router", f"link add wan type veth peer name eth0 netns {self.space('outside')}")
        self.ip("router", "address add 11.0.0.1/24 dev wan", "link set lan up", "link set wan up")
        self.ip("outside", "address add 11.0.0.2/24 dev eth0", "link set eth0 up")
        command(*self.inside("router", "sh", "-c", "echo 1 >/proc/sys/net/ipv4/ip_forward"))
        self.reset_router()
        for number, host in enumerate(HOSTS, 11):
            self.ip("router", f"link add v{host} type veth peer name eth0 netns {self.space(host)}")
            self.ip("router", f"link set v{host} master lan up")
            self.move(host, number)
            command(*self.inside(host, "nft", "-f", "-"), given=HOST_RULES)

    def down(self) -> None:
        for process in self.started:
            process.kill()
            process.wait()
        for host in ("router", "outside", *HOSTS):
            subprocess.run(["ip", "netns", "delete", self.space(host)], stderr=subprocess.DEVNULL)

    def reset_router(self) -> None:
        command(*self.inside("router", "nft", "-f", "-"), given=ROUTER_RULES)

    def move(self, host: str, number: int) -> None:
        self.addresses[host] = f"192.168.50.{number}"
        self.ip(host, "address flush dev eth0", f"address add {self.addresses[host]}/24 dev eth0", "link set eth0 up")
        self.ip(host, "route replace default via 192.168.50.1")
        for other in ("router", *self.addresses):
            self.ip(other, "neighbour flush all")

    def packets(self, host: str, counter: str) -> int:
        listed = json.loads(command(*self.inside(host, "nft", "-j", "list", "counter", "ip", "watch", counter)))
        return int(listed["nftables"][-1]["counter"]["packets"])

    def start(self, host: str, *words: object) -> subprocess.Popen[bytes]:
        self.started.append(subprocess.Popen(self.inside(host, *words), stdout=subprocess.PIPE, bufsize=0))
        return self.started[-1]

    def member(self, host: str, *flags: object) -> subprocess.Popen[bytes]:
        listen = f"{self.addresses[host]}:7000"
        return self.start(host, ASPEN, "node", "--dir", self.folder / host, "--listen", listen, "--log", "info", *flags)

    def try_aspen(self, host: str, ticket: str, *words: object) -> subprocess.CompletedProcess[str]:
        line = self.inside(host, ASPEN, *words, "--ticket", ticket)
        return subprocess.run(line, capture_output=True, text=True, timeout=120)

    def aspen(self, host: str, ticket: str, *words: object) -> str:
        done = self.try_aspen(host, ticket, *words, "--timeout", "90s")
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()
