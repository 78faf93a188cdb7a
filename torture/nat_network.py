"""An internet of network namespaces, whose hosts are open or behind nftables NATs.

    hub (routes) --- an open host
                 --- a gateway (wan, lan) --- the host behind it

A gateway drops what it did not ask for, as home routers do. "cone" keeps the host's port for all destinations
(port-restricted), and "symmetric" picks a random one for each.
"""

import os
import shutil
import subprocess
from collections.abc import Mapping

from network import PREFIX, NetworkError, command, sweep

GATEWAY_RULES = """table ip gateway {{
chain postrouting {{ type nat hook postrouting priority 100; oifname "wan" masquerade {flags}; }}
chain input {{ type filter hook input priority 0; iifname "wan" ct state new drop; }}
chain forward {{ type filter hook forward priority 0; iifname "wan" ct state new drop; }}
}}
"""
MASQUERADE_FLAGS = {"cone": "", "symmetric": "fully-random"}


def why_unavailable() -> str | None:
    """What keeps this process from making such a network."""
    if os.geteuid() != 0:
        return "network namespaces need root"
    if missing := [tool for tool in ("ip", "nft") if not shutil.which(tool)]:
        return f"{' and '.join(missing)} not found; run scripts/setup"
    probe = ["unshare", "--net", "nft", "-f", "-"]
    try:
        command(*probe, given=GATEWAY_RULES.format(flags="fully-random"))
    except NetworkError as error:
        return f"this kernel or container allows no NAT in a namespace: {error}"
    return None


class NatNetwork:
    """`classes` maps each host's name, which has no hyphen, to "open", "cone" or "symmetric"."""

    def __init__(self, classes: Mapping[str, str]) -> None:
        self.classes = dict(classes)
        self.public = {host: f"198.18.{i}.2" for i, host in enumerate(classes, 1)}
        self.private = {
            host: self.public[host] if kind == "open" else f"192.168.{i}.2"
            for i, (host, kind) in enumerate(classes.items(), 1)
        }
        self.made: list[str] = []

    def namespace(self, host: str) -> str:
        return f"{PREFIX}-{os.getpid()}-{host}"

    def gateway(self, host: str) -> str:
        return self.namespace(f"{host}_gateway")

    def inside(self, host: str) -> list[str]:
        """What a command line must begin with to run on the host."""
        return ["ip", "netns", "exec", self.namespace(host)]

    def up(self) -> None:
        sweep()
        hub = self._add(self.namespace("hub"), routes=True)
        for i, (host, kind) in enumerate(self.classes.items(), 1):
            space = self._add(self.namespace(host), routes=False)
            if kind == "open":
                self._wire(hub, f"v{i}", space, "eth0", self.public[host])
                continue
            gateway = self._add(self.gateway(host), routes=True)
            self._wire(hub, f"v{i}", gateway, "wan", self.public[host])
            self._wire(gateway, "lan", space, "eth0", self.private[host])
            rules = GATEWAY_RULES.format(flags=MASQUERADE_FLAGS[kind])
            command("ip", "netns", "exec", gateway, "nft", "-f", "-", given=rules)

    def block(self, *pairs: tuple[str, str]) -> None:
        """From now on the hub drops packets between these pairs of hosts, and no others."""
        ways = [way for pair in pairs for way in (pair, pair[::-1])]
        drops = "".join(f"ip saddr {self.public[a]} ip daddr {self.public[b]} drop; " for a, b in ways)
        chain = f"chain forward {{ type filter hook forward priority 0; {drops}}}"
        rules = f"table ip hub\ndelete table ip hub\ntable ip hub {{\n{chain}\n}}\n"
        command(*self.inside("hub"), "nft", "-f", "-", given=rules)

    def down(self) -> None:
        while self.made:
            subprocess.run(["ip", "netns", "delete", self.made.pop()], stderr=subprocess.DEVNULL, check=False)

    def _add(self, space: str, *, routes: bool) -> str:
        command("ip", "netns", "add", space)
        self.made.append(space)
        command("ip", "-n", space, "link", "set", "lo", "up")
        if routes:
            command("ip", "netns", "exec", space, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
        return space

    @staticmethod
    def _wire(router: str, router_link: str, space: str, link: str, address: str) -> None:
        """Gives `space` the address, and a default route through `router`."""
        via = address.removesuffix("2") + "1"
        command("ip", "link", "add", router_link, "netns", router, "type", "veth", "peer", "name", link, "netns", space)
        for where, device, own in (router, router_link, via), (space, link, address):
            steps = f"address add {own}/24 dev {device}\nlink set {device} up\n"
            command("ip", "-n", where, "-batch", "-", given=steps)
        command("ip", "-n", space, "route", "add", "default", "via", via)
