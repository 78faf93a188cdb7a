"""Runs a group's state machine on a thread."""

from __future__ import annotations

import threading

from .. import _native
from .._base import _gevent
from .._base._durations import Duration, to_optional_seconds
from . import _machine
from ._machine import StateMachine


class Worker(threading.Thread):
    """Carries out a machine's jobs until its group is closed, or `stop`.

    It holds nothing of the node, which can so be forgotten, and the engine's machine for as long as it runs.
    """

    def __init__(self, machine: StateMachine, jobs: _native.Machine) -> None:
        super().__init__(name="aspen state machine", daemon=True)  # it ends with a node, and that at exit
        self._machine = machine
        self._jobs: _native.Machine | None = jobs
        self._op: _native.Op | None = None
        self._stopped = False

    def run(self) -> None:
        try:
            while self._work():
                pass
        finally:
            self._jobs = self._op = None

    def _work(self) -> bool:
        assert self._jobs is not None  # until it has ended
        self._op = op = self._jobs.next(None, 0)
        if self._stopped:
            op.cancel()
        op.wait(-1)
        if op.status() != 0:
            return False
        _machine.carry_out(self._machine, op)
        return True

    def stop(self) -> None:
        """For a group that is not open."""
        self._stopped = True
        if (op := self._op) is not None:
            op.cancel()
        self.ended()

    def ended(self, timeout: Duration | None = None) -> None:
        """Waits until it has, unless a method of the machine asks. Errors: DeadlineExceeded."""
        if threading.current_thread() is self:
            return
        self.join(to_optional_seconds(timeout))
        if self.is_alive():
            raise _machine.still_at_work()


def start(machine: StateMachine, jobs: _native.Machine) -> Worker:
    _gevent.refuse("a state machine")
    worker = Worker(machine, jobs)
    worker.start()
    return worker


ended, stop = Worker.ended, Worker.stop
