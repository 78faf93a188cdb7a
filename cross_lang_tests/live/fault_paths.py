"""Faults of single paths, for fault_rows.py."""

import json
import signal
import threading
import time

from conftest import PYTHON, ROOT, SOURCES
from fault_support import MEMBERS, ROLES, FaultWorld


def add_slow_clients(world: FaultWorld) -> None:
    """They reach each member over a second device of 2 Mbit/s. The members' own network stays idle."""
    far = world.network.add_host("far")
    for number, member in enumerate(MEMBERS):
        near = f"10.7.{number}.1"
        world.shell(member, f"ip link add slow type veth peer name eth{number} netns {far}",
                    f"ip address add {near}/24 dev slow", "ip link set slow up")  # fmt: skip
        world.shell("far", f"ip address add 10.7.{number}.2/24 dev eth{number}", f"ip link set eth{number} up",
                    f"ip route add {world.network.public[member]} via {near}")  # fmt: skip
    world.start("far", PYTHON, "-B", f"{SOURCES}/fault_slow_clients.py")
    world.answer("far")
    for member in MEMBERS:
        world.shell(member, "tc qdisc add dev slow root tbf rate 2mbit burst 10k limit 1500k")
    world.ask("host", "note_terms")
    world.ask("far", "read")


def make_port_stale(world: FaultWorld) -> None:
    """Whatever the client sends to a member from a port that it has now is lost."""
    ports = {line.split()[3].rpartition(":")[2] for line in world.output("client", "ss", "-Huan").splitlines()}
    members = ", ".join(world.network.public[member] for member in MEMBERS)
    rule = f"ip saddr {world.network.public['client']} ip daddr {{ {members} }} udp sport {{ {', '.join(ports)} }} drop"
    world.output("hub", "nft", f"table ip hub {{\nchain forward {{ type filter hook forward priority 0; {rule}; }}\n}}")


def lengthen_paths(world: FaultWorld, role: str) -> None:
    """Adds 80 ms to all that the role sends."""
    world.shell("hub", "ip tuntap add tun0 mode tun", "ip link set tun0 up", "ip route add default dev tun0 table 100",
                "for name in all tun0; do echo 0 >/proc/sys/net/ipv4/conf/$name/rp_filter; done")  # fmt: skip
    world.start("hub", PYTHON, "-B", f"{ROOT}/torture/delay_proxy.py", "tun0")
    shape = {"delay_ms": 80, "jitter_ms": 0, "duplicate": 0}
    print(json.dumps(shape), file=world.processes["hub"].stdin, flush=True)
    while "LOWER_UP" not in world.output("hub", "ip", "link", "show", "tun0"):
        time.sleep(0.05)
    world.shell("hub", f"ip rule add iif v{ROLES.index(role) + 1} table 100")


def starve(world: FaultWorld, role: str) -> None:
    """The process runs for 4 ms in every 16, until it ends."""
    process = world.processes[role]

    def share_the_processor() -> None:
        while process.poll() is None:
            process.send_signal(signal.SIGSTOP)
            time.sleep(0.012)
            process.send_signal(signal.SIGCONT)
            time.sleep(0.004)

    threading.Thread(target=share_the_processor, daemon=True).start()
