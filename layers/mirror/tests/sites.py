"""Clusters with runners, for the tests of mirrors."""

import json
import os
import tempfile
import time
from pathlib import Path
from typing import Any

from layer_case import SECONDS_MAX, STORE, Background, Cluster, Member, until


class Site(Cluster):
    """`enter` is the command that runs a program in its network namespace, where its address is `host`."""

    def __init__(self, size: int = 1, *, host: str = "127.0.0.1", enter: tuple[str, ...] = (), **options: Any) -> None:
        self.host, self.enter = host, enter
        super().__init__(size, **options)

    def add_member(self, *how: str, small_disk: bool = False) -> Member:
        if small_disk:
            return super().add_member(*how, small_disk=True)
        member = Member(self, Path(tempfile.mkdtemp(prefix="member-", dir=self.folder)))
        member.listen = f"{self.host}:0"
        self.ticket = member.start(*(how or ("--join", self.ticket)))
        self.members.append(member)
        return member

    def environment(self, ticket: str | None = None, store: str = STORE) -> dict[str, str]:
        return super().environment(ticket, store) | {"XDG_CACHE_HOME": str(self.folder), "TMPDIR": str(self.folder)}

    def runner(self, *options: str, ticket: str | None = None) -> Background:
        program = self.start("mirror", "run", "-o", "json", *options, ticket=ticket)
        self.id = json.loads(program.line())["id"]
        return program

    def export(self, *what: str) -> str:
        return self.ok("mirror", "ticket", *what).strip()

    def mirror(self, name: str, source: "Site", kind: str, of: str, *options: str) -> str:
        """Returns the source's ticket."""
        ticket = source.export(kind, of)
        self.ok("mirror", "add", name, "--from", ticket, kind, of, *options)
        return ticket

    def report(self, name: str) -> dict[str, Any]:
        return next(each for each in self.json("mirror", "list")["mirrors"] if each["name"] == name)

    def until(self, name: str, state: str, cause: str = "", seconds: float = SECONDS_MAX) -> dict[str, Any]:
        last: dict[str, Any] = {}

        def reached() -> bool:
            last.update(self.report(name))
            return last["state"] == state and cause in last["cause"]

        try:
            until(reached, seconds)
        except AssertionError:
            raise AssertionError(f"not {state} with `{cause}`: {last}") from None
        return last

    def synced(self, name: str, seconds: int = 100) -> dict[str, Any]:
        done = self.run("mirror", "wait", name, "--timeout", f"{seconds}s", "-o", "json")
        assert done.returncode == 0, self.report(name)
        return dict(json.loads(done.stdout))

    def write(self, values: dict[str, str | None]) -> int:
        """In one transaction. Returns its revision."""
        steps = [{"delete": key} if value is None else {"put": key, "value": value} for key, value in values.items()]
        return int(self.json("kv", "txn", "-", stdin=json.dumps({"then": steps}).encode())["revision"])

    def keys(self, prefix: str) -> dict[str, str]:
        entries = self.json("kv", "list", "--prefix", prefix, "--timeout", "100s")["entries"]
        return {each["key"].removeprefix(prefix): each["value"] for each in entries}

    def records(self, log: str) -> list[str]:
        return self.ok("log", "read", log).splitlines()

    def append(self, log: str, records: list[str]) -> None:
        self.ok("log", "append", log, stdin="".join(f"{each}\n" for each in records).encode())

    def forget_history(self) -> None:
        self.ok("kv", "compact", self.write({"compacted": os.urandom(4).hex()}))

    def log(self, name: str) -> dict[int, str]:
        """The records by offset."""
        lines = (line.split(maxsplit=1) for line in self.ok("log", "read", name, "--offsets").splitlines())
        return {int(offset): record for offset, record in lines}

    def cursors(self, log: str) -> dict[str, int]:
        return {each["cursor"]: each["offset"] for each in self.json("log", "cursor", log)["cursors"]}

    def expiries(self, prefix: str) -> dict[str, float]:
        """When the keys that have a lease expire, in Unix seconds."""
        entries = self.json("kv", "list", "--prefix", prefix)["entries"]
        ends = {
            each["lease"]: time.time() + each["remaining_ns"] / 1e9 for each in self.json("lease", "list")["leases"]
        }
        return {each["key"].removeprefix(prefix): ends.get(each["lease"], 0) for each in entries if each.get("lease")}

    def pins(self, prefix: str) -> set[str]:
        names = (pin.partition("@")[0] for blob in self.json("blob", "list")["blobs"] for pin in blob["pins"])
        return {name.removeprefix(prefix) for name in names if name.startswith(prefix)}

    def documents(self, prefix: str) -> dict[str, list[str]]:
        """Their heads."""
        listed = json.loads(self.ok("docs", "list", json.dumps({"prefix": prefix})))["documents"]
        return {each["name"].removeprefix(prefix): each["heads"] for each in listed}
