"""For each two lines of input: locks NAME, reads the key NAME and prints the token; then increments the key, fenced."""

import sys

import aspen

name = sys.argv[1]
with aspen.connect() as node:
    while sys.stdin.readline():
        with node.lock(name, ttl=2) as held:
            entry = node.kv.get(name)
            print(held.token, flush=True)
            sys.stdin.readline()
            try:
                node.kv.put(name, str(int(entry.value) + 1 if entry else 1), fence=held)
                print("written", flush=True)
            except aspen.Fenced:
                print("fenced" if held.wait_lost() else "not told", flush=True)
