"""Measures the key-value store beside etcd: three processes each, on loopback and the same disk, fsync on.

usage: bench/vs_etcd [--quick] [--headline] [--seconds S] [--rounds N] [--only WORD]... [--keys-max N] [--cache-mib N]
                     [--cpus LIST] [--dir DIR] [-o table|markdown|json] [--build DIR] [--peers DIR]

Of etcd there are the distribution's and the newest (`scripts/setup --bench` gets both); one that is missing is left
out. Ours encrypts; each etcd runs without TLS, and the newest also with it. The systems take turns on each row,
which shows the round with the median rate.
Load generators are processes of their own, the same closed loop with the same percentiles: `aspen bench kv` here,
bench/go/etcd_load there, whose load goes to etcd's leader over as many connections as serve etcd best. Watches are
measured by `aspen bench watch` and etcd_load, reads in the leader's own process by leader_reads. Members and
generators share the processors of --cpus (the first two). What bounds a put and a get, one fdatasync and one round
trip over UDP, is measured before and after everything else.

--headline measures only puts at 64 and 1,024 clients, puts of 64 KiB, ranges and a store six times its cache
(bench/comparisons/cold_store.py), beside the newest etcd.

Ratios are of aspen's operations per second to etcd's. Exits with 1 when a goal is missed; goals hold beside each
etcd. Needs `make build`, and a machine that does nothing else.
"""

import argparse
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack

from comparisons import cold_store
from measuring.clusters import MEMBERS, Aspen, Etcd, until
from measuring.namespaces import isolate
from measuring.report import LOAD_MAX, ROOT, load_before, print_columns, print_markdown, run_json, say

KEYS = 10_000
MILLION = 1_000_000
LARGE_VALUE_KEYS = 1000  # fewer, for 64 KiB values of three members of three stores are a lot
LARGE_VALUE_CLIENTS = 64
AGEING_PUTS = 20_000
AGED = f"put of 64 KiB, 64 clients, after {AGEING_PUTS:,}"
LEADER_READ_US = 10
SYNC_BYTES = 512  # about one log record of a 256 B value
ROUND_TRIP = "round trip of 256 B over UDP"
FAILOVERS = 5
FAILOVER_CLIENTS = 16
FAILOVER_OP_TIMEOUT = 0.5
SETTLE_SECONDS = 1  # after a member came back
SIZES = "put, 64 clients: throughput"  # of stores of two sizes
SIZE_ROUNDS = 5
QUICK = {"seconds": 0.2, "warm_up": 0.1, "million": 20_000, "failovers": 1, "cache_mib": 1, "rounds": 1}

CLIENTS = [1, 16, 64, 256, 1024]
WATCHERS = [1, 10, 100, 1000]
UNPACED = [100, 1000]  # watchers
UNPACED_CLIENTS = 16
LEADER_READS = "get in the leader's process"
FIGURES = ["ops/s", "p50 / p99 / p99.9 ms", "CPU us/op", "peak MiB"]
ONE_PROCESSOR = ", all its threads on one processor"
# Row to the throughput goal, as a multiple of etcd's.
HEADLINE = {
    "put, 64 clients": 5,
    "put, 1,024 clients": 8,
    "range of 1,000 keys, 1 client": 3,
    "range of 1,000 keys, 16 clients": 3,
    "put of 64 KiB, 64 clients": 1,
    AGED: 1,
}
WITH_TLS = {"put, 64 clients": 10, "put of 64 KiB, 64 clients": 1.5, AGED: 1.5}  # higher goals beside etcd with TLS


def counted(number, what="client"):
    return f"{number:,} {what}{'s' if number > 1 else ''}"


def cases():
    """Of the small store: name to the options of the load."""
    for work, ratio in [("put", 0), ("get", 1)]:
        for clients in CLIENTS:
            yield f"{work}, {counted(clients)}", {"clients": clients, "read_ratio": ratio}
    yield "95% gets, 64 clients", {"clients": 64, "read_ratio": 0.95}
    yield "95% gets, 1,024 clients", {"clients": 1024, "read_ratio": 0.95}
    yield "stale get, 1 client", {"clients": 1, "read_ratio": 1, "stale": True}
    for clients in [1, 64]:
        yield f"transaction of 2 puts, {counted(clients)}", {"clients": clients, "work": "txn"}
    for clients in [1, 16]:
        yield f"range of 1,000 keys, {counted(clients)}", {"clients": clients, "work": "range"}


