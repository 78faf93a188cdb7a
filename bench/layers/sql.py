"""Compares node.sql with the store's own operations, in Python. Exits with 1 when a goal is missed.

One member holds a million keys with JSON values of about 30 bytes, which are written once.

  lookup      one key at a time, by `where key = ?` and by kv.get; also with three members and 10,000 keys
  scan        every key and value, by `select key, value from kv` and by kv.range
  aggregate   a count and an average for each of 10 groups, on `aspen sql serve` and in the caller; the bytes are those
              of all datagrams that the caller receives, including its handshakes
  memory      the peak size of a process that streams a million rows, and ten million; that adds nine million keys

The result cache is off. Needs `make build` and `scripts/setup --bench`.
"""

import json
import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from functools import cache, partial
from pathlib import Path

from comparisons.binding_rows import PYTHON, needing
from measuring.harness import Goal, Limit, Result, Row, Trial, argument_parser, program, run
from measuring.member import start_members

LOAD = str(Path(__file__).resolve().parents[1] / "python/sql_load.py")
MILLION = 1_000_000
LOADING_SECONDS_MAX = 3600
SHARE = "% of the bytes without a server"


class Store:
    """A cluster that outlives the trials."""

    def __init__(self, shared: Trial, build: str, members: int) -> None:
        self.shared, self.keys, self.bytes_without_server = shared, 0, 0.0
        self.ticket = start_members(shared, build, members)[0]
        shared.start(
            [f"{build}/bin/aspen", "sql", "serve", "-o", "json"], ticket=self.ticket
        ).read()

    def grow(self, keys: int) -> None:
        if keys > self.keys:
            self.shared.start(
                [PYTHON, LOAD, "fill"], ticket=self.ticket, first=self.keys, keys=keys
            ).read()
            self.keys = keys


def count_new_ports(trial: Trial) -> Callable[[], int]:
    """Counts the bytes that reach UDP ports of the benchmark's namespace which are not open yet."""

    def nft(command: str) -> bytes:
        return subprocess.check_output(
            [program("/usr/sbin/nft", "scripts/setup --bench"), "-j", command]
        )

    sockets = [
        line
        for name in ("udp", "udp6")
        for line in Path("/proc/net", name).read_text().splitlines()[1:]
    ]
    ports = ", ".join(
        {str(int(line.split()[1].partition(":")[2], 16)) for line in sockets}
    )
    nft("add table inet bench; add counter inet bench fresh")
    nft("add chain inet bench arriving { type filter hook input priority 0; }")
    trial.callback(nft, "delete table inet bench")
    nft(f"add rule inet bench arriving udp dport != {{ {ports} }} counter name fresh")
    return lambda: int(
        json.loads(nft("list counter inet bench fresh"))["nftables"][1]["counter"][
            "bytes"
        ]
    )


def measure(store: Callable[[], Store], work: str, keys: int, trial: Trial) -> Result:
    store().grow(keys)
    received = count_new_ports(trial) if work in ("aggregate", "federated") else None
    load = trial.start(
        [PYTHON, LOAD, work], ticket=store().ticket, keys=keys, seconds=trial.seconds
    )
    load.patience = LOADING_SECONDS_MAX
    result = trial.measure(load)
    if received is None:
        return result
    figures = {"bytes received": received() / result.figures["runs"]}
    if work == "aggregate":
        store().bytes_without_server = figures["bytes received"]
    elif store().bytes_without_server:
        figures[SHARE] = 100 * figures["bytes received"] / store().bytes_without_server
    return replace(result, figures=figures)


def main() -> int:
    arguments = argument_parser(__doc__).parse_args()
    with Trial(LOADING_SECONDS_MAX) as one, Trial(LOADING_SECONDS_MAX) as three:
        stores = {
            1: cache(partial(Store, one, arguments.build, 1)),
            3: cache(partial(Store, three, arguments.build, 3)),
        }

        def row(
            name: str, works: dict[str, tuple[str, int]], goal: Goal, members: int = 1
        ) -> Row:
            systems = {
                system: needing("Python", partial(measure, stores[members], *work))
                for system, work in works.items()
            }
            return Row(
                name, systems, [goal], [Limit(SHARE, 1)] if name == "aggregate" else []
            )

        lookup = Goal("kv.get", at_most=2, figure="p50_us", system="SQL")
        rows = [
            row("lookup", {"SQL": ("lookup", MILLION), "kv.get": ("get", MILLION)}, lookup),
            row("lookup, 3 members", {"SQL": ("lookup", 10_000), "kv.get": ("get", 10_000)}, lookup, 3),
            row("scan", {"SQL": ("scan", MILLION), "kv.range": ("range", MILLION)},
                Goal("kv.range", at_most=1.5, figure="p50_us", system="SQL")),
            row("aggregate", {"in the caller": ("aggregate", MILLION), "federated": ("federated", MILLION)},
                Goal("in the caller", system="federated")),
            row("memory", {"1 million": ("scan", MILLION), "10 million": ("scan", 10 * MILLION)},
                Goal("1 million", at_most=1.25, figure="memory_mib", system="10 million")),
        ]  # fmt: skip
        return run(arguments, rows)


if __name__ == "__main__":
    sys.exit(main())
