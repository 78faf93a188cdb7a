"""Feeds the published lines to the daemon "words" and stores its counts. Prints the number of lines so far."""

import json
import sys
from collections.abc import Iterator

import aspen

BATCH_BYTES = 32 << 10
PAGE_WORDS = 5000
TIMEOUT = 60  # covers a leader election and the daemon's restart


def batches(subscription: aspen.Subscription) -> Iterator[bytes]:
    """Joins the lines that arrive together, so that they share one call."""
    batch = bytearray()
    while True:
        try:
            message = subscription.next(timeout=0.005 if batch else TIMEOUT)
        except aspen.DeadlineExceeded:
            pass
        else:
            if message.missed:
                sys.exit(f"{message.missed} lines were lost")
            if message.channel == "text/end":
                break
            batch += message.data + b"\n"
            if len(batch) < BATCH_BYTES:
                continue
        yield bytes(batch)
        batch.clear()
    yield bytes(batch)


with aspen.connect(defaults="0.5") as node, node.subscribe("text/*") as text:
    counter = node.daemons.get("words")
    lines = 0
    print(lines, flush=True)
    for some in batches(text):
        words = node.call("words.split", some, timeout=TIMEOUT)
        counter.call(json.dumps({"add": words}), timeout=TIMEOUT)
        lines += some.count(b"\n")
        print(lines, flush=True)

    counts: list[tuple[str, int]] = []
    while page := json.loads(counter.call(json.dumps({"read": [len(counts), len(counts) + PAGE_WORDS]}))):
        counts += page
    counts.sort(key=lambda pair: (-pair[1], pair[0]))
    for start in range(0, len(counts), PAGE_WORDS):
        table = "".join(f"{count:9} {word}\n" for word, count in counts[start : start + PAGE_WORDS])
        node.kv.put(f"wordcount/{start // PAGE_WORDS}", table)
