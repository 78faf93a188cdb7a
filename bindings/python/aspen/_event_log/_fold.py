"""The blocking API of folds and models. A `timeout` is in seconds, and 10 when None.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable
from typing import Generic, TypeVar, Unpack

from .. import _native
from .._base._dispatcher import Serving
from .._base._durations import Duration
from .._base._handles import Handle
from .._base._reader import Reader
from .._base._run import run
from .._base._types import Bytes
from ._fold_calls import FoldInfo, FoldUpdate, Progress, Runner
from ._model_calls import ItemT, MemoriesBase, Memory, ModelBase, ModelChange, ModelQuery, Opened, Task, TasksBase

S = TypeVar("S")
T = TypeVar("T")


class FoldWatch(Reader[FoldUpdate[S]]):
    """The current state, and then each later one that differs. A slow reader skips to the latest."""


class ModelWatch(Reader[ModelChange[ItemT]]):
    """`snapshot` has the items that matched at the start. Reading gives every change of that result after it."""

    def __init__(self, opened: Opened[ItemT]) -> None:
        super().__init__(opened[0])
        self.snapshot: list[ItemT] = opened[1]


class Following(Progress):
    def wait(self, offset: int | None = None, *, log_id: int | None = None, timeout: Duration | None = None) -> None:
        """Waits until the record at `offset` is folded, or by default all that were appended before the call.

        Errors: RemoteError if the function raised before that; Compacted; NotFound if the log was deleted, or
        `log_id` is not that of the fold's log.
        """
        run(self._wait(offset, False, timeout, log_id))

    def checkpoint(self, *, timeout: Duration | None = None) -> int:
        """Saves a checkpoint that includes every record appended before the call, and returns its position."""
        return run(self._checkpoint(timeout)).checkpoint_position

    def info(self, *, timeout: Duration | None = None) -> FoldInfo:
        """The progress, and the reason if it has stopped."""
        return run(self._info(timeout))


class Fold(Following, Serving, Generic[S]):
    """State that follows a log until it or its node is closed.

    Reads first wait as `wait(offset)` does. With `local` and no offset, they use what is folded already.
    """

    def __init__(self, runner: Runner[S]) -> None:
        super().__init__(runner)
        self._runner, self._handle = runner, runner._handle

    def query(
        self,
        function: Callable[[S], T],
        offset: int | None = None,
        *,
        local: bool = False,
        timeout: Duration | None = None,
    ) -> T:
        """Returns `function(state)`, while the fold pauses. The function must neither change nor keep the state."""
        run(self._wait(offset, local, timeout))
        if not (results := self._runner.inspect(function)):
            run(self._runner.failure())
        return results[0]

    def state(self, offset: int | None = None, *, local: bool = False, timeout: Duration | None = None) -> S:
        """A copy of the state."""
        return self.query(copy.deepcopy, offset, local=local, timeout=timeout)

    def watch(self, offset: int | None = None, *, local: bool = False, timeout: Duration | None = None) -> FoldWatch[S]:
        """Watches the state. Each update is encoded and decoded."""
        return FoldWatch(run(self._runner.watch(offset, local, timeout)))


class Model(Following, ModelBase[ItemT], Handle):
    def get(self, id: str, *, local: bool = False, timeout: Duration | None = None) -> ItemT | None:
        """The item with this id."""
        return next(iter(run(self._query({"ids": [id], "local": local}, timeout))), None)

    def query(self, *, timeout: Duration | None = None, **conditions: Unpack[ModelQuery]) -> list[ItemT]:
        """The matching items, by default oldest first. It sees every write that completed before the call."""
        return run(self._query(conditions, timeout))

    def count(self, *, timeout: Duration | None = None, **conditions: Unpack[ModelQuery]) -> int:
        """The number of matching items."""
        return run(self._count(conditions, timeout))

    def watch(self, *, timeout: Duration | None = None, **conditions: Unpack[ModelQuery]) -> ModelWatch[ItemT]:
        """Runs a query without a limit, and follows the changes of its result."""
        return ModelWatch(run(run(self._watch(conditions, timeout))))

    def delete(self, id: str, *, timeout: Duration | None = None) -> ItemT:
        """Deletes an item and returns it. Errors: NotFound."""
        return run(self._write(_native.MODEL_ACTION_REMOVE, id, timeout))

    def export(self, *, timeout: Duration | None = None) -> bytes:
        """All items as JSON Lines."""
        return run(self._export(timeout))

    def import_(self, lines: Bytes, *, timeout: Duration | None = None) -> int:
        """Adds or replaces the items of an export, and returns their number. With a bad line, it changes nothing."""
        return run(self._import(lines, timeout))


class Tasks(Model[Task], TasksBase):
    """Tasks, folded from a log. A write returns the task once this node has folded it."""

    def create(
        self, title: str, *, id: str | None = None, tags: Iterable[str] | None = None, timeout: Duration | None = None
    ) -> Task:
        """Adds a task, by default with a random id. Errors: AlreadyExists."""
        return run(self._write(_native.MODEL_ACTION_CREATE, id, timeout, title, None, tags))

    def update(
        self,
        id: str,
        *,
        title: str | None = None,
        completed: bool | None = None,
        tags: Iterable[str] | None = None,
        timeout: Duration | None = None,
    ) -> Task:
        """Changes the given fields. Errors: NotFound."""
        return run(self._write(_native.MODEL_ACTION_UPDATE, id, timeout, title, completed, tags))

    def complete(self, id: str, *, timeout: Duration | None = None) -> Task:
        """Marks a task as completed. Errors: NotFound."""
        return run(self._write(_native.MODEL_ACTION_UPDATE, id, timeout, None, True))


class Memories(Model[Memory], MemoriesBase):
    """Tagged texts with a source, folded from a log. A write returns the memory once this node has folded it."""

    def store(
        self,
        content: str,
        *,
        id: str | None = None,
        pinned: bool | None = None,
        tags: Iterable[str] | None = None,
        source: str | None = None,
        timeout: Duration | None = None,
    ) -> Memory:
        """Adds a memory, by default with a random id. Errors: AlreadyExists."""
        return run(self._write(_native.MODEL_ACTION_CREATE, id, timeout, content, pinned, tags, source))

    def update(
        self,
        id: str,
        *,
        content: str | None = None,
        pinned: bool | None = None,
        tags: Iterable[str] | None = None,
        source: str | None = None,
        timeout: Duration | None = None,
    ) -> Memory:
        """Changes the given fields. Errors: NotFound."""
        return run(self._write(_native.MODEL_ACTION_UPDATE, id, timeout, content, pinned, tags, source))
