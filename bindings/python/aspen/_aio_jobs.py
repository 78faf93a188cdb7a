"""The asyncio API of jobs. A `timeout` is in seconds, and 10 when None, except for a result."""

from __future__ import annotations

import builtins
from asyncio import get_running_loop
from collections.abc import AsyncIterator, Callable, Iterable
from datetime import datetime
from typing import Any, Literal, Unpack

from . import _job_calls, _job_worker, _native
from ._aio_queue import Worker
from ._aio_run import Items, run
from ._handles import opening
from ._job_calls import HookInfo, JobBase, JobInfo, JobKindInfo, JobLogLine, JobOptions, ScheduleInfo
from ._lifetime import NodeBase
from ._types import Bytes


class Job(JobBase):
    """As `aspen.Job`, for asyncio."""

    async def result(self, timeout: float | None = None) -> Any:
        """As `aspen.Job.result`."""
        return await run(self._result(timeout))

    async def cancel(self, *, timeout: float | None = None) -> bool:
        """As `aspen.Job.cancel`."""
        return await run(self._cancel(timeout))

    async def info(self, *, timeout: float | None = None) -> JobInfo:
        """As `aspen.Job.info`."""
        return await run(self._info(timeout))

    async def logs(self, after: int = 0, *, timeout: float | None = None) -> list[JobLogLine]:
        """As `aspen.Job.logs`."""
        return await run(self._logs(after, timeout))


class Jobs:
    """As `aspen.Jobs`, for asyncio."""

    def __init__(self, node: NodeBase) -> None:
        self._node = node

    async def submit(
        self,
        kind: str,
        payload: object = None,
        *,
        delay: float = 0,
        dedup_id: str | None = None,
        after: Iterable[JobBase | str] = (),
        timeout: float | None = None,
        **options: Unpack[JobOptions],
    ) -> Job:
        """As `aspen.Jobs.submit`."""
        call = _job_calls.submit(self._node, kind, [payload], delay, dedup_id, after, timeout, options)
        return self.get((await run(call))[0])

    async def submit_many(
        self,
        kind: str,
        payloads: Iterable[object],
        *,
        delay: float = 0,
        after: Iterable[JobBase | str] = (),
        timeout: float | None = None,
        **options: Unpack[JobOptions],
    ) -> builtins.list[Job]:
        """As `aspen.Jobs.submit_many`."""
        call = _job_calls.submit(self._node, kind, payloads, delay, None, after, timeout, options)
        return [self.get(id) for id in await run(call)]

    def get(self, id: str) -> Job:
        """As `aspen.Jobs.get`."""
        return Job(self._node, id)

    def list(
        self, kind: str | None = None, state: str | None = None, *, timeout: float | None = None
    ) -> AsyncIterator[JobInfo]:
        """As `aspen.Jobs.list`."""
        return Items(self._node, _job_calls.listing(self._node, kind, state, timeout))

    async def kinds(self, *, timeout: float | None = None) -> builtins.list[JobKindInfo]:
        """As `aspen.Jobs.kinds`."""
        return [info async for info in Items(self._node, _job_calls.kinds(self._node, timeout))]

    @opening
    async def worker(
        self,
        kind: str,
        function: Callable[[Any], object],
        concurrency: int = 1,
        *,
        lease: float | None = None,
        tags: Iterable[str] | None = None,
        timeout: float | None = None,
    ) -> Worker:
        """As `aspen.Jobs.worker`. An `async def` function runs on this event loop, a plain one on threads."""
        limits, loop = (concurrency, lease, tags), get_running_loop()
        return Worker(await run(_job_worker.work(self._node, kind, function, False, limits, loop, timeout)))

    @opening
    async def workflow(
        self,
        kind: str,
        function: Callable[[Any, Any], object],
        concurrency: int = 1,
        *,
        lease: float | None = None,
        tags: Iterable[str] | None = None,
        timeout: float | None = None,
    ) -> Worker:
        """As `aspen.Jobs.workflow`."""
        limits, loop = (concurrency, lease, tags), get_running_loop()
        return Worker(await run(_job_worker.work(self._node, kind, function, True, limits, loop, timeout)))

    async def schedule(
        self,
        kind: str,
        payload: object = None,
        *,
        every: float | None = None,
        cron: str | None = None,
        time_zone: str | None = None,
        missed: Literal["once", "skip", "all"] = "once",
        name: str = "default",
        timeout: float | None = None,
        **options: Unpack[JobOptions],
    ) -> None:
        """As `aspen.Jobs.schedule`."""
        times = every, cron, time_zone, missed
        await run(_job_calls.schedule(self._node, (kind, name), payload, times, timeout, options))

    async def unschedule(self, kind: str, name: str = "default", *, timeout: float | None = None) -> None:
        """As `aspen.Jobs.unschedule`."""
        await run(_job_calls.remove(_native.jobs_schedule_remove, self._node, (kind, name), timeout))

    async def schedules(self, *, timeout: float | None = None) -> builtins.list[ScheduleInfo]:
        """As `aspen.Jobs.schedules`."""
        return [info async for info in Items(self._node, _job_calls.schedules(self._node, timeout))]

    async def cron_ticks(
        self, cron: str, count: int = 1, *, time_zone: str | None = None, after: datetime | None = None
    ) -> builtins.list[datetime]:
        """As `aspen.Jobs.cron_ticks`."""
        return await run(_job_calls.cron_ticks(self._node, cron, count, time_zone, after))

    async def hook(
        self,
        kind: str,
        *,
        prefix: Bytes | None = None,
        members: bool = False,
        name: str = "default",
        timeout: float | None = None,
        **options: Unpack[JobOptions],
    ) -> None:
        """As `aspen.Jobs.hook`."""
        await run(_job_calls.hook(self._node, (kind, name), prefix, members, timeout, options))

    async def unhook(self, kind: str, name: str = "default", *, timeout: float | None = None) -> None:
        """As `aspen.Jobs.unhook`."""
        await run(_job_calls.remove(_native.jobs_hook_remove, self._node, (kind, name), timeout))

    async def hooks(self, *, timeout: float | None = None) -> builtins.list[HookInfo]:
        """As `aspen.Jobs.hooks`."""
        return await run(_job_calls.hooks(self._node, timeout))
