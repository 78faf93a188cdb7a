"""The blocking API of jobs. A `timeout` is in seconds, and 10 when None, except for a result.

scripts/gen_asyncio writes the asyncio version of this file.
"""

from __future__ import annotations

import builtins
from collections.abc import Callable, Iterable, Iterator, Mapping
from datetime import datetime
from functools import partial
from typing import Any, Literal, TypeVar, Unpack, overload

from .. import _api_gen as _api
from .._api_gen import HookInfo, JobEvent, JobFailure, JobInfo, JobKindInfo, JobLogLine, JobWait, ScheduleInfo
from .._base._arguments import to_name
from .._base._defaults import to_option
from .._base._durations import Duration
from .._base._namespace import Namespace
from .._base._party import Party
from .._base._run import handler_loop, run, walk
from .._base._types import Bytes
from .._base._values import from_unix_ms, to_unix_ms
from .._queue._queue import Worker
from .._tracing._interceptors import Sending
from ..errors import InvalidArgument
from . import _job_calls
from ._job_calls import JobBase, JobListing, JobOptions, SubmitOptions, decode, encode, known, to_event
from ._lazy import _flow, _flow_base, _flow_steps, _job_worker

T = TypeVar("T")


class Job(JobBase):
    """A handle to a job, by its `id`. Every method raises NotFound once the job's retention has ended."""

    @overload
    def result(self, timeout: Duration | None = None, *, returns: type[T]) -> T: ...

    @overload
    def result(self, timeout: Duration | None = None, *, returns: Any = ...) -> Any: ...

    def result(self, timeout: Duration | None = None, *, returns: Any = Any) -> Any:
        """Waits for the job's result, by default without a time limit, and decodes it as `returns`.

        Errors: RemoteError if it failed, Cancelled, DecodeError.
        """
        return run(self._result(timeout, returns))

    def cancel(self, *, timeout: Duration | None = None) -> bool:
        """Cancels the job and asks its handler to stop. False if it had ended or was ending."""
        return run(_api.jobs_cancel(self._node, self.id, timeout=timeout))

    def terminate(self, reason: str = "", *, timeout: Duration | None = None) -> bool:
        """Ends the job as cancelled, at once and without compensations. It needs no worker. False if it had ended."""
        return run(_api.jobs_terminate(self._node, self.id, reason, timeout=timeout))

    def retry(self, *, timeout: Duration | None = None) -> None:
        """Runs a failed, cancelled or paused job again. Errors: InvalidArgument for any other job."""
        run(_api.jobs_retry(self._node, self.id, timeout=timeout))

    def signal(self, name: str, value: object = None, *, timeout: Duration | None = None) -> None:
        """Sends a workflow a value of up to 64 KiB, which is kept until it calls `flow.wait(name)`.

        Errors: InvalidArgument with the reason "signals_closed", if it has ended or has closed its signals.
        """
        run(_api.jobs_signal(self._node, self.id, name, *encode(value, "signal's value"), timeout=timeout))

    def request(self, name: str, value: object = None, *, timeout: Duration | None = None, returns: Any = Any) -> Any:
        """Sends a signal, and waits for the result of its `flow.on` handler, by default without a time limit.

        Errors: RemoteError if the handler refuses it, Cancelled if the job ends first, and those of `signal`.
        """
        return run(self._request(name, value, timeout, returns))

    def link(self, other: Party | str, *, trap: bool = False, timeout: Duration | None = None) -> None:
        """When this job or `other`, a job or a daemon, exits abnormally, so does the other. A job is then cancelled.

        With `trap`, this workflow gets the signal "exit" instead of being cancelled.
        """
        run(self._relate(_api.daemon_link, other, timeout, trap=trap))

    def unlink(self, other: Party | str, *, timeout: Duration | None = None) -> None:
        """Removes a link in both directions."""
        run(self._relate(_api.daemon_unlink, other, timeout))

    def monitor(self, other: Party | str, *, timeout: Duration | None = None) -> None:
        """Sends this workflow the signal "exit", with `name`, `reason` and `message`, when `other` exits."""
        run(self._relate(_api.daemon_monitor, other, timeout))

    def demonitor(self, other: Party | str, *, timeout: Duration | None = None) -> None:
        """Removes a monitor."""
        run(self._relate(_api.daemon_demonitor, other, timeout))

    def get(self, name: str, default: Any = None, *, returns: Any = Any, timeout: Duration | None = None) -> Any:
        """The value that the workflow last published with `flow.set(name, ...)`, or `default`. It needs no worker."""
        return run(self._get(name, default, returns, timeout))

    def waits(self, *, timeout: Duration | None = None) -> list[JobWait]:
        """Up to 64 signals, sleeps, children, calls and retries that the workflow waits for."""
        return run(_api.jobs_waits(self._node, self.id, timeout=timeout))

    def history(self, *, timeout: Duration | None = None) -> list[JobEvent]:
        """The steps, signals, sleeps, children and attempts of its current run, oldest first."""
        return [to_event(row) for row in run(_api.jobs_history(self._node, self.id, timeout=timeout))]

    def failures(self, *, timeout: Duration | None = None) -> list[JobFailure]:
        """The errors and stack traces of its last 20 attempts, oldest first."""
        return run(_api.jobs_failures(self._node, self.id, timeout=timeout))

    def info(self, *, timeout: Duration | None = None) -> JobInfo:
        """The job's state, progress and payload."""
        row = run(_api.jobs_get(self._node, self.id, timeout=timeout))
        return _api.to_jobs_info(row, decode(row.payload, row.json))

    def logs(self, after: int = 0, *, timeout: Duration | None = None) -> list[JobLogLine]:
        """The last 1,000 lines of its log, or those of them whose number is above `after`."""
        return run(_api.jobs_logs(self._node, self.id, after, timeout=timeout))


