"""What happens at an orderly exit: apps stop first, and nodes close after every exit handler of the program.

So `logging.shutdown` and the program's handlers can use a node, and can wait for a thread that is in a call.
"""

from __future__ import annotations

import atexit
import logging  # noqa: F401  (registers its exit handler first, so that stopping apps can still log)
import os
import sys
import threading
import traceback
from collections.abc import Callable
from types import FrameType
from typing import NoReturn

# Their forked children skip Python's exit handlers, and end with os._exit.
_FORKERS = frozenset(
    {
        "billiard.pool",
        "billiard.popen_fork",
        "multiprocess.popen_fork",
        "multiprocessing.forkserver",
        "multiprocessing.popen_fork",
    }
)

# In each list, the function that was added last runs first.
stoppers: list[Callable[[], None]] = []
closers: list[Callable[[], None]] = []


def _run(functions: list[Callable[[], None]]) -> None:
    for function in reversed(functions):
        try:
            function()
        except (Exception, KeyboardInterrupt):  # the nodes must still flush
            traceback.print_exc()


class _ExitHandler:
    """`atexit` drops its handlers when it has called them all, which is before the interpreter is torn down."""

    _was_called = False

    def __call__(self) -> None:
        self._was_called = True
        _run(stoppers)

    def __del__(self) -> None:
        if self._was_called:
            _run(closers)


class _ChildExit:
    """Replaces `os._exit`. If the program calls it itself, the process still ends at once."""

    def __init__(self) -> None:
        self._exit = os._exit

    def __call__(self, status: int) -> NoReturn:
        try:
            if _is_forker(sys._getframe(1)):
                _run(stoppers)
                _run(closers)
                sys.stdout.flush()  # what stop hooks have printed
        finally:
            self._exit(status)


def _is_forker(frame: FrameType) -> bool:
    return frame.f_globals.get("__name__") in _FORKERS


def watch_child_exit() -> None:
    """Makes a forked child of multiprocessing or Celery close its nodes. Call it when a node opens."""
    if isinstance(os._exit, _ChildExit) or _FORKERS.isdisjoint(sys.modules):
        return
    main = sys._current_frames().get(threading.main_thread().ident or 0)
    if any(_is_forker(frame) for frame, _ in traceback.walk_stack(main)):
        os._exit = _ChildExit()


atexit.register(_ExitHandler())
