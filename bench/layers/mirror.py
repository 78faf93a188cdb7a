"""Measures mirrors across a link with a 30 ms round trip and 1 Gbit/s. Exits with 1 when a goal is missed.

  log  A new mirror copies a backlog of 256-byte records, timed from its creation until it has stored the last. Each
       side is one server. JetStream mirrors through a leaf node, without encryption, and is stopped after five times
       --seconds. It syncs every write as aspen does, or by its default every 2 minutes.
  key  One client puts new keys without a pause. The lag is from a watcher's event at the source to that at the mirror.

Needs `make build`, `scripts/setup --bench` and /dev/net/tun.
"""

import argparse
import json
import socket
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Any

from measuring.clusters import until
from measuring.harness import Goal, Limit, Result, Row, Trial, argument_parser, program, run
from measuring.link import FAR, NEAR, Link

LINK = Link(round_trip_ms=30, mbit=1000)
RECORD = b"x" * 256
RECORDS_PER_S = 200_000  # of --seconds
KEYS = "bench/k/"  # where `aspen bench kv --prefix k` writes
LAG = "p99 lag, round trips"
SYNCED, UNSYNCED = "JetStream", "JetStream without syncs"


class Side:
    """One member with a runner."""

    def __init__(self, trial: Trial, build: str, host: str, enter: Sequence[str] = ()) -> None:
        self.command = [*enter, program(f"{build}/bin/aspen")]
        directory = f"{trial.directory}/{host}"
        member = trial.start([*self.command, "node"], dir=directory, listen=f"{host}:0", bootstrap=True)
        self.options = ["--ticket", member.read()["ticket"], "-o", "json"]
        trial.start(self.words("mirror", "run")).read()

    def words(self, *words: str) -> list[str]:
        return [*self.command, *words, *self.options]

    def run(self, *words: str, stdin: bytes = b"") -> bytes:
        done = subprocess.run(self.words(*words), input=stdin, capture_output=True, check=False, timeout=300)
        if done.returncode != 0:
            raise SystemExit(f"bench: `aspen {words[0]} {words[1]}` failed: {done.stderr.decode()}")
        return done.stdout

    def export(self, *what: str) -> str:
        return str(json.loads(self.run("mirror", "ticket", *what))["ticket"])


def sides(arguments: argparse.Namespace, trial: Trial) -> tuple[Side, Side]:
    far = LINK.connect(trial, f"{arguments.build}/bin")
    return Side(trial, arguments.build, NEAR), Side(trial, arguments.build, FAR, far)


def aspen_log(arguments: argparse.Namespace, trial: Trial) -> Result:
    (source, copy), count = sides(arguments, trial), round(RECORDS_PER_S * trial.seconds)
    source.run("log", "append", "log", stdin=(RECORD + b"\n") * count)
    ticket, began = source.export("--event-log", "log"), time.monotonic()
    copy.run("mirror", "add", "m", "--from", ticket, "--event-log", "log")
    last = copy.run("log", "read", "log", "--from", str(count - 1), "--follow", "--count", "1", "--timeout", "60s")
    assert json.loads(last)["offset"] == count - 1
    return Result(per_s=count / (time.monotonic() - began))


def aspen_key(arguments: argparse.Namespace, trial: Trial) -> Result:
    source, copy = sides(arguments, trial)
    copy.run("mirror", "add", "m", "--from", source.export("--prefix", KEYS), "--prefix", KEYS)
    seen: tuple[dict[str, float], ...] = {}, {}

    def note(watcher: subprocess.Popen[bytes], times: dict[str, float]) -> None:
        for line in watcher.stdout or ():
            now = time.monotonic()
            times.setdefault(json.loads(line)["key"], now)

    for side, times in zip((source, copy), seen, strict=True):
        watcher = trial.enter_context(subprocess.Popen(side.words("watch", KEYS), stdout=subprocess.PIPE))
        assert watcher.stdout and json.loads(watcher.stdout.readline())["event"] == "watching"
        reader = threading.Thread(target=note, args=(watcher, times))
        reader.start()
        trial.callback(reader.join)
        trial.callback(watcher.kill)
    copy.run("mirror", "wait", "m")
    load = "--clients", "1", "--keys", "10000000", "--prefix", "k", "--seconds", f"{trial.seconds}s"
    source.run("bench", "kv", *load)
    source.run("kv", "put", KEYS + "last", "x")
    until("the arrival of the last key", lambda: all(KEYS + "last" in times for times in seen))
    lags = [(seen[1][key] - at) * 1e6 for key, at in seen[0].items()]
    p99 = statistics.quantiles(lags, n=100)[98]
    return Result(p50_us=statistics.median(lags), p99_us=p99, figures={LAG: p99 / 1000 / LINK.round_trip_ms})


