"""Appends each item of the queue "tally" to its key's value, in one transaction with the ack."""

import time

import aspen


def handle(item: aspen.QueueItem) -> None:
    def record(txn: aspen.Transaction) -> None:
        entry = txn.get(f"tally/{item.key}")
        txn.put(f"tally/{item.key}", (entry.value if entry else b"") + item.data)
        txn.ack(item)

    print(item.id, flush=True)
    time.sleep(0.03)
    node.kv.transact(record)


with aspen.connect() as node:
    node.queue("tally").work(handle, concurrency=3, visibility=1).wait()