def leader_read(read, caller, quantile):
    """The name of a fact."""
    return f"{LEADER_READS}, {read}, caller {caller}, {quantile} us"


def seconds_since(began):
    return round(time.monotonic() - began, 2)


class Run:
    """One run of everything; what it measured is in `document`."""

    def __init__(self, arguments, clusters):
        self.arguments, self.clusters = arguments, clusters
        self.timing = {"seconds": arguments.seconds, "warm_up": arguments.warm_up}
        self.document = {"bounds": {}, "rows": {}, "facts": {}, "cold_store": {}, "not_measured": {}}

    def wanted(self, name):
        chosen = any(word in name for word in self.arguments.only or [""])
        return chosen and (name in [*HEADLINE, cold_store.NAME] or not self.arguments.headline)

    def row(self, name, **options):
        if not self.wanted(name):
            return
        runs = {cluster.name: [] for cluster in self.clusters}
        for cluster in self.clusters * self.arguments.rounds:
            say(f"{name}: {cluster.name}")
            runs[cluster.name].append(cluster.load(**self.timing, **options))
        self.document["rows"][name] = {system: cold_store.median(each) for system, each in runs.items()}

    def fact(self, name, cluster, value):
        self.document["facts"].setdefault(name, {})[cluster.name] = value

    def fill(self, cluster, keys, prefix, value_bytes=256):
        say(f"filling {keys:,} keys: {cluster.name}")
        cluster.load(clients=1, seconds=0.1, warm_up=0, keys=keys, prefix=prefix, fill=True, value_bytes=value_bytes)

    def bounds(self):
        """One fdatasync and one round trip, each time this is called; bound_us() has the means."""
        binaries, seconds = os.path.join(self.arguments.build, "bin"), str(self.arguments.bound_seconds)
        sync = run_json([os.path.join(binaries, "fdatasync"), self.arguments.dir, "--seconds", seconds])
        trip = run_json([os.path.join(binaries, "round_trip"), "--seconds", seconds])
        sizes = {f"fdatasync of {row['bytes']} B": row for row in sync["results"]}
        for name, row in [*sizes.items(), (ROUND_TRIP, trip)]:
            kept = {quantile: row[quantile] for quantile in ["p50_us", "p99_us", "p999_us"]}
            self.document["bounds"].setdefault(name, []).append(kept)

    def small_store(self):
        for cluster in self.clusters:
            self.fill(cluster, KEYS, "small")
        for name, options in cases():
            self.row(name, keys=KEYS, prefix="small", **options)
        self.row("put of 1 KiB, 64 clients", clients=64, value_bytes=1024, keys=KEYS, prefix="kib")
        large = {"clients": LARGE_VALUE_CLIENTS, "value_bytes": 64 << 10, "keys": LARGE_VALUE_KEYS, "prefix": "large"}
        self.row("put of 64 KiB, 64 clients", **large)
        if self.wanted(AGED) and not self.arguments.quick:
            self.aged_row(large)

    def aged_row(self, options):
        """One long round each, because a short one may meet no compaction."""
        self.document["rows"][AGED] = {}
        for cluster in self.clusters:
            say(f"{AGED}: {cluster.name}")
            puts = 0
            while puts < AGEING_PUTS:
                puts += cluster.load(seconds=5, warm_up=0, **options)["ops_all"]
            self.document["rows"][AGED][cluster.name] = cluster.load(seconds=15, warm_up=0, **options)

    def watches(self):
        """An operation is a put that one of the watchers was told; it takes from when the put began."""
        for watchers in WATCHERS:
            self.row(f"watch, {counted(watchers, 'watcher')}", work="watch", watchers=watchers, clients=1)
        for watchers in UNPACED:
            self.row(f"watch, {counted(watchers, 'watcher')}, {UNPACED_CLIENTS} unpaced clients", work="watch",
                     watchers=watchers, clients=UNPACED_CLIENTS, unpaced=True)  # fmt: skip

    def leader_reads(self):
        """Of aspen alone: etcd is a process of its own to whoever is not written in Go."""
        if not self.wanted(LEADER_READS):
            return
        say(LEADER_READS)
        program = os.path.join(self.arguments.build, "bin", "leader_reads")
        command = [program, self.arguments.dir, "--seconds", str(self.arguments.seconds)]
        one = str(min(os.sched_getaffinity(0)))
        for where, prefix in [("", []), (ONE_PROCESSOR, ["taskset", "-c", one])]:
            for row in run_json(prefix + command)["results"]:
                for quantile in ["p50", "p99"]:
                    name = leader_read(row["read"], row["caller"], quantile) + where
                    self.fact(name, self.clusters[0], row[f"{quantile}_us"])

    def own_tool(self):
        """etcd's own benchmark tool does the same puts, so that nobody has to trust our load for it."""
        program = os.path.join(self.arguments.peers, "etcd_benchmark")
        for clients in [64, 1024]:
            name = f"put, {clients:,} clients"
            if name not in self.document["rows"] or not os.access(program, os.X_OK):
                continue
            for cluster in [cluster for cluster in self.clusters if not cluster.encrypted]:
                say(f"{name}, with etcd's own tool: {cluster.name}")
                rate = self.document["rows"][name][cluster.name]["ops_per_s"]
                total = max(int(rate * self.arguments.seconds), clients)
                self.fact(f"{name}, by etcd's own benchmark tool, ops/s", cluster,
                          round(cluster.own_tool_puts_per_s(program, clients, total, KEYS)))  # fmt: skip

    def large_stores(self):
        sizes = [self.arguments.million] + [10 * MILLION] * (self.arguments.keys_max >= 10 * MILLION)
        for keys in sizes:
            if not self.wanted(f"{keys:,} keys"):
                continue
            for cluster in self.clusters:
                before, began = cluster.memory_bytes(), time.monotonic()
                self.fill(cluster, keys, f"of{keys}")
                after = cluster.memory_bytes()
                self.fact(f"time to fill {keys:,} keys, s", cluster, seconds_since(began))
                for what in ["anonymous", "file"]:
                    grown = (after[what] - before[what]) / MEMBERS / (1 << 20) * MILLION / keys
                    name = f"memory of a member per million keys, {what}, MiB ({keys:,} keys)"
                    self.fact(name, cluster, round(grown))
            for work, ratio in [("put", 0), ("get", 1)]:
                self.row(f"{work}, 64 clients, {keys:,} keys", clients=64, read_ratio=ratio, keys=keys,
                         prefix=f"of{keys}")  # fmt: skip
            self.beside_a_small_store(keys)

    def beside_a_small_store(self, keys):
        """Puts of aspen into this store and into one of KEYS keys, in turn: the machine is not the same all the time."""
        large, rates = self.clusters[0], {keys: [], KEYS: []}
        directory = tempfile.mkdtemp(dir=large.directory)
        with Aspen(self.arguments.build, directory) as small:
            self.fill(small, KEYS, f"of{KEYS}")
            for _ in range(SIZE_ROUNDS):
                for cluster, size in [(large, keys), (small, KEYS)]:
                    result = cluster.load(**self.timing, clients=64, read_ratio=0, keys=size, prefix=f"of{size}")
                    rates[size].append(result["ops_per_s"])
        ratio = statistics.median(rates[keys]) / statistics.median(rates[KEYS])
        self.fact(f"{SIZES} with {keys:,} keys to that with {KEYS:,}", large, round(ratio, 2))

    def cold_store(self):
        if self.wanted(cold_store.NAME):
            arguments = self.arguments
            self.document["cold_store"] = cold_store.measure(arguments.build, arguments.dir, arguments.cache_mib,
                                                             self.timing, arguments.rounds)  # fmt: skip

    def recovery(self, cluster):
        """With what the stores hold by now."""
        member = (cluster.leader() + 1) % MEMBERS
        cluster.kill(member)
        cluster.wipe(member)
        began = time.monotonic()
        cluster.replace_member(member)
        self.fact("a member with an empty disk until it has caught up, s", cluster, seconds_since(began))
        for member in range(MEMBERS):
            cluster.kill(member)
        began = time.monotonic()
        for member in range(MEMBERS):
            cluster.start_member(member, wait=False)
        until(f"a put in {cluster.name}", cluster.put_once)
        self.fact("all members killed, start to the first put, s", cluster, seconds_since(began))

    def failover(self, cluster):
        """The longest time without an acknowledged put around the death of the leader."""
        gaps_ms = []
        for _ in range(self.arguments.failovers):
            leader = cluster.leader()

            def kill(leader=leader):
                time.sleep(1.5)  # the load has begun
                cluster.kill(leader)

            result = cluster.load_while(kill, clients=FAILOVER_CLIENTS, seconds=5, warm_up=0.5, keys=KEYS,
                                        prefix="small", op_timeout=FAILOVER_OP_TIMEOUT,
                                        through_failures=True)  # fmt: skip
            gaps_ms.append(round(result["longest_gap_us"] / 1000))
            cluster.start_member(leader)
            time.sleep(SETTLE_SECONDS)
        self.fact("failover, kill to next acknowledged put, ms, median", cluster, statistics.median(gaps_ms))
        self.fact("failover, ms, worst", cluster, max(gaps_ms))

    def with_deaths(self):
        """What does not come back from one of these is no reason to lose the rest."""
        for cluster in self.clusters:
            for name, action in [("recovery", self.recovery), ("failover", self.failover)]:
                if not self.wanted(name):
                    continue
                say(f"{name}: {cluster.name}")
                try:
                    action(cluster)
                except SystemExit as failure:
                    say(str(failure))
                    self.document["not_measured"][f"{name}, {cluster.name}"] = str(failure)
                    break

    def run(self):
        if self.arguments.headline:
            self.cold_store()
            self.small_store()
            return
        self.bounds()
        self.cold_store()
        self.small_store()
        self.own_tool()
        self.watches()
        self.leader_reads()
        self.large_stores()
        self.with_deaths()
        self.bounds()


