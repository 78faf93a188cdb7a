#!/usr/bin/env python3
"""Caches, calls, channels and locks. Every process records what it saw, and traffic_rules.py judges the records.

A producer changes keys and caches them: the first in the default store, the second in a named one. Producers call and
publish, and workers serve and subscribe. All of them contend for one lock.

usage: traffic.py produce TICKET NAME RECORDS    until SIGTERM; NAME is one of PRODUCERS
       traffic.py work TICKET RECORDS            until SIGTERM; any number of them, and they may be killed
       traffic.py check TICKET RECORDS...        of producers and workers; prints counts and problems

An error that no fault explains ends the process with status 1.
"""

import contextlib
import itertools
import json
import os
import random
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import aspen
from application import LEASE_SECONDS, Note, excusable, main, or_exit, persist, read_receipts, stopping
from orders import BILLING_STORE, PRODUCERS, checksum
from traffic_rules import by_kind, traffic_problems

PAUSE_SECONDS = 0.1
CALL_SECONDS = 3
WATCH_SECONDS = 4  # between two lists
CATCH_UP_SECONDS_MAX = 30  # of a watch or a subscription, in a healed cluster
PAGE_ENTRIES = 10_000
PREFIX = "cached/"
KEYS = [f"{PREFIX}{number:05}" for number in range(2 * PAGE_ENTRIES + 1000)]  # three pages
CHANGING_KEYS = KEYS[::50]
FILL_KEYS = 1000  # per batch

Entries = dict[bytes, aspen.Entry]


def recorder(path: str) -> Note:
    """Each record is one appending write, so threads can share the file, and a restarted worker continues it."""
    file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)

    def note(kind: str, **fields: object) -> None:
        os.write(file, json.dumps({"kind": kind, **fields}).encode() + b"\n")

    return note


@contextlib.contextmanager
def excusing(*also: type[aspen.AspenError]) -> Iterator[dict[str, str]]:
    """Swallows the errors that a fault explains. Afterwards the yielded fields have the block's outcome."""
    result = {"outcome": "ok"}
    try:
        yield result
    except aspen.AspenError as error:
        if not (excusable(error) or isinstance(error, also)):
            raise
        result.update(outcome=error.applied, error=error.code)


def repeat(*steps: Callable[[], object]) -> None:
    """Runs each step in a loop on its own thread. The last turn starts after SIGTERM, when the cluster has healed."""

    def loop(step: Callable[[], object]) -> None:
        while not stopping.wait(PAUSE_SECONDS):
            or_exit(step)
        step()

    with ThreadPoolExecutor(len(steps)) as pool:
        list(pool.map(loop, steps))


def digest(entries: Entries) -> str:
    return f"{len(entries)} keys, {checksum(repr(sorted(map(tuple, entries.values()))).encode())[:16]}"


class CachedKeys:
    def __init__(self, kv: aspen.KeyValue, note: Note) -> None:
        self.kv, self.note = kv, note

    def fill(self, first: int) -> None:
        batch = self.kv.batch()
        for key in KEYS[first : first + FILL_KEYS]:
            batch.put(key, "")
        batch.apply()

    def change(self) -> None:
        deleted, *written = random.sample(CHANGING_KEYS, 4)
        batch = self.kv.batch().delete(deleted)
        for key in written:
            batch.put(key, uuid.uuid4().hex)
        with excusing():
            batch.apply(timeout=CALL_SECONDS)

    def list_and_watch(self) -> None:
        with excusing(aspen.Compacted):  # a full disk shortens the history
            listed, cache = self.kv.range(PREFIX), {}
            for entry in listed:
                cache[entry.key] = entry
                if len(cache) % PAGE_ENTRIES == 0:
                    time.sleep(2 * PAUSE_SECONDS)  # lets a change fall between the pages
            self._compare("list", cache, listed.revision)
            with self.kv.watch(PREFIX, revision=listed.revision + 1) as watch:
                stopping.wait(WATCH_SECONDS)
                self._follow(watch, cache, persist(partial(self.kv.put, KEYS[1], "")))

    def _follow(self, watch: aspen.Watch, cache: Entries, goal: int) -> None:
        revision = 0
        while revision < goal:
            has_healed = stopping.is_set()
            try:
                revision, events = watch.next(timeout=CATCH_UP_SECONDS_MAX if has_healed else 1)
            except aspen.DeadlineExceeded:
                if not has_healed:
                    continue
                self.note("stall", revision=goal)
                return
            for event in events:
                before, after = (entry.version if entry else 0 for entry in (cache.pop(event.key, None), event.entry))
                self.note("event", revision=event.revision, key=event.key.decode(), before=before, after=after)
                if event.entry:
                    cache[event.key] = event.entry
        self._compare("cache", cache, revision)

    def _compare(self, kind: str, cache: Entries, revision: int) -> None:
        stored = persist(lambda: {entry.key: entry for entry in self.kv.range(PREFIX, revision=revision)})
        self.note(kind, revision=revision, cached=digest(cache), stored=digest(stored))


