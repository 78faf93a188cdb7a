"""A store six times its cache beside a small one, for bench/vs_etcd.

Keys are drawn uniformly, so most gets and puts miss the large store's cache. Its files are in the operating system's
page cache, except for the last two rows. There they are evicted continuously, so that gets wait for the disk, while
one more client reads a cached key from the same member. Its latency shows whether cold reads delay other requests.

A member also holds up to 64 MiB of recent writes in memory, so a cache much smaller than that flatters the result.
"""

import contextlib
import glob
import os
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any, BinaryIO

from measuring.clusters import MEMBERS, Aspen
from measuring.report import run_json, say

NAME = "a store six times its cache"
ROWS = {
    "get": "get, 64 clients",
    "put": "put, 64 clients",
    "disk": "get, 64 clients, page cache evicted",
    "probe": "stale get of a cached key, 1 client, meanwhile",
}
SMALL_KEYS = 10_000
RECORD_BYTES = 256 + len("bench/cold/00000000")
EVICT_PERIOD_SECONDS = 0.05


def state_files(directory: str) -> Iterator[BinaryIO]:
    for path in glob.glob(os.path.join(glob.escape(directory), "state", "*.sst")):
        with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:  # a compaction may delete it
            yield file


def evict(directory: str) -> None:
    """Removes a member's state files from the page cache."""
    for file in state_files(directory):
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def warm(cluster: Aspen) -> None:
    """Reads all state files into the page cache. Some hosts reclaim idle pages even when they have free memory."""
    for member in range(MEMBERS):
        for file in state_files(cluster.data(member)):
            while file.read(1 << 20):
                pass


def gets_with_probe(cluster: Aspen, keys: int, timing: dict[str, float]) -> list[Any]:
    """The results of 64 clients' gets and of the probe. Both go to the leader."""
    leader = cluster.data(cluster.leader())
    loads: list[dict[str, Any]] = [{"clients": 64, "keys": keys}, {"clients": 1, "keys": 1, "stale": True}]
    commands = [cluster.load_command(**timing, **load, prefix="cold", read_ratio=1) for load in loads]
    with ThreadPoolExecutor(len(commands)) as pool:
        results = [pool.submit(run_json, command) for command in commands]
        while not all(result.done() for result in results):
            evict(leader)
            time.sleep(EVICT_PERIOD_SECONDS)
    return [result.result() for result in results]


def median(runs: list[Any]) -> Any:
    return sorted(runs, key=lambda run: run["ops_per_s"])[len(runs) // 2]


def measure(build: str, parent: str, cache_mib: int, timing: dict[str, float], rounds: int) -> dict[str, Any]:
    """For each of ROWS, the load generator's result on the "large" and the "small" store, which take turns."""
    keys = {"large": 6 * (cache_mib << 20) // RECORD_BYTES, "small": SMALL_KEYS}
    runs: dict[str, dict[str, list[Any]]] = {row: {size: [] for size in keys} for row in ROWS}
    with contextlib.ExitStack() as stack:
        clusters = {}
        for size, count in keys.items():
            say(f"{NAME}: filling {count:,} keys")
            directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="cold-store-", dir=parent))
            clusters[size] = stack.enter_context(Aspen(build, directory, cache_bytes=cache_mib << 20))
            clusters[size].load(clients=1, seconds=0.1, warm_up=0, keys=count, prefix="cold", fill=True)
        turns = list(clusters.items()) * rounds
        for row, read_ratio in [("get", 1), ("put", 0)]:
            say(f"{NAME}: {ROWS[row]}")
            for size, cluster in turns:
                warm(cluster)
                runs[row][size].append(cluster.load(**timing, clients=64, keys=keys[size], prefix="cold",
                                                    read_ratio=read_ratio))  # fmt: skip
        for size, cluster in turns:
            for row, result in zip(("disk", "probe"), gets_with_probe(cluster, keys[size], timing), strict=True):
                runs[row][size].append(result)
    medians = {row: {size: median(each) for size, each in sizes.items()} for row, sizes in runs.items()}
    return {"keys": keys["large"], "cache_mib": cache_mib, **medians}


def ratio(document: dict[str, Any], row: str, figure: str) -> float:
    """The large store's figure over the small one's."""
    return float(document[row]["large"][figure] / document[row]["small"][figure])
