"""Keeps channels, a service, a queue and daemons busy on two nodes. Each argument is one more channel."""

import itertools
import math
import sys
import threading
import time

import aspen


class Cart(aspen.Daemon):
    def process(self, event: aspen.DaemonEvent) -> bytes:
        return event.data

    def snapshot(self) -> bytes:
        return b""

    def restore(self, state: bytes) -> None:
        time.sleep(0.5)  # long enough to see the migration


def migrate() -> None:
    for target in itertools.cycle((web, worker)):
        carts[0].migrate(to=target.id)


web, worker = aspen.connect(tags=["web"]), aspen.connect(tags=["worker"])
handles = [node.daemons.register("cart", Cart) for node in (web, worker)]
carts = [web.daemons.spawn("cart", f"cart-{number}", on=worker.id) for number in range(3)]
service = worker.serve("prices", {"quote": lambda request: 7})
orders = worker.subscribe("orders/>")
emails = web.queue("emails")
for channel in ("orders/new", "orders/paid", *sys.argv[1:]):
    web.publish(channel, b"")
threading.Thread(target=migrate, daemon=True).start()
while True:
    for _ in range(round(4 + 3 * math.sin(time.monotonic() / 2))):
        web.publish("orders/new", b"")
        orders.next()
        web.call("prices.quote", {})
    web.publish("orders/paid", b"")
    orders.next()
    carts[1].call(b"")
    emails.put(b"")
    emails.take().ack()
    time.sleep(0.05)
