"""The members of a cluster over the years, as real processes: lost disks, new addresses and new sizes."""

import json
import select
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path

from cli_case import ASPEN, SECONDS_MAX, STORE, Case, aspen
from forming_cli_test import free_addresses


def until(condition: Callable[[], object], explain: Callable[[], object]) -> None:
    end = time.monotonic() + SECONDS_MAX
    while not condition():
        assert time.monotonic() < end, explain()
        time.sleep(0.2)


class Machine:
    def __init__(self, folder: Path, address: str) -> None:
        self.dir, self.address, self.log = folder, address, folder.with_suffix(".log")
        self.flags: list[str] = []
        self.id = self.ticket = ""
        self.process: subprocess.Popen[bytes] | None = None

    def spawn(self, *how: str) -> None:
        listen = self.address.replace("localhost", "127.0.0.1")
        line = [ASPEN, "node", "--dir", self.dir, "--listen", listen, "--advertise", self.address, *self.flags, *how]
        with self.log.open("w") as log:
            self.process = subprocess.Popen(line, stdout=subprocess.PIPE, stderr=log)

    def is_ready(self, seconds: float = 0) -> bool:
        output = self.process.stdout
        line = select.select([output], [], [], seconds)[0] and output.readline()
        if line:
            self.id, self.ticket = (json.loads(line)[key] for key in ("node_id", "ticket"))
        return bool(line)

    def says(self, *words: str) -> None:
        until(lambda: all(word in self.log.read_text() for word in words), self.log.read_text)

    def kill(self) -> None:
        if self.process:
            self.process.kill()
            self.process.communicate()
        self.process = None

    def wipe(self) -> None:
        self.kill()
        shutil.rmtree(self.dir)


class Lifetime(Case):
    def setUp(self) -> None:
        self.dir = Path(tempfile.mkdtemp(prefix="aspen-cli-test-"))
        self.addCleanup(shutil.rmtree, self.dir)
        (self.dir / "secret").write_text("s" * 32)
        self.addresses = free_addresses(16)
        self.machines: list[Machine] = []

    def add(self, host: str = "127.0.0.1") -> Machine:
        machine = Machine(self.dir / str(len(self.addresses)), self.addresses.pop().replace("127.0.0.1", host))
        self.addCleanup(machine.kill)
        self.machines.append(machine)
        return machine

    def spawn(self, *machines: Machine) -> None:
        listed = [machine.address for machine in self.machines[:3]]
        for machine in machines:
            machine.spawn("--secret-file", str(self.dir / "secret"), "--expect", "3", "--peer", *listed)

    def wait(self, *machines: Machine) -> None:
        for machine in machines:
            self.assertTrue(machine.is_ready(SECONDS_MAX), machine.log.read_text())

    def start(self, *machines: Machine) -> None:
        self.spawn(*machines)
        self.wait(*machines)

    def form(self, voters: int = 3, data: int = 0, host: str = "127.0.0.1") -> list[Machine]:
        machines = [self.add(host) for _ in range(voters + data)]
        for machine in machines[voters:]:
            machine.flags = ["--data-only"]
        self.start(*machines)
        self.ticket = machines[0].ticket
        self.fill()
        return machines

    def fill(self) -> None:
        self.ticket = self.ask("ticket create")
        if STORE:
            self.ask(f"store create {STORE}")
        for line in ("kv put app/k v", "log create l", "log append l r", "store create s", "kv put k w --store s"):
            self.ask(line)
        self.assert_whole()

    def ask(self, line: str, ticket: str = "") -> str:
        result = aspen(*line.split(), "--timeout", "40s", ticket=ticket or self.ticket)
        self.assertEqual(result.returncode, 0, (line, result.stdout, result.stderr))
        return result.stdout.decode().strip()

    def members(self) -> dict[str, str]:
        return {one["node_id"]: one["address"] for one in json.loads(self.ask("status -o json"))["members"]}

    def assert_data(self) -> None:
        self.assertEqual([self.ask(line) for line in ("kv get app/k", "log read l", "kv get k --store s")], list("vrw"))

    def assert_whole(self) -> None:
        until(lambda: self.members() == {one.id: one.address for one in self.machines}, self.members)
        until(lambda: aspen("health", "--strict", ticket=self.ticket).returncode == 0, lambda: self.ask("health"))
        self.assert_data()

    def lone_log_holder(self) -> Machine:
        self.ask("log create lone --replicas 1")
        self.ask("log append lone r")
        info = self.ask("log info lone -o json")
        (holder,) = (machine for machine in self.machines if machine.id in info)
        return holder


