"""Schedules and delayed items, which fault_host.py sets before a member's clock goes wrong and while it is wrong."""

import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import aspen
from fault_program import TIMEOUT

DELAY_SECONDS = 5
SHIFT_SECONDS_MAX = 1  # of the cluster's time
LATE_SECONDS_MAX = 5  # of a delivery, on a busy machine
INTERVAL_SECONDS = 3600


class Timers:
    def __init__(self, store: aspen.Node | aspen.Store, name: str) -> None:
        self.store, self.name = store, name
        self.cron_due = datetime.now(UTC).replace(second=0, microsecond=0) + timedelta(hours=2)
        cron = f"{self.cron_due.minute} {self.cron_due.hour} * * *"
        self.began = time.time()
        store.jobs.schedule(name, name="cron", cron=cron, timeout=TIMEOUT)
        store.jobs.schedule(name, name="interval", every=INTERVAL_SECONDS, timeout=TIMEOUT)
        store.queue(f"delayed-{name}").put("item", delay=DELAY_SECONDS, timeout=TIMEOUT)
        self.ended = time.time()
        self.delivery = ThreadPoolExecutor(1).submit(self._take)

    def failures(self) -> list[str]:
        schedules = [one for one in self.store.jobs.schedules(timeout=TIMEOUT) if one.kind == self.name]
        due = {one.name: one.next.timestamp() for one in schedules if one.next}
        found = [f"the {one.name} schedule fired early" for one in schedules if one.last_job]
        if error := due["cron"] - self.cron_due.timestamp():
            found.append(f"the cron tick is off by {error:+.0f} s")
        if abs(error := self._error_seconds(due["interval"], INTERVAL_SECONDS)) > SHIFT_SECONDS_MAX:
            found.append(f"the interval's tick is off by {error:+.1f} s")
        if failure := self.delivery.exception():
            found.append(f"the delayed item did not arrive: {failure}")
        else:
            error = self._error_seconds(self.delivery.result(), DELAY_SECONDS)
            if not -SHIFT_SECONDS_MAX <= error <= LATE_SECONDS_MAX:
                found.append(f"the delayed item is off by {error:+.1f} s")
        return [f"timers {self.name}: {failure}" for failure in found]

    def _error_seconds(self, due: float, delay: float) -> float:
        """The delay started at some time between `began` and `ended`."""
        start = due - delay
        return start - min(max(start, self.began), self.ended)

    def _take(self) -> float:
        with self.store.queue(f"delayed-{self.name}").take(timeout=TIMEOUT):
            return time.time()
