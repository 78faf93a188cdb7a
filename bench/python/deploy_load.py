"""The writer of bench/layers/deploy.py: puts one key after another until it gets a line, and prints the slowest put."""

import json
import select
import sys
import time

import aspen

PAUSE_SECONDS = 0.002  # so that the writer does not keep the cores busy


def main() -> None:
    slowest = 0.0
    with aspen.connect() as node:
        node.kv.put("bench", b"")
        print(json.dumps({"measuring": True}), flush=True)
        while not select.select([sys.stdin], [], [], PAUSE_SECONDS)[0]:
            began = time.monotonic()
            node.kv.put("bench", bytes(256))
            slowest = max(slowest, time.monotonic() - began)
    print(json.dumps({"slowest_ms": slowest * 1000}), flush=True)


if __name__ == "__main__":
    main()