class Nats:
    """Just enough of a client."""

    def __init__(self, trial: Trial, host: str) -> None:
        def listens() -> bool:
            with socket.socket() as probe:
                return probe.connect_ex((host, 4222)) == 0

        until("the start of nats-server", listens)
        self.socket = trial.enter_context(socket.create_connection((host, 4222), timeout=60))
        self.input = trial.enter_context(self.socket.makefile("rb"))
        self.socket.sendall(b'CONNECT {"verbose":false}\r\nSUB reply.%s 1\r\n' % host.encode())
        self.reply = b"reply." + host.encode()

    def ask(self, subject: bytes, body: bytes = b"", before: bytes = b"") -> Any:
        self.socket.sendall(before + b"PUB %s %s %d\r\n%s\r\n" % (subject, self.reply, len(body), body))
        while not (line := self.input.readline()).startswith(b"MSG"):
            assert line, "nats-server closed the connection"
            if line.startswith(b"PING"):
                self.socket.sendall(b"PONG\r\n")
        reply = json.loads(self.input.read(int(line.split()[-1]) + 2))
        assert "error" not in reply, reply
        return reply


def jetstream_log(arguments: argparse.Namespace, sync: str, trial: Trial) -> Result:
    far, count = LINK.connect(trial, f"{arguments.build}/bin"), round(RECORDS_PER_S * trial.seconds)

    def start(name: str, host: str, enter: Sequence[str], interval: str, leafnodes: object) -> Nats:
        store = {"store_dir": f"{trial.directory}/{name}", "domain": name, "sync_interval": interval}
        path = Path(trial.directory, f"{name}.conf")
        path.write_text(json.dumps({"listen": f"{host}:4222", "jetstream": store, "leafnodes": leafnodes}, indent=1))
        trial.start([*enter, program(f"{arguments.peers}/nats-server", "scripts/setup --bench")], config=path)
        return Nats(trial, host)

    # The mirror is at the near end, so that asking for its progress does not cross the link.
    source = start("source", FAR, far, "2m", {"listen": f"{FAR}:7422"})
    copy = start("copy", NEAR, (), sync, {"remotes": [{"url": f"nats://{FAR}:7422", "compression": "off"}]})
    source.ask(b"$JS.API.STREAM.CREATE.log", b'{"name":"log","subjects":["log"]}')
    for _ in range(count // 10_000):
        source.ask(b"log", RECORD, before=b"PUB log %d\r\n%s\r\n" % (len(RECORD), RECORD) * 9999)
    count = copy.ask(b"$JS.source.API.STREAM.INFO.log")["state"]["messages"]
    began = time.monotonic()
    config = {"name": "log", "mirror": {"name": "log", "external": {"api": "$JS.source.API"}}}
    copy.ask(b"$JS.API.STREAM.CREATE.log", json.dumps(config).encode())
    while True:
        time.sleep(0.1)
        copied, seconds = copy.ask(b"$JS.API.STREAM.INFO.log")["state"]["messages"], time.monotonic() - began
        if copied == count or seconds > 5 * trial.seconds:
            return Result(per_s=copied / seconds)


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    logs = {"aspen": partial(aspen_log, arguments)}
    logs |= {name: partial(jetstream_log, arguments, sync) for name, sync in ((SYNCED, "always"), (UNSYNCED, "2m"))}
    rows = [
        Row("log", logs, [Goal(SYNCED, at_least=2), Goal(UNSYNCED)]),
        Row("key", {"aspen": partial(aspen_key, arguments)}, limits=[Limit(LAG, at_most=2)]),
    ]
    return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
