# A daemon raises on three events, and sends an output to a daemon that does not exist.
# 0.3: 0 in the quarantine
# 0.4: 4 in the quarantine
# warns: count against the quota
import logging
import time

import aspen


class Meter(aspen.Daemon):
    def process(self, event):
        if event.data == b"report":
            return event.send("nobody", "0")
        raise ValueError("not a reading")

    def snapshot(self):
        return b""

    def restore(self, state):
        pass


logging.getLogger("aspen").disabled = True
with aspen.open("data") as node:
    node.daemons.register("meter", Meter, version=1)
    meter = node.daemons.spawn("meter", "meter", timeout=60)
    for event in "a", "b", "c", "report":
        meter.send(event, timeout=60)
    while meter.statistics().outputs_dropped == 0:
        time.sleep(0.05)
    meter.snapshot(timeout=60)
    print(len(meter.quarantined()), "in the quarantine")
