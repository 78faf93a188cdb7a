# A migration without a timeout takes 13 s.
# 0.3: DEADLINE_EXCEEDED
# 0.4: migrated
import os
import time

import aspen


class Slow(aspen.Daemon):
    def process(self, event):
        return b""

    def snapshot(self):
        return b"state"

    def restore(self, state):
        time.sleep(13)


ticket = os.environ["ASPEN_TICKET"]
with aspen.connect(ticket) as first, aspen.connect(ticket) as second:
    for host in first, second:
        host.daemons.register("slow", Slow, version=1)
    daemon = first.daemons.spawn("slow", "slow", timeout=60)
    try:
        daemon.migrate()
        print("migrated")
    except aspen.DeadlineExceeded:
        print("DEADLINE_EXCEEDED")
    daemon.stop(timeout=60)
