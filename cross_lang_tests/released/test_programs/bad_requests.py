# Calls crash a supervised daemon more often than `restarts_max` allows.
# 0.3: gave up
# 0.4: serves
import contextlib
import logging

import aspen


class Parser(aspen.Daemon):
    def process(self, event):
        return str(int(event.data))

    def snapshot(self):
        return b""

    def restore(self, state):
        pass


logging.getLogger("aspen").disabled = True
with aspen.open("data") as node:
    node.daemons.register("parser", Parser, version=1)
    supervisor = node.daemons.supervise("shop", [aspen.Child("parser", "orders")], restarts_max=2, timeout=60)
    orders = node.daemons.get("shop/orders")
    for _ in range(4):
        with contextlib.suppress(aspen.RemoteError):
            orders.call("bad", timeout=60)
    with contextlib.suppress(aspen.RemoteError):
        orders.call("1", timeout=60)
    print("gave up" if supervisor.info().failure else "serves")
