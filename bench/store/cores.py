"""Measures whether named stores use more cores of one machine. Exits with 1 when a goal is missed.

One C client keeps 128 puts or linearizable gets of 256 bytes in flight, spread evenly over the stores. Each store has
one replica. The stores are on the only member, or pinned in equal numbers to data members beside that member.

Needs `make build`.
"""

import sys
import time
from functools import partial
from typing import Any

from measuring.clusters import until
from measuring.harness import Goal, Result, Row, Trial, argument_parser, program, run
from measuring.member import start_members
from measuring.report import run_json

IN_FLIGHT = 128
ONE, FOUR = "1 store, 1 member", "4 stores, 1 member"


def create_stores(aspen: str, ticket: str, homes: dict[str, str]) -> None:
    """Returns when each store is only on its member."""

    def store(*words: str) -> Any:
        return run_json([aspen, "store", *words, "--ticket", ticket, "--timeout", "60s", "-o", "json"])

    def is_placed() -> bool:
        time.sleep(0.2)
        rows = store("list")["stores"]
        return homes == {row["name"]: row["leader"] for row in rows if not row["adding"] + row["removing"]}

    for name, node in homes.items():
        store("create", name, "--replicas", "1")
        store("move", name, "--leader", node)
    until("the placement of the stores", is_placed)


def measure(build: str, work: str, stores: int, data_members: int, trial: Trial) -> Result:
    aspen, load = program(f"{build}/bin/aspen"), [program(f"{build}/bin/many_stores"), work]
    ticket, voters = start_members(trial, build, 1)
    join = partial(trial.start, [aspen, "node", "-o", "json"], listen="127.0.0.1:0", join=ticket, data_only=True)
    joined = [join(dir=f"{trial.directory}/data-{number}").read()["node_id"] for number in range(data_members)]
    nodes = joined or list(voters)
    create_stores(aspen, ticket, {f"s{number}": nodes[number % len(nodes)] for number in range(stores)})
    return trial.measure(trial.start(load, target=ticket, stores=stores, in_flight=IN_FLIGHT, seconds=trial.seconds))


def row(build: str, work: str) -> Row:
    spread = {f"4 stores, {count} data members": (4, count) for count in (2, 4)}
    layouts = {ONE: (1, 0), FOUR: (4, 0), **spread}
    systems = {name: partial(measure, build, work, *layout) for name, layout in layouts.items()}
    goals = [Goal(ONE, at_least=1.5, system=FOUR), *(Goal(ONE, system=name) for name in spread)]
    return Row(f"{work}, {IN_FLIGHT} in flight", systems, goals)


if __name__ == "__main__":
    given = argument_parser(__doc__).parse_args()
    sys.exit(run(given, [row(given.build, work) for work in ("put", "get")]))
