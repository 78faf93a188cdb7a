"""The table of faults, and how a row runs. The table of capabilities is in programs/fault_capabilities.py."""

import itertools
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import NamedTuple, cast

import pytest
from fault_paths import add_slow_clients, lengthen_paths, make_port_stale, starve
from fault_support import HUNG, MEMBERS, ROLES, FaultWorld, both_ways

ROWS_AT_ONCE = 7
STARTING = threading.Semaphore(2)  # staggers the rows, whose starts would starve the running ones


class Fault(NamedTuple):
    name: str
    begin: Callable[[FaultWorld], None]
    end: Callable[[FaultWorld], None] | None = None  # None: it never heals
    seconds: float = 12  # longer than the leases of locks and jobs
    suspends: tuple[str, ...] = ()  # capabilities that need one of these are checked only after the end
    without: tuple[str, ...] = ()  # running work that need not survive
    member_flags: tuple[str, ...] = ()
    released: tuple[str, ...] = ()  # roles that run the previous release
    verify: Callable[[FaultWorld], list[str]] = lambda _: []  # further failures, after `seconds` of the fault

    def __str__(self) -> str:
        return self.name


def cut(name: str, ways: list[tuple[str, str]], verdict: str = "drop") -> Fault:
    flags = ("--defaults", "0.4") if set(ways[0]) == {"host", "client"} else ()
    return Fault(name, lambda world: world.cut(ways, verdict), member_flags=flags)


def pause(role: str) -> Fault:
    return Fault(f"pause-{role}", lambda world: world.pause(role), lambda world: world.resume(role), seconds=20)


def cut_everything(world: FaultWorld) -> None:
    world.cut(list(itertools.permutations(ROLES, 2)))


def sick_disk(name: str, role: str, sync_seconds: float) -> Fault:
    def begin(world: FaultWorld) -> None:
        world.faults[role].delay_syncs(sync_seconds)

    def verify(world: FaultWorld) -> list[str]:
        sick = world.ids[role]
        leaders = world.ask("host", "leaders")
        failures = [f"the sick member leads the {what}" for what, leader in leaders.items() if leader == sick]
        health = world.aspen("client", "health").stdout
        if not any(sick[:8] in line and "disk" in line for line in health.splitlines()):
            failures.append(f"health does not name the disk of {sick[:8]}: {health!r}")
        return failures

    return Fault(f"{name}-{role}", begin, seconds=20, verify=verify)


def slow_all_disks(world: FaultWorld) -> None:
    world.ask("host", "note_terms")
    for member in MEMBERS:
        world.faults[member].delay_syncs(0.2)


def wrong_clock(name: str, role: str, hours: int) -> Fault:
    def begin(world: FaultWorld) -> None:
        world.ask("host", "set_timers", "before")
        world.faults[role].shift_clock(hours * 3600)

    def verify(world: FaultWorld) -> list[str]:
        world.ask("host", "set_timers", "during")
        failures = list(world.ask("host", "timer_failures"))
        sick = world.ids[role]
        if f"clock of member {sick[:8]}" not in world.aspen("client", "health").stdout:
            failures.append("health does not name the clock")
        if hours > 0 and sick in world.ask("host", "leaders").values():
            failures.append("the member whose clock is ahead leads, and would refuse valid tickets")
        return failures

    return Fault(f"{name}-{role}", begin, verify=verify)


def cuts_in_turn() -> Fault:
    """One follower loses the other members, and soon after its return the second one does. Clients reach all."""

    def isolate(world: FaultWorld, role: str) -> None:
        world.cut([way for other in MEMBERS if other != role for way in both_ways(role, other)], "drop")

    def take_turns(world: FaultWorld) -> list[str]:
        isolate(world, "follower")
        time.sleep(9)
        world.heal()
        time.sleep(5)
        isolate(world, "follower2")
        time.sleep(20)
        return []

    return Fault("cuts-in-turn", lambda _: None, seconds=21, verify=take_turns)


