"""Hosts the daemon kind "word-counter": {"add": words} counts them, {"read": [start, end]} returns counts."""

import json
import signal
from collections import Counter
from itertools import islice

import aspen


class WordCounter(aspen.Daemon):
    def __init__(self) -> None:
        self.counts: Counter[str] = Counter()

    def process(self, event: aspen.DaemonEvent) -> str:
        request = json.loads(event.data)
        self.counts.update(request.get("add", []))
        return json.dumps(list(islice(self.counts.items(), *request.get("read", [0, 0]))))

    def snapshot(self) -> str:
        return json.dumps(list(self.counts.items()), ensure_ascii=False)

    def restore(self, state: bytes) -> None:
        self.counts = Counter(dict(json.loads(state)))


with aspen.connect(defaults="0.5") as node:
    node.daemons.register("word-counter", WordCounter, version=1)
    print(node.id, flush=True)
    signal.pause()
