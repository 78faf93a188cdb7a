"""Three members, a host and a client, each in its own network namespace, with a hub that can cut any pair.

The members run with torture's fault shim, which can delay their syncs and shift their clocks. It gives
every process the socket buffers of a stock kernel.
"""

import itertools
import json
import os
import select
import shutil
import signal
import threading
from collections.abc import Collection
from pathlib import Path
from typing import Any

from conftest import PYTHON, SOURCES, interrupt
from running.demo_support import ASPEN
from nat_support import NatNetwork, World  # type: ignore[attr-defined]

# isort: split
from fault_shim import HUNG as HUNG  # type: ignore[import-not-found]  # nat_support has put torture/ on the path
from fault_shim import FaultSwitch, build_preload

MEMBERS = ("leader", "follower", "follower2")
ROLES = (*MEMBERS, "host", "client")
ANSWER_SECONDS_MAX = 150
RELEASE = "13e3133"
RELEASE_BUILD = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache", "aspen/releases", RELEASE, "build")


def both_ways(one: str, other: str) -> list[tuple[str, str]]:
    return [(one, other), (other, one)]


class NumberedNetwork(NatNetwork):  # type: ignore[misc]
    """One process can have several of these at once. Their links have veth's MTU of 1,500."""

    numbers = itertools.count()
    sweeping = threading.Lock()

    def __init__(self) -> None:
        super().__init__(dict.fromkeys(ROLES, "open"))
        self.number = next(self.numbers)

    def namespace(self, host: str) -> str:
        return f"{super().namespace(host)}_{self.number}"

    def up(self) -> None:
        with self.sweeping:  # or two threads would delete the same abandoned namespace
            super().up()

    def add_host(self, host: str) -> str:
        """Returns its namespace, which has no link yet."""
        return str(self._add(self.namespace(host), routes=False))


class FaultWorld(World):
    """The roles in `released` run RELEASE. The host and the client are programs/fault_host.py and fault_client.py."""

    def __init__(self, directory: Path, released: Collection[str] = ()) -> None:
        super().__init__(directory, {})
        self.network = NumberedNetwork()
        self.released = released
        self.preload = build_preload(directory)
        self.faults = {member: FaultSwitch(directory / f"{member}.faults") for member in MEMBERS}
        self.environment.pop("ASPEN_DEFAULTS", None)
        self.environment["LD_PRELOAD"] = str(self.preload)

    def __exit__(self, *_: object) -> None:
        super().__exit__()
        for member in MEMBERS:
            shutil.rmtree(self.directory / member, ignore_errors=True)

    def start(self, host: str, *words: str) -> None:
        """Standard error goes to a file, since several worlds run at once."""
        program, *arguments = words
        if host in self.released:
            program = str(RELEASE_BUILD / {ASPEN: "release/bin/aspen", PYTHON: "package/bin/python"}[program])
        launcher = self.faults[host].preloaded(self.preload) if host in MEMBERS else []
        command = [*launcher, program, *arguments]
        super().start(host, "sh", "-c", 'exec "$@" 2>>"$0"', f"{self.directory}/{host}.log", *command)

    def start_all(self, *member_flags: str, **client_options: object) -> None:
        # The oldest member founds the cluster, so that all support its cluster version.
        founder, *others = sorted(MEMBERS, key=lambda member: member not in self.released)
        ticket = self.start_member(founder, "--bootstrap", *member_flags)
        for member in others:
            self.start_member(member, "--join", ticket, *member_flags)
        self.environment["ASPEN_TICKET"] = ticket
        self.start_program("host", listen="0.0.0.0:7000")
        self.environment["ASPEN_TICKET"] = self.ask("host", "ticket_of_all_members")
        self.start_program("client", **client_options)
        self.ask("host", "make_leader", self.ids["leader"])
        for role in (*MEMBERS, "host"):
            self.wait_for_path("client", role, "direct")

    def start_program(self, role: str, **options: object) -> None:
        self.start(role, PYTHON, "-B", f"{SOURCES}/fault_{role}.py", json.dumps(options))
        self.ids[role] = self.answer(role)

    def answer(self, host: str) -> Any:
        assert select.select([self.processes[host].stdout], [], [], ANSWER_SECONDS_MAX)[0], f"the {host} hangs"
        return super().answer(host)

    def shell(self, host: str, *lines: str) -> None:
        self.output(host, "sh", "-ec", "\n".join(lines))

    def cut(self, ways: Collection[tuple[str, str]], verdict: str = "drop") -> None:
        """From now on the hub stops the packets of these (from, to) pairs, and no others."""
        address = self.network.public
        rules = "".join(f"ip saddr {address[a]} ip daddr {address[b]} {verdict}; " for a, b in ways)
        chain = f"chain forward {{ type filter hook forward priority 0; {rules}}}"
        self.output("hub", "nft", f"table ip hub\ndelete table ip hub\ntable ip hub {{\n{chain}\n}}")

    def heal(self) -> None:
        self.cut([])

    def pause(self, role: str) -> None:
        interrupt(self.processes[role], signal.SIGSTOP)

    def resume(self, role: str) -> None:
        self.processes[role].send_signal(signal.SIGCONT)

    def change_address(self, role: str) -> None:
        subnet = self.network.public[role].rpartition(".")[0]
        self.output(role, "ip", "-4", "address", "flush", "dev", "eth0")
        self.output(role, "ip", "address", "add", f"{subnet}.3/24", "dev", "eth0")
        self.output(role, "ip", "route", "replace", "default", "via", f"{subnet}.1")
        self.network.public[role] = self.network.private[role] = f"{subnet}.3"
