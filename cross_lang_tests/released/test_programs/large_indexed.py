# Posts are indexed by their tags. One tag has 2 KB, another 20 KB, and one post has 40 tags.
# The second scan follows the end of any upgrade, so the index is whole where the release can make it so.
# 0.3: first 33 last 33
# 0.4: first LIMIT_EXCEEDED last LIMIT_EXCEEDED
import json
import os
import subprocess

import aspen


def count(node):
    try:
        return len(list(node.kv.scan_index("by-tag", keys_only=True, timeout=60)))
    except aspen.LimitExceeded:
        return "LIMIT_EXCEEDED"


with aspen.connect(os.environ["ASPEN_TICKET"]) as node:
    node.kv.create_index("by-tag", "post/", "json:/tags")
    posts = {"a": ["m" * 2000], "b": ["n" * 20_000], "c": [f"t{number}" for number in range(40)], "d": ["z"]}
    for name, tags in posts.items():
        node.kv.put(f"post/{name}", json.dumps({"tags": tags}))
    first = count(node)
    subprocess.run([os.environ["ASPEN"], "upgrade", "finish"], stdout=subprocess.DEVNULL, check=True)
    node.kv.drop_index("by-tag")
    node.kv.create_index("by-tag", "post/", "json:/tags")
    print("first", first, "last", count(node))