def bound_us(document, name):
    return statistics.mean(one["p50_us"] for one in document["bounds"][name])


def goals(document):
    """Each goal that was measured: (what, measured, wanted, met)."""
    rows, facts = document["rows"], document["facts"]

    def at_least(what, value, wanted):
        return what, f"{value:.2f}", f"at least {wanted:g}", value >= wanted

    def at_most(what, value, wanted):
        return what, f"{value:.2f}", f"at most {wanted:g}", value <= wanted

    throughput = {"put, 1 client": 1} | HEADLINE
    throughput |= {f"get, {counted(clients)}": 5 for clients in CLIENTS}
    for name, wanted in throughput.items():
        for peer, theirs in rows.get(name, {}).items():
            if peer == "aspen":
                continue
            ours = rows[name]["aspen"]
            goal = WITH_TLS.get(name, wanted) if peer.endswith("with TLS") else wanted
            yield at_least(f"{name}: throughput to {peer}'s", ours["ops_per_s"] / theirs["ops_per_s"], goal)
            if name.startswith("put,") and wanted > 1:
                yield at_most(f"{name}: p99 to {peer}'s", ours["p99_us"] / theirs["p99_us"], 1)
    if cold := document["cold_store"]:
        for work in ["get", "put"]:
            what = f"{cold_store.NAME}: {work} throughput to a small store's"
            yield at_least(what, cold_store.ratio(cold, work, "ops_per_s"), 0.5)
        what = f"{cold_store.NAME}: p99 of a cached get beside reads from disk, to that beside cached reads"
        yield at_most(what, cold_store.ratio(cold, "probe", "p99_us"), 1.5)  # 1, and the noise of a p99
    if one := rows.get("put, 1 client"):
        floor = bound_us(document, f"fdatasync of {SYNC_BYTES} B") + bound_us(document, ROUND_TRIP)
        yield at_most("put, 1 client: p50 to one fdatasync and one round trip", one["aspen"]["p50_us"] / floor, 1.5)
    if "get, 1 client" in rows and "stale get, 1 client" in rows:
        ratio = rows["get, 1 client"]["aspen"]["p50_us"] / rows["stale get, 1 client"]["aspen"]["p50_us"]
        yield at_most("get, 1 client: p50 to that of one request and its reply (a stale get)", ratio, 1.3)
    read = facts.get(leader_read("linearizable", "sleeps", "p50"))
    if read and "stale get, 1 client" in rows:
        ratio = read["aspen"] / rows["stale get, 1 client"]["aspen"]["p50_us"]
        yield at_most(f"{LEADER_READS}, linearizable: p50 to that of one request and its reply", ratio, 1.3)
    if read := facts.get(leader_read("lease", "sleeps", "p50")):
        yield at_most(f"{LEADER_READS}, lease: p50, us", read["aspen"], LEADER_READ_US)
    for name, values in facts.items():
        if name.startswith(SIZES):
            yield at_least(name, values["aspen"], 0.85)
        if name.startswith("failover") and name.endswith("median") and "aspen" in values:
            yield at_most("failover, median, s", values["aspen"] / 1000, 1)


