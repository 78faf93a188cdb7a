"""The asyncio API of folds and models. A `timeout` is in seconds, and 10 when None."""

from __future__ import annotations

import copy
from collections.abc import Callable, Iterable
from typing import Generic, TypeVar, Unpack

from . import _native
from ._aio_run import run
from ._dispatcher import AsyncServing
from ._fold_calls import FoldInfo, FoldUpdate, Progress, Runner
from ._handles import AsyncHandle, opening
from ._model_calls import ItemT, MemoriesBase, Memory, ModelBase, ModelChange, ModelQuery, Opened, Task, TasksBase
from ._reader import AsyncReader
from ._types import Bytes

S = TypeVar("S")
T = TypeVar("T")


class FoldWatch(AsyncReader[FoldUpdate[S]]):
    """As `aspen.FoldWatch`, for asyncio."""


class ModelWatch(AsyncReader[ModelChange[ItemT]]):
    """As `aspen.ModelWatch`, for asyncio."""

    def __init__(self, opened: Opened[ItemT]) -> None:
        super().__init__(opened[0])
        self.snapshot: list[ItemT] = opened[1]


class Following(Progress):
    async def wait(
        self, offset: int | None = None, *, log_id: int | None = None, timeout: float | None = None
    ) -> None:
        """As `aspen.Fold.wait`."""
        await run(self._wait(offset, False, timeout, log_id))

    async def checkpoint(self, *, timeout: float | None = None) -> int:
        """As `aspen.Fold.checkpoint`."""
        return (await run(self._checkpoint(timeout))).checkpoint_position

    async def info(self, *, timeout: float | None = None) -> FoldInfo:
        """As `aspen.Fold.info`."""
        return await run(self._info(timeout))


class Fold(Following, AsyncServing, Generic[S]):
    """As `aspen.Fold`, for asyncio."""

    def __init__(self, runner: Runner[S]) -> None:
        super().__init__(runner)
        self._runner, self._handle = runner, runner._handle

    async def query(
        self,
        function: Callable[[S], T],
        offset: int | None = None,
        *,
        local: bool = False,
        timeout: float | None = None,
    ) -> T:
        """As `aspen.Fold.query`."""
        await run(self._wait(offset, local, timeout))
        if not (results := self._runner.inspect(function)):
            await run(self._runner.failure())
        return results[0]

    async def state(self, offset: int | None = None, *, local: bool = False, timeout: float | None = None) -> S:
        """As `aspen.Fold.state`."""
        return await self.query(copy.deepcopy, offset, local=local, timeout=timeout)

    @opening
    async def watch(
        self, offset: int | None = None, *, local: bool = False, timeout: float | None = None
    ) -> FoldWatch[S]:
        """As `aspen.Fold.watch`."""
        return FoldWatch(await run(self._runner.watch(offset, local, timeout)))


class Model(Following, ModelBase[ItemT], AsyncHandle):
    async def get(self, id: str, *, local: bool = False, timeout: float | None = None) -> ItemT | None:
        """As `aspen.Tasks.get`."""
        return next(iter(await run(self._query({"ids": [id], "local": local}, timeout))), None)

    async def query(self, *, timeout: float | None = None, **conditions: Unpack[ModelQuery]) -> list[ItemT]:
        """As `aspen.Tasks.query`."""
        return await run(self._query(conditions, timeout))

    async def count(self, *, timeout: float | None = None, **conditions: Unpack[ModelQuery]) -> int:
        """As `aspen.Tasks.count`."""
        return await run(self._count(conditions, timeout))

    @opening
    async def watch(self, *, timeout: float | None = None, **conditions: Unpack[ModelQuery]) -> ModelWatch[ItemT]:
        """As `aspen.Tasks.watch`."""
        return ModelWatch(await run(await run(self._watch(conditions, timeout))))

    async def delete(self, id: str, *, timeout: float | None = None) -> ItemT:
        """As `aspen.Tasks.delete`."""
        return await run(self._write(_native.MODEL_ACTION_REMOVE, id, timeout))

    async def export(self, *, timeout: float | None = None) -> bytes:
        """As `aspen.Tasks.export`."""
        return await run(self._export(timeout))

    async def import_(self, lines: Bytes, *, timeout: float | None = None) -> int:
        """As `aspen.Tasks.import_`."""
        return await run(self._import(lines, timeout))


class Tasks(Model[Task], TasksBase):
    """As `aspen.Tasks`, for asyncio."""

    async def create(
        self, title: str, *, id: str | None = None, tags: Iterable[str] | None = None, timeout: float | None = None
    ) -> Task:
        """As `aspen.Tasks.create`."""
        return await run(self._write(_native.MODEL_ACTION_CREATE, id, timeout, title, None, tags))

    async def update(
        self,
        id: str,
        *,
        title: str | None = None,
        completed: bool | None = None,
        tags: Iterable[str] | None = None,
        timeout: float | None = None,
    ) -> Task:
        """As `aspen.Tasks.update`."""
        return await run(self._write(_native.MODEL_ACTION_UPDATE, id, timeout, title, completed, tags))

    async def complete(self, id: str, *, timeout: float | None = None) -> Task:
        """As `aspen.Tasks.complete`."""
        return await run(self._write(_native.MODEL_ACTION_UPDATE, id, timeout, None, True))


class Memories(Model[Memory], MemoriesBase):
    """As `aspen.Memories`, for asyncio."""

    async def store(
        self,
        content: str,
        *,
        id: str | None = None,
        pinned: bool | None = None,
        tags: Iterable[str] | None = None,
        source: str | None = None,
        timeout: float | None = None,
    ) -> Memory:
        """As `aspen.Memories.store`."""
        return await run(self._write(_native.MODEL_ACTION_CREATE, id, timeout, content, pinned, tags, source))

    async def update(
        self,
        id: str,
        *,
        content: str | None = None,
        pinned: bool | None = None,
        tags: Iterable[str] | None = None,
        source: str | None = None,
        timeout: float | None = None,
    ) -> Memory:
        """As `aspen.Memories.update`."""
        return await run(self._write(_native.MODEL_ACTION_UPDATE, id, timeout, content, pinned, tags, source))
