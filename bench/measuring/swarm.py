"""Hundreds of real nodes of aspen or of memberlist, 16 to a process, around three members or seeds.

Both programs have these commands:

    work --count N    Runs N workers, which leave when standard input ends. For each line there, it prints `ids`, of
                      those that have started; `live`, how many workers each takes for live; and since the last line
                      `failed`, the workers that any took for dead, and `errors`, the operations that it repeated.
    call              Joins, calls every worker, leaves, and prints how many answered.
    visit --count N   N clients in turn join, call one worker and leave.
"""

import math
import time
from abc import ABC, abstractmethod
from pathlib import Path

from measuring.clusters import MEMBERS, Aspen, free_ports

from measuring.harness import Process, Trial, program

NODES_PER_PROCESS = 16
LOOK_SECONDS = 0.2


def packets_sent() -> int:
    """In this network namespace, of every protocol."""
    return int(Path("/proc/self/net/dev").read_text().partition("lo:")[2].split()[9])


class Swarm(ABC):
    def __init__(self, trial: Trial, nodes_program: str, target: str) -> None:
        self.trial, self.program, self.target = trial, nodes_program, target
        self.workers: dict[Process, int] = {}  # how many each runs
        self.running: set[str] = set()
        self.wrongly_failed: set[str] = set()
        self.errors = 0
        self.ended_cpu_seconds = 0.0

    @abstractmethod
    def restart_members(self) -> None:
        """Kills all three, and starts them again."""

    @abstractmethod
    def member_pids(self) -> list[int]: ...

    @abstractmethod
    def member_cpu_seconds(self) -> float: ...

    def start(self, command: str, **options: object) -> Process:
        return self.trial.start([self.program, command], None, target=self.target, **options)

    def add(self, count: int) -> None:
        for first in range(0, count, NODES_PER_PROCESS):
            part = min(NODES_PER_PROCESS, count - first)
            self.workers[self.start("work", count=part)] = part

    def remove(self, process: Process, *, orderly: bool) -> int:
        """Returns how many workers it ran."""
        if orderly:
            assert process.popen.stdin is not None
            process.popen.stdin.close()
            process.lines.get(timeout=process.patience)  # the end of its output
        self.ended_cpu_seconds += process.sample()
        process.end()
        return self.workers.pop(process)

    def size(self) -> int:
        return sum(self.workers.values())

    def cpu_seconds(self) -> float:
        return self.ended_cpu_seconds + self.member_cpu_seconds() + sum(one.sample() for one in self.workers)

    def look(self) -> bool:
        """Waits a moment. True if every worker then takes as many for live as there are."""
        time.sleep(LOOK_SECONDS)
        for process in self.workers:
            process.resume()
        reports = [process.read() for process in self.workers]
        self.running = {node for report in reports for node in report["ids"]}
        for report in reports:
            self.wrongly_failed |= self.running.intersection(report["failed"])
            self.errors += report["errors"]
        return {live for report in reports for live in report["live"]} == {self.size()}

    def recover(self, steady: float, patience: float) -> tuple[float, float]:
        """Seconds until the views are right for good, and until a new client has an answer from every worker."""
        began = time.monotonic()
        right = answered = math.inf
        caller = None
        while time.monotonic() - began < min(max(right, answered), patience) + steady:
            right = min(right, time.monotonic() - began) if self.look() else math.inf
            if caller and not caller.lines.empty():
                answered = time.monotonic() - began if caller.read() == self.size() else math.inf
                caller = None
            if not caller and answered == math.inf and right < math.inf:
                caller = self.start("call")
        if caller:
            caller.end()
        return right, answered


class AspenSwarm(Swarm):
    def __init__(self, trial: Trial, build: str) -> None:
        nodes_program = program(f"{build}/bin/mesh_nodes", "make build")
        self.cluster = trial.enter_context(Aspen(build, trial.directory))
        super().__init__(trial, nodes_program, Path(self.cluster.ticket_of(MEMBERS - 1)).read_text())

    def restart_members(self) -> None:
        self.ended_cpu_seconds += self.member_cpu_seconds()
        for member in range(MEMBERS):
            self.cluster.kill(member)
        for member in range(MEMBERS):
            self.cluster.start_member(member, wait=False)

    def member_pids(self) -> list[int]:
        return [process.pid for process in self.cluster.processes]

    def member_cpu_seconds(self) -> float:
        return float(self.cluster.cpu_seconds())


class MemberlistSwarm(Swarm):
    def __init__(self, trial: Trial, nodes_program: str) -> None:
        self.ports = free_ports(MEMBERS)
        super().__init__(trial, nodes_program, ",".join(f"127.0.0.1:{port}" for port in self.ports))
        self.seeds: list[Process] = []
        self.restart_members()

    def restart_members(self) -> None:
        self.ended_cpu_seconds += self.member_cpu_seconds()
        while self.seeds:
            self.seeds.pop().end()
        for port in self.ports:
            self.seeds.append(self.start("seed", port=port))
            self.seeds[-1].read()

    def member_pids(self) -> list[int]:
        return [seed.popen.pid for seed in self.seeds]

    def member_cpu_seconds(self) -> float:
        return sum(seed.sample() for seed in self.seeds)
