"""One row of bench/messaging/subscriptions.py: prints the cost of COUNT subscriptions as JSON."""

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import aspen


def usage(pid: int) -> tuple[float, float]:
    """Resident MiB and processor seconds."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    ticks = int(fields[11]) + int(fields[12])
    return int(fields[21]) * os.sysconf("SC_PAGE_SIZE") / 2**20, ticks / os.sysconf("SC_CLK_TCK")


def serve(role: str) -> None:
    """Subscribes to or publishes on as many channels as each line of input says."""
    with aspen.connect() as node:
        subscriptions: list[aspen.Subscription] = []
        for line in sys.stdin:
            channels = [f"devices/{number}/commands" for number in range(int(line))]
            if role == "publisher":
                for channel in channels:
                    node.publish(channel, b"x")
                node.flush(timeout=60)
            else:
                for subscription in subscriptions:
                    subscription.next(timeout=60)
                subscriptions = [node.subscribe(channel) for channel in channels]
            print(flush=True)


def start(role: str, ticket: str) -> subprocess.Popen[bytes]:
    environment = {**os.environ, "ASPEN_TICKET": ticket}
    command = [sys.executable, __file__, role]
    return subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment)


def step(count: int, *processes: subprocess.Popen[bytes]) -> None:
    for process in processes:
        assert process.stdin and process.stdout
        process.stdin.write(b"%d\n" % count)
        if not process.stdout.readline():
            sys.exit("a process of the benchmark failed")


def measure(count: int, ticket: str) -> dict[str, float]:
    with start("subscriber", ticket) as subscriber, start("publisher", ticket) as publisher:
        pids = {"subscriber": subscriber.pid, "publisher": publisher.pid, "member": os.getpid()}
        step(1, subscriber, publisher)
        before, began = {role: usage(pid) for role, pid in pids.items()}, time.monotonic()
        step(count, subscriber, publisher)
        row = {"subscriptions": count, "seconds": time.monotonic() - began, "cpu_seconds": 0.0}
        for role, pid in pids.items():
            mib, seconds = usage(pid)
            row[f"{role}_mib"] = mib - before[role][0]
            row["cpu_seconds"] += seconds - before[role][1]
        step(0, subscriber)
        return row


if __name__ == "__main__":
    if sys.argv[1].isdigit():
        with tempfile.TemporaryDirectory() as directory, aspen.found(directory, listen="127.0.0.1:0") as member:
            print(json.dumps(measure(int(sys.argv[1]), member.ticket())))
    else:
        serve(sys.argv[1])
