"""Enqueues a numbered job five times a second while it is the leader. Run several: one leads, the others wait."""

import contextlib
import os

import aspen


def schedule(txn: aspen.Transaction) -> int:
    """The number and its job commit together, so a change of leader neither skips nor repeats one."""
    last = txn.get("scheduler/last")
    number = int(last.value) + 1 if last else 1
    txn.put("scheduler/last", str(number))
    txn.enqueue("scheduler/jobs", str(number))
    return number


with contextlib.suppress(KeyboardInterrupt), aspen.connect(defaults="0.5") as node:
    election = node.election("scheduler/leader", ttl=2)
    while True:
        try:
            with election.campaign(f"process {os.getpid()}") as leadership:
                while not leadership.wait_lost(0.2):
                    print("scheduled", node.kv.transact(schedule, fence=leadership), flush=True)
        except (aspen.Fenced, aspen.DeadlineExceeded) as error:
            print("campaigning again:", error, flush=True)