def milliseconds(us):
    return f"{us / 1000:.3g}" if us < 1e6 else f"{us / 1000:,.0f}"


def times(ours, theirs):
    return f"{ours['ops_per_s'] / theirs['ops_per_s']:.1f}" if theirs["ops_per_s"] else ""


def figures(one):
    """The cells under FIGURES."""
    quantiles = " / ".join(milliseconds(one[quantile]) for quantile in ["p50_us", "p99_us", "p999_us"])
    cells = [f"{one['ops_per_s']:,.0f}", quantiles]
    if "member_peak_bytes" not in one:  # it shared the members with another load
        return [*cells, "", ""]
    cpu = f"{one['members_cpu_us_per_op']:,.0f} + {one['client_cpu_us_per_op']:,.0f}"
    return [*cells, cpu, f"{one['member_peak_bytes'] >> 20:,}"]


def heads(names):
    return ["", *(cell for name in names for cell in [f"{name}: {FIGURES[0]}", *FIGURES[1:]])]


def cold_store_table(cold):
    if not cold:
        return []
    table = [heads([f"{cold['keys']:,} keys, {cold['cache_mib']} MiB cache", f"{cold_store.SMALL_KEYS:,} keys"])]
    for row, name in cold_store.ROWS.items():
        table.append([name, *figures(cold[row]["large"]), *figures(cold[row]["small"])])
    return table