def call(node: aspen.Node, note: Note) -> None:
    call_id, reply = uuid.uuid4().hex, None
    with excusing() as result:
        reply = node.call("traffic.run", call_id, timeout=CALL_SECONDS, attempts_max=random.choice([1, 3]))
    note("call", id=call_id, reply=reply, **result)


def publish(node: aspen.Node, channel: str, numbers: Iterator[int], note: Note) -> None:
    message_id, number = uuid.uuid4().hex, None
    with excusing() as result:
        node.publish(channel, message_id, timeout=CALL_SECONDS)
        number = next(numbers)
    note("publish", id=message_id, channel=channel, number=number, **result)


def add_under_lock(node: aspen.Node, note: Note) -> None:
    with excusing(aspen.Fenced), node.lock("traffic", ttl=LEASE_SECONDS, timeout=2 * LEASE_SECONDS) as held:
        since = time.monotonic_ns()
        with excusing(aspen.Fenced):
            entry = node.kv.get("locked/counter", timeout=2 * LEASE_SECONDS)  # may outlast the lease
            value = int(entry.value) + 1 if entry else 1
            time.sleep(PAUSE_SECONDS)
            node.kv.put("locked/counter", str(value), fence=held, timeout=CALL_SECONDS)
            note("add", token=held.token, value=value)
        until = time.monotonic_ns()
        if not held.lost:
            note("hold", token=held.token, since=since, until=until)
        held.release(timeout=CALL_SECONDS)
        with excusing(aspen.Fenced) as result:
            node.kv.put("locked/late", "", fence=held, timeout=CALL_SECONDS)
        note("late", token=held.token, **result)


def produce(node: aspen.Node, name: str, path: str) -> None:
    note = recorder(path)
    store, kv = ("default", node.kv) if name == PRODUCERS[0] else (BILLING_STORE, node.store(BILLING_STORE).kv)
    keys = CachedKeys(kv, partial(note, store=store))
    for first in range(0, len(KEYS), FILL_KEYS):
        persist(partial(keys.fill, first))
    repeat(
        keys.change,
        keys.list_and_watch,
        partial(call, node, note),
        partial(publish, node, f"traffic/{name}", itertools.count(1), note),
        partial(add_under_lock, node, note),
    )
    with excusing():  # it may report a killed worker
        node.flush()


def work(node: aspen.Node, path: str) -> None:
    note = recorder(path)

    def run(call_id: str) -> str:
        reply = uuid.uuid4().hex
        note("run", id=call_id, reply=reply)
        time.sleep(random.uniform(0, PAUSE_SECONDS))  # so that faults meet running calls
        return reply

    def listen() -> None:
        for message in persist(partial(node.subscribe, "traffic/*")):
            note("message", id=message.data.decode(), subscriber=os.getpid(), missed=message.missed)

    threading.Thread(target=or_exit, args=[listen], daemon=True).start()
    with persist(partial(node.serve, "traffic", {"run": run})):
        repeat(partial(add_under_lock, node, note))


def check(_: aspen.Node, *paths: str) -> None:
    deadline = time.monotonic() + CATCH_UP_SECONDS_MAX
    while True:  # the workers may still be reading their last messages
        records = by_kind(read_receipts(paths))
        subscribers = {message["subscriber"] for message in records["message"]}
        problems = traffic_problems(records, [pid for pid in subscribers if os.path.exists(f"/proc/{pid}")])
        if not problems or time.monotonic() > deadline:
            break
        time.sleep(2)
    counts = {
        "caches": len(records["cache"]),
        "calls": sum(one["outcome"] == "ok" for one in records["call"]),
        "messages": len(records["message"]),
        "locks": len(records["add"]),
    }
    print(json.dumps({**counts, "problems": problems}))


if __name__ == "__main__":
    main(__doc__, produce, work, check)
