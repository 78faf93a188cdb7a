"""Keeps a handler's context out of a process pool that forks in the handler. Its workers go on to serve other callers.

Any other child works for the handler that forked it, and keeps the context.
"""

from __future__ import annotations

import sys
import traceback
from contextvars import Context, copy_context
from functools import partial
from typing import Any

from . import _lifetime
from ._defaults import defaults_of, warn_of_conflict

# The modules that have the main function of a pool's worker.
_POOLS = (
    "billiard.pool",
    "concurrent.futures.process",
    "loky.process_executor",
    "multiprocess.pool",
    "multiprocessing.pool",
    "pebble.pool.process",
)
_TRACE_VARIABLE = "current_context"  # OpenTelemetry's, in which aspen.otel puts the caller's span and baggage
_warns = False  # this process's context was cleared, and the program names no release


def warn_if_cleared() -> None:
    """Call it when the program asks for a handler's context and there is none."""
    if _warns:
        warn_of_conflict("pool_context", "the worker of a process pool has no current call or job", "0.3")


def _starting_process() -> Any:
    """The `Process` of multiprocessing, or of a library like it, that this child runs. None if there is none."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if frame.f_globals.get("__name__", "").endswith(".popen_fork"):
            return frame.f_locals.get("process_obj")
    return None


def clear_worker_context() -> None:
    """Call it in a child, right after the fork. A variable cannot be unset, so a worker gets a new context."""
    global _warns
    inherited = copy_context()
    dropped = {variable.name for variable in inherited if variable.name.startswith("aspen.")}
    releases = {node._release for node in _lifetime._open}
    if not dropped or {defaults_of(release).pool_context for release in releases} == {"inherit"}:
        return
    process = _starting_process()
    target = getattr(process, "_target", None)
    if not str(getattr(target, "__module__", "")).endswith(_POOLS):
        return
    if "aspen.otel" in sys.modules:
        dropped.add(_TRACE_VARIABLE)
    _warns = "" in releases
    context = Context()
    for variable, value in inherited.items():
        if variable.name not in dropped:
            context.run(variable.set, value)
    process.run = partial(context.run, process.run)
