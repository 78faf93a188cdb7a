"""Fails each write or sync of a member in turn, during a cycle of writes to two stores, a stop and a start."""

import contextlib
import fnmatch
import itertools
import re
from dataclasses import dataclass
from pathlib import Path

import aspen
from damage_shim import Shim
from damage_support import DAMAGE_WORDS, NAMED, PREFIX, WAIT, Model, Site, check_alone

WRITE_WAIT = 2  # without a quorum, a write gets no answer
MISSES_MAX = 4  # cycles without an nth call; only some cycles merge tables
CALLS_MAX = 400
# The calls vary between cycles, so counting them all can skip a kind of file. Such a kind gets a count of its own.
PLACES = [
    "*.journal",
    *(f"*/{state}/{file}" for state in ("state", "stores/*") for file in ("*.values", "*.sst", "MANIFEST-*")),
]


@dataclass(frozen=True)
class FailedCalls:
    call: str  # "write" or "sync"
    members: int

    def __str__(self) -> str:
        return f"failed-{self.call}-{self.members}members"


class Cycles:
    def __init__(self, site: Site, row: FailedCalls, client: contextlib.ExitStack) -> None:
        self.site, self.row, self.client = site, row, client
        self.victim = site.member("member0")
        self.shim, self.models = Shim(self.victim, site.folder), [Model(store, store) for store in ("", NAMED)]
        self.members = site.found(row.members, NAMED, self.victim)
        self.events: list[str] = []  # for each cycle the call that has failed, or nothing
        self.reconnect()

    def reconnect(self) -> None:
        self.client.close()
        self.node = self.client.enter_context(aspen.connect(self.site.ticket, timeout=WAIT))

    def has_failed(self, pattern: str) -> bool:
        return bool(fnmatch.filter(self.events, pattern))

    def fail_each(self, pattern: str) -> None:
        nth, misses = 1, 0
        while misses < MISSES_MAX:
            assert nth < CALLS_MAX, "the calls of a cycle do not end"
            self.shim.set(self.row.call, nth, pattern)
            self.work()
            self.events.append(self.shim.event())
            self.shim.set("off")
            self.site.notes = [f"the last failed calls: {self.events[-3:]}"]
            self.recover()
            nth, misses = (nth + 1, 0) if self.events[-1] else (nth, misses + 1)

    def work(self) -> None:
        """Ends early once the call has failed."""
        new, old = (PREFIX + b"%03d" % (len(self.events) - age) for age in (0, 2))
        writes: list[dict[bytes, int | None]] = [
            {new + b"/small": 100},
            {new + b"/large": 20_000, PREFIX + b"reused": 20_000, old + b"/large": None},
        ]
        with contextlib.suppress(aspen.AspenError):
            for model, sizes in itertools.product(self.models, writes):
                if not self.shim.event():
                    model.write(self.node, sizes, WRITE_WAIT)
        self.victim.stop()
        if not self.shim.event():
            assert self.victim.spawn().becomes_ready() or self.shim.event(), "the member does not start"
        if not self.shim.event():  # named stores open after the ready line
            self.site.run("kv", "get", "any", "--store", NAMED, "--timeout", f"{WRITE_WAIT}s")

    def recover(self) -> None:
        if self.events[-1]:
            self.victim.stop()
            self.victim.start()
        self.reconnect()
        for model in self.models:
            model.check_whole(self.node)
        # A state that was made again from the journal or another member would hide a loss.
        assert not re.search(DAMAGE_WORDS, self.victim.said()), "the failure has damaged the member's files"


def check_failed_calls(folder: Path, row: FailedCalls) -> None:
    with Site(folder) as site:
        with contextlib.ExitStack() as client:
            cycles = Cycles(site, row, client)
            for pattern in "*", *PLACES:
                if not cycles.has_failed(pattern):
                    cycles.fail_each(pattern)
                assert cycles.has_failed(pattern), f"no {row.call} of {pattern} has failed"
        site.wait_until_healthy()
        for member in cycles.members:
            member.stop()
        check_alone(cycles.victim, *cycles.models)
