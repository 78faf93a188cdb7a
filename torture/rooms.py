"""The processes of outputs.py in a cluster: a host in Go, a host in Node, two readers and a driver."""

import json
import os
from functools import partial
from pathlib import Path
from typing import Any

HOSTS = ("gohost", "nodehost")
READERS = ("reader1", "reader2")
DRIVER = "driver"
START_SECONDS_MAX = 120


class Rooms:
    def __init__(self, cluster: Any) -> None:
        self.cluster = cluster
        self.ledger = os.path.join(cluster.directory, "outputs.ledger")
        self.versions = dict.fromkeys(HOSTS, 1)

    def start(self, name: str, *arguments: str) -> None:
        tools = self.cluster.tools
        if name in HOSTS:
            version = self.versions[name]
            compatible = [version - 1] if version % 3 == 0 else []
            program = [tools["go"], "host"] if name == HOSTS[0] else ["node", tools["room_host"]]
            command = [*program, self.cluster.ticket, self.ledger, *map(str, [version, *compatible])]
        elif name in READERS:
            command = self.cluster.application("outputs", "read", self.ledger, name)
        else:
            command = self.cluster.application("outputs", "drive", self.ledger, *arguments, tools["go"])
        self.cluster.start_load(name, ["env", "ASPEN_DEFAULTS=0.5", *command])

    def is_ready(self, name: str) -> bool:
        log = Path(self.cluster.directory, f"{name}.log").read_text(errors="replace")
        return f"ready {self.cluster.loads[name].pid}\n" in log

    def start_and_wait(self, name: str, *arguments: str) -> None:
        self.start(name, *arguments)
        self.cluster.wait(partial(self.is_ready, name), START_SECONDS_MAX, f"{name} has not started")

    def begin(self, seed: int) -> None:
        for name in *HOSTS, *READERS:
            self.start_and_wait(name)
        self.start_and_wait(DRIVER, str(seed))

    def end_calm(self) -> None:
        with open(self.ledger, "a") as ledger:
            ledger.write(json.dumps({"kind": "faults"}) + "\n")

    def stall_switch(self, reader: str) -> Path:
        return Path(f"{self.ledger}.{reader}")

    def deploy_in_order(self) -> None:
        """Leaves one host, which may replay nothing of the others."""
        self.cluster.end_load([DRIVER])
        self.cluster.end_load(HOSTS)
        self.versions[HOSTS[0]] = max(self.versions.values()) + 2
        self.start_and_wait(HOSTS[0])

    def check_arguments(self) -> list[str]:
        return [self.ledger, *(str(self.cluster.loads[reader].pid) for reader in READERS)]

    def end(self) -> None:
        self.cluster.end_load([HOSTS[0]])
        self.cluster.end_load(READERS)
