"""An App's subscribers: best effort, and in a reliable queue group."""

from contextlib import AbstractContextManager
from typing import Any

import aspen

from .base import Handle, Kind


class Subscriber(Kind):
    lossy = True

    def options(self) -> dict[str, Any]:
        return {}

    def serve(self, worker: aspen.Node, handle: Handle) -> AbstractContextManager[object]:
        app = aspen.App()

        @app.subscriber(self.name, **self.options())
        def receive(item: int) -> None:
            handle(item)

        return app.start(worker)

    def send(self, sender: aspen.Node, item: int) -> None:
        """A channel stores nothing, so only a subscriber's node can acknowledge a message."""
        if sender.publish_report(self.name, aspen.encode(item)).delivered == 0:
            raise aspen.Unavailable("no subscriber has taken the message")


class ReliableGroup(Subscriber):
    lossy = False

    def options(self) -> dict[str, Any]:
        return {"group": self.name, "attempts_max": 100}


KINDS = [Subscriber, ReliableGroup]
