"""The application of bench/ageing: it uses every capability at a fixed rate, with constant live data.

usage: ageing_load.py TICKET_FILE SCALE. For each line on standard input it prints how many rounds it has done.
It ends with its standard input, or with the first error.
"""

import itertools
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import aspen

RETENTION = 10  # seconds, of all that expires
LIVE_KEYS = 2000
Round = Callable[[int], object]


@aspen.actor("cart")
@dataclass
class Cart:
    last: int = 0

    def add(self, item: int) -> None:
        self.last = item


class Echo(aspen.Daemon):
    def process(self, event: Any) -> str:
        return "done"

    def snapshot(self) -> bytes:
        return b""

    def restore(self, state: bytes) -> None:
        pass


def order(_: object, flow: Any) -> Any:
    flow.step("reserve", lambda: 1)
    return flow.child("mail", "text", retention=RETENTION)


def rounds_in(store: Any) -> list[tuple[float, Round]]:
    """What each store has, with rounds a second."""
    store.jobs.worker("mail", len, 16)
    store.jobs.workflow("order", order, 16)
    store.actors.register(Cart)
    store.daemons.register("echo", Echo)
    daemon = store.daemons.spawn("echo", "lasting")
    queue = store.queue("work", dedup_window=RETENTION)

    def keys(number: int) -> None:
        store.kv.put(f"row/{number + LIVE_KEYS:012}", os.urandom(16 << 10))
        store.kv.delete(f"row/{number:012}")
        list(store.kv.range(prefix="row/", limit=2))

    def expiring_keys(number: int) -> None:
        store.kv.put(f"session/{number % 100}", "x", ttl=86400)
        store.kv.put(f"token/{number}", "x", ttl=RETENTION)

    def jobs(number: int) -> None:
        store.jobs.submit_many("mail", ["x" * 200] * 9, retention=RETENTION)
        store.jobs.submit("mail", "x", retention=RETENTION, dedup_id=os.urandom(8).hex()).result()

    def queues(number: int) -> None:
        queue.put("item", dedup_id=str(number), delay=0.01)
        queue.take().ack()

    def short_lived(number: int) -> None:
        reply = store.queue(f"reply/{number}")
        reply.put("x")
        reply.delete()
        store.daemons.spawn("echo", f"short/{number}").stop()

    def coordination(number: int) -> None:
        with store.lock(f"lock/{number}"):
            store.counter("visits").add(1)
            store.rate_limiter(f"user/{number}", rate=1, burst=1).try_acquire()
        store.map("cache").put(str(number + 100), "x")
        store.map("cache").remove(str(number))

    return [
        (30, keys),
        (5, expiring_keys),
        (5, jobs),
        (5, lambda _: store.jobs.submit("order", 0, retention=RETENTION).result()),
        (5, queues),
        (1, short_lived),
        (3, coordination),
        (5, lambda number: store.actors.get(Cart, str(number % 100)).add(number)),
        (5, lambda _: daemon.call("event")),
    ]


def rounds_of(node: aspen.Node) -> list[tuple[float, Round]]:
    """What is outside the stores."""
    log = node.event_log("events")
    log.configure(age_max=RETENTION)
    bus = node.bus("news", events_max=100)
    node.serve("math", {"square": lambda number: number * number})

    def blobs(_: int) -> None:
        node.blobs.unpin(node.blobs.put(os.urandom(256 << 10), pin="latest"), "latest")

    def channels(number: int) -> None:
        with node.subscribe(f"topic/{number}") as subscription:
            node.publish(f"topic/{number}", "x")
            subscription.next()

    return [
        (2, blobs),
        (5, lambda _: log.save_cursor("reader", log.append(bytes(64 << 10)))),
        (5, lambda number: bus.emit({"number": number})),
        (2, channels),
        (5, lambda number: node.call("math.square", number)),
    ]


def main() -> None:
    node = aspen.connect(Path(sys.argv[1]).read_text())
    node.create_store("named")
    work = [*rounds_in(node), *rounds_in(node.store("named")), *rounds_of(node)]
    done = [0] * len(work)

    def repeat(place: int) -> None:
        rate, one_round = work[place]
        began = time.monotonic()
        try:
            for done[place] in itertools.count():
                time.sleep(max(0, began + done[place] / rate / float(sys.argv[2]) - time.monotonic()))
                one_round(done[place])
        finally:
            traceback.print_exc()
            os._exit(1)

    for place in range(len(work)):
        threading.Thread(target=repeat, args=(place,), daemon=True).start()
    for _ in sys.stdin:
        print(sum(done), flush=True)
    os._exit(0)


if __name__ == "__main__":
    main()