def tables(document):
    """The tables of a result, each a list of rows of text with the head first."""
    names = document["systems"]
    peers = names[1:]
    bounds = [["", "p50 us", "p99 us", "p99.9 us"]]
    for name, measured in document["bounds"].items():
        means = [statistics.mean(one[quantile] for one in measured) for quantile in ["p50_us", "p99_us", "p999_us"]]
        bounds.append([name, *(f"{mean:,.0f}" for mean in means)])
    rows = [heads(names) + [f"to {peer}" for peer in peers]]
    for name, results in document["rows"].items():
        cells = [name]
        for system in names:
            cells += figures(results[system])
        rows.append(cells + [times(results["aspen"], results[peer]) for peer in peers])
    facts = [["", *names]]
    for name, values in document["facts"].items():
        facts.append([name, *(f"{values[system]:,.10g}" if system in values else "" for system in names)])
    aims = [["goal", "measured", "wanted", ""]]
    aims += [[what, value, wanted, "met" if met else "MISSED"] for what, value, wanted, met in document["goals"]]
    return [table for table in [bounds, rows, cold_store_table(document["cold_store"]), facts, aims] if len(table) > 1]


def print_document(document, show):
    if document["load_before"] > LOAD_MAX:
        print(f"BUSY MACHINE (load {document['load_before']}): the ratios are less reliable\n")
    durable = "NOT durable: the directory is in memory" if document["in_memory"] else "puts durable on a majority"
    print(f"{MEMBERS} members each and the load on processors {document['cpus']}; 256 B values, {KEYS:,} keys, "
          f"{durable}, gets\nlinearizable; aspen encrypted, etcd only where it says TLS; {document['seconds']:g} s each;"
          "\nCPU us/op: of all members + of the load generator; peak MiB: of the largest member\n")  # fmt: skip
    for table in tables(document):
        show(table)
        print()
    for what, why in document["not_measured"].items():
        print(f"NOT MEASURED {what}: {why}")


