# A key is deleted between two pages of a range, and another between two pages of an index scan.
# 0.3: abcdeg abcde
# 0.4: abcdefg abcdeg
import json

import aspen


def read_while_deleting(node, items, key):
    items = iter(items)
    first = next(items)
    node.kv.delete(key)
    return [first, *items]


with aspen.open("data") as node:
    node.kv.create_index("by-group", "user/", "json:/group")
    for name in "abcdefg":
        node.kv.put(f"user/{name}", json.dumps({"group": 1, "about": "x" * 900_000}))  # a page has four
    listed = read_while_deleting(node, node.kv.range("user/"), "user/f")
    scanned = [found.entry for found in read_while_deleting(node, node.kv.scan_index("by-group"), "user/g")]
    print(*("".join(entry.key[5:].decode() for entry in entries) for entries in (listed, scanned)))
