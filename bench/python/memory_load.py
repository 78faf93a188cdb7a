"""For bench/memory: the bytes that a member reads for a get of a random key of `aspen bench kv`.

The result is the median of several rounds, which leaves out the reads of a scrub or a merge.
"""

import argparse
import json
import random
import statistics
from pathlib import Path

import aspen

ROUNDS = 9


def bytes_read(pid: int) -> int:
    return int(Path(f"/proc/{pid}/io").read_text().partition("rchar:")[2].split()[0])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--prefix", required=True)
    for name in "--keys", "--gets", "--pid":
        parser.add_argument(name, type=int, required=True)
    arguments = parser.parse_args()
    gets = arguments.gets // ROUNDS
    numbers = iter(random.sample(range(arguments.keys), gets * ROUNDS))
    rounds = []
    with aspen.connect() as node:
        for _ in range(ROUNDS):
            before = bytes_read(arguments.pid)
            for _ in range(gets):
                key = f"bench/{arguments.prefix}/{next(numbers):08}"
                if node.kv.get(key, timeout=60) is None:
                    raise SystemExit(f"the key {key} is missing")
            rounds.append((bytes_read(arguments.pid) - before) / gets)
    print(json.dumps(statistics.median(rounds)), flush=True)


if __name__ == "__main__":
    main()
