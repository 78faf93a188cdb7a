"""The echo service and the caller of aspen_load.py, on net-mesh."""

import json
import sys
from typing import Any

import net  # type: ignore[import-not-found]
from closed_loop import BODY, measure, parse_options, report

CALLER_SEED = bytes(32)


def open_node(seed: bytes | None) -> Any:
    return net.NetMesh("127.0.0.1:0", "42" * 32, num_shards=1, identity_seed=seed, try_port_mapping=False)


if __name__ == "__main__":
    given = parse_options()
    if given.work == "serve":
        node = open_node(None)
        report(target=json.dumps([node.local_addr, node.public_key, node.node_id]))
        node.accept(net.Identity.from_seed(CALLER_SEED).node_id)
        node.start()
        with net.MeshRpc(node).serve("echo", lambda request: request):
            sys.stdin.read()
    else:
        node = open_node(CALLER_SEED)
        address, key, server = json.loads(given.target)
        node.connect(address, key, server)
        node.start()
        rpc = net.MeshRpc(node)
        measure(given, lambda: rpc.call(server, "echo", BODY))
