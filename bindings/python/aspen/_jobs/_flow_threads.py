"""Runs a blocking workflow: its branches one at a time, and its steps beside them.

The handler's thread asks the engine for turns whenever the function waits. It resumes each branch like a coroutine,
and waits until that blocks again.
"""

from __future__ import annotations

import logging
import threading
from collections import deque
from collections.abc import Callable
from contextvars import copy_context
from functools import partial

from .. import _native
from .._base import _run
from .._base._callables import Bridge, require_run
from .._base._pool import Pool, start_patiently
from ..errors import Cancelled, DeadlineExceeded, LimitExceeded, RemoteError
from ._flow_base import FlowBase
from ._flow_commands import Action, Command, Outcome
from ._flow_steps import Step, StepAttempt, StepError, running_step, timed_thread
from ._job_attempt import Suspended

BRANCHES_MAX = 1000  # that have not ended; likewise the threads of their steps
PARALLEL_THREADS_MAX = 64

_log = logging.getLogger("aspen")


class Branch(Outcome):
    def __init__(self, body: Callable[[], object], number: int) -> None:
        super().__init__()
        self.body = body
        self.number = number
        self.context = copy_context()
        self.thread: threading.Thread | None = None
        self.resumed = threading.Semaphore(0)
        self.awaited: tuple[Outcome, ...] = ()
        self.is_ready = False
        self.is_cancelled = False
        self.is_observed = False