class Wipes(Lifetime):
    def replace(self, *machines: Machine, moves: bool = False) -> None:
        for machine in machines:
            machine.wipe()
            machine.address = self.addresses.pop() if moves else machine.address
        self.start(*machines)
        self.assert_whole()

    def test_the_leader_and_then_all_others_by_host_name(self) -> None:
        machines = self.form(data=1, host="localhost")
        leader = json.loads(self.ask("status -o json"))["leader"]
        for machine in sorted(machines, key=lambda one: one.id != leader):
            self.replace(machine)
        machines[0].kill()
        self.assert_data()

    def test_a_listed_member_at_a_new_address(self) -> None:
        self.replace(self.form()[1], moves=True)

    def test_two_of_five_at_once(self) -> None:
        machines = self.form(5)
        self.ask("log remove l")
        for line in ("log create l --replicas 5", "log append l r", "store set s --replicas 5"):
            self.ask(line)
        until(lambda: len(json.loads(self.ask("store list -o json"))["stores"][-1]["nodes"]) == 5, self.members)
        self.assert_whole()
        self.replace(machines[0], machines[4])

    def test_an_unlisted_member_at_a_new_address_waits_for_the_operator(self) -> None:
        machine = self.form(4)[3]
        machine.wipe()
        machine.address = self.addresses.pop()
        self.spawn(machine)
        machine.says(f"aspen member remove {machine.id}")
        self.assertFalse(machine.is_ready())
        self.ask(f"member remove {machine.id}")
        self.wait(machine)
        self.assert_whole()

    def test_an_only_copy_is_not_given_up(self) -> None:
        self.form()
        machine = self.lone_log_holder()
        machine.wipe()
        self.spawn(machine)
        machine.says("lone", f"aspen member remove {machine.id} --force")
        self.assertFalse(machine.is_ready())
        self.assertEqual(set(self.members()), {one.id for one in self.machines})
        self.ask(f"member remove {machine.id} --force")
        self.wait(machine)

    def assert_majority_waits(self, machines: list[Machine]) -> None:
        for machine in machines:
            machine.wipe()
        self.spawn(*machines)
        for machine in machines:
            machine.says("no quorum", f"cannot replace member {machine.id[:8]}", "restore a backup")
            self.assertFalse(machine.is_ready())

    def test_two_of_three(self) -> None:
        self.assert_majority_waits(self.form()[:2])

    def test_all_listed_of_five(self) -> None:
        self.assert_majority_waits(self.form(5)[:3])

    def test_all_voters_beside_a_data_member(self) -> None:
        self.assert_majority_waits(self.form(data=1)[:3])

    def test_all_listed_while_the_rest_is_down(self) -> None:
        machines = self.form(5)
        for machine in machines:
            machine.wipe() if machine in machines[:3] else machine.kill()
        self.start(*machines[:3])
        self.assert_fails(aspen("kv", "get", "app/k", "--timeout", "5s", ticket=self.ticket), 1, "second cluster")
        self.start(*machines[3:])
        for machine in machines:
            machine.says("ERROR", "second cluster")
        for machine in (machines[0], machines[4]):
            health = aspen("health", ticket=machine.ticket)
            self.assertEqual(health.returncode, 1)
            self.assertIn(b"second cluster", health.stdout)
        for machine in machines[3:]:
            machine.wipe()
        self.start(*machines[3:])
        self.ticket = machines[4].ticket
        self.fill()

    def test_all_but_the_identity_and_blobs(self) -> None:
        for machine in self.form(data=1)[2:]:
            machine.kill()
            for path in machine.dir.iterdir():
                if path.name not in ("node", "blobs"):
                    shutil.rmtree(path) if path.is_dir() else path.unlink()
            before = machine.id
            self.start(machine)
            self.assertEqual(machine.id, before)
            self.assert_whole()


