# 260 events crash a daemon.
# 0.3: 256 in the quarantine
# 0.4: 260 in the quarantine
import contextlib
import logging

import aspen


class Meter(aspen.Daemon):
    def process(self, event):
        raise ValueError("not a reading")

    def snapshot(self):
        return b""

    def restore(self, state):
        pass


logging.getLogger("aspen").disabled = True
with aspen.open("data") as node:
    node.daemons.register("meter", Meter, version=1)
    quick = {"backoff": 0.001, "backoff_max": 0.001, "restarts_max": 1000}
    node.daemons.supervise("shop", [aspen.Child("meter", "meter")], timeout=60, **quick)
    meter = node.daemons.get("shop/meter")
    for _ in range(260):
        with contextlib.suppress(aspen.RemoteError):
            meter.call("bad", timeout=60)
    print(len(meter.quarantined()), "in the quarantine")
