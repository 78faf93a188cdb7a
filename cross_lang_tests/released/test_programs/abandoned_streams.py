"""A streaming handler waits for an order's outcome and records it, also if its caller has gone."""
# 0.3: recorded paid
# 0.4: recorded CANCELLED

import queue
from collections.abc import Iterator

import aspen

outcomes: queue.Queue[str] = queue.Queue()
gone: queue.Queue[bool] = queue.Queue()


def watch(_: object) -> Iterator[str]:
    with node.subscribe("orders") as events:
        yield "waiting"
        gone.put(aspen.current_call().wait_cancelled(30))
        try:
            outcomes.put(events.next(timeout=30).data.decode())
        except aspen.AspenError as error:
            outcomes.put(error.code)


with aspen.open("data") as node:
    node.serve("orders", {"watch": watch})
    with node.call_stream("orders.watch") as stream:
        stream.next()
    gone.get()
    try:
        print("recorded", outcomes.get(timeout=1))
    except queue.Empty:
        node.publish("orders", "paid")
        print("recorded", outcomes.get())