class Moves(Lifetime):
    def move(self, addresses: list[str]) -> None:
        for machine, address in zip(self.machines, addresses, strict=True):
            machine.kill()
            machine.address = address
        self.start(*self.machines)

    def test_all_at_new_addresses(self) -> None:
        self.move([self.addresses.pop() for _ in self.form(4, data=1)])
        self.ticket = self.machines[0].ticket
        self.assert_whole()

    def test_swapped_addresses_and_then_with_a_lost_disk(self) -> None:
        first, second, third = self.form()
        self.move([second.address, third.address, first.address])
        self.assert_whole()
        first.wipe()
        self.move([second.address, third.address, first.address])
        self.assert_whole()

    def test_growing_and_shrinking_log_no_error(self) -> None:
        self.form()
        added = [self.add(), self.add(), self.add()]
        added[2].flags = ["--data-only", "--log-format", "json"]
        self.start(*added)
        self.assert_whole()
        for machine in added:
            self.ask(f"member remove {machine.id}")
            self.assertEqual(machine.process.wait(SECONDS_MAX), 1)
            machine.says("was removed")
            machine.wipe()
        for machine in self.machines:
            self.assertNotIn("error", machine.log.read_text().lower())
        self.start(*added)
        self.assert_whole()


class Tickets(Lifetime):
    def join(self, machine: Machine) -> None:
        machine.spawn("--join", self.ticket)
        self.wait(machine)

    def test_they_outlive_all_members_of_a_bootstrapped_cluster(self) -> None:
        founder = self.add()
        founder.spawn("--bootstrap")
        self.wait(founder)
        self.ticket = founder.ticket
        self.join(self.add())
        self.join(self.add("localhost"))
        self.fill()
        tickets = [founder.ticket, *(self.ask(f"ticket create {one}") for one in ("--prefix app/", "--allow kv-read"))]
        revoked = self.ask("ticket create --prefix app/")
        self.ask(f"ticket revoke {revoked}")
        seen = self.dir / "seen"
        with seen.open("w") as output:
            watcher = subprocess.Popen([ASPEN, "watch", "app/w", "--ticket", tickets[1]], stdout=output)
        self.addCleanup(watcher.wait)
        self.addCleanup(watcher.kill)
        until(lambda: (self.ask("kv put app/w before"), "before" in seen.read_text())[1], seen.read_text)
        watcher.send_signal(signal.SIGSTOP)
        for machine in self.machines:
            self.ask(f"member remove {machine.id}")
            machine.wipe()
            self.join(machine)
            self.assert_whole()
        self.ask("kv put app/w after")
        watcher.send_signal(signal.SIGCONT)
        until(lambda: "after" in seen.read_text(), seen.read_text)
        self.assertEqual({self.ask("kv get app/k", ticket) for ticket in tickets}, {"v"})
        self.assert_fails(aspen("kv", "get", "other", ticket=tickets[1]), 1, "PERMISSION_DENIED")
        self.assert_fails(aspen("kv", "get", "app/k", ticket=revoked), 1, "revoked")
        self.join(self.add())
        self.assert_whole()


class Repairs(Lifetime):
    def damage(self, machine: Machine) -> None:
        def segments(text: bytes) -> list[Path]:
            return [path for path in (machine.dir / "journal").iterdir() if text in path.read_bytes()]

        for value in ("to-be-damaged", "after-it", "the-last-one"):
            self.ask(f"kv put other {value}")
        until(lambda: segments(b"the-last-one"), machine.log.read_text)
        machine.kill()
        for path in segments(b"to-be-damaged"):
            path.write_bytes(path.read_bytes().replace(b"to-be-damaged", b"is-now-broken"))
        machine.flags = ["--repair"]

    def test_it_waits_for_the_other_copies(self) -> None:
        damaged, other, _ = self.form()
        before = damaged.id
        self.damage(damaged)
        other.kill()
        self.spawn(damaged)
        damaged.says("the repair waits")
        self.assertFalse((damaged.dir / "damaged").exists())
        self.start(other)
        self.wait(damaged)
        self.assertEqual(damaged.id, before)
        self.assertTrue((damaged.dir / "damaged" / "stores").is_dir())
        self.assert_whole()
        other.kill()
        self.assert_data()

    def test_it_keeps_an_only_copy(self) -> None:
        self.form()
        machine = self.lone_log_holder()
        self.damage(machine)
        self.spawn(machine)
        machine.says("CORRUPT", "has changed nothing", "lone")
        self.assertEqual(machine.process.wait(SECONDS_MAX), 1)
        self.assertFalse((machine.dir / "damaged").exists())


if __name__ == "__main__":
    unittest.main()
