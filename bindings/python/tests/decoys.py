"""Decoys in the default store, with the names that a test uses in its named store."""

import contextlib
import re

import aspen

CONTENT = "decoy"
LATER = 86400
SERVED = "job-kind", "queue"  # their sizes grow when the decoy worker arrives
NAME = r"""b?["']([\w/.-]{1,40})["']"""


def names(source, functions):
    """The literals that are the first argument of these functions."""
    return sorted(set(re.findall(rf"\b(?:{functions})\({NAME}", source)))


class Decoys:
    """Plants them, and runs workers, consumers and hosts that note any work that they get."""

    def __init__(self, store, source):
        self._store = store
        self._work = work = []
        for key in set(re.findall(NAME, source)):
            store.kv.put(key, CONTENT)
        for kind in names(source, "worker|workflow|submit|submit_many|job|child"):
            store.jobs.submit(kind, CONTENT, delay=LATER)
            store.jobs.worker(kind, lambda _, kind=kind: work.append(f"job {kind}"))
        for name in names(source, "queue|consumer"):
            store.queue(name).put(CONTENT, delay=LATER)
            store.queue(name).work(lambda _, name=name: work.append(f"queue {name}"))
        for name in names(source, "map"):
            with contextlib.suppress(aspen.WrongKind):  # some tests use one name for several kinds
                store.map(name).put(CONTENT, CONTENT)
        for name in names(source, "counter"):
            with contextlib.suppress(aspen.WrongKind):
                store.counter(name).add(1000)
        for kind in names(source, "register|spawn"):
            store.daemons.register(kind, type("Decoy", (Daemon,), {"work": work}))
        for kind in names(source, "actor"):
            store.actors.register(aspen.actor(kind)(type("Decoy", (), {"ping": lambda self: work.append("actor")})))
        self._before = self._contents()

    def changes(self):
        return [*self._work, *sorted(self._contents() ^ self._before)]

    def _contents(self):
        store, kv, jobs = self._store, self._store.kv, self._store.jobs
        objects = store.admin.objects(timeout=5)
        found = [("key", entry.key, entry.mod_revision) for entry in kv.range()]
        found += [(one.kind, one.name, one.kind in SERVED or one.stored_bytes) for one in objects]
        found += [("job", job.id, job.state) for job in jobs.list()]
        found += [("queue", queue.name, queue.put, queue.delayed) for queue in store.queues()]
        found += [("lease", lease.id) for lease in kv.leases()]
        for listing in store.daemons.list, store.actors.list, jobs.schedules, jobs.hooks, kv.indexes, kv.quotas:
            found += listing()
        return {repr(one) for one in found}


class Daemon(aspen.Daemon):
    def process(self, event):
        self.work.append("daemon")
        return CONTENT

    def snapshot(self):
        return CONTENT

    def restore(self, state):
        pass
