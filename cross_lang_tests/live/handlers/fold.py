"""A fold. One that has stopped leaves its records in the log, until its program opens it again."""

from collections.abc import Iterator
from contextlib import contextmanager

import aspen

from .base import Handle, Kind


class Fold(Kind):
    _fold: "aspen.Fold[None] | None" = None

    def prepare(self, sender: aspen.Node) -> None:
        sender.event_log(self.name).configure()

    def _open(self, start: int) -> None:
        self._close()
        self._fold = self._log.fold(lambda _, record: self._handle(int(record.data)), None, start=start)

    def _close(self) -> None:
        if self._fold is not None:
            self._fold.close()
        self._fold = None

    def _stopped_at(self) -> int | None:
        info = None if self._fold is None else self._fold.info()
        return info.position if info and info.failure else None

    @contextmanager
    def serve(self, worker: aspen.Node, handle: Handle) -> Iterator[None]:
        self._log, self._handle = worker.event_log(self.name), handle
        self._open(0)
        try:
            yield
        finally:
            self._close()

    def send(self, sender: aspen.Node, item: int) -> None:
        sender.event_log(self.name).append(str(item))

    def kept(self, operator: aspen.Node) -> set[int]:
        if (position := self._stopped_at()) is None:
            return set()
        return {int(record.data) for record in operator.event_log(self.name).read(position)}

    def retry(self, operator: aspen.Node) -> None:
        if (position := self._stopped_at()) is not None:
            self._open(position)


KINDS = [Fold]
