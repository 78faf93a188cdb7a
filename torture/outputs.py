#!/usr/bin/env python3
"""Daemons' outputs on channels. All processes append to one ledger, and output_rules.py judges it.

The daemons are rooms. Their hosts are go/room_host.go and room_host.js, which rooms.py starts.

usage: outputs.py drive TICKET LEDGER SEED GO    until SIGTERM; calls and migrates the rooms; GO is the Go program
       outputs.py read TICKET LEDGER NAME        until SIGTERM; stalls while the file LEDGER.NAME exists
       outputs.py check TICKET LEDGER PID...     of the live readers; prints counts and problems

An error that no fault explains ends the process with status 1.
"""

import contextlib
import itertools
import json
import os
import random
import subprocess
import sys
import threading
import time
from functools import partial
from typing import Literal, get_args

import aspen
from application import Note, main, or_exit, persist, read_receipts, stopping
from members import tie_to_parent
from output_rules import LOSSY_IS_SILENT, output_problems
from traffic import CALL_SECONDS, PAUSE_SECONDS, excusing, recorder, repeat
from traffic_rules import by_kind

Delivery = Literal["lossy", "ordered", "reliable"]
ROOMS = [f"room{number}" for number in range(4)]
PATTERNS = ALL_ROOMS, FIRST_ROOM = "rooms/*", f"rooms/{ROOMS[0]}"
CALM_MIGRATIONS = 8  # before the first fault
QUEUE_MESSAGES = 16  # of the first room's own subscriptions, so that a stall fills them
CATCH_UP_SECONDS_MAX = 100  # a killed reliable subscriber can hold outputs up for a minute


def say_ready() -> None:
    print(f"ready {os.getpid()}", flush=True)


def bid(room: aspen.DaemonHandle, note: Note, kind: str = "bid", seconds: float = CALL_SECONDS) -> bool:
    with excusing() as result:
        note(kind, room=room.name, number=int(room.call(b"", timeout=seconds)))
    return result["outcome"] == "ok"


def migrate(rooms: list[aspen.DaemonHandle], draw: random.Random, note: Note) -> None:
    stopping.wait(draw.uniform(0, 1))
    room = draw.choice(rooms)
    try:
        room.migrate(timeout=3 * CALL_SECONDS)
        note("migration", room=room.name)
    except aspen.AspenError as error:  # the other hosts may be down, or too old
        note("refusal", room=room.name, error=str(error))


def rescue(node: aspen.Node, command: list[str], note: Note) -> None:
    """As the manual says: runs a host of the version that a room waits for, and then ends that host in order."""

    def wanted() -> list[int]:
        time.sleep(1)
        return [info.version for info in persist(node.daemons.list) if " waits: " in (info.problem or "")]

    for version in wanted()[:1]:
        note("rescue", version=version)
        with subprocess.Popen([*command, str(version)], stdout=subprocess.PIPE, preexec_fn=tie_to_parent) as host:
            assert host.stdout and host.stdout.readline(), "the host did not start"
            while version in wanted():
                pass
            host.terminate()
        assert host.returncode == 0, f"the host ended with status {host.returncode}"


def drive(node: aspen.Node, ledger: str, seed: str, go: str) -> None:
    note, draw = recorder(ledger), random.Random(seed)
    rooms = [node.daemons.spawn("room", name, wait=True, attempts_max=100, timeout=60) for name in ROOMS]
    for room in draw.choices(rooms, k=CALM_MIGRATIONS):
        for _ in range(5):
            room.send(b"", timeout=60)
        room.migrate(timeout=60)
    say_ready()
    rescue_one = partial(rescue, node, [go, "host", sys.argv[2], ledger], note)
    repeat(rescue_one, partial(migrate, rooms, draw, note), *(partial(bid, room, note) for room in rooms))
    while not all(bid(room, note) for room in rooms):
        rescue_one()


def read(node: aspen.Node, ledger: str, name: str) -> None:
    note = partial(recorder(ledger), "output", reader=os.getpid())

    def listen(subscription: aspen.Subscription, note: Note) -> None:
        for message in subscription:
            room = message.channel.removeprefix("rooms/")
            note(room=room, number=int(message.data), missed=message.missed, is_live=message.kind == "live")
            while os.path.exists(f"{ledger}.{name}"):
                time.sleep(PAUSE_SECONDS)

    def subscribe(pattern: str, delivery: Delivery, group: str | None = None, limit: int | None = None) -> None:
        subscription = persist(partial(node.subscribe, pattern, delivery=delivery, group=group, queue_messages=limit))
        own_note = partial(note, pattern=pattern, delivery=delivery, group=group or "")
        reading = threading.Thread(target=or_exit, args=[listen, subscription, own_note], daemon=True)
        reading.start()
        closing.callback(reading.join)
        closing.callback(subscription.close)

    with contextlib.ExitStack() as closing:
        for delivery in get_args(Delivery):
            subscribe(ALL_ROOMS, delivery)
            subscribe(ALL_ROOMS, delivery, group=delivery)
            subscribe(FIRST_ROOM, delivery, limit=QUEUE_MESSAGES)
        subscribe(ALL_ROOMS, "reliable", group=name)  # empty while this reader restarts
        say_ready()
        stopping.wait()


def check(node: aspen.Node, ledger: str, *readers: str) -> None:
    note, rooms = recorder(ledger), [node.daemons.get(name) for name in ROOMS]
    silent = [room for room in rooms if not bid(room, note, "end", 10 * CALL_SECONDS)]
    deadline = time.monotonic() + CATCH_UP_SECONDS_MAX
    while True:
        time.sleep(2)
        records = read_receipts([ledger])
        problems = output_problems(records, list(map(int, readers)))
        heard = {(str(one["reader"]), one["pattern"], one["delivery"]) for one in records if one.get("group") == ""}
        unheard = set(itertools.product(readers, PATTERNS, get_args(Delivery))) - heard
        problems += [f"{kind} subscriptions lack the last output: none of {of} at {pid}" for pid, of, kind in unheard]
        if not problems or time.monotonic() > deadline:
            break
        if all(problem.startswith(LOSSY_IS_SILENT) for problem in problems):  # the next output brings the count
            for room in rooms:
                bid(room, note)
    problems += [f"{room.name} does not answer after an orderly deploy: {room.info()}" for room in silent]
    kinds = by_kind(records)
    print(json.dumps({"bids": len(kinds["bid"]), "outputs": len(kinds["output"]), "problems": problems}))


if __name__ == "__main__":
    main(__doc__, drive, read, check)
