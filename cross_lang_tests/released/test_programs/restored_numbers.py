"""Numbers after a restore, in the default store and in a named one. The backup is of the cluster of ASPEN_TICKET."""
# 0.3: small small small small, revision + 2^40
# 0.4: large large large large, revision by the clock

import json
import os
import subprocess

import aspen

ASPEN = os.environ["ASPEN"]


def numbers(node: aspen.Node) -> list[int]:
    stores = node, node.store("shop")
    items = [int(subprocess.check_output([ASPEN, "queue", "put", "orders", "tea"]))]
    return [*(store.sequence("ids", block=1).next() for store in stores), *items]


with aspen.connect() as node:
    subprocess.run([ASPEN, "store", "create", "shop"], stdout=subprocess.DEVNULL, check=True)
    numbers(node)
    subprocess.run([ASPEN, "backup", "saved"], stdout=subprocess.DEVNULL, check=True)

command = [ASPEN, "node", "--dir", "data", "--listen", "127.0.0.1:0", "--restore-from", "saved"]
with subprocess.Popen(command, stdout=subprocess.PIPE) as member:
    try:
        assert member.stdout
        os.environ["ASPEN_TICKET"] = json.loads(member.stdout.readline())["ticket"]
        subprocess.run([ASPEN, "store", "create", "later"], stdout=subprocess.DEVNULL, check=True)
        with aspen.connect() as node:
            found = [*numbers(node), node.store("later").sequence("ids").next()]
            node.kv.put("key", b"")
            entry = node.kv.get("key")
            leap = "+ 2^40" if entry and 0 < entry.mod_revision - 2**40 < 1000 else "by the clock"
        print(" ".join("small" if number < 2**31 else "large" for number in found) + f", revision {leap}")
    finally:
        member.kill()