def peers(arguments):
    """The etcds there are: name to program."""
    found = {}
    for path in ["etcd-debian/usr/bin/etcd", "etcd"]:
        program = os.path.join(arguments.peers, path)
        if os.access(program, os.X_OK):
            found["etcd " + version_of(program)] = program
    if not found:
        raise SystemExit(f"bench: there is no etcd in {arguments.peers}; `scripts/setup --bench` gets it")
    return found


def version_of(program):
    said = subprocess.run([program, "--version"], capture_output=True, text=True).stdout
    return said.split("\n")[0].split()[-1]


def in_memory(arguments):
    return run_json([os.path.join(arguments.build, "bin", "fdatasync"), arguments.dir, "--seconds", "0.05"])["in_memory"]


def measure(arguments):
    found = peers(arguments)
    load_program = os.path.join(arguments.peers, "etcd_load")
    with ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="vs-etcd-", dir=arguments.dir))
        clusters = [stack.enter_context(Aspen(arguments.build, directory))]
        newest = list(found)[-1]
        for name in [newest] if arguments.headline else found:
            clusters.append(stack.enter_context(Etcd(name, found[name], load_program, directory)))
        with_tls = Etcd(f"{newest} with TLS", found[newest], load_program, directory, encrypted=True)
        clusters.append(stack.enter_context(with_tls))
        run = Run(arguments, clusters)
        run.document["systems"] = [cluster.name for cluster in clusters]
        run.document["in_memory"] = in_memory(arguments)
        run.run()
    return run.document


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=3, help="of each measurement (3)")
    parser.add_argument("--rounds", type=int, default=3, help="of each row (3)")
    parser.add_argument("--quick", action="store_true", help=f"{QUICK['seconds']} s each: a look, not a result")
    parser.add_argument("--headline", action="store_true", help="only the main goals, beside the newest etcd")
    parser.add_argument("--only", action="append", metavar="WORD", help="rows with this in their name; recovery; failover")
    parser.add_argument("--keys-max", type=int, default=MILLION, help="10000000: a store of so many too (100 GB)")
    parser.add_argument("--cache-mib", type=int, default=64, help="cache of the store that is six times as large (64)")
    parser.add_argument("--cpus", default="", help="processors that all share, such as 0,1 (the first two)")
    parser.add_argument("--dir", default=tempfile.gettempdir(), help="on the disk to measure")
    parser.add_argument("--build", default=os.path.join(ROOT, "build", "release"), help="build to measure")
    parser.add_argument("--peers", default=os.path.join(ROOT, "build", "peers"), help="where etcd is")
    parser.add_argument("-o", "--output", choices=["table", "markdown", "json"], default="table")
    arguments = parser.parse_args()
    arguments.build = os.path.abspath(arguments.build)
    if arguments.rounds < 1:
        parser.error("--rounds must be at least 1")
    arguments.warm_up, arguments.bound_seconds = min(arguments.seconds / 4, 1), 2
    arguments.million, arguments.failovers = MILLION, FAILOVERS
    if arguments.quick:
        arguments.bound_seconds = QUICK["seconds"]
        for name, value in QUICK.items():
            setattr(arguments, name, value)
    return arguments


def main():
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that what was started is ended
    for name in ["aspen", "fdatasync", "round_trip", "leader_reads"]:
        if not os.access(os.path.join(arguments.build, "bin", name), os.X_OK):
            raise SystemExit(f"bench: there is no {name} in {arguments.build}/bin; `make build` builds it")
    cpus = sorted(os.sched_getaffinity(0))[:2]
    if arguments.cpus:
        cpus = [int(cpu) for cpu in arguments.cpus.split(",")]
    os.sched_setaffinity(0, cpus)  # and of all that is started
    isolate()
    load = load_before()
    document = measure(arguments)
    document |= {"load_before": load, "cpus": ", ".join(map(str, cpus)), "seconds": arguments.seconds}
    document["goals"] = list(goals(document))
    if arguments.output == "json":
        print(json.dumps(document))
    else:
        print_document(document, print_markdown if arguments.output == "markdown" else print_columns)
    return 0 if all(met for *_, met in document["goals"]) else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
