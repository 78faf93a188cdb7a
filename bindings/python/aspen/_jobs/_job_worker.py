"""Runs a function over the jobs of a kind. The engine bounds the concurrency and retries through outages."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import os
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import Any

from .. import _api_gen as _api
from .. import _native
from .._base import _origin
from .._base._callables import awaited
from .._base._calls import Call
from .._base._dispatcher import Dispatcher, Loop, check_function, describe, is_async
from .._base._durations import Duration
from .._base._failure import FailureLog, stack_of
from .._base._lifetime import NodeBase
from .._base._notebook import replacing
from .._base._pool import Pool
from .._payload._codec import is_permanent
from .._payload._handlers import JobTypes
from .._tracing._interceptors import Interception, Operation
from ._flow import Workflow
from ._flow_async import AsyncWorkflow
from ._flow_base import NO_OPTIONS, FlowBase, FlowOptions
from ._flow_steps import HUNG_THREADS_MAX, StepPolicy
from ._job_attempt import JobAttempt, PermanentError, Request, Suspended
from ._job_calls import current, decode, encode

Handler = Callable[..., Any]


class _AttemptInterception(Interception):
    def end(self, error: BaseException | None) -> None:
        super().end(None if isinstance(error, Suspended) else error)  # a workflow's sleep is no failure


class JobRunner(Dispatcher):
    def __init__(
        self,
        node: NodeBase,
        kind: str,
        handler: Handler,
        types: JobTypes,
        workflow: bool,
        flow: FlowOptions,
        concurrency: int,
        loop: Loop,
        handle: _native.JobsWorker,
    ) -> None:
        self._handle = handle
        super().__init__(node, kind, self._handle, loop)
        self._handler = handler
        self._types = types
        self._async = loop is not None and is_async(handler)
        flow_type = AsyncWorkflow if self._async else Workflow
        self._attempt_type = partial(flow_type, options=flow) if workflow else JobAttempt
        # The engine frees the slot of a workflow that has timed out, whose thread may still be in a step.
        self._pool = Pool(f"aspen jobs {kind}", concurrency + (HUNG_THREADS_MAX if workflow else 0))
        self._attempts: dict[int, JobAttempt] = {}
        self._running: dict[int, asyncio.Task[None]] = {}
        self._failures = FailureLog()
        self._fetcher: asyncio.Task[Any] | None = None
        self.ended: Future[None] = Future()
        self.ended.set_running_or_notify_cancel()  # so that a cancelled wait does not cancel it

    def drain(self, grace_ns: int) -> Call[int]:
        start = partial(_native.jobs_worker_drain, self._handle, grace_ns, 0)
        return Call(start, lambda op: _native.read_jobs_count(op)[0])

    async def run_async(self) -> None:
        self._fetcher = asyncio.current_task()
        await super().run_async()

    def _fetch(self) -> Call[bool]:
        return Call(partial(_native.jobs_worker_next, self._handle, 0), self._dispatch)

    def _dispatch(self, op: _native.Op) -> bool:
        requests = _native.read_jobs_request_list(op)
        for request in requests:
            if not request[1]:
                self._start(request)
            elif attempt := self._attempts.get(request[0]):
                attempt._cancel()
                # A workflow finishes its step, which must be recorded to be compensated.
                if self._attempt_type is JobAttempt and (task := self._running.get(attempt._token)):
                    task.cancel()
        return bool(requests)

    def _start(self, request: Request) -> None:
        attempt = self._attempts[request[0]] = self._attempt_type(self._handle, request, self._loop)
        if self.inherit_lifetime:
            attempt._lifetime = _native.Lifetime(attempt._number, 0)
        if self._async:  # an asyncio node dispatches on its event loop
            job = self._contained(partial(self._run_async, attempt), partial(self._fail, attempt))
            task = self._running[attempt._token] = asyncio.create_task(job)
            task.add_done_callback(partial(self._on_task_done, attempt))
            return
        self._pool.submit(attempt._token, partial(contextvars.copy_context().run, self._run, attempt))

    def _on_task_done(self, attempt: JobAttempt, task: asyncio.Task[None]) -> None:
        del self._running[attempt._token]
        if task.cancelled() and self._fetcher is not None and self._fetcher.cancelling():  # the event loop is ending
            self.close()
            _native.jobs_worker_release(self._handle, attempt._token)
        elif task.cancelled():
            self._fail(attempt, asyncio.CancelledError())

    def _enter(self, attempt: JobAttempt) -> AbstractContextManager[None]:
        current.set(attempt)
        _origin.handler.set(attempt._lifetime or attempt._number)
        if not self.node._interceptors:
            return nullcontext()
        operation = Operation("job_attempt", self.name, attempt.headers, id=attempt.id, attempt=attempt.attempt)
        return _AttemptInterception(self.node, operation)

    def _invoke(self, attempt: JobAttempt) -> Any:
        attempt._typed = self._types.typed
        attempt._owner = self.node._native
        try:
            payload = self._types.check(decode(attempt._payload, attempt._json))
        except Exception as error:
            if isinstance(attempt, FlowBase):
                attempt._commands.blame_payload(error)
            raise
        return self._handler(payload) if type(attempt) is JobAttempt else self._handler(payload, attempt)

    def _run(self, attempt: JobAttempt) -> None:
        try:
            with self._enter(attempt):
                if isinstance(attempt, Workflow):
                    result = attempt._drive(partial(self._invoke, attempt))
                else:
                    result = attempt._bridge.resolve(self._invoke(attempt))
            self._succeed(attempt, result)
        except BaseException as error:
            self._fail(attempt, error)

    async def _run_async(self, attempt: JobAttempt) -> None:
        with self._enter(attempt):
            if isinstance(attempt, AsyncWorkflow):
                result = await attempt._drive(partial(self._invoke, attempt))
            else:
                result = await awaited(self._invoke(attempt))
        self._succeed(attempt, result)

    def _succeed(self, attempt: JobAttempt, result: object) -> None:
        body = encode(result, "result", self._types.returns_containers)
        _native.jobs_worker_succeed(self._handle, attempt._token, *body)
        attempt._end_lifetime()
        self._attempts.pop(attempt._token, None)

    def _fail(self, attempt: JobAttempt, error: BaseException) -> None:
        trace = ""
        if not (isinstance(error, Suspended) or attempt.cancelled or self.node.closed):
            self._failures.report(f"attempt {attempt.attempt} of job {attempt.id}", error)
            trace = stack_of(error)
        permanent = isinstance(error, PermanentError) or is_permanent(error)
        _native.jobs_worker_fail_traced(self._handle, attempt._token, describe(error), trace, False, permanent)
        attempt._end_lifetime()
        self._attempts.pop(attempt._token, None)

    def _abandon(self) -> None:
        self._pool.close()
        for attempt in list(self._attempts.values()):
            _native.jobs_worker_release(self._handle, attempt._token)  # before its handler returns half a result
            attempt._cancel()
        for task in self._running.values():
            task.cancel()
        self.ended.set_result(None)


def work(
    node: NodeBase,
    kind: str,
    handler: Handler,
    workflow: bool,
    limits: tuple[int, Duration | None, Iterable[str] | None, Duration | None, Duration | None],
    loop: Loop,
    timeout: Duration | None,
    typed: bool,
    flow: FlowOptions = NO_OPTIONS,
) -> Call[JobRunner]:
    check_function(handler, "the handler")
    if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
        raise TypeError("the handler is a generator, whose body would never run; use a plain function")
    concurrency, lease, tags, retry_for, failed_retention = limits
    policy = flow.step_policy if isinstance(flow.step_policy, StepPolicy) else None
    attempts_max, backoff_ns, timeout_ns = policy._options()[2:5] if policy else (0, 0, 0)
    call = _api.jobs_work(
        node,
        kind,
        concurrency=concurrency,
        lease=lease,
        tags=tags,
        retry_for=retry_for,
        failed_retention=failed_retention,
        workflow=workflow,
        allow=[],
        turns=workflow,
        strict=bool(flow.strict),
        lenient=flow.strict is not None and not flow.strict,
        replay_always=os.environ.get("ASPEN_REPLAY_ALWAYS") == "1",
        replay_checks=flow.replay_checks,
        defaults=flow.release,
        on_error=flow.on_error,
        step_policy="retry" if policy else str(flow.step_policy),
        step_attempts_max=attempts_max,
        step_backoff=backoff_ns,
        step_timeout=timeout_ns,
        step_cancel_grace=policy._grace_ns() if policy else 0,
        timeout=timeout,
    )
    types = JobTypes(kind, handler, typed)
    runner = call.then(partial(JobRunner, node, kind, handler, types, workflow, flow, concurrency or 1, loop))
    return replacing(runner, node, ("jobs", kind), handler)
