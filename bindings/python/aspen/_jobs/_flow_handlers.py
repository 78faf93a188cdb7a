"""What `flow.on` is in both kinds of workflow: one branch for each name, which receives and handles its signals."""

from __future__ import annotations

import logging
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from ..errors import DeadlineExceeded, InvalidArgument
from ._flow_commands import Command, Commands
from ._job_attempt import PermanentError, Suspended

in_handler: ContextVar[bool] = ContextVar("aspen.in_handler", default=False)


class Handlers:
    """Those of one function or compensation."""

    def __init__(self, commands: Commands, job: str) -> None:
        self._commands = commands
        self._job = job
        self._running = 0
        self.branches: dict[str, Any] = {}  # by the signal's name
        self.is_closed = False
        self.continuation: Callable[[], object] | None = None  # begins the new run, once no handler runs

    def check(self, name: str, handler: object) -> None:
        if not callable(handler):
            raise TypeError(f"the handler is {type(handler).__name__}; it must be a function")
        if name in self.branches:
            raise InvalidArgument(f"the signal {name!r} has a handler already; call flow.on once for each name")

    def defer(self, continuation: Callable[[], object]) -> None:
        """Unwinds the caller if a handler runs. The last one to end then calls `continuation`."""
        if self._running:
            self.continuation = continuation
            raise Suspended

    def begin(self, command: Command) -> bool:
        """False if the signals are closed, and none is left."""
        if isinstance(command.error, DeadlineExceeded):
            return False
        self._running += 1
        return True

    def end(self, command: Command, value: object, error: BaseException | None) -> bool:
        """False if the branch takes no further signal."""
        if self._commands.fenced:
            return False
        if isinstance(error, Suspended):  # it has called continue_as_new
            error = None
        if not (error is None or command.is_request or isinstance(error, PermanentError)):
            logging.getLogger("aspen").error("the handler %r of job %s failed", command.name, self._job, exc_info=error)
        self._commands.reply(command, value, error)
        self._running -= 1
        if self.continuation is not None and not self._running:
            self.continuation()
        return self.continuation is None
