"""For the benchmark: submits JOBS jobs, spawns DAEMONS daemons on two hosts, prints a line, and keeps hosting them."""

import contextlib
import json
import logging
import sys
from concurrent.futures import ThreadPoolExecutor

import aspen

FAILED = 20
CANCELLED = 20


class Idle(aspen.Daemon):
    def process(self, event: aspen.DaemonEvent) -> bytes:
        return b""

    def snapshot(self) -> bytes:
        return b""

    def restore(self, state: bytes) -> None:
        pass


def refuse(_: object) -> None:
    raise aspen.PermanentError("refused")


def main() -> None:
    jobs, daemons = map(int, sys.argv[1:])
    logging.getLogger("aspen").disabled = True
    with aspen.connect() as one, aspen.connect() as other:
        with one.jobs.worker("resize", refuse):
            for job in one.jobs.submit_many("resize", range(FAILED)):
                with contextlib.suppress(aspen.RemoteError):
                    job.result()
        ready = [
            job
            for first in range(FAILED, jobs, 1000)
            for job in one.jobs.submit_many("resize", range(first, min(first + 1000, jobs)), timeout=120)
        ]
        for job in ready[:: len(ready) // CANCELLED]:
            job.cancel()
        hosts = one, other
        for host in hosts:
            host.daemons.register("idle", Idle)

        def spawn(number: int) -> None:
            host = hosts[number % 2]
            host.daemons.spawn("idle", f"idle/{number:05}", on=host.id, timeout=120)

        with ThreadPoolExecutor(64) as pool:
            list(pool.map(spawn, range(daemons)))
        print(json.dumps({"host": one.id}), flush=True)
        sys.stdin.read()


if __name__ == "__main__":
    main()
