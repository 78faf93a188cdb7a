"""A producer and reader of the bus "contract". Answers each JSON command on standard input with a line of JSON.

usage: bus_producer.py URL DIRECTORY
"""

import dataclasses
import json
import os
import sys

import aspen

url, directory = sys.argv[1:]
node = aspen.connect() if url == "log://" else aspen.open(os.path.join(directory, "node"))
bus = node.bus("contract", url, shards=3, nonce_file=os.path.join(directory, "nonce"))
subscription = bus.subscribe(filter={"round": True})


def emit(first: int, last: int) -> None:
    bus.emit_batch(({"n": n, "round": n % 100 == 0} for n in range(first, last + 1)), sequence=first)


def flush(timeout: float) -> object:
    bus.flush(timeout=timeout)
    return dataclasses.asdict(bus.statistics())


def poll(cursor: str | None) -> object:
    events, more = [], True
    while more:
        page = bus.poll(cursor, limit=700)
        events += [(event.shard, event.value["n"]) for event in page]
        cursor, more = page.cursor, page.more
    return {"events": events, "cursor": cursor}


def follow(count: int) -> object:
    return [subscription.next(timeout=60).value["n"] for _ in range(count)]


for line in sys.stdin:
    name, *arguments = json.loads(line)
    try:
        answer = globals()[name](*arguments)
    except aspen.AspenError as error:
        answer = {"failure": type(error).__name__, "message": str(error)}
    print(json.dumps(answer), flush=True)
node.close()
