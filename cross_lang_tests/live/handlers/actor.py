"""Told calls of actors. A timer of another actor makes each."""

import json
from contextlib import AbstractContextManager, ExitStack

import aspen

from .base import Handle, Kind


class ToldCalls(Kind):
    def prepare(self, sender: aspen.Node) -> None:
        sender.actors.register(self._relay())

    def serve(self, worker: aspen.Node, handle: Handle) -> AbstractContextManager[object]:
        @aspen.actor(self.name, method_timeout=1)
        class Receiver:
            def run(self, item: int) -> None:
                handle(item)

        with ExitStack() as hosts:
            for kind in Receiver, self._relay():  # the sender's own host ends with its ticket
                hosts.enter_context(worker.actors.register(kind))
            return hosts.pop_all()

    def send(self, sender: aspen.Node, item: int) -> None:
        sender.actors.get(f"{self.name}-relay", str(item)).start(item)

    def kept(self, operator: aspen.Node) -> set[int]:
        return {json.loads(letter.arguments)[0] for letter in self._letters(operator)}

    def retry(self, operator: aspen.Node) -> None:
        for letter in self._letters(operator):
            operator.actors.retry(letter)

    def _letters(self, operator: aspen.Node) -> list[aspen.ActorDeadLetter]:
        return [letter for kind in (self.name, f"{self.name}-relay") for letter in operator.actors.dead_letters(kind)]

    def _relay(self) -> type:
        receiver = self.name

        @aspen.actor(f"{receiver}-relay")
        class Relay:
            def start(self, item: int) -> None:
                aspen.current_actor().set_timer("tell", 2, [item])

            def tell(self, item: int) -> None:
                aspen.current_actor().tell(receiver, str(item), "run", [item])

        return Relay


KINDS = [ToldCalls]