SICK_ROLES = ("leader", "follower")
PAIRS = [*itertools.combinations(("leader", "follower", "host", "client"), 2), ("follower", "follower2")]
LEASED_TO_HOST = ("slow actor call", "slow daemon request", "slow job")
FAULTS = [
    Fault("no-fault", lambda _: None, seconds=1),
    cut("cut-beyond-silence-timeout", both_ways("host", "client"))._replace(seconds=35),
    pause("leader"),
    pause("follower"),
    pause("host")._replace(suspends=("host",), without=(*LEASED_TO_HOST, "new client")),
    Fault("outage", cut_everything, FaultWorld.heal, seconds=5, suspends=("host", "members"), without=("new client",)),
    Fault("host-changes-address", lambda world: world.change_address("host"), seconds=16),
    cut("reject-leader-and-client", both_ways("leader", "client"), "reject"),
    *(cut(f"cut-{a}-and-{b}", both_ways(a, b)) for a, b in PAIRS),
    *(cut(f"cut-{a}-to-{b}", [(a, b)]) for pair in PAIRS for a, b in both_ways(*pair)),
    cuts_in_turn(),
    Fault("slow-clients", add_slow_clients, seconds=20, verify=lambda world: world.ask("host", "changed_terms")),
    Fault("stale-nat-entry", make_port_stale, seconds=5, suspends=("host", "members")),
    *(Fault(f"longer-paths-{role}", partial(lengthen_paths, role=role)) for role in ("leader", "client")),
    *(Fault(f"starved-{role}", partial(starve, role=role)) for role in ("leader", "host")),
    *(sick_disk("slow-disk", role, 1) for role in SICK_ROLES),
    *(sick_disk("hung-disk", role, HUNG) for role in SICK_ROLES),
    Fault("all-disks-slow", slow_all_disks, seconds=20, verify=lambda world: world.ask("host", "changed_terms")),
    *(wrong_clock("clock-ahead", role, 8) for role in SICK_ROLES),
    *(wrong_clock("clock-behind", role, -8) for role in SICK_ROLES),
]


class Outcome(NamedTuple):
    failures: list[str]
    slowest_seconds: dict[str, float]  # by capability
    logs: Path


def run_row(fault: Fault, directory: Path) -> Outcome:
    with FaultWorld(directory, fault.released) as world:
        with STARTING:
            world.start_all(*fault.member_flags)
        world.ask("client", "prepare", world.ask("host", "prepare", world.ids["leader"]), fault.without)
        world.ask("host", "make_leader", world.ids["leader"])  # load may have caused an election
        fault.begin(world)
        world.ask("client", "start_checks", fault.suspends)
        time.sleep(fault.seconds)
        try:
            unmet = fault.verify(world)
        except AssertionError as error:  # the capabilities' failures may explain it
            unmet = [str(error)]
        world.ask("client", "stop_checks")
        if fault.end:
            fault.end(world)
        world.ask("host", "release")
        failures, slowest_seconds = world.ask("client", "finish")
        failures += [f"{role}: exit code {p.returncode}" for role, p in world.processes.items() if p.poll() is not None]
        return Outcome(unmet + failures, slowest_seconds, directory)


Rows = dict[Fault, Future[Outcome]]


def run_selected(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rows]:
    """A fixture for a module. Rows mostly wait, so it starts the `fault` of all selected tests ahead of them."""
    tests = [test for test in request.session.items if isinstance(test, pytest.Function) and test.path == request.path]
    faults = dict.fromkeys(cast(Fault, test.callspec.params["fault"]) for test in tests if "fault" in test.fixturenames)
    pool = ThreadPoolExecutor(ROWS_AT_ONCE)
    yield {fault: pool.submit(run_row, fault, tmp_path_factory.mktemp(fault.name)) for fault in faults}
    pool.shutdown(cancel_futures=True)


def check_row(rows: Rows, fault: Fault) -> None:
    failures, slowest_seconds, logs = rows[fault].result()
    print("checks over 1 s:", {name: round(seconds, 1) for name, seconds in slowest_seconds.items() if seconds > 1})
    if failures:
        pytest.fail("\n  ".join([f"row {fault} (logs in {logs}):", *failures]), pytrace=False)
