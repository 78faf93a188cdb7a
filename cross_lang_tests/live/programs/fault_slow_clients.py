"""Many clients that keep reading a large value. fault_paths.py puts them behind slow links."""

import contextlib
import sys
import threading

import aspen

CLIENTS = 24


def keep_reading(node: aspen.Node) -> None:
    while True:
        with contextlib.suppress(aspen.AspenError):
            node.kv.get("large", timeout=60)


nodes = [aspen.connect(timeout=30) for _ in range(CLIENTS)]
nodes[0].kv.put("large", bytes(500_000))
print('{"result": null}', flush=True)
sys.stdin.readline()
for one in nodes:
    threading.Thread(target=keep_reading, args=[one], daemon=True).start()
print('{"result": null}', flush=True)
sys.stdin.read()
