"""Seeded sequences of writes, backups, prunes, rehearsals and disasters on real processes, beside a model.

The model knows the data of each backup, the backups that the policy promises, and every id that was issued.
"""

import contextlib
import copy
import itertools
import random
import socket
import subprocess
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path

import aspen
from running.demo_support import ASPEN, Failure
from members_support import Members, until

STORES = "shop", "mail"
ACTIONS = ("write", "write", "back_up", "back_up_partly", "back_up_partly", "prune", "rehearse", "lose_everything")


@dataclass
class Data:
    keys: dict[str, dict[bytes, bytes]] = field(default_factory=lambda: {name: {} for name in ("", *STORES)})
    records: list[bytes] = field(default_factory=list)
    blobs: dict[str, bytes] = field(default_factory=dict)


@dataclass
class Running:
    members: Members
    history: int
    data: Data


@dataclass
class Backup:
    location: str
    history: int
    data: Data  # without the stores that it omits
    ticket: str


class Scenario:
    def __init__(self, folder: Path, repository: str, seed: int) -> None:
        self.folder, self.repository, self.random = (folder, repository, random.Random(seed))
        self.keep = self.random.choice([1, 1, 2, 3])
        self.stack, self.numbers = contextlib.ExitStack(), itertools.count()
        self.parents: dict[int, int] = {}
        self.backups: list[Backup] = []  # that the repository has
        self.issued: dict[tuple[str, str], set[object]] = defaultdict(set)
        (folder / "secret").write_text(self.random.randbytes(32).hex())

    def run(self, rounds: int) -> None:
        with self.stack:
            self.production = self.found()
            with aspen.connect(self.production.members.ticket) as node:
                for name in STORES:
                    node.create_store(name, timeout=60)
            self.write()
            self.back_up()
            for action in self.random.sample(ACTIONS * rounds, len(ACTIONS) * rounds):
                print(action, flush=True)
                getattr(self, action)()
            for backup in self.backups:
                self.restore(backup).members.stop()

    def new_members(self) -> tuple[Members, int]:
        number = next(self.numbers)
        members = Members(self.folder / f"cluster{number}")
        members.folder.mkdir()
        self.stack.callback(members.stop)
        return members, number

    def found(self) -> Running:
        """Each founding has the same network id."""
        members, number = self.new_members()
        with socket.socket(type=socket.SOCK_DGRAM) as probe:
            probe.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{probe.getsockname()[1]}"
        members.add("--secret-file", str(self.folder / "secret"), "--expect", "1", "--peer", address, listen=address)
        return Running(members, number, Data())

    @staticmethod
    def stores_of(node: aspen.Node, data: Data) -> Iterator[tuple[str, aspen.Store | aspen.Node]]:
        return ((name, node.store(name) if name else node) for name in data.keys)

    def write(self, cluster: Running | None = None) -> None:
        cluster = cluster or self.production
        data = cluster.data
        with aspen.connect(cluster.members.ticket) as node:
            for name, store in self.stores_of(node, data):
                for _ in range(self.random.randint(1, 4)):
                    key, value = (b"k/%d" % self.random.randrange(20), self.random.randbytes(3000))
                    store.kv.put(key, value)
                    data.keys[name][key] = value
                self.issue_ids(name, store)
            data.records.append(self.random.randbytes(500))
            node.event_log("events").append(data.records[-1])
            blob = self.random.randbytes(50_000)
            data.blobs[node.blobs.put(blob)] = blob

    def issue_ids(self, name: str, store: aspen.Store | aspen.Node) -> None:
        with store.kv.grant(60) as lease, store.lock("lock", ttl=60) as held:
            ids = {"lease": int(lease), "token": held.token, "job": store.jobs.submit("kind", 1).id}
        ids |= {"item": store.queue("queue").put("x"), "number": store.sequence("sequence", block=2).next()}
        for kind, one in ids.items():
            assert one not in self.issued[name, kind], f"{kind} {one} of store '{name}' was issued twice"
            self.issued[name, kind].add(one)

    def check(self, cluster: Running) -> None:
        data = cluster.data
        with aspen.connect(cluster.members.ticket) as node:
            for name, store in self.stores_of(node, data):
                assert {each.key: each.value for each in store.kv.range(b"k/")} == data.keys[name], name
            if data.records:
                assert [record.data for record in node.event_log("events").read()] == data.records
            assert {digest: node.blobs.get(digest) for digest in data.blobs} == data.blobs

    def back_up(self, cluster: Running | None = None, omitted: tuple[str, ...] = (), prunes: bool = False) -> None:
        cluster = cluster or self.production
        prunes = prunes or self.random.random() < 0.7
        options = [f"--without-store={name}" for name in omitted] + [f"--keep={self.keep}"] * prunes
        made = cluster.members.json("offsite", "backup", self.repository, *options)
        data = copy.deepcopy(cluster.data)
        for name in omitted:
            del data.keys[name]
        self.backups.append(Backup(made["location"], cluster.history, data, cluster.members.ticket))
        self.compare({cluster.history} if prunes else set())

    def back_up_partly(self) -> None:
        self.write()
        self.back_up(omitted=tuple(self.random.sample(STORES, self.random.choice([1, 1, 2]))))

    def prune(self) -> None:
        self.production.members.json("offsite", "prune", self.repository, "--keep", self.keep)
        self.compare({backup.history for backup in self.backups})

    def compare(self, pruned: set[int]) -> None:
        listed = self.production.members.json("offsite", "list", self.repository)["backups"]
        left = {each["location"] for each in listed if each["state"] != "damaged"}
        for history in {backup.history for backup in self.backups}:
            all_ = [backup for backup in self.backups if backup.history == history]
            promised = all_
            if history in pruned:
                promised = all_[-self.keep :]
                for name in STORES:
                    promised += [backup for backup in all_ if name in backup.data.keys][-1:]
                assert sum(backup.location in left for backup in all_) <= self.keep * (1 + len(STORES))
            assert {backup.location for backup in promised} <= left
        self.backups = [backup for backup in self.backups if backup.location in left]

    def restore(self, backup: Backup, location: str = "", disaster: bool = False) -> Running:
        members, number = self.new_members()
        self.parents[number] = backup.history
        how = ["--restore-from", location or backup.location]
        if disaster and self.random.random() < 0.5:
            how += ["--keep-tickets", "--join", backup.ticket]
        if not disaster:
            members.add(*how)
        elif self.random.random() < 0.5:
            self.restore_with_an_early_kill(members, how)
        else:
            self.restore_with_a_late_kill(members, [*how, "--expect", "2"])
        cluster = Running(members, number, copy.deepcopy(backup.data))
        self.check(cluster)
        return cluster

    def restore_with_an_early_kill(self, members: Members, how: list[str]) -> None:
        directory, files = members.folder / "member0", self.random.randint(1, 8)
        command = [ASPEN, "node", "--dir", str(directory), "--listen", "127.0.0.1:0", *how]
        output = members.folder / "ready"
        with output.open("w") as ready, subprocess.Popen(command, stdout=ready) as first:
            while first.poll() is None and not output.stat().st_size and count_files(directory) < files:
                pass
            first.kill()
        try:
            members.add(*how)
        except Failure as refusal:  # the kill came after the end
            assert "holds a node" in str(refusal)
            members.ticket = members.all[0].start([])["ticket"]

    @staticmethod
    def restore_with_a_late_kill(members: Members, how: list[str]) -> None:
        first = members.add(*how)
        first.kill()
        members.ticket = first.start(how)["ticket"]
        members.add()
        until(lambda: members.run("kv", "put", "restored", "yes").returncode == 0)

    def rehearse(self) -> None:
        copy_ = self.restore(self.random.choice([each for each in self.backups if each.data.records]))
        self.write(copy_)
        if len(copy_.data.keys) > len(STORES) and self.random.random() < 0.5:
            self.back_up(copy_, prunes=True)  # into production's repository, by mistake
        copy_.members.stop()
        self.check(self.production)

    def line_of(self, history: int) -> list[int]:
        """The history and its ancestors, oldest first."""
        return [*self.line_of(self.parents[history]), history] if history in self.parents else [history]

    def lose_everything(self) -> None:
        self.write()
        self.production.members.stop()
        if self.random.random() < 0.5:
            replacement = self.found()
            replacement.data.keys = {"": {}}
            for _ in range(self.keep + 1):
                self.back_up(replacement, prunes=True)
            replacement.members.stop()
        line = self.line_of(self.production.history)
        own = [backup for backup in self.backups if backup.history in line]
        if len(own) == len(self.backups):
            location = self.repository
        else:
            location = own[-1].location
            self.check_that_no_guess_is_silent()
        self.production = self.restore(own[-1], location, disaster=True)
        for name in sorted(set(STORES) - set(self.production.data.keys)):
            last = next(backup for backup in reversed(own) if name in backup.data.keys)
            self.production.members.json("store", "delete", name)
            self.production.members.json("store", "restore", name, "--from", last.location, "--timeout", "1m")
            self.production.data.keys[name] = dict(last.data.keys[name])
        self.check(self.production)
        self.write()

    def check_that_no_guess_is_silent(self) -> None:
        done = self.production.members.run("offsite", "source", self.repository, input="list\n")
        histories = [history for history, _ in itertools.groupby(backup.history for backup in self.backups)]
        if histories == self.line_of(histories[-1]):
            assert done.stdout.startswith("ok") and self.backups[-1].location.rsplit("/")[-1] in done.stderr
        else:
            assert done.stdout.startswith("error INVALID_ARGUMENT"), done.stdout


def count_files(directory: Path) -> int:
    try:
        return len(list(directory.rglob("*")))
    except FileNotFoundError:
        return 0
