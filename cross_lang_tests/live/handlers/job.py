"""Jobs, and steps of workflows."""

from contextlib import AbstractContextManager

import aspen

from .base import Handle, Kind


class Jobs(Kind):
    def serve(self, worker: aspen.Node, handle: Handle) -> AbstractContextManager[object]:
        return worker.jobs.worker(self.name, handle, concurrency=32)

    def send(self, sender: aspen.Node, item: int) -> None:
        sender.jobs.submit(self.name, item, delay=2, attempts_max=2, backoff=0.1, attempt_timeout=1)

    def kept(self, operator: aspen.Node) -> set[int]:
        return {job.info().payload for job in self._unsuccessful(operator)}

    def retry(self, operator: aspen.Node) -> None:
        for job in self._unsuccessful(operator):
            job.retry()

    def _unsuccessful(self, operator: aspen.Node) -> list[aspen.Job]:
        jobs = operator.jobs
        return [jobs.get(job.id) for job in jobs.list(self.name) if job.state in ("failed", "cancelled")]


class Steps(Jobs):
    def serve(self, worker: aspen.Node, handle: Handle) -> AbstractContextManager[object]:
        return worker.jobs.workflow(self.name, lambda item, flow: flow.step("handle", handle, item), concurrency=32)


KINDS = [Jobs, Steps]
