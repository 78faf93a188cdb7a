"""Shows where the processors' time goes while three members serve the loads that bench/vs_etcd has goals for.

usage: bench/run profile [--seconds S] [--dir DIR] [--build DIR] [-o table|markdown]

The figures are per cent of the samples of the two processors that members and load share. Needs `make build`, `perf`
(Debian: linux-perf) with the right to sample the whole system, and a machine that does nothing else.
"""

import argparse
import collections
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time

from measuring.clusters import Aspen
from measuring.namespaces import isolate
from measuring.report import ROOT, load_before, print_columns, print_markdown, say

STORE = {"keys": 10_000, "prefix": "small"}
WARM_UP_SECONDS = 1
LOADS = {
    "put, 1,024 clients": {"clients": 1024},
    "put, 64 clients": {"clients": 64},
    "put, 1 client": {"clients": 1},
    "get, 1 client": {"clients": 1, "read_ratio": 1},
    "stale get, 1 client": {"clients": 1, "read_ratio": 1, "stale": True},
}
# A member's sample is of the first part that matches its function, or one that called it in the kernel.
PARTS = {
    "kernel: writes and syncs": r"vfs_write|fsync|sync_file_range",
    "kernel: UDP": r"sendmmsg|recvmmsg",
    "kernel: memory that is new to the process": r"page_fault",
    "kernel: sleeping, waking, the rest": r"kernel\.kallsyms",
    "QUIC and its cipher": r"^\S*aspen::net::|ngtcp2|libgnutls|libnettle",
    "rows: trees, cache, files": r"^\S*aspen::store::|librocksdb",
    "commands, sessions, codecs": r"^\S*aspen::(kv|wire)::",
    "Raft, the journal, its checksums": r"^\S*aspen::(raft|journal)::|crc32c|libsodium",
    "allocating, copying, comparing": r"libjemalloc|libc\.so|libstdc",
    "requests, tasks, the rest": r"",
}
OTHERS = "the load generator, and other processes"
IDLE = "nothing to run"


def part_of(sample, members):
    """`sample` is a process id and its frames, a line each, the innermost first."""
    head, *lines = sample.strip().split("\n")
    if int(head) not in members:
        return OTHERS if int(head) != 0 else IDLE
    frames = [line.split(None, 1)[1] for line in lines]
    # The library has no frame pointers: who called a function of its is not known.
    known = "\n".join(frames[:1] + [frame for frame in frames if "kernel.kallsyms" in frame])
    return next(part for part, pattern in PARTS.items() if re.search(pattern, known))


def profile(cluster, seconds, options):
    """Of one load: (operations per second, samples by part)."""
    data = os.path.join(cluster.directory, "perf.data")
    cpus = ",".join(map(str, os.sched_getaffinity(0)))

    def record():
        time.sleep(WARM_UP_SECONDS)
        command = ["perf", "record", "-q", "-g", "-e", "cpu-clock", "-F", "999", "-C", cpus, "-o", data]
        if subprocess.run([*command, "sleep", str(seconds)]).returncode != 0:
            raise SystemExit("bench: perf cannot sample the whole system; run this as root")

    result = cluster.load_while(record, seconds=seconds + 1, warm_up=WARM_UP_SECONDS, **STORE, **options)
    text = subprocess.check_output(["perf", "script", "--no-inline", "-i", data, "-F", "pid,ip,sym,dso"], text=True)
    members = {process.pid for process in cluster.processes}
    return result["ops_per_s"], collections.Counter(part_of(one, members) for one in text.strip().split("\n\n"))


def measure(arguments):
    say("building the library with its symbols")
    command = ["cmake", "--build", arguments.build, "--target", "aspen_unstripped"]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
    isolate()
    load_before()
    with tempfile.TemporaryDirectory(prefix="profile-", dir=arguments.dir) as directory:
        library = os.path.abspath(os.path.join(arguments.build, "capi", "libaspen_unstripped.so"))
        os.symlink(library, os.path.join(directory, "libaspen.so.0"))
        os.environ["LD_LIBRARY_PATH"] = directory
        with Aspen(arguments.build, directory) as cluster:
            cluster.load(clients=1, seconds=0.1, warm_up=0, fill=True, **STORE)
            for name, options in LOADS.items():
                say(name)
                yield profile(cluster, arguments.seconds, options)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seconds", type=float, default=8, help="of each load (8)")
    parser.add_argument("--dir", default=tempfile.gettempdir(), help="on the disk to measure")
    parser.add_argument("--build", default=os.path.join(ROOT, "build", "release"), help="build to measure")
    parser.add_argument("-o", "--output", choices=["table", "markdown"], default="table")
    arguments = parser.parse_args()
    if not shutil.which("perf"):
        raise SystemExit("bench: there is no perf; on Debian it is in the package linux-perf")
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:2])  # and of all that is started
    rates, samples = zip(*measure(arguments))
    rows = [["", *LOADS], ["operations per second", *(f"{rate:,.0f}" for rate in rates)]]
    for part in [*PARTS, OTHERS, IDLE]:
        rows.append([part, *(f"{100 * one[part] / one.total():.0f}" for one in samples)])
    (print_markdown if arguments.output == "markdown" else print_columns)(rows)


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit(130)
