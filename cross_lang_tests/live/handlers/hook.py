"""A hook. Its items are changed keys, which stay in the store while the hook is stopped."""

from contextlib import AbstractContextManager

import aspen

from .base import Handle, Kind


def item_of(key: str) -> int:
    return int(key.rpartition("/")[2])


class Hook(Kind):
    def prepare(self, sender: aspen.Node) -> None:
        self._author = sender
        sender.jobs.hook(self.name, prefix=f"{self.name}/", attempts_max=2, backoff=0.1, attempt_timeout=1)

    def serve(self, worker: aspen.Node, handle: Handle) -> AbstractContextManager[object]:
        return worker.jobs.worker(self.name, lambda change: handle(item_of(change["key"])), concurrency=32)

    def send(self, sender: aspen.Node, item: int) -> None:
        sender.kv.put(f"{self.name}/{item}", "")

    def kept(self, operator: aspen.Node) -> set[int]:
        if self._author is not operator and operator.revocations():
            return {item_of(entry.key.decode()) for entry in operator.kv.range(f"{self.name}/")}
        return {item_of(job.info().payload["key"]) for job in self._failed(operator)}

    def retry(self, operator: aspen.Node) -> None:
        self.prepare(operator)
        for job in self._failed(operator):
            job.retry()

    def _failed(self, operator: aspen.Node) -> list[aspen.Job]:
        return [operator.jobs.get(job.id) for job in operator.jobs.list(self.name) if job.state == "failed"]


KINDS = [Hook]
