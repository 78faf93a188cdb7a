"""The Python loads of bench/layers/sql.py. harness.py describes what they print."""

import argparse
import json
import random
import statistics
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Literal

import aspen

BATCH_KEYS = 4000
AGGREGATE = "select value ->> 'group', count(*), avg(value ->> 'price') from kv where key < ? group by 1"


def key_of(number: int) -> str:
    return f"k/{number:08}"


def fill(node: aspen.Node, first: int, end: int) -> None:
    def write(start: int) -> None:
        batch = node.kv.batch()
        for number in range(start, min(end, start + BATCH_KEYS)):
            batch.put(
                key_of(number),
                b'{"group": %d, "price": %d}' % (number % 10, number % 997),
            )
        batch.apply(timeout=120)

    with ThreadPoolExecutor(3) as writers:
        list(writers.map(write, range(first, end, BATCH_KEYS)))


def operation_of(node: aspen.Node, work: str, keys: int) -> Callable[[], int]:
    """The operation returns the number of rows that it covered."""
    end = key_of(keys)

    def lookup() -> int:
        [(value,)] = node.sql(
            "select value from kv where key = ?", [key_of(random.randrange(keys))]
        )
        return int(len(value) > 0)

    def get() -> int:
        entry = node.kv.get(key_of(random.randrange(keys)))
        return int(entry is not None and len(entry.value) > 0)

    def scan() -> int:
        return sum(
            1
            for _ in node.sql(
                "select key, value from kv where key < ?",
                [end],
                federate="never",
                cache=False,
                timeout=3600,
            )
        )

    def aggregate(federate: Literal["always", "never"]) -> int:
        return sum(
            row[1] for row in node.sql(AGGREGATE, [end], federate=federate, cache=False)
        )

    return {
        "lookup": lookup,
        "get": get,
        "scan": scan,
        "range": lambda: sum(1 for _ in node.kv.range(start="k/", end=end)),
        "federated": lambda: aggregate("always"),
        "aggregate": lambda: aggregate("never"),
    }[work]


def measure(
    node: aspen.Node, work: str, keys: int, seconds: float
) -> dict[str, object]:
    operation, rows = (
        operation_of(node, work, keys),
        1 if work in ("lookup", "get") else keys,
    )
    for _ in range(0 if work in ("federated", "aggregate") else 200):
        operation_of(node, "get" if work in ("get", "range") else "lookup", keys)()
    print(json.dumps({"measuring": True}), flush=True)
    times: list[float] = []
    began = time.perf_counter()
    while (start := time.perf_counter()) < began + seconds or not times:
        if operation() != rows:
            sys.exit(f"{work} missed rows")
        times.append((time.perf_counter() - start) * 1e6)
    result = {
        "operations": len(times) * rows,
        "seconds": start - began,
        "p50_us": statistics.median(times),
    }
    return {
        **result,
        "p99_us": sorted(times)[len(times) * 99 // 100],
        "figures": {"runs": len(times)},
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("work")
    parser.add_argument("--ticket")
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--keys", type=int)
    parser.add_argument("--seconds", type=float)
    arguments = parser.parse_args()
    with aspen.connect(arguments.ticket) as node:
        if arguments.work == "fill":
            fill(node, arguments.first, arguments.keys)
            print("{}", flush=True)
        else:
            print(
                json.dumps(
                    measure(node, arguments.work, arguments.keys, arguments.seconds)
                ),
                flush=True,
            )
            sys.stdin.read()


if __name__ == "__main__":
    main()
