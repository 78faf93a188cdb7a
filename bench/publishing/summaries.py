"""Results that are published as sentences, or as a table of chosen figures. Each takes a benchmark's JSON document."""

import math
from collections.abc import Callable, Sequence
from typing import Any

from measuring.harness import number
from operation import overload as overload_bench
from operation import slow_disk as slow_disk_bench
from store import expiry as expiry_bench
from store import memory as memory_bench
from transport.mesh import ANSWERS, VIEWS

MESH_EVENTS = {
    "one killed": "one node is killed",
    "pause 6 s": "all pause for 6 s",
    "pause 60 s": "all pause for 60 s",
    "members restarted": "the members or seeds restart",
    "busy loops": "a minute beside four busy loops for each core",
    "all replaced": "each process is replaced in turn",
    "quarter killed": "a quarter is killed",
}


def markdown(table: Sequence[Sequence[str]]) -> str:
    head, *lines = ("| " + " | ".join(cells) + " |" for cells in table)
    return "\n".join([head, "|" + "---|" * len(table[0]), *lines])


def recovery(seconds: float | None) -> str:
    return "not in time" if seconds is None or seconds == math.inf else number(seconds)


def trains(document: Any) -> str:
    ratios = [row["trains"]["per_s"] / row["ordinary packets"]["per_s"] for row in document["rows"].values()]
    return (
        f"In {len(ratios)} conditions, the rate with trains is {min(ratios):.2f} to {max(ratios):.2f} times "
        "that with ordinary packets."
    )


def memory(document: Any) -> str:
    keys, values = (row["aspen"] for row in document["rows"].values())
    if any(one["maxima"][memory_bench.KILLED] for one in (keys, values)):
        return "The member was killed."
    figures = {name: number(value) for name, value in keys["figures"].items()}
    return (
        f"With 100,000 keys of 200 bytes, the peak was {figures[memory_bench.FEW_PEAK]} MiB, "
        f"and a get read {figures[memory_bench.FEW]} bytes.\n"
        f"With a million, the peak was {number(keys['memory_mib'])} MiB, "
        f"and a get read {figures[memory_bench.MANY]} bytes.\n"
        f"With 400 values of 1 MiB, the peak was {number(values['memory_mib'])} MiB. The member was not killed."
    )


def daemons(document: Any) -> str:
    figures = {name: number(value) for name, value in document["figures"].items()}
    table = [["subscriber", "events/s, 1 in flight", "events/s, 128 in flight"]]
    for name, title in {"ordered": "ordered", "reliable": "reliable", "group": "reliable queue group"}.items():
        table.append([title, *(figures[f"outputs_{name}_per_s_{callers}"] for callers in (1, 128))])
    return (
        f"{markdown(table)}\n\nThe close took {figures['drain_close_s']} s, "
        f"and all daemons had answered after {figures['drain_answer_s']} s."
    )


def expiry(document: Any) -> str:
    (row,) = document["rows"].values()
    ttl, plain = row["ttl"], row["plain"]

    def peaks(one: Any) -> str:
        return " and ".join(number(one["figures"][name]) for name in (expiry_bench.HALF, expiry_bench.FULL))

    return (
        f"Puts with a TTL ran at {number(ttl['per_s'])} a second, and plain puts at {number(plain['per_s'])}.\n"
        f"With half of the keys and with all, the peaks were {peaks(ttl)} MiB, and {peaks(plain)} MiB without a TTL.\n"
        f"All keys were gone {number(ttl['figures'][expiry_bench.LATE])} s after the last one's deadline.\n"
        f"The longest logged step of an engine took {number(ttl['maxima'][expiry_bench.STEP])} ms."
    )


def slow_disk(document: Any) -> str:
    table = [["", "aspen: share of the healthy rate", "back at 80% after, s", "etcd: share", "back after, s"]]
    for name, row in document["rows"].items():
        table.append([name])
        for one in row["aspen"]["figures"], row["etcd"]["figures"]:
            table[-1] += [f"{one[slow_disk_bench.SHARE]:.2f}", recovery(one[slow_disk_bench.RECOVERY])]
    return markdown(table)


def mesh(document: Any) -> str:
    systems = document["aspen"], document["memberlist"]
    events = [["event", f"aspen: {VIEWS}", ANSWERS, f"memberlist: {VIEWS}", ANSWERS]]
    for event, title in MESH_EVENTS.items():
        events.append([title, *(recovery(one[event][figure]) for one in systems for figure in (VIEWS, ANSWERS))])
    ours, theirs = (sum(one[event]["wrongly failed"] for event in MESH_EVENTS) for one in systems)
    costs = [["idle cost", "aspen", "memberlist"]]
    costs += [[figure, *(number(one["idle"][figure]) for one in systems)] for figure in systems[0]["idle"]]
    wrong = f"Over all events, aspen took {ours} running nodes for dead, and memberlist {theirs}."
    return "\n\n".join([markdown(events), wrong, markdown(costs)])


def overload(document: Any) -> str:
    headings = overload_bench.SHARE, overload_bench.RECOVERY, overload_bench.CLIENT_MEMORY
    table = [["row", "capacity per second", *headings]]
    for name, row in document["rows"].items():
        table.append([name, number(row["capacity"]["per_s"]), *(number(row["10x"]["figures"][h]) for h in headings)])
    return markdown(table)


def stores(document: Any) -> str:
    rows = [[name, number(few), number(many), f"{many / few:.2f}"] for name, (few, many) in document["rows"].items()]
    return markdown([["", "3 members", "12 members", "ratio"], *rows])


def idle_logs(document: Any) -> str:
    title, row = next((title, row) for title, row in document["rows"].items() if title.endswith("new logs"))
    return (
        f"With {title.split()[0]} idle event logs (`bench/idle_logs`), a member of three uses "
        f"{number(row['memory, MiB'])} MiB and {row['% of a core']:.1f}% of a core."
    )


def forge(document: Any) -> str:
    rows = document["rows"]
    table = [[name, *(number(one["p50_us"] / 1000) for one in row.values())] for name, row in rows.items()]
    return markdown([["milliseconds", *rows["first push"]], *table])


def mirror(document: Any) -> str:
    ours, synced, unsynced = (number(one["per_s"]) for one in document["rows"]["log"].values())
    lag = document["rows"]["key"]["aspen"]
    return (
        f"aspen copies {ours} records a second, and syncs every batch.\n"
        f"JetStream copies {synced} with `sync_interval: always`, and {unsynced} with its default of 2 minutes.\n\n"
        f"While one client puts keys without a pause, a watcher at the mirror sees each {lag['p50_us'] / 1000:.0f} ms "
        f"after one at the source (p50), or {lag['p99_us'] / 1000:.0f} ms (p99)."
    )


OF: dict[str, Callable[[Any], str]] = {
    summary.__name__: summary
    for summary in (trains, memory, daemons, expiry, slow_disk, mesh, overload, stores, idle_logs, forge, mirror)
}