class Threads:
    def __init__(self, flow: FlowBase) -> None:
        self._flow = flow
        self._commands = flow._commands
        self._changed = threading.Condition()  # for the program's own threads, if they share a flow
        self._driving = False
        self._owner = threading.get_ident()
        self._owner_waits = False
        self._last: Action | None = None  # `compensate` or `leave`, until it is performed
        self._ready: deque[Branch] = deque()
        self._alive: dict[Branch, None] = {}
        self._failed: list[Branch] = []
        self._spawned = 0
        self._blocked = threading.Semaphore(0)
        self._tries: dict[int, tuple[StepAttempt, Bridge]] = {}  # by command
        self._pools: dict[bool, Pool] = {}
        self._submitted = 0
        # The steps of the program's own threads, and the try that is due. A step may use its thread's locks and data.
        self._on_caller: dict[Outcome, Callable[[], None] | None] = {}

    # ---- what the function calls ----

    def _is_own_thread(self, branch: Branch | None) -> bool:
        if branch is not None:
            return branch.thread is threading.current_thread()
        return threading.get_ident() == self._owner and not self._owner_waits

    def _running_branch(self, branch: Branch | None) -> Branch | None:
        """A branch may use the flow object of the function that spawned it."""
        if self._is_own_thread(branch) or not self._alive:
            return branch if self._is_own_thread(branch) else None
        return next((other for other in self._alive if other.thread is threading.current_thread()), None)

    def issue(self, command: Command, concurrent: bool, branch: Branch | None) -> Command:
        with self._changed:
            branch = self._running_branch(branch)
            timing = _native.JOBS_TIMING_TURN
            if not self._is_own_thread(branch):
                timing = _native.JOBS_TIMING_RACE if self._commands.open else _native.JOBS_TIMING_STRAY
                step = command.step
                if step is not None and not (concurrent or step.is_parallel or step.has_timeout or command.options):
                    self._on_caller[command] = None
            return self._commands.issue(command, concurrent or branch is not None, timing)

    def spawn(self, body: Callable[[Branch], object]) -> Branch:
        if self._commands.fenced:
            raise Suspended
        if len(self._alive) >= BRANCHES_MAX:
            raise LimitExceeded(f"a workflow has at most {BRANCHES_MAX} branches at once; use step_of or child_of")
        self._spawned += 1
        branch = Branch(lambda: body(branch), self._spawned)
        self._alive[branch] = None
        self._wake(branch)
        return branch

    def cancel(self, outcome: Outcome) -> None:
        if isinstance(outcome, Command):
            self._commands.cancel(outcome)
        elif isinstance(outcome, Branch) and not outcome.order:
            outcome.is_observed = True
            outcome.is_cancelled = not outcome.awaited
            for awaited in outcome.awaited:
                self.cancel(awaited)

    def wait(self, branch: Branch | None, *outcomes: Outcome) -> None:
        """Until one has ended. Then the other commands are withdrawn, unless something else awaits them."""
        if not any(outcome.order for outcome in outcomes):
            branch = self._running_branch(branch)
            wake = partial(self._wake, branch)
            for outcome in outcomes:
                self._commands.set_withdrawn(outcome, False)
                outcome.listeners.append(wake)
            if branch is None:
                self._drive(outcomes)
            else:
                self._block(branch, outcomes)
            for outcome in outcomes:
                if wake in outcome.listeners:
                    outcome.listeners.remove(wake)
            if not any(outcome.order for outcome in outcomes):
                raise Suspended
        for outcome in outcomes:
            if not outcome.listeners:
                self._commands.set_withdrawn(outcome, True)

    # ---- branches ----

    def _wake(self, branch: Branch | None) -> None:
        if branch is not None and not branch.is_ready:
            branch.is_ready = True
            self._ready.append(branch)

    def _block(self, branch: Branch, outcomes: tuple[Outcome, ...]) -> None:
        if self._commands.fenced:
            return
        branch.awaited = outcomes
        if branch.is_cancelled:
            self.cancel(branch)
        self._blocked.release()
        branch.resumed.acquire()
        branch.awaited = ()

    def _resume(self, branch: Branch) -> None:
        branch.is_ready = False
        if branch.thread is not None:
            branch.resumed.release()
        else:
            name = f"aspen branch {branch.number}"
            branch.thread = threading.Thread(
                target=branch.context.run, args=(self._run, branch), name=name, daemon=True
            )
            try:
                start_patiently(branch.thread.start)
            except RuntimeError as error:
                self._end(branch, None, error)
        self._blocked.acquire()

    def _run(self, branch: Branch) -> None:
        try:
            value = branch.body()
        except BaseException as error:
            self._end(branch, None, error)
        else:
            self._end(branch, value, None)

    def _end(self, branch: Branch, value: object, error: BaseException | None) -> None:
        del self._alive[branch]
        if not self._commands.fenced:
            self._commands.settle(branch, value, error)
            if error is not None:
                self._failed.append(branch)
                if not branch.is_observed:
                    self._commands.report_branch(branch.number, error)
        self._blocked.release()

    def _unwind_branches(self) -> None:
        self._ready.clear()
        for branch in reversed(list(self._alive)):
            if branch.thread is not None:
                self._resume(branch)
        self._alive.clear()

    # ---- turns ----

    def _drive(self, outcomes: tuple[Outcome, ...]) -> None:
        """Until one has ended, or the function has to stop. One thread drives at a time."""
        is_owner = self._is_own_thread(None)
        if is_owner:
            self._owner_waits = True
        try:
            while (work := self._next_work(outcomes)) is not None:
                work()
        finally:
            if is_owner:
                self._owner_waits = False

    def _next_work(self, outcomes: tuple[Outcome, ...]) -> Callable[[], None] | None:
        """Waits until this thread is to run its step or to drive. None if its wait is over."""
        with self._changed:
            while True:
                if outcomes and (due := self._on_caller.get(outcomes[0])) is not None:
                    self._on_caller[outcomes[0]] = None
                    return due
                if self._last is not None or any(self._commands.fenced or outcome.order for outcome in outcomes):
                    if outcomes:
                        self._on_caller.pop(outcomes[0], None)
                    return None
                if not self._driving:
                    self._driving = True
                    return partial(self._drive_once, outcomes)
                self._changed.wait()

    def _drive_once(self, outcomes: tuple[Outcome, ...]) -> None:
        try:
            inline = self._take_turn(outcomes)
        finally:
            with self._changed:
                self._driving = False
                self._changed.notify_all()
        if inline is not None:
            inline()

    def _take_turn(self, outcomes: tuple[Outcome, ...]) -> Callable[[], None] | None:
        """Returns a step that this thread is to run."""
        if self._ready and not self._commands.fenced:
            while self._ready:
                self._resume(self._ready.popleft())
            return None
        if self._commands.meet_condition():
            return None
        for action in _run.run(self._commands.turn):
            with self._changed:
                if action.kind < _native.JOBS_ACTION_KIND_RUN:
                    self._commands.deliver(action)
                elif action.kind == _native.JOBS_ACTION_KIND_STOP:
                    self._stop_try(action.command)
                elif action.kind != _native.JOBS_ACTION_KIND_RUN:
                    self._commands.fenced, self._last = True, action
                elif self._commands[action.command] in self._on_caller:
                    self._on_caller[self._commands[action.command]] = self._prepare_try(action)[2]
                elif action.alone and self._commands[action.command] in outcomes:
                    return self._prepare_try(action)[2]
                else:
                    self._start_try(action)
        return None

    def run(self, function: Callable[[], object]) -> Outcome:
        """Runs the function, and returns its outcome, which has not ended if it was suspended."""
        outcome = Outcome()
        try:
            value, error = function(), None
        except BaseException as failure:
            value, error = None, failure
        if not self._commands.fenced:
            self._commands.settle(outcome, value, error)
        return outcome

    def finish(self, outcome: Outcome) -> object:
        """Runs the rest of the attempt. Returns or raises as the function or a failed compensation did."""
        try:
            while True:
                self._commands.end(outcome.error)
                self._drive(())
                action, self._last = self._last, None
                self._unwind_branches()
                if action is None or action.kind != _native.JOBS_ACTION_KIND_COMPENSATE:
                    break
                self._flow._begin_compensation()
                outcome = self.run(partial(copy_context().run, self._compensate, action))
        finally:
            self._close()
        self._log_failed_branches(has_ended=bool(outcome.order))
        if not outcome.order:
            raise Suspended
        return outcome.result()

    def _log_failed_branches(self, has_ended: bool) -> None:
        """A suspended function may still await a branch. Its history shows recorded failures, but no others."""
        for branch in self._failed:
            if branch.is_observed:
                continue
            if has_ended:
                _log.error("a branch of job %s failed, and nothing awaited it", self._flow.id, exc_info=branch.error)
            elif not isinstance(branch.error, StepError | RemoteError | DeadlineExceeded | Cancelled):
                _log.warning("a branch of job %s failed, and is not awaited yet", self._flow.id, exc_info=branch.error)

    def _close(self) -> None:
        self._commands.fenced = True
        self._unwind_branches()
        self.stop_tries()
        for pool in self._pools.values():
            pool.close()

    def _compensate(self, action: Action) -> None:
        running_step.set(StepAttempt(self._flow, action.key, 1))
        compensate = self._commands[action.command].compensate
        assert compensate is not None
        require_run(Bridge(self._flow._loop).resolve(compensate(action.data, action.json)), "the compensation")

    # ---- steps ----

    def _prepare_try(self, action: Action) -> tuple[Step, StepAttempt, Callable[[], None]]:
        step = self._commands[action.command].step
        assert step is not None
        attempt, bridge = (StepAttempt(self._flow, action.key, action.attempt), Bridge(self._flow._loop))
        self._tries[action.command] = attempt, bridge
        return step, attempt, partial(self._try, action, step, attempt, bridge)

    def _start_try(self, action: Action) -> None:
        step, attempt, run = self._prepare_try(action)
        run = partial(step.context.copy().run, run)
        try:
            if step.has_timeout:
                start_patiently(timed_thread(attempt, run).start)
                return
            if step.is_parallel not in self._pools:
                threads_max = PARALLEL_THREADS_MAX if step.is_parallel else BRANCHES_MAX
                self._pools[step.is_parallel] = Pool("aspen step", threads_max)
            self._submitted += 1
            start_patiently(partial(self._pools[step.is_parallel].submit_or_raise, self._submitted, run))
        except RuntimeError as error:
            self._commands.fail(action, step, error)

    def _try(self, action: Action, step: Step, attempt: StepAttempt, bridge: Bridge) -> None:
        token = running_step.set(attempt)
        try:
            value = bridge.resolve(step.function(*step.args))
        except BaseException as error:
            self._commands.fail(action, step, error)
        else:
            self._commands.complete(action, step, value)
        finally:
            running_step.reset(token)

    def stop_tries(self) -> None:
        """Any thread may call it."""
        for number in list(self._tries):
            self._stop_try(number)

    def _stop_try(self, number: int) -> None:
        if (running := self._tries.pop(number, None)) is not None:
            running[0]._stopped = True
            running[1].cancel()