class Jobs(Namespace):
    """The jobs of the network: `node.jobs`. Payloads and results are bytes, or values that travel as JSON."""

    def submit(
        self,
        kind: str,
        payload: object = None,
        *,
        delay: Duration = 0,
        dedup_id: str | None = None,
        active_id: str | None = None,
        signal: tuple[str, object] | None = None,
        after: Iterable[JobBase | str] = (),
        headers: Mapping[str, str] | None = None,
        timeout: Duration | None = None,
        **options: Unpack[SubmitOptions],
    ) -> Job:
        """Returns once the job is durable. It starts after `delay`, and when the jobs of `after` have succeeded.

        While a job with the same `dedup_id` is retained, that one is returned instead. So is an unfinished job with the
        same `active_id`. The returned job gets `signal`, a name and a value, in the same write. The handler finds
        `headers` in `aspen.current_job().headers`.

        With `allow`, `secrets` or `paths`, even an empty one, the job gets only those rights. Only `aspen worker` and
        WebAssembly hosts take such a job.
        """
        with Sending(self._node, "job_submit", kind, headers) as sent:
            call = _job_calls.submit(
                self._node, kind, [payload], delay, dedup_id, after, timeout, options, sent, active_id, signal
            )
            return self.get(run(call)[0])

    def submit_many(
        self,
        kind: str,
        payloads: Iterable[object],
        *,
        delay: Duration = 0,
        after: Iterable[JobBase | str] = (),
        headers: Mapping[str, str] | None = None,
        timeout: Duration | None = None,
        **options: Unpack[SubmitOptions],
    ) -> builtins.list[Job]:
        """Submits up to 1,000 jobs of 1 MiB in total: all of them, or none."""
        with Sending(self._node, "job_submit", kind, headers, payloads) as sent:
            call = _job_calls.submit(self._node, kind, payloads, delay, None, after, timeout, options, sent)
            return [self.get(id) for id in run(call)]

    def get(self, id: str) -> Job:
        """A handle to the job with this id."""
        return Job(self._node, id)

    def find(self, kind: str, dedup_id: str, *, timeout: Duration | None = None) -> Job | None:
        """The retained job of this kind that was submitted with `dedup_id`, or None."""
        found = run(_api.jobs_lookup(self._node, kind, dedup_id, timeout=timeout))
        return self.get(found[0]) if found else None

    def list(
        self,
        kind: str | None = None,
        state: str | None = None,
        *,
        limit: int | None = None,
        since: datetime | None = None,
        before: datetime | None = None,
        order: Literal["newest", "oldest"] | None = None,
        timeout: Duration | None = None,
    ) -> Iterator[JobInfo]:
        """The retained jobs that were submitted from `since` until `before`, by kind and number.

        With an `order` they are sorted by that time across kinds, and `limit` is 1,000 by default and at most 10,000.
        """
        wanted = to_name(kind or "", "job kind"), to_name(state or "", "state")
        to_unix_ms(since, "since")  # a wrong filter raises here, and a wrong timeout at the first item
        to_unix_ms(before, "before")
        find = partial(_api.jobs_find, since=since, before=before, order=to_name(order or "", "order"), timeout=timeout)
        return walk(JobListing(lambda after, left: find(self._node, *wanted, after, limit=left), limit))

    def pause(self, kind: str, *, timeout: Duration | None = None) -> bool:
        """Stops handing the kind's jobs to workers. Running ones finish. False if it was paused already."""
        return run(_api.jobs_pause(self._node, kind, timeout=timeout))

    def resume(self, kind: str, *, timeout: Duration | None = None) -> bool:
        """Ends the kind's pause. False if it was not paused."""
        return run(_api.jobs_resume(self._node, kind, timeout=timeout))

    def purge(
        self,
        kind: str,
        state: Literal["succeeded", "failed", "cancelled"] | None = None,
        *,
        before: datetime | None = None,
        timeout: Duration | None = None,
    ) -> int:
        """Deletes the kind's finished jobs with their logs and results, and returns how many.

        `before` spares those that finished later. `timeout` is 10 minutes by default.
        """
        return run(_api.jobs_purge(self._node, kind, state=state or "", before=before, timeout=timeout))

    def kinds(self, *, timeout: Duration | None = None) -> builtins.list[JobKindInfo]:
        """The counts of each kind."""
        return [*walk(_job_calls.kinds(self._node, timeout))]

    def worker(
        self,
        kind: str,
        function: Callable[[Any], object],
        concurrency: int = 1,
        *,
        lease: Duration | None = None,
        tags: Iterable[str] | None = None,
        retry_for: Duration | None = None,
        failed_retention: Duration | None = None,
        typed: bool = False,
        timeout: Duration | None = None,
    ) -> Worker:
        # asyncio doc: {} An `async def` function runs on this event loop, a plain one on threads.
        """Starts calling `function(payload)` on up to `concurrency` threads. What it returns is the job's result.

        `tags` add to the node's. If this process dies, its jobs are retried after `lease`, 10 s by default.
        With `typed`, the payload is decoded by the parameter's annotation, and one that does not fit fails the job.

        Two settings are stored with the kind. A job without `attempts_max` is retried for `retry_for` seconds. A failed
        job is kept for at least `failed_retention` seconds.
        """
        limits = concurrency, lease, tags, retry_for, failed_retention
        return Worker(run(_job_worker.work(self._node, kind, function, False, limits, handler_loop(), timeout, typed)))

    def workflow(
        self,
        kind: str,
        # asyncio: function: Callable[[Any, Any], object],
        function: Callable[[Any, _flow.Workflow], object],
        concurrency: int = 1,
        *,
        lease: Duration | None = None,
        tags: Iterable[str] | None = None,
        retry_for: Duration | None = None,
        failed_retention: Duration | None = None,
        typed: bool = False,
        strict: bool | None = None,
        replay_checks: str | None = None,
        asyncio_sleep: str | None = None,
        bad_signals: str | None = None,
        lossy_values: str | None = None,
        step_policy: _flow_steps.StepPolicy | Literal["none", "retry"] | None = None,
        on_error: Literal["compensate", "pause"] | None = None,
        timeout: Duration | None = None,
    ) -> Worker:
        """Like `worker`, but calls `function(payload, flow)`, whose steps are recorded.

        With `strict`, a run whose recorded steps do not fit the function pauses. Otherwise it runs the new steps.
        `step_policy` is that of the steps without one. With `on_error="pause"`, an unexpected exception pauses the run.
        With `replay_checks="names"` and not "all" or "deep", a changed payload or a race only gets a warning.
        With `asyncio_sleep="local"` and not "durable", a long `asyncio.sleep` holds the worker and is not recorded.
        With `bad_signals="raise"` and not "skip", a signal of another type than `returns` fails its wait.
        The node's `defaults` decide those that are not given. `lossy_values` changes nothing for steps in Python.
        """
        to_option(lossy_values, "lossy_values")
        stated = to_option(replay_checks, "replay_checks"), to_option(asyncio_sleep, "asyncio_sleep")
        release = self._app_release or self._node._root._release
        failures = to_option(on_error, "on_error"), _flow_base.to_step_policy(step_policy)
        flow = _flow_base.FlowOptions(strict, *stated, to_option(bad_signals, "bad_signals"), release, *failures)
        limits = concurrency, lease, tags, retry_for, failed_retention
        call = _job_worker.work(self._node, kind, function, True, limits, handler_loop(), timeout, typed, flow)
        return Worker(run(call))

    def schedule(
        self,
        kind: str,
        payload: object = None,
        *,
        every: Duration | None = None,
        cron: str | None = None,
        time_zone: str | None = None,
        missed: Literal["once", "skip", "all"] = "once",
        overlap: Literal["allow", "skip"] = "allow",
        name: str = "default",
        timeout: Duration | None = None,
        **options: Unpack[SubmitOptions],
    ) -> None:
        """Creates or replaces a schedule, which submits a job at each tick. `cron` is in UTC without a `time_zone`.

        With `overlap="skip"`, a tick submits nothing while the last job is unfinished.
        """
        call = _api.jobs_schedule_set(
            self._node,
            kind,
            name,
            *encode(payload, "payload"),
            every=every,
            cron=cron or "",
            time_zone=time_zone or "",
            missed=missed,
            overlap=overlap,
            timeout=timeout,
            **_job_calls.submitted(options),
        )
        run(call)

    def unschedule(self, kind: str, name: str = "default", *, timeout: Duration | None = None) -> None:
        """Removes a schedule. Errors: NotFound."""
        run(_api.jobs_schedule_remove(self._node, kind, name, timeout=timeout))

    def schedules(self, *, timeout: Duration | None = None) -> builtins.list[ScheduleInfo]:
        """All schedules, by kind and name."""
        return [*walk(_job_calls.schedules(self._node, timeout))]

    def cron_ticks(
        self, cron: str, count: int = 1, *, time_zone: str | None = None, after: datetime | None = None
    ) -> builtins.list[datetime]:
        """The first `count` times that `cron` matches after `after`, or after now."""
        after_ms = 0 if after is None else int(after.timestamp() * 1000) or 1
        ticks = run(_api.jobs_cron_ticks(self._node, cron, time_zone or "", after_ms=after_ms, count=count))
        return [from_unix_ms(tick) for tick in ticks]

    def hook(
        self,
        kind: str,
        *,
        prefix: Bytes | None = None,
        members: bool = False,
        name: str = "default",
        timeout: Duration | None = None,
        **options: Unpack[JobOptions],
    ) -> None:
        """Creates or replaces a hook, which submits a job for each change of a key with `prefix`, or of the members."""
        if (prefix is not None) == members:
            raise InvalidArgument("a hook needs either a prefix or members=True")
        run(_api.jobs_hook_set(self._node, kind, name, prefix or b"", bool(members), timeout=timeout, **known(options)))

    def unhook(self, kind: str, name: str = "default", *, timeout: Duration | None = None) -> None:
        """Removes a hook. Errors: NotFound."""
        run(_api.jobs_hook_remove(self._node, kind, name, timeout=timeout))

    def hooks(self, *, timeout: Duration | None = None) -> builtins.list[HookInfo]:
        """All hooks, by kind and name."""
        return run(_api.jobs_hooks(self._node, timeout=timeout))
