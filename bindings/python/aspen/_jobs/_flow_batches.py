"""Finds the tasks of a workflow that `asyncio.as_completed` has started in no fixed order.

It starts bare coroutines in the order of their addresses, so two steps with one name could swap their values in a
replay. A task sees that happen: it is put into a set before the next one is made, and then gets that function's
callback.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import cache
from typing import Any


@cache
def _callback_of_as_completed() -> str:
    names = []

    class Probe(asyncio.Future[None]):
        def add_done_callback(self, fn: Callable[..., object], /, **_: Any) -> None:
            names.append(fn.__qualname__)

    waiting: Any = next(iter(asyncio.as_completed([Probe()])))
    waiting.close()
    return names[0]


@dataclass(slots=True)
class Batch:
    """The tasks that one call of `as_completed` has made."""

    size: int = 0
    has_bare_coroutine: bool = False  # the flow's own calls have a fixed hash
    users: dict[tuple[int, str], int] = field(default_factory=dict)  # the first task to use each kind and name

    @property
    def is_unordered(self) -> bool:
        return self.size > 1 and self.has_bare_coroutine


class Batches:
    """Those that begin between two moments at which all tasks are blocked. Tasks are given by their numbers."""

    def __init__(self) -> None:
        self._newest: int | None = None
        self._collected: set[int] = set()
        self._by_callback: dict[object, Batch] = {}

    def created(self, task: int) -> None:
        self._newest = task

    def hashed(self, task: int) -> None:
        if task == self._newest:
            self._collected.add(task)

    def join(self, task: int, callback: object, is_bare: bool) -> Batch | None:
        """Returns the task's batch, if `callback` shows that it has one."""
        if task not in self._collected or getattr(callback, "__qualname__", "") != _callback_of_as_completed():
            return None
        batch = self._by_callback.setdefault(callback, Batch())
        batch.size += 1
        batch.has_bare_coroutine |= is_bare
        return batch
