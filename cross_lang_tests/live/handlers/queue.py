"""Items of a queue."""

from contextlib import AbstractContextManager

import aspen

from .base import Handle, Kind


class QueueItems(Kind):
    def serve(self, worker: aspen.Node, handle: Handle) -> AbstractContextManager[object]:
        return worker.queue(self.name).work(lambda item: handle(int(item.data)), attempt_timeout=1)

    def send(self, sender: aspen.Node, item: int) -> None:
        sender.queue(self.name, attempts_max=2).put(str(item), delay=1)

    def kept(self, operator: aspen.Node) -> set[int]:
        return {int(letter.data) for letter in operator.queue(self.name).dead_letters()}

    def retry(self, operator: aspen.Node) -> None:
        operator.queue(self.name).redrive()


KINDS = [QueueItems]
