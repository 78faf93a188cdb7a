"""Seeded sequences of writes, outages, promotions and returns between two clusters, checked against a model.

The model is the origin's history since the copy was last known to be complete. A promoted copy must be one of those
states, and the last one if its origin could be reached.
"""

import copy
import dataclasses
import random
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from layer_case import in_store
from sites import Site

MIRRORS = {"set": ("--bundle", "app/"), "log": ("--event-log", "orders")}
SLACK_SECONDS = 5


@dataclasses.dataclass
class State:
    keys: dict[str, str]
    expiries: dict[str, float]
    pins: set[str]
    log: dict[int, str]
    end: int
    cursors: dict[str, int]

    @classmethod
    def of(cls, site: Site) -> "State":
        log = (site.log("orders"), site.json("log", "info", "orders")["end"], site.cursors("orders"))
        return cls(site.keys("app/"), site.expiries("app/"), site.pins("app/"), *log)


class Failovers:
    def __init__(self, seed: int, origin: Site, standby: Site) -> None:
        self.random, self.origin, self.standby = random.Random(seed), origin, standby
        self.trace = [f"seed {seed}"]
        self.runners = {site: site.runner() for site in (origin, standby)}
        self.digests: dict[str, str] = {}
        origin.append("orders", ["first", "second"])
        self.history = [State.of(origin)]
        self.write()
        self.follow()

    def run(self, rounds: int) -> None:
        endings = [self.fail_over, self.switch_over, self.fail_over, self.fail_over_in_a_resync]
        try:
            for number in range(rounds):
                for step in self.random.choices([self.write, self.sync, self.outage], [4, 1, 1], k=3):
                    self.trace.append(step.__name__)
                    step()
                ending = endings[number] if number < 2 else self.random.choice(endings)
                self.trace.append(ending.__name__)
                ending()
        except AssertionError as error:
            error.add_note(", ".join(self.trace))
            raise

    def write(self) -> None:
        kinds = ("put", "expiring", "delete", "pin", "unpin", "append", "append", "cursor", "trim")
        for kind in self.random.sample(kinds, 6):
            self.history.append(copy.deepcopy(self.history[-1]))
            self.change(kind, self.history[-1])

    def change(self, kind: str, state: State) -> None:
        site, key, value = (self.origin, self.random.choice("abcdef"), self.random.randbytes(4).hex())
        self.trace.append(f"{kind} {key}")
        if kind in ("put", "expiring", "delete"):
            value = self.random.choice([value, state.keys.pop(key, value)])
            state.expiries.pop(key, None)
        if kind == "put":
            site.write({f"app/{key}": value, "app/last": key})
            state.keys |= {key: value, "last": key}
        elif kind == "expiring":
            seconds = self.random.randrange(3600, 86400)
            site.ok("kv", "put", f"app/{key}", value, "--ttl", f"{seconds}s")
            state.keys[key], state.expiries[key] = value, time.time() + seconds
        elif kind == "delete":
            site.write({f"app/{key}": None})
        elif kind == "pin":
            self.digests[value] = site.ok(
                "blob", "put", "--pin", in_store(f"app/{value}"), stdin=value.encode()
            ).strip()
            state.pins.add(value)
        elif kind == "unpin" and len(state.pins) > 1:
            state.pins.remove(pin := min(state.pins))
            site.ok("blob", "unpin", self.digests[pin], in_store(f"app/{pin}"))
        elif kind == "append":
            site.append("orders", [value])
            state.log[state.end] = value
            state.end += 1
        elif kind == "cursor":
            state.cursors[key] = self.random.randint(min(state.log, default=state.end), state.end)
            site.ok("log", "cursor", "orders", key, state.cursors[key])
        elif kind == "trim":
            before = self.random.randint(1, self.history[0].end)  # a trim of uncopied records stops a mirror
            site.ok("log", "trim", "orders", before)
            state.log = {offset: record for offset, record in state.log.items() if offset >= before}

    def on_both(self, verb: str, *options: str) -> list[Any]:
        with ThreadPoolExecutor() as pool:
            return list(pool.map(lambda name: self.standby.json("mirror", verb, name, *options), MIRRORS))

    def sync(self) -> None:
        self.on_both("wait", "--timeout", "100s")
        del self.history[:-1]
        found, model = State.of(self.standby), self.history[0]
        assert found == dataclasses.replace(model, expiries={}, cursors=found.cursors), (found, model)

    def outage(self) -> None:
        site = self.random.choice([self.origin, self.standby])
        self.runners[site].kill()
        self.write()
        if self.random.random() < 0.5:
            self.origin.forget_history()
        self.runners[site] = site.runner()

    def follow(self) -> None:
        """Half of the time the source does not answer at first."""
        late = len(self.trace) > 10 and self.random.random() < 0.5
        if late:
            self.runners[self.origin].end()
            before = dataclasses.replace(State.of(self.standby), expiries={})
        for name, what in MIRRORS.items():
            self.standby.mirror(name, self.origin, *what, "--replace")
        if late:
            self.standby.until("log", "connecting")
            assert dataclasses.replace(State.of(self.standby), expiries={}) == before
            self.runners[self.origin] = self.origin.runner()
        self.sync()

    def switch_over(self) -> None:
        if any(self.standby.report(name)["cause"] for name in MIRRORS) or "outage" in self.trace[-30:]:
            self.sync()
        self.write()
        del self.history[:-1]
        self.promote()
        self.follow()

    def fail_over(self, resync: bool = False) -> None:
        lost = self.origin
        self.write()
        self.runners[lost].kill()
        if self.random.random() < 0.5:
            self.write()
        lost.members[0].kill()
        if resync:
            self.on_both("resume", "--resync")
        self.promote()
        lost.members[0].start()
        lost.wait_until_healthy()
        self.runners[lost] = lost.runner()
        self.follow()

    def fail_over_in_a_resync(self) -> None:
        self.fail_over(resync=True)

    def promote(self) -> None:
        replies = self.on_both("promote")
        assert not any(each["warnings"] for each in replies), replies
        self.origin, self.standby = self.standby, self.origin
        found = State.of(self.origin)
        self.check(found)
        self.history = [found]
        self.write()

    def check(self, found: State) -> None:
        def has_keys(state: State) -> bool:
            same = state.keys == found.keys and state.expiries.keys() == found.expiries.keys()
            return same and all(abs(end - found.expiries[key]) < SLACK_SECONDS for key, end in state.expiries.items())

        def has_cursors(state: State) -> bool:
            return all(found.cursors.get(name) == min(offset, found.end) for name, offset in state.cursors.items())

        oldest, newest = self.history[0], self.history[-1]
        records = {offset: record for state in self.history for offset, record in state.log.items()}
        holds = {
            "keys": any(map(has_keys, self.history)),
            "pins": any(has_keys(state) and state.pins & newest.pins <= found.pins for state in self.history),
            "no other pins": found.pins <= {pin for state in self.history for pin in state.pins},
            "blobs": all(self.origin.ok("blob", "get", self.digests[pin]) == pin for pin in found.pins),
            "offsets": oldest.end <= found.end <= newest.end and found.log.items() <= records.items(),
            "records": all(offset in found.log for offset in newest.log if offset < found.end),
            "cursors": any(map(has_cursors, self.history)),
        }
        assert all(holds.values()), (holds, found, oldest, newest)
