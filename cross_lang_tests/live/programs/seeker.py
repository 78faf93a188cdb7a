"""Prints the key `k` of a cluster that it finds by mDNS, or through the DHT node that its argument names."""

import sys

import aspen

with aspen.connect(mdns=len(sys.argv) == 1, dht_bootstrap=sys.argv[1:], timeout=90) as node:
    entry = node.kv.get("k")
    assert entry is not None
    print(entry.value.decode())
